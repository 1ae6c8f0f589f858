"""The data of stored blocks for export, with all annotations applied."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace

from sqlite_utils import Database

from fieldcam.codec.forms import ReadingForm
from fieldcam.codec.readings import parse_reading
from fieldcam.exchange.block_tables import BlockRows, TableRow
from fieldcam.images.colour import ColourRatio
from fieldcam.store.queries.blocks import tree_of_tags, visits
from fieldcam.store.queries.calipers import caliper_sizes, names_in
from fieldcam.store.queries.history import (
    capture_rows,
    cluster_marks,
    other_notes,
    said,
    visit_captures,
)
from fieldcam.store.readings import stored_reading
from fieldcam.store.seals import sealed_document
from fieldcam.values import (
    Action,
    BlockSummary,
    CaptureRecord,
    CheckedPicture,
    EntryId,
    MarkKind,
)


def captures_of(database: Database, block: EntryId) -> tuple[CaptureRecord, ...]:
    """Return all captures of a block in date order."""
    found = (visit_captures(database, visit.id) for visit in visits(database, block))
    return tuple(record for records in found for record in records)


def accepted_of(database: Database, block: EntryId) -> tuple[CaptureRecord, ...]:
    """Return a block's accepted captures that have a result."""
    return tuple(
        record
        for record in captures_of(database, block)
        if record.action is Action.ACCEPT and record.result is not None
    )


def checked_picture(database: Database, record: CaptureRecord) -> CheckedPicture:
    """Load an accepted capture with masks, clouds and disparity, or raise CorruptResultError."""
    assert record.result is not None  # Only captures with a result are passed.
    reading = stored_reading(database, record.result.id)
    seen = {each.id: each for each in record.result.fruitlets}
    fruitlets = tuple(
        replace(each, in_target=seen[each.id].in_target)
        for each in reading.fruitlets
        if MarkKind.NOT_A_FRUITLET not in seen[each.id].marks
    )
    names = names_in(database, record.result.id)
    return CheckedPicture(record, replace(reading, fruitlets=fruitlets), names)


Colours = Callable[[EntryId, ReadingForm], Mapping[int, ColourRatio]]
"""A function that returns the colors of a capture's fruitlets."""


def table_rows(
    database: Database,
    block: BlockSummary,
    records: Sequence[CaptureRecord],
    colours: Colours,
) -> Iterator[TableRow]:
    """Yield a table row for each fruitlet in these captures and each unseen one."""
    told = _rows_of(database, block)
    for record in records:
        if record.result is None:
            yield from told.of_picture(record)
        else:
            form = parse_reading(sealed_document(database, record.result.id)).form
            names = names_in(database, record.result.id)
            yield from told.of_picture(record, form, names, colours(record.id, form))
    days = {visit.id: visit.day for visit in visits(database, block.id)}
    for tag_id in told.tags(records):
        for mark in cluster_marks(database, block.id, tag_id):
            yield from told.of_mark(tag_id, days[mark.visit], mark)


def word_rows(
    database: Database, block: BlockSummary, records: Sequence[CaptureRecord]
) -> Iterator[TableRow]:
    """Yield a table row for each active annotation on a block's clusters, captures and visits."""
    told = _rows_of(database, block)
    for tag_id in told.tags(records):
        for word in said(database, block.id, tag_id):
            yield told.of_word(tag_id, word)
    for note in other_notes(database, block.id):
        yield told.of_word(None, note)


def picture_rows(database: Database, block: BlockSummary) -> Iterator[TableRow]:
    """Return a table row for each capture of a block."""
    return map(_rows_of(database, block).of_capture, capture_rows(database, block.id))


def _rows_of(database: Database, block: BlockSummary) -> BlockRows:
    sizes = caliper_sizes(database, block.id)
    return BlockRows(
        block,
        tree_of_tags(database, block.id),
        {(size.tag_id, size.day, size.fruit): size.diameter_mm for size in sizes},
    )
