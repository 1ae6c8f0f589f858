"""Rows about individual fruit: manual outlines, caliper sizes, names and matches."""

from __future__ import annotations

import math
from dataclasses import dataclass, replace
from datetime import date
from typing import ClassVar

from fieldcam.store.rows.base import (
    TAG_SUBJECT,
    VISIT_SUBJECT,
    ClusterSubject,
    NameLookup,
    Row,
    make_capture_subject,
    make_result_subject,
    match_columns,
    select_same_day_visits,
)
from fieldcam.types import Answer, Detection, EntryId, FruitletRef, MatchAnnotation
from fieldcam.types.serialization import FruitletSchema, dump_json

_ONE_TO_ONE = (
    "other.one_result = own.one_result AND other.other_result = own.other_result"
    " AND (other.one_fruitlet = own.one_fruitlet OR other.other_fruitlet = own.other_fruitlet)"
    " OR other.one_result = own.other_result AND other.other_result = own.one_result"
    " AND (other.one_fruitlet = own.other_fruitlet OR other.other_fruitlet = own.one_fruitlet)"
)
"""The key of a match, regardless of the order of its two results."""


FIRST_MANUAL_ID = 1000
"""The lowest ID of a manual fruitlet. A result has at most a few hundred detections."""
REACH_FRACTION = 0.8
"""Two outlines are of the same fruit if their centers are within this fraction of its radius."""


@dataclass(frozen=True, slots=True)
class ManualFruitlet(Row):
    """A fruitlet that the operator pointed at, with its mask and size.

    It is part of every result of its capture, and replaces a detection of the same fruit there.
    """

    table: ClassVar[str] = "manual_fruitlet"
    undo_label: ClassVar[str] = "the added fruitlet"
    applies_to: ClassVar[ClusterSubject] = make_capture_subject()
    key: ClassVar[str] = (
        "other.capture = own.capture AND (other.fruitlet = own.fruitlet OR"
        " (other.x_px - own.x_px) * (other.x_px - own.x_px)"
        " + (other.y_px - own.y_px) * (other.y_px - own.y_px) < other.reach_px * other.reach_px)"
    )
    capture: EntryId
    fruitlet: int
    """The fruitlet's ID in the capture's results."""
    x_px: float
    """The center in the rectified left image."""
    y_px: float
    reach_px: float
    """The distance within which the center of another outline is that of the same fruit."""
    area_px: int
    diameter_mm: float | None
    """None if the outline was too uncertain for a size."""
    sd_mm: float | None
    details: str
    """The `FruitletSchema` as JSON."""

    @classmethod
    def from_fruitlet(cls, capture: EntryId, index: int, fruitlet: Detection) -> ManualFruitlet:
        """Build the row for a fruitlet. `index` tells it from the capture's other manual ones."""
        fruitlet = replace(fruitlet, id=FIRST_MANUAL_ID + index)
        return cls(
            capture,
            fruitlet.id,
            *fruitlet.center_px,
            REACH_FRACTION * math.sqrt(max(fruitlet.mask.area_px, 1) / math.pi),
            fruitlet.mask.area_px,
            fruitlet.diameter_mm,
            fruitlet.sd_mm,
            dump_json(FruitletSchema.from_value(fruitlet)),
        )

    def is_same_fruit(self, center_px: tuple[float, float]) -> bool:
        """Return whether an outline with this center is of the same fruit.

        The view `detected_fruitlet` applies the same test in SQL.
        """
        return math.dist(center_px, (self.x_px, self.y_px)) < self.reach_px

    def describe(self, name: NameLookup) -> str:
        """Return the fruitlet's size as text for a list of annotations."""
        size = "no size" if self.diameter_mm is None else f"{self.diameter_mm:.2f} mm"
        return f"fruitlet added on the photo, {size}"


@dataclass(frozen=True, slots=True)
class CaliperSize(Row):
    """A caliper measurement of a fruit on a day. The latest row wins."""

    table: ClassVar[str] = "caliper_size"
    follows_merges: ClassVar[bool] = True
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

    def describe(self, name: NameLookup) -> str:
        """Return the caliper size as text for a list of annotations."""
        return f"fruitlet {self.fruit}: {self.diameter_mm:.2f} mm by caliper on {self.day:%d %b}"


@dataclass(frozen=True, slots=True)
class CaliperAbsence(Row):
    """The reason why a fruit has no caliper size on a visit. A later size supersedes it."""

    table: ClassVar[str] = "caliper_absence"
    undo_label: ClassVar[str] = "the caliper entry"
    applies_to: ClassVar[ClusterSubject] = VISIT_SUBJECT
    key: ClassVar[str] = match_columns("visit", "tag_id", "fruit")
    visit: EntryId
    tag_id: int
    fruit: str
    answer: Answer

    def describe(self, name: NameLookup) -> str:
        """Return the absence as text for a list of annotations."""
        return f"fruitlet {self.fruit} {self.answer}"


@dataclass(frozen=True, slots=True)
class CaliperedCluster(Row):
    """The statement that all of a cluster's fruitlets were measured with calipers on a visit.

    Only then do its caliper sizes count in the forecast, because a few sizes that were taken to
    check the camera say nothing about the other fruitlets.
    """

    table: ClassVar[str] = "calipered_cluster"
    undo_label: ClassVar[str] = "finishing the cluster"
    applies_to: ClassVar[ClusterSubject] = VISIT_SUBJECT
    key: ClassVar[str] = match_columns("visit", "tag_id")
    visit: EntryId
    tag_id: int

    def describe(self, name: NameLookup) -> str:
        """Return the statement as text for a list of annotations."""
        return "measured with calipers"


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

    def describe(self, name: NameLookup) -> str:
        """Return text stating which name a fruitlet was given, for a list of annotations."""
        return f"{name(self.result, self.fruitlet)} is named {self.fruit}"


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

    def describe(self, name: NameLookup) -> str:
        """Return the manual match between two photos as text for a list of annotations."""
        other = self.other_result, self.other_fruitlet
        partner = "not in" if other[1] is None else f"{name(other[0], other[1])} in"
        return f"{name(self.one_result, self.one_fruitlet)} is {partner} another photo"


@dataclass(frozen=True, slots=True)
class MissingFruitlet(Row):
    """The operator's reason why a fruitlet has no size on a visit. The latest row wins.

    Up to version 0.3.0, a mark with a count was written with it.
    """

    table: ClassVar[str] = "missing_fruitlet"
    undo_label: ClassVar[str] = "the answer"
    applies_to: ClassVar[ClusterSubject] = VISIT_SUBJECT
    key: ClassVar[str] = (
        f"{match_columns('result', 'fruitlet')}"
        f" AND other.visit IN {select_same_day_visits('own.visit')}"
    )
    visit: EntryId
    tag_id: int
    result: EntryId
    """A result that shows the fruitlet, usually from an earlier visit."""
    fruitlet: int
    answer: Answer

    def describe(self, name: NameLookup) -> str:
        """Return the answer as text for a list of annotations."""
        return f"{name(self.result, self.fruitlet)} {self.answer}"


@dataclass(frozen=True, slots=True)
class FruitletLabel(Row):
    """The number that a detection had when its scan was finished. See `tracks.Label`."""

    table: ClassVar[str] = "fruitlet_label"
    undo_label: ClassVar[str] = "the decision"
    result: EntryId
    fruitlet: int
    series: str
    number: int
