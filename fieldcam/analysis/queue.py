"""What the supervisor's thread shares with everybody else: what waits, and the status."""

import threading
from collections import Counter, deque
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import dataclass, field, replace
from typing import Generic, TypeVar

from fieldcam.analysis.messages import Analyze, FindTags, Tags
from fieldcam.analysis.process import PHOTO_SAVED_HINT, Wakeup
from fieldcam.codec.readings import EncodedResult
from fieldcam.errors import AnalysisError, AnalysisTimeoutError, FieldcamError, WorkerStoppedError
from fieldcam.values.status import AnalysisState, AnalysisStatus

Listener = Callable[[AnalysisStatus], None]
Asked = TypeVar("Asked", Analyze, FindTags)
Outcome = TypeVar("Outcome", EncodedResult, Tags)


@dataclass(slots=True, eq=False)
class Job(Generic[Asked, Outcome]):
    """A request and the future for its outcome."""

    request: Asked
    future: Future[Outcome] = field(default_factory=Future)

    def claim(self) -> bool:
        """Mark the job as running, or return False if it was canceled."""
        return self.future.running() or self.future.set_running_or_notify_cancel()

    def settle(self, outcome: Outcome | FieldcamError) -> None:
        """Complete the future with a result or an error, unless it was canceled."""
        if not self.claim():
            return
        if isinstance(outcome, FieldcamError):
            self.future.set_exception(outcome)
        else:
            self.future.set_result(outcome)


PairJob = Job[Analyze, EncodedResult]
PreviewJob = Job[FindTags, Tags]


class WorkQueue:
    """A queue of saved pairs and the latest preview, with the worker's status.

    All methods are thread-safe. Futures and the listener are invoked outside the lock.
    """

    def __init__(self, wakeup: Wakeup, listener: Listener, tries: int) -> None:
        self._wakeup, self._listener, self._tries = wakeup, listener, tries
        self._lock = threading.Lock()
        self._waiting: deque[PairJob] = deque()
        self._current: PairJob | None = None
        self._preview: PreviewJob | None = None
        self._crashes: Counter[str] = Counter()
        self._status = self._reported = AnalysisStatus()

    @property
    def status(self) -> AnalysisStatus:
        """The worker's current status."""
        with self._lock:
            return self._status

    def submit(self, pair: PairJob, urgent: bool, again: bool) -> None:
        """Queue a pair, or fail it immediately if it cannot run."""
        with self._lock:
            if again:
                del self._crashes[_key(pair)]
            refusal = self._get_rejection(pair)
            if refusal is None:
                self._enqueue(pair, urgent)
                self._wakeup.wake()
        if refusal is not None:
            pair.settle(refusal)

    def submit_preview(self, preview: PreviewJob) -> None:
        """Queue a preview in place of the previous one, or fail it if the worker is stopped."""
        with self._lock:
            stopped, superseded = self._get_stopped_error(), self._preview
            if stopped is None:
                self._preview = preview
                self._wakeup.wake()
        if stopped is not None:
            preview.settle(stopped)
        elif superseded is not None:
            superseded.future.cancel()

    def take(self) -> PairJob | None:
        """Make the next pair that was not canceled the current one, and return it."""
        with self._lock:
            while self._waiting and self._current is None:
                pair = self._waiting.popleft()
                self._current = pair if pair.claim() else None
            self._update_pending()
            return self._current

    def take_preview(self) -> PreviewJob | None:
        """Remove and return the pending preview."""
        with self._lock:
            taken, self._preview = self._preview, None
        return taken

    def complete(self, outcome: EncodedResult | FieldcamError) -> None:
        """Complete the current pair."""
        with self._lock:
            pair, self._current = self._current, None
            self._update_pending()
        if pair is not None:
            pair.settle(outcome)

    def record_crash(self, error: AnalysisError) -> None:
        """Count a crash against the current pair, and retry or fail it."""
        with self._lock:
            pair = self._current
            if pair is None:
                return
            self._crashes[_key(pair)] += 1
            exhausted = self._crashes[_key(pair)] >= self._tries
            if not exhausted and not isinstance(error, AnalysisTimeoutError):
                self._current = None
                self._enqueue(pair, first=True)
                return
        self.complete(error)

    def set_state(self, state: AnalysisState) -> None:
        """Change the state and notify the listener."""
        with self._lock:
            restarts = self._status.restarts + (state is AnalysisState.RESTARTING)
            self._status = replace(self._status, state=state, restarts=restarts)
        self._notify()

    def record_error(self, message: str) -> None:
        """Record an error, which is reported with the next state change."""
        with self._lock:
            self._status = replace(self._status, last_error=message)

    def open(self) -> None:
        """Accept jobs again, with the crash counts reset."""
        with self._lock:
            self._crashes.clear()
        self.set_state(AnalysisState.STARTING)

    def shut(self, reason: WorkerStoppedError) -> None:
        """Stop accepting jobs and fail all pending ones."""
        with self._lock:
            pairs = [*filter(None, [self._current]), *self._waiting]
            preview, self._preview = self._preview, None
            self._waiting.clear()
            self._current = None
            self._update_pending()
            self._status = replace(
                self._status, state=AnalysisState.STOPPED, last_error=reason.message
            )
        for pair in pairs:
            pair.settle(reason)
        if preview is not None:
            preview.settle(reason)
        self._notify()

    def _notify(self) -> None:
        with self._lock:
            changed = self._status if self._status != self._reported else None
            self._reported = self._status
        if changed is not None:
            self._listener(changed)

    def _enqueue(self, pair: PairJob, first: bool) -> None:
        (self._waiting.appendleft if first else self._waiting.append)(pair)
        self._update_pending()

    def _update_pending(self) -> None:
        pending = len(self._waiting) + (self._current is not None)
        self._status = replace(self._status, pending=pending)

    def _get_rejection(self, pair: PairJob) -> AnalysisError | None:
        if self._crashes[_key(pair)] >= self._tries:
            again = AnalysisError(
                "This photo crashed the analysis before and is not retried.", PHOTO_SAVED_HINT
            )
            return self._get_stopped_error() or again
        return self._get_stopped_error()

    def _get_stopped_error(self) -> WorkerStoppedError | None:
        if self._status.state is not AnalysisState.STOPPED:
            return None
        return WorkerStoppedError(
            "The analysis has stopped.", f"{PHOTO_SAVED_HINT} Restart the analysis."
        )


def _key(pair: PairJob) -> str:
    return pair.request.saved.key
