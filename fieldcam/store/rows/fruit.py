"""Rows about individual fruit: caliper sizes, names and matches between captures."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import date
from typing import ClassVar

from fieldcam.store.rows.base import (
    TAG_SUBJECT,
    ClusterSubject,
    LetterLookup,
    Row,
    make_result_subject,
    match_columns,
)
from fieldcam.types import Answer, EntryId, FruitletRef, MatchAnnotation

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
    undo_label: ClassVar[str] = "the caliper size"
    applies_to: ClassVar[ClusterSubject] = TAG_SUBJECT
    key: ClassVar[str] = match_columns("block", "tag_id", "day", "fruit")
    block: EntryId
    tag_id: int
    day: date
    fruit: str
    """The fruit's name within its cluster, such as `fl3`."""
    diameter_mm: float
    source: str | None = None
    """The source file, or None if the size was entered in the field."""

    def describe(self, letter: LetterLookup) -> str:
        """Return the caliper size as text for a list of annotations; `letter` is unused."""
        return f"{self.fruit} measured {self.diameter_mm:.2f} mm by caliper on {self.day:%d %b}"


@dataclass(frozen=True, slots=True)
class CaliperIdentity(Row):
    """The fruit name given to a fruitlet in a result. The latest row wins.

    Giving a name to another fruitlet of the same result removes it from the first.
    """

    table: ClassVar[str] = "fruitlet_name"
    undo_label: ClassVar[str] = "the fruit's name"
    applies_to: ClassVar[ClusterSubject] = make_result_subject()
    key: ClassVar[str] = (
        f"{match_columns('result', 'fruitlet')} OR {match_columns('result', 'fruit')}"
    )
    result: EntryId
    fruitlet: int
    fruit: str

    def describe(self, letter: LetterLookup) -> str:
        """Return text stating which name a fruitlet was given, for a list of annotations.

        `letter` maps a result ID and a fruitlet ID to the fruitlet's display letter.
        """
        return f"fruitlet {letter(self.result, self.fruitlet)} is named {self.fruit}"


@dataclass(frozen=True, slots=True)
class ManualMatch(Row):
    """A manual match of a fruitlet to one in another result, or to none. The latest wins."""

    table: ClassVar[str] = "fruitlet_match"
    undo_label: ClassVar[str] = "the match"
    applies_to: ClassVar[ClusterSubject] = make_result_subject("one_result")
    key: ClassVar[str] = _ONE_TO_ONE
    one_result: EntryId
    one_fruitlet: int
    other_result: EntryId
    other_fruitlet: int | None = None
    """None if the other result does not show the fruitlet."""

    @classmethod
    def from_annotation(cls, annotation: MatchAnnotation) -> ManualMatch:
        """Build the row for a match annotation."""
        if annotation.other is not None:
            return cls(
                annotation.one.result,
                annotation.one.fruitlet,
                annotation.other.result,
                annotation.other.fruitlet,
            )
        assert annotation.not_in is not None  # An annotation sets either `other` or `not_in`.
        return cls(annotation.one.result, annotation.one.fruitlet, annotation.not_in)

    @property
    def annotation(self) -> MatchAnnotation:
        """This database row converted to the `MatchAnnotation` that tracking uses."""
        one = FruitletRef(self.one_result, self.one_fruitlet)
        if self.other_fruitlet is None:
            return MatchAnnotation(one, None, self.other_result)
        return MatchAnnotation(one, FruitletRef(self.other_result, self.other_fruitlet))

    def describe(self, letter: LetterLookup) -> str:
        """Return the manual match between two photos as text for a list of annotations.

        `letter` maps a result ID and a fruitlet ID to the fruitlet's display letter.
        """
        other = self.other_result, self.other_fruitlet
        partner = "not in" if other[1] is None else f"{letter(other[0], other[1])} in"
        return f"fruitlet {letter(self.one_result, self.one_fruitlet)} is {partner} another photo"


@dataclass(frozen=True, slots=True)
class MissingFruitlet(Row):
    """The reason why a fruitlet from an earlier capture is missing on a visit.

    This row identifies the fruitlet. A mark on the cluster, written with it, holds the count.
    """

    table: ClassVar[str] = "missing_fruitlet"
    undo_label: ClassVar[str] = "the answer"
    visit: EntryId
    tag_id: int
    result: EntryId
    """The result of the earlier capture."""
    fruitlet: int
    answer: Answer
