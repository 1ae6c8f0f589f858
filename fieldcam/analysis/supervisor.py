"""A supervisor that keeps one worker process alive and feeds it a queue of pairs.

A background thread talks to the process, and callers get a future immediately. That thread starts
the process, so the kernel kills the process when the thread ends.
"""

import threading
from collections import deque
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from pathlib import Path
from time import monotonic
from typing import Self

from fieldcam.analysis.messages import Analyse, FindTags, Ping, Tags, WarmUp
from fieldcam.analysis.process import KEPT, NO_ANSWER, AnalysisProcess, Wakeup
from fieldcam.analysis.queue import Listener, PairJob, PreviewJob, WorkQueue
from fieldcam.codec.readings import EncodedReading
from fieldcam.errors import AnalysisFailed, AnalysisOff, FieldcamError
from fieldcam.safe_path import PYTHON
from fieldcam.values import Expectation, SavedCapture
from fieldcam.values.status import AnalysisState, AnalysisStatus, Limits, Setup

CHILD = (*PYTHON, "-m", "fieldcam.analysis.child")
"""The worker's command line. Any command that speaks the same protocol can replace it."""
DEFAULTS = Limits()
DEFECT = AnalysisOff("The analysis stopped because of an internal error.", KEPT)


def _deaf(status: AnalysisStatus) -> None:
    """Ignore the event."""


class Supervisor:
    """The owner of the worker process, which runs from construction until `close`."""

    def __init__(
        self,
        setup: Setup,
        log: Path | None = None,
        listener: Listener = _deaf,
        limits: Limits = DEFAULTS,
        child: Sequence[str] = CHILD,
    ) -> None:
        """Start the supervisor thread.

        `listener` is called on that thread when the status changes, and must not block. `log`
        receives the process's output.
        """
        self._setup, self._log, self._limits, self._child = setup, log, limits, child
        self._wakeup = Wakeup()
        self._queue = WorkQueue(self._wakeup, listener, limits.tries)
        self._lifecycle = threading.Lock()
        self._process: AnalysisProcess | None = None
        self._start()

    def submit(
        self,
        saved: SavedCapture,
        expectation: Expectation,
        *,
        urgent: bool = False,
        again: bool = False,
    ) -> Future[EncodedReading]:
        """Queue a pair and return a future for its result.

        An urgent pair goes to the front of the queue. A pair that crashed the process too often is
        rejected unless `again` is set.
        """
        pair = PairJob(Analyse(saved, expectation))
        self._queue.submit(pair, urgent, again)
        return pair.future

    def look(self, image: Path, shrunk: int, calibration: Path | None = None) -> Future[Tags]:
        """Return a future for a preview's tags in its own pixels. A newer preview cancels it."""
        preview = PreviewJob(FindTags(image, shrunk, calibration))
        self._queue.look(preview)
        return preview.future

    @property
    def status(self) -> AnalysisStatus:
        """The worker's current status."""
        return self._queue.status

    @property
    def answers(self) -> bool:
        """Whether the process has responded within its longest timeout.

        This is also true after the worker has stopped, because the status shows that and captures
        continue.
        """
        process = self._process
        if process is None or self.status.state is AnalysisState.STOPPED:
            return True
        longest_s = self._limits.first_pair_s + self._limits.ping_every_s
        return monotonic() - process.heard_s <= longest_s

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
        if not self._thread.is_alive():
            self._wakeup.dispose()
        elif self._process is not None:
            self._process.kill()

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
        window = RestartWindow(self._limits.restarts, self._limits.span_s)
        reason = DEFECT
        try:
            while (ending := self._live()) is None and window.allow():
                self._queue.enter(AnalysisState.RESTARTING)
            reason = ending or _given_up(self._limits)
        finally:
            self._queue.shut(reason)

    def _live(self) -> AnalysisOff | None:
        """Run one process until it ends. Return the reason to stop, or None to restart."""
        try:
            with AnalysisProcess(self._child, self._log, self._wakeup) as process:
                self._process = process
                self._serve(process)
        except AnalysisOff as off:
            return off
        except AnalysisFailed as lost:
            self._queue.note(lost.message)
        return None

    def _serve(self, process: AnalysisProcess) -> None:
        deadline_s = self._limits.first_pair_s
        reply = process.ask(WarmUp(self._setup), deadline_s)
        if isinstance(reply, FieldcamError):
            self._queue.note(reply.message)
        while True:
            process.check()
            if (preview := self._queue.take_preview()) is not None:
                self._look(process, preview, deadline_s)
                continue  # Work that arrived in the meantime triggers another wakeup.
            pair = self._queue.take()
            if pair is None:
                self._rest(process)
                continue
            self._read(process, pair, deadline_s)
            deadline_s = self._limits.pair_s

    def _rest(self, process: AnalysisProcess) -> None:
        self._queue.enter(AnalysisState.READY)
        if not process.rest(self._limits.ping_every_s):
            process.ask(Ping(), self._limits.pair_s)

    def _look(self, process: AnalysisProcess, preview: PreviewJob, deadline_s: float) -> None:
        """Handle a preview ahead of queued pairs, because it is fast and needed for aiming."""
        try:
            reply = process.ask(preview.request, deadline_s)
            if not isinstance(reply, tuple | FieldcamError):
                raise AnalysisFailed(NO_ANSWER, KEPT)
        except AnalysisFailed as lost:
            preview.settle(lost)
            raise
        preview.settle(reply)

    def _read(self, process: AnalysisProcess, pair: PairJob, deadline_s: float) -> None:
        self._queue.enter(AnalysisState.BUSY)
        try:
            reply = process.ask(pair.request, deadline_s)
            if not isinstance(reply, EncodedReading | FieldcamError):
                raise AnalysisFailed(NO_ANSWER, KEPT)
        except AnalysisOff:
            raise  # All pending jobs are failed on shutdown.
        except AnalysisFailed as lost:
            self._queue.blame(lost)
            raise
        self._queue.answer(reply)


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


def _given_up(limits: Limits) -> AnalysisOff:
    return AnalysisOff(
        f"The analysis crashed {limits.restarts + 1} times within {limits.span_s:g} s and"
        " has stopped.",
        "The photos are saved. Restart the analysis, or analyze them later.",
    )
