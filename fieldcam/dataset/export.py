"""The data of stored blocks for export, with all annotations applied."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from sqlite_utils import Database

from fieldcam.dataset.forecast import load_block_tracks
from fieldcam.io.block_tables import BlockRows, TableRow
from fieldcam.store.captures import fetch_packed_result, fetch_result
from fieldcam.store.clusters import load_numbers
from fieldcam.store.queries.blocks import get_tree_by_tag, list_visits
from fieldcam.store.queries.calipers import list_caliper_sizes
from fieldcam.store.queries.history import (
    list_annotations,
    list_capture_rows,
    list_other_notes,
    list_visit_captures,
)
from fieldcam.store.queries.measurements import get_fruit_names
from fieldcam.tracking.tracks import Track
from fieldcam.types import Action, BlockSummary, CaptureRecord, EntryId, MarkKind, ReviewedCapture


def list_block_captures(database: Database, block: EntryId) -> tuple[CaptureRecord, ...]:
    """Return all captures of a block in date order, with the numbers of their fruitlets."""
    visits = list_visits(database, block)
    records = [record for visit in visits for record in list_visit_captures(database, visit.id)]
    numbers = {tag: load_numbers(database, block, tag) for tag in {each.tag_id for each in records}}
    return tuple(record.with_numbers(numbers[record.tag_id]) for record in records)


def list_accepted_captures(database: Database, block: EntryId) -> tuple[CaptureRecord, ...]:
    """Return a block's accepted captures that have a result."""
    return tuple(
        record
        for record in list_block_captures(database, block)
        if record.action is Action.ACCEPT and record.result is not None
    )


def load_reviewed_capture(database: Database, record: CaptureRecord) -> ReviewedCapture:
    """Load an accepted capture's full result with the operator's corrections applied.

    The result includes masks, point clouds and disparity. Detections marked as not a fruitlet are
    removed.

    Raises:
        CorruptResultError: If the stored result is corrupted.
    """
    assert record.result is not None  # Only captures with a result are passed.
    result = fetch_result(database, record.result.id)
    seen = {each.id: each for each in record.result.fruitlets}
    fruitlets = tuple(
        replace(each, in_target=seen[each.id].in_target)
        for each in result.fruitlets
        if MarkKind.NOT_A_FRUITLET not in seen[each.id].marks
    )
    names = get_fruit_names(database, record.result.id)
    return ReviewedCapture(record, replace(result, fruitlets=fruitlets), names)


def iter_fruitlet_rows(
    database: Database,
    block: BlockSummary,
    records: Sequence[CaptureRecord],
) -> Iterator[TableRow]:
    """Yield a table row for each fruitlet in these captures, unseen, or measured with calipers."""
    clusters = load_block_tracks(database, block.id)
    tracks: dict[tuple[int | None, int | None], Track] = {
        (each.tag_id, track.number): track for each in clusters for track in each.tracks
    }
    builder = replace(_make_row_builder(database, block), tracks=tracks)
    for record in records:
        if record.result is None:
            yield from builder.fruitlet_rows(record)
        else:
            parsed = fetch_packed_result(database, record.result.id)
            names = get_fruit_names(database, record.result.id)
            yield from builder.fruitlet_rows(record, parsed, names)
    for cluster in clusters:
        for track in cluster.tracks:
            yield from builder.rows_without_photo(cluster.tag_id, track)


def iter_annotation_rows(
    database: Database, block: BlockSummary, records: Sequence[CaptureRecord]
) -> Iterator[TableRow]:
    """Yield a table row for each active annotation on a block's clusters, captures and visits."""
    builder = _make_row_builder(database, block)
    for tag_id in builder.tags(records):
        numbers = load_numbers(database, block.id, tag_id)
        for annotation in list_annotations(database, block.id, tag_id, numbers):
            yield builder.annotation_row(tag_id, annotation)
    for note in list_other_notes(database, block.id):
        yield builder.annotation_row(None, note)


def iter_capture_rows(database: Database, block: BlockSummary) -> Iterator[TableRow]:
    """Return a table row for each capture of a block."""
    return map(
        _make_row_builder(database, block).capture_row, list_capture_rows(database, block.id)
    )


def _make_row_builder(database: Database, block: BlockSummary) -> BlockRows:
    """Create a builder of export table rows with a block's trees and caliper sizes."""
    sizes = list_caliper_sizes(database, block.id)
    return BlockRows(
        block,
        get_tree_by_tag(database, block.id),
        {(size.tag_id, size.day, size.fruit): size.diameter_mm for size in sizes},
    )
