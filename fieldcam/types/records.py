"""Stored captures with their results and the operator's annotations."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from datetime import date, datetime
from typing import Self

from fieldcam.types.blocks import Action, Answer, EntryId, MarkKind
from fieldcam.types.images import PixelFormat, Region
from fieldcam.types.positions import Position
from fieldcam.types.results import AnalysisResult, ReasonCode, Status


@dataclass(frozen=True, slots=True, order=True)
class FruitletRef:
    """A reference to one fruitlet in one result."""

    result: str
    fruitlet: int
    """The `Detection.id` in that result."""


FruitletNumbers = Mapping[FruitletRef, int]
"""The number that identifies each tracked fruitlet of a cluster on all screens and reports."""


@dataclass(frozen=True, slots=True)
class FruitletSummary:
    """A fruitlet of a result, with corrections and marks applied."""

    id: int
    in_target: bool
    living: bool
    """Whether it is neither fallen nor marked as not a fruitlet."""
    diameter_mm: float | None
    marks: tuple[MarkKind, ...]
    sd_mm: float | None = None
    """The standard deviation of the diameter, or None if it is unknown."""
    number: int | None = None
    """The fruitlet's number in its cluster, or None if it is not tracked or not looked up yet."""


@dataclass(frozen=True, slots=True)
class ResultSummary:
    """The latest result of a capture, without masks, point clouds and disparity."""

    id: EntryId
    status: Status
    reasons: tuple[ReasonCode, ...]
    tag_read: int | None
    living: int
    """The number of living fruitlets in the target cluster, including those added by hand."""
    fruitlets: tuple[FruitletSummary, ...]
    software_version: str
    by_hand_mm: tuple[float | None, ...] = ()
    """The diameters of fruitlets added by hand, with None for those that were only counted."""

    @property
    def target(self) -> tuple[FruitletSummary, ...]:
        """The fruitlets of the tagged cluster by number, followed by those that have none."""
        found = (fruitlet for fruitlet in self.fruitlets if fruitlet.in_target)
        return tuple(sorted(found, key=lambda each: (each.number is None, each.number or 0)))


@dataclass(frozen=True, slots=True)
class CaptureRecord:
    """One stored capture of a cluster."""

    id: EntryId
    visit: EntryId | None
    day: date | None
    taken_at: datetime
    tag_id: int | None
    """The effective tag: the corrected one if there is one, otherwise the detected or expected one.
    """
    tag_expected: int | None
    view: int
    retake_of: EntryId | None
    action: Action | None
    answer: Answer | None
    left_file: str
    right_file: str
    pixel_format: PixelFormat
    result: ResultSummary | None
    failure: str
    """The error message of the last analysis, or empty if it did not fail."""
    corrected: bool
    """Whether the operator corrected the tag."""
    notes: tuple[str, ...]
    simulated: bool = False
    position: Position | None = None
    """The GPS position, or None if it is unknown."""
    calibration: str | None = None
    """The name of the capture's own calibration file, if it has one."""

    def with_numbers(self, numbers: FruitletNumbers) -> Self:
        """Return the record with its fruitlets' numbers, and with the scan's choice of cluster.

        A scan sees more than one photo does, so its list decides which detections count.
        """
        result = self.result
        if result is None or all(ref.result != result.id for ref in numbers):
            return self
        fruitlets = []
        for each in result.fruitlets:
            number = numbers.get(FruitletRef(result.id, each.id))
            is_listed = number is not None or (each.in_target and not each.living)
            fruitlets.append(replace(each, number=number, in_target=is_listed))
        living = sum(each.in_target and each.living for each in fruitlets) + len(result.by_hand_mm)
        return replace(self, result=replace(result, fruitlets=tuple(fruitlets), living=living))

    def get_number(self, fruitlet: int) -> int | None:
        """Return the number of the fruitlet with this ID, or None if it has none."""
        fruitlets = () if self.result is None else self.result.fruitlets
        return next((each.number for each in fruitlets if each.id == fruitlet), None)


@dataclass(frozen=True, slots=True, eq=False)
class ReviewedCapture:
    """An accepted capture with its full result and all annotations applied."""

    record: CaptureRecord
    result: AnalysisResult
    """The result without struck-out fruitlets and with the target that the operator selected."""
    names: Mapping[int, str]
    """The fruit names by fruitlet ID."""

    @property
    def name(self) -> str:
        """A stable file name stem made of the date, tag, view and capture ID."""
        record = self.record
        return f"{record.day}_{record.tag_id}_{record.view}_{record.id[:8]}"

    @property
    def region(self) -> Region:
        """The part of the left image that was searched for fruitlets."""
        window, camera = self.result.window, self.result.calibration
        return Region.whole(*camera.size_px) if window is None else window.region


@dataclass(frozen=True, slots=True)
class ActiveAnnotation:
    """An operator's annotation of a cluster that has not been revoked."""

    at: datetime
    """The time of the annotation, in the time zone where it was made."""
    who: str
    """The operator's name, or empty if nobody was signed in."""
    why: str
    capture: EntryId | None
    """The annotated capture, or None if the annotation is about the cluster on that visit."""
    text: str
    kind: str = ""
    """The row kind, such as decision or note."""
    day: date | None = None
    """The date of the annotated capture, visit or measurement."""
    other_capture: EntryId | None = None
    """The second capture of a match."""


@dataclass(frozen=True, slots=True)
class MatchAnnotation:
    """A manual match of fruitlet `one` to fruitlet `other`, or to nothing."""

    one: FruitletRef
    other: FruitletRef | None
    not_in: str | None = None
    """The ID of the result that lacks the fruitlet, if `other` is None."""


@dataclass(frozen=True, slots=True)
class LastCamera:
    """The stereo camera that took the latest capture."""

    left_serial: str
    right_serial: str
    taken_at: datetime
