"""Running the app in a forked process, so that a Linux terminal is restored however it ends.

A killed program cannot restore its terminal, which would stay in raw mode on the alternate screen
with mouse reporting on. The launcher holds no other state, so it survives to clean up.
"""

import os
import signal
import sys
import termios
from collections.abc import Callable
from contextlib import suppress
from types import FrameType

from fieldcam._util.system import TERMINATION_SIGNALS, exit_with_parent
from fieldcam.errors import FieldcamError, UiCrashedError, UiKilledError

RESET = (
    "\x1b[<u"  # Keyboard protocol.
    "\x1b[?1000l\x1b[?1003l\x1b[?1006l\x1b[?1015l\x1b[?1016l"  # Mouse reporting.
    # Focus, paste, synchronized output and resize reporting.
    "\x1b[?1004l\x1b[?2004l\x1b[?2026l\x1b[?2048l"
    "\x1b[?1049l\x1b[?7h\x1b[?25h\x1b[0m"  # Main screen, line wrap, cursor and default colors.
)
_CRASHES = (signal.SIGSEGV, signal.SIGABRT, signal.SIGBUS, signal.SIGILL, signal.SIGFPE)
_RESTART_HINT = "All saved data is safe. Start again to continue where you stopped."
_launched = False
"""Whether this process was started by a launcher."""


def run_guarded(run_ui: Callable[[], None]) -> None:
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
    terminal = sys.stdin.fileno()
    launcher = os.getpid()
    before = termios.tcgetattr(terminal)
    for stream in (sys.stdout, sys.stderr):
        stream.flush()
    signal.pthread_sigmask(signal.SIG_BLOCK, TERMINATION_SIGNALS)
    child = os.fork()
    if child == 0:
        _launched = True
        signal.pthread_sigmask(signal.SIG_UNBLOCK, TERMINATION_SIGNALS)
        exit_with_parent(launcher, gracefully=True)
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

    for number in TERMINATION_SIGNALS:
        signal.signal(number, forward)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, TERMINATION_SIGNALS)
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
