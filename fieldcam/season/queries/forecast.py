"""The forecasts of a stored block and its treatments, for the screen, the command and the API."""

import re
from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import date
from functools import partial
from itertools import islice
from pathlib import Path

from fieldcam._util.atomic import write_durably
from fieldcam._util.paths import get_documents_folder
from fieldcam.errors import InputError, SeveralGroupsError
from fieldcam.formats.spreadsheets.blanks import StatedBlock
from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumptions
from fieldcam.growth.crop import plan_crop, plan_trees
from fieldcam.growth.forecast import compute_forecast
from fieldcam.growth.rates import REFERENCE_COUNT
from fieldcam.growth.report import Between, compute_growth_report
from fieldcam.growth.visits import MAX_SEASON
from fieldcam.growth.warnings import ForecastWarning, WarningCode, warn_of, warn_of_count
from fieldcam.report.summary import REPORTED_STRIPS, ForecastSummary, summarize_forecast
from fieldcam.report.trials import TrialSummary, find_control, summarize_trial
from fieldcam.season.queries.imported import restore_table
from fieldcam.storage.journal import events
from fieldcam.storage.journal.lists import ClusterLists, select_scans
from fieldcam.storage.journal.season import Block, Scan
from fieldcam.storage.store.overviews import load_overview
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.store import StoreReader, open_read_only
from fieldcam.tracking.tracks import Association, SizeRule, build_block_record
from fieldcam.types import BlockRecord, ClusterCount, EntryId, Group, ScanState, SprayRecord
from fieldcam.types.fruitlet_lists import Ambiguity, Disagreement, FruitletList
from fieldcam.types.videos import PHONE_NOTICE

Progress = Callable[[Iterable[int], int], Iterable[int]]
"""Passes the clusters' tags through while showing progress. The second argument is their number."""


def forecast_block(
    season: StoredSeason,
    between: Between = (None, None),
    assumptions: Assumptions = NO_ASSUMPTIONS,
    *,
    group: Group | None = None,
    as_of: date | None = None,
    sprays: Sequence[SprayRecord] | None = None,
    method: Association = Association.GEOMETRY,
    size_rule: SizeRule | None = None,
    max_strips: int | None = 0,
    progress: Progress | None = None,
) -> ForecastSummary:
    """Compute a block's forecast from its fruitlet lists, with all warnings about its data.

    Args:
        season: The block's season.
        between: A day of each of the two visits, or None for the default.
        assumptions: The user's answers to what the measurements leave open.
        group: One of the season's groups. None stands for the only one.
        as_of: The day to take for today, after which no visit and no stored spray counts.
        sprays: All sprays other than the stored ones, or None if the user has not said.
        method: How to match fruitlets. Only the default's lists are cached.
        size_rule: Which of a day's sizes to use; by default, the method's own rule.
        max_strips: The most clusters whose strips are rendered, or None for all. Those with the
            least certain matches come first.
        progress: Shows the progress of tracking, which takes nearly all the time.

    Raises:
        SeveralGroupsError: If the block has several treatments, which are never pooled.
        InputError: If there is no forecast for these visits.
    """
    # This loads SciPy, which the app must not do at startup.
    from fieldcam.growth.trees import compute_tree_forecasts

    group = group or _get_only_group(season)
    today = as_of or (None if season.is_simulated else date.today())
    season = season if as_of is None else season.until(as_of)
    clusters = load_clusters(season, method, size_rule, progress, group.treatment)
    stated = build_source(season, clusters, group.treatment)
    record = replace(stated.record, name=group.name)
    plan = plan_crop(record, season.get_settings())
    if season.sprays or season.is_unsprayed:
        sprays = (*season.list_sprays(group.treatment), *(sprays or ()))
    source = replace(stated, record=record)
    faults = tuple(_find_record_faults(season))
    report = compute_growth_report(source, between, plan, sprays, today, assumptions, faults)
    questions = check_lists(clusters, report.forecast.start.first, report.forecast.end.days[-1])
    problems = *check_scans(season, clusters), *questions, *report.problems
    report = replace(report, problems=problems)
    trees = compute_tree_forecasts(report.forecast, plan_trees(record, season.get_settings()))
    strips = None
    if max_strips != 0:
        from fieldcam.season.queries.strips import iter_strips

        uncertain = (match.tag_id for match in report.forecast.uncertain_matches)
        ranked = {tag_id: clusters[tag_id] for tag_id in (*uncertain, *clusters)}
        rendered = iter_strips(season, ranked, report.forecast.end.days[-1])
        strips = dict(islice(rendered, max_strips))
    return summarize_forecast(
        report, tuple(_iter_notes(season)), season.is_simulated, trees, strips
    )


def _get_only_group(season: StoredSeason) -> Group:
    first, *others = season.groups
    if others:
        names = tuple(group.name for group in season.groups)
        message = f"Block {first.block} has {len(names)} treatments, which need separate forecasts."
        raise SeveralGroupsError(
            message, f'Compare them, or choose one like "{first.name}".', names
        )
    return first


def forecast_treatments(
    season: StoredSeason,
    assumptions: Assumptions = NO_ASSUMPTIONS,
    max_strips: int | None = 0,
    progress: Progress | None = None,
) -> TrialSummary:
    """Forecast each group of a block, and compare it with one that is named like a control.

    Raises:
        InputError: If no group has a forecast.
    """
    forecast = partial(
        forecast_block, season, assumptions=assumptions, max_strips=max_strips, progress=progress
    )
    forecasters = {group: partial(forecast, group=group) for group in season.groups}
    return summarize_trial(forecasters, find_control(forecasters))


def list_newest_groups(store: StoreReader, as_of: date | None = None) -> dict[Block, list[Group]]:
    """Return the groups of each block of the newest season up to a day, or raise InputError."""
    overviews = {block: load_overview(store, block) for block in store.load_catalog().blocks}
    last_days = {block: day for block in overviews if (day := overviews[block].last_measured)}
    if not last_days:
        raise InputError("No block has been measured yet.", "Walk one, or import a table.")
    if as_of is not None:
        last_days = {k: day for k, day in last_days.items() if overviews[k].days[0] <= as_of}
        if not last_days:
            raise InputError(f"No block had been measured by {as_of}.", "Choose a later day.")
    newest = max(last_days.values())
    recent = (block for block, day in last_days.items() if newest - day <= MAX_SEASON)
    return {block: overviews[block].groups for block in recent}


def estimate_cutoff(season: StoredSeason, day: date, treatment: str = "") -> float | None:
    """Return a treatment's cutoff in mm/day for the visit on a day, which may be unfinished.

    Returns None until that visit has the `REFERENCE_COUNT` growth rates that a reference needs.
    """
    all_scans = season.visits[day].scans if day in season.visits else ()
    scans = (scan for scan in all_scans if season.get_treatment(scan.tag_id) == treatment)
    rows = (row for scan in scans for row in season.load_list(scan.tag_id, day).fruitlets)
    if sum(row.rate_mm_per_day is not None for row in rows) < REFERENCE_COUNT:
        return None
    try:
        clusters = load_clusters(season, treatment=treatment)
        forecast = compute_forecast(build_record(season, clusters, treatment), end=day)
    except InputError:  # The visits may be too close together.
        return None
    return None if forecast.reference is None else forecast.reference.cutoff_mm_per_day


def load_clusters(
    season: StoredSeason,
    method: Association = Association.GEOMETRY,
    size_rule: SizeRule | None = None,
    progress: Progress | None = None,
    treatment: str | None = None,
) -> dict[int, ClusterLists]:
    """Return by tag the lists of the clusters that have any scan.

    A `treatment` of None selects all trees. `forecast_block` describes the other arguments.
    """
    tags = [
        tag_id
        for tag_id, cluster in season.clusters.items()
        if select_scans(cluster) and treatment in (None, season.get_treatment(tag_id))
    ]
    is_default = method is Association.GEOMETRY and size_rule in (None, method.size_rule)
    counted = progress(tags, len(tags)) if progress and tags else tags
    return {
        tag: season.load_lists(tag) if is_default else season.compare_method(tag, method, size_rule)
        for tag in counted
    }


def build_record(
    season: StoredSeason, clusters: Mapping[int, ClusterLists], treatment: str | None = None
) -> BlockRecord:
    """Return the likeliest reading of `build_source`."""
    return build_source(season, clusters, treatment).read().block


def build_source(
    season: StoredSeason, clusters: Mapping[int, ClusterLists], treatment: str | None = None
) -> StatedBlock:
    """Build the growth model's input from the lists, with the counts of what was left out.

    The arguments are the result of `load_clusters`, and the `treatment` that it was given.
    """
    all_tags = *season.tree_of, *season.clusters
    tags = {tag_id for tag_id in all_tags if treatment in (None, season.get_treatment(tag_id))}
    trees = {label: season.get_tree(label) for label in season.trees}
    unanalyzed = Counter[date]()
    undecided = Counter[date]()
    for day, visit in season.visits.items():
        for scan in (scan for scan in visit.scans if scan.tag_id in tags):
            is_unanalyzed = any(capture.result is None for capture in scan.active)
            unanalyzed[day] += is_unanalyzed
            undecided[day] += _is_unfinished(scan, clusters)
        for capture in visit.captures:  # A capture whose tag is unknown counts as a cluster.
            if capture.tag_id is None and capture.id not in visit.retaken:
                (undecided if capture.result else unanalyzed)[day] += 1
    lists = {tag_id: cluster.all_by_day for tag_id, cluster in clusters.items()}
    stated = restore_table(season, build_block_record(season.block.label, lists), tags)
    counts = {scan: count for scan, count in _collect_counts(season).items() if scan[0] in tags}
    record = replace(
        stated.record,
        tree_of={tag: tree for tag, tree in season.tree_of.items() if tree and tag in tags},
        trees={label: tree for label, tree in trees.items() if treatment in (None, tree.treatment)},
        cluster_of={tag: number for tag, number in season.cluster_of.items() if tag != number},
        counts=counts,
        # Counted fruit shows that a scan failed.
        empty_scans=stated.record.empty_scans.difference(counts),
        unanalyzed=+unanalyzed,
        undecided=+undecided,
        methods={
            (tag_id, day): _collect_methods(season, listed)
            for tag_id, cluster in clusters.items()
            for day, listed in cluster.by_day.items()
        },
        disputed=frozenset(scan for scan in _iter_disputed_scans(season) if scan[0] in tags),
    )
    return replace(stated, record=record)


def _collect_methods(season: StoredSeason, listed: FruitletList) -> frozenset[Hashable]:
    results = (season.captures[key].result for key in listed.used)
    return frozenset(
        (*sorted(result.models.items()), result.method, result.stereo)
        for result in results
        if result and result.models
    )


def _iter_disputed_scans(season: StoredSeason) -> Iterator[tuple[int, date]]:
    for visit in season.visits.values():
        is_mixed = visit.is_partly_recalibrated
        for scan in visit.scans:
            facts = scan.facts, *(capture.facts for capture in scan.captures)
            if is_mixed or any(part.conflicts for part in facts):
                yield scan.tag_id, visit.day


def _is_unfinished(scan: Scan, clusters: Mapping[int, ClusterLists]) -> bool:
    """Return whether a scan's views are unused for a reason that has no warning of its own."""
    if not scan.views or scan.is_skipped:
        return False
    lists = clusters[scan.tag_id]
    fruitlet_list = lists.all_by_day[scan.day]
    return not (
        lists.has_outcome_near(scan.day) or fruitlet_list.is_empty or fruitlet_list.ambiguity
    )


def _collect_counts(season: StoredSeason) -> dict[tuple[int, date], ClusterCount]:
    counts = {}
    for day, visit in season.visits.items():
        chosen = season.choose_clusters_to_count(day)
        for scan in visit.scans:
            if (count := _load_count(season, scan)) is not None:
                counts[scan.tag_id, day] = ClusterCount(count, is_chosen=scan.tag_id in chosen)
    return counts


def _load_count(season: StoredSeason, scan: Scan) -> int | None:
    """Return the number of fruitlets that a person found on the tree, or None if nobody counted."""
    if not scan.is_counted:
        return None
    state = season.load_state(scan.tag_id, scan.day)
    if scan.count is None:
        return season.load_list(scan.tag_id, scan.day).present if state.is_known else None
    # Fruit that was seen after a count of 0 shows that the count was a mistake.
    return scan.count if scan.count or state is ScanState.BARE else None


def check_records(
    season: StoredSeason, clusters: Mapping[int, ClusterLists]
) -> Iterator[ForecastWarning]:
    """Yield warnings about missing, corrupted or conflicting records and results."""
    yield from _find_record_faults(season)
    yield from check_scans(season, clusters)


def _find_record_faults(season: StoredSeason) -> Iterator[ForecastWarning]:
    """Yield the lost or disputed records that may be about the block as a whole."""
    yield from warn_of_count(WarningCode.CORRUPT_RECORDS, season.corrupt)
    yield from warn_of_count(WarningCode.MISSING_RECORDS, season.missing or season.waiting)
    if season.is_cut:
        yield ForecastWarning(WarningCode.CUT_LOG)
    yield from warn_of_count(WarningCode.UNKNOWN_RECORDS, season.unknown)
    if _has_decisive_conflict(season):
        yield from _warn_of_conflicts(season)


def check_scans(
    season: StoredSeason, clusters: Mapping[int, ClusterLists]
) -> Iterator[ForecastWarning]:
    """Yield warnings about the records and results that concern single scans or visits."""
    unreadable = [
        season.captures[key].name for lists in clusters.values() for key in lists.unreadable
    ]
    yield from warn_of(WarningCode.CORRUPT_RESULTS, unreadable)
    if not _has_decisive_conflict(season):
        yield from _warn_of_conflicts(season)
    mixed = [visit.day for visit in season.visits.values() if visit.is_partly_recalibrated]
    yield from warn_of(WarningCode.MIXED_CALIBRATIONS, mixed)


def _has_decisive_conflict(season: StoredSeason) -> bool:
    """Return whether two crews disagree about a setting, a treatment, a spray or a visit's date."""
    decisive = events.SettingChanged, events.TreeTreated, events.Sprayed, events.VisitRedated
    return any(isinstance(conflict.claims[0].event, decisive) for conflict in season.conflicts)


def _warn_of_conflicts(season: StoredSeason) -> Iterator[ForecastWarning]:
    subjects = dict.fromkeys(conflict.subject for conflict in season.conflicts)
    yield from warn_of(WarningCode.CONFLICTS, list(subjects))


def check_lists(
    clusters: Mapping[int, ClusterLists], start: date, end: date
) -> Iterator[ForecastWarning]:
    """Warn about the clusters whose lists of an interval need a person's attention."""
    unchecked = []
    rejected = []
    unmatched = []
    for tag_id, lists in clusters.items():
        if any(start <= day <= end for day in lists.unchecked):
            unchecked.append(tag_id)
        first_known = min(lists.by_day, default=date.min)
        for day, listed in lists.all_by_day.items():
            is_rejected = listed.is_confirmed or listed.ambiguity is Ambiguity.OTHER_CLUSTER
            if is_rejected and day < first_known <= end and not lists.has_outcome_near(day):
                rejected.append(tag_id)
            # A visit without photos has no picture on which it could be checked.
            if Disagreement.CALIPERS in listed.disagreements and start <= day <= end:
                unmatched.append(tag_id)
    yield from warn_of(WarningCode.UNANSWERED_QUESTIONS, unchecked)
    yield from warn_of(WarningCode.REJECTED_FIRST_LIST, sorted(set(rejected)))
    yield from warn_of(WarningCode.UNMATCHED_CALIPERS, sorted(set(unmatched)))


def _iter_notes(season: StoredSeason) -> Iterator[str]:
    if season.is_simulated:
        yield "The photos are simulated."
    if any(capture.taken.is_phone for capture in season.captures.values()):
        yield PHONE_NOTICE
    used = (capture.calibration for capture in season.captures.values())
    for name in dict.fromkeys(file.name for file in used if file):
        if check := season.catalog.find_accuracy_check(name):
            yield f"Camera accuracy check: {check.label}."


def write_block_report(
    data: Path, block: EntryId, assumptions: Assumptions = NO_ASSUMPTIONS
) -> Path:
    """Write the HTML report of a data folder's block to the user's documents, and return its path.

    Raises:
        InputError: If the block has no forecast yet.
        StorageError: If the file cannot be written.
    """
    with open_read_only(data) as store:
        season = store.load_season(block)
    trial = forecast_treatments(season, assumptions, max_strips=REPORTED_STRIPS)
    return write_report(get_documents_folder(), trial.name, trial)


def write_report(folder: Path, name: str, shown: ForecastSummary | TrialSummary) -> Path:
    """Write or replace a file such as "Gala fruit set 2026-05-26.html", or raise StorageError.

    The date is that of the last visit. `folder` should not be hidden, because a browser that is
    installed as a snap cannot read hidden folders.
    """
    from fieldcam.report.growth_page import render_report

    forecast = shown if isinstance(shown, ForecastSummary) else next(iter(shown.forecasts.values()))
    words = [" ".join(re.findall(r"[\w-]+", name))[:60], "simulated" * forecast.simulated]
    last_visit = forecast.prediction.end.first
    path = folder / " ".join(filter(None, [*words, f"fruit set {last_visit}.html"]))
    write_durably(path, render_report(shown).encode())
    return path
