"""Python subprocesses that answer requests over a pair of pipes.

fieldcam uses subprocesses to keep native libraries out of the UI process, to survive their crashes,
and to limit what an untrusted file can cost. `Subprocess` is the parent's side and `serve` is the
child's. Requests are pickled. Each gets one reply, which is preceded by its four-byte length.

`FunctionProcess` and `run_task` build on these to call ordinary functions. They do not use
multiprocessing, because it would import a script that calls fieldcam's API a second time.
"""

import math
import os
import pickle
import signal
import struct
import sys
import threading
import traceback
from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from itertools import islice
from pathlib import Path
from queue import Empty, SimpleQueue
from subprocess import PIPE, Popen, TimeoutExpired
from time import monotonic
from typing import IO, Any, BinaryIO, Self, cast

from fieldcam._util import system
from fieldcam._util.cores import BLAS_VARIABLES
from fieldcam._util.crash_log import explain_import_error

IDLE_S = 2.0
"""After this long without a request, as between two passes, a subprocess frees its memory."""
PYTHON = (sys.executable, "-P")
"""The prefix of every command that runs Python. `-P` keeps the working directory off its path."""
MAX_REPLY_BYTES = 256 << 20
"""Enough for a pair of the largest images that fieldcam reads. A longer frame is invalid."""
_LENGTH = struct.Struct(">I")
_SAMPLES = 5
"""The minimum number of checks for CPU starvation before a request times out."""
_MAX_SAMPLE_S = 2.0
"""The longest time between checks. Each delays other threads, so most requests should end first."""
_MAX_SLOWDOWN = 50
"""However busy the computer is, a timeout ends after this many times its length."""
_MAX_LOG_BYTES = 1 << 20
_EXIT_TIMEOUT_S = 0.9
"""A process that has not exited this long after being killed is abandoned."""


class ProtocolError(Exception):
    """A subprocess sent data that is not a valid reply."""


class SubprocessExitedError(Exception):
    """A subprocess exited or crashed. The message gives the cause."""

    def __init__(self, status: int | None) -> None:
        """Record the exit status, which is None if the process only closed its pipe."""
        super().__init__("it closed its pipe" if status is None else describe_exit(status))
        self.status = status


class ShutdownError(Exception):
    """A wait for a subprocess ended because its `Wakeup` was closed."""


def describe_exit(status: int) -> str:
    """Describe a process's exit status, or the signal that killed it if the status is negative."""
    return f"exit status {status}" if status >= 0 else str(signal.strsignal(-status)).lower()


def open_log(path: Path | None) -> IO[bytes]:
    """Open a subprocess's log for appending, or the null device if the log is not writable.

    A log that has grown past 1 MiB is truncated first.
    """
    if path is not None:
        with suppress(OSError):
            path.parent.mkdir(parents=True, exist_ok=True)
            too_long = path.exists() and path.stat().st_size > _MAX_LOG_BYTES
            return path.open("wb" if too_long else "ab")
    return Path(os.devnull).open("wb")


def encode_frame(reply: bytes) -> bytes:
    """Prefix a reply with its length, raising ProtocolError if it is empty or too long."""
    if not 0 < len(reply) <= MAX_REPLY_BYTES:
        raise ProtocolError(f"Invalid reply length: {len(reply)} bytes.")
    return _LENGTH.pack(len(reply)) + reply


def read_frames(stream: IO[bytes]) -> Iterator[bytes]:
    """Yield the length-prefixed replies of a buffered stream until it ends, even within a reply.

    Raises:
        ProtocolError: If a length is invalid.
    """
    while len(prefix := stream.read(_LENGTH.size)) == _LENGTH.size:
        (length,) = _LENGTH.unpack(prefix)
        if not 0 < length <= MAX_REPLY_BYTES:
            raise ProtocolError(f"Invalid frame length: {length} bytes.")
        if len(reply := stream.read(length)) == length:
            yield reply


class Wakeup:
    """An event that interrupts a thread's wait for a subprocess, for new work or for shutdown."""

    def __init__(self) -> None:
        self.changed = threading.Condition()
        """Notified for a wakeup, and for the output of a subprocess."""
        self.is_set = False
        self.closing = threading.Event()

    def wake(self) -> None:
        """Wake the waiting thread."""
        with self.changed:
            self.is_set = True
            self.changed.notify_all()

    def close(self) -> None:
        """Signal shutdown and wake the waiting thread."""
        self.closing.set()
        self.wake()


class Subprocess:
    """A running subprocess that answers one request at a time.

    On Linux, a process that calls `prepare_child` dies with the thread that started it.

    Methods that wait raise SubprocessExitedError if the process has died, ProtocolError if its
    output is invalid, and ShutdownError once the wakeup is closed.
    """

    def __init__(
        self,
        command: Sequence[str],
        log: Path | None = None,
        wakeup: Wakeup | None = None,
        environment: Mapping[str, str] | None = None,
    ) -> None:
        """Start a command that calls `serve`, appending this process's ID to its arguments.

        Without an `environment`, the process inherits this one's.

        Raises:
            OSError: If the process cannot be started.
        """
        with open_log(log) as output:
            self._process = Popen(
                [*command, str(os.getpid())],
                stdin=PIPE,
                stdout=PIPE,
                stderr=output,
                env={**BLAS_VARIABLES, **(os.environ if environment is None else environment)},
            )
        assert self._process.stdin and self._process.stdout  # Both are pipes.
        self._requests = self._process.stdin
        self._pipe_bytes = system.enlarge_pipe(self._requests.fileno())
        system.enlarge_pipe(self._process.stdout.fileno())
        self.watched_s = monotonic()
        """When a request last checked on the process, or else when that started."""
        self._writer: threading.Thread | None = None
        self._wakeup = wakeup or Wakeup()
        self._output: deque[bytes | ProtocolError | EOFError] = deque()
        """The replies, and last the reason why no more will come."""
        # Windows cannot wait for a pipe with a timeout, so a thread reads it.
        self._reader = threading.Thread(target=self._read, args=[self._process.stdout], daemon=True)
        self._reader.start()

    @property
    def status(self) -> int | None:
        """The exit status, or None while the process is running."""
        return self._process.poll()

    def request(self, request: object, timeout_s: float | None = None) -> bytes:
        """Send a picklable request and return the reply.

        The time in which the process waits for a core does not count toward `timeout_s`. So a busy
        computer only delays the reply, whereas a deadlock or an endless loop times out.

        Raises:
            TimeoutError: If there is no reply in time. The process must then be killed.
        """
        self._send(request)
        self._wait_for_output(math.inf if timeout_s is None else timeout_s)
        if (reply := self._take_reply()) is None:
            raise TimeoutError
        return reply

    def wait_idle(self, timeout_s: float) -> bool:
        """Watch the process between requests until the wakeup fires, returning False on timeout.

        A timeout of zero only checks that the process is alive and has sent nothing.
        """
        with self._wakeup.changed:
            self._wakeup.changed.wait_for(lambda: self._output or self._wakeup.is_set, timeout_s)
            was_woken = self._wakeup.is_set
            self._wakeup.is_set = False
        if self._take_reply() is not None:
            raise ProtocolError("The process sent a reply without a request.")
        if self.status is not None:  # The reader may not have noticed yet.
            raise self._make_exit_error()
        return was_woken

    def kill(self) -> None:
        """Kill the process. Any thread may call this, even during a request."""
        self._process.kill()

    def close(self) -> None:
        """Kill the process and close its pipes. No request may be in progress."""
        self._process.kill()
        with suppress(TimeoutExpired):
            self._process.wait(_EXIT_TIMEOUT_S)
            self._reader.join(_EXIT_TIMEOUT_S)
            if self._writer is not None:
                self._writer.join(_EXIT_TIMEOUT_S)
        with suppress(OSError):  # A request that was never read may still be buffered.
            self._requests.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _send(self, message: object) -> None:
        data = pickle.dumps(message)

        def write() -> None:
            with suppress(OSError, ValueError):  # The reader reports that the process is gone.
                self._requests.write(data)
                self._requests.flush()

        if len(data) <= self._pipe_bytes:  # The last request was answered, so the pipe is empty.
            write()
            return
        # A large message does not fit in the pipe, so a frozen process would block this forever.
        if self._writer is not None:
            self._writer.join()  # Its request has been answered.
        self._writer = threading.Thread(target=write, daemon=True)
        self._writer.start()

    def _wait_for_output(self, left_s: float) -> None:
        """Wait for output or shutdown, until the process has computed or slept for `left_s`."""

        def has_ended() -> bool:
            return bool(self._output) or self._wakeup.closing.is_set()

        before = None
        step_s = min(left_s / _SAMPLES, _MAX_SAMPLE_S)
        while left_s > 0:
            self.watched_s = monotonic()
            with self._wakeup.changed:
                if self._wakeup.changed.wait_for(has_ended, step_s):
                    return
            use = system.measure_cpu_use(self._process.pid)
            if use is not None and use.is_runnable:
                computed_s = use.time_s - (before or use).time_s
                left_s -= min(max(computed_s, step_s / _MAX_SLOWDOWN), step_s)
            else:
                left_s -= step_s
            before = use

    def _read(self, pipe: IO[bytes]) -> None:
        """Move replies from the pipe to the output queue until it closes or is misused."""
        end: ProtocolError | EOFError = EOFError()
        with pipe, suppress(OSError):
            try:
                for reply in read_frames(pipe):
                    if self._output:
                        raise ProtocolError("The process sent more than one reply.")
                    with self._wakeup.changed:
                        self._output.append(reply)
                        self._wakeup.changed.notify_all()
            except ProtocolError as error:
                end = error
        with self._wakeup.changed:
            self._output.append(end)
            self._wakeup.changed.notify_all()

    def _take_reply(self) -> bytes | None:
        """Return the reply that has arrived, if any, or raise the reason why none will."""
        if self._wakeup.closing.is_set():
            raise ShutdownError
        first = self._output[0] if self._output else None
        if isinstance(first, Exception):
            raise first if isinstance(first, ProtocolError) else self._make_exit_error()
        if first is not None:
            self._output.popleft()
        return first

    def _make_exit_error(self) -> SubprocessExitedError:
        """Wait briefly for the process to end, and return an error with its exit status.

        The status is None if the process is still running.
        """
        try:
            return SubprocessExitedError(self._process.wait(_EXIT_TIMEOUT_S))
        except TimeoutExpired:
            return SubprocessExitedError(None)


class FunctionProcess:
    """A long-lived subprocess that calls module-level functions. Any thread may use it.

    Its output goes to `log` or is discarded, because the terminal belongs to the app.
    """

    def __init__(
        self, log: Path | None = None, environment: Mapping[str, str] | None = None
    ) -> None:
        self._process = Subprocess((*PYTHON, "-m", __name__), log, environment=environment)
        self._lock = threading.Lock()
        self._closed = False

    def call[*Arguments, Result](
        self,
        function: Callable[[*Arguments], Result],
        *arguments: *Arguments,
        timeout_s: float | None = None,
    ) -> Result:
        """Call a function in the subprocess, and return its result or raise its exception.

        Raises:
            SubprocessExitedError: If the process crashes or is closed.
            TimeoutError: If the call takes too long. The process is then killed.
        """
        with self._lock:
            if self._closed:
                raise SubprocessExitedError(self._process.status)
            try:
                reply = self._process.request((function, arguments), timeout_s)
            except TimeoutError:
                self._closed = True  # A late reply must not answer the next call.
                self._process.kill()
                raise
        result, error = pickle.loads(reply)  # The subprocess runs our own code.
        if error is not None:
            raise error
        return cast(Result, result)

    def iterate[*Arguments, Result](
        self,
        function: Callable[[*Arguments], Iterator[Result]],
        *arguments: *Arguments,
        timeout_s: float | None = None,
    ) -> Iterator[Result]:
        """Run a generator in the subprocess, one item at a time. Each raises as `call` does."""
        self.call(_start_generator, partial(function, *arguments), timeout_s=timeout_s)
        while items := self.call(_advance_generator, timeout_s=timeout_s):
            yield cast(Result, items[0])

    def close(self) -> None:
        """Kill the subprocess, even in the middle of a call."""
        self._process.kill()
        with self._lock:
            self._closed = True
            self._process.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def run_task[*Arguments, Result](
    function: Callable[[*Arguments], Result], *arguments: *Arguments, timeout_s: float | None = None
) -> Result:
    """Call one module-level function in a new subprocess, as `FunctionProcess.call` does."""
    with FunctionProcess() as process:
        return process.call(function, *arguments, timeout_s=timeout_s)


# The remaining functions run in the subprocess.


_generators: list[Iterator[object]] = []
"""The one that `FunctionProcess.iterate` is running."""


def _start_generator(start: Callable[[], Iterator[object]]) -> None:
    _generators[:] = [start()]


def _advance_generator() -> list[object]:
    return list(islice(_generators[0], 1))


def prepare_child(parent_pid: int) -> None:
    """Make this process exit with its parent, ignore Ctrl+C and skip core dumps; tune its heap."""
    system.exit_with_parent(parent_pid)
    system.make_expendable()
    system.keep_heap_small()
    signal.signal(signal.SIGINT, signal.SIG_IGN)


def serve(answer: Callable[[Any], bytes]) -> None:
    """Answer the parent's requests until it closes the pipe.

    The pipes are moved off stdin and stdout, so that what a library prints goes to the log.
    """
    requests = os.fdopen(os.dup(0), "rb")
    replies = os.fdopen(os.dup(1), "wb")
    with Path(os.devnull).open("rb") as empty:
        os.dup2(empty.fileno(), 0)
    os.dup2(2, 1)
    waiting: SimpleQueue[object] = SimpleQueue()

    def queue_requests() -> None:
        # Reading on a thread ends the process when the parent is gone, even during a request.
        status = 1
        try:
            for request in read_requests(requests):
                waiting.put(request)
            status = 0
        except Exception:  # A request can fail to unpickle, and the parent must not wait for it.
            traceback.print_exc()
        os._exit(status)

    threading.Thread(target=queue_requests, daemon=True).start()
    while True:
        try:
            request = waiting.get(timeout=IDLE_S)
        except Empty:
            system.release_memory()
            request = waiting.get()
        replies.write(encode_frame(answer(request)))
        replies.flush()


def read_requests(stream: BinaryIO) -> Iterator[object]:
    """Yield the parent's requests until it closes the stream."""
    with suppress(EOFError, pickle.UnpicklingError):
        while True:
            yield pickle.load(stream)


def _call_function(request: tuple[Callable[..., object], tuple[object, ...]]) -> bytes:
    """Call a function with its arguments, and return the pickled (result, exception) pair."""
    function, arguments = request
    try:
        return pickle.dumps((function(*arguments), None))
    except Exception as error:  # The parent raises it again.
        error.add_note(f"In the subprocess:\n{traceback.format_exc()}")
        return pickle.dumps((None, explain_import_error(error) or error))


if __name__ == "__main__":
    prepare_child(int(sys.argv[1]))
    serve(_call_function)
