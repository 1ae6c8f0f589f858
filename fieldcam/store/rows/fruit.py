"""Rows about single fruit: sizes by caliper, names, and who is who in two pictures."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import date
from typing import ClassVar

from fieldcam.store.rows.row import Letters, Row, same
from fieldcam.store.rows.subjects import IN_A_BLOCK, OfCluster, of_reading
from fieldcam.values import Answer, EntryId, MatchWord, Place

_ONE_TO_ONE = (
    "other.one_result = own.one_result AND other.other_result = own.other_result"
    " AND (other.one_fruitlet = own.one_fruitlet OR other.other_fruitlet = own.other_fruitlet)"
    " OR other.one_result = own.other_result AND other.other_result = own.one_result"
    " AND (other.one_fruitlet = own.other_fruitlet OR other.other_fruitlet = own.one_fruitlet)"
)
"""Whichever of two readings is named first."""


@dataclass(frozen=True, slots=True)
class CaliperSize(Row):
    """A fruit of a cluster was measured on a day; the last such row counts."""

    table: ClassVar[str] = "caliper_size"
    named: ClassVar[str] = "the caliper size"
    about: ClassVar[OfCluster] = IN_A_BLOCK
    key: ClassVar[str] = same("block", "tag_id", "day", "fruit")
    block: EntryId
    tag_id: int
    day: date
    fruit: str
    """Its name in the cluster, such as `fl3`."""
    diameter_mm: float
    source: str | None = None
    """The file that it came from; None: typed at the tag."""

    def told(self, letter: Letters) -> str:
        return f"{self.fruit} has {self.diameter_mm:.2f} mm by caliper on {self.day:%d %b}"


@dataclass(frozen=True, slots=True)
class CaliperIdentity(Row):
    """This fruitlet of this reading is the fruit of this name; the last word counts.

    A name that is given to another fruitlet of the reading is taken from the first.
    """

    table: ClassVar[str] = "fruitlet_name"
    named: ClassVar[str] = "the fruit's name"
    about: ClassVar[OfCluster] = of_reading()
    key: ClassVar[str] = f"{same('result', 'fruitlet')} OR {same('result', 'fruit')}"
    result: EntryId
    fruitlet: int
    fruit: str

    def told(self, letter: Letters) -> str:
        return f"fruitlet {letter(self.result, self.fruitlet)} is called {self.fruit}"


@dataclass(frozen=True, slots=True)
class AssociationWord(Row):
    """A fruitlet of one reading is this one of another, or is not in it; the last word counts."""

    table: ClassVar[str] = "fruitlet_match"
    named: ClassVar[str] = "the match"
    about: ClassVar[OfCluster] = of_reading("one_result")
    key: ClassVar[str] = _ONE_TO_ONE
    one_result: EntryId
    one_fruitlet: int
    other_result: EntryId
    other_fruitlet: int | None = None
    """None: the other reading does not show it."""

    @classmethod
    def of(cls, word: MatchWord) -> AssociationWord:
        """The row that keeps this word."""
        if word.other is not None:
            return cls(word.one.reading, word.one.fruitlet, word.other.reading, word.other.fruitlet)
        assert word.not_in is not None  # a word names the other fruitlet or where there is none
        return cls(word.one.reading, word.one.fruitlet, word.not_in)

    @property
    def word(self) -> MatchWord:
        """Without the ways of a table."""
        one = Place(self.one_result, self.one_fruitlet)
        if self.other_fruitlet is None:
            return MatchWord(one, None, self.other_result)
        return MatchWord(one, Place(self.other_result, self.other_fruitlet))

    def told(self, letter: Letters) -> str:
        there = self.other_result, self.other_fruitlet
        partner = "not in" if there[1] is None else f"{letter(there[0], there[1])} of"
        return f"fruitlet {letter(self.one_result, self.one_fruitlet)} is {partner} another picture"


@dataclass(frozen=True, slots=True)
class MissingWord(Row):
    """Why a visit's pictures do not show a fruitlet that an earlier picture shows.

    Which fruitlet it is; that one is missing is a mark on the cluster, written with it.
    """

    table: ClassVar[str] = "missing_fruitlet"
    named: ClassVar[str] = "the answer"
    visit: EntryId
    tag_id: int
    result: EntryId
    """That of the earlier picture."""
    fruitlet: int
    answer: Answer
