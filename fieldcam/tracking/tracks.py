"""The inputs and outputs of tracking: a cluster's views and corrections, and its tracks.

This module does not load SciPy, so the app can import it at startup.
"""

import math
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import date
from enum import StrEnum
from itertools import takewhile
from typing import Protocol

import numpy as np
import numpy.typing as npt

from fieldcam.types import (
    AnalysisResult,
    Answer,
    BlockRecord,
    CaliperVisit,
    Detection,
    Flag,
    FruitletNumbers,
    FruitletRecord,
    FruitletRef,
    MatchAnnotation,
    Presence,
    Sighting,
    SizeSource,
)

F64 = npt.NDArray[np.float64]
VIEW_CORRELATION = 0.3
"""The correlation between the size errors of one fruitlet in two views of a visit."""
OUTVOTED_SD = 3.0
"""Among three or more views, a size this many standard deviations from the median is dropped."""
AGREEMENT, DISAGREEMENT = 0.015, 0.055
"""If most sizes are within the first fraction of the median, one beyond the second is dropped too.

A frame that is torn by 3 or 4 px changes a size by about 7%, which its ± does not show.
"""


class Sized(Protocol):
    """A fruitlet's size in one view."""

    @property
    def diameter_mm(self) -> float | None:
        """The diameter, or None if the fruitlet was not sized."""

    @property
    def sd_mm(self) -> float | None:
        """The standard deviation of the diameter, or None if it is unknown."""


class SizeRule(StrEnum):
    """The rule for a fruitlet's size if several views of a visit show it."""

    MEAN = "mean"
    """The inverse-variance weighted mean."""
    LARGER = "larger"
    """The largest size, as in the paper."""


def combine_views(views: Iterable[Sized], rule: SizeRule = SizeRule.MEAN) -> Sighting:
    """Combine a fruitlet's sizes in one visit's views. Without any, it counts as seen.

    The mean's standard deviation allows for the error that the views share, and grows if they
    disagree by more than their own standard deviations explain.
    """
    sized = [(each.diameter_mm, each.sd_mm) for each in views if each.diameter_mm is not None]
    if not sized:
        return Sighting(Presence.SEEN)
    if rule is SizeRule.LARGER or len(sized) == 1:
        diameter_mm, sd_mm = max(sized, key=lambda each: each[0])
        return Sighting(Presence.SIZED, diameter_mm, sd_mm=sd_mm)
    sizes, sds = np.array([(size, sd or math.nan) for size, sd in sized]).T
    if np.isnan(sds).any():  # Early versions stated no standard deviation.
        return Sighting(Presence.SIZED, float(sizes.mean()))
    off = np.abs(sizes - (median_mm := np.median(sizes)))
    agree = off <= OUTVOTED_SD * np.hypot(sds, np.median(sds))
    if 2 * (off <= AGREEMENT * median_mm).sum() > len(sizes):
        agree &= off <= DISAGREEMENT * median_mm
    if 2 * agree.sum() > len(sizes):
        sizes, sds = sizes[agree], sds[agree]
    weights = sds**-2 / (sds**-2).sum()
    mean_mm = float(weights @ sizes)
    own, shared = 1 / (sds**-2).sum(), (weights @ sds) ** 2
    scatter = (((sizes - mean_mm) / sds) ** 2).sum() / (len(sizes) - 1)
    variance = own * max(1 - VIEW_CORRELATION, scatter) + VIEW_CORRELATION * shared
    return Sighting(Presence.SIZED, mean_mm, sd_mm=math.sqrt(variance))


class Association(StrEnum):
    """The method for matching a cluster's fruitlets between views and visits."""

    GEOMETRY = "geometry"
    PAPER = "paper"
    SIZE_ORDER = "size-order"

    @property
    def size_rule(self) -> SizeRule:
        """The method's default rule for combining a fruitlet's sizes."""
        return SizeRule.LARGER if self is Association.PAPER else SizeRule.MEAN


@dataclass(frozen=True, slots=True, eq=False)
class View:
    """One analyzed stereo pair of a cluster, with the operator's corrections."""

    id: str
    """The result's ID in the store."""
    result: AnalysisResult
    struck_out: frozenset[int] = frozenset()
    """The detections that the operator marked as not fruitlets."""
    fallen: frozenset[int] = frozenset()
    """The fruitlets that the operator saw fall after the capture."""
    cluster: int | None = None
    """The target cluster (`Detection.cluster`), if the operator corrected it."""
    is_kept: bool = False
    """Whether it belongs to a finished scan, so that it counts whatever its verdict."""

    @property
    def fruitlets(self) -> list[Detection]:
        """All detections except those that were struck out."""
        return [each for each in self.result.fruitlets if each.id not in self.struck_out]

    @property
    def target(self) -> list[Detection]:
        """The detections that this view alone would assign to the cluster."""
        if self.cluster is None:
            return [each for each in self.fruitlets if each.in_target]
        return [f for f in self.fruitlets if f.cluster == self.cluster or Flag.MANUAL in f.flags]


@dataclass(frozen=True, slots=True)
class AddedFruitlet:
    """A fruitlet that the operator saw on the tree, although no view showed it."""

    after: str | None = None
    """The ID of the last view at that time, or None if the scan was over."""
    diameter_mm: float | None = None
    """The diameter, if it was measured by hand."""


@dataclass(frozen=True, slots=True, eq=False)
class ClusterVisit:
    """The scan of a cluster on one visit, and what the operator said about it."""

    day: date
    views: tuple[View, ...]
    answers: Mapping[FruitletRef | int, Answer] = field(default_factory=dict)
    """By any detection of the fruitlet, or by its number if it was never photographed."""
    added: tuple[AddedFruitlet, ...] = ()
    counts: Mapping[Answer, int] = field(default_factory=dict)
    """How many fruitlets were marked as fallen or hidden, in data of version 0.3.0 or earlier."""


@dataclass(frozen=True, slots=True)
class Label:
    """The stored number of a detection."""

    ref: FruitletRef
    series: str
    """Identifies the numbering. Two crews who each begin a cluster use different ones."""
    number: int


@dataclass(frozen=True, slots=True, eq=False)
class ClusterRecords:
    """Everything that is known about one cluster. Each sequence is ordered oldest first."""

    visits: tuple[ClusterVisit, ...]
    matches: tuple[MatchAnnotation, ...] = ()
    """The operator's matches."""
    labels: tuple[Label, ...] = ()
    pinned: tuple[tuple[FruitletRef, int], ...] = ()
    """The numbers that the operator gave to detections, which override the labels."""
    calipers: tuple[CaliperVisit, ...] = ()
    """The days on which the whole cluster was measured with calipers."""


@dataclass(frozen=True, slots=True)
class TrackedVisit:
    """One fruitlet on one visit."""

    sighting: Sighting
    refs: tuple[FruitletRef, ...] = ()
    """The fruitlet in each of the visit's views that shows it."""
    by_hand: bool = False
    """Whether the operator made or confirmed the match."""
    source: SizeSource = SizeSource.CAMERA
    fall_probability: float = 0.0
    """The probability that it has fallen, judging by the views alone."""
    answer: Answer | None = None

    @property
    def is_present(self) -> bool:
        """Whether the fruitlet was seen on the tree."""
        return self.sighting.presence in (Presence.SIZED, Presence.SEEN)


@dataclass(frozen=True, slots=True)
class Track:
    """One fruitlet of a cluster, tracked across visits."""

    number: int
    """The fruitlet's name on all screens and reports. See `fieldcam.tracking.numbering`."""
    visits: dict[date, TrackedVisit]
    """An entry for every visit of the cluster since the fruitlet first appeared, in date order."""

    @property
    def refs(self) -> list[FruitletRef]:
        """All of its detections, oldest first."""
        return [ref for visit in self.visits.values() for ref in visit.refs]


def get_numbers(tracks: Iterable[Track]) -> FruitletNumbers:
    """Return the number of each detection that belongs to a track."""
    return {ref: track.number for track in tracks for ref in track.refs}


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
        for track in _join_lost_and_new(cluster.tracks):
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


def _join_lost_and_new(tracks: Sequence[Track]) -> Iterator[Track]:
    """Count a fruitlet that was lost for good, and one that was new on that visit, only once.

    They may be the same one, and counting both would inflate the crop load. The joined track has
    the new one's number, which is the one on today's list, and an uncertain match on that visit.
    """
    lost: dict[date, list[Track]] = {}
    for track in tracks:
        entries = list(track.visits.items())
        missed = list(takewhile(lambda entry: not entry[1].is_present, reversed(entries)))
        if missed and all(each.sighting.presence is Presence.NOT_SEEN for _, each in missed):
            lost.setdefault(missed[-1][0], []).append(track)
    joined: dict[int, Track] = {track.number: track for track in tracks}
    for new in sorted(tracks, key=lambda track: min(track.visits)):
        day, first = next(iter(new.visits.items()))
        if first.is_present and lost.get(day):
            earlier = joined.pop(lost[day].pop(0).number)
            uncertain = replace(first, sighting=replace(first.sighting, confidence=0.0))
            joined[new.number] = Track(new.number, earlier.visits | new.visits | {day: uncertain})
    return iter(joined.values())
