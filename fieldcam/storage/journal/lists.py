"""A cluster's lists as the journal has them, and the tracker's proposals for those that it lacks.

Each list is stored under its basis, which is a digest of the scan's events and of the list before.
A scan has the list whose basis is current. An undo, a withdrawal or a switch of results that
restores the basis therefore restores that list, and the order in which entries arrive is no matter.

This is pure code. The caller loads the views, because their results are files. The tracker imports
SciPy, so that happens only if a list is missing.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import date
from functools import cached_property, partial
from itertools import islice

from fieldcam.growth.visits import is_same_visit
from fieldcam.storage.journal import events
from fieldcam.storage.journal.attempts import Attempt, choose_attempt
from fieldcam.storage.journal.old_formats import replay
from fieldcam.storage.journal.season import (
    Capture,
    Cluster,
    Scan,
    Season,
    are_ready,
    group_by_pass,
    select_conclusive,
)
from fieldcam.tracking.listing import list_visits, select_known
from fieldcam.tracking.tracks import ScanInput, SheetEntry, View, find_refs, locate_refs
from fieldcam.types import EntryId
from fieldcam.types.fruitlet_lists import Disagreement, FruitletList, ScanOutcome
from fieldcam.types.stored_lists import Pixels, StoredList, compute_digest

Views = Mapping[EntryId, View]
"""The loaded `list_needed_captures` by ID, without unreadable ones."""


@dataclass(frozen=True)
class ClusterLists:
    """A cluster's fruitlet lists, which the screens, the tables and the forecast all use."""

    stored: dict[date, StoredList]
    """The list of each scan that has begun, whatever its outcome."""
    bases: dict[date, str] = field(default_factory=dict)
    """The basis on which a person's edit of each of those is stored."""
    unsaved: tuple[events.ListProposed, ...] = ()
    """Those that the tracker has just proposed."""
    unreadable: tuple[EntryId, ...] = ()
    """The captures that the tracker lacked, because their result is missing or corrupted."""
    counts: Mapping[date, int | None] = field(default_factory=dict)
    """The `Scan.open_count` of each day."""

    @cached_property
    def all_by_day(self) -> dict[date, FruitletList]:
        """The fruitlet list of each of `stored`."""
        lists = list_visits(self.stored)
        return {day: listed.with_count(self.counts.get(day)) for day, listed in lists.items()}

    @cached_property
    def by_day(self) -> dict[date, FruitletList]:
        """The lists of the measured and bare scans, which alone are in the tables and forecast."""
        return {day: self.all_by_day[day] for day in select_known(self.stored)}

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


def read_lists(
    season: Season,
    cluster: Cluster,
    load_views: Callable[[], Views],
    recent: Sequence[events.ListProposed] = (),
) -> ClusterLists:
    """Return the list of each of `select_scans`.

    Args:
        season: The cluster's season.
        cluster: The cluster.
        load_views: Is called only if the tracker must propose a list.
        recent: Some proposals that are not in the journal, but need not be made again.
    """
    scans = select_scans(cluster)
    lists: dict[date, StoredList] = {}
    bases = {}
    unsaved = []
    views: Views | None = None
    inputs: list[ScanInput] = []
    last: object = None
    for scan in scans:
        bases[scan.day] = _digest_scan(season, scan, last)
        edits = _digest_edits(scan)
        basis = compute_digest(bases[scan.day], edits, _describe_crossings(scan))
        stored = _find_edited(scan, bases[scan.day]) or _find_proposed(cluster.proposals, basis)
        if stored is None:
            if (stored := _find_proposed(recent, basis)) is None:
                views = load_views() if views is None else views
                inputs = build_inputs(cluster, views, lists, inputs)
                stored = _propose(scan, cluster, views, inputs)
            unsaved.append(events.ListProposed(season.block.id, scan.tag_id, basis, edits, stored))
        lists[scan.day] = stored
        # Two computers may propose different lists on one basis.
        last = basis, stored.is_known, [(row.number, row.pixels) for row in stored.rows]
    view_ids = (view.id for scan in scans for view in scan.views)
    unreadable = () if views is None else tuple(key for key in view_ids if key not in views)
    counts = {scan.day: scan.open_count for scan in scans}
    return ClusterLists(lists, bases, tuple(unsaved), unreadable, counts)


def _digest_scan(season: Season, scan: Scan, last: object) -> str:
    """Return a digest of what a scan's list rests on, with `last` for the list before."""
    statements = [stated for capture in scan.views for stated in capture.facts.statements]
    entry_ids = [
        stated.entry.id
        for stated in (*statements, *scan.facts.statements)
        if not isinstance(stated.event, events.ListStored | events.PhotoNoted)
        and not (isinstance(stated.event, events.Analyzed) and stated.event.is_comparison)
    ]
    views = [(season.get_tag_size_mm(view), view in scan.conclusive) for view in scan.views]
    return compute_digest(scan.day, scan.is_ready, entry_ids, views, last)


def _digest_edits(scan: Scan) -> str:
    """Return a digest of the corrections that a scan's list must have."""
    edited = scan.stored_list
    return compute_digest(edited and edited.entry.id, replay.list_old_entries(scan))


def _describe_crossings(scan: Scan) -> object:
    """Return what decides whether a person's list is contested, or was replaced."""
    lists = [stated.entry.id for stated in scan.facts.select(events.ListStored)]
    return lists, scan.is_contested, scan.withdrawn_list and scan.withdrawn_list.checked.views


def _find_edited(scan: Scan, basis: str) -> StoredList | None:
    """Return a person's list, if nothing that it rests on has changed and no sheet replaces it."""
    if scan.stored_list is None or scan.stored_list.event.basis != basis or scan.is_contested:
        return None
    return scan.checked if scan.checked.is_known or not scan.has_own_sheet else None


def _find_proposed(proposals: Sequence[events.ListProposed], basis: str) -> StoredList | None:
    return next((event.stored for event in proposals if event.basis == basis), None)


def _propose(scan: Scan, cluster: Cluster, views: Views, earlier: list[ScanInput]) -> StoredList:
    """Propose a scan's list, starting from the one of its former lists that keeps the most."""
    from fieldcam.tracking.tracker import choose_list, propose_list

    current = _build_input(scan, cluster, views, earlier)
    if current.views:
        edits = _digest_edits(scan)
        former = (event.stored for event in cluster.proposals if event.edits == edits)
        kept = choose_list(current, earlier, [current.stored, *former])
        if kept is not None and kept is not current.stored:
            return propose_list(current.with_list(kept), earlier)
    follow = partial(_follow_pixels, cluster=cluster, views=views, scans=earlier)
    return propose_list(replay.restore_scan(scan, cluster, [*earlier, current], follow), earlier)


def build_inputs(
    cluster: Cluster,
    views: Views,
    lists: Mapping[date, StoredList],
    built: Sequence[ScanInput] = (),
) -> list[ScanInput]:
    """Return the tracker's input for each scan that has one of some lists, with that list.

    The first ones may be `built` already, because none depends on a later scan.
    """
    inputs = list(built)
    for day, stored in islice(lists.items(), len(built), None):
        current = _build_input(cluster.scans[day], cluster, views, inputs)
        inputs.append(replace(current, stored=stored))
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
    if not named:
        return  # A table's entries name none, and `cluster.captures` goes through every scan.
    for captures in group_by_pass([*cluster.captures, *cluster.withdrawn]):
        if any(capture.id in named for capture in captures):
            yield [capture for capture in captures if capture.result]


def _build_input(scan: Scan, cluster: Cluster, views: Views, earlier: list[ScanInput]) -> ScanInput:
    """Return the tracker's input for a scan's current attempt, or else for its caliper sheet.

    It has the entries if there is no view, or if the sheet is finished and the views neither
    measure the cluster nor were called bare. A sheet that only checks the camera is left out.
    """

    def is_measured(attempt: Attempt) -> bool:
        from fieldcam.tracking.tracker import propose_list

        stored = propose_list(_build_photos(attempt, views), earlier)
        return stored.review.outcome is ScanOutcome.MEASURED

    if scan.views:
        attempt = choose_attempt(scan, views, is_measured)
        if not scan.has_own_sheet or attempt.checked.is_bare or is_measured(attempt):
            return _build_photos(attempt, views)
    return _build_sheet(scan, cluster, views, earlier)


def _build_photos(attempt: Attempt, views: Views) -> ScanInput:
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
    scan: Scan, cluster: Cluster, views: Views, earlier_scans: list[ScanInput]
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
    pixels: Pixels, cluster: Cluster, views: Views, scans: list[ScanInput]
) -> Pixels:
    """Add a fruit's pixel in each of `scans` that has replaced the pass in which it was named."""
    from fieldcam.tracking.association import match_discarded_pass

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
