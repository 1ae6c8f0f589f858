"""How far a device's rows were sent, by what the data folder remembers of each target."""

import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import msgspec

from fieldcam.values import EntryId

MEMORY_FOLDER = "sync"
"""Beside the database, so that it outlives one that was lost or put back."""
ARRIVING = f"{MEMORY_FOLDER}/arriving"
"""Where files of others wait to be looked at; it stays when they have their places."""


class _Memory(msgspec.Struct):
    """The part of a target's memory that tells of rows."""

    sent: tuple[str, ...] = ()
    """Paths of the files of rows, whose names have the numbers of the first and the last one."""


def last_sent(data: Path, device: EntryId) -> int:
    """The highest number of its rows that lie elsewhere; 0: none is known to."""
    name = re.compile(rf"log/{device}/\d+-(\d+)-")
    found = (name.match(path) for path in _sent(data))
    return max((int(each[1]) for each in found if each), default=0)


def _sent(data: Path) -> Iterator[str]:
    for path in data.glob(f"{MEMORY_FOLDER}/*.json"):
        with suppress(OSError, msgspec.DecodeError, UnicodeDecodeError):
            yield from msgspec.json.decode(path.read_bytes(), type=_Memory).sent
