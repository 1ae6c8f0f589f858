"""The synthetic orchard behind the camera interface.

The next capture is rendered while the current one is analyzed. `SimulatedCamera` follows a planned
walk. `OrchardDay` renders any requested cluster in a subprocess, so that the UI process loads no
rendering library.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable
from concurrent.futures import Future, ThreadPoolExecutor
from concurrent.futures import TimeoutError as FutureTimeout
from dataclasses import dataclass, replace
from datetime import date
from typing import TYPE_CHECKING, Self

from fieldcam.camera.virtual import CaptureProcess, CaptureRequest
from fieldcam.errors import CameraUnpluggedError, CaptureTimeoutError
from fieldcam.types import Calibration, Preview, RawPair
from fieldcam.types.cameras import CameraPreset

if TYPE_CHECKING:
    from fieldcam.simulator import BlockPlan, SimulatedCapture

SERIALS = ("simulated-left", "simulated-right")


@dataclass(frozen=True, slots=True)
class SimulatedVisit:
    """A planned capture: its cluster, day and viewpoint."""

    cluster_index: int
    day: int
    view: int = 0
    fault: str = "none"
    """The value of a simulator fault."""


class SimulatedCamera:
    """A camera that takes the captures of a planned walk in order."""

    notes: tuple[str, ...] = ()

    def __init__(self, block: BlockPlan, visits: Iterable[SimulatedVisit]) -> None:
        from fieldcam.simulator import get_calibration

        self._block = block
        self._calibration = get_calibration(block)
        self._planned = deque(visits)
        self._renderer = ThreadPoolExecutor(1, thread_name_prefix="orchard")
        self._rendering: Future[SimulatedCapture] | None = None
        self._last: SimulatedCapture | None = None
        self._render_ahead()

    @property
    def serials(self) -> tuple[str, str]:
        """The simulated serial numbers."""
        return SERIALS

    @property
    def calibration(self) -> Calibration | None:
        """The block's calibration."""
        return self._calibration

    @property
    def last(self) -> SimulatedCapture:
        """The most recent capture, with its ground truth."""
        if self._last is None:
            raise CameraUnpluggedError("The simulated camera has not taken a photo yet.")
        return self._last

    def capture(self, deadline_s: float) -> RawPair:
        """Return the next planned simulated pair, and start rendering the one after it.

        Raises:
            CameraUnpluggedError: If no planned captures remain.
            CaptureTimeoutError: If rendering takes longer than `deadline_s`.
        """
        if self._rendering is None:
            raise CameraUnpluggedError("The simulated walk has no more photos.")
        try:
            self._last = self._rendering.result(timeout=deadline_s)
        except FutureTimeout as error:
            raise CaptureTimeoutError(
                f"The simulator did not render a pair within {deadline_s:g} s."
            ) from error
        self._render_ahead()
        return self._last.raw

    def preview(self, deadline_s: float) -> Preview | None:
        """Return None, because this camera is not aimed."""
        return None

    def check_connected(self) -> None:
        """Do nothing, because this camera cannot be unplugged."""

    def watch_shutter(self, pressed: Callable[[], None]) -> None:
        """Do nothing, because this camera has no shutter button."""

    def close(self) -> None:
        """Stop rendering."""
        self._rendering = None
        self._renderer.shutdown(wait=True, cancel_futures=True)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _render_ahead(self) -> None:
        """Start rendering the next planned capture in the background, if there is one."""
        self._rendering = None
        if self._planned:
            visit = self._planned.popleft()
            self._rendering = self._renderer.submit(_render, self._block, visit)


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


def _render(block: BlockPlan, visit: SimulatedVisit) -> SimulatedCapture:
    """Render one simulated stereo capture of the cluster, day and fault that `visit` names."""
    from fieldcam.simulator import FaultKind, Faults, render_capture
    from fieldcam.simulator.capture import SCAN_YAWS_DEG

    faults = Faults(FaultKind(visit.fault))
    yaw_deg = SCAN_YAWS_DEG[visit.view % len(SCAN_YAWS_DEG)]
    return render_capture(
        block, visit.cluster_index, visit.day, visit.view, faults, yaw_deg=yaw_deg
    )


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

    def render(self, visit: SimulatedVisit) -> RawPair:
        """Render one capture of the block, blocking until it is ready."""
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

    def make(self, request: CaptureRequest) -> RawPair:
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


def _render_process_block(visit: SimulatedVisit) -> RawPair:
    """Render one capture of the block that this subprocess planned."""
    return _render(_process_blocks[0], visit).raw


def describe_block(block: BlockPlan) -> SimulatedRow:
    """Return a simulated block's tag IDs, calibration and first date, without rendering."""
    from fieldcam.simulator import get_calibration
    from fieldcam.simulator.capture import FIRST_DAY

    tag_ids = tuple(cluster.tag_id for cluster in block.clusters)
    return SimulatedRow(tag_ids, get_calibration(block), FIRST_DAY.date())
