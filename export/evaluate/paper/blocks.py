"""The paper's scores for a stored block: its sizes, association, forecasts and timing."""

from collections.abc import Callable, Iterable, Iterator, Sequence, Set
from dataclasses import replace
from datetime import date

from export.evaluate.paper.clusters import NamedCluster, iter_named_clusters, name_by_size
from export.evaluate.paper.pairs import explain_unmatched_days, explain_withheld_sizes
from export.evaluate.paper.scores import Evaluation, Timing, score_results, summarize_times
from fieldcam._util.text import format_count
from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.calipers import CaliperTable
from fieldcam.growth.forecast import compute_forecast
from fieldcam.growth.typos import exclude_sizes, find_season_typos
from fieldcam.growth.visits import select_interval
from fieldcam.growth.warnings import WarningCode, warn_of
from fieldcam.report.growth_warnings import format_choice, format_warnings
from fieldcam.storage.journal.season import Season
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.tracking.tracks import Association
from fieldcam.types import BlockRecord, is_pause
from fieldcam.workflows.evaluation.calipers import (
    explain_no_overlap,
    list_table_notes,
    load_entered_table,
)
from fieldcam.workflows.evaluation.text import PAIRING_CAVEAT

STORED_RESULTS = "stored results"
"""The name of the result set that the data folder holds."""
ASSOCIATION_CAVEAT = (
    "Matches are scored against the confirmed lists only. These began as the tracker's own answer,"
    " so they favor the geometry method unless a person has compared every match."
)
MIN_CLUSTERS = 10
"""The minimum for comparing forecasts. With fewer clusters, one fruitlet shifts the set by points.
"""
Reanalyzer = Callable[[Iterable[NamedCluster], int], Iterable[NamedCluster]]
"""A function that reanalyzes clusters. Its second argument is their number."""


def evaluate_block(
    season: StoredSeason, table: CaliperTable | None = None, by_sgbm: Reanalyzer | None = None
) -> Evaluation:
    """Compare a block's sizes and forecasts with a caliper table, and report its timing.

    Without `table`, the caliper sizes that were entered in the app are used. `by_sgbm` reanalyzes
    the captures with SGBM stereo, as in the paper.

    Raises:
        InputError: If the camera and the calipers have no fruit in common.
    """
    calipers, table_notes = _interpret_table(season, table or load_entered_table(season))
    days = [visit.day for visit in season.visits.values() if visit.scanned and visit.captures]
    photographed = frozenset(
        s.tag_id for v in season.visits.values() for s in v.scans if s.has_measurements and s.views
    )
    measured = frozenset(each.tag_id for each in calipers.fruitlets)
    forecasts = _Forecasts(calipers, days, photographed & measured)
    predict = forecasts.predict_set_pct
    paired = name_by_size(season, calipers)
    scores = [score_results(STORED_RESULTS, iter_named_clusters(season), paired, predict)]
    if not any(pair.shown and pair.calipers_mm is not None for pair in scores[0].pairs):
        raise InputError(
            f"No cluster of block {season.block.label} has photos and caliper sizes of one day.",
            explain_no_overlap(calipers.visits, days),
        )
    if by_sgbm is not None:
        again = by_sgbm(iter_named_clusters(season), len(photographed))
        methods = [Association.GEOMETRY]
        scores.append(score_results("reanalyzed with SGBM", again, paired, predict, methods))
    persist_pct = predict(calipers)
    unshared = _describe_unshared_tags(photographed, measured)
    notes = (PAIRING_CAVEAT, ASSOCIATION_CAVEAT, *table_notes, unshared, *forecasts.reasons)
    return Evaluation(
        season.block.label,
        persist_pct,
        tuple(scores),
        _summarize_times(season),
        season.is_simulated,
        tuple(note for note in notes if note),
        (
            *explain_withheld_sizes(scores[0].all_days),
            *explain_unmatched_days(calipers.visits, days),
            *explain_withheld_forecasts(len(photographed & measured)),
        ),
    )


def _interpret_table(season: Season, table: CaliperTable) -> tuple[BlockRecord, list[str]]:
    """Return a table's sizes without blanks and suspected typos, and notes on those."""
    reading = table.stated.read()
    calipers = reading.block
    typos = find_season_typos(calipers)
    notes = list_table_notes(season, table)
    notes += [f"{format_choice(choice)}." for choice in reading.choices]
    notes += format_warnings(warn_of(WarningCode.SUSPECTED_TYPO, typos))
    calipers = exclude_sizes(calipers, (typo.size for typo in typos))
    return replace(calipers, name=season.block.label), notes


def explain_withheld_forecasts(clusters: int) -> Iterator[str]:
    """Yield a note if the camera and calipers share too few clusters to compare forecasts."""
    if clusters < MIN_CLUSTERS:
        yield (
            "The camera and caliper forecasts are not compared: they have"
            f" {format_count(clusters, 'cluster')} in common, and {MIN_CLUSTERS} are needed."
        )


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
        "from the first photo to the last": [c.at_cluster_s for c in clusters],
        "from one cluster to the next, including walking": [c.since_last_s for c in clusters],
    }
    found = {
        what: summarize_times([s for s in times if s is not None and not is_pause(s)])
        for what, times in timed.items()
    }
    return {what: seconds for what, seconds in found.items() if seconds is not None}
