"""A fruitlet list as a person left it, which is stored whole by every edit.

It names each fruit by its pixels, so it outlasts a new analysis. These classes are a part of the
journal's format: the meaning of a field must never change, and a new field needs a default.
"""

from collections import Counter
from enum import StrEnum
from hashlib import sha256
from typing import Annotated

import msgspec
from msgspec import Meta

from fieldcam.types.results import Detection
from fieldcam.types.warps import PixelWarp

Id = Annotated[str, Meta(pattern=r"^[0-9a-f]{32}\Z")]
Number = Annotated[int, Meta(ge=1, le=999)]
_Coordinate = Annotated[int, Meta(ge=-100_000, le=100_000)]
Pixel = tuple[_Coordinate, _Coordinate]
"""A detection's center x, y in the left image, as its capture's own calibration rectifies it.

A corrected calibration does not change it. `View.warp` leads to the current pixel.
"""
PixelRef = tuple[Id, Pixel]
"""A capture and a pixel, by which a statement names a fruit."""
Pixels = tuple[PixelRef, ...]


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
        parts = self.capture, self.correction, self.is_circle, *map(float, self.detection.box_px)
        return sha256(msgspec.json.encode(parts)).hexdigest()[:32]


class Match(msgspec.Struct, frozen=True, omit_defaults=True):
    """The fruitlet of an earlier visit that a person took a photographed one for."""

    number: Number | None = None
    """None if the person said that the fruitlet is new."""
    earlier: Pixels = ()
    """The earlier fruitlet's detections. Without any, its number names it."""
    is_guess: bool = False
    """Whether the app of format 2 made it, and no person. It then gives no growth rate."""


class CheckedRow(msgspec.Struct, frozen=True, omit_defaults=True):
    """A fruitlet that is on the tree."""

    number: Number | None = None
    """The label that it had, which it keeps unless it is linked to an earlier visit's row."""
    pixels: Pixels = ()
    """Its detections on this visit. A hidden fruitlet has none."""
    outline: Outline | None = None
    is_added: bool = False
    """Whether a person put it on the list."""
    earlier: Pixels = ()
    """For a hidden fruitlet, the earlier detections of the row that a person called hidden."""
    match: Match | None = None
    """None leaves the match to the tracker."""
    is_accepted: bool = False
    """Whether a person accepted it, although an earlier list had ruled it out."""
    caliper_mm: float | None = None
    """A size by calipers that replaces the camera's. It comes from format 2 or 3."""


class Absence(StrEnum):
    """What a confirmed list said about a fruitlet that it lacks."""

    STATED_FALL = "stated_fall"
    INFERRED_FALL = "inferred_fall"
    NOT_SEEN = "not_seen"


class MissingRow(msgspec.Struct, frozen=True, omit_defaults=True):
    """A fruitlet of an earlier visit that was missing when a person confirmed a list."""

    number: Number
    absence: Absence
    earlier: Pixels = ()


class Confirmation(StrEnum):
    """A person's statement that the listed fruit, and no other in the views, is the cluster's."""

    MEMBERS = "members"
    """It says nothing about fruit that no view shows."""
    COMPLETE = "complete"
    """The cluster has no other fruit."""


class CheckedList(msgspec.Struct, frozen=True, omit_defaults=True):
    """The members of one scan's list. The empty value stands for a list that nobody has touched."""

    views: tuple[Id, ...] = ()
    """The usable views that it was made from."""
    rows: tuple[CheckedRow, ...] = ()
    removed: tuple[CheckedRow, ...] = ()
    """The rows that a person took off the list."""
    unlisted: Pixels = ()
    """All other detections that the person could see, by which new fruit is recognized."""
    confirmation: Confirmation | None = None
    missing: tuple[MissingRow, ...] = ()
    """The falls that a person stated and, on a confirmed list, its other absences."""
    counted: Annotated[int, Meta(ge=0)] | None = None
    """How many fruitlets a person confirmed at the tree. The office can vouch for as many again."""
    same_cluster: Pixels = ()
    """The detections of this list and an earlier one, if a person said that both are one cluster.

    The answer lapses once half of either list has changed.
    """
    is_other_cluster: bool = False
    """Whether a person said that these rows are not the tag's cluster."""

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
        """The highest number that it names. No new row gets it, or a lower one."""
        numbers = [row.number or 0 for row in self.rows + self.removed]
        numbers += [row.number for row in self.missing]
        return max(numbers, default=0)

    @property
    def is_bare(self) -> bool:
        """Whether a person said that the cluster has no fruit."""
        return self.confirmation is Confirmation.COMPLETE and not self.rows

    @property
    def outlines(self) -> list[Outline]:
        """The outlines of its rows, oldest first."""
        outlines = [row.outline for row in self.rows if row.outline is not None]
        return sorted(outlines, key=lambda outline: outline.detection.id)

    def agrees_with(self, other: "CheckedList") -> bool:
        """Return whether two lists have the same fruit, sizes and matches, under any numbers."""
        if self.is_other_cluster != other.is_other_cluster or self.is_bare != other.is_bare:
            return False
        return _count_members(self) == _count_members(other)


def _count_members(checked: CheckedList) -> Counter[object]:
    return Counter(
        (frozenset(row.pixels + row.earlier), row.outline and row.outline.key, row.match)
        for row in checked.rows
    )


UNTOUCHED = CheckedList()
