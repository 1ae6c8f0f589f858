"""The day-by-day history of a cluster or block, as the screens show it.

Sizes and counts are those of the fruitlet lists, so the screens show the data behind the forecast.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import date

from fieldcam.growth.visits import is_same_visit
from fieldcam.season.commands.caliper_sheet import CaliperSheet, load_caliper_sheet
from fieldcam.season.commands.state import DisplayedCapture, WalkState
from fieldcam.season.queries.best_views import VisitComparison, load_comparison
from fieldcam.storage.journal.season import Capture, Correction, Scan, Season
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.types import (
    ClusterCount,
    EntryId,
    Presence,
    ScanState,
    Sighting,
    SizeSource,
    VisitTimes,
)
from fieldcam.types.fruitlet_lists import FruitletList


@dataclass(frozen=True, slots=True)
class BlockDay:
    """The summary statistics of one visit of a block."""

    day: date
    sizes_mm: tuple[float, ...]
    """The diameters of all measured scans in ascending order."""
    finished: int
    """The number of measured and bare scans."""
    retaken: int
    """Captures that were discarded or replaced by a later one."""
    skipped: int
    """The number of skipped clusters."""
    unanalyzed: int
    """The number of captures without a result."""
    times: VisitTimes
    unchecked: frozenset[int] = frozenset()
    """The tags whose lists need a check."""
    tallies: Mapping[int, tuple[int, int]] = field(default_factory=dict)
    """For the tag of each measured scan, its fruitlets with a size and those on the tree."""
    is_adequate: Mapping[int, bool] = field(default_factory=dict)
    """As from `check_size_coverage`."""


def check_size_coverage(season: StoredSeason, day: date) -> dict[int, bool]:
    """Return by tag whether at least half of a measured cluster's fruitlets have a size.

    A cluster lacks them if fewer than half of its fruitlets have a size. A phone's user learns that
    only in the evening, so their scans of the days next to `day` count too.
    """
    judged = {}
    for tag_id in season.clusters:
        visit_lists = []
        for on, fruitlet_list in season.load_lists(tag_id).by_day.items():
            is_filmed = fruitlet_list.source is SizeSource.PHONE
            if on == day or (is_filmed and is_same_visit(on, day)):
                visit_lists.append(fruitlet_list)
        if visit_lists:
            judged[tag_id] = not all(
                fruitlet_list.is_mostly_unsized for fruitlet_list in visit_lists
            )
        elif season.load_state(tag_id, day) is ScanState.BARE:
            judged[tag_id] = True
    return judged


def load_block_days(season: StoredSeason) -> tuple[BlockDay, ...]:
    """Return a block's visits that have captures or caliper sizes, in date order."""
    clusters = {tag_id: season.load_lists(tag_id).by_day for tag_id in season.clusters}
    summaries = []
    for day, visit in season.visits.items():
        lists = {tag_id: by_day[day] for tag_id, by_day in clusters.items() if day in by_day}
        sizes_mm = (
            row.diameter_mm for fruitlet_list in lists.values() for row in fruitlet_list.fruitlets
        )
        summary = BlockDay(
            day=day,
            sizes_mm=tuple(sorted(filter(None, sizes_mm))),
            finished=len(lists),
            retaken=len(visit.retaken),
            skipped=sum(scan.is_skipped for scan in visit.scans),
            unanalyzed=sum(capture.result is None for capture in visit.captures),
            times=visit.compute_times(),
            unchecked=frozenset(
                scan.tag_id
                for scan in visit.scans
                if day in season.load_lists(scan.tag_id).unchecked
            ),
            tallies={tag: (k.count(Presence.SIZED), k.on_tree) for tag, k in lists.items()},
            is_adequate=check_size_coverage(season, day),
        )
        if visit.captures or lists:
            summaries.append(summary)
    return tuple(summaries)


@dataclass(frozen=True, slots=True)
class ClusterHistory:
    """A cluster's full history and the capture that is displayed."""

    tag_id: int | None = None
    """None if the block has no clusters."""
    tags: tuple[int, ...] = ()
    """All tags of the block."""
    days: tuple[tuple[Scan, FruitletList | None], ...] = ()
    """Each scan that has begun, with its list if its outcome is known."""
    corrections: tuple[Correction, ...] = ()
    shown: DisplayedCapture | None = None
    day: date = date.min
    """The day of that capture or of a visit without any, or else today."""
    fruitlets: FruitletList = field(default_factory=FruitletList)
    """The fruitlet list on that day."""
    calipers: Mapping[int, Sighting] = field(default_factory=dict)
    """The caliper sheet of that day, by number."""
    earlier: DisplayedCapture | None = None
    """The fullest photo of the visit before that day."""
    paired_mm: tuple[tuple[float, float], ...] = ()
    """The camera's and the calipers' diameter of each of the block's fruitlets that has both."""
    comparison: VisitComparison | None = None
    """The best views of that day's fruitlets, or None if the day has no view and no size."""
    count: ClusterCount | None = None
    """The count of its fruitlets on that day."""
    is_to_count: bool = False
    """Whether the app chose it for a count on that day."""

    @property
    def captures(self) -> tuple[Capture, ...]:
        """All captures of the cluster in date order."""
        return tuple(capture for scan, _ in self.days for capture in scan.captures)

    @property
    def pages(self) -> list[EntryId | date]:
        """The items to page through: each capture's ID, and the day of each visit without one."""
        pages: list[EntryId | date] = []
        for scan, _ in self.days:
            pages += [capture.id for capture in scan.captures] or [scan.day]
        return pages


def load_history(
    state: WalkState, requested: int | None, capture: EntryId | date | None
) -> ClusterHistory:
    """Load one cluster's visits and captures, including the capture to display.

    `requested` is the tag. The default is the current one, or else the route's last. `capture` is
    the ID of the capture to display, or a day for its best view. The default is the last day.
    """
    season = state.season
    tags = (*season.route, *(k for k, cluster in season.clusters.items() if cluster.captures))
    choices = requested, state.tag_id, *season.route[-1:], *tags
    if (tag_id := next((choice for choice in choices if choice is not None), None)) is None:
        return ClusterHistory()
    cluster = season.get_cluster(tag_id)
    lists = season.load_lists(tag_id).by_day
    scans = [
        scan
        for scan in cluster.scans.values()
        if scan.captures or scan.caliper_sheet or scan.has_measurements
    ]
    chosen, day = _choose_photo(season, scans, capture) or (None, state.day)
    # One command can state the same thing about each of a fruitlet's detections.
    corrections = {
        (
            correction.statement.entry.id,
            correction.statement.event.describe(),
            correction.capture,
        ): correction
        for correction in season.iter_corrections()
        if correction.tag_id == tag_id
    }
    fruitlet_list = season.load_list(tag_id, day)
    comparison = load_comparison(season, tag_id, day, fruitlet_list)
    has_content = comparison.pairs and (fruitlet_list.used or fruitlet_list.count(Presence.SIZED))
    return ClusterHistory(
        tag_id,
        tuple(dict.fromkeys(tags)),
        tuple((scan, lists.get(scan.day)) for scan in scans),
        tuple(corrections.values()),
        None if chosen is None else DisplayedCapture.load(season, chosen),
        day,
        fruitlet_list,
        season.load_sheet(tag_id, day),
        load_last_photo(season, tag_id, day),
        tuple(_iter_paired_sizes_mm(season)),
        comparison if has_content else None,
        season.get_scan(tag_id, day).count,
        tag_id in season.choose_clusters_to_count(day),
    )


def _choose_photo(
    season: StoredSeason, scans: Sequence[Scan], wanted: EntryId | date | None
) -> tuple[Capture | None, date] | None:
    """Return the wanted capture, or the best one of the wanted or else the last scan, with its day.

    A scan without a usable view gives its last capture, and a caliper visit has none.
    """
    for scan in scans:
        for capture in scan.captures:
            if capture.id == wanted:
                return capture, scan.day
    if not scans:
        return None
    scan = next((scan for scan in scans if scan.day == wanted), scans[-1])
    best = find_fullest_photo(season, [season.load_list(scan.tag_id, scan.day)])
    return best or next(reversed(scan.captures), None), scan.day


def _iter_paired_sizes_mm(season: StoredSeason) -> Iterator[tuple[float, float]]:
    for scan in (scan for visit in season.visits.values() for scan in visit.scans):
        sizes = {
            n: sighting.diameter_mm
            for n, sighting in season.load_sheet(scan.tag_id, scan.day).items()
            if sighting.diameter_mm
        }
        fruitlet_list = (
            season.load_list(scan.tag_id, scan.day) if sizes and scan.views else FruitletList()
        )
        for number, size_mm in sizes.items():
            if (row := fruitlet_list.find(number)) and row.camera_mm:
                yield row.camera_mm, size_mm


def find_fullest_photo(season: Season, lists: Sequence[FruitletList]) -> Capture | None:
    """Return the best view of the last of these lists that has views."""
    for fruitlet_list in reversed(lists):
        if fruitlet_list.best_view is not None:
            return season.captures[fruitlet_list.best_view]
    return None


def load_last_photo(season: StoredSeason, tag_id: int, day: date) -> DisplayedCapture | None:
    """Load the fullest photo of a cluster's last earlier list with fruit in its views, if any."""
    lists = season.load_lists(tag_id).by_day
    earlier = [
        lists[on] for on in lists if on < day and any(row.refs for row in lists[on].fruitlets)
    ]
    capture = find_fullest_photo(season, earlier)
    return None if capture is None else DisplayedCapture.load(season, capture)


def load_sheet_and_photo(
    season: StoredSeason, tag_id: int, day: date
) -> tuple[CaliperSheet, DisplayedCapture | None]:
    """Load a cluster's caliper sheet for a day, and the photo that shows its fruitlets, if any."""
    today = find_fullest_photo(season, [season.load_list(tag_id, day)])
    photo = DisplayedCapture.load(season, today) if today else load_last_photo(season, tag_id, day)
    return load_caliper_sheet(season, tag_id, day), photo
