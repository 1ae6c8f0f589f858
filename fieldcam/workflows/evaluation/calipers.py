"""The caliper sizes of a trial, from a table or from the app."""

from collections.abc import Collection, Iterable, Mapping
from datetime import date
from pathlib import Path

from fieldcam.errors import InputError, MissingDatesError
from fieldcam.formats.spreadsheets.blanks import StatedBlock
from fieldcam.formats.spreadsheets.calipers import CaliperTable, read_calipers
from fieldcam.growth.assumptions import Assumptions, Question
from fieldcam.growth.visits import find_days_in_other_year
from fieldcam.growth.warnings import check_dates
from fieldcam.report.growth_warnings import format_warnings
from fieldcam.season.commands.caliper_sheet import build_caliper_record
from fieldcam.storage.journal.season import Season
from fieldcam.types import BlockRecord, Sighting

SAME_MM = 0.005
"""Differences up to this are due to rounding."""


def read_caliper_table(
    path: Path, block: str, roles: Mapping[str, str], blank: str | None
) -> CaliperTable:
    """Read a caliper table whose clusters are identified by their tags.

    Args:
        path: The table or workbook.
        block: The block to read, if the table has several.
        roles: What the parts of the table are, such as {"column F": "ignore"}.
        blank: What an empty cell means: "fallen", "unmeasured", or None if that is not known.

    Raises:
        InputError: If the table is invalid, has no tags, or holds a camera's sizes.
    """
    answers = Assumptions(frozenset([Question.BLANK.answers[blank]] if blank else ()))
    try:
        table = read_calipers(path, block=block, roles=roles, assumptions=answers, by_tag=True)
    except MissingDatesError as error:
        hint = "Give each size a date, in a `date` column or as its column's heading."
        raise InputError(error.message, hint) from error
    if any(cell.source.is_camera for cell in table.cells):
        raise InputError(
            f"{path.name} contains sizes measured by the camera, from `fieldcam export wide`.",
            "Specify a table of caliper sizes.",
        )
    return table


def load_entered_table(season: Season) -> CaliperTable:
    """Return the caliper sizes that were entered in the app, or raise InputError if none were."""
    record = build_caliper_record(season)
    if not record.fruitlets:
        raise InputError(
            f"No caliper sizes were entered for block {season.block.label}.",
            "Name a table with --calipers, or enter them on the app's Calipers screen.",
        )
    return CaliperTable(StatedBlock(record), ())


def get_sightings(record: BlockRecord, tag_id: int, day: date) -> dict[str, Sighting]:
    """Return what is known about one cluster's fruitlets on a day, by their names."""
    fruitlets = (fruit for fruit in record.fruitlets if fruit.tag_id == tag_id)
    return {fruit.fruitlet: fruit.sightings[day] for fruit in fruitlets if day in fruit.sightings}


def _count_lacking_sizes(entered: Iterable[Sighting], table: Iterable[Sighting]) -> int:
    """Count the sizes that were entered in the app for one scan, and that its table lacks."""
    unused_mm = [seen.diameter_mm for seen in table if seen.diameter_mm]
    lacking = 0
    for entered_mm in (seen.diameter_mm for seen in entered if seen.diameter_mm):
        if equal := [size_mm for size_mm in unused_mm if abs(size_mm - entered_mm) <= SAME_MM]:
            unused_mm.remove(equal[0])
        else:
            lacking += 1
    return lacking


def list_table_notes(season: Season, table: CaliperTable) -> list[str]:
    """Return the assumptions made in reading a table, and what is odd about it."""
    notes = [*format_warnings(check_dates(table.observed.visits, date.today())), *table.notes]
    missing = 0
    for scan in (scan for visit in season.visits.values() for scan in visit.scans):
        sightings = get_sightings(table.observed, scan.tag_id, scan.day)
        missing += _count_lacking_sizes(scan.caliper_sheet.values(), sightings.values())
    if missing:
        notes.append(
            f"The table lacks {missing} of the caliper sizes that were entered in the app."
            " Only the table is used here."
        )
    return notes


def explain_no_overlap(caliper_days: Collection[date], scan_days: Collection[date]) -> str:
    """Say why the calipers and the camera may have no cluster and day in common."""
    if not scan_days:
        return "The block has no photos. Import its videos first."
    if not set(caliper_days).isdisjoint(scan_days):
        return "Check that the table has the number on each cluster's tag."
    if days := find_days_in_other_year(set(caliper_days), set(scan_days)):
        return (
            f"Except for the year, {', '.join(map(str, days))} would match the photos"
            f" ({max(scan_days).year}). Is the year right?"
        )
    return (
        f"The caliper sizes are from {', '.join(map(str, caliper_days))}, but the photos from"
        f" {', '.join(map(str, scan_days))}. Fruitlets grow from day to day, so check the dates."
    )
