"""The inputs and outputs of tracking: a cluster's views, 3D fruitlets and tracks."""

from dataclasses import dataclass
from datetime import date
from enum import StrEnum

from fieldcam.growth.size_rule import SizeRule
from fieldcam.values import AnalysisResult, FruitletRef, Points, Sighting


class Association(StrEnum):
    """The method for matching a cluster's fruitlets between captures."""

    GEOMETRY = "geometry"
    PAPER = "paper"
    SIZE_ORDER = "size-order"

    @property
    def size_rule(self) -> SizeRule:
        """The method's default rule for choosing among a fruitlet's sizes."""
        return SizeRule.LARGER if self is Association.PAPER else SizeRule.BETTER_KNOWN


@dataclass(frozen=True, slots=True, eq=False)
class SeenFruitlet:
    """One fruitlet of the target cluster in one capture."""

    ref: FruitletRef
    diameter_mm: float | None
    sd_mm: float | None
    """The standard deviation of the diameter, or None if it is unknown."""
    center_mm: tuple[float, float, float]
    """The fruitlet's center in the camera frame of its capture."""
    cloud_mm: Points


@dataclass(frozen=True, slots=True, eq=False)
class View:
    """One capture of a cluster, with its result and the operator's corrections."""

    id: str
    """The result's ID in the store."""
    result: AnalysisResult
    struck_out: frozenset[int] = frozenset()
    """The detections that the operator marked as not fruitlets."""
    fallen: frozenset[int] = frozenset()
    """The fruitlets that the operator saw fall after the capture."""
    cluster: int | None = None
    """The target cluster (`Fruitlet.cluster`), if the operator corrected it."""


@dataclass(frozen=True, slots=True, eq=False)
class ClusterVisit:
    """All captures of a cluster on one visit, and the operator's marks."""

    day: date
    views: tuple[View, ...]
    fallen: int = 0
    """The number of fruitlets marked as fallen since the previous visit."""
    hidden: int = 0
    """The number of fruitlets marked as present but hidden."""
    marked_fallen: frozenset[FruitletRef] = frozenset()
    """The specific fruitlets marked as fallen, as references into earlier results."""
    marked_hidden: frozenset[FruitletRef] = frozenset()


@dataclass(frozen=True, slots=True)
class TrackedVisit:
    """One fruitlet on one visit."""

    sighting: Sighting
    refs: tuple[FruitletRef, ...]
    """The fruitlet in each of the visit's captures that shows it."""
    by_hand: bool = False
    """Whether the operator made or confirmed the match."""


@dataclass(frozen=True, slots=True)
class Track:
    """One fruitlet of a cluster, tracked across visits."""

    number: int
    """1, 2, ... in order of first appearance, and then by decreasing size."""
    visits: dict[date, TrackedVisit]
    """An entry for every visit of the cluster since the fruitlet first appeared."""
