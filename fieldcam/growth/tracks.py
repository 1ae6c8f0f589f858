"""The inputs and outputs of tracking: a cluster's views, 3D fruitlets and tracks."""

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import date
from enum import StrEnum
from typing import Protocol, TypeVar

import numpy as np
import numpy.typing as npt

from fieldcam.types import (
    AnalysisResult,
    BlockRecord,
    Calibration,
    Flag,
    Fruitlet,
    FruitletRecord,
    FruitletRef,
    Points,
    Presence,
    Sighting,
    SizeSource,
)

F64 = npt.NDArray[np.float64]
SURFACE_FRACTION = 0.7
"""Half of a sphere's visible surface lies more than this fraction of its radius before its center.
"""
UNSIZED_RADIUS_MM = 4.0
"""The radius assumed for an unsized fruitlet, which is typical of a first visit."""


class Sized(Protocol):
    """A fruitlet's size in one capture."""

    @property
    def diameter_mm(self) -> float | None:
        """The diameter, or None if the fruitlet was not sized."""

    @property
    def sd_mm(self) -> float | None:
        """The standard deviation of the diameter, or None if it is unknown."""


AnySized = TypeVar("AnySized", bound=Sized)


class SizeRule(StrEnum):
    """The rule for choosing a size if several captures of a visit show a fruitlet."""

    BETTER_KNOWN = "better-known"
    """The size with the smallest standard deviation, or the largest if none has one."""
    LARGER = "larger"
    """The largest size, as in the paper."""

    def choose(self, views: Iterable[AnySized]) -> AnySized | None:
        """Return the measurement whose size this rule prefers, or None if none has a size."""
        sized = (view for view in views if view.diameter_mm is not None)
        return min(sized, key=self._sort_key, default=None)

    def _sort_key(self, view: Sized) -> tuple[float, float]:
        """Rank a view: lowest standard deviation first if the rule uses it, then largest."""
        by_sd = self is SizeRule.BETTER_KNOWN and view.sd_mm is not None
        return (view.sd_mm or 0.0) if by_sd else math.inf, -(view.diameter_mm or 0.0)


def combine_views(views: Iterable[Sized], rule: SizeRule) -> Sighting:
    """Combine a fruitlet's measurements from one visit's captures into one sighting.

    `rule` picks the size to use. If none has a size, the fruitlet counts as seen but unsized.
    """
    chosen = rule.choose(views)
    if chosen is None:
        return Sighting(Presence.SEEN)
    return Sighting(Presence.SIZED, chosen.diameter_mm, sd_mm=chosen.sd_mm)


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
    is_manual: bool = False
    """Whether the operator pointed at it."""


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
    source: SizeSource = SizeSource.CAMERA


@dataclass(frozen=True, slots=True)
class Track:
    """One fruitlet of a cluster, tracked across visits."""

    number: int
    """The fruitlet's name on all screens and reports. See `fieldcam.growth.numbering`."""
    visits: dict[date, TrackedVisit]
    """An entry for every visit of the cluster since the fruitlet first appeared."""


@dataclass(frozen=True, slots=True, eq=False)
class ClusterPoints:
    """The target cluster of one capture as 3D points."""

    seen: tuple[SeenFruitlet, ...]
    tag_mm: F64 | None
    """The tag's (3,) center in the camera frame, or None if it was not measured."""
    tag_rotation: F64 | None
    """The (3, 3) rotation from the tag frame to the camera frame."""

    @property
    def centers_mm(self) -> F64:
        """The (N, 3) fruitlet centers."""
        return np.array([s.center_mm for s in self.seen], np.float64).reshape(-1, 3)

    @property
    def diameters_mm(self) -> F64:
        """The (N,) diameters, with NaN for unsized fruitlets."""
        return _or_nan([s.diameter_mm for s in self.seen])

    @property
    def sds_mm(self) -> F64:
        """The (N,) standard deviations of the diameters, with NaN if unknown."""
        return _or_nan([s.sd_mm for s in self.seen])


def _or_nan(values: Sequence[float | None]) -> F64:
    return np.array([np.nan if value is None else value for value in values], np.float64)


def extract_points(view: View) -> ClusterPoints:
    """Return the 3D centers and sizes of the tagged cluster's fruitlets in one capture.

    The operator's corrections are applied, and fruitlets without a depth are omitted. The tag's
    pose is included if known.
    """
    result = view.result
    seen = tuple(
        _make_seen_fruitlet(view.id, f, result.calibration) for f in select_target_fruitlets(view)
    )
    tag = result.tag
    has_position = tag is not None and tag.translation_mm is not None
    has_rotation = tag is not None and tag.rotation is not None
    return ClusterPoints(
        tuple(s for s in seen if s is not None),
        np.array(tag.translation_mm) if tag is not None and has_position else None,
        np.array(tag.rotation) if tag is not None and has_rotation else None,
    )


def select_target_fruitlets(view: View) -> Sequence[Fruitlet]:
    """Return the target cluster's detections, except those marked as not a fruitlet.

    If the operator chose another cluster as the target, that one is used. Fruitlets that the
    operator pointed at always belong to the target.
    """
    chosen = (
        view.result.target
        if view.cluster is None
        else [
            f for f in view.result.fruitlets if f.cluster == view.cluster or Flag.MANUAL in f.flags
        ]
    )
    return [f for f in chosen if f.id not in view.struck_out]


def _make_seen_fruitlet(
    result: str, fruitlet: Fruitlet, calibration: Calibration
) -> SeenFruitlet | None:
    """Return a detection with its 3D center, or None if that cannot be determined.

    `result` is the ID of the analysis result that contains it.
    """
    center = estimate_center_mm(fruitlet, calibration)
    if center is None:
        return None
    return SeenFruitlet(
        FruitletRef(result, fruitlet.id),
        fruitlet.diameter_mm,
        fruitlet.sd_mm,
        center,
        fruitlet.cloud_mm,
        Flag.MANUAL in fruitlet.flags,
    )


def estimate_center_mm(
    fruitlet: Fruitlet, calibration: Calibration
) -> tuple[float, float, float] | None:
    """Estimate a fruitlet's 3D center in the camera frame, or None if it has no depth.

    The center lies behind the visible surface, on the ray through the outline's center.
    """
    if fruitlet.range_mm is None:
        return None
    radius_mm = UNSIZED_RADIUS_MM if fruitlet.diameter_mm is None else fruitlet.diameter_mm / 2
    z = fruitlet.range_mm + SURFACE_FRACTION * radius_mm
    x = (fruitlet.center_px[0] - calibration.cx_px) / calibration.focal_px * z
    y = (fruitlet.center_px[1] - calibration.cy_px) / calibration.focal_px * z
    return x, y, z


@dataclass(frozen=True, slots=True)
class TrackedCluster:
    """A cluster with its fruitlet tracks."""

    tag_id: int
    days: tuple[date, ...]
    """The days on which the cluster was photographed, marked or measured with calipers."""
    tracks: tuple[Track, ...]


def make_tracked_cluster(
    tag_id: int, visits: Sequence[ClusterVisit], tracks: Sequence[Track]
) -> TrackedCluster:
    """Build a tracked cluster, dropping the visits' results to save memory."""
    days = {visit.day for visit in visits}.union(*(track.visits for track in tracks))
    return TrackedCluster(tag_id, tuple(sorted(days)), tuple(tracks))


def build_block_record(name: str, clusters: Iterable[TrackedCluster]) -> BlockRecord:
    """Convert tracked clusters to growth model input, naming fruitlets by their numbers.

    The block's source is the instrument that measured most of its clusters.
    """
    fruitlets: list[FruitletRecord] = []
    sources: dict[tuple[int, date], SizeSource] = {}
    for cluster in clusters:
        sources |= {(cluster.tag_id, day): SizeSource.CAMERA for day in cluster.days}
        for track in cluster.tracks:
            sources |= {(cluster.tag_id, day): each.source for day, each in track.visits.items()}
            sightings = {day: each.sighting for day, each in track.visits.items()}
            fruitlets.append(FruitletRecord(cluster.tag_id, str(track.number), sightings))
    days, counts = sorted({day for _, day in sources}), Counter(sources.values())
    source = max(SizeSource, key=counts.__getitem__)
    return BlockRecord(
        name,
        source,
        tuple(days),
        {day: frozenset(tag for tag, on in sources if on == day) for day in days},
        tuple(fruitlets),
        by_other_source=frozenset(key for key, each in sources.items() if each is not source),
    )
