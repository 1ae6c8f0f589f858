"""`fieldcam export`: stored data in formats for other programs."""

from __future__ import annotations

import argparse
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from fieldcam._util.text import format_count
from fieldcam.cli.arguments import Parser, Subparsers, add_block, add_command, add_group
from fieldcam.cli.common import choose_season, open_data, warn_about_gaps
from fieldcam.cli.console import narrate, show_progress
from fieldcam.errors import FieldcamError, InputError

if TYPE_CHECKING:
    from fieldcam.io.reviewed import ReviewedCapture
    from fieldcam.journal.season import Capture
    from fieldcam.store.seasons import StoredSeason
    from fieldcam.store.tables import Row
    from fieldcam.types import ImageU8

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
    from fieldcam.dataset import export
    from fieldcam.io.output import format_csv_table

    targets = [arguments.out, arguments.annotations, arguments.captures]
    check_new_targets((each for each in targets if each is not None), ".csv", CSV_REASON)
    rows: list[Row] = []
    annotations: list[Row] = []
    captures: list[Row] = []
    for season in _iter_seasons(arguments):
        warn_about_gaps(season)
        rows += export.iter_fruitlet_rows(season)
        annotations += export.iter_correction_rows(season)
        captures += export.iter_capture_rows(season)
    if not rows:
        raise InputError("No photos have been taken yet, so there is nothing to export.")
    columns = export.FRUITLET_COLUMNS, export.CORRECTION_COLUMNS, export.CAPTURE_COLUMNS
    for target, names, written in zip(targets, columns, (rows, annotations, captures), strict=True):
        if target is not None:
            write_target(target, format_csv_table(names, written).encode())
            narrate(f"Wrote {format_count(len(written), 'row')} to {target}.")


def _run_wide(arguments: argparse.Namespace) -> None:
    """Export a block's tracked fruitlet sizes as a CSV in the wide caliper table layout."""
    from fieldcam._util.atomic import check_new_target, write_target
    from fieldcam.dataset.forecast import build_record, load_clusters
    from fieldcam.report.wide_table import format_wide_table

    check_new_target(arguments.out, ".csv", CSV_REASON)
    season = _load_measured_season(arguments)
    record = build_record(season, load_clusters(season))
    write_target(arguments.out, format_wide_table(record).encode())
    narrate(
        f"Wrote {format_count(len(record.fruitlets), 'fruitlet')} of block {record.name} to"
        f" {arguments.out}. Read it with `fieldcam growth --calipers {arguments.out}`."
    )


def _run_geojson(arguments: argparse.Namespace) -> None:
    """Export a block's per-tree forecasts as a GeoJSON map."""
    import json

    from fieldcam._util.atomic import check_new_target, write_target
    from fieldcam.dataset.forecast import forecast_block
    from fieldcam.report.documents.growth import task_map

    check_new_target(arguments.out, ".geojson", GEOJSON_REASON)
    found = forecast_block(_load_measured_season(arguments))
    trees, name = found.trees, found.block_name
    unplaced = [tree.label for tree in trees if tree.location is None]
    if len(unplaced) == len(trees):
        raise InputError(
            f"No tree in block {name} has a known position, so there is no map to write.",
            "Photos get a position when a GPS receiver is plugged in.",
        )
    document = task_map(found.report.forecast, trees, found.simulated)
    write_target(arguments.out, json.dumps(document, indent=1, allow_nan=False).encode())
    placed = format_count(len(trees) - len(unplaced), "tree")
    narrate(f"Wrote {placed} of block {name} to {arguments.out}.")
    if unplaced:
        narrate(f"Omitted trees without a known position: {', '.join(unplaced)}.")


def _load_measured_season(arguments: argparse.Namespace) -> StoredSeason:
    """Return the season that `fieldcam growth` would use, or raise InputError if it is empty."""
    with open_data(arguments.data) as store:
        season = choose_season(store, arguments.block, visits=2)
    if not any(visit.finished for visit in season.visits.values()):
        raise InputError(f"Block {season.block.label} has {NOTHING_TO_EXPORT}.")
    warn_about_gaps(season)
    return season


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
    seasons = _iter_seasons(arguments)
    captures = [(season, each) for season in seasons for each in list_accepted_captures(season)]
    if not captures:
        raise InputError(f"There is {NOTHING_TO_EXPORT}.")
    with atomic_folder(arguments.out) as write:
        written = 0
        for file_name, content in files_of(_iter_captures(captures, skipped)):
            write(file_name, content)
            written += 1
        if len(skipped) == len(captures):
            raise InputError(f"No photo could be exported: {skipped[0]}")
        if not written:
            raise InputError("None of the accepted photos has depth data.")
    for each in skipped:
        narrate(f"Skipped {each}")
    narrate(f"Wrote {format_count(written, 'file')} to {arguments.out}.")


def _iter_captures(
    captures: Sequence[tuple[StoredSeason, Capture]], skipped: list[str]
) -> Iterator[tuple[ReviewedCapture, ImageU8]]:
    """Yield captures with their rectified left images, adding any errors to `skipped`."""
    from fieldcam.dataset.export import load_reviewed_capture
    from fieldcam.dataset.images import load_rectified_pair

    for season, capture in show_progress(captures, len(captures), "photo"):
        try:
            reviewed = load_reviewed_capture(season, capture)
            left = load_rectified_pair(season, capture, reviewed.result.calibration).left
        except FieldcamError as error:
            skipped.append(f"{capture.name}: {error}")
        else:
            yield reviewed, left


def _iter_seasons(arguments: argparse.Namespace) -> Iterator[StoredSeason]:
    with open_data(arguments.data) as store:
        name = arguments.block
        yield from store.iter_seasons() if name is None else [store.choose_season(name)]
