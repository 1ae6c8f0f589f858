"""Programs that test_store_torture.py runs as subprocesses, since they kill or fill things.

Run `python -m torture.store_rounds` with `kill FOLDER ROUNDS SEED`, `full FOLDER`, `begin-full
FOLDER` or `read-only FOLDER`. For `full` and `begin-full`, FOLDER is a small dedicated file system.
For `read-only`, it is a read-only mount that holds a store. The result is one JSON document on
stdout.
"""

import json
import os
import random
import signal
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

from support.walks.stored import FIRST_DAY, StoredWalk, raw_pair, save, small_store

from fieldcam.errors import StorageError, StorageFullError
from fieldcam.storage.journal.events import BlockCreated, Calipered, PhotoNoted
from fieldcam.storage.store.folder import DiskSpace
from fieldcam.storage.store.recovery import run_startup_check
from fieldcam.storage.store.store import Store, open_read_only, open_store
from fieldcam.types import DataKind
from fieldcam.workflows.walk.setup import WalkSetup
from torture.inspection import Announced, inspect


def kill_rounds(folder: Path, rounds: int, seed: int) -> dict[str, Any]:
    """Kill a writer at a random moment, repeatedly."""
    chance = random.Random(seed)
    acknowledged: list[str] = []
    for number in range(rounds):
        reader, writer = os.pipe()
        child = os.fork()
        if child == 0:
            write_for_ever(folder, number * 10_000, writer)
        os.close(writer)
        if number % 4:
            os.read(reader, 1)  # wait until the store is open; otherwise it is killed while opening
        time.sleep(chance.uniform(0.0, 0.12))
        os.kill(child, signal.SIGKILL)
        _, status = os.waitpid(child, 0)
        assert os.WIFSIGNALED(status), "the writer ended by itself"
        with os.fdopen(reader) as stream:
            acknowledged += [line for line in stream.read().splitlines() if line]
    with small_store(folder) as store:
        return state(store, acknowledged)


def write_for_ever(folder: Path, first: int, acknowledge: int) -> None:
    store = small_store(folder)
    visit = store.ensure_visit(store.ensure_block(BlockCreated("North")), FIRST_DAY)
    os.write(acknowledge, b"\n")
    for number in range(first, first + 10_000):
        saved = store.save(raw_pair(number), visit=visit, tag_expected=11)
        os.write(acknowledge, f"{saved.key}\n".encode())
        correction = store.append(Calipered(visit, 11, number=1 + number % 999, diameter_mm=9.0))
        os.write(acknowledge, f"{correction}\n".encode())


def fill(folder: Path) -> dict[str, Any]:
    """Write captures and then rows until the disk is full."""
    space = DiskSpace(folder, needed=0, reserve=1 << 18)
    saved: list[str] = []
    with open_store(folder, DataKind.FIELD, space=space) as store:
        run_startup_check(store)
        captures_ended = repeat_until_error(
            lambda: saved.append(save(store, raw_pair(len(saved), (90, 120))).key)
        )
        rows_ended = repeat_until_error(
            lambda: saved.append(store.append(PhotoNoted(saved[0], "x" * 2000)))
        )
        result = state(store, saved)
    return {**result, "captures": captures_ended, "rows": rows_ended}


def begin_full(folder: Path) -> dict[str, Any]:
    """Open a store on a full disk, and again once there is space."""
    with small_store(folder) as store:
        visit = StoredWalk(store).visit()
        store.save(raw_pair(1), visit=visit, tag_expected=11)
    ballast = folder / "ballast"
    with suppress(OSError), ballast.open("wb", buffering=0) as stream:
        while stream.write(bytes(512)):
            pass
    with small_store(folder) as store:
        messages = run_startup_check(store)
        setup = WalkSetup(store, lambda: FIRST_DAY)
        setup.resume()
        opened = setup.visit == visit
    ballast.unlink()
    with small_store(folder) as store:
        return {"messages": messages, "opened": opened, "later": run_startup_check(store)}


def repeat_until_error(step: Callable[[], object]) -> str:
    """Repeat a step until it fails, and return the name of the error."""
    for _ in range(10_000):
        try:
            step()
        except StorageFullError as error:
            return type(error).__name__
    return "never"


def look(folder: Path) -> dict[str, Any]:
    """Check that a store that cannot be written can still be read."""
    try:
        small_store(folder)
        hint = ""
    except StorageError as error:
        hint = error.hint
    with open_read_only(folder) as store:
        return {"hint": hint, "devices": len(store.journal.list_devices())}


def state(store: Store, acknowledged: list[str]) -> dict[str, Any]:
    losses = inspect(store, Announced(set(acknowledged)))
    broken = losses.without_image + losses.damaged
    return {
        "acknowledged": losses.captures,
        "lost": losses.lost,
        "broken": broken,
        "gaps": losses.gaps,
    }


def main(what: str, folder: str, *numbers: str) -> None:
    if what == "kill":
        result = kill_rounds(Path(folder), *map(int, numbers))
    elif what == "full":
        result = fill(Path(folder))
    elif what == "begin-full":
        result = begin_full(Path(folder))
    else:
        result = look(Path(folder))
    sys.stdout.write(json.dumps(result))


if __name__ == "__main__":
    main(*sys.argv[1:])
