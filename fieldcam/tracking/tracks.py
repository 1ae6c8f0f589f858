"""The inputs and outputs of tracking: a cluster's scans, its tracks, and a block's record.

This module does not load SciPy, so the app can import it at startup.
"""

import math
from collections import Counter
from collections.abc import Hashable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from datetime import date
from enum import StrEnum
from operator import attrgetter
from typing import Protocol, Self

import numpy as np
import numpy.typing as npt

from fieldcam.growth.visits import is_same_visit
from fieldcam.types import (
    AnalysisResult,
    Answer,
    BlockRecord,
    Detection,
    DetectionRef,
    Flag,
    FruitletRecord,
    Presence,
    Sighting,
    SizeSource,
)
from fieldcam.types.fruitlet_lists import Disagreement, FruitletList, ScanOutcome
from fieldcam.types.pass_results import FittedView
from fieldcam.types.results import find_detection
from fieldcam.types.stored_lists import (
    UNTOUCHED,
    Confirmation,
    Outline,
    PixelRef,
    Pixels,
    StoredList,
    StoredRow,
)
from fieldcam.types.warps import PixelWarp

F64 = npt.NDArray[np.float64]
FIRST_OUTLINE_ID = 1000
"""The ID of the first fruit that the operator outlined. A result has far fewer detections."""
VIEW_CORRELATION = 0.3
"""The correlation between the size errors of one fruitlet in two views of a visit."""
LONE_SIZE_SD_FACTOR = 1.7
"""How much less certain a size is if the visit's other views did not size its fruitlet.

Its outline is then often wrong as a whole. This is the likeliest factor on 42 rendered sizes.
"""
AGREEING_SD = 2.5
"""Two sizes agree if they differ by at most this many standard deviations."""
AGREEMENT, DISAGREEMENT = 0.015, 0.055
"""If most sizes are within the first fraction of the median, one beyond the second is dropped.

A frame that is torn by 3 or 4 px changes a size by about 7%, which its sd does not show.
"""


class SizeEstimate(Hashable, Protocol):
    """A fruitlet's size in one view."""

    @property
    def diameter_mm(self) -> float | None:
        """The diameter, or None if the fruitlet was not sized."""

    @property
    def sd_mm(self) -> float | None:
        """The standard deviation of the diameter, or None if it is unknown."""


class SizeRule(StrEnum):
    """How to combine a fruitlet's diameters from several views: weighted mean or maximum."""

    MEAN = "mean"
    """The inverse-variance weighted mean."""
    LARGER = "larger"
    """The largest size, as in the paper."""


def combine_views(
    views: Iterable[SizeEstimate], rule: SizeRule = SizeRule.MEAN, missed_count: int = 0
) -> Sighting:
    """Combine a fruitlet's sizes in one visit's views into one sighting.

    If no view has a size, the fruitlet counts as seen. `rule` chooses the largest size, or the
    inverse-variance weighted mean without outliers. The mean's standard deviation allows for the
    error that the views share, and grows if they disagree by more than their own errors explain.
    `missed_count` is the number of further views that did not detect the fruitlet.
    """
    views = list(views)
    sized = [size for size in views if size.diameter_mm is not None]
    if not sized:
        return Sighting(Presence.SEEN)
    if rule is SizeRule.LARGER or len(sized) == 1:
        largest = max(sized, key=attrgetter("diameter_mm"))
        factor = LONE_SIZE_SD_FACTOR if len(sized) == 1 < len(views) + missed_count else 1.0
        sd_mm = largest.sd_mm and factor * largest.sd_mm
        return Sighting(Presence.SIZED, largest.diameter_mm, sd_mm=sd_mm)
    sizes, sds = np.array([(size.diameter_mm, size.sd_mm or math.nan) for size in sized]).T
    if np.isnan(sds).any():  # The paper's method states no standard deviation.
        return Sighting(Presence.SIZED, float(sizes.mean()))
    is_inlier = _find_inliers(sizes, sds)
    precisions = np.where(is_inlier, sds**-2, 0.0)
    weights = precisions / precisions.sum()
    mean_mm = float(weights @ sizes)

    # Unless most sizes are inliers, the outliers may be the right ones, so they add to the error.
    # Ignoring a larger one takes a lead of two, because occlusion makes sizes too small.
    lead = 2 * is_inlier.sum() - len(sizes)
    is_counted = is_inlier | (lead <= np.where(sizes > mean_mm, 1, 0))
    residuals = (sizes - mean_mm) / sds
    reduced_chi_square = (residuals[is_counted] ** 2).sum() / (is_counted.sum() - 1)
    independent_mm2 = max(1 - VIEW_CORRELATION, reduced_chi_square) / precisions.sum()
    shared_mm2 = VIEW_CORRELATION * (weights @ sds) ** 2
    return Sighting(Presence.SIZED, mean_mm, sd_mm=math.sqrt(independent_mm2 + shared_mm2))


def _find_inliers(sizes_mm: F64, sds_mm: F64) -> npt.NDArray[np.bool_]:
    """Return an (N,) mask of the sizes of one fruitlet that are not outliers.

    If most sizes are close to the median, only those far from it are outliers. Otherwise, the sizes
    vote for each other, and those that agree with the winner, within their `sds_mm`, are inliers.
    """
    deviations = np.abs(sizes_mm / np.median(sizes_mm) - 1)
    has_majority = 2 * (deviations <= AGREEMENT).sum() > len(sizes_mm)
    if has_majority:
        return np.asarray(deviations <= DISAGREEMENT)
    # Entry (i, j) is by how many standard deviations size i exceeds size j.
    excess_sd = np.subtract.outer(sizes_mm, sizes_mm) / np.hypot.outer(sds_mm, sds_mm)
    agrees = np.abs(excess_sd) <= AGREEING_SD
    # A tie goes to the larger size, because occlusion makes a fruitlet look smaller.
    best = np.lexsort((-sds_mm, sizes_mm, agrees.sum(axis=1)))[-1]
    return np.asarray(agrees[best])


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
    """One analyzed view of a cluster, with the operator's corrections."""

    id: str
    """The capture's ID."""
    result: AnalysisResult
    struck_out: frozenset[int] = frozenset()
    """The detections that the operator removed from the list."""
    warp: PixelWarp = field(default_factory=PixelWarp)
    """The map from the pixels that the journal names to those of `result`."""
    correction: str | None = None
    """The corrected calibration of `result`, as in `SavedCapture`."""
    remeasured: Mapping[str, Detection] = field(default_factory=dict)
    """By `Outline.key`, the outlines of other calibrations as this one measures them."""
    part: FittedView | None = None
    """For a phone's view, the result of its whole pass, of which `result` shows one frame."""
    circled: frozenset[int] = frozenset()
    """The outlines that are circles which the operator fitted to a fruit's edges."""
    original: View | None = None
    """The view without the operator's corrections, if it has any."""
    analysis: str = ""
    """What tells this result from others of the capture, such as the name of its file."""

    @classmethod
    def from_part(cls, key: str, part: FittedView) -> Self:
        """Return one view of a phone's pass, under the ID `key`."""
        return cls(key, part.whole.view_results[part.view], part=part)

    @property
    def is_followed(self) -> bool:
        """Whether the preview kept this cluster in sight from reading its tag until this view."""
        return self.result.expectation.is_followed

    @property
    def fruitlets(self) -> list[Detection]:
        """All detections except those that were struck out."""
        return [
            fruitlet for fruitlet in self.result.fruitlets if fruitlet.id not in self.struck_out
        ]

    @property
    def target(self) -> list[Detection]:
        """The detections that this view alone would assign to the tagged cluster."""
        return [fruitlet for fruitlet in self.fruitlets if fruitlet.in_target]

    @property
    def unaided(self) -> View:
        """The view as the analysis gave it."""
        return self.original or self

    def with_list(self, stored: StoredList) -> View:
        """Return the view with the outlines and the removals of a list, and of no other."""
        view = self.with_outlines(stored.outlines)
        removed = set(find_refs([view], stored.removed_pixels))
        if not removed:
            return view
        for row in stored.rows:
            removed.difference_update(find_refs([view], row.pixels))
        struck_out = frozenset(ref.detection for ref in removed)
        return replace(view, struck_out=struck_out, original=self.unaided)

    def with_outlines(self, outlines: Iterable[Outline]) -> View:
        """Return the unaided view with its outlines, each in place of its fruit's detection."""
        view = self.unaided
        for outline in outlines:
            if outline.capture != self.id:
                continue
            detection = self.find_measured(outline) or _move_without_size(outline, self.warp)
            detection = replace(detection, id=outline.detection.id)
            others = view.result.fruitlets
            kept = [
                other for other in others if not is_replaced(other, detection, outline.is_circle)
            ]
            result = replace(view.result, fruitlets=(*kept, detection))
            circled = view.circled | {detection.id} if outline.is_circle else view.circled
            view = replace(view, result=result, circled=circled, original=self.unaided)
        return view

    def find_measured(self, outline: Outline) -> Detection | None:
        """Return an outlined fruit as this view's calibration measures it, if it has done so."""
        if outline.correction == self.correction:
            return outline.detection
        return self.remeasured.get(outline.key)


def _move_without_size(outline: Outline, warp: PixelWarp) -> Detection:
    """Return a fruit that was outlined under another calibration, moved to its current pixels.

    Its size and depth came from that calibration, so they are removed. `outline.warp` is inverted
    to get the original pixel, and `warp` leads from there to the current one.
    """
    old = outline.detection
    x, y = warp.apply(outline.warp.invert(old.center_px))
    dx, dy = round(x - old.center_px[0]), round(y - old.center_px[1])
    x0, y0, x1, y1 = old.box_px
    return replace(
        old.strip_depth(),
        in_target=True,
        flags=(Flag.MANUAL, Flag.NO_DEPTH),
        center_px=(x, y),
        box_px=(x0 + dx, y0 + dy, x1 + dx, y1 + dy),
        mask=replace(old.mask, x0=old.mask.x0 + dx, y0=old.mask.y0 + dy),
        outline=None,
        spur=None,
    )


def find_refs(views: Iterable[View], pixels: Iterable[PixelRef]) -> list[DetectionRef]:
    """Return the detection at each stored pixel, except where none of some views has any."""
    by_id = {view.id: view for view in views}
    refs = []
    for view_id, at_px in pixels:
        view = by_id.get(view_id)
        if view and (detection := find_detection(view.result.fruitlets, view.warp.apply(at_px))):
            refs.append(DetectionRef(view_id, detection.id))
    return refs


def locate_refs(views: Iterable[View], refs: Iterable[DetectionRef]) -> Pixels:
    """Return the pixels under which a statement names some detections of these views."""
    by_id = {view.id: view for view in views}
    pixels = []
    for ref in refs:
        view = by_id[ref.view]
        detection = next(fruit for fruit in view.result.fruitlets if fruit.id == ref.detection)
        x, y = view.warp.invert(detection.center_px)
        pixels.append((view.id, (round(x), round(y))))
    return tuple(pixels)


def is_replaced(detection: Detection, outline: Detection, is_span: bool) -> bool:
    """Return whether the operator's outline takes the place of a detection.

    It does if both show the same fruit, judging by their centers. An outline whose edges the
    operator marked (a span) also replaces any detection whose mask covers its center.
    """
    is_same_fruit = find_detection([outline], detection.center_px) is not None
    return is_same_fruit or (is_span and detection.mask.covers(outline.center_px))


@dataclass(frozen=True, slots=True, eq=False)
class SheetEntry:
    """One fruitlet's line on a caliper sheet, with either its size or the reason for none."""

    number: int
    earlier: Pixels = ()
    """Its detections on the earlier visits that the sheet showed. Else the number names it."""
    diameter_mm: float | None = None
    answer: Answer | None = None


@dataclass(frozen=True, slots=True, eq=False)
class ScanInput:
    """One scan of a cluster as the tracker takes it: views with their list, or a caliper sheet."""

    day: date
    views: tuple[View, ...]
    stored: StoredList = UNTOUCHED
    """Its list so far, which the tracker completes."""
    entries: tuple[SheetEntry, ...] = ()
    """One for each number. A scan with views has none."""
    is_sheet: bool = False
    """Whether the entries are a finished caliper sheet."""
    disagreement: Disagreement | None = None
    """One that only the journal knows of."""
    is_ready: bool = True
    """False while it awaits the rest of a pass's results, or a person's answer to a warning."""
    is_called_bare: bool = False
    """Whether a person said that the cluster has no fruit, before any of these views."""
    has_counted_fruit: bool = False
    """Whether a person counted any fruitlet on the tree."""
    interrupted_views: frozenset[str] = frozenset()
    """The IDs of the views from incomplete passes, which alone cannot measure the cluster."""
    contradicting_views: int = 0
    """The number of later views that were left out, because they show other fruit."""

    def with_list(self, stored: StoredList) -> Self:
        """Return the scan with another list, whose outlines and removals its views show."""
        views = tuple(view.with_list(stored) for view in self.views)
        return replace(self, views=views, stored=stored)

    @property
    def is_touched(self) -> bool:
        """Whether a person has edited its list."""
        return bool(self.stored.views)

    @property
    def is_bare(self) -> bool:
        """Whether a person said that the cluster has no fruit, and has accepted none since."""
        return self.stored.is_bare or (self.is_called_bare and not self.stored.accepts_gain)

    @property
    def is_complete(self) -> bool:
        """Whether a person said that the cluster has no fruit beyond that on the list."""
        return self.is_bare or self.stored.confirmation is Confirmation.COMPLETE

    @property
    def source(self) -> SizeSource:
        """The instrument that measured the cluster."""
        if self.is_sheet or self.entries:
            return SizeSource.CALIPERS
        sources = {view.result.source for view in self.views}
        return SizeSource.PHONE if sources == {SizeSource.PHONE} else SizeSource.CAMERA


@dataclass(frozen=True, slots=True, eq=False)
class Track:
    """One fruitlet of a cluster, with its row on each list since it first appeared."""

    number: int
    """The fruitlet's name on all screens and reports."""
    visits: dict[date, StoredRow] = field(default_factory=dict)
    """In date order."""

    @property
    def refs(self) -> list[DetectionRef]:
        """All of its detections, oldest first."""
        return [ref for row in self.visits.values() for ref in row.refs]

    @property
    def last(self) -> StoredRow | None:
        """Its latest row, or None if it is new."""
        return next(reversed(self.visits.values()), None)


def build_block_record(
    name: str, clusters: Mapping[int, Mapping[date, FruitletList]]
) -> BlockRecord:
    """Convert each tag's fruitlet lists by day to the input of the growth model.

    Unknown scans are left out. The block's source is the instrument that measured most clusters.
    """
    fruitlets = []
    sources: Counter[SizeSource] = Counter()
    visited: dict[date, set[int]] = {}
    unaided = {}
    empty_scans = set()
    for tag_id, all_lists in clusters.items():
        lists = {
            day: fruitlet_list
            for day, fruitlet_list in all_lists.items()
            if fruitlet_list.outcome is not ScanOutcome.UNKNOWN
        }
        for day, fruitlet_list in all_lists.items():
            if fruitlet_list.may_be_bare and not _is_explained(day, lists):
                empty_scans.add((tag_id, day))
        for day, fruitlet_list in lists.items():
            unaided[tag_id, day] = fruitlet_list.unaided
            sources[fruitlet_list.source] += fruitlet_list.outcome is ScanOutcome.MEASURED
            visited.setdefault(day, set()).add(tag_id)
        for number, sightings in sorted(_collect_sightings(lists).items()):
            fruitlets.append(FruitletRecord(tag_id, str(number), sightings))
    days = sorted(visited)
    main_source = max(SizeSource, key=lambda source: sources[source])
    return BlockRecord(
        name,
        main_source,
        tuple(days),
        {day: frozenset(visited[day]) for day in days},
        tuple(fruitlets),
        unaided=unaided,
        empty_scans=frozenset(empty_scans),
    )


def _is_explained(day: date, known: Mapping[date, FruitletList]) -> bool:
    """Return whether another scan of a cluster resolves its scan of `day`, which may be bare.

    Another scan of the same visit or of a later one normally does. If that only finds the cluster
    bare, an unknown first scan still decides whether the cluster is part of the sample.
    """
    for known_on, fruitlet_list in known.items():
        is_settled_later = known_on > day and (fruitlet_list.present > 0 or min(known) < day)
        if is_same_visit(known_on, day) or is_settled_later:
            return True
    return False


def _collect_sightings(lists: Mapping[date, FruitletList]) -> dict[int, dict[date, Sighting]]:
    """Return a cluster's sightings by fruitlet number and day.

    If a lost fruitlet is taken to be a new one (`found_as`), their sightings are joined under the
    new number, so that it counts once. The match gets zero confidence, so it gives no growth rate.
    """
    if not lists:
        return {}
    sightings: dict[int, dict[date, Sighting]] = {}
    for day, fruitlet_list in lists.items():
        for row in fruitlet_list.fruitlets:
            sighting = replace(row.sighting, source=row.source or fruitlet_list.source)
            sightings.setdefault(row.number, {})[day] = sighting
    last_rows = lists[max(lists)].fruitlets
    # A fruitlet that was found again may have been lost again, so the earliest come first.
    for lost in sorted(last_rows, key=lambda row: min(sightings[row.number])):
        if lost.found_as is not None:
            new_sightings = sightings[lost.found_as]
            found_on = min(new_sightings)
            new_sightings[found_on] = replace(new_sightings[found_on], confidence=0.0)
            sightings[lost.found_as] = sightings.pop(lost.number) | new_sightings
    return sightings
