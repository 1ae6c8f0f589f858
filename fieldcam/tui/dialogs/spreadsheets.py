"""The questions about a spreadsheet, and the dialogs that write a blank one."""

import asyncio
import re
from collections.abc import Sequence
from datetime import date
from functools import partial
from pathlib import Path

from msgspec.structs import replace
from textual.app import App

from fieldcam._util.atomic import check_new_target, write_target
from fieldcam._util.paths import UserFolder, get_user_folder
from fieldcam._util.text import format_count
from fieldcam.dataset.seasons import Season
from fieldcam.dataset.spreadsheets import Spreadsheet, read_spreadsheet
from fieldcam.errors import InputError, MissingDatesError, SeveralGroupsError
from fieldcam.io.calipers.blank import build_blank_workbook
from fieldcam.session.setup import MAX_SAMPLED_TREES
from fieldcam.tui.dialogs import answers
from fieldcam.tui.dialogs.basic import ChoiceDialog, ConfirmDialog, Field, FormDialog
from fieldcam.tui.dialogs.file_picker import FileDialog
from fieldcam.tui.dialogs.setup import BLOOM, TABLE_SUFFIXES, TARGET
from fieldcam.types.plausibility import format_setting_warning

USUAL_TREES, USUAL_CLUSTERS = 5, 14
"""The sample of the UMass protocol."""
MAX_CLUSTERS_PER_TREE = 100


def _get_documents_folder() -> Path:
    folder = get_user_folder(UserFolder.DOCUMENTS)
    return folder if folder is not None and folder.is_dir() else Path.home()


async def ask_for_file(app: App[object]) -> Spreadsheet | None:
    """Ask which spreadsheet to open. Like the others here, call this from a worker."""

    def check(text: str) -> Spreadsheet:
        if not (path := answers.parse_path(text)).is_file():
            raise InputError(f"There is no file {path}.")
        return Spreadsheet(str(path.resolve()))

    question = "Which spreadsheet has your measurements? If it is open, save it first."
    dialog = FileDialog(question, check, TABLE_SUFFIXES, _get_documents_folder())
    return await app.push_screen_wait(dialog)


async def complete_spreadsheet(
    app: App[object], sheet: Spreadsheet, known: Sequence[Spreadsheet], today: date
) -> Spreadsheet | None:
    """Ask for the block and the dates until a file can be read, or return None if canceled.

    The answers in `known` are reused for the same measurements.

    Raises:
        InputError: If the file has a problem that no answer solves.
    """
    sheet = next((each for each in known if each.key == sheet.key), sheet)
    while True:
        try:
            await asyncio.to_thread(read_spreadsheet, sheet)
        except SeveralGroupsError as error:
            question = "This file has several blocks. Which one do you want advice for?"
            if (index := await app.push_screen_wait(ChoiceDialog(question, error.names))) is None:
                return None
            sheet = replace(sheet, group=error.names[index])
            sheet = next((each for each in known if each.key == sheet.key), sheet)
        except MissingDatesError as error:
            dates = await _ask_dates(app, error.visits, sheet.dates, today) if error.visits else ()
            if dates is None:
                return None
            sheet = replace(sheet, dates=dates)
        else:
            return sheet


async def _ask_dates(
    app: App[object], visits: int, known: Sequence[date], today: date
) -> tuple[date, ...] | None:
    def parse(text: str) -> tuple[date, ...]:
        days = answers.parse_days(re.split(r";|,(?! ?\d{4}(?![-./\d]))", text), today)
        if len(days) != visits or list(days) != sorted(set(days)):
            raise InputError(f"Enter {format_count(visits, 'date')} in order, with commas between.")
        return days

    question = (
        f"The file has sizes for {format_count(visits, 'visit')}. On which dates? Separate them"
        " with commas, as in May 18, May 22."
    )
    field = Field("Dates", ", ".join(map(str, known)))
    return await app.push_screen_wait(FormDialog(question, [field], parse))


async def ask_crop(app: App[object], sheet: Spreadsheet, today: date) -> Spreadsheet | None:
    """Ask for the bloom count, the target and the last spray, or return None if canceled."""

    def parse_number(text: str) -> float | None:
        return answers.parse_positive(text) if text.strip() else None

    def parse_spray(text: str) -> date | None:
        return answers.parse_day(text, today) if text.strip() else None

    def apply(bloom: str, target: str, spray: str) -> Spreadsheet:
        numbers = {"bloom_clusters": parse_number(bloom), "target_fruit": parse_number(target)}
        return replace(sheet, **numbers, sprayed_on=parse_spray(spray))

    def show(value: float | None) -> str:
        return "" if value is None else f"{value:g}"

    question = (
        "How many flower clusters did a tree have, and how many apples should it carry? Enter your"
        " last thinner spray as in May 12, or leave it empty if there was none."
    )
    while True:
        fields = [
            Field("Bloom per tree", show(sheet.bloom_clusters), parse_number),
            Field("Target per tree", show(sheet.target_fruit), parse_number),
            Field("Last spray date", str(sheet.sprayed_on or ""), parse_spray),
        ]
        if (answered := await app.push_screen_wait(FormDialog(question, fields, apply))) is None:
            return None
        sheet = answered
        given = ((BLOOM, sheet.bloom_clusters), (TARGET, sheet.target_fruit))
        warning = " ".join(filter(None, (format_setting_warning(*each) for each in given)))
        if not warning or await app.push_screen_wait(ConfirmDialog(f"{warning} Keep it?")):
            return sheet


async def write_blank(app: App[object], blocks: Sequence[Season]) -> Path | None:
    """Ask for a route and a file name, write a blank workbook, and return its path or None."""

    def number_clusters(trees: str, each: str) -> Season:
        count = answers.parse_count(each, 1, MAX_CLUSTERS_PER_TREE)
        total = count * answers.parse_count(trees, 1, MAX_SAMPLED_TREES)
        return Season("fruitlets", route=tuple((str(n // count + 1), n + 1) for n in range(total)))

    def write(block: Season, text: str) -> Path:
        path = _get_documents_folder() / answers.parse_path(text)
        path = path if path.suffix else path.with_suffix(".xlsx")
        check_new_target(path, ".xlsx", "it is an Excel workbook")
        write_target(path, build_blank_workbook(block.route))
        return path

    routed = [each for each in blocks if each.route]
    lines = [*(f"The route of {each.name}" for each in routed), "Other trees"]
    index = await app.push_screen_wait(ChoiceDialog("For which clusters?", lines)) if routed else 0
    if index is None:
        return None
    fields = [Field("Sampled trees", str(USUAL_TREES)), Field("Clusters each", str(USUAL_CLUSTERS))]
    form = FormDialog("How many trees and clusters will you measure?", fields, number_clusters)
    block = routed[index] if index < len(routed) else await app.push_screen_wait(form)
    if block is None:
        return None
    name = Field("File name", re.sub(r"[^\w-]+", "-", block.name) + f"-{date.today().year}.xlsx")
    question = f"The spreadsheet will be saved in {_get_documents_folder()}."
    return await app.push_screen_wait(FormDialog(question, [name], partial(write, block)))
