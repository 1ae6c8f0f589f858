"""Rows about individual fruit: caliper sizes, names and matches between captures."""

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
"""The key of a match, regardless of the order of its two results."""


@dataclass(frozen=True, slots=True)
class CaliperSize(Row):
    """A caliper measurement of a fruit on a day. The latest row wins."""

    table: ClassVar[str] = "caliper_size"
    named: ClassVar[str] = "the caliper size"
    about: ClassVar[OfCluster] = IN_A_BLOCK
    key: ClassVar[str] = same("block", "tag_id", "day", "fruit")
    block: EntryId
    tag_id: int
    day: date
    fruit: str
    """The fruit's name within its cluster, such as `fl3`."""
    diameter_mm: float
    source: str | None = None
    """The source file, or None if the size was entered in the field."""

    def told(self, letter: Letters) -> str:
        """Describe the measurement."""
        return f"{self.fruit} measured {self.diameter_mm:.2f} mm by caliper on {self.day:%d %b}"


@dataclass(frozen=True, slots=True)
class CaliperIdentity(Row):
    """The fruit name given to a fruitlet in a result. The latest row wins.

    Giving a name to another fruitlet of the same result removes it from the first.
    """

    table: ClassVar[str] = "fruitlet_name"
    named: ClassVar[str] = "the fruit's name"
    about: ClassVar[OfCluster] = of_reading()
    key: ClassVar[str] = f"{same('result', 'fruitlet')} OR {same('result', 'fruit')}"
    result: EntryId
    fruitlet: int
    fruit: str

    def told(self, letter: Letters) -> str:
        """Describe the naming."""
        return f"fruitlet {letter(self.result, self.fruitlet)} is named {self.fruit}"


@dataclass(frozen=True, slots=True)
class AssociationWord(Row):
    """A manual match of a fruitlet to one in another result, or to none. The latest wins."""

    table: ClassVar[str] = "fruitlet_match"
    named: ClassVar[str] = "the match"
    about: ClassVar[OfCluster] = of_reading("one_result")
    key: ClassVar[str] = _ONE_TO_ONE
    one_result: EntryId
    one_fruitlet: int
    other_result: EntryId
    other_fruitlet: int | None = None
    """None if the other result does not show the fruitlet."""

    @classmethod
    def of(cls, word: MatchWord) -> AssociationWord:
        """Build the row for a match annotation."""
        if word.other is not None:
            return cls(word.one.reading, word.one.fruitlet, word.other.reading, word.other.fruitlet)
        assert word.not_in is not None  # An annotation sets either `other` or `not_in`.
        return cls(word.one.reading, word.one.fruitlet, word.not_in)

    @property
    def word(self) -> MatchWord:
        """The row as a domain value."""
        one = Place(self.one_result, self.one_fruitlet)
        if self.other_fruitlet is None:
            return MatchWord(one, None, self.other_result)
        return MatchWord(one, Place(self.other_result, self.other_fruitlet))

    def told(self, letter: Letters) -> str:
        """Describe the match."""
        there = self.other_result, self.other_fruitlet
        partner = "not in" if there[1] is None else f"{letter(there[0], there[1])} in"
        return f"fruitlet {letter(self.one_result, self.one_fruitlet)} is {partner} another photo"


@dataclass(frozen=True, slots=True)
class MissingWord(Row):
    """The reason why a fruitlet from an earlier capture is missing on a visit.

    This row identifies the fruitlet. A mark on the cluster, written with it, holds the count.
    """

    table: ClassVar[str] = "missing_fruitlet"
    named: ClassVar[str] = "the answer"
    visit: EntryId
    tag_id: int
    result: EntryId
    """The result of the earlier capture."""
    fruitlet: int
    answer: Answer
