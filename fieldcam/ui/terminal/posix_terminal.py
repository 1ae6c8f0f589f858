"""The terminal driver and graphics query for Linux and macOS, which Windows cannot import."""

import fcntl
import os
import select
import struct
import subprocess
import sys
import termios
import tty
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from queue import Queue
from time import monotonic
from typing import Any, TextIO, cast

from textual.drivers import linux_driver
from textual.drivers._writer_thread import WriterThread
from textual.drivers.linux_driver import LinuxDriver

from fieldcam._util import system
from fieldcam.ui.terminal.capabilities import (
    ANSWER_START,
    ATTRIBUTES,
    CONSOLE_TABLE,
    LINK,
    QUERIES,
    STATUS,
    STATUS_OK,
    TIMEOUT_S,
    Graphics,
    KeyDecoder,
    has_utf8,
    to_ascii,
)

STALL_S, FLUSH_EVERY_S = 5.0, 0.002
"""How long quitting waits for a terminal, and how often its output is discarded after that."""


def query_graphics() -> Graphics:
    """Ask the terminal. This discards keys that were typed so far, so call it before the app."""
    if not (sys.stdin.isatty() and sys.stdout.isatty()):
        return Graphics()
    keyboard = sys.stdin.fileno()
    screen = sys.stdout.fileno()
    answers = ""
    with suppress(OSError, termios.error):
        settings = termios.tcgetattr(keyboard)
        tty.setcbreak(keyboard, termios.TCSANOW)
        try:
            # Some terminals print a query that they do not know, so the line is erased.
            os.write(screen, QUERIES + b"\r\x1b[K")
            answers = _read_answers(keyboard)
        finally:
            termios.tcsetattr(keyboard, termios.TCSANOW, settings)
    LINK.has_answers = STATUS_OK in answers
    found = Graphics.parse(answers, read_cell_px(screen))
    return replace(found, has_sixel=found.has_sixel and _reaches_screen(os.environ))


def read_cell_px(terminal: int) -> tuple[int, int] | None:
    """Return the width and height of a cell as the kernel knows them now, or None."""
    with suppress(OSError):
        size = fcntl.ioctl(terminal, termios.TIOCGWINSZ, bytes(8))
        rows, columns, width_px, height_px = struct.unpack("4H", size)
        if 0 < columns <= width_px and 0 < rows <= height_px:
            return width_px // columns, height_px // rows
    return None


def _reaches_screen(environ: Mapping[str, str]) -> bool:
    """Return whether sixels get through tmux, which claims them whatever its own terminal can do.

    A tmux at the other end of an ssh connection can't be asked.
    """
    if "TMUX" not in environ:
        return not environ.get("TERM", "").startswith(("tmux", "screen"))
    with suppress(OSError, subprocess.SubprocessError):
        command = "tmux", "display-message", "-p", "#{client_termfeatures}"
        return (
            b"sixel" in subprocess.run(command, capture_output=True, timeout=2, check=True).stdout
        )
    return False


def _read_answers(keyboard: int) -> str:
    """Read until the last answer or the timeout, allowing more time for one that has begun."""
    answers = ""
    start_s = monotonic()
    while not ATTRIBUTES.search(answers):
        left_s = start_s + TIMEOUT_S * (4 if ANSWER_START.search(answers) else 1) - monotonic()
        is_ready = left_s > 0 and select.select([keyboard], [], [], left_s)[0]
        if not is_ready or not (received := os.read(keyboard, 1024)):
            break
        answers += received.decode("latin-1")
    return answers


class SafeOutput:
    """A terminal output stream that ignores write errors and falls back to ASCII.

    If the terminal closed, Textual's writer thread would otherwise die and the app would hang.
    """

    def __init__(self, terminal: TextIO) -> None:
        self._terminal = terminal
        self._has_utf8 = has_utf8(os.environ) and terminal.encoding.lower() in ("utf-8", "utf8")
        self._is_console = os.environ.get("TERM") == "linux"

    def write(self, text: str) -> None:
        """Write text, replacing the characters that the terminal lacks."""
        text = text.translate(CONSOLE_TABLE) if self._is_console else text
        with suppress(OSError):
            self._terminal.write(text if self._has_utf8 else to_ascii(text))
        if text.endswith(STATUS) and not LINK.has_answers:
            LINK.arrive()

    def flush(self) -> None:
        """Flush the terminal, ignoring errors."""
        with suppress(OSError):
            self._terminal.flush()

    def fileno(self) -> int:
        """Return the terminal's file descriptor."""
        return self._terminal.fileno()


class _Writer(WriterThread):
    """Textual's output thread, without the limit at which it would block the app."""

    def __init__(self, output: TextIO) -> None:
        super().__init__(output)
        self._queue = LINK.writes = Queue()

    def stop(self) -> None:
        """Write what is left. If the terminal takes nothing for long, discard what it holds."""
        self._queue.put(None)
        timeout_s = STALL_S
        while self.is_alive():
            waiting = self._queue.qsize()
            self.join(timeout_s)
            if self.is_alive() and self._queue.qsize() == waiting:
                timeout_s = FLUSH_EVERY_S
                with suppress(termios.error):
                    termios.tcflush(self.fileno(), termios.TCOFLUSH)
                    for action in termios.TCOOFF, termios.TCOON:  # This wakes a blocked write.
                        termios.tcflow(self.fileno(), action)


class _InputDecoder(KeyDecoder):
    """A decoder that raises EOFError at the end of the input, where Textual would spin."""

    def decode(self, received: bytes, final: bool = False) -> str:
        if not (received or final):
            raise EOFError
        return super().decode(received, final)


# Textual's decoder crashes on a key in another encoding, and takes an unknown answer for keys.
vars(linux_driver)["getincrementaldecoder"] = lambda _: _InputDecoder
vars(linux_driver)["WriterThread"] = _Writer


class TerminalDriver(LinuxDriver):
    """Textual's Linux driver, made tolerant of a closed or stalled terminal."""

    def start_application_mode(self) -> None:
        """Start application mode with the error-tolerant output stream."""
        assert sys.__stderr__ is not None  # The app always runs in a terminal.
        self._file = cast(Any, SafeOutput(sys.__stderr__))
        super().start_application_mode()  # type: ignore[no-untyped-call]

    def run_input_thread(self) -> None:
        """Read keys until the terminal is gone, and then end the app as a hangup does.

        The kernel tells only the session's leader, and one such as `make` does not pass it on.
        """
        try:
            super().run_input_thread()
        except EOFError, OSError:
            os.kill(os.getpid(), system.HANGUP)
