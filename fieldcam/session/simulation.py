"""Walks of the simulated orchard: the shared setup, and a walk without a screen."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from datetime import timedelta
from pathlib import Path
from queue import SimpleQueue
from threading import TIMEOUT_MAX
from typing import TYPE_CHECKING

from fieldcam._util.text import format_count
from fieldcam.camera.simulated import SimulatedCamera, SimulatedRow, SimulatedVisit, describe_block
from fieldcam.session.blocks import import_route
from fieldcam.session.calibration import store_fixed_calibration
from fieldcam.session.walk import LiveWalk, WalkConfig
from fieldcam.store.captures import fetch_result
from fieldcam.store.queries.captures import get_row
from fieldcam.store.queries.walks import is_planned
from fieldcam.store.rows.orchard import Block
from fieldcam.store.store import Store
from fieldcam.types import (
    AnalysisResult,
    EntryId,
    PlannedRoute,
    PlannedStop,
    Status,
)
from fieldcam.types.commands import FinishScan, GoTo, RestartAnalysis, Shoot
from fieldcam.types.events import (
    AnalysisFailed,
    CameraFailed,
    Changed,
    ConfirmationRequested,
    CorruptionFound,
    LiveEvent,
    Saved,
    StorageFailed,
    TaskFailed,
    VerdictReady,
    WalkCrashed,
)
from fieldcam.types.state import AnalysisState, WorkerConfig, WorkerLimits

if TYPE_CHECKING:
    from fieldcam.simulator import BlockPlan
    from fieldcam.simulator.truth import Truth

OPERATOR = "demo"
CLUSTERS_PER_TREE = 2
RENDER_DEADLINE_S = TIMEOUT_MAX
"""No limit: rendering can take minutes on a busy machine, and a crash is reported anyway."""
SIMULATION_LIMITS = WorkerLimits(pair_s=30.0)
"""Rendering competes for the cores that the worker has to itself in the field."""
Reporter = Callable[[str], None]


def ensure_tagged_block(store: Store, seed: int, row: SimulatedRow, walked: str) -> EntryId:
    """Return the block for a simulated row, creating it with its route if necessary.

    `walked` describes the kind of walk and becomes part of the block's name.
    """
    clusters = format_count(len(row.tag_ids), "cluster")
    block = store.ensure_block(Block(f"Row {seed}, {clusters}, walked {walked}"))
    if not is_planned(store.database, block):
        trees = (str(index // CLUSTERS_PER_TREE + 1) for index in range(len(row.tag_ids)))
        stops = tuple(map(PlannedStop, trees, row.tag_ids))
        import_route(store, block, PlannedRoute(stops, notes=()))
    return block


@dataclass(frozen=True, slots=True, eq=False)
class RowCapture:
    """A simulated capture with its ground truth."""

    day: int
    truth: Truth

    @property
    def label(self) -> str:
        """The tag and day, for messages."""
        return f"Tag {self.truth.tag_id}, day {self.day}"


@dataclass(frozen=True, slots=True, eq=False)
class RowResult:
    """The result of a simulated capture."""

    capture: RowCapture
    result: AnalysisResult
    duration_ms: float
    """The time from saving the capture to having the result."""


def walk_row(
    store: Store,
    block: BlockPlan,
    days: Sequence[int],
    networks: Path,
    report: Reporter,
) -> Iterator[RowResult]:
    """Capture each cluster of a simulated block once per day and yield the results.

    `report` receives messages about problems. `networks` is the data folder that may hold custom
    networks. Camera and storage errors are raised, because nothing more can be saved.
    """
    store.sign_in(OPERATOR)
    row = describe_block(block)
    block_id = ensure_tagged_block(store, block.seed, row, "without a screen")
    calibration, setup = (
        store_fixed_calibration(store, row.calibration),
        WorkerConfig(row.calibration, data=networks),
    )
    pending: dict[EntryId, RowCapture] = {}

    def rig(camera: SimulatedCamera) -> WalkConfig:
        return WalkConfig(lambda: camera, setup, SIMULATION_LIMITS, RENDER_DEADLINE_S, calibration)

    for day in days:
        visit = store.ensure_visit(block_id, row.first_day + timedelta(days=day))
        planned = [SimulatedVisit(index, day) for index in range(len(row.tag_ids))]
        events: SimpleQueue[LiveEvent] = SimpleQueue()
        with (
            SimulatedCamera(block, planned) as camera,
            closing(rig(camera).start_walk(store, visit, events.put)) as walk,
        ):
            walked = _ScriptedWalk(store, day, camera, walk, events, pending, report)
            for tag_id in row.tag_ids:
                yield from walked.take(tag_id)
            if day == days[-1]:
                yield from walked.retry_failed()


@dataclass(slots=True)
class _ScriptedWalk:
    """A scripted operator for one day's walk."""

    store: Store
    day: int
    camera: SimulatedCamera
    walk: LiveWalk
    events: SimpleQueue[LiveEvent]
    pending: dict[EntryId, RowCapture]
    """The unanalyzed captures of this day and earlier ones."""
    report: Reporter
    stopped: bool = False
    """Whether the worker has stopped permanently."""
    _awaited: set[EntryId] = field(default_factory=set)
    """The captures whose outcome is needed before continuing."""

    def take(self, tag_id: int) -> Iterator[RowResult]:
        """Capture the cluster with this tag, wait for the analysis and yield the results.

        The cluster is captured even if it is already done.
        """
        self.walk.submit(GoTo(tag_id))
        self.walk.submit(Shoot())
        saved = False
        while not saved or self._awaited:
            event = self.events.get()
            saved = saved or isinstance(event, Saved)
            yield from self._handle(event, " It will be retried at the end.")

    def retry_failed(self) -> Iterator[RowResult]:
        """Retry the failed captures once, since the machine may have been busy."""
        if self.stopped or not self.pending:
            return
        self._awaited = set(self.pending)
        self.walk.submit(RestartAnalysis())
        while self._awaited:
            yield from self._handle(self.events.get())

    def _handle(self, event: LiveEvent, then: str = "") -> Iterator[RowResult]:
        """Process one walk event, yielding any finished result and raising fatal errors.

        `then` is text appended to the message about a failed analysis.
        """
        match event:
            case (
                CameraFailed(error) | StorageFailed(error) | TaskFailed(error) | WalkCrashed(error)
            ):
                raise error
            case ConfirmationRequested():
                event.confirm()
            case CorruptionFound(message):
                self.report(message)
            case Saved():
                row_capture = RowCapture(self.day, self.camera.last.truth)
                self.pending[event.capture.key] = row_capture
                self._awaited.add(event.capture.key)
            case VerdictReady():
                yield from self._handle_verdict(event)
            case AnalysisFailed(capture, _, error) if capture.key in self.pending:
                self._awaited.discard(capture.key)
                self.report(f"{self.pending[capture.key].label}: {error}{then}")
            case Changed(state) if state.analysis.state is AnalysisState.STOPPED:
                self._stop_waiting(state.analysis.last_error)

    def _handle_verdict(self, event: VerdictReady) -> Iterator[RowResult]:
        key = event.capture.key
        self._awaited.discard(key)
        row_capture = self.pending.pop(key, None)
        if row_capture is None:
            return  # It is from an earlier, interrupted walk.
        if event.verdict.status is Status.ACCEPT:
            self.walk.submit(FinishScan(key))
        found = get_row(self.store.database, "current_capture", key)["result"]
        result = fetch_result(self.store.database, found)
        yield RowResult(row_capture, result, event.duration_ms)

    def _stop_waiting(self, message: str) -> None:
        """Give up on the awaited analyses, reporting `message` for each one."""
        for key in self._awaited:
            self.stopped = True
            self.report(f"{self.pending[key].label}: {message}")
        self._awaited.clear()
