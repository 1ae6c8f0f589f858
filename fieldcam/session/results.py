"""Submitting saved captures for analysis and storing the outcomes."""

from collections import deque
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import dataclass, field, replace
from functools import partial
from time import perf_counter
from typing import Protocol

from fieldcam.errors import AnalysisError, AnalysisTimeoutError, FieldcamError, WorkerStoppedError
from fieldcam.session.actions.context import learn_cluster, require_result
from fieldcam.session.actions.fruit import add_fruitlet, add_spanned_fruitlet
from fieldcam.session.actions.scans import finish_if_done, walk_on
from fieldcam.session.calibration import CameraCalibration
from fieldcam.session.errors import CommandRefusedError
from fieldcam.session.view import WalkView
from fieldcam.store.captures import build_result_row, fetch_result
from fieldcam.store.queries.captures import has_same_failure, may_receive_result
from fieldcam.store.queries.history import find_capture_record
from fieldcam.store.queries.walks import find_saved_capture
from fieldcam.store.rows.annotations import Undo
from fieldcam.store.rows.base import MIN_LOGICAL_TIME, Draft, EntryReason, new_id
from fieldcam.store.rows.walk import AnalysisFailure
from fieldcam.store.store import Store
from fieldcam.types import AnalysisResult, EntryId, Expectation, SavedCapture
from fieldcam.types.events import AnalysisFailed, Done, Listener, Refused, VerdictReady
from fieldcam.types.results import PointPx, SpanPx
from fieldcam.types.serialization import EncodedResult
from fieldcam.types.state import AnalysisStatus

MAX_ATTEMPTS = 2
"""The number of failures after which a capture is not retried automatically."""
RetryableErrors = tuple[type[AnalysisError], ...]


class CaptureAnalyzer(Protocol):
    """A service that analyzes saved captures."""

    def submit(
        self,
        saved: SavedCapture,
        expectation: Expectation,
        *,
        urgent: bool = False,
        again: bool = False,
    ) -> Future[EncodedResult]:
        """Queue a saved capture for analysis and return a future for its result.

        An `urgent` capture goes to the
        front of the queue, and `again` retries one that crashed the worker too often.
        """


class AnalysisWorker(CaptureAnalyzer, Protocol):
    """The worker interface that a walk needs, implemented by `Supervisor`."""

    @property
    def status(self) -> AnalysisStatus:
        """The current state of the worker."""

    @property
    def is_responsive(self) -> bool:
        """Whether the worker is answering within its deadline."""

    def measure_at(
        self, saved: SavedCapture, result: AnalysisResult, at_px: PointPx | SpanPx
    ) -> Future[EncodedResult]:
        """Return a future for `result` reduced to the fruitlet at a point or span, if any."""

    def restart(self) -> None:
        """Restart the worker."""

    def close(self) -> None:
        """Stop the worker."""


@dataclass(frozen=True, slots=True)
class ResultRecorder:
    """A writer of analysis outcomes, used by walks, imports and backlog runs."""

    store: Store
    view: WalkView | None
    """The view of the capture's block, or None if the capture has no visit."""
    deduplicate: bool = False
    """Whether to skip recording a failure that is already recorded."""

    def analyze(
        self,
        analyzer: CaptureAnalyzer,
        saved: SavedCapture,
        expectation: Expectation,
        retryable: RetryableErrors = (),
    ) -> VerdictReady | AnalysisFailed:
        """Analyze a capture, wait, store the outcome with `record` and return its event.

        WorkerStoppedError and the
        `retryable` errors are raised without storing anything.
        """
        started = perf_counter()
        done = analyzer.submit(saved, expectation)
        return self.record(saved, expectation, started, done, retryable)

    def record(
        self,
        saved: SavedCapture,
        expectation: Expectation,
        started: float,
        done: Future[EncodedResult],
        retryable: RetryableErrors = (),
    ) -> VerdictReady | AnalysisFailed:
        """Store the result or failure of the analysis future `done`, and return its event.

        `started` is the `perf_counter` time of submission. WorkerStoppedError and the `retryable`
        errors are raised without storing anything, so the capture stays pending.
        """
        try:
            result = done.result()
        except FieldcamError as error:
            if isinstance(error, (WorkerStoppedError, *retryable)):
                raise
            self._record_failure(saved, error)
            return AnalysisFailed(saved, expectation.tag_id, error)
        duration_ms = (perf_counter() - started) * 1000
        new = () if self.view is None else learn_cluster(self.view, saved.key, result)
        # Use one transaction, so that a crash cannot separate a result from its new tag.
        self.store.append(self._build_draft(saved.key, result, duration_ms), *new)
        tag_id = new[0].tag_id if new else expectation.tag_id
        return VerdictReady(saved, tag_id, result.parsed.verdict, duration_ms)

    def _build_draft(self, capture: EntryId, result: EncodedResult, duration_ms: float) -> Draft:
        """Build the database row for an analysis result, ready to append.

        If another device's original result may still arrive by sync, the row gets the lowest
        logical time so that the original wins. The operator's annotations refer to the original
        result.
        """
        late = may_receive_result(self.store.database, capture, self.store.identity.device)
        row = build_result_row(capture, result, duration_ms)
        return Draft(row, new_id(), logical_time=MIN_LOGICAL_TIME if late else None)

    def _record_failure(self, saved: SavedCapture, error: FieldcamError) -> None:
        """Store an analysis failure, skipping an identical one if `deduplicate` is set."""
        cause = type(error).__name__
        if not (
            self.deduplicate
            and has_same_failure(self.store.database, saved.key, cause, error.message)
        ):
            self.store.append(AnalysisFailure(saved.key, cause, error.message))


def store_inactive_result(store: Store, capture: EntryId, result: EncodedResult) -> EntryId:
    """Store an inactive result, which affects neither growth nor screens until activated.

    Raises:
        StorageFullError: If the remaining space is needed for captures.
    """
    store.space.check()
    row = build_result_row(capture, result, result.parsed.timing_ms.get("total", 0.0))
    draft = Draft(row, new_id())
    store.append(draft, Undo(draft.id), why=EntryReason.COMPARISON)
    return draft.id


@dataclass(frozen=True, slots=True)
class AnalysisQueue:
    """The analysis requests of a walk. `post` returns their outcomes to the walk's thread."""

    view: WalkView
    analysis: AnalysisWorker
    post: Callable[[Callable[[], None]], None]
    notify: Listener
    is_passing: Callable[[int | None], bool]
    """Returns whether more views of a tag are about to come."""
    calibration: CameraCalibration | None = None
    """The calibration that captures need, or None if the worker knows the camera."""
    in_progress: set[EntryId] = field(default_factory=set)
    """The captures currently submitted to the worker."""
    _timed_out: set[EntryId] = field(default_factory=set)
    """The captures that have timed out once."""
    _views: dict[int, deque[tuple[SavedCapture, bool]]] = field(default_factory=dict)
    """The new views that await their result, by tag. Only the first of each is at the worker."""

    @property
    def tags(self) -> frozenset[int]:
        """The tags whose new views await their result."""
        return frozenset(self._views)

    def submit_view(self, saved: SavedCapture, tag_id: int | None, is_followed: bool) -> None:
        """Queue a new capture behind the other views of its cluster.

        It is then searched where they located the cluster, which takes half as long, and its result
        does not depend on the machine's speed. `is_followed` is as in `Expectation`.
        """
        if tag_id is None:
            self.submit(saved, Expectation(), urgent=True)
            return
        self._views.setdefault(tag_id, deque()).append((saved, is_followed))
        self.in_progress.add(saved.key)
        if len(self._views[tag_id]) == 1:
            self._submit_next_view(tag_id)

    def _submit_next_view(self, tag_id: int) -> None:
        """Hand a cluster's oldest view to the worker. If that fails, its views stay pending."""
        (saved, is_followed), is_submitted = self._views[tag_id][0], False
        try:
            cluster_mm = self.view.get_list(tag_id).cluster_mm
            expected = Expectation(tag_id, cluster_mm=cluster_mm, is_followed=is_followed)
            is_submitted = self.submit(saved, expected, urgent=True)
        finally:
            if not is_submitted:
                self.in_progress.difference_update(each.key for each, _ in self._views.pop(tag_id))

    def _release_view(self, saved: SavedCapture, tag_id: int | None) -> None:
        """Go on to a cluster's next view, if `saved` is the one that it was waiting for."""
        if tag_id not in self._views or self._views[tag_id][0][0].key != saved.key:
            return
        self._views[tag_id].popleft()
        if self._views[tag_id]:
            self._submit_next_view(tag_id)
        else:
            del self._views[tag_id]

    def submit(
        self, saved: SavedCapture, expectation: Expectation, urgent: bool, again: bool = False
    ) -> bool:
        """Queue a capture for analysis, or return False if no calibration is available for it.

        `urgent` means that the operator is waiting, and `again` marks a repeated analysis.
        """
        complete = saved if self.calibration is None else self.calibration.attach_to(saved)
        if complete is not None:
            self._submit(complete, expectation, urgent, again)
        return complete is not None

    def _submit(
        self, saved: SavedCapture, expectation: Expectation, urgent: bool, again: bool
    ) -> None:
        """Queue a capture for analysis and arrange for its outcome to be recorded later.

        An `urgent` capture goes to the
        front of the queue, and `again` retries one that crashed the worker too often.
        """
        started = perf_counter()
        future = self.analysis.submit(saved, expectation, urgent=urgent, again=again)
        self.in_progress.add(saved.key)
        future.add_done_callback(
            lambda done: self.post(partial(self._handle_outcome, saved, expectation, started, done))
        )

    def reanalyze(self, tag_id: int) -> None:
        """Analyze a cluster's last capture again, now that its tag was corrected."""
        shown = self.view.get_displayed(tag_id, self.view.get_route())
        if shown is None:
            return
        expected, summary = Expectation(tag_id), shown.record.result
        if summary is not None and summary.tag_read is not None:
            # Accept whichever tag the capture shows.
            expected = replace(expected, tag_id=summary.tag_read)
        saved = SavedCapture(shown.id, shown.left, shown.right, self.view.store.database_path)
        self.submit(saved, expected, urgent=True)

    def measure_at(self, capture: EntryId, at_px: PointPx | SpanPx) -> None:
        """Have the worker measure the fruit at a point or span, which is then added to the capture.

        Raises:
            CommandRefusedError: If the capture has no result.
        """
        database = self.view.store.database
        result = fetch_result(database, require_result(self.view, capture)[1].id)
        saved = find_saved_capture(database, capture)
        assert saved is not None  # It has a result.
        attached = None if self.calibration is None else self.calibration.attach_to(saved)
        self.analysis.measure_at(attached or saved, result, at_px).add_done_callback(
            lambda done: self.post(
                partial(self._handle_measurement, capture, len(at_px) == 4, done)
            )
        )

    def _handle_measurement(
        self, capture: EntryId, is_span: bool, done: Future[EncodedResult]
    ) -> None:
        """Store the fruitlet that the worker measured, or report why there is none."""
        try:
            found = next(iter(done.result().decode().fruitlets), None)
        except FieldcamError as error:
            self.notify(Refused(str(error)))
            return

        def add() -> str:
            message = (add_spanned_fruitlet if is_span else add_fruitlet)(self.view, capture, found)
            finish_if_done(self.view)
            return message

        try:
            self.notify(Done(self.view.store.transact(add)))
        except CommandRefusedError as refusal:
            self.notify(Refused(refusal.message, refusal.alternative))

    def submit_pending(self, again: bool) -> None:
        """Submit the block's captures that an earlier run of the app or worker left unanalyzed.

        Captures that failed `MAX_ATTEMPTS` times are skipped unless `again` is true.
        """
        for pending in self.view.list_pending():
            if pending.saved.key in self.in_progress:
                continue
            if again or pending.failures < MAX_ATTEMPTS:
                self.submit(
                    pending.saved, Expectation(pending.tag_expected), urgent=False, again=again
                )

    def _handle_outcome(
        self,
        saved: SavedCapture,
        expectation: Expectation,
        started: float,
        done: Future[EncodedResult],
    ) -> None:
        """Record a finished analysis; a capture's first timeout is not stored as a failure."""
        self.in_progress.discard(saved.key)
        # The first timeout may be due to a busy machine.
        retryable = () if saved.key in self._timed_out else (AnalysisTimeoutError,)
        recorder = ResultRecorder(self.view.store, self.view)
        try:
            event = recorder.record(saved, expectation, started, done, retryable)
        except WorkerStoppedError:
            return  # The worker's status reports this.
        except AnalysisTimeoutError:
            self._timed_out.add(saved.key)  # Retry once, after all other pending captures.
            self._submit(saved, expectation, urgent=False, again=False)
            return
        finally:
            self._release_view(saved, expectation.tag_id)
        self.notify(self._continue_scan(event) if isinstance(event, VerdictReady) else event)

    def _continue_scan(self, event: VerdictReady) -> VerdictReady:
        """Add the next step to an event, and finish its scan if that is done or was left."""
        record = find_capture_record(self.view.store.database, event.capture.key)
        if record is None or record.visit != self.view.visit or self.is_passing(record.tag_id):
            return event
        if record.tag_id == self.view.get_current_tag():
            self.view.store.transact(finish_if_done, self.view)
            step = self.view.get_list(record.tag_id).next_step
            return event if record.tag_id in self._views else replace(event, next_step=step)
        self.view.store.transact(walk_on, self.view, record.tag_id)
        return event
