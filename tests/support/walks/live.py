"""A live walk of a fake block, with a scripted camera and analysis."""

from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from queue import Queue
from threading import Lock
from typing import Self

from fieldcam.camera.interface import StereoCamera
from fieldcam.errors import CameraUnpluggedError
from fieldcam.season.commands.location import VisitState
from fieldcam.season.commands.questions import DateChange
from fieldcam.season.commands.state import WalkState
from fieldcam.season.commands.visit import VisitReader
from fieldcam.season.queries.calibration import LatestCalibration
from fieldcam.storage.journal import season
from fieldcam.types import (
    AnalysisResult,
    Calibration,
    EntryId,
    Expectation,
    Preview,
    RawPair,
    Reason,
    ReasonCode,
    SavedCapture,
    TagPose,
    Verdict,
)
from fieldcam.types import Status as VerdictStatus
from fieldcam.types.aiming import PreviewResult, RingSource
from fieldcam.types.results import PointPx, SpanPx
from fieldcam.types.serialization import EncodedResult
from fieldcam.types.state import AnalysisState, AnalysisStatus
from fieldcam.worker.submission import VerdictReady
from fieldcam.workflows.walk.live_walk import LiveWalk
from fieldcam.workflows.walk.messages import Changed, Message, Saved
from support.factories.cues import make_preview, seen
from support.factories.results import encoded, made_fruitlet, make_analysis_result
from support.requests import SHOOT, Request
from support.walks.stored import (
    NEAR_TAG,
    NEIGHBOR_PX,
    StoredWalk,
    make_target,
    raw_pair,
    small_store,
)

PATIENCE_S = 60.0


class ScriptedCamera:
    """A camera that returns a different image each time, until it is unplugged."""

    serials = ("L", "R")
    calibration: Calibration | None = None
    notes: tuple[str, ...] = ()

    def __init__(self) -> None:
        self._taking = Lock()
        self.plugged = True
        self.opened = self.closed = self.taken = self.preview_count = 0
        self.next_preview: Preview | None = make_preview()

    def open(self) -> StereoCamera:
        if not self.plugged:
            raise CameraUnpluggedError("No camera answers.", "Plug it in.")
        self.opened += 1
        return self

    def capture(self, deadline_s: float, at_s: float | None = None) -> RawPair:
        if not self.plugged:
            raise CameraUnpluggedError("No camera answers.", "Plug it in.")
        with self._taking:
            self.taken += 1
        return raw_pair(self.taken + 100)

    @contextmanager
    def held(self) -> Iterator[None]:
        """Block captures and closing for the duration of the context."""
        with self._taking:
            yield

    def preview(self, deadline_s: float) -> Preview | None:
        if not self.plugged:
            raise CameraUnpluggedError("No camera answers.", "Plug it in.")
        self.preview_count += 1
        return self.next_preview and replace(self.next_preview, time_s=self.preview_count / 8)

    def check_connected(self) -> None:
        if not self.plugged:
            raise CameraUnpluggedError("No camera answers.", "Plug it in.")

    def watch_shutter(self, pressed: Callable[[], None]) -> None:
        if not self.plugged:
            raise CameraUnpluggedError("No camera answers.", "Plug it in.")
        self.press = pressed

    def close(self) -> None:
        with self._taking:
            self.closed += 1

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class ScriptedAnalysis:
    """An analysis that returns the next scripted outcome at once, or waits if there is none."""

    def __init__(self) -> None:
        self.status = AnalysisStatus(AnalysisState.READY)
        self.outcomes: list[AnalysisResult | Exception] = []
        self.asked: list[tuple[SavedCapture, Expectation]] = []
        self.waiting: list[Future[EncodedResult]] = []
        self.preloaded: list[SavedCapture] = []
        self.closed = False

    def preload(self, saved: SavedCapture) -> None:
        self.preloaded.append(saved)

    def submit(
        self,
        saved: SavedCapture,
        expectation: Expectation,
        *,
        urgent: bool = False,
        again: bool = False,
    ) -> Future[EncodedResult]:
        future: Future[EncodedResult] = Future()
        self.asked.append((saved, expectation))
        if not self.outcomes:
            self.waiting.append(future)
        elif isinstance(outcome := self.outcomes.pop(0), Exception):
            future.set_exception(outcome)
        else:
            future.set_result(encoded(outcome))
        return future

    def measure_at(
        self, saved: SavedCapture, result: AnalysisResult, at_px: PointPx | SpanPx
    ) -> Future[EncodedResult]:
        return self.submit(saved, result.expectation)

    is_responsive = True

    def restart(self) -> None:
        self.status = AnalysisStatus(AnalysisState.READY)

    def close(self) -> None:
        self.closed = True


class ScriptedPreviews:
    """An analyzer of previews that always sees the same tags, at rest."""

    def __init__(self) -> None:
        self.tags: tuple[TagPose, ...] | Exception = ()
        self.calibrations: list[Path | None] = []
        self.source: RingSource | None = None

    def follow(self, source: RingSource | None) -> None:
        self.source = source

    def analyze(self, preview: Preview, calibration: Path | None) -> PreviewResult:
        self.calibrations.append(calibration)
        if isinstance(self.tags, Exception):
            raise self.tags
        return seen(*self.tags)

    def close(self) -> None:
        pass


class EventRecorder:
    """A recorder of all events, in order."""

    def __init__(self) -> None:
        self._queue: Queue[Message] = Queue()
        self.events: list[Message] = []

    def __call__(self, event: Message) -> None:
        self._queue.put(event)

    def next[Expected: Message](self, kind: type[Expected]) -> Expected:
        """Return the next event of the given kind, keeping earlier ones in `events`."""
        while True:
            event = self._queue.get(timeout=PATIENCE_S)
            self.events.append(event)
            if isinstance(event, kind):
                return event

    def drain(self) -> None:
        """Move the events that have arrived to `events`."""
        while not self._queue.empty():
            self.events.append(self._queue.get())

    def until(self, right: Callable[[WalkState], bool]) -> WalkState:
        """Return the next state that satisfies the predicate."""
        while not right(state := self.next(Changed).state):
            pass
        return state


class WalkHarness:
    """A live walk with its store, camera and analysis."""

    def __init__(self, made: StoredWalk, visit: EntryId) -> None:
        self.made, self.store, self.visit = made, made.store, visit
        self.camera, self.analysis, self.listener = (
            ScriptedCamera(),
            ScriptedAnalysis(),
            EventRecorder(),
        )
        self.previews = ScriptedPreviews()

    def start(
        self,
        calibration: LatestCalibration | None = None,
        another_day: Callable[[], DateChange | None] = lambda: None,
    ) -> WalkState:
        self.listener.drain()  # An earlier walk may have left its last state.
        self.live = LiveWalk(
            self.store,
            self.visit,
            self.camera.open,
            lambda changed: self.analysis,
            self.listener,
            calibration=calibration,
            another_day=another_day,
            previews=self.previews,
            frame_s=0.01,
        )
        return self.listener.next(Changed).state

    @property
    def now(self) -> VisitState:
        return VisitReader(self.store, self.visit).now

    @property
    def captures(self) -> tuple[season.Capture, ...]:
        return self.now.visit.captures

    def send(self, request: Request) -> None:
        request.send(self.live)

    def after[Expected: Message](
        self, command: Request | Callable[[], None], kind: type[Expected]
    ) -> tuple[Expected, WalkState]:
        """Send a command; return the first event of the given kind and the state after it."""
        if callable(command):
            command()
        else:
            self.send(command)
        event = self.listener.next(kind)
        return event, self.listener.next(Changed).state

    def shoot(self, outcome: AnalysisResult | Exception | None = None) -> WalkState:
        """Take a capture and return the state once its outcome has arrived."""
        if outcome is not None:
            self.analysis.outcomes.append(outcome)
        kind = VerdictReady if isinstance(outcome, AnalysisResult) else Saved
        return self.after(SHOOT, kind)[1]


def make_walk_result(
    tag_id: int,
    fruitlets: int = 5,
    status: VerdictStatus = VerdictStatus.ACCEPT,
    code: ReasonCode | None = None,
) -> AnalysisResult:
    """Make a result with a target cluster and a neighboring cluster of three."""
    target = make_target(fruitlets)
    others = [
        made_fruitlet(fruitlets + n, NEIGHBOR_PX, None, in_target=False, cluster=1)
        for n in range(3)
    ]
    reasons = () if code is None else (Reason(code, f"It is {code}."),)
    tag = replace(NEAR_TAG, id=tag_id)
    return make_analysis_result([*target, *others], verdict=Verdict(status, reasons), tag=tag)


@contextmanager
def open_walk_harness(path: Path, days_later: int = 0) -> Iterator[WalkHarness]:
    """Yield a walk of four clusters in two trees that has not been started."""
    with small_store(path) as store:
        made = StoredWalk(store)
        found = WalkHarness(made, made.visit(days_later))
        try:
            yield found
        finally:
            if hasattr(found, "live"):
                found.live.close()
