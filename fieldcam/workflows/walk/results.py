"""The queue of a live walk's captures that await their analysis."""

from collections import deque
from collections.abc import Callable, Iterable
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from time import perf_counter
from typing import Protocol

from fieldcam.errors import (
    AnalysisTimeoutError,
    CalibrationError,
    FieldcamError,
    WorkerStoppedError,
)
from fieldcam.season.commands.captures import discard_foreign_photo
from fieldcam.season.commands.checks import Pick, add_outline
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.foreign_tags import ForeignTag
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.calibration import CameraCalibration
from fieldcam.storage.journal import events
from fieldcam.storage.journal.season import Capture, Season, group_by_analysis
from fieldcam.types import AnalysisResult, EntryId, SavedCapture
from fieldcam.types.results import PointPx, SpanPx
from fieldcam.types.serialization import EncodedResult
from fieldcam.types.state import AnalysisStatus
from fieldcam.types.stored_lists import Outline
from fieldcam.vision.providers import FallbackWarnings
from fieldcam.worker.protocol import Analyze
from fieldcam.worker.submission import (
    MAX_ATTEMPTS,
    AnalysisFailed,
    AnalysisService,
    VerdictReady,
    plan_analysis,
    record_analysis,
)
from fieldcam.workflows.walk.messages import (
    CorruptionFound,
    Done,
    Listener,
    Measured,
    ProviderFailed,
)


class AnalysisWorker(AnalysisService, Protocol):
    """The worker interface that a walk needs, implemented by `Supervisor`."""

    @property
    def status(self) -> AnalysisStatus:
        """The current state of the worker."""

    @property
    def is_responsive(self) -> bool:
        """Whether the worker is answering within its deadline."""

    def preload(self, saved: SavedCapture) -> None:
        """Hint that a capture will be submitted after the next one."""

    def measure_at(
        self, saved: SavedCapture, result: AnalysisResult, at_px: PointPx | SpanPx
    ) -> Future[EncodedResult]:
        """Queue the measurement of a fruit that the operator points at in a capture.

        Args:
            saved: The capture's files.
            result: Its current analysis result.
            at_px: The x, y of a point on the fruit, or the x1, y1, x2, y2 of two opposite edges.

        Returns:
            A future for a copy of `result` that lists only that fruitlet, or none if none is found.
        """

    def restart(self) -> None:
        """Restart the worker."""

    def close(self) -> None:
        """Stop the worker."""


@dataclass(frozen=True, slots=True)
class AnalysisQueue:
    """The analysis requests of a walk. `post` returns their outcomes to the walk's thread."""

    visit: OpenVisit
    analysis: AnalysisWorker
    post: Callable[[Callable[[], None]], None]
    notify: Listener
    is_pass_active: Callable[[int | None], bool]
    """Returns whether more views of a tag are about to come."""
    ask_about_tag: Callable[[ForeignTag], None]
    """Is called after a photo was discarded, because it shows another block's tag."""
    on_result: Callable[[Capture], None]
    """Is called with each other capture that has a new result."""
    calibration: CameraCalibration | None = None
    """The calibration that captures need, or None if the worker knows the camera."""
    in_progress: set[EntryId] = field(default_factory=set)
    """The captures currently submitted to the worker."""
    _timed_out: set[EntryId] = field(default_factory=set)
    """The captures that have timed out once."""
    _repaired: set[EntryId] = field(default_factory=set)
    """The captures that were analyzed again because their result was unreadable."""
    _views: dict[int, deque[EntryId]] = field(default_factory=dict)
    """The new views that await their result, by tag. Only the first of each is at the worker."""
    _fallbacks: FallbackWarnings = field(default_factory=FallbackWarnings)

    @property
    def tags(self) -> frozenset[int]:
        """The tags whose new views await their result."""
        return frozenset(self._views)

    def submit_view(self, key: EntryId, tag_id: int | None) -> None:
        """Queue the new capture `key` for analysis, behind the other views of its tag's cluster.

        It is then searched where they located the cluster, and its result does not depend on the
        machine's speed. A capture without a tag has no such views, and is submitted at once.
        """
        if tag_id is None:
            self._submit(key, urgent=True)
            return
        self._views.setdefault(tag_id, deque()).append(key)
        self.in_progress.add(key)
        if len(self._views[tag_id]) == 1:
            self._submit_next_view(tag_id)

    def _submit_next_view(self, tag_id: int) -> None:
        """Hand a cluster's oldest waiting view to the worker.

        If that fails, as without a calibration, forget all of the cluster's waiting views. They
        stay unanalyzed in the store, where `submit_pending` finds them.
        """
        key, *later_keys = self._views[tag_id]
        is_submitted = False
        try:
            if later_keys:
                self._preload(later_keys[0])
            is_submitted = self._submit(key, urgent=True, is_next_view=True)
        finally:
            if not is_submitted:
                self.in_progress.difference_update(self._views.pop(tag_id))

    def _preload(self, key: EntryId) -> None:
        """Have the worker decode a view that cannot be submitted before another has its result."""
        season = self.visit.now.season
        with suppress(CalibrationError):
            request = plan_analysis(season, season.captures[key], self.calibration)
            self.analysis.preload(request.saved)

    def _release_view(self, key: EntryId) -> None:
        """Remove the finished capture `key` from its cluster's queue, and submit the next view.

        Do nothing if the capture is not first in any cluster's queue, as after a reanalysis.
        """
        tag_id = next((tag_id for tag_id, keys in self._views.items() if keys[0] == key), None)
        if tag_id is None:
            return
        self._views[tag_id].popleft()
        if self._views[tag_id]:
            self._submit_next_view(tag_id)
        else:
            del self._views[tag_id]

    def _submit(
        self, key: EntryId, *, urgent: bool, again: bool = False, is_next_view: bool = False
    ) -> bool:
        """Queue a capture for analysis, and return False if no calibration is available for it.

        Args:
            key: The capture's ID.
            urgent: Whether the operator is waiting, so that it goes to the front of the queue.
            again: Whether to retry it even if it has crashed the worker too often.
            is_next_view: Whether to search it only where the scan's other views found the cluster.
        """
        season = self.visit.now.season
        capture = season.captures[key]
        try:
            request = plan_analysis(season, capture, self.calibration, is_next_view=is_next_view)
        except CalibrationError:
            return False
        self._send(request, urgent, again)
        return True

    def _send(self, request: Analyze, urgent: bool, again: bool) -> None:
        """Hand a request to the worker, and arrange for its outcome to be recorded later.

        `urgent` and `again` are as in `_submit`.
        """
        started = perf_counter()
        future = self.analysis.submit(
            request.saved, request.expectation, urgent=urgent, again=again
        )
        self.in_progress.add(request.saved.key)
        future.add_done_callback(
            lambda done: self.post(partial(self._handle_outcome, request, started, done))
        )

    def reanalyze(self, captures: Iterable[Capture]) -> None:
        """Analyze captures again, because their tag was corrected or their result is unreadable."""
        for capture, *_ in group_by_analysis(captures):
            self._submit(capture.id, urgent=True)

    def repair(self, unreadable: Iterable[EntryId]) -> None:
        """Report each capture whose result is unreadable, and analyze it again, once."""
        new = set(unreadable) - self._repaired
        self._repaired.update(new)
        captures = [self.visit.now.season.captures[key] for key in new]
        for capture, *_ in group_by_analysis(captures):
            message = (
                f"The result for {capture.name} is corrupted. The photo will be analyzed again."
            )
            self.notify(CorruptionFound(message))
        self.reanalyze(captures)

    def measure_at(self, key: EntryId, at_px: PointPx | SpanPx, pick: Pick | None) -> None:
        """Have the worker measure the fruit at a point or span, as in `Walk.measure_at`.

        Raises:
            CommandRefusedError: If the capture has no result.
        """
        season = self.visit.now.season
        if (capture := season.captures.get(key)) is None or capture.result is None:
            raise CommandRefusedError("This photo has not been analyzed.")
        saved = season.locate_files(capture)
        result = season.load_view(capture).result
        calibrated = None if self.calibration is None else self.calibration.attach_to(saved)
        future = self.analysis.measure_at(calibrated or saved, result, at_px)
        future.add_done_callback(
            lambda done: self.post(partial(self._handle_measurement, saved, at_px, pick, done))
        )

    def _handle_measurement(
        self,
        saved: SavedCapture,
        at_px: PointPx | SpanPx,
        pick: Pick | None,
        done: Future[EncodedResult],
    ) -> None:
        """List the fruit that the network has sized at a point, or else report the measurement."""
        is_circle = len(at_px) == 4  # A span is x1, y1, x2, y2, and a point is x, y.
        try:
            sized = [fruit for fruit in done.result().decoded.fruitlets if fruit.diameter_mm]
        except FieldcamError as error:
            self.notify(Measured(saved.key, at_px, None, error.message))
            return
        outline = Outline(saved.key, sized[0], saved.correction, is_circle) if sized else None
        if outline is None or is_circle:
            self.notify(Measured(saved.key, at_px, outline))
            return
        try:
            self.notify(Done(self.visit.store.transact(add_outline, self.visit, outline, pick)))
        except CommandRefusedError as refusal:
            self.notify(Measured(saved.key, at_px, None, refusal.message))

    def submit_pending(self, again: bool) -> None:
        """Submit the block's captures that an earlier run of the app or worker left unanalyzed.

        Captures that failed `MAX_ATTEMPTS` times are skipped unless `again` is true.
        """
        season = self.visit.now.season
        pending = (capture for capture in season.captures.values() if capture.result is None)
        for capture, *_ in group_by_analysis(pending):
            may_try = again or len(capture.facts.all(events.AnalysisFailure)) < MAX_ATTEMPTS
            if capture.id not in self.in_progress and may_try:
                self._submit(capture.id, urgent=False, again=again)

    def _handle_outcome(
        self, request: Analyze, started: float, done: Future[EncodedResult]
    ) -> None:
        """Store and report a finished analysis, and submit the next view of its cluster.

        A capture's first timeout is not stored as a failure, and the capture is retried. `started`
        is the `perf_counter` time at which `request` was submitted.
        """
        saved = request.saved
        self.in_progress.discard(saved.key)
        # The first timeout may be due to a busy machine.
        retryable = () if saved.key in self._timed_out else (AnalysisTimeoutError,)
        before = self.visit.now.season
        try:
            message = record_analysis(self.visit.store, saved, done, started, retryable)
        except WorkerStoppedError:
            return  # The worker's status reports this.
        except AnalysisTimeoutError:
            self._timed_out.add(saved.key)  # Retry once, after all other pending captures.
            self._send(request, urgent=False, again=False)
            return
        finally:
            self._release_view(saved.key)
        if (foreign := self._find_foreign_tag(saved.key, before)) is not None:
            self.visit.store.transact(discard_foreign_photo, self.visit, saved.key)
            self.ask_about_tag(foreign)
            return
        self.notify(self._continue_scan(message))
        if isinstance(message, VerdictReady):
            self.on_result(self.visit.now.season.captures[saved.key])
            providers = done.result().decoded.providers
            self._fallbacks.report(providers, lambda text: self.notify(ProviderFailed(text)))

    def _find_foreign_tag(self, key: EntryId, before: Season) -> ForeignTag | None:
        """Return the tag of another block that a photo's first result has read, if it has.

        `before` is the season without that result, which adds a new tag to the route. A view
        that followed its cluster is not in doubt, whichever tag it shows.
        """
        photo = self.visit.now.season.captures.get(key)
        if photo is None or photo.result is None or len(photo.results) > 1:
            return None
        if photo.taken.is_followed or photo.taken.source is not None or photo.is_discarded:
            return None
        # Only a photo that this visit has just taken without knowing its tag escaped the question.
        now = self.visit.now
        is_new = photo.day == now.day and photo.entry.device in now.own_devices
        foreign = self.visit.possible_owners.find_tag(photo.result.tag_read, before)
        if foreign and foreign.is_shared and not (is_new and photo.taken.tag_expected is None):
            return None
        return foreign

    def _continue_scan(
        self, message: VerdictReady | AnalysisFailed
    ) -> VerdictReady | AnalysisFailed:
        """Return the message about a capture, with its scan's next step if that is known.

        A scan of another day, or one whose pass is still under way, is left alone. A verdict on the
        current scan gets the scan's next step, once no other view awaits a result.
        """
        visit = self.visit
        tag_id = message.tag_id
        is_today = visit.now.season.captures[message.capture.key].day == visit.now.day
        if not is_today or self.is_pass_active(tag_id):
            return message
        is_current = tag_id == visit.now.tag_id
        if isinstance(message, AnalysisFailed) or not is_current or tag_id in self._views:
            return message
        return replace(message, next_step=visit.now.load_list(tag_id).next_step)
