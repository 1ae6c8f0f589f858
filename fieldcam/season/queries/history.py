"""The day-by-day history of a cluster or block, as the screens show it.

Sizes and counts are those of the fruitlet lists, so the screens show the data behind the forecast.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import date, timedelta

from fieldcam.growth.visits import is_same_visit
from fieldcam.season.commands.caliper_sheet import CaliperSheet, load_caliper_sheet
from fieldcam.season.commands.state import DisplayedCapture
from fieldcam.season.queries.best_views import VisitComparison, load_comparison
from fieldcam.storage.journal.season import Correction, Scan, Season
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.types import Presence, ScanState, SizeSource, VisitTimes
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
    """A cluster's visits, and what people have changed on them."""

    days: tuple[tuple[Scan, FruitletList | None], ...]
    """Each scan that has begun, with its list if its outcome is known."""
    corrections: tuple[Correction, ...]


@dataclass(frozen=True, slots=True)
class LastScan:
    """A cluster on its last visit."""

    tag_id: int
    day: date
    fruitlets: FruitletList
    shown: DisplayedCapture | None
    """Its best photo, or else its last one. None if it has none."""
    comparison: VisitComparison | None
    """The best views of its fruitlets, or None if it has no view and no size."""


def list_begun_scans(season: Season, tag_id: int) -> list[Scan]:
    """Return a cluster's scans that have a photo or an entry, in date order."""
    scans = season.get_cluster(tag_id).scans.values()
    return [scan for scan in scans if scan.captures or scan.caliper_sheet or scan.has_measurements]


def load_history(season: StoredSeason, tag_id: int) -> ClusterHistory:
    """Load a cluster's visits and corrections."""
    lists = season.load_lists(tag_id).by_day
    days = tuple((scan, lists.get(scan.day)) for scan in list_begun_scans(season, tag_id))
    # One command can state the same thing about each of a loop's photos.
    corrections = {}
    for correction in season.iter_corrections():
        statement = correction.statement
        if correction.tag_id == tag_id:
            corrections[statement.entry.id, statement.event.describe()] = correction
    return ClusterHistory(days, tuple(corrections.values()))


def load_last_scan(season: StoredSeason, tag_id: int, today: date) -> LastScan:
    """Load a cluster's last scan that has begun, or else the empty one of `today`."""
    scans = list_begun_scans(season, tag_id)
    scan = scans[-1] if scans else season.get_scan(tag_id, today)
    listed = season.load_list(tag_id, scan.day)
    last_capture = next(reversed(scan.captures), None)
    capture = season.captures[listed.best_view] if listed.best_view else last_capture
    shown = None if capture is None else DisplayedCapture.load(season, capture)
    comparison = load_comparison(season, tag_id, scan.day, listed)
    has_content = comparison.pairs and (listed.used or listed.count(Presence.SIZED))
    return LastScan(tag_id, scan.day, listed, shown, comparison if has_content else None)


def load_last_photo(season: StoredSeason, tag_id: int, day: date) -> DisplayedCapture | None:
    """Load the fullest photo of a cluster's last earlier list with fruit in its views, if any."""
    for on, listed in reversed(season.load_lists(tag_id).by_day.items()):
        if on < day and listed.fullest_view and any(row.refs for row in listed.fruitlets):
            return DisplayedCapture.load(season, season.captures[listed.fullest_view])
    return None


def load_sheet_and_photo(
    season: StoredSeason, tag_id: int, day: date
) -> tuple[CaliperSheet, DisplayedCapture | None]:
    """Load a cluster's caliper sheet for a day, and the photo that shows its numbers, if any.

    That is the day's photo if the camera has measured the cluster, and otherwise an earlier one.
    """
    photo = load_last_photo(season, tag_id, day + timedelta(days=1))
    return load_caliper_sheet(season, tag_id, day), photo
