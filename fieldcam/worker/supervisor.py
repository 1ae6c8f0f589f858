"""A supervisor that keeps one worker process alive and feeds it a queue of pairs.

A background thread talks to the process, and callers get a future immediately. That thread starts
the process, so the kernel kills the process when the thread ends.
"""

import threading
from collections import Counter, deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from contextlib import closing, contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from time import monotonic
from typing import Self

from fieldcam._util.subprocesses import (
    PYTHON,
    ProtocolError,
    ShutdownError,
    Subprocess,
    SubprocessExitedError,
    Wakeup,
)
from fieldcam.errors import AnalysisError, AnalysisTimeoutError, FieldcamError, WorkerStoppedError
from fieldcam.types import AnalysisResult, Expectation, SavedCapture
from fieldcam.types.results import PointPx, SpanPx
from fieldcam.types.serialization import EncodedResult
from fieldcam.types.state import (
    AnalysisState,
    AnalysisStatus,
    WorkerConfig,
    WorkerLimits,
)
from fieldcam.vision.providers import make_cpu_environment
from fieldcam.worker.protocol import (
    Analyze,
    MeasureManually,
    Ping,
    Preload,
    Reply,
    Request,
    WarmUp,
    decode_reply,
)

Listener = Callable[[AnalysisStatus], None]
WORKER_COMMAND = (*PYTHON, "-m", "fieldcam.worker.main")
"""The worker's command line. Any command that speaks the same protocol can replace it."""
PHOTO_SAVED_HINT = "The photo is saved."
INVALID_REPLY_MESSAGE = "The analysis sent an invalid reply."
DEFAULT_LIMITS = WorkerLimits()
INTERNAL_ERROR = WorkerStoppedError(
    "The analysis stopped because of an internal error.", PHOTO_SAVED_HINT
)


@dataclass(slots=True, eq=False)
class Job:
    """A request and the future for its outcome."""

    request: Analyze | MeasureManually
    future: Future[EncodedResult] = field(default_factory=Future)

    def claim(self) -> bool:
        """Mark the job as running, or return False if it was canceled."""
        return self.future.running() or self.future.set_running_or_notify_cancel()

    def settle(self, outcome: EncodedResult | FieldcamError) -> None:
        """Complete the future with a result or an error, unless it was canceled."""
        if not self.claim():
            return
        if isinstance(outcome, FieldcamError):
            self.future.set_exception(outcome)
        else:
            self.future.set_result(outcome)


class WorkQueue:
    """A queue of saved pairs, with the worker's status.

    All methods are thread-safe. Futures and the listener are invoked outside the lock.
    """

    def __init__(self, wakeup: Wakeup, listener: Listener, tries: int) -> None:
        self._wakeup = wakeup
        self._listener = listener
        self._tries = tries
        self._lock = threading.Lock()
        self._waiting: deque[Job] = deque()
        self._current: Job | None = None
        self._crashes: Counter[str] = Counter()
        self._status = self._reported = AnalysisStatus()

    @property
    def status(self) -> AnalysisStatus:
        """The worker's current status."""
        with self._lock:
            return self._status

    def submit(self, pair: Job, urgent: bool, again: bool) -> None:
        """Queue a pair for analysis, or fail it at once if it cannot run.

        An `urgent` pair goes to the front. `again` resets its crash count, so that a pair that
        crashed the worker too often is retried.
        """
        with self._lock:
            if again:
                del self._crashes[_key(pair)]
            refusal = self._get_rejection(pair)
            if refusal is None:
                self._enqueue(pair, urgent)
                self._wakeup.wake()
        if refusal is not None:
            pair.settle(refusal)

    def take(self) -> Job | None:
        """Return the current pair, first taking the next uncanceled one if there is none.

        The result is None if no pair is waiting.
        """
        with self._lock:
            while self._waiting and self._current is None:
                pair = self._waiting.popleft()
                self._current = pair if pair.claim() else None
            self._update_pending()
            return self._current

    def complete(self, outcome: EncodedResult | FieldcamError) -> None:
        """Resolve the current pair's future with a result or an error, if there is a pair."""
        with self._lock:
            pair = self._current
            self._current = None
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
            self._waiting.clear()
            self._current = None
            self._update_pending()
            self._status = replace(
                self._status, state=AnalysisState.STOPPED, last_error=reason.message
            )
        for pair in pairs:
            pair.settle(reason)
        self._notify()

    def _notify(self) -> None:
        """Call the listener if the status has changed since it was last reported."""
        with self._lock:
            changed = self._status if self._status != self._reported else None
            self._reported = self._status
        if changed is not None:
            self._listener(changed)

    def _enqueue(self, pair: Job, first: bool) -> None:
        (self._waiting.appendleft if first else self._waiting.append)(pair)
        self._update_pending()

    def _update_pending(self) -> None:
        """Update the status's count of waiting and running pairs, without notifying."""
        pending = len(self._waiting) + (self._current is not None)
        self._status = replace(self._status, pending=pending)

    def _get_rejection(self, pair: Job) -> AnalysisError | None:
        """Return the error if the worker is stopped or the pair crashed it too often, or None."""
        if self._crashes[_key(pair)] >= self._tries:
            again = AnalysisError(
                "This photo previously crashed the analysis and will not be retried.",
                PHOTO_SAVED_HINT,
            )
            return self._get_stopped_error() or again
        return self._get_stopped_error()

    def _get_stopped_error(self) -> WorkerStoppedError | None:
        if self._status.state is not AnalysisState.STOPPED:
            return None
        return WorkerStoppedError(
            "The analysis has stopped.", f"{PHOTO_SAVED_HINT} Restart the analysis."
        )


def _key(pair: Job) -> str:
    """Return the saved capture's key, under which its crashes are counted."""
    return pair.request.saved.key


def _ignore_status(status: AnalysisStatus) -> None:
    """Ignore the event."""


class WorkerProcess:
    """A running worker process, whose failures are raised as errors for the operator.

    Every method raises AnalysisError once the process has died, and WorkerStoppedError on shutdown.
    """

    def __init__(
        self,
        command: Sequence[str],
        log: Path | None,
        wakeup: Wakeup,
        environment: Mapping[str, str] | None = None,
    ) -> None:
        try:
            self.subprocess = Subprocess(command, log, wakeup, environment)
        except OSError as error:
            message = f"Cannot start the analysis: {error.strerror}."
            raise AnalysisError(message, PHOTO_SAVED_HINT) from error

    def ask(self, request: Request, deadline_s: float) -> Reply:
        """Send a request and return its reply. After a timeout, the process must be closed."""
        try:
            with _translate_errors(idle=False):
                return decode_reply(self.subprocess.request(request, deadline_s))
        except TimeoutError as error:
            message = f"The analysis took longer than {deadline_s:g} s and was stopped."
            raise AnalysisTimeoutError(message, PHOTO_SAVED_HINT) from error

    def wait_idle(self, timeout_s: float) -> bool:
        """Watch the idle process until new work arrives, returning False on timeout."""
        with _translate_errors(idle=True):
            return self.subprocess.wait_idle(timeout_s)

    def close(self) -> None:
        """Kill the process, which has no state to lose."""
        self.subprocess.close()


@contextmanager
def _translate_errors(idle: bool) -> Iterator[None]:
    """Raise subprocess failures as analysis errors.

    An `idle` process that exits with status 0 was told to stop, so it is not restarted.
    """
    try:
        yield
    except ShutdownError as error:
        raise WorkerStoppedError("The analysis was closed.", PHOTO_SAVED_HINT) from error
    except ProtocolError as error:
        raise AnalysisError(INVALID_REPLY_MESSAGE, PHOTO_SAVED_HINT) from error
    except SubprocessExitedError as error:
        if idle and error.status == 0:
            message = "The analysis exited unexpectedly."
            raise WorkerStoppedError(message, PHOTO_SAVED_HINT) from error
        raise AnalysisError(f"The analysis crashed ({error}).", PHOTO_SAVED_HINT) from error


class Supervisor:
    """The owner of the worker process, which runs from construction until `close`."""

    def __init__(
        self,
        setup: WorkerConfig,
        log: Path | None = None,
        listener: Listener = _ignore_status,
        limits: WorkerLimits = DEFAULT_LIMITS,
        command: Sequence[str] = WORKER_COMMAND,
    ) -> None:
        """Start the supervisor thread.

        `listener` is called on that thread when the status changes, and must not block. `log`
        receives the process's output.
        """
        self._setup = setup
        self._log = log
        self._limits = limits
        self._command = command
        self._wakeup = Wakeup()
        self._queue = WorkQueue(self._wakeup, listener, limits.tries)
        self._lifecycle = threading.Lock()
        self._process: WorkerProcess | None = None
        self._preloads: deque[Preload] = deque(maxlen=1)
        """The latest hint, until it is sent. A retry after a crash therefore runs without it."""
        self._start()

    def submit(
        self,
        saved: SavedCapture,
        expectation: Expectation,
        *,
        urgent: bool = False,
        again: bool = False,
    ) -> Future[EncodedResult]:
        """Queue a pair and return a future for its result.

        An urgent pair goes to the front of the queue. A pair that crashed the process too often is
        rejected unless `again` is set.
        """
        pair = Job(Analyze(saved, expectation))
        self._queue.submit(pair, urgent, again)
        return pair.future

    def preload(self, saved: SavedCapture) -> None:
        """Hint that a pair will follow the next one, so that a spare core decodes it meanwhile."""
        self._preloads.append(Preload(saved))

    def measure_at(
        self, saved: SavedCapture, result: AnalysisResult, at_px: PointPx | SpanPx
    ) -> Future[EncodedResult]:
        """Queue a `MeasureManually` request ahead of all pairs, and return its future."""
        pair = Job(MeasureManually(saved, result, at_px))
        self._queue.submit(pair, urgent=True, again=False)
        return pair.future

    @property
    def status(self) -> AnalysisStatus:
        """The worker's current status."""
        return self._queue.status

    @property
    def is_responsive(self) -> bool:
        """Whether the supervisor is still watching the process, which it would stop after a hang.

        This is also true after the worker has stopped, because the status shows that and captures
        continue.
        """
        process = self._process
        if process is None or self.status.state is AnalysisState.STOPPED:
            return True
        longest_s = self._limits.first_pair_s + self._limits.ping_every_s
        return monotonic() - process.subprocess.watched_s <= longest_s

    def restart(self) -> None:
        """Restart a stopped worker with its crash counts reset. Otherwise do nothing."""
        with self._lifecycle:
            if self.status.state is AnalysisState.STOPPED and not self._wakeup.closing.is_set():
                self._queue.open()
                self._start()

    def close(self) -> None:
        """Shut down permanently, failing all pending pairs."""
        with self._lifecycle:
            if self._wakeup.closing.is_set():
                return
            self._wakeup.close()
        if self._thread is threading.current_thread():
            return
        self._thread.join(self._limits.close_s)
        if self._thread.is_alive() and self._process is not None:
            self._process.subprocess.kill()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _start(self) -> None:
        # Use a daemon thread so that an app that forgets to call `close` can still exit.
        self._thread = threading.Thread(target=self._run, name="analysis", daemon=True)
        self._thread.start()

    # The remaining methods run on the supervisor thread, which is the process's parent.

    def _run(self) -> None:
        """Run and restart worker processes until told to stop or the restart limit is hit.

        All pending jobs then fail.
        """
        window = RestartWindow(self._limits.restarts, self._limits.span_s)
        reason = INTERNAL_ERROR
        try:
            while (stop_reason := self._run_process()) is None and window.allow():
                self._queue.set_state(AnalysisState.RESTARTING)
            reason = stop_reason or _make_restart_limit_error(self._limits)
        finally:
            self._queue.shut(reason)

    def _run_process(self) -> WorkerStoppedError | None:
        """Run one process until it ends. Return the reason to stop, or None to restart."""
        environment = make_cpu_environment() if self.status.restarts else None
        try:
            with closing(
                WorkerProcess(self._command, self._log, self._wakeup, environment)
            ) as process:
                self._process = process
                self._serve(process)
        except WorkerStoppedError as stopped:
            return stopped
        except AnalysisError as error:
            self._queue.record_error(error.message)
        return None

    def _serve(self, process: WorkerProcess) -> None:
        """Warm up the worker process, then send it pairs until an error is raised."""
        deadline_s = self._limits.first_pair_s
        reply = process.ask(WarmUp(self._setup), deadline_s)
        if isinstance(reply, FieldcamError):
            self._queue.record_error(reply.message)
        while True:
            process.wait_idle(0)  # An exit since the last request is not the next pair's fault.
            if (pair := self._queue.take()) is not None:
                self._run_pair(process, pair, deadline_s)
                deadline_s = self._limits.pair_s
                continue
            self._queue.set_state(AnalysisState.READY)
            if not process.wait_idle(self._limits.ping_every_s):
                process.ask(Ping(), self._limits.pair_s)

    def _run_pair(self, process: WorkerProcess, pair: Job, deadline_s: float) -> None:
        """Have the process analyze one pair, and complete its job or record the crash."""
        self._queue.set_state(AnalysisState.BUSY)
        if (whole := pair.request.saved.phone_pass) is not None:
            deadline_s = max(deadline_s, len(whole.frames) * self._limits.pair_s)
        try:
            if self._preloads:
                process.ask(self._preloads.pop(), deadline_s)
            reply = process.ask(pair.request, deadline_s)
            if not isinstance(reply, EncodedResult | FieldcamError):
                raise AnalysisError(INVALID_REPLY_MESSAGE, PHOTO_SAVED_HINT)
        except WorkerStoppedError:
            raise  # All pending jobs are failed on shutdown.
        except AnalysisError as error:
            self._queue.record_crash(error)
            raise
        self._queue.complete(reply)


class RestartWindow:
    """A rate limit of `limit` restarts within any `span_s` seconds."""

    def __init__(self, limit: int, span_s: float, clock_s: Callable[[], float] = monotonic) -> None:
        self._span_s = span_s
        self._clock_s = clock_s
        self._limit = limit
        self._times_s: deque[float] = deque()

    def allow(self) -> bool:
        """Count a restart and return True if the limit allows it."""
        now_s = self._clock_s()
        while self._times_s and now_s - self._times_s[0] >= self._span_s:
            self._times_s.popleft()
        if len(self._times_s) >= self._limit:
            return False
        self._times_s.append(now_s)
        return True


def _make_restart_limit_error(limits: WorkerLimits) -> WorkerStoppedError:
    """Build the error saying that analysis has stopped after crashing too often."""
    return WorkerStoppedError(
        f"The analysis crashed {limits.restarts + 1} times within {limits.span_s:g} s and"
        " has stopped.",
        "The photos are saved. Restart the analysis, or analyze them later.",
    )
