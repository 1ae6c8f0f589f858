"""Evaluation of a stored block against caliper measurements."""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence, Set
from dataclasses import replace
from datetime import date

from fieldcam.errors import InputError
from fieldcam.evaluation.agreement import MIN_CLUSTERS
from fieldcam.evaluation.clusters import (
    NamedCluster,
    iter_named_clusters,
)
from fieldcam.evaluation.notes import (
    explain_unmatched_days,
    explain_withheld_forecasts,
    explain_withheld_sizes,
    format_year_hint,
)
from fieldcam.evaluation.scores import Evaluation, Timing, score_results, summarize_times
from fieldcam.growth.blanks import fill_blanks
from fieldcam.growth.forecast import compute_forecast
from fieldcam.growth.typos import exclude_sizes, find_season_typos
from fieldcam.growth.visits import select_interval
from fieldcam.growth.warnings import WarningCode, check_dates, warn_of
from fieldcam.journal.season import Season
from fieldcam.report.growth_warnings import format_choice, format_warnings
from fieldcam.session.caliper_sheet import build_caliper_record
from fieldcam.spreadsheets.calipers import CaliperTable
from fieldcam.store.seasons import StoredSeason
from fieldcam.tracking.tracks import Association
from fieldcam.types import BlockRecord, is_pause, parse_fruit_number

SAME_MM = 0.005
"""Differences up to this are due to rounding."""
Reanalyzer = Callable[[Iterable[NamedCluster], int], Iterable[NamedCluster]]
"""A function that reanalyzes clusters. Its second argument is their number."""


def evaluate_block(
    season: StoredSeason,
    table: CaliperTable | None = None,
    by_sgbm: Reanalyzer | None = None,
) -> Evaluation:
    """Compare a block's sizes and forecasts with a caliper table, and report its timing.

    Without `table`, the caliper sizes that were entered in the app are used. `by_sgbm` reanalyzes
    the captures with SGBM stereo, as in the paper.

    Raises:
        InputError: If the camera and the calipers have no fruit in common.
    """
    table, name = table or _load_entered_table(season), season.block.label
    calipers, choices = fill_blanks(table.observed, table.assumptions)
    calipers = _number_named_fruitlets(calipers)
    typos = find_season_typos(calipers)
    calipers = replace(exclude_sizes(calipers, (each.size for each in typos)), name=name)
    days = [v.day for v in season.visits.values() if v.accepted]
    photographed = frozenset(
        s.tag_id for v in season.visits.values() for s in v.scans if s.is_finished and s.views
    )
    measured = frozenset(each.tag_id for each in calipers.fruitlets)
    forecasts = _Forecasts(calipers, days, photographed & measured)
    clusters = iter_named_clusters(season)
    scores = [score_results("stored results", clusters, calipers, forecasts.predict_set_pct)]
    if not any(pair.shown and pair.calipers_mm is not None for pair in scores[0].pairs):
        raise InputError(
            f"No fruit in block {name} has the same tag, number and date in the photos"
            " and in the caliper table.",
            format_year_hint(set(calipers.visits), set(days))
            or "On the Cluster screen, give the fruitlets the numbers used in the table.",
        )
    if by_sgbm is not None:
        again = by_sgbm(iter_named_clusters(season), len(photographed))
        label, methods = "reanalyzed with SGBM", (Association.GEOMETRY,)
        scores.append(score_results(label, again, calipers, forecasts.predict_set_pct, methods))
    notes = (
        *format_warnings(check_dates(calipers.visits, date.today())),
        *table.notes,
        *(f"{format_choice(each)}." for each in choices),
        *format_warnings(warn_of(WarningCode.SUSPECTED_TYPO, typos)),
        _describe_unshared_tags(photographed, measured),
        _describe_entered_sizes(season, calipers),
        *forecasts.reasons,
    )
    refused = (
        *explain_withheld_sizes(scores[0].all_days),
        *explain_withheld_forecasts(len(photographed & measured)),
        *explain_unmatched_days(calipers.visits, days),
    )
    return Evaluation(
        name,
        forecasts.predict_set_pct(calipers),
        tuple(scores),
        _summarize_times(season),
        season.is_simulated,
        tuple(note for note in notes if note),
        refused,
    )


def _number_named_fruitlets(calipers: BlockRecord) -> BlockRecord:
    """Replace the names that a table gives in a cluster (king, L1, L2) by numbers, in order."""
    named = {
        each.tag_id for each in calipers.fruitlets if parse_fruit_number(each.fruitlet) is None
    }
    counts, fruitlets = Counter[int](), []
    for each in calipers.fruitlets:
        counts[each.tag_id] += 1
        number = str(counts[each.tag_id]) if each.tag_id in named else each.fruitlet
        fruitlets.append(replace(each, fruitlet=number))
    return replace(calipers, fruitlets=tuple(fruitlets))


def _load_entered_table(season: Season) -> CaliperTable:
    """Return the caliper sizes that were entered in the app, or raise InputError if none were."""
    record = build_caliper_record(season)
    if not record.fruitlets:
        raise InputError(
            f"No caliper sizes were entered for block {season.block.label}.",
            "Enter them on the app's Calipers screen, or name a table with --calipers.",
        )
    return CaliperTable(record, ())


class _Forecasts:
    """Forecasts from the newest two visits and the clusters that camera and calipers share."""

    def __init__(
        self, calipers: BlockRecord, photographed: Sequence[date], shared_tags: Set[int]
    ) -> None:
        self.reasons: list[str] = []
        """The reasons why there is no forecast."""
        self._shared_tags = shared_tags
        self._interval: tuple[date, date] | None = None
        shared = tuple(day for day in calipers.visits if day in photographed)
        try:
            start, end = select_interval(replace(calipers, visits=shared))
            self._interval = start.first, end.first
        except InputError:
            days = " and ".join(map(str, shared)) or "no date"
            self.reasons.append(
                f"The camera and calipers have {days} in common, which is not enough for a"
                " forecast."
            )

    def predict_set_pct(self, block: BlockRecord) -> float | None:
        """Return the predicted fruit set in percent for the clusters both instruments share.

        Returns None if there is no interval between visits, there are too few shared clusters, or
        the forecast fails. The reason for a failure is added to `reasons`.
        """
        if self._interval is None or len(self._shared_tags) < MIN_CLUSTERS:
            return None
        try:
            return compute_forecast(block.restrict_to(self._shared_tags), *self._interval).set_pct
        except InputError as error:
            if error.message not in self.reasons:
                self.reasons.append(error.message)
            return None


def _describe_entered_sizes(season: Season, table: BlockRecord) -> str:
    """Describe the caliper sizes entered in the field that differ from a table, if any."""
    known = {(each.tag_id, each.fruitlet): each.sightings for each in table.fruitlets}
    other = missing = 0
    scans = (scan for visit in season.visits.values() for scan in visit.scans)
    for scan, (number, size) in ((s, each) for s in scans for each in s.caliper_sheet.items()):
        seen = known.get((scan.tag_id, str(number)), {}).get(scan.day)
        if size.diameter_mm is None:
            continue
        if seen is None or seen.diameter_mm is None:
            missing += 1
        elif abs(seen.diameter_mm - size.diameter_mm) > SAME_MM:
            other += 1
    if not other and not missing:
        return ""
    return (
        f"Of the caliper sizes entered in the field, {other} differ from the table and"
        f" {missing} are not in it. Only the table is used here."
    )


def _describe_unshared_tags(photographed: Set[int], measured: Set[int]) -> str:
    """Describe the clusters that are only in the captures or only in the table, if any."""
    only = (
        ("tags only in the table", measured - photographed),
        ("tags only in the block", photographed - measured),
    )
    parts = [f"{what}: {', '.join(map(str, sorted(tags)))}" for what, tags in only if tags]
    return f"Excluded from both forecasts: {'; '.join(parts)}." if parts else ""


def _summarize_times(season: Season) -> dict[str, Timing]:
    """Summarize the times per cluster over all visits, excluding pauses."""
    clusters = [each for visit in season.visits.values() for each in visit.compute_times().clusters]
    timed = {
        "from the first photo to acceptance": [c.at_cluster_s for c in clusters],
        "from one cluster to the next, including walking": [c.since_last_s for c in clusters],
    }
    found = {
        what: summarize_times([s for s in times if s is not None and not is_pause(s)])
        for what, times in timed.items()
    }
    return {what: seconds for what, seconds in found.items() if seconds is not None}
