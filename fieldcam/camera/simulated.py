"""The synthetic orchard behind the camera interface.

The next capture is rendered while the current one is analyzed. `SimulatedCamera` serves walks
without a screen. `OrchardDay` renders in a subprocess, so that the UI process loads no rendering
library.
"""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from concurrent.futures import TimeoutError as FutureTimeout
from dataclasses import dataclass, replace
from datetime import date
from typing import TYPE_CHECKING, Self

from fieldcam.camera.virtual import CaptureProcess, CaptureRequest, Prepared
from fieldcam.errors import CaptureTimeoutError
from fieldcam.types import Calibration, Preview, RawPair
from fieldcam.types.cameras import SCAN_YAWS_DEG, CameraPreset

if TYPE_CHECKING:
    from fieldcam.simulator import BlockPlan, SimulatedCapture
    from fieldcam.simulator.capture import FramedCluster

SERIALS = ("simulated-left", "simulated-right")
RENDER_THREADS = 2


@dataclass(frozen=True, slots=True)
class SimulatedVisit:
    """A planned capture: its cluster, day and viewpoint."""

    cluster_index: int
    day: int
    view: int = 0
    fault: str = "none"
    """The value of a simulator fault."""


class SimulatedCamera:
    """A camera without a live view, which orbits one cluster after another and knows the truth."""

    notes: tuple[str, ...] = ()
    serials = SERIALS

    def __init__(self, block: BlockPlan) -> None:
        self._block, self.calibration = block, describe_block(block).calibration
        self._renderer = ThreadPoolExecutor(RENDER_THREADS, thread_name_prefix="orchard")
        self._rendering: dict[SimulatedVisit, Future[SimulatedCapture]] = {}
        self._next = SimulatedVisit(0, 0)
        self.last: SimulatedCapture | None = None
        """The most recent capture, with its ground truth."""

    def prepare(self, visit: SimulatedVisit) -> Future[SimulatedCapture]:
        """Start rendering a capture that will probably be taken, and return its future."""
        if visit not in self._rendering:
            self._rendering[visit] = self._renderer.submit(
                lambda: _render(_frame(self._block, visit), visit.fault)
            )
        return self._rendering[visit]

    def aim(self, cluster_index: int, day: int) -> None:
        """Point the camera at a cluster, of which each capture then takes the next view."""
        self._next = SimulatedVisit(cluster_index, day)

    def capture(self, deadline_s: float) -> RawPair:
        """Return the next view, or raise CaptureTimeoutError if it is not rendered in time."""
        try:
            self.last = self.prepare(self._next).result(timeout=deadline_s)
        except FutureTimeout as error:
            raise CaptureTimeoutError(
                f"The simulator did not render a pair within {deadline_s:g} s."
            ) from error
        del self._rendering[self._next]
        self._next = replace(self._next, view=self._next.view + 1)
        return self.last.raw

    def preview(self, deadline_s: float) -> Preview | None:
        """Return None, because nobody aims this camera."""
        return None

    def check_connected(self) -> None:
        """Do nothing, because this camera cannot be unplugged."""

    def watch_shutter(self, pressed: Callable[[], None]) -> None:
        """Do nothing, because this camera has no shutter button."""

    def close(self) -> None:
        """Do nothing, so that the next day's walk can use the captures that are prepared."""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._renderer.shutdown(wait=True, cancel_futures=True)


def plan_block(
    seed: int, clusters: int, camera: CameraPreset = CameraPreset.FLASH_RIG
) -> BlockPlan:
    """Plan a simulated block, raising MissingExtraError if the simulator is not installed."""
    from fieldcam.simulator import BlockPlan

    return replace(BlockPlan.plan(seed=seed, clusters=clusters), camera=camera)


def plan_season() -> BlockPlan:
    """Plan the demo season's block."""
    from fieldcam.simulator.plan import plan_demo_block

    return plan_demo_block()


def _frame(block: BlockPlan, visit: SimulatedVisit) -> FramedCluster:
    from fieldcam.simulator import Faults
    from fieldcam.simulator.capture import frame_cluster

    yaw_deg = SCAN_YAWS_DEG[visit.view % len(SCAN_YAWS_DEG)]
    return frame_cluster(block, visit.cluster_index, visit.day, visit.view, Faults(), yaw_deg)


def _render(framed: FramedCluster, fault: str = "none") -> SimulatedCapture:
    """Render a framed cluster with a fault of the exposure, sharp only where the analysis looks."""
    from fieldcam.simulator import FaultKind, Faults
    from fieldcam.simulator.capture import SHARP_MM, develop_capture, render_both_sides

    return develop_capture(render_both_sides(framed, SHARP_MM), Faults(FaultKind(fault)))


@dataclass(frozen=True, slots=True)
class SimulatedRow:
    """The facts about a simulated block that can be used without the rendering library."""

    tag_ids: tuple[int, ...]
    calibration: Calibration
    first_day: date


class OrchardProcess(CaptureProcess):
    """A subprocess that plans a block and renders its captures one at a time."""

    def __init__(self, plan: Callable[[], BlockPlan]) -> None:
        """Start the subprocess and wait until it has called `plan`, raising any error from it."""
        super().__init__()
        try:
            self.row = self.call(_plan_process_block, plan)
        except BaseException:
            self.close()
            raise

    def render(self, visit: SimulatedVisit) -> Prepared:
        """Render one capture of the block and its live view, blocking until it is ready."""
        return self.capture(_render_process_block, visit)


@dataclass(frozen=True, slots=True)
class OrchardDay:
    """The capture source for one day of a simulated block."""

    orchard: OrchardProcess
    day: int

    @property
    def serials(self) -> tuple[str, str]:
        """The simulated serial numbers."""
        return SERIALS

    @property
    def calibration(self) -> Calibration | None:
        """The block's calibration."""
        return self.orchard.row.calibration

    @property
    def tag_ids(self) -> tuple[int, ...]:
        """The block's tags in walking order."""
        return self.orchard.row.tag_ids

    def make(self, request: CaptureRequest) -> Prepared:
        """Render the requested capture."""
        index = self.tag_ids.index(request.tag_id)
        fault = "none" if request.fault is None else request.fault.value
        return self.orchard.render(SimulatedVisit(index, self.day, request.view, fault))


_process_blocks: list[BlockPlan] = []
"""Inside an `OrchardProcess`, the one block that it renders."""


def _plan_process_block(plan: Callable[[], BlockPlan]) -> SimulatedRow:
    """Plan the block that this subprocess will render, and return its description."""
    _process_blocks[:] = [plan()]
    return describe_block(_process_blocks[0])


def _render_process_block(visit: SimulatedVisit) -> Prepared:
    """Render one capture of the block that this subprocess planned."""
    from fieldcam.simulator.capture import render_preview

    framed = _frame(_process_blocks[0], visit)
    return Prepared(_render(framed, visit.fault).raw, *render_preview(framed))


def describe_block(block: BlockPlan) -> SimulatedRow:
    """Return a simulated block's tag IDs, calibration and first date, without rendering."""
    from fieldcam.simulator import get_calibration
    from fieldcam.simulator.capture import FIRST_DAY

    tag_ids = tuple(cluster.tag_id for cluster in block.clusters)
    return SimulatedRow(tag_ids, get_calibration(block), FIRST_DAY.date())
