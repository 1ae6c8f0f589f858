"""What is known about a block: its size, visits and sprays."""

from dataclasses import dataclass
from datetime import date

from fieldcam.values.journal import EntryId


@dataclass(frozen=True, slots=True)
class BlockSummary:
    """A block with its numbers of trees, clusters and visits."""

    id: EntryId
    name: str
    orchard: str
    variety: str
    season: int
    trees: int
    clusters: int
    visits: int


@dataclass(frozen=True, slots=True)
class VisitSummary:
    """A visit to a block with its capture counts."""

    id: EntryId
    day: date
    captures: int
    accepted: int
    """The number of clusters with an accepted capture."""


@dataclass(frozen=True, slots=True)
class DayCorrection:
    """A correction of a visit's date."""

    given: date
    """The date before the correction."""
    who: str
    """The operator's name, or empty if nobody was signed in."""
    why: str


@dataclass(frozen=True, slots=True)
class SprayRecord:
    """A thinning spray application."""

    sprayed_on: date
    product: str = ""
    """The product name, or empty if it was not recorded."""
    rate: str = ""
    id: EntryId = ""
    """The row ID, or empty if the spray is not stored."""
