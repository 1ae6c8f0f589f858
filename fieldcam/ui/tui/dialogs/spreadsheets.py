"""The questions about a spreadsheet, and the dialogs that write a blank one."""

import asyncio
import os
import re
from collections.abc import Callable, Sequence
from datetime import date
from functools import partial
from pathlib import Path
from typing import ClassVar

from msgspec.structs import replace
from textual.app import App, ComposeResult
from textual.binding import Binding, BindingType
from textual.content import Content
from textual.style import Style
from textual.widgets import Input

from fieldcam._util.atomic import check_new_target, write_target
from fieldcam._util.paths import get_documents_folder
from fieldcam._util.text import format_count
from fieldcam.errors import InputError, MissingDatesError, OpenPartsError, SeveralGroupsError
from fieldcam.formats.spreadsheets.blank_sheet import build_blank_workbook
from fieldcam.formats.spreadsheets.ledger import IGNORE, LATERAL
from fieldcam.formats.spreadsheets.summary import TableSummary
from fieldcam.report.growth_text import reading_lines, unread_lines
from fieldcam.season.commands import answers
from fieldcam.season.queries.progress import BlockProgress
from fieldcam.season.queries.spreadsheets import Spreadsheet, is_provisional, read_spreadsheet
from fieldcam.types.blocks import NO_SPRAY
from fieldcam.types.plausibility import format_setting_warning
from fieldcam.ui.tui.dialogs.basic import ChoiceDialog, Field, FormDialog, YesNoDialog
from fieldcam.ui.tui.dialogs.file_picker import FileDialog
from fieldcam.ui.tui.dialogs.setup import BLOOM, TABLE_SUFFIXES, TARGET
from fieldcam.ui.tui.widgets.basic import PlainText, ScrollPanel, titled
from fieldcam.workflows.walk.setup import MAX_SAMPLED_TREES

USUAL_TREES, USUAL_CLUSTERS = 5, 14
"""The sample of the UMass protocol."""
MAX_CLUSTERS_PER_TREE = 100
_DATE, _SIZE = "DATE", "SIZE"
"""Stand-ins for the roles that have to be typed."""
_MARKS = {"The fruitlet fell": "fallen", "It was not measured": "unmeasured"}
_ROLES = {
    "column": {
        "The sizes of one visit": _DATE,
        "Leave it out": IGNORE,
        "Trees": "tree",
        "Clusters": "cluster",
        "Fruitlet numbers": "fruit",
        "Dates": "date",
        "The sizes of all visits": "diameter",
        "One fruitlet of each cluster": LATERAL,
    },
    "sheet": {"Leave it out": IGNORE, "The sizes of one visit": _DATE},
    "row": {"Leave it out": IGNORE},
    "text": {**_MARKS, "A mistyped size": _SIZE},
    "fruit": {"They start afresh on each visit, so match the fruitlets by size": IGNORE},
    "date": {"Another date": _DATE},
}
"""The roles to offer for each kind of part, which is the first word of its name."""
_MEANINGS = {**_MARKS, "It doesn't matter": IGNORE}
"""The roles of any other part: a code, a remark after a size, or a format."""


class ReviewDialog(FormDialog[Spreadsheet | bool]):
    """What was read from a file, above the form for the advice. F2 closes it with True."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("f2", "dismiss(True)", "Correct")]

    def __init__(
        self, summary: TableSummary, fields: Sequence[Field], make: Callable[..., Spreadsheet]
    ) -> None:
        question = "Flower clusters and apples per tree, and the last thinner spray:"
        super().__init__(question, fields, make)
        self._summary = summary

    def body(self) -> ComposeResult:
        """Yield the summary and the form."""
        lines = PlainText("\n".join(reading_lines(self._summary)))
        panel = titled(ScrollPanel(lines, id="read"), "What was read")
        link = Style.from_meta({"@click": "screen.dismiss(True)"})
        panel.border_subtitle = Content.styled("F2 Change which dates and columns are used", link)
        yield panel
        yield from super().body()

    def on_mount(self) -> None:
        """Start in the last field if the form was filled in before, so that Enter accepts it."""
        inputs = self.query(Input)
        (inputs.last() if inputs.first().value else inputs.first()).focus()


class UnreadDialog(ChoiceDialog):
    """What was not understood in a file, above the choices of what to do about it."""

    def __init__(self, summary: TableSummary, choices: Sequence[str]) -> None:
        super().__init__("Does any of this change what the sizes or marks mean?", choices)
        self._summary = summary

    def body(self) -> ComposeResult:
        """Yield the unread parts and the choices."""
        lines = PlainText("\n".join(unread_lines(self._summary)))
        yield titled(ScrollPanel(lines, id="read"), "What was not understood")
        yield from super().body()


def parse_spreadsheet(text: str) -> Spreadsheet:
    """Return the spreadsheet at a typed or dropped path, or raise InputError."""
    if not os.path.isfile(path := answers.parse_path(text)):  # noqa: PTH113 (it never raises)
        raise InputError(f"There is no file {path}.")
    return Spreadsheet(str(path.resolve()))


async def ask_for_file(app: App[object]) -> Spreadsheet | None:
    """Ask which spreadsheet to open. Like the others here, call this from a worker."""
    question = "Which spreadsheet has your measurements? If it is open, save it first."
    dialog = FileDialog(question, parse_spreadsheet, TABLE_SUFFIXES, get_documents_folder())
    return await app.push_screen_wait(dialog)


async def review_spreadsheet(
    app: App[object], sheet: Spreadsheet, known: Sequence[Spreadsheet], today: date
) -> Spreadsheet | None:
    """Ask until a file can be read and the user accepts what was read; return None if canceled.

    The answers in `known` are reused for the same measurements.

    Raises:
        InputError: If the file cannot be opened.
    """
    current: Spreadsheet | None = next((other for other in known if other.key == sheet.key), sheet)
    has_crop = False
    while current is not None:
        sheet = current
        try:
            table = await asyncio.to_thread(read_spreadsheet, sheet)
        except SeveralGroupsError as error:
            question = "This file has several blocks. Which one do you want a forecast for?"
            index = await app.push_screen_wait(ChoiceDialog(question, error.names))
            current = None if index is None else replace(sheet, group=error.names[index])
            current = next(
                (other for other in known if current and other.key == current.key), current
            )
        except MissingDatesError as error:
            dates = await _ask_dates(app, error.visits, sheet.dates, today) if error.visits else ()
            current = None if dates is None else replace(sheet, dates=dates)
        except OpenPartsError as error:
            part, problem = next(iter(error.parts.items()))
            current = await _ask_role(app, sheet, part, f"{problem} What does it mean?", today)
        except InputError as error:
            current = await _correct(app, sheet, str(error), (), today)
        else:
            summary = table.summary
            assert summary is not None
            answer = sheet if has_crop else await _ask_crop(app, sheet, summary, today)
            if answer is None:
                return None
            if isinstance(answer, bool):
                days = [visit.day for visit in summary.days]
                current = await _correct(app, sheet, "", days, today) or sheet
                continue
            # Whether the unread content matters depends on the target.
            has_crop = True
            if not await asyncio.to_thread(is_provisional, table, answer, today):
                return answer
            current = await _ask_unread(app, answer, summary, today)
            if current is answer:
                return answer
    return None


async def _ask_unread(
    app: App[object], sheet: Spreadsheet, summary: TableSummary, today: date
) -> Spreadsheet | None:
    """Ask about the unread content. Return `sheet` itself to go on provisionally, or None."""
    marks = dict.fromkeys(f"text {mark.text}" for mark in summary.marks if mark.text[0] != "(")
    parts = [*(code for omission in summary.unread for code in omission.codes), *marks]
    while True:
        choices = ["Decide later, without a recommendation", "None of it matters"]
        if parts:
            choices.append("Say what a mark, code or color means")
        match await app.push_screen_wait(UnreadDialog(summary, choices)):
            case None:
                return None
            case 0:
                return sheet
            case 1:
                contents = (omission.contents for omission in summary.unread)
                return replace(sheet, ignored=sheet.ignored.union(*contents))
        dialog = ChoiceDialog("Which one?", [part[0].upper() + part[1:] for part in parts])
        if (index := await app.push_screen_wait(dialog)) is not None:
            question = f"What does {parts[index]} mean?"
            if answered := await _ask_role(app, sheet, parts[index], question, today):
                return answered


async def _correct(
    app: App[object], sheet: Spreadsheet, problem: str, days: Sequence[date], today: date
) -> Spreadsheet | None:
    """Offer to change a date or the role of any part. `problem` says why the file is unusable."""
    from fieldcam.formats.spreadsheets.workbooks import list_parts

    roles = sheet.load_roles()
    parts = await asyncio.to_thread(list_parts, Path(sheet.path))
    dates = [f"date {day}" for day in days if str(day) not in roles.values()]
    parts = list(dict.fromkeys([*dates, *roles, *parts]))
    lines = [
        part[0].upper() + part[1:] + (f": {roles[part]}" if part in roles else "") for part in parts
    ]
    question = "What do you want to correct?"
    if problem:
        shown = problem.splitlines()
        more = [f"… and {len(shown) - 5} more lines."] if shown[5:] else []
        question = "\n".join([*shown[:5], *more, "Correct the file, or say what a part of it is:"])
    if (index := await app.push_screen_wait(ChoiceDialog(question, lines))) is None:
        return None
    if sheet.dates and parts[index] in dates:
        typed = await _ask_dates(app, len(sheet.dates), sheet.dates, today)
        return replace(sheet, dates=typed or sheet.dates)
    return await _ask_role(app, sheet, parts[index], f"What is {parts[index]}?", today) or sheet


async def _ask_role(
    app: App[object], sheet: Spreadsheet, part: str, question: str, today: date
) -> Spreadsheet | None:
    roles = sheet.load_roles()
    offered = _ROLES.get(part.split()[0], _MEANINGS) | (
        {"Let fieldcam decide": ""} if part in roles else {}
    )
    if (index := await app.push_screen_wait(ChoiceDialog(question, list(offered)))) is None:
        return None
    role = list(offered.values())[index]
    typed: dict[str, tuple[str, str, Callable[[str], object]]] = {
        _DATE: ("On which date was the visit?", "Date", partial(answers.parse_day, today=today)),
        _SIZE: (question, "Diameter in mm", answers.parse_positive),
    }
    if role not in typed:
        return sheet.with_role(part, role)
    question, label, parse = typed[role]
    value = await app.push_screen_wait(FormDialog[object](question, [Field(label)], parse))
    return sheet if value is None else sheet.with_role(part, str(value))


async def _ask_crop(
    app: App[object], sheet: Spreadsheet, summary: TableSummary, today: date
) -> Spreadsheet | bool | None:
    """Show `summary` and ask for the bloom count, target and last spray, as `ReviewDialog` does."""

    def parse_number(text: str) -> float | None:
        return answers.parse_positive(text) if text.strip() else None

    def parse_spray(text: str) -> date | None:
        return None if text.strip().lower() in ("", NO_SPRAY) else answers.parse_day(text, today)

    def apply(bloom: str, target: str, spray: str) -> Spreadsheet:
        numbers = {"bloom_clusters": parse_number(bloom), "target_fruit": parse_number(target)}
        is_unsprayed = spray.strip().lower() == NO_SPRAY
        return replace(sheet, **numbers, sprayed_on=parse_spray(spray), is_unsprayed=is_unsprayed)

    def show(value: float | None) -> str:
        return "" if value is None else f"{value:g}"

    while True:
        sprayed = NO_SPRAY if sheet.is_unsprayed else str(sheet.sprayed_on or "")
        fields = [
            Field("Bloom per tree", show(sheet.bloom_clusters), parse_number),
            Field("Target per tree", show(sheet.target_fruit), parse_number),
            Field("Last spray, or none", sprayed, parse_spray),
        ]
        answer = await app.push_screen_wait(ReviewDialog(summary, fields, apply))
        if not isinstance(answer, Spreadsheet):
            return answer
        sheet = answer
        given = ((BLOOM, sheet.bloom_clusters), (TARGET, sheet.target_fruit))
        warning = " ".join(filter(None, (format_setting_warning(*setting) for setting in given)))
        if not warning or await app.push_screen_wait(YesNoDialog(f"{warning} Keep it?")):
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


async def write_blank(app: App[object], blocks: Sequence[BlockProgress]) -> Path | None:
    """Ask for a route and a file name, write a blank workbook, and return its path or None."""

    def number_clusters(trees: str, per_tree: str) -> BlockProgress:
        count = answers.parse_count(per_tree, 1, MAX_CLUSTERS_PER_TREE)
        total = count * answers.parse_count(trees, 1, MAX_SAMPLED_TREES)
        return BlockProgress(
            "fruitlets", route=tuple((str(n // count + 1), n + 1) for n in range(total))
        )

    def write(block: BlockProgress, text: str) -> Path:
        path = get_documents_folder() / answers.parse_path(text)
        path = path if path.suffix else path.with_suffix(".xlsx")
        check_new_target(path, ".xlsx", "it is an Excel workbook")
        write_target(path, build_blank_workbook(block.route))
        return path

    routed = [progress for progress in blocks if progress.route]
    lines = [*(f"The route of {progress.name}" for progress in routed), "Other trees"]
    index = await app.push_screen_wait(ChoiceDialog("For which clusters?", lines)) if routed else 0
    if index is None:
        return None
    fields = [Field("Sampled trees", str(USUAL_TREES)), Field("Clusters each", str(USUAL_CLUSTERS))]
    form = FormDialog("How many trees and clusters will you measure?", fields, number_clusters)
    block = routed[index] if index < len(routed) else await app.push_screen_wait(form)
    if block is None:
        return None
    name = Field("File name", re.sub(r"[^\w-]+", "-", block.name) + f"-{date.today().year}.xlsx")
    question = f"The spreadsheet will be saved in {get_documents_folder()}."
    return await app.push_screen_wait(FormDialog(question, [name], partial(write, block)))
