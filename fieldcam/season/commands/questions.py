"""The open questions about a walk's day or block, during which nothing is filed."""

from dataclasses import dataclass
from datetime import date

from fieldcam.season.commands.foreign_tags import ForeignTag
from fieldcam.storage.journal.entries import Entry


@dataclass(frozen=True, slots=True)
class Growth:
    """A cluster has grown within one visit, so its later photos may be of another day."""

    tag_id: int
    day: date
    growth_mm: float
    first: Entry
    """The first of those photos."""
    earliest: Entry
    """The first photo that may be of that day too, although it shows no growth."""


@dataclass(frozen=True, slots=True)
class DateChange:
    """The date changed during a visit."""

    visit_date: date
    now: date
    growth: Growth | None = None
    """Any growth that the change may explain."""


Question = DateChange | Growth | ForeignTag
