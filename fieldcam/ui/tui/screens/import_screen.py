"""The Import screen, which shows a phone's passes and asks about those that are held back."""

import re
import shutil
from collections.abc import Callable, Sequence
from dataclasses import replace
from datetime import date
from functools import partial
from time import monotonic
from typing import ClassVar

from textual import work
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Container, Vertical, VerticalScroll
from textual.worker import get_current_worker

from fieldcam._util.crash_log import as_fieldcam_error
from fieldcam._util.text import format_count, format_day, format_time_left
from fieldcam.season.commands import answers
from fieldcam.season.queries.best_views import VisitComparison
from fieldcam.types import Presence
from fieldcam.types.videos import PHONE_NOTICE
from fieldcam.ui.tui.dialogs.basic import ChoiceDialog, Field, FormDialog, YesNoDialog
from fieldcam.ui.tui.screens.base import FullScreen
from fieldcam.ui.tui.screens.tasks import Chosen, Task
from fieldcam.ui.tui.widgets.basic import BandPanel, PlainText, set_titles, titled
from fieldcam.ui.tui.widgets.pictures import Picture, create_picture
from fieldcam.ui.tui.widgets.strip import StripSketch
from fieldcam.ui.tui.widgets.table import Cell, Table
from fieldcam.ui.views.band import Band, Tone
from fieldcam.ui.views.sketch import sketch_photo
from fieldcam.workflows.importing.requests import (
    HoldCode,
    ImportReport,
    ImportRequest,
    ImportRow,
    Outcome,
    Progress,
    UserAnswer,
    format_sizes,
)

HEADINGS = "tag", "<file", "<day", "<outcome", "<sizes, mm"
MAX_NAME = 20
COLORS = {
    Outcome.HELD: "$warning bold",
    Outcome.MEASURED: "$success",
    Outcome.KNOWN: "$secondary",
    Outcome.UNUSABLE: "$error",
    Outcome.SKIPPED: "$secondary",
}
CHECK_HINT = "On the route, C shows what was measured in a cluster."
WAITING = "Esc stops the import. Choosing the same videos again continues it."
SETTLING = frozenset({"use", "leave_out", "bare", "redate", "move"})
MOVING = frozenset({HoldCode.IMPORTED})
"""A pass that is given another day or block leaves the one that it is stored in."""
OPTION = re.compile(r" --[a-z-]+([ ,]|\.?$)")


class _StoppedError(Exception):
    """The user has left the screen."""


class ImportScreen(FullScreen):
    """One import's passes, with the pictures of the selected one, above its outcome."""

    TITLE = "Import"
    about = "This screen measures a phone's videos. The files are not changed."
    DATA_ACTIONS = frozenset({"use", "leave_out", "bare"})
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "dismiss", "Back", tooltip="Back to the start"),
        Binding("up", "select(-1)", "Up", show=False, priority=True, tooltip="The loop above"),
        Binding("down", "select(1)", "Down", show=False, priority=True, tooltip="The loop below"),
        Binding("pagedown", "read(1)", "More", show=False, priority=True, tooltip="More notes"),
        Binding("pageup", "read(-1)", "Less", show=False, priority=True, tooltip="Earlier notes"),
        Binding("y", "use", "Use", tooltip="Use this loop, and not the other"),
        Binding("n", "leave_out", "Leave out", tooltip="Leave this loop out"),
        Binding("ctrl+f", "bare", "Bare", tooltip="All of this cluster's fruit has fallen"),
        Binding("ctrl+d", "redate", "Day", tooltip="Give this loop another day"),
        Binding("at", "move", "Block", tooltip="Give this loop another block"),
        Binding("o", "leave('ROUTE')", "Route", tooltip="See the clusters"),
        Binding("c", "leave('CHECK')", "Check", tooltip="Go through the lists to check"),
        Binding("g", "leave('ADVICE')", "Forecast", tooltip="Forecast: thin again?"),
    ]

    def __init__(self, request: ImportRequest, today: date) -> None:
        super().__init__()
        self._request = request
        self._today = today
        self._rows: Sequence[ImportRow] = ()
        self._selected: int | None = None
        """None follows the newest row."""
        self._report: ImportReport | None = None
        """None while an import runs."""
        self._summary = WAITING
        self._measured: set[tuple[str, str]] = set()
        """The passes that earlier runs on this screen have stored, by file and key."""

    def body(self) -> ComposeResult:
        """Yield the band, the table, the pictures and the report."""
        yield BandPanel()
        with Container(id="findings"):
            yield titled(Table("passes"), "Clusters")
            with Vertical(id="strips"):
                for name in ("own", "conflict"):
                    with titled(Container(id=f"{name}-panel"), ""):
                        yield create_picture(self.appearance, name)
        with titled(VerticalScroll(id="report"), "Notes (PgDn for more)"):
            yield PlainText(WAITING, id="lines")

    def on_mount(self) -> None:
        """Start the import."""
        free_bytes = shutil.disk_usage(self._request.data).free
        self.show_bar(self._request.block or "", self._today, False, free_bytes)
        self._start()

    def _start(self) -> None:
        self._report = None
        self._summary = WAITING
        self._show(Band(Tone.BUSY, "● WORKING", "Opening the videos."), self._rows)
        self._import(self._request)

    @work(thread=True, exit_on_error=False)
    def _import(self, request: ImportRequest) -> None:
        from fieldcam.workflows.importing.run import run_import  # It loads SciPy.

        worker = get_current_worker()
        started_s = monotonic()

        def notify(progress: Progress) -> None:
            if worker.is_cancelled:
                raise _StoppedError
            done = progress.done
            left_s = (monotonic() - started_s) * (1 - done) / done if done > 0.1 else 0
            band = Band(Tone.BUSY, f"● {done:.0%}", f"Measuring{format_time_left(left_s)}.")
            self.call_later(self._show, band, progress.rows)

        try:
            report = run_import(request, notify)
        except _StoppedError:
            return
        except Exception as error:  # A bad file must not end the app.
            self.call_later(self._show_failure, str(as_fieldcam_error(error)))
        else:
            self.call_later(self._show_report, report)

    def _show_failure(self, text: str) -> None:
        self._summary = text
        self._show(Band(Tone.BAD, "✗ FAILED", "The videos could not be imported."), self._rows)

    def _show_report(self, report: ImportReport) -> None:
        self._report = report
        self._measured |= {
            (row.name, row.key) for row in report.rows if row.outcome is Outcome.MEASURED
        }
        # To the user, the runs on this screen are one import.
        new = {name for name, _ in self._measured}
        for index, file in enumerate(report.files):
            if file.outcome is Outcome.KNOWN and file.name in new:
                report.files[index] = replace(file, outcome=Outcome.MEASURED)
            elif file.outcome is Outcome.HELD:  # Its rows give the reasons.
                report.files[index] = replace(file, cluster_notes=())
        lines = [f"Film again: {retake.label}" for retake in report.retakes]
        if report.scans and not (lines or report.held):
            lines.append("No cluster needs to be filmed again.")
        lines += [*report.warnings, *(withdrawal.label for withdrawal in report.withdrawals)]
        self._summary = "\n".join([*lines, *report.format_files(), CHECK_HINT, PHONE_NOTICE])
        asking = report.held or [row for row in report.rows if row.empty_photo]
        self._selected = report.rows.index(asking[0]) if asking else None
        self._show(_build_band(report), report.rows)
        self.query_one(VerticalScroll).scroll_home(animate=False)

    def _show(self, band: Band, rows: Sequence[ImportRow]) -> None:
        self.query_one(BandPanel).show(band)
        self._rows = rows
        self.query_one(Table).fill(HEADINGS, map(self._format_row, rows))
        self._show_selected()

    def _format_row(self, row: ImportRow) -> list[Cell]:
        outcome = row.outcome
        if outcome is Outcome.KNOWN and (row.name, row.key) in self._measured:
            outcome = Outcome.MEASURED
        label = outcome.label if row.block == self._request.block else f"in {row.block}"
        if outcome is Outcome.HELD:
            label = outcome.label
        name = row.name if len(row.name) <= MAX_NAME else f"…{row.name[1 - MAX_NAME :]}"
        day = (
            "?"
            if row.hold_reason and row.hold_reason.kind is HoldCode.NO_DATE
            else format_day(row.strip.day)
        )
        cells: list[Cell] = [str(row.strip.tag_id), name, day]
        return [*cells, (label, COLORS[outcome]), format_sizes(row.strip)]

    @property
    def _index(self) -> int:
        last = len(self._rows) - 1
        return last if self._selected is None else min(self._selected, last)

    @property
    def _row(self) -> ImportRow | None:
        return self._rows[self._index] if self._rows else None

    def _show_selected(self) -> None:
        row = self._row
        conflict = (
            row.hold_reason.conflicts[0]
            if row and row.hold_reason and row.hold_reason.conflicts
            else None
        )
        self.query_one(Table).select(None if row is None else self._index)
        self._draw("own", row.name if row else "", row.strip if row else None)
        if row is not None and row.empty_photo is not None:
            self.query_one("#own", Picture).draw(sketch_photo(row.empty_photo, Tone.ASK))
            set_titles(self.query_one("#own-panel"), row.name, "Is it bare?")
        self._draw(
            "conflict", conflict.name if conflict else "", conflict.strip if conflict else None
        )
        self.set_class(not self.query_one("#own", Picture).is_diagram, "-strip")
        self.set_class(conflict is not None, "-conflict")
        text = self._summary
        if conflict is not None:
            text = f"Sizes in {conflict.name}: {format_sizes(conflict.strip) or 'none'}\n{text}"
        if row is not None and row.note:
            text = f"{row.note}\n{text}"
        self.query_one("#lines", PlainText).update(drop_options(text))
        self.refresh_bindings()

    def _draw(self, name: str, title: str, strip: VisitComparison | None) -> None:
        sketch = StripSketch(strip) if strip and strip.pairs else None
        self.query_one(f"#{name}", Picture).draw(sketch, "No fruitlets to show.")
        set_titles(self.query_one(f"#{name}-panel"), title, sketch.title if sketch else "")

    def action_select(self, step: int) -> None:
        """Select the pass above or below."""
        self._selected = max(min(self._index + step, len(self._rows) - 1), 0)
        self._show_selected()
        self.query_one(VerticalScroll).scroll_home(animate=False)

    def action_read(self, pages: int) -> None:
        """Scroll the notes."""
        notes = self.query_one(VerticalScroll)
        notes.scroll_relative(y=pages * (notes.size.height - 1), animate=False)

    def on_table_clicked(self, event: Table.Clicked) -> None:
        """Select the pass that was clicked."""
        self.action_select(event.row - self._index)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Offer what fits the selected pass, and the route and the advice once there are any."""
        if action in SETTLING and not self._can_settle(action):
            return False
        is_ready = action != "leave" or self._find_last_day() is not None
        return is_ready and super().check_action(action, parameters)

    def _can_settle(self, action: str) -> bool:
        if (row := self._row) is None or self._report is None:
            return False
        if action == "use":
            return (
                row.hold_reason.can_override if row.hold_reason else row.outcome is Outcome.SKIPPED
            )
        if action == "bare":
            return row.empty_photo is not None
        is_in_question = bool(row.hold_reason or row.empty_photo or row.strip.listed.ambiguity)
        return action != "leave_out" or is_in_question

    @work(exclusive=True, group="settle")
    async def action_bare(self) -> None:
        """Say that the selected pass found no fruit because its cluster has none."""
        await self._settle(partial(replace, is_bare=True))

    @work(exclusive=True, group="settle")
    async def action_use(self) -> None:
        """Use the selected pass despite its warning, in place of those that it contradicts."""
        if (row := self._row) is None:
            return
        conflicts = row.hold_reason.conflicts if row.hold_reason else ()
        if conflicts:
            names = " and ".join(conflict.name for conflict in conflicts)
            question = (
                f"Use this loop of {format_day(row.strip.day)} in place of that of {names}? If that"
                " is imported, it is withdrawn with your corrections to it."
            )
            if not await self.app.push_screen_wait(YesNoDialog(question)):
                return
        for conflict in conflicts:
            self._set_answer(conflict.key, partial(replace, is_left_out=True))
        kinds = {row.hold_reason.kind} if row.hold_reason else set()
        self._set_answer(
            row.key,
            lambda answer: replace(answer, is_left_out=False, overridden=answer.overridden | kinds),
        )
        self._start()

    @work(exclusive=True, group="settle")
    async def action_leave_out(self) -> None:
        """Leave the selected pass out."""
        await self._settle(partial(replace, is_left_out=True))

    @work(exclusive=True, group="settle")
    async def action_redate(self) -> None:
        """Ask for the day of the selected pass."""
        parse = partial(answers.parse_day, today=self._today)
        dialog = FormDialog("On which day was it filmed?", [Field("Day")], parse)
        if (day := await self.app.push_screen_wait(dialog)) is not None:
            await self._settle(partial(replace, day=day, is_left_out=False, overridden=MOVING))

    @work(exclusive=True, group="settle")
    async def action_move(self) -> None:
        """Ask for the block of the selected pass, which may be a new one."""
        parse = partial(answers.parse_name, what="The block")
        dialog = FormDialog("Which block is it of? It may be a new one.", [Field("Block")], parse)
        if (block := await self.app.push_screen_wait(dialog)) is not None:
            await self._settle(partial(replace, block=block, is_left_out=False, overridden=MOVING))

    async def _settle(self, change: Callable[[UserAnswer], UserAnswer]) -> None:
        """Apply an answer to the selected pass and, if wanted, to those filmed before or after."""
        if (row := self._row) is None or self._report is None:
            return
        scopes = _list_scopes(row, self._report.held) if row.hold_reason else {"": [row]}
        chosen: int | None = 0
        if len(scopes) > 1:
            question = "Which loops does that apply to?"
            chosen = await self.app.push_screen_wait(ChoiceDialog(question, list(scopes)))
        if chosen is not None:
            for import_row in list(scopes.values())[chosen]:
                self._set_answer(import_row.key, change)
            self._start()

    def _set_answer(self, key: str, change: Callable[[UserAnswer], UserAnswer]) -> None:
        user_answers = self._request.user_answers
        answer = change(user_answers.get(key, UserAnswer()))
        self._request = replace(self._request, user_answers={**user_answers, key: answer})

    def _find_last_day(self) -> date | None:
        scans = self._report.scans if self._report else ()
        return max((scan.day for scan in scans if scan.block == self._request.block), default=None)

    def action_leave(self, task: str) -> None:
        """Leave for the screen of the named `Task`, on the last imported visit."""
        if (day := self._find_last_day()) is not None:
            self.post_message(Chosen(Task[task], self._request.block, day))


def _list_scopes(row: ImportRow, held: Sequence[ImportRow]) -> dict[str, list[ImportRow]]:
    """Return the passes that one answer may be for, such as a second block, by their label."""
    alike = []
    conflicts = {}
    for import_row in held:
        if (
            import_row.hold_reason
            and row.hold_reason
            and import_row.hold_reason.has_same_cause(row.hold_reason)
        ):
            conflicts[import_row.key] = {
                conflict.key for conflict in import_row.hold_reason.conflicts
            } - {import_row.key}
            if import_row.strip.day == row.strip.day:
                alike.append(import_row)
    at = alike.index(row)
    scopes = {"Only this one": [row]}
    for word, passes in (("earlier", alike[: at + 1]), ("later", alike[at:])):
        # Two passes that contradict each other cannot both move, or they still would.
        keys = {import_row.key for import_row in passes}
        if len(passes) > 1 and all(keys.isdisjoint(conflicts[key]) for key in keys):
            scopes[f"This and the {word} held ones of its day ({len(passes)})"] = passes
    return scopes


def _build_band(report: ImportReport) -> Band:
    if report.held:
        sentence = "Select each, read why it is held back, and answer with a key below."
        return Band(Tone.ASK, f"? {len(report.held)} HELD", sentence)
    if empty := [row for row in report.rows if row.empty_photo]:
        sentence = "No fruit was found. Press Ctrl+F if it is bare, or N and film it again."
        return Band(Tone.ASK, f"? {len(empty)} EMPTY", sentence)
    if not (report.scans or report.retakes):
        return Band(Tone.BAD, "✗ NOTHING", "No cluster could be measured.")
    sizes = [scan.listed.count(Presence.SIZED) for scan in report.scans]
    scans = format_count(sum(map(bool, sizes)), "list")
    sentence = f"{format_count(sum(sizes), 'size')} in {scans}."
    unchecked = sum(scan.listed.needs_check for scan in report.scans)
    if unchecked:
        sentence += f" {format_count(unchecked, 'list')} to check: press C."
    elif report.scans:
        sentence += " O opens the route, and G the forecast."
    if report.retakes:
        return Band(Tone.ASK, f"? {len(report.retakes)} TO RETAKE", sentence)
    if unchecked:
        return Band(Tone.ASK, "? CHECK", sentence)
    return Band(Tone.GOOD, "✓ DONE", sentence)


def drop_options(text: str) -> str:
    """Return a message without its sentences that name an option of the command line."""
    lines = (re.split(r"(?<=[.?]) (?=[A-Z])", line) for line in text.split("\n"))
    return "\n".join(
        " ".join(sentence for sentence in line if not OPTION.search(sentence)) for line in lines
    )
