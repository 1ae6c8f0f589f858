"""Launching the app in a subprocess, so that the terminal is restored however it ends.

A killed program cannot restore its terminal, which would stay in raw mode on the alternate screen
with mouse reporting on. The launcher holds no other state, so it survives to clean up.
"""

import os
import signal
import sys
import termios
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from types import FrameType

from fieldcam._util.subprocesses import exit_with_parent
from fieldcam.cli.arguments import Parser
from fieldcam.cli.common import load_verified_models
from fieldcam.cli.console import is_terminal
from fieldcam.errors import FieldcamError, InputError, UiCrashedError, UiKilledError
from fieldcam.store.folder import get_demo_path, resolve_data_path
from fieldcam.vision.model_registry import Models

RESET = (
    "\x1b[<u"  # Keyboard protocol.
    "\x1b[?1000l\x1b[?1003l\x1b[?1006l\x1b[?1015l\x1b[?1016l"  # Mouse reporting.
    # Focus, paste, synchronized output and resize reporting.
    "\x1b[?1004l\x1b[?2004l\x1b[?2026l\x1b[?2048l"
    "\x1b[?1049l\x1b[?7h\x1b[?25h\x1b[0m"  # Main screen, line wrap, cursor and default colors.
)
_FORWARDED_SIGNALS = (signal.SIGTERM, signal.SIGHUP, signal.SIGINT)
_CRASHES = (signal.SIGSEGV, signal.SIGABRT, signal.SIGBUS, signal.SIGILL, signal.SIGFPE)
_RESTART_HINT = "All saved data is safe. Start again to continue where you stopped."
_launched = False
"""Whether this process was started by a launcher."""
NO_TERMINAL = (
    "The app needs an interactive terminal.",
    "Run `fieldcam demo --headless` to walk a simulated row without one, or see `fieldcam --help`.",
)


def launch(run_ui: Callable[[], None]) -> None:
    """Run the UI in a forked process. Both processes return when it ends.

    Call this before starting any thread. A nested call runs the UI directly. If the subprocess
    exits with a nonzero status, this process exits with the same.

    Raises:
        UiKilledError: If a signal from outside ended the UI.
        UiCrashedError: If the UI crashed with a signal.
    """
    global _launched
    if _launched or not sys.stdin.isatty():
        run_ui()
        return
    terminal, launcher = sys.stdin.fileno(), os.getpid()
    before = termios.tcgetattr(terminal)
    for stream in (sys.stdout, sys.stderr):
        stream.flush()
    signal.pthread_sigmask(signal.SIG_BLOCK, _FORWARDED_SIGNALS)
    child = os.fork()
    if child == 0:
        _launched = True
        signal.pthread_sigmask(signal.SIG_UNBLOCK, _FORWARDED_SIGNALS)
        exit_with_parent(launcher, signal.SIGTERM)
        run_ui()
        return
    status = _wait_for_child(child, terminal)
    with suppress(termios.error):  # A closed terminal needs no restoring.
        if os.WIFSIGNALED(status) or termios.tcgetattr(terminal) != before:
            _restore_terminal(terminal, before)
    if os.WIFSIGNALED(status):
        raise _make_signal_error(os.WTERMSIG(status))
    if code := os.waitstatus_to_exitcode(status):
        sys.exit(code)  # The subprocess has reported the error.


def _make_signal_error(number: int) -> FieldcamError:
    """Return the error for a UI process ended by signal `number`: crashed or killed."""
    name = signal.strsignal(number)
    if number in _CRASHES:
        return UiCrashedError(f"The app crashed ({name}).", _RESTART_HINT)
    message = f"The app was killed by another program or by the system ({name})."
    return UiKilledError(message, _RESTART_HINT, number)


def _wait_for_child(child: int, terminal: int) -> int:
    """Wait for the subprocess, forwarding signals to it, and return its wait status."""

    def forward(number: int, frame: FrameType | None) -> None:
        if number != signal.SIGINT or not _sends_interrupts(terminal):
            os.kill(child, number)

    for number in _FORWARDED_SIGNALS:
        signal.signal(number, forward)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, _FORWARDED_SIGNALS)
    while True:
        _, status = os.waitpid(child, os.WUNTRACED)
        if not os.WIFSTOPPED(status):
            return status
        # The shell regains the terminal only if its direct child stops too.
        os.kill(os.getpid(), signal.SIGSTOP)
        os.kill(child, signal.SIGCONT)


def _sends_interrupts(terminal: int) -> bool:
    """Return whether Ctrl+C raises SIGINT in both processes instead of arriving as a key."""
    try:
        return bool(termios.tcgetattr(terminal)[3] & termios.ISIG)
    except termios.error:
        return False


def _restore_terminal(terminal: int, before: list[int | list[bytes | int]]) -> None:
    """Restore the terminal settings `before`, discard pending input and reset the screen."""
    signal.signal(signal.SIGTTOU, signal.SIG_IGN)
    # Discard pending mouse reports, so that they do not reach the shell.
    termios.tcflush(terminal, termios.TCIFLUSH)
    termios.tcsetattr(terminal, termios.TCSADRAIN, before)
    sys.stderr.write(RESET)
    sys.stderr.flush()


def open_app(data: Path | None, parser: Parser) -> None:
    """Run the app for the bare `fieldcam` command, raising InputError without a terminal."""
    if not is_terminal():
        raise InputError(*NO_TERMINAL)
    launch(partial(_run_app_or_demo, data, parser))


def _run_app_or_demo(data: Path | None, parser: Parser) -> None:
    """Launch the terminal app with a callback that lets it start `fieldcam demo`."""
    from fieldcam.tui.launch import launch_app

    path = resolve_data_path(data)

    def demo() -> None:
        chosen = parser.parse_args(["demo"])
        chosen.data = None if data is None else get_demo_path(path)
        chosen.handler(chosen)

    launch_app(path, partial(_try_load_models, data), demo)


def _try_load_models(data: Path | None) -> tuple[Models | None, list[str]]:
    """Return (verified networks, []), or (None, [error message]) if loading fails.

    The error is not raised because a walk can proceed without the networks.
    """
    try:
        return load_verified_models(data), []
    except FieldcamError as error:
        return None, [str(error)]
