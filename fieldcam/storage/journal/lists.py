"""The conversion of a cluster's stored scans and corrections to its fruitlet lists.

This is pure code. The caller loads the views, because their results are files. Tracking imports
SciPy, so that happens only when a list is computed.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from datetime import date

from fieldcam.growth.visits import is_same_visit
from fieldcam.storage.journal import events
from fieldcam.storage.journal.attempts import Attempt, choose_attempt
from fieldcam.storage.journal.old_formats import replay
from fieldcam.storage.journal.season import (
    Capture,
    Cluster,
    Scan,
    are_ready,
    group_by_pass,
    select_conclusive,
)
from fieldcam.tracking.tracks import (
    Association,
    ScanInput,
    SheetEntry,
    SizeRule,
    View,
    find_refs,
    locate_refs,
)
from fieldcam.types import EntryId
from fieldcam.types.checked_lists import Pixels
from fieldcam.types.fruitlet_lists import Disagreement, FruitletList, ScanOutcome


@dataclass(frozen=True, slots=True)
class ClusterLists:
    """A cluster's fruitlet lists, which the screens, the tables and the forecast all use."""

    all_by_day: dict[date, FruitletList]
    """The list of each scan that has begun, whatever its outcome."""
    upcoming: FruitletList
    """The list of a later scan that has not begun."""
    unreadable: tuple[EntryId, ...] = ()
    """The captures that were left out, because their result is missing or corrupted."""
    set_aside: tuple[EntryId, ...] = ()
    """The readable views that are not of their scan's current attempt."""

    @property
    def by_day(self) -> dict[date, FruitletList]:
        """The lists of the measured and bare scans, which alone are in the tables and forecast."""
        lists = self.all_by_day.items()
        return {
            day: fruitlet_list
            for day, fruitlet_list in lists
            if fruitlet_list.outcome is not ScanOutcome.UNKNOWN
        }

    @property
    def unchecked(self) -> list[date]:
        """The days whose lists need a check, unless another scan of their visit replaces them."""
        return [
            day
            for day, fruitlet_list in self.all_by_day.items()
            if fruitlet_list.needs_check and (day in self.by_day or not self.has_outcome_near(day))
        ]

    def has_outcome_near(self, day: date) -> bool:
        """Return whether the cluster is measured or bare on any day of the same visit."""
        return any(is_same_visit(known_on, day) for known_on in self.by_day)


def compute_lists(
    cluster: Cluster,
    views: Mapping[EntryId, View],
    method: Association = Association.GEOMETRY,
    size_rule: SizeRule | None = None,
    after: date = date.max,
) -> ClusterLists:
    """Track a cluster, and return the lists of the scans that `select_scans` gives.

    Args:
        cluster: The cluster.
        views: The loaded `list_needed_captures` by ID, without unreadable ones.
        method: How to match fruitlets.
        size_rule: Which of a day's sizes to use; by default, the method's own rule.
        after: The day for which the `upcoming` list is made. The default is after all scans.
    """
    if not (scans := select_scans(cluster)):
        return ClusterLists({}, FruitletList())
    from fieldcam.tracking.listing import list_fruitlets
    from fieldcam.tracking.tracker import track_fruitlets

    inputs = build_inputs(cluster, views)
    tracking = track_fruitlets(inputs, Association.GEOMETRY, size_rule)
    if method is not Association.GEOMETRY:  # A baseline reuses the default method's outcomes.
        baseline = track_fruitlets(list(tracking.scans.values()), method, size_rule)
        tracking = replace(
            tracking, tracks=baseline.tracks, reconstructions={}, position_estimates={}
        )
    by_day = {scan.day: list_fruitlets(tracking, scan.day) for scan in scans}
    view_ids = [view.id for scan in scans for view in scan.views]
    unreadable = tuple(key for key in view_ids if key not in views)
    current = {view.id for scan_input in inputs for view in scan_input.views}
    set_aside = tuple(key for key in view_ids if key in views and key not in current)
    return ClusterLists(by_day, list_fruitlets(tracking, after), unreadable, set_aside)


def build_inputs(cluster: Cluster, views: Mapping[EntryId, View]) -> list[ScanInput]:
    """Return the tracker's input for each of `select_scans`, with only its current attempt.

    A scan's input has either views or caliper entries. It has the entries if there is no view, or
    if the sheet is finished and the views neither measure the cluster nor were called bare. A
    sheet that only checks the camera is left out. The arguments are as for `compute_lists`.
    """
    inputs: list[ScanInput] = []

    def is_measured(attempt: Attempt) -> bool:
        from fieldcam.tracking.tracker import track_fruitlets

        tracking = track_fruitlets([*inputs, _build_input(attempt, views)])
        return tracking.outcomes.get(attempt.scan.day) is ScanOutcome.MEASURED

    def follow(pixels: Pixels) -> Pixels:
        return _follow_pixels(pixels, cluster, views, inputs)

    for scan in select_scans(cluster):
        attempt = choose_attempt(scan, views, is_measured)
        is_replaced = scan.has_own_sheet and not (attempt.checked.is_bare or is_measured(attempt))
        if is_replaced or not scan.views:
            inputs.append(_build_sheet(scan, cluster, views, inputs))
        else:
            inputs.append(_build_input(attempt, views))
        inputs[-1] = replay.restore_scan(scan, cluster, inputs, follow)
    return inputs


def select_scans(cluster: Cluster) -> list[Scan]:
    """Return the scans that get a fruitlet list: those that have begun, and were not skipped."""
    selected = []
    for scan in cluster.scans.values():
        has_begun = scan.views or scan.entries or scan.has_measurements
        if has_begun and not scan.is_skipped:
            selected.append(scan)
    return selected


def list_needed_captures(cluster: Cluster) -> list[Capture]:
    """Return a cluster's views, and the discarded passes in which an entry names a fruit."""
    needed = []
    pixels: Pixels = ()
    for scan in select_scans(cluster):
        needed += scan.views
        for entry in scan.entries.values():
            pixels += entry.earlier
        pixels += replay.list_named_pixels(scan, cluster)
    for captures in _iter_named_passes(cluster, pixels):
        needed += captures
    return list(dict.fromkeys(needed))


def _iter_named_passes(cluster: Cluster, pixels: Pixels) -> Iterator[list[Capture]]:
    named = {view_id for view_id, _ in pixels}
    for captures in group_by_pass([*cluster.captures, *cluster.withdrawn]):
        if any(capture.id in named for capture in captures):
            yield [capture for capture in captures if capture.result]


def _build_input(attempt: Attempt, views: Mapping[EntryId, View]) -> ScanInput:
    """Return the tracker's input for a scan's photos."""
    scan = attempt.scan
    chosen = (view.id for view in scan.views if view in attempt.captures)
    loaded = {key: views[key] for key in chosen if key in views}
    conclusive = {capture.id for capture in select_conclusive(attempt.captures)}
    disagreement = Disagreement.REPLACED if attempt.has_replaced_list else None
    if scan.is_contested:
        disagreement = Disagreement.CONFLICT
    return ScanInput(
        scan.day,
        tuple(loaded.values()),
        attempt.checked,
        disagreement=disagreement,
        is_ready=are_ready(attempt.captures),
        is_called_bare=scan.called_bare is not None,
        has_counted_fruit=bool(scan.count),
        interrupted_views=frozenset(loaded) - conclusive,
        contradicting_views=attempt.contradicting_views,
    )


def _build_sheet(
    scan: Scan, cluster: Cluster, views: Mapping[EntryId, View], earlier_scans: list[ScanInput]
) -> ScanInput:
    """Return the tracker's input for a scan's caliper sheet."""
    entries = []
    lines = {} if scan.has_check_sheet else scan.entries
    for line in lines.values():
        earlier = _follow_pixels(line.earlier, cluster, views, earlier_scans)
        if isinstance(line, events.Calipered):
            entries.append(SheetEntry(line.number, earlier, diameter_mm=line.diameter_mm))
        elif isinstance(line, events.Missing):
            entries.append(SheetEntry(line.number, earlier, answer=line.answer))
    return ScanInput(
        scan.day,
        views=(),
        entries=tuple(entries),
        is_sheet=scan.has_own_sheet,
        is_called_bare=scan.called_bare is not None,
        has_counted_fruit=bool(scan.count),
    )


def _follow_pixels(
    pixels: Pixels, cluster: Cluster, views: Mapping[EntryId, View], scans: list[ScanInput]
) -> Pixels:
    """Add a fruit's pixel in each of `scans` that has replaced the pass in which it was named."""
    from fieldcam.tracking.retakes import match_discarded_pass

    for captures in filter(None, _iter_named_passes(cluster, pixels)):
        day = captures[0].day
        # A withdrawn video may have been imported again under another date.
        successors = [
            scan for scan in scans if scan.views and (scan.day == day or captures[0].is_withdrawn)
        ]
        successor = min(successors, key=lambda scan: abs(scan.day - day), default=None)
        if successor is None or any(view.id in dict(pixels) for view in successor.views):
            continue
        discarded = tuple(views[capture.id] for capture in captures if capture.id in views)
        followed = match_discarded_pass(discarded, successor.views)
        refs = (followed[ref] for ref in find_refs(discarded, pixels) if ref in followed)
        pixels += locate_refs(successor.views, refs)
    return pixels
