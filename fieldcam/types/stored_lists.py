"""A scan's list as it is stored: whole, and as the operator saw it.

The tracker proposes a list, and each edit gives the next one. A list names its fruit by pixels, so
a person's statements outlast a new analysis. An edit leaves open what it cannot know, such as the
size and the link of an added fruit, and the tracker fills in only that.

These classes are a part of the journal's format: the meaning of a field must never change, and a
new field needs a default.
"""

from collections import Counter
from datetime import date
from enum import StrEnum
from functools import cached_property
from hashlib import sha256
from typing import Annotated, Self

import msgspec
from msgspec import Meta
from msgspec.structs import replace

from fieldcam.types.blocks import Answer
from fieldcam.types.fruitlet_lists import (
    Ambiguity,
    DetectionRef,
    Disagreement,
    NextStep,
    ScanOutcome,
)
from fieldcam.types.fruitlets import Presence, Sighting, SizeSource
from fieldcam.types.images import Ellipse
from fieldcam.types.results import Detection, TagPose
from fieldcam.types.warps import PixelWarp

Id = Annotated[str, Meta(pattern=r"^[0-9a-f]{32}\Z")]
Number = Annotated[int, Meta(ge=1, le=999)]
Millimeters = Annotated[float, Meta(gt=0, le=10_000)]
_Probability = Annotated[float, Meta(ge=0, le=1)]
_Coordinate = Annotated[int, Meta(ge=-100_000, le=100_000)]
_Vector = tuple[float, float, float]
Pixel = tuple[_Coordinate, _Coordinate]
"""A detection's center x, y in the left image, as its capture's own calibration rectifies it.

A corrected calibration does not change it. `View.warp` leads to the current pixel.
"""
PixelRef = tuple[Id, Pixel]
"""A capture and a pixel, by which a statement names a fruit."""
Pixels = tuple[PixelRef, ...]


def compute_digest(*parts: object) -> Id:
    """Return an ID for some plain values, which is the same on every machine."""
    return sha256(msgspec.json.encode(parts)).hexdigest()[:32]


class Outline(msgspec.Struct, frozen=True, omit_defaults=True):
    """A fruit that a person measured or marked in a photo."""

    capture: Id
    detection: Detection
    correction: str | None = None
    """The corrected calibration that it was measured with, as in `SavedCapture`."""
    is_circle: bool = False
    """Whether its size is that of a fitted circle, which replaces the sizes of all views."""
    warp: PixelWarp = PixelWarp()
    """That correction's warp, because `detection` is in its pixels."""

    @property
    def key(self) -> str:
        """An ID that is the same in every list that has this outline."""
        box_px = map(float, self.detection.box_px)
        return compute_digest(self.capture, self.correction, self.is_circle, *box_px)


class Author(StrEnum):
    """Who made a row or a link."""

    TRACKER = "tracker"
    PERSON = "person"


class Link(msgspec.Struct, frozen=True, omit_defaults=True):
    """The fruitlet of the earlier visits that a row continues."""

    number: Number | None = None
    """None if the row's fruitlet is new."""
    earlier: Pixels = ()
    """Some of the earlier fruitlet's detections. Without any, its number names it."""
    confidence: _Probability | None = None
    """The probability that a photo or a size is of that fruitlet. None leaves this open."""
    made_by: Author = Author.TRACKER


class Place(msgspec.Struct, frozen=True, array_like=True):
    """A fruitlet's 3D position in the reconstruction of the latest visit that has photos."""

    center_mm: _Vector
    covariance_mm2: tuple[_Vector, _Vector, _Vector]
    diameter_mm: Millimeters
    """Its latest size, or a typical one. This is for geometry, and is never reported."""


class StoredRow(msgspec.Struct, frozen=True, omit_defaults=True, dict=True):
    """One fruitlet that the cluster has had, as it is on the list's day."""

    number: Number | None = None
    """Its label, which is the earlier fruitlet's if it is linked to one. None leaves this open."""
    pixels: Pixels = ()
    """Its detections on this visit. A hidden or missing fruitlet has none."""
    outline: Outline | None = None
    link: Link | None = None
    """None leaves the link open."""
    made_by: Author = Author.TRACKER
    """A person makes a row by adding or measuring a fruit, or saying that it is hidden or fell."""
    presence: Presence = Presence.SEEN
    detections: tuple[int, ...] = ()
    """The `Detection.id` at each of `pixels`. Without them, the camera's size is left open."""
    diameter_mm: Millimeters | None = None
    sd_mm: Annotated[float, Meta(ge=0)] | None = None
    source: SizeSource | None = None
    is_circled: bool = False
    """The last four are as in `Sighting`."""
    answer: Answer | None = None
    entry_number: Number | None = None
    """The last two are as in `ListedFruitlet`."""
    is_gained: bool = False
    """Whether it is on the tree although an earlier list ruled it out, and nobody accepts it."""
    is_accepted: bool = False
    """Whether a person accepted it, although an earlier list had ruled it out."""
    judged_after: Presence | None = None
    """For a missing fruitlet, the earlier state on which its own rests. None leaves that open."""

    # What the next visit's tracking starts from.
    place: Place | None = None
    """None if no view has shown it."""
    fall_probability: _Probability = 0.0
    membership: _Probability = 0.0
    """The probability that it is the cluster's, and not a neighbor's, by its clearest visit.

    The visits do not add up, because the same tag and neighbors would mislead each of them.
    """
    entered_as: Number | None = None
    """The number under which a person last listed it without a photo: as hidden, or on a sheet."""
    is_ruled_out: bool = False
    """Whether a list has ruled it out, and nobody has accepted it since."""

    def __post_init__(self) -> None:
        if (self.presence is Presence.SIZED) != (self.diameter_mm is not None):
            raise ValueError("a fruitlet's state does not fit its size")

    @property
    def is_present(self) -> bool:
        """Whether the fruitlet was seen on the tree, with or without a size."""
        return self.presence in (Presence.SIZED, Presence.SEEN)

    @cached_property
    def refs(self) -> tuple[DetectionRef, ...]:
        """Its detections in the results that the list was made from."""
        pairs = zip(self.pixels, self.detections, strict=False)
        return tuple(DetectionRef(view, detection) for (view, _), detection in pairs)

    @property
    def stated_link(self) -> Link | None:
        """Its link, if a person made that."""
        return self.link if self.link and self.link.made_by is Author.PERSON else None

    @cached_property
    def sighting(self) -> Sighting:
        """Its state and size, as input for the growth model."""
        confidence = 1.0 if not self.link or self.link.confidence is None else self.link.confidence
        return Sighting(
            self.presence, self.diameter_mm, confidence, self.sd_mm, self.source, self.is_circled
        )

    def with_size(self, sighting: Sighting) -> Self:
        """Return the row with the state and the size of a sighting."""
        return replace(
            self,
            presence=sighting.presence,
            diameter_mm=sighting.diameter_mm,
            sd_mm=sighting.sd_mm,
            source=sighting.source,
            is_circled=sighting.is_circled,
        )


class Confirmation(StrEnum):
    """A person's statement that the listed fruit, and no other in the views, is the cluster's."""

    MEMBERS = "members"
    """It says nothing about fruit that no view shows."""
    COMPLETE = "complete"
    """The cluster has no other fruit."""


class Review(msgspec.Struct, frozen=True, omit_defaults=True):
    """The findings about a whole list. The fields without a docstring are `FruitletList`'s."""

    outcome: ScanOutcome = ScanOutcome.UNKNOWN
    ambiguity: Ambiguity | None = None
    disagreements: tuple[Disagreement, ...] = ()
    source: SizeSource = SizeSource.CAMERA
    used: tuple[Id, ...] = ()
    is_partial: bool = False
    is_complete: bool = False
    unaided: Annotated[int, Meta(ge=0)] | None = None
    leaves_bare: bool = False
    """As from `ScanOutcome.leaves_bare`."""
    may_be_settled: bool = False
    """Whether it is a first visit that lacks only the certainty of which cluster is meant."""
    settles: date | None = None
    """The day of such a first visit that clearly shows this list's fruit, and so is measured."""
    tag: TagPose | None = None
    """The tag in the frame of the rows' places."""


class Ring(msgspec.Struct, frozen=True, array_like=True):
    """Where a fruitlet is to be drawn. The fields are `ListedFruitlet`'s."""

    number: Number
    place_mm: _Vector
    expected: tuple[tuple[Id, Ellipse], ...]


class Guidance(msgspec.Struct, frozen=True, omit_defaults=True):
    """Where a list's fruit is in its photos, and which further view would help.

    The fields without a docstring are `FruitletList`'s.
    """

    wanted: NextStep | None = None
    """A move or RETAKE, or None if no further view is likely to help."""
    turn_deg: int = 0
    angles: int = 0
    """The number of separate directions from which the views show the cluster."""
    cluster_mm: _Vector | None = None
    place_mm: _Vector | None = None
    best_view: Id | None = None
    unlisted: tuple[StoredRow, ...] = ()
    """The other fruit near the cluster or its tag, which the next visit can recognize."""
    rings: tuple[Ring, ...] = ()


class Revision(msgspec.Struct, frozen=True):
    """A first visit's list, with the members that the tracker chose after seeing the second."""

    day: date
    stored: StoredList

    def applies_to(self, first: StoredList | None) -> bool:
        """Return whether that day's list is still the tracker's guess from the same photos."""
        if first is None or first.views:
            return False
        return first.measured_on == self.stored.measured_on


class StoredList(msgspec.Struct, frozen=True, omit_defaults=True):
    """One scan's list. The empty value leaves everything to the tracker."""

    views: tuple[Id, ...] = ()
    """The usable views on which a person last edited it. An untouched list has none."""
    rows: tuple[StoredRow, ...] = ()
    removed: tuple[StoredRow, ...] = ()
    """The rows that a person or a revision took off the list.

    A row with a link keeps that fruitlet "not seen". A revision's rows have only their numbers.
    """
    unlisted: Pixels = ()
    """All other detections that the person could see, by which new fruit is recognized."""
    confirmation: Confirmation | None = None
    counted: Annotated[int, Meta(ge=0)] | None = None
    """How many fruitlets a person confirmed at the tree. The office can vouch for as many again."""
    same_cluster: Pixels = ()
    """The detections of this list and an earlier one, if a person said that both are one cluster.

    The answer lapses once half of either list has changed.
    """
    is_other_cluster: bool = False
    """Whether a person said that these rows are not the tag's cluster."""
    measured_on: Id | None = None
    """The digest of the results that its sizes come from."""
    linked_to: Id | None = None
    """The digest of the earlier visits' results, on which the tracker's links rest."""
    review: Review = Review()
    guidance: Guidance | None = None
    revision: Revision | None = None
    """The corrected list of the first visit, if this visit led the tracker to revise it."""

    @property
    def members(self) -> list[StoredRow]:
        """The rows of the fruitlets that are on the tree."""
        return [row for row in self.rows if row.is_present]

    @property
    def is_known(self) -> bool:
        """Whether its scan is measured or bare, so that later lists continue it."""
        return self.review.outcome is not ScanOutcome.UNKNOWN

    @property
    def accepts_gain(self) -> bool:
        """Whether a person has accepted any fruit that an earlier visit had ruled out."""
        return any(row.is_accepted for row in self.rows)

    @property
    def removed_pixels(self) -> Pixels:
        """The detections of the removed rows."""
        return tuple(pixel for row in self.removed for pixel in row.pixels)

    @property
    def last_number(self) -> int:
        """The highest number that it names."""
        return max((row.number or 0 for row in self.rows + self.removed), default=0)

    @property
    def is_bare(self) -> bool:
        """Whether a person said that the cluster has no fruit."""
        return self.confirmation is Confirmation.COMPLETE and not self.members

    @property
    def outlines(self) -> list[Outline]:
        """The outlines of its rows, oldest first."""
        outlines = [row.outline for row in self.rows if row.outline is not None]
        return sorted(outlines, key=lambda outline: outline.detection.id)

    def open_links(self) -> Self:
        """Return the list without the links and the absences that the tracker has proposed."""
        rows = tuple(
            replace(row, link=row.stated_link, judged_after=None, membership=0.0)
            for row in self.rows
            if row.is_present or row.stated_link
        )
        review = replace(self.review, disagreements=(), settles=None)
        return replace(self, rows=rows, linked_to=None, review=review)

    def open_sizes(self) -> Self:
        """Return the list with only its members and what a person has said about them."""
        rows = tuple(replace(row, detections=()) for row in self.open_links().rows)
        return replace(self, rows=rows, measured_on=None, linked_to=None, review=Review())

    def agrees_with(self, other: StoredList) -> bool:
        """Return whether two lists have the same fruit, sizes and matches, under any numbers."""
        if self.is_other_cluster != other.is_other_cluster or self.is_bare != other.is_bare:
            return False
        return _count_members(self) == _count_members(other)


def _count_members(stored: StoredList) -> Counter[object]:
    members: Counter[object] = Counter()
    for row in stored.members:
        link = row.stated_link
        if link is not None and not row.pixels:  # Two crews may number a hidden fruit differently.
            link = Link(earlier=link.earlier)
        members[frozenset(row.pixels), row.outline and row.outline.key, link] += 1
    return members


UNTOUCHED = StoredList()
