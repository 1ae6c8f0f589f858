"""`fieldcam export`: stored data in formats for other programs."""

from __future__ import annotations

import argparse
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from fieldcam._util.text import format_count
from fieldcam.cli.arguments import Parser, Subparsers, add_block, add_command, add_group
from fieldcam.cli.common import choose_block, open_data
from fieldcam.cli.console import narrate, show_progress
from fieldcam.errors import FieldcamError, InputError

if TYPE_CHECKING:
    from sqlite_utils import Database

    from fieldcam.io.block_tables import TableRow
    from fieldcam.store.read_only import ReadOnlyStore
    from fieldcam.types import (
        BlockRecord,
        BlockSummary,
        CaptureRecord,
        ImageU8,
        ReviewedCapture,
    )

    FileBuilder = Callable[[Iterable[tuple[ReviewedCapture, ImageU8]]], Iterator[tuple[str, bytes]]]

CSV_REASON = "the table is written as CSV"
GEOJSON_REASON = "the map is written as GeoJSON"
NOTHING_TO_EXPORT = "no accepted photo, so there is nothing to export"


def register(commands: Subparsers[Parser]) -> None:
    """Register the `export` commands."""
    formats = add_group(commands, "export", "export stored data for other programs", "shape")
    table = add_command(
        formats, "csv", "export all results, with a row for each fruitlet in each photo", _run_csv
    )
    table.add_argument("out", type=Path, metavar="OUT", help="the CSV file to write")
    table.add_argument(
        "--annotations",
        type=Path,
        metavar="CSV",
        help="also write the annotations: notes, marks and corrections",
    )
    table.add_argument(
        "--captures", type=Path, metavar="CSV", help="also write a table of all photos"
    )
    wide = add_command(
        formats, "wide", "export a row for each fruitlet and a column for each visit", _run_wide
    )
    wide.add_argument("out", type=Path, metavar="OUT", help="the CSV file to write")
    trees = add_command(
        formats,
        "geojson",
        "export trees for a task map, with fruit set, sizes and verdict",
        _run_geojson,
    )
    trees.add_argument("out", type=Path, metavar="OUT", help="the GeoJSON file to write")
    coco = add_command(
        formats, "coco", "export accepted photos with masks, for labeling", _run_coco
    )
    clouds = add_command(formats, "ply", "export accepted photos as colored point clouds", _run_ply)
    for parser in (coco, clouds):
        parser.add_argument("out", type=Path, metavar="OUT", help="the folder to create")
    for parser in (table, coco, clouds):
        add_block(parser, "a stored block (default: all)")
    for parser in (wide, trees):
        add_block(parser, "a stored block (default: the newest with two visits)")


def _run_csv(arguments: argparse.Namespace) -> None:
    """Run `fieldcam export csv`: write the table of fruitlets in each photo.

    Tables of annotations and of captures are also written if requested.
    """
    from fieldcam._util.atomic import check_new_targets, write_target
    from fieldcam.dataset.export import (
        iter_annotation_rows,
        iter_capture_rows,
        iter_fruitlet_rows,
        list_block_captures,
    )
    from fieldcam.io.block_tables import ANNOTATION_COLUMNS, CAPTURE_COLUMNS, FRUITLET_COLUMNS
    from fieldcam.io.output import format_csv_table

    targets = [arguments.out, arguments.annotations, arguments.captures]
    check_new_targets((each for each in targets if each is not None), ".csv", CSV_REASON)
    rows: list[TableRow] = []
    annotations: list[TableRow] = []
    captures: list[TableRow] = []
    with open_data(arguments.data) as store:
        for block in _select_blocks(arguments, store):
            records = list_block_captures(store.database, block.id)
            rows += iter_fruitlet_rows(store.database, block, records)
            if arguments.annotations is not None:
                annotations += iter_annotation_rows(store.database, block, records)
            if arguments.captures is not None:
                captures += iter_capture_rows(store.database, block)
    if not rows:
        raise InputError("No photos have been taken yet, so there is nothing to export.")
    columns = FRUITLET_COLUMNS, ANNOTATION_COLUMNS, CAPTURE_COLUMNS
    for target, names, written in zip(targets, columns, (rows, annotations, captures), strict=True):
        if target is not None:
            write_target(target, format_csv_table(names, written).encode())
            narrate(f"Wrote {format_count(len(written), 'row')} to {target}.")


def _run_wide(arguments: argparse.Namespace) -> None:
    """Export a block's tracked fruitlet sizes as a CSV in the wide caliper table layout."""
    from fieldcam._util.atomic import check_new_target, write_target
    from fieldcam.report.wide_table import format_wide_table

    check_new_target(arguments.out, ".csv", CSV_REASON)
    with open_data(arguments.data) as store:
        record = _track_block(
            store.database, choose_block(store.database, arguments.block, visits=2)
        )
    write_target(arguments.out, format_wide_table(record).encode())
    narrate(
        f"Wrote {format_count(len(record.fruitlets), 'fruitlet')} of block {record.name} to"
        f" {arguments.out}. Read it with `fieldcam growth --calipers {arguments.out}`."
    )


def _run_geojson(arguments: argparse.Namespace) -> None:
    """Export a block's per-tree forecasts as a GeoJSON map."""
    import json

    from fieldcam._util.atomic import check_new_target, write_target
    from fieldcam.dataset.trees import forecast_trees
    from fieldcam.growth.forecast import compute_forecast
    from fieldcam.report.documents.growth import task_map
    from fieldcam.types import DataKind

    check_new_target(arguments.out, ".geojson", GEOJSON_REASON)
    with open_data(arguments.data) as store:
        block = choose_block(store.database, arguments.block, visits=2)
        record = _track_block(store.database, block)
        found = compute_forecast(record)
        simulated = store.folder.kind is DataKind.SIMULATED
        trees = forecast_trees(store.database, block.id, found)
    unplaced = [tree.label for tree in trees if tree.location is None]
    if len(unplaced) == len(trees):
        raise InputError(
            f"No tree in block {block.name} has a known position, so there is no map to write.",
            "Photos get a position when a GPS receiver is plugged in.",
        )
    document = task_map(found, trees, simulated)
    write_target(arguments.out, json.dumps(document, indent=1, allow_nan=False).encode())
    placed = format_count(len(trees) - len(unplaced), "tree")
    narrate(f"Wrote {placed} of block {block.name} to {arguments.out}.")
    if unplaced:
        narrate(f"Omitted trees without a known position: {', '.join(unplaced)}.")


def _track_block(database: Database, block: BlockSummary) -> BlockRecord:
    """Track a block's fruitlets as `fieldcam growth` does."""
    from fieldcam.dataset.forecast import load_block_record, track_clusters
    from fieldcam.store.clusters import load_block_rows
    from fieldcam.store.queries.blocks import check_block_is_tagged

    check_block_is_tagged(database, block.id)
    rows = load_block_rows(database, block.id)
    if not rows:
        raise InputError(f"Block {block.name} has {NOTHING_TO_EXPORT}.")
    known = track_clusters(database, rows, {})
    tracked = tuple(show_progress(known, len(rows), "cluster"))
    return load_block_record(database, block.id, tracked)


def _run_coco(arguments: argparse.Namespace) -> None:
    """Run `fieldcam export coco`: write the photos and fruitlet masks as a COCO dataset."""
    from fieldcam.io.coco import coco_files

    _write_folder(arguments, coco_files)


def _run_ply(arguments: argparse.Namespace) -> None:
    """Run `fieldcam export ply`: write the captures as PLY point clouds to a folder."""
    from fieldcam.io.ply import ply_files

    _write_folder(arguments, ply_files)


def _write_folder(arguments: argparse.Namespace, files_of: FileBuilder) -> None:
    """Export the accepted captures to a new output folder, which appears atomically.

    `files_of` converts the captures to the files of the export format.
    """
    from fieldcam._util.atomic import atomic_folder, check_new_folder
    from fieldcam.dataset.export import list_accepted_captures

    check_new_folder(arguments.out)
    skipped: list[str] = []
    with open_data(arguments.data) as store:
        blocks = _select_blocks(arguments, store)
        records = [
            each for block in blocks for each in list_accepted_captures(store.database, block.id)
        ]
        if not records:
            raise InputError(f"There is {NOTHING_TO_EXPORT}.")
        with atomic_folder(arguments.out) as write:
            written = 0
            for file_name, content in files_of(_iter_captures(store, records, skipped)):
                write(file_name, content)
                written += 1
            if len(skipped) == len(records):
                raise InputError(f"No photo could be exported: {skipped[0]}")
            if not written:
                raise InputError("None of the accepted photos has depth data.")
    for each in skipped:
        narrate(f"Skipped {each}")
    narrate(f"Wrote {format_count(written, 'file')} to {arguments.out}.")


def _iter_captures(
    store: ReadOnlyStore, records: Sequence[CaptureRecord], skipped: list[str]
) -> Iterator[tuple[ReviewedCapture, ImageU8]]:
    """Yield captures with their rectified left images, adding any errors to `skipped`."""
    from fieldcam.dataset.export import load_reviewed_capture
    from fieldcam.dataset.images import load_rectified_left
    from fieldcam.types import cluster_name

    for record in show_progress(records, len(records), "photo"):
        try:
            reviewed = load_reviewed_capture(store.database, record)
            left = load_rectified_left(store.database, record.id, reviewed.result.calibration)
        except FieldcamError as error:
            where = f"{cluster_name(record.tag_id)} on {record.day}, view {record.view}"
            skipped.append(f"{where}: {error}")
        else:
            yield reviewed, left


def _select_blocks(arguments: argparse.Namespace, store: ReadOnlyStore) -> Sequence[BlockSummary]:
    from fieldcam.store.queries.blocks import list_blocks

    if arguments.block is None:
        return list_blocks(store.database)
    return (choose_block(store.database, arguments.block),)
