"""Evaluation of a stored block against caliper measurements."""

from collections.abc import Callable, Iterable, Iterator, Sequence, Set
from dataclasses import replace
from datetime import date

from sqlite_utils import Database

from fieldcam.errors import BadInput
from fieldcam.exchange.calipers.caliper_tables import CaliperTable
from fieldcam.growth.evaluation.carried import (
    MIN_CLUSTERS,
    refused_days,
    refused_forecasts,
    refused_sizes,
)
from fieldcam.growth.evaluation.evaluating import Evaluation, Seconds, score_readings, seconds_of
from fieldcam.growth.evaluation.named import NamedCluster
from fieldcam.growth.forecast import forecast
from fieldcam.growth.places import Association
from fieldcam.growth.typos import find_typos, without_typos
from fieldcam.growth.visits import chosen_interval
from fieldcam.growth.warnings.block import typo_warnings
from fieldcam.growth.warnings.dates import doubtful_dates, other_year
from fieldcam.session.over_days.growing import block_rows, visits_read
from fieldcam.store.queries.blocks import visits
from fieldcam.store.queries.calipers import caliper_sizes, named_fruitlets
from fieldcam.store.queries.durations import visit_times
from fieldcam.store.read_only import ReadOnlyStore
from fieldcam.values import BlockRecord, BlockSummary, DataKind, EntryId, Place, is_pause

SAME_MM = 0.005
"""Differences up to this are due to rounding."""
ReadAgain = Callable[[Iterable[NamedCluster], int], Iterable[NamedCluster]]
"""A function that reanalyzes clusters. Its second argument is their number."""


def evaluated(
    store: ReadOnlyStore, block: BlockSummary, table: CaliperTable, by_sgbm: ReadAgain | None = None
) -> Evaluation:
    """Compare a block's sizes and forecasts with a caliper table, and report its timing.

    `by_sgbm` reanalyzes the captures with SGBM stereo, as in the paper.

    Raises:
        InputError: If the camera and the calipers have no fruit in common.
    """
    typos = find_typos(table.record)
    database = store.database
    calipers = replace(without_typos(table.record, typos), name=block.name)
    days = [v.day for v in visits(database, block.id) if v.accepted]
    photographed = frozenset(rows.tag_id for rows in block_rows(database, block.id))
    measured = frozenset(each.tag_id for each in calipers.fruitlets)
    forecasts = _Forecasts(calipers, days, photographed & measured)
    clusters = named_clusters(database, block.id)
    readings = [score_readings("stored results", clusters, calipers, forecasts.persist_pct)]
    if not any(pair.shown and pair.calipers_mm is not None for pair in readings[0].pairs):
        raise BadInput(
            f"No fruit in block {block.name} has the same tag, name and date in the photos"
            " and in the caliper table.",
            other_year(set(calipers.visits), set(days))
            or "On the Cluster screen, give the fruitlets the names that the table uses.",
        )
    if by_sgbm is not None:
        again = by_sgbm(named_clusters(database, block.id), len(photographed))
        name, methods = "reanalyzed with SGBM", (Association.GEOMETRY,)
        readings.append(score_readings(name, again, calipers, forecasts.persist_pct, methods))
    notes = (
        *(doubt.text for doubt in doubtful_dates(calipers.visits, date.today())),
        *table.notes,
        *(warning.text for warning in typo_warnings(typos, table.cells)),
        _clusters_of_one(photographed, measured),
        _typed_otherwise(database, block.id, calipers),
        *forecasts.whys,
    )
    refused = (
        *refused_sizes(readings[0].all_days),
        *refused_forecasts(len(photographed & measured)),
        *refused_days(calipers.visits, days),
    )
    return Evaluation(
        block.name,
        forecasts.persist_pct(calipers),
        tuple(readings),
        _seconds_per_cluster(database, block.id),
        store.folder.kind is DataKind.SIMULATED,
        tuple(note for note in notes if note),
        refused,
    )


class _Forecasts:
    """Forecasts from the newest two visits and the clusters that camera and calipers share."""

    def __init__(
        self, calipers: BlockRecord, photographed: Sequence[date], shared_tags: Set[int]
    ) -> None:
        self.whys: list[str] = []
        """The reasons why there is no forecast."""
        self._shared_tags = shared_tags
        self._interval: tuple[date, date] | None = None
        shared = tuple(day for day in calipers.visits if day in photographed)
        try:
            self._interval = chosen_interval(replace(calipers, visits=shared))
        except BadInput:
            days = " and ".join(map(str, shared)) or "no date"
            self.whys.append(
                f"The camera and calipers have {days} in common, which is not enough for a"
                " forecast."
            )

    def persist_pct(self, block: BlockRecord) -> float | None:
        """Return the predicted fruit set, or None with too few clusters or an added reason."""
        if self._interval is None or len(self._shared_tags) < MIN_CLUSTERS:
            return None
        try:
            return forecast(block.only(self._shared_tags), *self._interval).set_pct
        except BadInput as error:
            if error.message not in self.whys:
                self.whys.append(error.message)
            return None


def named_clusters(database: Database, block: EntryId) -> Iterator[NamedCluster]:
    """Yield a block's clusters with the fruit names given on the Cluster screen."""
    names: dict[int, dict[Place, str]] = {}
    for each in named_fruitlets(database, block):
        names.setdefault(each.tag_id, {})[Place(each.result, each.fruitlet)] = each.fruit
    for rows in block_rows(database, block):
        found = names.get(rows.tag_id, {})
        yield NamedCluster(rows.tag_id, visits_read(database, rows), found, rows.words)


def _typed_otherwise(database: Database, block: EntryId, table: BlockRecord) -> str:
    """Describe the caliper sizes entered in the field that differ from a table, if any."""
    known = {(each.tag_id, each.fruitlet): each.sightings for each in table.fruitlets}
    other = missing = 0
    for size in caliper_sizes(database, block):
        seen = known.get((size.tag_id, size.fruit), {}).get(size.day)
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


def _clusters_of_one(photographed: Set[int], measured: Set[int]) -> str:
    """Describe the clusters that are only in the captures or only in the table, if any."""
    only = (
        ("tags only in the table", measured - photographed),
        ("tags only in the block", photographed - measured),
    )
    told = [f"{what}: {', '.join(map(str, sorted(tags)))}" for what, tags in only if tags]
    return f"Excluded from both forecasts: {'; '.join(told)}." if told else ""


def _seconds_per_cluster(database: Database, block: EntryId) -> dict[str, Seconds]:
    """Summarize the times per cluster over all visits, excluding pauses."""
    clusters = [
        cluster for visit in visits(database, block)
        for cluster in visit_times(database, visit.id).clusters
    ]  # fmt: skip
    timed = {
        "from the first photo to acceptance": [c.at_cluster_s for c in clusters],
        "from one cluster to the next, including walking": [c.since_last_s for c in clusters],
    }
    found = {
        what: seconds_of([s for s in times if s is not None and not is_pause(s)])
        for what, times in timed.items()
    }
    return {what: seconds for what, seconds in found.items() if seconds is not None}
