"""Comparison of a cluster's captures across visits, for the Two days and Walk screens."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import date
from itertools import combinations, pairwise, product

from sqlite_utils import Database

from fieldcam.dataset.history import choose_tag, list_block_tags
from fieldcam.session.caliper_sheet import CaliperSheet, load_caliper_sheet
from fieldcam.session.view import build_displayed_capture
from fieldcam.store.captures import fetch_result
from fieldcam.store.clusters import (
    ClusterRows,
    load_numbers,
    load_rows_with_unfinished,
    load_scan_rows,
    load_tracks,
)
from fieldcam.store.queries.history import find_capture_record
from fieldcam.store.queries.measurements import StoredView
from fieldcam.tracking.tracks import Track, get_numbers
from fieldcam.types import (
    EntryId,
)
from fieldcam.types.state import DisplayedCapture, WalkState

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


def load_comparison(
    database: Database, state: WalkState, requested: int | None, before: ClusterComparison | None
) -> ClusterComparison | None:
    """Load a cluster's captures and fruitlet tracks for comparison between visits.

    `requested` is the tag ID; see `choose_tag` for the default. The previous comparison `before` is
    reused if it is still current. Returns None if there is no cluster to show.
    """
    tags = list_block_tags(database, state)
    tag_id = choose_tag(requested, state, tags)
    if tag_id is None:
        return None
    rows = load_rows_with_unfinished(database, state.route.block, tag_id)
    if before is not None and before.rows == rows:
        return replace(before, tags=tags)
    tracks = load_tracks(database, rows)
    numbers = get_numbers(tracks)
    listed, days = Counter(ref.result for ref in numbers), []
    for visit in rows.visits:
        # A photo without a listed fruitlet is worth showing only if the visit has no other.
        views = sorted(visit.captures, key=lambda view: -listed[view.result])
        views = [view for view in views if listed[view.result]] or views[:1]
        days.append([_load_view(database, view).with_numbers(numbers) for view in views])
    return ClusterComparison(tags, rows, pair_captures([day for day in days if day]), tracks)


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


def load_numbered_capture(
    database: Database, block: EntryId, capture: EntryId
) -> DisplayedCapture | None:
    """Load a capture for display with its fruitlets' numbers, or None if it does not exist."""
    if (record := find_capture_record(database, capture)) is None:
        return None
    result = None if record.result is None else fetch_result(database, record.result.id)
    record = record.with_numbers(load_numbers(database, block, record.tag_id))
    return build_displayed_capture(database, record, result)


def load_sheet_and_photo(
    database: Database, block: EntryId, tag_id: int, day: date
) -> tuple[CaliperSheet, DisplayedCapture | None]:
    """Load a cluster's caliper sheet for a day, and the photo that shows its fruitlets, if any."""
    sheet = load_caliper_sheet(database, block, tag_id, day)
    photo = None if sheet.photo is None else load_numbered_capture(database, block, sheet.photo)
    return sheet, photo


def load_last_photo(
    database: Database, block: EntryId, tag_id: int, day: date
) -> DisplayedCapture | None:
    """Load the fullest photo of a cluster's last finished scan before a day, if there is one."""
    visits = load_scan_rows(database, block, tag_id, day).visits
    earlier = [visit for visit in visits if visit.day < day and visit.captures]
    return _load_view(database, earlier[-1].fullest) if earlier else None


def _load_view(database: Database, view: StoredView) -> DisplayedCapture:
    record = find_capture_record(database, view.capture)
    assert record is not None  # It was just listed.
    return build_displayed_capture(database, record, fetch_result(database, view.result))
