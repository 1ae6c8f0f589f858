"""Helpers that run a process in a pseudo-terminal and check the state it leaves behind."""

import fcntl
import os
import re
import select
import signal
import struct
import sys
import termios
import traceback
from collections.abc import Callable
from contextlib import suppress
from time import monotonic
from typing import Self

from support.processes import restore_default_signal_handling

PATIENCE_S = 60.0
OVERLAP_BYTES = 8192
"""Output that was searched is not searched again, except for this much, where a text may begin."""
ESCAPE = re.compile(
    r"\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b]*(?:\x07|\x1b\\)|[PX^_][^\x1b]*\x1b\\|.)"
)
_MODE = re.compile(r"\x1b\[\?([0-9;]+)([hl])")
_KEYBOARD = re.compile(r"\x1b\[([<>])[0-9]*u")
_USUALLY_ON = {"7", "25"}
"""Line wrap and the cursor."""


class Terminal:
    """A pseudo-terminal with a foreground process; not thread-safe."""

    def __init__(self, run: Callable[[], object], size: tuple[int, int] = (80, 24)) -> None:
        """Call `run` in a forked process that leads its own session."""
        self.master, self.slave = os.openpty()
        columns, rows = size
        fcntl.ioctl(self.slave, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))
        self._before = termios.tcgetattr(self.slave)
        self._seen = bytearray()
        self._status: int | None = None
        self.pid = os.fork()
        if self.pid == 0:
            _run_in_terminal(self.slave, self.master, run)
        os.set_blocking(self.master, False)

    @property
    def seen(self) -> str:
        """All output so far, including control sequences."""
        return self._seen.decode(errors="replace")

    def forget(self) -> None:
        """Discard the output so far."""
        while self.read_output(0):
            pass
        self._seen.clear()

    def press(self, keys: str) -> None:
        """Send keys; bytes that are not UTF-8 are given as surrogates, as in file names."""
        with suppress(OSError):
            os.write(self.master, keys.encode(errors="surrogateescape"))

    def wait_for(self, text: str, since: int = 0, patience_s: float = PATIENCE_S) -> None:
        """Wait until the text appears after character offset `since`."""
        until_s = monotonic() + patience_s
        start = len(self.seen[:since].encode())
        while text not in ESCAPE.sub("", self._seen[start:].decode(errors="replace")):
            start = max(start, len(self._seen) - OVERLAP_BYTES)
            assert monotonic() < until_s, f"{text!r} never came: {self.seen[-2000:]!r}"
            assert self._status is None or self.read_output(0), f"ended before {text!r}"
            self.read_output(0.05)
            self._ask_for_status()

    def read_output(self, longest_s: float) -> bool:
        """Read output that arrives within this time and return whether there was any."""
        if not select.select([self.master], [], [], longest_s)[0]:
            return False
        try:
            piece = os.read(self.master, 1 << 16)
        except OSError:
            return False  # No process has the terminal open anymore.
        self._seen += piece
        return bool(piece)

    def read_for(self, seconds: float) -> None:
        """Keep reading output for this long."""
        until_s = monotonic() + seconds
        while (left_s := until_s - monotonic()) > 0:
            self.read_output(left_s)

    def ended(self, patience_s: float = PATIENCE_S) -> int:
        """Wait for the process and return its exit code, or the negated signal number."""
        until_s = monotonic() + patience_s
        while self._status is None:
            assert monotonic() < until_s, f"it never ended: {self.seen[-2000:]!r}"
            self.read_output(0.01)
            self._ask_for_status()
        while self.read_output(0):
            pass
        return os.waitstatus_to_exitcode(self._status)

    def wait_until_closed(self, patience_s: float = PATIENCE_S) -> None:
        """Wait until no process has this terminal open."""
        os.close(self.slave)
        self.slave = -1
        until_s = monotonic() + patience_s
        while monotonic() < until_s:
            poll = select.poll()
            poll.register(self.master, select.POLLIN)
            if any(event & select.POLLHUP for _, event in poll.poll(50)) and not self.read_output(
                0
            ):
                return
            self.read_output(0)
        raise AssertionError("some process never ended")

    def left_on(self) -> list[str]:
        """Return the terminal modes that the process did not restore."""
        last = {
            number: letter == "h"
            for numbers, letter in _MODE.findall(self.seen)
            for number in numbers.split(";")
        }
        found = [f"?{n}" for n, on in last.items() if on != (n in _USUALLY_ON)]
        keyboards = _KEYBOARD.findall(self.seen)
        if keyboards and keyboards[-1] == ">":
            found.append("keyboard protocol")
        if termios.tcgetattr(self.master) != self._before:
            found.append("line settings")
        return found

    def close(self) -> None:
        """Kill any remaining processes."""
        if self._status is None:
            with suppress(ProcessLookupError):
                os.killpg(self.pid, signal.SIGKILL)
            _, self._status = os.waitpid(self.pid, 0)
        for descriptor in (self.master, self.slave):
            if descriptor >= 0:
                os.close(descriptor)
        self.master = self.slave = -1

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _ask_for_status(self) -> None:
        if self._status is None:
            pid, status = os.waitpid(self.pid, os.WNOHANG)
            self._status = status if pid else None


def _run_in_terminal(slave: int, master: int, run: Callable[[], object]) -> None:
    """Run the forked process from start to exit."""
    status = 1
    try:
        os.setsid()
        restore_default_signal_handling()
        fcntl.ioctl(slave, termios.TIOCSCTTY, 0)
        for stream in (0, 1, 2):
            os.dup2(slave, stream)
        os.close(slave)
        os.close(master)
        sys.stdin, sys.stdout, sys.stderr = (os.fdopen(n, mode) for n, mode in enumerate("rww"))
        for size in ("COLUMNS", "LINES"):
            os.environ.pop(size, None)  # Inherited values would override this terminal's size.
        run()
        status = 0
    except SystemExit as end:
        status = end.code if isinstance(end.code, int) else 1
    except BaseException:
        traceback.print_exc()
    finally:
        sys.stdout.flush()
        os._exit(status)
