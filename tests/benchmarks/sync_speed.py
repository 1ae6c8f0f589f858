"""Push throughput, compared with rsync copying the same files to the same disk.

Usage: PYTHONPATH=tests python -m benchmarks.sync_speed FOLDER [ROUNDS] [CAPTURES] [PAIRS]

Plain rsync does not wait for the disk. Disk speed and system load vary over time, so the three
methods are interleaved.
"""

import os
import subprocess
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from shutil import rmtree
from time import perf_counter

import numpy as np
from support.sync import Laptop, Office
from support.walks.stored import StoredWalk

from fieldcam.store.connection import connect_read_only, fetch_rows
from fieldcam.store.folder import Objects, find_database
from fieldcam.store.rows.annotations import Decision
from fieldcam.store.rows.base import Draft, new_id
from fieldcam.store.rows.walk import Capture, Event, EventKind
from fieldcam.sync.state import forget_remote
from fieldcam.types import Action

SHAPE = (1080, 1440)
TOGETHER = 500


def main(folder: Path, rounds: int = 1, captures: int = 10_000, pairs: int = 200) -> None:
    laptop, office, inbox = Laptop(folder / "laptop"), Office(folder / "office"), folder / "inbox"
    _fill(laptop, captures, pairs)
    size_mb = sum(path.stat().st_size for path in laptop.path.glob("objects/*/*")) / 1e6
    for _ in range(rounds):
        for setting in ("--archive", "--fsync"):
            there = folder / "rsync"
            copy = ["rsync", "--archive", setting, f"{laptop.path}/objects", f"{there}/"]
            _time(f"rsync {setting} of {size_mb:.0f} MB", partial(subprocess.run, copy, check=True))
            rmtree(there)
        rmtree(inbox, ignore_errors=True)
        forget_remote(laptop.path, str(inbox))
        _time("sync to a folder, read back", lambda: laptop.send(inbox))
    _time("sync with nothing new", lambda: laptop.send(inbox))
    office.admit(laptop)
    _time("ingest, with the images", lambda: office.ingest(inbox))
    _time("ingest with nothing new", lambda: office.ingest(inbox))
    database = connect_read_only(find_database(office.path))
    count = fetch_rows(database, "SELECT count(*) AS n FROM entry")[0]["n"]
    sys.stdout.write(f"The office has {count:,} rows.\n")


def _fill(laptop: Laptop, captures: int, pairs: int) -> None:
    """Add captures, each with a time and a decision, that reuse this many image pairs."""
    rng = np.random.default_rng(1)
    with laptop.opened() as store:
        objects, walk = Objects(laptop.path), StoredWalk(store)
        visit = walk.visit()
        head = b"P5\n%d %d\n255\n" % SHAPE[::-1]
        names = [objects.save(head + rng.bytes(SHAPE[0] * SHAPE[1]), ".pgm").name
                 for _ in range(2 * pairs)]  # fmt: skip
        size = len(head) + SHAPE[0] * SHAPE[1]
        drafts: list[Draft] = []
        for number in range(captures):
            left, right = names[2 * (number % pairs)], names[2 * (number % pairs) + 1]
            key = new_id()
            capture = Capture(
                visit, 11, 1, None, left, right, size, size, "bayer_rg8",
                "2026-05-21T09:00:00+02:00", 1, 1, "L1", "R1", number, False,
            )  # fmt: skip
            event = Event(EventKind.SHUTTER, visit, key, 11)
            drafts += [Draft(capture, key), Draft(event, new_id())]
            drafts.append(Draft(Decision(key, Action.ACCEPT), new_id()))
            if len(drafts) >= TOGETHER:
                store.append(*drafts)
                drafts.clear()
        store.append(*drafts)


def _time(what: str, action: Callable[[], object]) -> None:
    """Measure both wall time and CPU time, since the machine may be shared."""
    started_s, worked_s = perf_counter(), _worked_s()
    action()
    took_s, worked_s = perf_counter() - started_s, _worked_s() - worked_s
    sys.stdout.write(f"{what}: {took_s:.2f} s, {worked_s:.2f} s of a core\n")
    sys.stdout.flush()


def _worked_s() -> float:
    """Return the CPU time of this process and the children that it waited for."""
    return sum(os.times()[:4])


if __name__ == "__main__":
    main(Path(sys.argv[1]), *map(int, sys.argv[2:]))
