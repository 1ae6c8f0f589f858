"""When a signal ends the app, the terminal is restored and the captures are kept."""

import asyncio
import fcntl
import os
import signal
import struct
import termios
from itertools import cycle
from pathlib import Path
from time import monotonic, sleep

import pytest
from slow_walk import EXPOSED, walk_in
from support.terminals import PATIENCE_S, Terminal
from support.walks.stored import StoredWalk, small_store
from textual.app import ComposeResult
from textual.widgets import Static

from fieldcam.errors import ExitCode, StorageError
from fieldcam.ui.cli import main
from fieldcam.ui.terminal.base_app import BaseApp, run_to_answer
from fieldcam.ui.terminal.capabilities import LINK, MAX_WAITING_WRITES
from fieldcam.ui.tui.dialogs.startup import ask_to_recover
from fieldcam.ui.tui.screens.walk_screen import WalkScreen

pytestmark = pytest.mark.integration

SIGNALS = (signal.SIGTERM, signal.SIGHUP, signal.SIGINT)


@pytest.mark.parametrize("number", SIGNALS)
def test_signal_during_capture(
    tmp_path: Path, number: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("fieldcam.ui.cli.app.open_app", lambda data, *rest: walk_in(data))
    with Terminal(lambda: exit(main(["--data", str(tmp_path)]))) as terminal:
        terminal.wait_for("Aim at tag")
        terminal.press(" ")
        terminal.wait_for("Hold still")
        os.kill(terminal.pid, number)
        terminal.wait_for("Finishing the current photo …")
        (tmp_path / EXPOSED).touch()
        assert terminal.ended() == 128 + number
        assert terminal.left_on() == []
        assert terminal.seen.rstrip().endswith("fieldcam: stopped.")
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        assert len(made.season.captures) == 1


@pytest.mark.parametrize("in_a_thread", [False, True])
def test_screen_crash_is_logged(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, in_a_thread: bool
) -> None:
    def defect() -> None:
        raise ZeroDivisionError("a bug")

    def undo(screen: WalkScreen) -> None:
        if in_a_thread:
            screen.run_worker(defect, thread=True)
        else:
            defect()

    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setattr("fieldcam.ui.cli.app.open_app", lambda data, *rest: walk_in(data))
    monkeypatch.setattr(WalkScreen, "action_undo", undo)
    with Terminal(lambda: exit(main(["--data", str(tmp_path)]))) as terminal:
        terminal.wait_for("Aim at tag")
        terminal.press("u")
        if in_a_thread:  # The walk goes on.
            terminal.wait_for("fieldcam.log")
            terminal.press("\x11")  # Ctrl+Q
        assert terminal.ended() == (ExitCode.OK if in_a_thread else ExitCode.INTERNAL)
        assert terminal.left_on() == []
        assert "Traceback" not in terminal.seen and "fieldcam.log" in terminal.seen
    log = (tmp_path / "state/fieldcam/fieldcam.log").read_text()
    assert "ZeroDivisionError: a bug" in log and "in defect" in log


def test_signal_during_startup_prompt() -> None:
    with Terminal(lambda: ask_to_recover(StorageError("Damaged."))) as terminal:
        terminal.wait_for("Recover")
        os.kill(terminal.pid, signal.SIGTERM)
        terminal.ended()
        assert terminal.left_on() == []


def test_window_shrinks_during_capture(tmp_path: Path) -> None:
    with Terminal(lambda: walk_in(tmp_path)) as terminal:
        terminal.wait_for("Aim at tag")
        terminal.press(" ")
        terminal.wait_for("Hold still")
        resize(terminal, 40, 10)
        terminal.wait_for("one is 40x10.")
        resize(terminal, 120, 40)
        (tmp_path / EXPOSED).touch()
        terminal.wait_for("MEASURING")
        terminal.press("qy")
        assert terminal.ended() == 0
        assert terminal.left_on() == []


@pytest.mark.parametrize("is_under_make", [False, True])
def test_closing_the_terminal_exits_the_app(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_under_make: bool
) -> None:
    def run() -> None:
        if is_under_make and (child := os.fork()):  # The parent gets the hangup, and only waits.
            signal.signal(signal.SIGHUP, signal.SIG_IGN)
            exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
        exit(main(["--data", str(tmp_path)]))

    monkeypatch.setattr("fieldcam.ui.cli.app.open_app", lambda data, *rest: walk_in(data))
    terminal = Terminal(run)
    terminal.wait_for("Aim at tag")
    pid = terminal.pid
    os.close(terminal.slave)
    os.close(terminal.master)
    terminal.master = terminal.slave = -1
    until_s = monotonic() + PATIENCE_S
    while (ended := os.waitpid(pid, os.WNOHANG)) == (0, 0):
        if monotonic() > until_s:
            terminal.close()
            pytest.fail("it never ended")
        sleep(0.05)
    assert os.waitstatus_to_exitcode(ended[1]) == 128 + signal.SIGHUP


@pytest.mark.parametrize("reads_again", [False, True])
def test_app_runs_and_ends_while_its_terminal_is_stalled(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, reads_again: bool
) -> None:
    class App(BaseApp[None]):
        def compose(self) -> ComposeResult:
            yield Static("Started")

        def key_x(self) -> None:
            self.run_worker(self.flood())

        async def flood(self) -> None:
            """Go on changing the screen after the stall, and then report the backlog."""
            stalled_frames = 0
            for letter in cycle("ab"):
                self.query_one(Static).update(letter * 1900)
                await asyncio.sleep(0.02)
                stalled_frames += LINK.is_stalled
                if stalled_frames == 40:
                    break
            self.query_one(Static).update("The last frame")
            await asyncio.sleep(0.1)
            (tmp_path / str(LINK.writes.qsize())).touch()

    monkeypatch.setattr("fieldcam.ui.terminal.posix_terminal.STALL_S", 0.2)
    with Terminal(lambda: run_to_answer(App())) as terminal:
        terminal.wait_for("Started")
        terminal.press("x")
        until_s = monotonic() + PATIENCE_S
        while not (counts := [int(path.name) for path in tmp_path.glob("[0-9]*")]):
            assert monotonic() < until_s, "The app is blocked."
            sleep(0.05)
        assert counts[0] < MAX_WAITING_WRITES + 10
        if reads_again:
            terminal.wait_for("The last frame")
        os.kill(terminal.pid, signal.SIGTERM)
        while os.waitid(os.P_PID, terminal.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is None:
            assert monotonic() < until_s, "The app never ended."
            sleep(0.05)


def resize(terminal: Terminal, columns: int, rows: int) -> None:
    fcntl.ioctl(terminal.master, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))
