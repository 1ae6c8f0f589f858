"""Comparison of a cluster's captures across visits, for the Two days and Walk screens."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import combinations, pairwise, product

from sqlite_utils import Database

from fieldcam.growth.places import Track
from fieldcam.session.over_days.cluster_history import block_tags, tag_to_show
from fieldcam.session.over_days.growing import (
    ClusterRows,
    rows_with_undecided,
    tracks_of,
    undecided,
    visits_read,
)
from fieldcam.session.viewing import left_to_tell, shown_picture
from fieldcam.store.queries.history import capture_record
from fieldcam.values import Answer, EntryId, Place
from fieldcam.values.state import Shown, WalkState

Pair = tuple[Shown, Shown]
"""The earlier and the later capture."""


@dataclass(frozen=True, slots=True, eq=False)
class FollowedPictures:
    """A cluster's captures and the tracks of its fruitlets."""

    tags: tuple[int, ...]
    """All tags of the block."""
    rows: ClusterRows
    """The input rows."""
    groups: tuple[tuple[Pair, ...], ...]
    """The pairs of captures for each two consecutive visits."""
    tracks: tuple[Track, ...]
    left: Mapping[EntryId, int]
    """The number of unexplained missing fruitlets in each undecided capture."""

    def told(self, pair: Pair) -> Mapping[Place, Answer]:
        """Return the answers about missing fruitlets on the pair's later day."""
        day = pair[1].record.day
        return dict(next((visit.told for visit in self.rows.visits if visit.day == day), ()))


def followed_pictures(
    database: Database, state: WalkState, asked: int | None, before: FollowedPictures | None
) -> FollowedPictures | None:
    """Load and track a cluster, reusing `before` if current. Return None without a cluster."""
    tags = block_tags(database, state)
    tag_id = tag_to_show(asked, state, tags)
    if tag_id is None:
        return None
    rows = rows_with_undecided(database, state.route.block, tag_id)
    block = state.route.block
    left = {
        each.id: left_to_tell(database, block, each) for each in undecided(database, block, tag_id)
    }
    if before is not None and before.rows == rows:
        return replace(before, tags=tags, left=left)
    visits = visits_read(database, rows)
    whole = {view.id: view.reading for visit in visits for view in visit.views}
    days = []
    for visit in rows.visits:
        records = [capture_record(database, picture.capture) for picture in visit.pictures]
        days.append(
            [
                shown_picture(database, record, whole[record.result.id])
                for record in records
                if record is not None and record.result is not None and record.result.id in whole
            ]
        )
    return FollowedPictures(
        tags,
        rows,
        pairs_of([day for day in days if day]),
        tracks_of(rows, visits),
        left,
    )


def pairs_of(days: Sequence[Sequence[Shown]]) -> tuple[tuple[Pair, ...], ...]:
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
