"""How far a device's rows were sent, by what the data folder remembers of each target."""

import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import msgspec

from fieldcam.values import EntryId

SYNC_STATE_FOLDER = "sync"
"""Sync state is stored outside the database, so that it survives a loss or restore."""
STAGING_FOLDER = f"{SYNC_STATE_FOLDER}/arriving"
"""The staging folder for pulled files. It remains after they have been moved."""


class _PushedLogs(msgspec.Struct):
    """The part of a remote's sync state that lists the pushed logs."""

    sent: tuple[str, ...] = ()
    """The paths of the log files. Each name contains its first and last sequence number."""


def find_last_pushed_seq(data: Path, device: EntryId) -> int:
    """Return a device's highest pushed sequence number, or 0 if none is known."""
    name = re.compile(rf"log/{device}/\d+-(\d+)-")
    found = (name.match(path) for path in _iter_pushed_logs(data))
    return max((int(each[1]) for each in found if each), default=0)


def _iter_pushed_logs(data: Path) -> Iterator[str]:
    for path in data.glob(f"{SYNC_STATE_FOLDER}/*.json"):
        with suppress(OSError, msgspec.DecodeError, UnicodeDecodeError):
            yield from msgspec.json.decode(path.read_bytes(), type=_PushedLogs).sent
