"""The app's handle on one worker process."""

import os
import select
import signal
import threading
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from subprocess import PIPE, Popen, TimeoutExpired
from time import monotonic
from typing import IO, Self

from fieldcam.errors import AnalysisError, AnalysisTimeoutError, WorkerStoppedError
from fieldcam.worker.protocol import (
    FrameDecoder,
    ProtocolError,
    Reply,
    Request,
    decode_reply,
    encode_request,
)

PHOTO_SAVED_HINT = "The photo is saved."
INVALID_REPLY_MESSAGE = "The analysis sent an invalid reply."
_CHUNK_BYTES = 1 << 20
_LOG_BYTES = 1 << 20
"""A longer log is truncated."""
_EXIT_TIMEOUT_S = 0.9
"""A process that has not exited this long after SIGKILL is abandoned."""


class Wakeup:
    """An event that tells the supervisor thread about new work or shutdown."""

    def __init__(self) -> None:
        self._descriptor = os.eventfd(0, os.EFD_NONBLOCK | os.EFD_CLOEXEC)
        self.closing = threading.Event()

    def fileno(self) -> int:
        """Return the descriptor to poll."""
        return self._descriptor

    def wake(self) -> None:
        """Wake the waiting thread."""
        os.eventfd_write(self._descriptor, 1)

    def clear(self) -> None:
        """Reset the event. Call this only after being woken by it."""
        os.eventfd_read(self._descriptor)

    def close(self) -> None:
        """Signal shutdown and wake the waiting thread."""
        self.closing.set()
        self.wake()

    def dispose(self) -> None:
        """Close the descriptor. No thread may still be waiting on it."""
        os.close(self._descriptor)


class WorkerProcess:
    """A running worker process.

    Every method raises AnalysisError once the process has died. Methods that wait raise
    WorkerStoppedError on shutdown.
    """

    def __init__(self, command: Sequence[str], log: Path | None, wakeup: Wakeup) -> None:
        """Start the process, appending this process's ID to the command."""
        try:
            with open_log(log) as output:
                self._process = Popen(
                    [*command, str(os.getpid())], stdin=PIPE, stdout=PIPE, stderr=output, bufsize=0
                )
        except OSError as error:
            raise AnalysisError(
                f"Cannot start the analysis: {error.strerror}.", PHOTO_SAVED_HINT
            ) from error
        self._requests, self._replies = _pipe(self._process.stdin), _pipe(self._process.stdout)
        self._frames = FrameDecoder()
        self.last_output_s = monotonic()
        """The time of the last output from the process, or of its start."""
        self._wakeup = wakeup
        self._poll = select.poll()
        for source in (self._replies, wakeup):
            self._poll.register(source, select.POLLIN)

    def ask(self, request: Request, deadline_s: float) -> Reply:
        """Send a request and return its reply. After a timeout, the process must be killed."""
        until_s = monotonic() + deadline_s
        self._send(request)
        while (left_s := until_s - monotonic()) > 0:
            if self._poll_output(left_s):
                for reply in self._receive():
                    return reply
        raise AnalysisTimeoutError(
            f"The analysis took longer than {deadline_s:g} s and was stopped.", PHOTO_SAVED_HINT
        )

    def check(self) -> None:
        """Raise an error if the idle worker process has exited or sent unexpected output.

        Checking before a request keeps the next pair from being blamed for the failure.
        """
        if self._poll_output(0):
            self._raise_unexpected_output()

    def wait_idle(self, timeout_s: float) -> bool:
        """Wait for a wakeup, returning False on timeout."""
        until_s = monotonic() + timeout_s
        self._woken = False
        while not self._woken and (left_s := until_s - monotonic()) > 0:
            if self._poll_output(left_s):
                self._raise_unexpected_output()
        return self._woken

    def kill(self) -> None:
        """Kill the process."""
        self._process.kill()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        """Kill the process, which has no state to lose."""
        self._process.kill()
        with suppress(TimeoutExpired):
            self._process.wait(_EXIT_TIMEOUT_S)
        for pipe in (self._requests, self._replies):
            pipe.close()

    def _send(self, request: Request) -> None:
        try:
            self._requests.write(encode_request(request))
        except OSError as error:
            raise self._make_crash_error() from error

    def _receive(self) -> list[Reply]:
        """Read available data and return the completed reply, if any, as a list."""
        chunk = os.read(self._replies.fileno(), _CHUNK_BYTES)
        if not chunk:
            raise self._make_crash_error()
        self.last_output_s = monotonic()
        try:
            replies = [decode_reply(document) for document in self._frames.feed(chunk)]
        except ProtocolError as error:
            raise AnalysisError(INVALID_REPLY_MESSAGE, PHOTO_SAVED_HINT) from error
        if len(replies) > 1:
            raise AnalysisError("The analysis sent more than one reply.", PHOTO_SAVED_HINT)
        return replies

    def _poll_output(self, timeout_s: float) -> bool:
        """Wait for output or a wakeup, and return whether there is output."""
        ready = {descriptor for descriptor, _ in self._poll.poll(timeout_s * 1000)}
        self._woken = self._wakeup.fileno() in ready
        if self._woken:
            self._wakeup.clear()
        if self._wakeup.closing.is_set():
            raise WorkerStoppedError("The analysis was closed.", PHOTO_SAVED_HINT)
        return self._replies.fileno() in ready

    def _raise_unexpected_output(self) -> None:
        """Raise the error for an idle worker that exited, crashed or replied unasked."""
        try:
            self._receive()
        except AnalysisError as lost:
            if self._process.returncode == 0:
                raise WorkerStoppedError(
                    "The analysis exited unexpectedly.", PHOTO_SAVED_HINT
                ) from lost
            raise
        raise AnalysisError("The analysis sent an unexpected reply.", PHOTO_SAVED_HINT)

    def _make_crash_error(self) -> AnalysisError:
        try:
            cause = describe_exit(self._process.wait(_EXIT_TIMEOUT_S))
        except TimeoutExpired:
            cause = "it closed its pipe"
        return AnalysisError(f"The analysis crashed ({cause}).", PHOTO_SAVED_HINT)


def _pipe(stream: IO[bytes] | None) -> IO[bytes]:
    """Return a subprocess's stream, asserting that it is not None."""
    assert stream is not None  # Both streams are pipes.
    return stream


def describe_exit(code: int) -> str:
    """Describe a process's exit status or the signal that killed it."""
    return f"exit status {code}" if code >= 0 else str(signal.strsignal(-code)).lower()


def open_log(path: Path | None) -> IO[bytes]:
    """Open the worker's log, falling back to the null device if it is not writable."""
    if path is not None:
        with suppress(OSError):
            path.parent.mkdir(parents=True, exist_ok=True)
            too_long = path.exists() and path.stat().st_size > _LOG_BYTES
            return path.open("wb" if too_long else "ab")
    return Path(os.devnull).open("wb")
