"""Comparison of a cluster's captures across visits, for the Two days and Walk screens."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import combinations, pairwise, product

from sqlite_utils import Database

from fieldcam.growth.places import Track
from fieldcam.session.over_days.cluster_history import choose_tag, list_block_tags
from fieldcam.session.over_days.growing import (
    ClusterRows,
    compute_tracks,
    list_undecided,
    load_rows_with_undecided,
    load_visits,
)
from fieldcam.session.viewing import build_displayed_capture, count_unexplained
from fieldcam.store.queries.history import find_capture_record
from fieldcam.values import Answer, EntryId, FruitletRef
from fieldcam.values.state import DisplayedCapture, WalkState

Pair = tuple[DisplayedCapture, DisplayedCapture]
"""The earlier and the later capture."""


@dataclass(frozen=True, slots=True, eq=False)
class ClusterComparison:
    """A cluster's captures and the tracks of its fruitlets."""

    tags: tuple[int, ...]
    """All tags of the block."""
    rows: ClusterRows
    """The input rows."""
    groups: tuple[tuple[Pair, ...], ...]
    """The pairs of captures for each two consecutive visits."""
    tracks: tuple[Track, ...]
    unexplained: Mapping[EntryId, int]
    """The number of unexplained missing fruitlets in each undecided capture."""

    def get_answers(self, pair: Pair) -> Mapping[FruitletRef, Answer]:
        """Return the answers about missing fruitlets on the pair's later day."""
        day = pair[1].record.day
        return dict(next((visit.answers for visit in self.rows.visits if visit.day == day), ()))


def load_comparison(
    database: Database, state: WalkState, requested: int | None, before: ClusterComparison | None
) -> ClusterComparison | None:
    """Load and track a cluster, reusing `before` if current. Return None without a cluster."""
    tags = list_block_tags(database, state)
    tag_id = choose_tag(requested, state, tags)
    if tag_id is None:
        return None
    rows = load_rows_with_undecided(database, state.route.block, tag_id)
    block = state.route.block
    unexplained = {
        each.id: count_unexplained(database, block, each)
        for each in list_undecided(database, block, tag_id)
    }
    if before is not None and before.rows == rows:
        return replace(before, tags=tags, unexplained=unexplained)
    visits = load_visits(database, rows)
    results = {view.id: view.result for visit in visits for view in visit.views}
    days = []
    for visit in rows.visits:
        records = [find_capture_record(database, capture.capture) for capture in visit.captures]
        days.append(
            [
                build_displayed_capture(database, record, results[record.result.id])
                for record in records
                if record is not None and record.result is not None and record.result.id in results
            ]
        )
    return ClusterComparison(
        tags,
        rows,
        pair_captures([day for day in days if day]),
        compute_tracks(rows, visits),
        unexplained,
    )


def pair_captures(days: Sequence[Sequence[DisplayedCapture]]) -> tuple[tuple[Pair, ...], ...]:
    """Pair the captures of each two consecutive visits, first across days and then within.

    `days` holds the captures of each visit that has any, in date order.
    """
    if len(days) == 1:
        within = tuple(combinations(days[0], 2))
        return (within,) if within else ()
    return tuple(
        (*product(one, other), *combinations(one, 2), *combinations(other, 2))
        for one, other in pairwise(days)
    )
