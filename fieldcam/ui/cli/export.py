"""`fieldcam export`: stored data in formats for other programs."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from cyclopts import Parameter

from fieldcam._util.command_line import create_group
from fieldcam._util.text import format_count
from fieldcam.errors import FieldcamError, InputError
from fieldcam.ui.cli.common import choose_season, open_data, warn_about_gaps
from fieldcam.ui.cli.console import narrate, show_progress
from fieldcam.ui.cli.options import DataFolder, Name

if TYPE_CHECKING:
    from fieldcam.formats.reviewed import ReviewedCapture
    from fieldcam.storage.journal.season import Capture
    from fieldcam.storage.store.seasons import StoredSeason
    from fieldcam.storage.store.tables import Row
    from fieldcam.types import ImageU8

    FileBuilder = Callable[[Iterable[tuple[ReviewedCapture, ImageU8]]], Iterator[tuple[str, bytes]]]

CSV_REASON = "the table is written as CSV"
NOTHING_TO_EXPORT = "no accepted photo, so there is nothing to export"


AnyBlock = Annotated[Name | None, Parameter(help="A stored block (default: all).")]
OneBlock = Annotated[
    Name | None, Parameter(help="A stored block (default: the newest with two visits).")
]
app = create_group("export", "Export stored data for other programs.")


@app.command(name="csv")
def export_csv(
    out: Path,
    /,
    *,
    annotations: Path | None = None,
    captures: Path | None = None,
    block: AnyBlock = None,
    data: DataFolder = None,
) -> None:
    """Export all results, with a row for each fruitlet in each photo.

    Args:
        out: The CSV file to write.
        annotations: Also write the annotations as CSV: notes and corrections.
        captures: Also write a CSV table of all photos.
    """
    from fieldcam._util.atomic import check_new_targets, write_target
    from fieldcam.formats.output import format_csv_table
    from fieldcam.season.queries import export

    targets = [out, annotations, captures]
    check_new_targets((path for path in targets if path is not None), ".csv", CSV_REASON)
    rows: list[Row] = []
    correction_rows: list[Row] = []
    capture_rows: list[Row] = []
    for season in _iter_seasons(block, data):
        warn_about_gaps(season)
        rows += export.iter_fruitlet_rows(season)
        correction_rows += export.iter_correction_rows(season)
        capture_rows += export.iter_capture_rows(season)
    if not rows:
        raise InputError("No photos have been taken yet, so there is nothing to export.")
    columns = export.FRUITLET_COLUMNS, export.CORRECTION_COLUMNS, export.CAPTURE_COLUMNS
    tables = rows, correction_rows, capture_rows
    for target, names, written in zip(targets, columns, tables, strict=True):
        if target is not None:
            write_target(target, format_csv_table(names, written).encode())
            narrate(f"Wrote {format_count(len(written), 'row')} to {target}.")


@app.command(name="fruitlets")
def export_fruitlets(out: Path, /, *, block: AnyBlock = None, data: DataFolder = None) -> None:
    """Export a row for each fruitlet and visit, with its treatment and predicted fate.

    Args:
        out: The CSV or .xlsx file to write.
    """
    from fieldcam._util.atomic import check_new_target, write_target
    from fieldcam.formats.output import format_csv_table, format_workbook
    from fieldcam.season.queries.export import FATE_COLUMNS, iter_fate_rows

    is_workbook = out.suffix.lower() == ".xlsx"
    check_new_target(out, ".xlsx" if is_workbook else ".csv", f"{CSV_REASON}, or as .xlsx")
    rows: list[Row] = []
    for season in _iter_seasons(block, data):
        warn_about_gaps(season)
        rows += iter_fate_rows(season)
    if not rows:
        raise InputError("No cluster has been measured yet, so there is nothing to export.")
    if is_workbook:
        write_target(out, format_workbook(FATE_COLUMNS, rows))
    else:
        write_target(out, format_csv_table(FATE_COLUMNS, rows).encode())
    narrate(f"Wrote {format_count(len(rows), 'row')} to {out}.")


@app.command(name="wide")
def export_wide(out: Path, /, *, block: OneBlock = None, data: DataFolder = None) -> None:
    """Export a row for each fruitlet and a column for each visit.

    Args:
        out: The CSV file to write.
    """
    from fieldcam._util.atomic import check_new_target, write_target
    from fieldcam.report.wide_table import format_wide_table
    from fieldcam.season.queries.export import load_measurements

    check_new_target(out, ".csv", CSV_REASON)
    season = _load_measured_season(block, data)
    record, stated = load_measurements(season)
    write_target(out, format_wide_table(record, stated).encode())
    narrate(
        f"Wrote {format_count(len(record.fruitlets), 'fruitlet')} of block {record.name} to"
        f" {out}. Read it with `fieldcam forecast {out}`."
    )


def _load_measured_season(block: str | None, data: Path | None) -> StoredSeason:
    """Return the season that `fieldcam forecast` would use, or raise InputError if it is empty."""
    with open_data(data) as store:
        season = choose_season(store, block, visits=2)
    if not any(visit.scanned for visit in season.visits.values()):
        raise InputError(f"Block {season.block.label} has {NOTHING_TO_EXPORT}.")
    warn_about_gaps(season)
    return season


@app.command(name="coco")
def export_coco(out: Path, /, *, block: AnyBlock = None, data: DataFolder = None) -> None:
    """Export accepted photos with masks, for labeling.

    Args:
        out: The folder to create.
    """
    from fieldcam.formats.coco import coco_files

    _write_folder(out, block, data, coco_files)


@app.command(name="ply")
def export_ply(out: Path, /, *, block: AnyBlock = None, data: DataFolder = None) -> None:
    """Export accepted photos as colored point clouds.

    Args:
        out: The folder to create.
    """
    from fieldcam.formats.ply import ply_files

    _write_folder(out, block, data, ply_files)


def _write_folder(out: Path, block: str | None, data: Path | None, files_of: FileBuilder) -> None:
    """Export the accepted captures to a new output folder, which appears atomically.

    `files_of` converts the captures to the files of the export format.
    """
    from fieldcam._util.atomic import atomic_folder, check_new_folder
    from fieldcam.season.queries.export import list_accepted_captures

    check_new_folder(out)
    skipped: list[str] = []
    seasons = _iter_seasons(block, data)
    captures = [
        (season, capture) for season in seasons for capture in list_accepted_captures(season)
    ]
    if not captures:
        raise InputError(f"There is {NOTHING_TO_EXPORT}.")
    with atomic_folder(out) as write:
        written = 0
        for file_name, content in files_of(_iter_captures(captures, skipped)):
            write(file_name, content)
            written += 1
        if len(skipped) == len(captures):
            raise InputError(f"No photo could be exported: {skipped[0]}")
        if not written:
            raise InputError(
                "None of the accepted photos has depth data.", "That needs a stereo camera."
            )
    for problem in skipped:
        narrate(f"Skipped {problem}")
    narrate(f"Wrote {format_count(written, 'file')} to {out}.")


def _iter_captures(
    captures: Sequence[tuple[StoredSeason, Capture]], skipped: list[str]
) -> Iterator[tuple[ReviewedCapture, ImageU8]]:
    """Yield captures with their rectified left images, adding any errors to `skipped`."""
    from fieldcam.season.queries.export import load_reviewed_capture
    from fieldcam.season.queries.images import load_rectified_pair

    for season, capture in show_progress(captures, len(captures), "photo"):
        try:
            reviewed = load_reviewed_capture(season, capture)
            left = load_rectified_pair(season, capture, reviewed.result.calibration).left
        except FieldcamError as error:
            skipped.append(f"{capture.name}: {error}")
        else:
            yield reviewed, left


def _iter_seasons(block: str | None, data: Path | None) -> Iterator[StoredSeason]:
    with open_data(data) as store:
        if block is None:
            yield from store.iter_seasons()
        else:
            yield store.choose_season(block)
