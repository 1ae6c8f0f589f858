"""Comparison of a data folder's contents with what was acknowledged as saved."""

from dataclasses import dataclass, field, fields
from typing import Self

from fieldcam.storage.store.recovery import run_startup_check, verify_folder
from fieldcam.storage.store.store import Store, StoreReader
from fieldcam.workflows.walk.messages import Message, Saved


@dataclass(slots=True)
class Announced:
    """The data that the app has acknowledged as saved."""

    captures: set[str] = field(default_factory=set)
    rows: int = 0
    """The number of entries, which include all corrections."""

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
    """Entries that are missing although later ones are there."""
    damaged: int = 0
    """Folders whose log or database fails verification."""

    def __add__(self, other: Self) -> Losses:
        pairs = ((getattr(self, f.name), getattr(other, f.name)) for f in fields(self))
        return Losses(*(a + b for a, b in pairs))

    @property
    def none(self) -> bool:
        return (self.lost, self.without_image, self.gaps, self.damaged) == (0, 0, 0, 0)


def announcement(store: StoreReader, event: Message) -> str:
    """Format the number of entries, and the capture that a message acknowledges."""
    count = store.journal.version
    return f"{count} {event.capture.key}" if isinstance(event, Saved) else f"{count}"


def missing(store: StoreReader, announced: Announced) -> int:
    """Count the acknowledged entries that are missing."""
    known = store.journal.list_ids()
    return len(announced.captures - known) + max(0, announced.rows - len(known))


def inspect(store: Store, announced: Announced) -> Losses:
    """Run the app's startup check, then check every file and entry."""
    run_startup_check(store)
    found = verify_folder(store.folder.path)
    return Losses(
        captures=len(announced.captures),
        lost=missing(store, announced),
        without_image=len(found.problems),
        gaps=store.journal.count_missing(),
        damaged=bool(found.messages),
    )
