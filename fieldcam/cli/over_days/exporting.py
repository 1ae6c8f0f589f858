"""`fieldcam export`: stored data in formats for other programs."""

from __future__ import annotations

import argparse
from collections.abc import Callable, Iterable, Iterator, Sequence
from datetime import date
from pathlib import Path
from typing import TYPE_CHECKING

from fieldcam.cli.arguments import Parser, Subparsers, add_block, add_command, add_group
from fieldcam.cli.console import narrate
from fieldcam.cli.looking import looked_at
from fieldcam.cli.over_days.stored_block import stored_block
from fieldcam.cli.progress import progress
from fieldcam.errors import BadInput, FieldcamError
from fieldcam.words import number_of

if TYPE_CHECKING:
    from sqlite_utils import Database

    from fieldcam.codec.forms import ReadingForm
    from fieldcam.exchange.block_tables import TableRow
    from fieldcam.images.colour import ColourRatio
    from fieldcam.session.over_days.exported import Colours
    from fieldcam.store.read_only import ReadOnlyStore
    from fieldcam.values import (
        BlockRecord,
        BlockSummary,
        CaptureRecord,
        CheckedPicture,
        EntryId,
        ImageU8,
    )

    Files = Callable[[Iterable[tuple[CheckedPicture, ImageU8]]], Iterator[tuple[str, bytes]]]

WHY_CSV = "the table is written as CSV"
WHY_MAP = "the map is written as GeoJSON"
NOTHING = "no accepted photo, so there is nothing to export"


def register(commands: Subparsers[Parser]) -> None:
    """Register the `export` commands."""
    shapes = add_group(commands, "export", "export stored data for other programs", "shape")
    table = add_command(
        shapes, "csv", "all results, with a row for each fruitlet in each photo", _csv
    )
    table.add_argument("out", type=Path, metavar="OUT", help="the CSV file to write")
    table.add_argument(
        "--words",
        type=Path,
        metavar="CSV",
        help="also write the annotations: notes, marks and corrections",
    )
    table.add_argument(
        "--captures", type=Path, metavar="CSV", help="also write a table of all photos"
    )
    table.add_argument(
        "--colours",
        action="store_true",
        help="add each fruitlet's red/green ratio, which does not measure ripeness",
    )
    wide = add_command(shapes, "wide", "a row for each fruitlet, a column for each visit", _wide)
    wide.add_argument("out", type=Path, metavar="OUT", help="the CSV file to write")
    trees = add_command(
        shapes, "geojson", "trees for a task map, with fruit set, sizes and verdict", _geojson
    )
    trees.add_argument("out", type=Path, metavar="OUT", help="the GeoJSON file to write")
    coco = add_command(shapes, "coco", "accepted photos with masks, for labeling", _coco)
    clouds = add_command(shapes, "ply", "accepted photos as colored point clouds", _ply)
    for parser in (coco, clouds):
        parser.add_argument("out", type=Path, metavar="OUT", help="the folder to create")
    for parser in (table, coco, clouds):
        add_block(parser, "a stored block (default: all)")
    for parser in (wide, trees):
        add_block(parser, "a stored block (default: the newest with two visits)")


def _csv(arguments: argparse.Namespace) -> None:
    from fieldcam.disk.targets import check_new_targets, write_target
    from fieldcam.exchange.block_tables import CAPTURE_COLUMNS, READING_COLUMNS, WORD_COLUMNS
    from fieldcam.exchange.tables.written import table_csv
    from fieldcam.session.over_days.exported import (
        captures_of,
        picture_rows,
        table_rows,
        word_rows,
    )

    targets = [arguments.out, arguments.words, arguments.captures]
    check_new_targets((each for each in targets if each is not None), ".csv", WHY_CSV)
    rows: list[TableRow] = []
    words: list[TableRow] = []
    pictures: list[TableRow] = []
    with looked_at(arguments.data) as store:
        colours: Colours = _colours(store) if arguments.colours else lambda capture, form: {}
        for block in _blocks(arguments, store):
            records = captures_of(store.database, block.id)
            rows += table_rows(store.database, block, records, colours)
            if arguments.words is not None:
                words += word_rows(store.database, block, records)
            if arguments.captures is not None:
                pictures += picture_rows(store.database, block)
    if not rows:
        raise BadInput("No photos have been taken yet, so there is nothing to export.")
    columns = READING_COLUMNS, WORD_COLUMNS, CAPTURE_COLUMNS
    for target, names, written in zip(targets, columns, (rows, words, pictures), strict=True):
        if target is not None:
            write_target(target, table_csv(names, written).encode())
            narrate(f"Wrote {number_of(len(written), 'row')} to {target}.")


def _colours(store: ReadOnlyStore) -> Colours:
    """Return a color lookup that reports and skips unreadable captures."""
    from fieldcam.session.over_days.fruit_colours import fruit_colours

    def look(capture: EntryId, form: ReadingForm) -> dict[int, ColourRatio]:
        try:
            return fruit_colours(store.database, capture, form)
        except FieldcamError as error:
            narrate(f"No colors for photo {capture}: {error}")
            return {}

    return look


def _wide(arguments: argparse.Namespace) -> None:
    from fieldcam.disk.targets import check_new_target, write_target
    from fieldcam.exchange.calipers.wide import wide_table

    check_new_target(arguments.out, ".csv", WHY_CSV)
    with looked_at(arguments.data) as store:
        record = _followed(store.database, stored_block(store.database, arguments.block, visits=2))
    write_target(arguments.out, wide_table(record).encode())
    narrate(
        f"Wrote {number_of(len(record.fruitlets), 'fruitlet')} of block {record.name} to"
        f" {arguments.out}. Read it with `fieldcam growth --calipers {arguments.out}`."
    )


def _geojson(arguments: argparse.Namespace) -> None:
    import json

    from fieldcam.disk.targets import check_new_target, write_target
    from fieldcam.growth.forecast import forecast
    from fieldcam.growth.visits import chosen_interval
    from fieldcam.report.documents.task_map import task_map
    from fieldcam.session.over_days.tree_map import tree_map
    from fieldcam.values import DataKind

    check_new_target(arguments.out, ".geojson", WHY_MAP)
    with looked_at(arguments.data) as store:
        block = stored_block(store.database, arguments.block, visits=2)
        record = _followed(store.database, block)
        found = forecast(record, *chosen_interval(record))
        simulated = store.folder.kind is DataKind.SIMULATED
        trees = tree_map(store.database, block.id, found, None if simulated else date.today())
    unplaced = [tree.label for tree in trees if tree.place is None]
    if len(unplaced) == len(trees):
        raise BadInput(
            f"No tree in block {block.name} has a known position, so there is no map to write.",
            "Photos get a position when a GPS receiver is plugged in.",
        )
    document = task_map(found, trees, simulated)
    write_target(arguments.out, json.dumps(document, indent=1, allow_nan=False).encode())
    placed = number_of(len(trees) - len(unplaced), "tree")
    narrate(f"Wrote {placed} of block {block.name} to {arguments.out}.")
    if unplaced:
        narrate(f"Omitted trees without a known position: {', '.join(unplaced)}.")


def _followed(database: Database, block: BlockSummary) -> BlockRecord:
    """Track a block's fruitlets as `fieldcam growth` does."""
    from fieldcam.growth.places import Association
    from fieldcam.session.over_days.block_growth import block_record, known_clusters
    from fieldcam.session.over_days.growing import block_rows
    from fieldcam.store.queries.blocks import is_without_tags

    if is_without_tags(database, block.id):
        raise BadInput(
            f"Block {block.name} has no tags, so its fruitlets and trees are not tracked.",
            "Use `fieldcam export csv` for its sizes.",
        )
    method = Association.GEOMETRY
    rows = block_rows(database, block.id)
    if not rows:
        raise BadInput(f"Block {block.name} has {NOTHING}.")
    known = known_clusters(database, rows, {}, (method,))
    followed = tuple(progress(known, len(rows), "cluster"))
    return block_record(database, block.id, followed, method)


def _coco(arguments: argparse.Namespace) -> None:
    from fieldcam.exchange.coco import coco_files

    _write_folder(arguments, coco_files)


def _ply(arguments: argparse.Namespace) -> None:
    from fieldcam.exchange.ply import ply_files

    _write_folder(arguments, ply_files)


def _write_folder(arguments: argparse.Namespace, files_of: Files) -> None:
    """Write a folder of files from the accepted captures atomically."""
    from fieldcam.disk.durable import new_folder
    from fieldcam.disk.targets import check_new_folder
    from fieldcam.session.over_days.exported import accepted_of

    check_new_folder(arguments.out)
    left_out: list[str] = []
    with looked_at(arguments.data) as store:
        blocks = _blocks(arguments, store)
        records = [each for block in blocks for each in accepted_of(store.database, block.id)]
        if not records:
            raise BadInput(f"There is {NOTHING}.")
        with new_folder(arguments.out) as write:
            written = 0
            for file_name, content in files_of(_pictures(store, records, left_out)):
                write(file_name, content)
                written += 1
            if len(left_out) == len(records):
                raise BadInput(f"No photo could be exported: {left_out[0]}")
            if not written:
                raise BadInput("No accepted photo has depth.")
    for each in left_out:
        narrate(f"Skipped {each}")
    narrate(f"Wrote {number_of(written, 'file')} to {arguments.out}.")


def _pictures(
    store: ReadOnlyStore, records: Sequence[CaptureRecord], left_out: list[str]
) -> Iterator[tuple[CheckedPicture, ImageU8]]:
    """Yield captures with their rectified left images, adding any errors to `skipped`."""
    from fieldcam.session.over_days.exported import checked_picture
    from fieldcam.session.over_days.left_images import rectified_left
    from fieldcam.values import cluster_name

    for record in progress(records, len(records), "picture"):
        try:
            picture = checked_picture(store.database, record)
            left = rectified_left(store.database, record.id, picture.reading.calibration)
        except FieldcamError as error:
            where = f"{cluster_name(record.tag_id)} on {record.day}, view {record.view}"
            left_out.append(f"{where}: {error}")
        else:
            yield picture, left


def _blocks(arguments: argparse.Namespace, store: ReadOnlyStore) -> Sequence[BlockSummary]:
    from fieldcam.store.queries.blocks import blocks

    if arguments.block is None:
        return blocks(store.database)
    return (stored_block(store.database, arguments.block),)
