"""Each fruitlet's best view on one visit and on the visit before, for checking a cluster by eye."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import date
from functools import cache
from statistics import median

from fieldcam.season.commands.state import DisplayedCapture
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.tracking.tracks import View
from fieldcam.types import (
    AnalysisResult,
    Detection,
    DetectionRef,
    Ellipse,
    EntryId,
    Presence,
    SavedCapture,
)
from fieldcam.types.fruitlet_lists import FruitletList, ListedFruitlet


@dataclass(frozen=True, slots=True)
class FruitletView:
    """The image files, outline and scale that are needed to show a fruitlet's close-up."""

    files: SavedCapture
    outline: Ellipse
    """In the pixels of the rectified left image."""
    px_per_mm: float
    """The photo's scale at the fruitlet's distance."""
    photo: DisplayedCapture | None = None
    """None while it is not in the journal."""


@dataclass(frozen=True, slots=True)
class FruitletVisit:
    """A fruitlet's list row and best view on one visit."""

    day: date
    row: ListedFruitlet
    view: FruitletView | None
    """Its best view or, if it is missing, the place where it should be, if that is known."""


@dataclass(frozen=True, slots=True)
class FruitletPair:
    """A fruitlet on a visit, and as it was last seen before."""

    before: FruitletVisit | None
    """Its last visit with a photo, or else with a caliper size. None if it had neither."""
    now: FruitletVisit


@dataclass(frozen=True, slots=True)
class VisitComparison:
    """A cluster on one visit, compared fruitlet by fruitlet with its earlier visits."""

    tag_id: int
    day: date
    listed: FruitletList
    pairs: tuple[FruitletPair, ...]
    """In the list's order, without the fruitlets that had already fallen by the visit before."""

    @property
    def day_before(self) -> date | None:
        """The latest day that a fruitlet is compared with, or None on a first visit."""
        return max((pair.before.day for pair in self.pairs if pair.before), default=None)

    @property
    def visits(self) -> list[FruitletVisit]:
        """Both sides of all pairs."""
        return [
            visit for pair in self.pairs for visit in (pair.before, pair.now) if visit is not None
        ]


def rank_view(detection: Detection) -> tuple[bool, float]:
    """Return a key that is greatest for a fruitlet's best view.

    A view that gave a size beats one that did not. Among those, the best is the least occluded,
    weighted by the detector's score, which is low for a blurred or dark fruit.
    """
    return detection.diameter_mm is not None, detection.visible_fraction * detection.score


def load_comparison(
    season: StoredSeason, tag_id: int, day: date, fruitlet_list: FruitletList
) -> VisitComparison:
    """Find the best views of the fruitlets in `fruitlet_list`, which is a cluster's list on `day`.

    This reads results but no images. It may track the cluster, so the UI thread must not call it.
    """

    @cache
    def load_photo(capture: EntryId) -> DisplayedCapture | None:
        view = season.captures.get(capture)
        return None if view is None else DisplayedCapture.load(season, view)

    lists = season.load_lists(tag_id).by_day
    earlier = {on: lists[on] for on in sorted(lists) if on < day}
    pairs = []
    for row in fruitlet_list.fruitlets:
        if not row.is_listed:
            continue
        view = _choose_view(row, load_photo)
        # The last view is not what showed that a fruitlet fell, and a leaf there would mislead.
        is_sought = row.presence is not Presence.FALLEN and row.diameter_mm is None
        if view is None and is_sought and row.expected:
            capture, outline = row.expected[-1]
            photo = load_photo(capture)
            if photo is not None and photo.result is not None:
                px_per_mm = measure_scale(photo.result, photo.target)
                view = FruitletView(photo.files, outline, px_per_mm, photo)
        before = _find_last_seen(row.number, earlier, load_photo)
        pairs.append(FruitletPair(before, FruitletVisit(day, row, view)))
    return VisitComparison(tag_id, day, fruitlet_list, tuple(pairs))


def find_best_views(
    tag_id: int, day: date, fruitlet_list: FruitletList, views: Mapping[View, SavedCapture]
) -> VisitComparison:
    """Find each fruitlet's best view among views that need not be stored, for display."""
    shown = {
        DetectionRef(v.id, fruitlet.id): (v, fruitlet) for v in views for fruitlet in v.fruitlets
    }
    pairs = []
    for row in fruitlet_list.fruitlets:
        view, best = max(
            (shown[ref] for ref in row.refs), key=lambda candidate: rank_view(candidate[1])
        )
        px_per_mm = measure_scale(view.result, view.target if best.range_mm is None else [best])
        seen = FruitletView(views[view], best.get_outline(), px_per_mm)
        pairs.append(FruitletPair(None, FruitletVisit(day, row, seen)))
    return VisitComparison(tag_id, day, fruitlet_list, tuple(pairs))


_PhotoLoader = Callable[[EntryId], DisplayedCapture | None]


def _find_last_seen(
    number: int, earlier: dict[date, FruitletList], load_photo: _PhotoLoader
) -> FruitletVisit | None:
    """Return a fruitlet's last visit with a photo, which its match rests on, or with a size."""
    by_hand = None
    for day, fruitlet_list in reversed(earlier.items()):
        if (row := fruitlet_list.find(number)) is None:
            continue
        if (view := _choose_view(row, load_photo)) is not None:
            return FruitletVisit(day, row, view)
        if by_hand is None and row.diameter_mm is not None:
            by_hand = FruitletVisit(day, row, None)
    return by_hand


def _choose_view(row: ListedFruitlet, load_photo: _PhotoLoader) -> FruitletView | None:
    candidates = []
    for ref in row.refs:
        photo = load_photo(ref.view)
        if photo is not None and photo.result is not None:
            candidates += [
                (photo, fruitlet)
                for fruitlet in photo.result.fruitlets
                if fruitlet.id == ref.detection
            ]
    if not candidates:
        return None
    photo, best = max(candidates, key=lambda candidate: rank_view(candidate[1]))
    assert photo.result is not None
    px_per_mm = measure_scale(photo.result, photo.target if best.range_mm is None else [best])
    return FruitletView(photo.files, best.get_outline(), px_per_mm, photo)


def measure_scale(result: AnalysisResult, detections: Sequence[Detection]) -> float:
    """Return the pixels per mm at some detections, or else at the tag or in the working range."""
    camera = result.calibration
    tag = result.tag
    if ranges_mm := [
        detection.range_mm for detection in detections if detection.range_mm is not None
    ]:
        return camera.px_per_mm(median(ranges_mm))
    if tag is not None and tag.range_mm is not None:
        return camera.px_per_mm(tag.range_mm)
    return camera.px_per_mm(camera.working_range.interpolate_mm(0.5))
