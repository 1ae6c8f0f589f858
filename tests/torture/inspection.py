"""Comparison of a data folder's contents with what was acknowledged as saved."""

from __future__ import annotations

from dataclasses import dataclass, field, fields
from typing import Self

from sqlite_utils import Database

from fieldcam.errors import CorruptDatabaseError
from fieldcam.store.connection import fetch_rows
from fieldcam.store.recovery.integrity import full_check, rehash
from fieldcam.store.recovery.startup import run_startup_check
from fieldcam.store.store import Store
from fieldcam.types.events import LiveEvent, Saved


@dataclass(slots=True)
class Announced:
    """The data that the app has acknowledged as saved."""

    captures: set[str] = field(default_factory=set)
    rows: int = 0

    def hear(self, line: str) -> None:
        """Record one line produced by `announcement`."""
        count, _, key = line.partition(" ")
        self.rows = max(self.rows, int(count))
        if key:
            self.captures.add(key)


@dataclass(frozen=True, slots=True)
class Losses:
    """Counts of losses. All except `captures` should be zero."""

    captures: int = 0
    """The number of captures that were acknowledged as saved."""
    lost: int = 0
    """Acknowledged captures and other rows that are gone."""
    without_image: int = 0
    """Rows whose image file is missing or changed."""
    gaps: int = 0
    """Folders whose row numbers have a gap."""
    damaged: int = 0
    """Databases that fail SQLite's integrity check."""

    def __add__(self, other: Self) -> Losses:
        pairs = ((getattr(self, f.name), getattr(other, f.name)) for f in fields(self))
        return Losses(*(a + b for a, b in pairs))

    @property
    def none(self) -> bool:
        return (self.lost, self.without_image, self.gaps, self.damaged) == (0, 0, 0, 0)


def announcement(database: Database, event: LiveEvent) -> str:
    """Format the row count and the capture that an event acknowledges."""
    count = _count(database)
    return f"{count} {event.capture.key}" if isinstance(event, Saved) else f"{count}"


def missing(database: Database, announced: Announced) -> int:
    """Count the acknowledged rows that are missing."""
    known = {row["id"] for row in fetch_rows(database, "SELECT id FROM capture")}
    return len(announced.captures - known) + max(0, announced.rows - _count(database))


def inspect(store: Store, announced: Announced) -> Losses:
    """Run the app's startup check, then check every file and row."""
    try:
        run_startup_check(store)
        full_check(store.database)
    except CorruptDatabaseError:
        return Losses(len(announced.captures), damaged=1)
    return Losses(
        captures=len(announced.captures),
        lost=missing(store.database, announced),
        without_image=len(rehash(store.database, store.objects)),
        gaps=len(fetch_rows(store.database, _DEVICES_WITH_GAPS)),
    )


def _count(database: Database) -> int:
    return int(fetch_rows(database, "SELECT count(*) AS n FROM entry")[0]["n"])


_DEVICES_WITH_GAPS = "SELECT device FROM entry GROUP BY device HAVING count(*) <> max(seq)"
