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
from support.walks.stored import START, StoredWalk

from fieldcam.journal.events import Captured, Decided, StoredFile
from fieldcam.store.folder import Objects
from fieldcam.store.store import open_read_only
from fieldcam.sync.state import forget_remote
from fieldcam.types import Action, Exposure, PixelFormat

SHAPE = (1080, 1440)
TOGETHER = 50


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
    with open_read_only(office.path) as store:
        count = store.journal.version
    sys.stdout.write(f"The office has {count:,} entries.\n")


def _fill(laptop: Laptop, captures: int, pairs: int) -> None:
    """Add captures, each with a decision, that reuse this many image pairs."""
    rng = np.random.default_rng(1)
    with laptop.opened() as store:
        objects, walk = Objects(laptop.path), StoredWalk(store)
        visit = walk.visit()
        head = b"P5\n%d %d\n255\n" % SHAPE[::-1]
        names = [objects.save(head + rng.bytes(SHAPE[0] * SHAPE[1]), ".pgm").name
                 for _ in range(2 * pairs)]  # fmt: skip
        size = len(head) + SHAPE[0] * SHAPE[1]
        files, exposure = (
            [StoredFile(name, size) for name in names],
            Exposure(PixelFormat.BAYER_RG8, START),
        )

        def add(numbers: range) -> None:
            for first in (2 * (number % pairs) for number in numbers):
                key = store.append(Captured(visit, files[first], files[first + 1], exposure, 11))
                store.append(Decided(key, Action.ACCEPT))

        for start in range(0, captures, TOGETHER):
            store.transact(add, range(start, min(start + TOGETHER, captures)))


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
