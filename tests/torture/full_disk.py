"""A disk that repeatedly fills up during a walk.

Run `python -m torture.full_disk FOLDER ROUNDS SEED`, where FOLDER is a small dedicated file system.
A ballast file leaves a random amount of free space and grows while captures and decisions are made.
It is then removed, and the walk must continue. The result is one JSON document on stdout.
"""

import json
import shutil
import sys
from dataclasses import asdict, dataclass, field
from pathlib import Path
from queue import Queue
from random import Random

from support.requests import CONFIRM, SHOOT, SKIP, Request, do
from support.walks.live import ScriptedAnalysis, make_walk_result

from fieldcam.season.commands.navigation import go_to
from fieldcam.workflows.walk.live_walk import LiveWalk
from fieldcam.workflows.walk.messages import (
    ApprovalRequested,
    Done,
    Message,
    Refused,
    Saved,
    StorageFailed,
)
from torture.inspection import Announced, Losses, announcement, inspect
from torture.long_row import QuickCamera, open_row

PATIENCE_S = 60.0
STEPS = 40
"""Captures and decisions per round. The disk is full long before the last one."""
ROOM_BYTES = (40_000, 1_500_000)
OUTCOMES = (Saved, Done, ApprovalRequested, Refused, StorageFailed)


@dataclass(slots=True)
class FullDiskReport:
    """The events that were reported, and the resulting losses."""

    reported: dict[str, int] = field(default_factory=dict)
    did_not_go_on: int = 0
    """Rounds in which nothing could be saved even after space was freed."""
    losses: Losses = field(default_factory=Losses)


class Ballast:
    """A file that takes up space on the disk."""

    def __init__(self, path: Path) -> None:
        self._path = path

    def leave(self, free: int) -> None:
        """Fill the disk until only `free` bytes remain."""
        with self._path.open("ab") as stream:
            surplus = shutil.disk_usage(self._path.parent).free - free
            for _ in range(max(0, surplus) // 4096):
                stream.write(bytes(4096))

    def drop(self) -> None:
        self._path.unlink()


def fill(folder: Path, rounds: int, seed: int) -> FullDiskReport:
    """Run the rounds, each in its own data folder."""
    chance, found = Random(seed), FullDiskReport()
    for number in range(rounds):
        data = folder / str(number)
        _round(data, Ballast(folder / "ballast"), chance, found)
        shutil.rmtree(data)
    return found


def _round(data: Path, ballast: Ballast, chance: Random, found: FullDiskReport) -> None:
    announced, listener = Announced(), Queue[Message]()
    store, visit = open_row(data)
    with store:
        store.space.ensure_reserve()
        ballast.leave(chance.randint(*ROOM_BYTES))
        analysis = ScriptedAnalysis()
        walk = LiveWalk(store, visit, QuickCamera().open, lambda changed: analysis, listener.put)
        for step in range(STEPS):
            analysis.outcomes = [make_walk_result(10 + step)]
            commands: list[Request] = [SHOOT, SHOOT, CONFIRM, SKIP]
            chance.choice(commands).send(walk)
            message = _outcome(listener)
            name = type(message).__name__
            found.reported[name] = found.reported.get(name, 0) + 1
            if not isinstance(message, StorageFailed):
                announced.hear(announcement(store, message))
        ballast.drop()
        do(go_to, 79).send(walk)
        _outcome(listener)
        SHOOT.send(walk)
        found.did_not_go_on += not _saved_at_last(listener)
        walk.close()
        found.losses += inspect(store, announced)


def _outcome(listener: Queue[Message]) -> Message:
    """Return the final event of a command, skipping the one that announces a capture."""
    while True:
        event = listener.get(timeout=PATIENCE_S)
        under_way = isinstance(event, Done) and event.message.startswith("Photographing")
        if isinstance(event, OUTCOMES) and not under_way:
            return event


def _saved_at_last(listener: Queue[Message]) -> bool:
    while not isinstance(event := _outcome(listener), Saved):
        if isinstance(event, StorageFailed):
            return False
    return True


if __name__ == "__main__":
    filled = fill(Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3]))
    sys.stdout.write(json.dumps(asdict(filled)))
