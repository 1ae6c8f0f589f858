"""Simulated power cuts during a walk, reconstructed from a system call trace.

`python -m torture.power_cuts FOLDER [FLAW]` performs the walk and is run under strace. The trace
shows the writes, syncs and renames, and when each capture was acknowledged. The power is cut at
each call, and unsynced data is lost, kept or partly kept. A FLAW omits one sync, to show that the
test detects it.
"""

import os
import subprocess
import sys
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from queue import Queue
from random import Random
from tempfile import TemporaryDirectory
from types import SimpleNamespace
from unittest.mock import patch

from sqlite_utils import Database
from support.requests import SHOOT, SKIP
from support.walks.live import ScriptedAnalysis, make_walk_result

from fieldcam.errors import StorageError
from fieldcam.storage.store.connection import connect
from fieldcam.storage.store.store import Store
from fieldcam.types import EntryId
from fieldcam.worker.submission import VerdictReady
from fieldcam.workflows.walk.live_walk import LiveWalk
from fieldcam.workflows.walk.messages import Done, Message, Saved
from torture.disks import Disk, keep_fraction
from torture.inspection import Announced, Losses, announcement, inspect
from torture.long_row import QuickCamera, open_folder, open_row
from torture.paths import IMPORTS
from torture.traces import COMMAND, parse_calls

SURVIVING_FRACTIONS = (0.0, 0.5, 0.9, 1.0)
"""Fractions of the unsynced data that survive a cut. The surviving parts are random."""
LOG_PAGES = 60
"""The checkpoint interval in log pages, kept short so that cuts also hit checkpoints."""
PATIENCE_S = 60.0


@dataclass(slots=True)
class Cuts:
    """The number of disk states that were opened, and the losses in them."""

    states: int = 0
    losses: Losses = field(default_factory=Losses)


def record_and_cut(folder: Path, captures: int, every: int, seed: int, flaw: str = "") -> Cuts:
    """Record a walk and check one disk state per call and surviving fraction."""
    scratch = folder / "states"
    scratch.mkdir(parents=True)
    return cut(record(folder, captures, flaw), folder / "data", scratch, seed, every)


def record(folder: Path, captures: int, flaw: str = "") -> Path:
    """Run a walk in `folder/data` under strace and return the trace file."""
    trace = folder / "trace"
    walk = [sys.executable, "-m", "torture.power_cuts", str(folder / "data"), str(captures), flaw]
    environment = os.environ | IMPORTS | {"PYTHONDONTWRITEBYTECODE": "1"}
    command = [*COMMAND, str(trace), *walk]
    subprocess.run(command, check=True, env=environment, stdout=subprocess.DEVNULL)
    return trace


def cut(trace: Path, root: Path, scratch: Path, seed: int, every: int = 1) -> Cuts:
    """Cut the power after every `every`-th call that changed something."""
    chance, found, announced = Random(seed), Cuts(), Announced()
    disk = Disk(root)
    with trace.open() as lines:
        for number, call in enumerate(parse_calls(lines)):
            for line in disk.replay(call).decode().splitlines():
                announced.hear(line)
            if number % every or not disk.changed:
                continue
            for fraction in SURVIVING_FRACTIONS:
                found.states += 1
                found.losses += _check_state(disk, root, scratch, announced, fraction, chance)
    return found


def _check_state(
    disk: Disk, root: Path, scratch: Path, announced: Announced, fraction: float, chance: Random
) -> Losses:
    """Open one disk state and return its losses."""
    with TemporaryDirectory(dir=scratch) as state:
        data = Path(state) / "data"
        for path, content in disk.contents(keep_fraction(chance, fraction)):
            _restore(data / path.relative_to(root), content)
        try:
            store = open_folder(data)
        except StorageError:
            return Losses(len(announced.captures), damaged=1)
        with store:
            return inspect(store, announced)


def _restore(path: Path, content: bytes | None) -> None:
    if not path.parent.is_dir() or path.name.endswith("-shm"):
        return  # lost with its folder; SQLite recreates the shared-memory index
    if content is None:
        path.mkdir()
    else:
        path.write_bytes(content)


def walk(folder: Path, captures: int) -> None:
    """Run two sessions, each with captures, results, decisions and a clean shutdown."""
    for _ in range(2):
        store, visit = open_row(folder)
        with store:
            _run_session(store, visit, captures)


def _run_session(store: Store, visit: EntryId, captures: int) -> None:
    listener, analysis = Queue[Message](), ScriptedAnalysis()
    live = LiveWalk(store, visit, QuickCamera().open, lambda changed: analysis, listener.put)
    for _ in range(captures):
        analysis.outcomes = [make_walk_result(0)]
        SHOOT.send(live)
        _announce(store, _next(listener, Saved))
        _announce(store, _next(listener, VerdictReady))
        SKIP.send(live)
        _announce(store, _next(listener, Done))
    live.close()


def _next(listener: Queue[Message], kind: type[Message]) -> Message:
    while not isinstance(event := listener.get(timeout=PATIENCE_S), kind):
        pass
    return event


def _announce(store: Store, event: Message) -> None:
    os.write(1, f"{announcement(store, event)}\n".encode())


def _with_short_log(path: Path) -> Database:
    database = connect(path)
    database.execute(f"PRAGMA wal_autocheckpoint={LOG_PAGES}")
    return database


def _with_lazy_log(path: Path) -> Database:
    database = _with_short_log(path)
    database.execute("PRAGMA synchronous=NORMAL")
    return database


def _nothing(what: object) -> None:
    """Do nothing."""


FLAWS: dict[str, dict[str, object]] = {
    "": {},
    "rows": {
        "fieldcam.storage.store.store.connect": _with_lazy_log,
        "fieldcam.storage.store.journal.system": SimpleNamespace(
            flush_file=_nothing, flush_folder=_nothing
        ),
    },
    "images": {"fieldcam._util.atomic.os.fsync": _nothing},
    "names": {
        "fieldcam._util.system.flush_folder": _nothing,
    },
}
"""For each flaw, the functions that are replaced so that something is not made durable."""


def main(folder: Path, captures: int, flaw: str) -> None:
    with ExitStack() as stack:
        changes = {"fieldcam.storage.store.store.connect": _with_short_log} | FLAWS[flaw]
        for name, instead in changes.items():
            stack.enter_context(patch(name, instead))
        walk(folder, captures)


if __name__ == "__main__":
    main(Path(sys.argv[1]), int(sys.argv[2]), sys.argv[3])
