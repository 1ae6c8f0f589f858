"""Submitting saved captures for analysis and storing the outcomes."""

from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import dataclass, field, replace
from functools import partial
from time import perf_counter
from typing import Protocol

from fieldcam.codec.readings import EncodedReading
from fieldcam.errors import AnalysisFailed, AnalysisOff, AnalysisTimeout, FieldcamError
from fieldcam.session.aim.aiming import Looker
from fieldcam.session.calibrating import CameraCalibration
from fieldcam.session.deciding.learning import learned
from fieldcam.session.viewing import WalkView
from fieldcam.store.queries.imports import failed_alike
from fieldcam.store.queries.reading_words import may_be_read_elsewhere
from fieldcam.store.readings import reading_row
from fieldcam.store.rows.judgements import Decision, Undo
from fieldcam.store.rows.row import FIRST_TURN, Draft, EntryReason, new_id
from fieldcam.store.rows.walk import AnalysisFailure
from fieldcam.store.store import Store
from fieldcam.values import Action, EntryId, Expectation, SavedCapture
from fieldcam.values.events import AnalysisTrouble, Listener, VerdictReady
from fieldcam.values.status import AnalysisStatus

TRIES = 2
"""The number of failures after which a capture is not retried automatically."""
Pardoned = tuple[type[AnalysisFailed], ...]


class Reader(Protocol):
    """A service that analyzes saved captures."""

    def submit(
        self,
        saved: SavedCapture,
        expectation: Expectation,
        *,
        urgent: bool = False,
        again: bool = False,
    ) -> Future[EncodedReading]: ...


class Analysis(Reader, Looker, Protocol):
    """The worker interface that a walk needs, implemented by `Supervisor`."""

    @property
    def status(self) -> AnalysisStatus: ...

    @property
    def answers(self) -> bool: ...

    def restart(self) -> None: ...

    def close(self) -> None: ...


def _never(saved: SavedCapture, reading: EncodedReading) -> bool:
    """Leave the decision to the operator."""
    return False


@dataclass(frozen=True, slots=True)
class Keeping:
    """A writer of analysis outcomes, used by walks, imports and backlog runs."""

    store: Store
    view: WalkView | None
    """The view of the capture's block, or None if the capture has no visit."""
    accepts: Callable[[SavedCapture, EncodedReading], bool] = _never
    """A predicate for accepting a capture automatically."""
    once: bool = False
    """Whether to skip recording a failure that is already recorded."""

    def read(
        self,
        reader: Reader,
        saved: SavedCapture,
        expectation: Expectation,
        pardoned: Pardoned = (),
    ) -> VerdictReady | AnalysisTrouble:
        """Analyze a capture, wait for the outcome and pass it to `record`."""
        started = perf_counter()
        done = reader.submit(saved, expectation)
        return self.outcome(saved, expectation, started, done, pardoned)

    def outcome(
        self,
        saved: SavedCapture,
        expectation: Expectation,
        started: float,
        done: Future[EncodedReading],
        pardoned: Pardoned = (),
    ) -> VerdictReady | AnalysisTrouble:
        """Store a result or failure, and return the matching event.

        WorkerStoppedError and the `retryable` errors are raised without storing anything, so the
        capture stays pending.
        """
        try:
            reading = done.result()
        except FieldcamError as error:
            if isinstance(error, (AnalysisOff, *pardoned)):
                raise
            self._fail(saved, error)
            return AnalysisTrouble(saved, expectation.tag_id, error)
        duration_ms = (perf_counter() - started) * 1000
        new = () if self.view is None else learned(self.view, saved.key, reading)
        decided = (Decision(saved.key, Action.ACCEPT),) if self.accepts(saved, reading) else ()
        # Use one transaction, so that a crash cannot separate a result from its new tag or its
        # acceptance.
        self.store.append(self._made(saved.key, reading, duration_ms), *new, *decided)
        tag_id = new[0].tag_id if new else expectation.tag_id
        return VerdictReady(saved, tag_id, reading.form.verdict, duration_ms)

    def _made(self, capture: EntryId, reading: EncodedReading, duration_ms: float) -> Draft:
        """Build a result's row, which yields to an original result that may still be synced.

        The operator's annotations refer to the original result.
        """
        late = may_be_read_elsewhere(self.store.database, capture, self.store.identity.device)
        row = reading_row(capture, reading, duration_ms)
        return Draft(row, new_id(), logical_time=FIRST_TURN if late else None)

    def _fail(self, saved: SavedCapture, error: FieldcamError) -> None:
        cause = type(error).__name__
        if not (self.once and failed_alike(self.store.database, saved.key, cause, error.message)):
            self.store.append(AnalysisFailure(saved.key, cause, error.message))


def keep_beside(store: Store, capture: EntryId, reading: EncodedReading) -> EntryId:
    """Store an inactive result, which affects neither growth nor screens until activated.

    Raises:
        StorageFullError: If the remaining space is needed for captures.
    """
    store.space.check()
    row = reading_row(capture, reading, reading.form.timing_ms.get("total", 0.0))
    draft = Draft(row, new_id())
    store.append(draft, Undo(draft.id), why=EntryReason.COMPARISON)
    return draft.id


@dataclass(frozen=True, slots=True)
class Readings:
    """The analysis requests of a walk. `post` returns their outcomes to the walk's thread."""

    view: WalkView
    analysis: Analysis
    post: Callable[[Callable[[], None]], None]
    tell: Listener
    calibration: CameraCalibration | None = None
    """The calibration that captures need, or None if the worker knows the camera."""
    under_way: set[EntryId] = field(default_factory=set)
    """The captures currently submitted to the worker."""
    _late: set[EntryId] = field(default_factory=set)
    """The captures that have timed out once."""

    def submit(
        self, saved: SavedCapture, expectation: Expectation, urgent: bool, again: bool = False
    ) -> None:
        """Submit a capture once it has a calibration. `urgent` means the operator is waiting."""
        complete = saved if self.calibration is None else self.calibration.completed(saved)
        if complete is not None:
            self._submit(complete, expectation, urgent, again)

    def _submit(
        self, saved: SavedCapture, expectation: Expectation, urgent: bool, again: bool
    ) -> None:
        started = perf_counter()
        future = self.analysis.submit(saved, expectation, urgent=urgent, again=again)
        self.under_way.add(saved.key)
        future.add_done_callback(
            lambda done: self.post(partial(self._keep, saved, expectation, started, done))
        )

    def read_as(self, tag_id: int) -> None:
        """Analyze a cluster's last capture again with that cluster's expectation."""
        shown = self.view.shown(tag_id, self.view.route())
        if shown is None:
            return
        expected, summary = self.view.expectation(tag_id), shown.record.result
        if summary is not None and summary.tag_read is not None:
            # Accept whichever tag the capture shows.
            expected = replace(expected, tag_id=summary.tag_read)
        saved = SavedCapture(shown.id, shown.left, shown.right, self.view.store.database_path)
        self.submit(saved, expected, urgent=True)

    def take_up(self, again: bool) -> None:
        """Submit the block's captures that an earlier run of the app or worker left pending."""
        for picture, expectation in self.view.unread_of_block():
            if picture.saved.key in self.under_way:
                continue
            if again or picture.failures < TRIES:
                self.submit(picture.saved, expectation, urgent=False, again=again)

    def _keep(
        self,
        saved: SavedCapture,
        expectation: Expectation,
        started: float,
        done: Future[EncodedReading],
    ) -> None:
        self.under_way.discard(saved.key)
        # The first timeout may be due to a busy machine.
        pardoned = () if saved.key in self._late else (AnalysisTimeout,)
        keeping = Keeping(self.view.store, self.view)
        try:
            event = keeping.outcome(saved, expectation, started, done, pardoned)
        except AnalysisOff:
            return  # The worker's status reports this.
        except AnalysisTimeout:
            self._late.add(saved.key)  # Retry once, after all other pending captures.
            self._submit(saved, expectation, urgent=False, again=False)
            return
        self.tell(event)
