"""SIGKILL of the app, its worker and its launcher at random moments.

The real app runs in its own terminal and is driven by random keys, with a fake camera and analysis.
After each kill, the next app opens what the previous one left. All acknowledged data must still be
there, and the terminal must be restored.
"""

import os
import signal
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

from support.factories.results import CAMERA
from support.processes import children
from support.terminals import Terminal

from fieldcam.errors import SignalInterrupt, UiKilledError
from fieldcam.storage.store.recovery import run_startup_check
from fieldcam.storage.store.store import Store, open_read_only
from fieldcam.types import EntryId
from fieldcam.types.state import WorkerConfig, WorkerLimits
from fieldcam.ui.cli.launcher import launch
from fieldcam.ui.tui.runner import run_app
from fieldcam.worker.supervisor import Supervisor
from fieldcam.workflows.walk.live_walk import LiveWalk
from fieldcam.workflows.walk.messages import Listener, Message
from torture.faulty_worker import TREACHEROUS
from torture.inspection import Announced, Losses, announcement, inspect, missing
from torture.long_row import QuickCamera, open_folder, open_row
from torture.paths import IMPORTS

LIMITS = WorkerLimits(pair_s=0.4, first_pair_s=30.0, restarts=100_000)
LIVES_IN_A_FOLDER = 20
KEYS = " " * 12 + "\r" * 6 + "rfh=xlucyn\t"
MAX_S = 0.8


@dataclass(slots=True)
class Tally:
    """The kills that were made, and the resulting losses."""

    kills: Counter[str] = field(default_factory=Counter)
    lives: int = 0
    terminals_broken: int = 0
    losses: Losses = field(default_factory=Losses)


def rounds(folder: Path, kills: int, seed: int) -> Tally:
    """Restart and kill the app until the given number of kills is reached."""
    os.environ |= IMPORTS  # lets the worker import its fake analysis
    tally, chance = Tally(), Random(seed)
    while tally.kills.total() < kills:
        with TemporaryDirectory(dir=folder) as data:
            _one_folder(Path(data), kills, chance, tally)
    return tally


def _one_folder(data: Path, kills: int, chance: Random, tally: Tally) -> None:
    announced = Announced()
    for _ in range(LIVES_IN_A_FOLDER):
        if tally.kills.total() < kills:
            _run_until_killed(data, announced, chance, tally)
            _check_losses(data, announced)
    with open_folder(data) as store:
        tally.losses += inspect(store, announced)


def _check_losses(data: Path, announced: Announced) -> None:
    """Check for losses immediately, before the next app could hide them."""
    if announced.captures or announced.rows:
        with open_read_only(data) as store:
            assert missing(store, announced) == 0, f"lost in {data}"


def _run_until_killed(data: Path, announced: Announced, chance: Random, tally: Tally) -> None:
    """Run one app from its start until it is killed."""
    with _app(data, announced) as terminal:
        up = chance.random() < 0.8  # otherwise it is killed during startup
        if up:
            terminal.wait_for("North")
        for _ in range(chance.randint(0, 2)):
            _walk(terminal, chance)
            tally.kills["analysis"] += _kill(children(_app_in(terminal)))
        _walk(terminal, chance)
        # If the launcher dies before the app is up, no process is left to restore the terminal.
        victim = chance.choice([death for death in DEATHS if up or death != "launcher"])
        DEATHS[victim](terminal)
        tally.kills[victim] += 1
        terminal.ended()
        if victim == "launcher":
            terminal.wait_until_closed()
        tally.terminals_broken += bool(terminal.left_on())
    tally.lives += 1


def _walk(terminal: Terminal, chance: Random) -> None:
    """Press random keys for a while."""
    for _ in range(chance.randint(0, 16)):
        terminal.press(chance.choice(KEYS))
        terminal.read_for(chance.uniform(0, MAX_S / 16))


def _kill_app(terminal: Terminal) -> None:
    _kill([_app_in(terminal)])


def _kill_both(terminal: Terminal) -> None:
    app = _app_in(terminal)
    _kill([*children(app), app])


def _kill_launcher(terminal: Terminal) -> None:
    _kill([terminal.pid])


DEATHS = {"app": _kill_app, "app and analysis": _kill_both, "launcher": _kill_launcher}


def _kill(processes: list[int]) -> bool:
    for process in processes:
        with suppress(ProcessLookupError):
            os.kill(process, signal.SIGKILL)
    return bool(processes)


def _app_in(terminal: Terminal) -> int:
    """Find the launcher's child, which the kernel's list of children can miss while it is busy."""
    while not (found := children(terminal.pid)):
        terminal.read_output(0.001)
    return found[0]


@contextmanager
def _app(data: Path, announced: Announced) -> Iterator[Terminal]:
    """Run the app in a terminal and record everything that it acknowledges."""
    reader, writer = os.pipe()
    try:
        with Terminal(partial(_run_app, data, writer)) as terminal:
            os.close(writer)
            yield terminal
    finally:
        with os.fdopen(reader) as stream:
            for line in stream.read().splitlines():
                announced.hear(line)


def _run_app(data: Path, announce: int) -> None:
    with suppress(UiKilledError, SignalInterrupt):
        launch(partial(_screens, data, announce))


def _screens(data: Path, announce: int) -> None:
    store, visit = open_row(data)
    with store:
        run_app(partial(_start, store, visit, announce), run_startup_check(store))


def _start(store: Store, visit: EntryId, announce: int, listener: Listener) -> LiveWalk:
    def send(event: Message) -> None:
        os.write(announce, f"{announcement(store, event)}\n".encode())
        listener(event)

    return LiveWalk(
        store,
        visit,
        QuickCamera().open,
        lambda changed: Supervisor(WorkerConfig(CAMERA), None, changed, LIMITS, TREACHEROUS),
        send,
    )
