"""The Start screen, which says what is due, and leads to each way of measuring."""

import asyncio
import shutil
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from datetime import date
from functools import partial
from pathlib import Path
from typing import ClassVar

from textual import work
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.events import Resize

from fieldcam._util import system
from fieldcam._util.crash_log import as_fieldcam_error
from fieldcam.errors import InputError
from fieldcam.season.queries.checks import BlockToReview, list_blocks_to_review
from fieldcam.season.queries.progress import (
    BlockProgress,
    list_block_names,
    load_spreadsheet_progress,
    load_stored_progress,
)
from fieldcam.season.queries.spreadsheets import Spreadsheet, load_spreadsheets, save_spreadsheet
from fieldcam.ui.terminal.base_app import Dropped
from fieldcam.ui.terminal.keys import MENU_BINDING
from fieldcam.ui.tui.dialogs import phone
from fieldcam.ui.tui.dialogs import spreadsheets as dialogs
from fieldcam.ui.tui.dialogs.basic import ChoiceDialog, NoticeDialog
from fieldcam.ui.tui.screens.base import FullScreen
from fieldcam.ui.tui.screens.import_screen import ImportScreen
from fieldcam.ui.tui.screens.spreadsheet_screen import SpreadsheetScreen
from fieldcam.ui.tui.screens.sync_control import SyncControl
from fieldcam.ui.tui.screens.tasks import Chosen, Task
from fieldcam.ui.tui.text.start import STEP_KEYS, STEP_TEXTS, Step, choose_step, format_block_rows
from fieldcam.ui.tui.widgets.basic import BandPanel, PlainText, titled
from fieldcam.ui.tui.widgets.table import Table
from fieldcam.ui.views.band import Band, Tone
from fieldcam.ui.views.notices import Notice
from fieldcam.workflows.syncing import Drive

MAX_SPREADSHEETS = 20
STEP_TEXT_CHARS = 60
TABLE_FRAME_CHARS = 11
"""The border, the scroll bar and the padding of four columns."""
NO_FORECAST = "A forecast needs two visits. Walk a block, or open a spreadsheet with M."
DRIVES_EVERY_S = 3.0
Choices = Mapping[str, Callable[[], object]]
"""The lines of a dialog, and what each does."""
LINUX_ONLY = (
    "Taking photos needs a Linux laptop. This computer can still measure saved photos, collect"
    " the laptops' data, and forecast from caliper sizes."
)


class StartScreen(FullScreen):
    """The recent blocks and spreadsheets with what is due in each, and what to do next."""

    TITLE = "Start"
    about = "The band and the selected row say what is due. Select a block to see or change it."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("enter", "choose", "Choose", tooltip="Choose the selected row"),
        Binding("up", "move(-1)", "Up", show=False),
        Binding("down", "move(1)", "Down", show=False),
        *(
            Binding(key, step.lower(), step, show=False, tooltip=step)
            for step, key in STEP_KEYS.items()
        ),
        Binding("ctrl+n", "new_block", "New block", tooltip="New block"),
        MENU_BINDING,
        Binding("q", "app.quit", "Quit", tooltip="Quit"),
    ]

    def __init__(self, data: Path, today: Callable[[], date], sync: SyncControl) -> None:
        super().__init__()
        self._data = data
        self._today = today
        self._sync = sync
        self._blocks: Sequence[BlockProgress] = ()
        self._sheets: Sequence[tuple[BlockProgress, Spreadsheet]] = ()
        self._loaded = asyncio.Event()
        self._selected = 0
        """The index among the steps, or for a block a negative one, counted from the last."""
        self._has_moved = False
        """Whether the user has selected a row, which then stays selected."""

    def body(self) -> ComposeResult:
        """Yield the band, the two lists and a line for messages."""
        yield BandPanel()
        for name, title in (("blocks", "Blocks"), ("steps", "What next")):
            table = Table(name)
            table.has_header = False
            yield titled(table, title)
        yield PlainText(id="message")

    def on_mount(self) -> None:
        """Show the steps, and start loading the blocks."""
        self._show_steps(())
        self._find_drives()
        self.set_interval(DRIVES_EVERY_S, self._find_drives)
        self.reload()

    def on_resize(self, event: Resize) -> None:
        """Wrap the blocks' advice to the new width."""
        self._show_due()

    def show_status(self) -> None:
        """Show what is left to sync, in the top bar and perhaps in the band."""
        super().show_status()
        self._show_due()

    @property
    def _listed(self) -> list[BlockProgress]:
        """The stored blocks, and then the spreadsheets."""
        return [*self._blocks, *(progress for progress, _ in self._sheets)]

    def _find_drives(self) -> None:
        if self.is_active:
            self.load_in_background(self._sync.find_drives, self._show_steps, "drives")

    def _show_steps(self, drives: Sequence[Drive]) -> None:
        usable = (f"the drive {drive.name}" for drive in drives if not drive.problem)
        remote = next(usable, "a drive or an office")
        rows = []
        for step, text in STEP_TEXTS.items():
            description = text.format(remote=remote).ljust(STEP_TEXT_CHARS)
            rows.append(
                [
                    (STEP_KEYS[step].upper(), "bold $primary"),
                    (step, "bold"),
                    (description, "$secondary"),
                ]
            )
        self.query_one("#steps", Table).fill("<<<", rows)

    @work(exclusive=True, group="seasons")
    async def reload(self) -> None:
        """Load what is due in each block and spreadsheet."""
        today = self._today()
        self._loaded.clear()
        self.show_bar("", today, False, shutil.disk_usage(self._data).free)
        self.query_one(BandPanel).show(Band(Tone.BUSY, "● WORKING", "Checking what is due."))
        self._sync.count()
        try:
            self._blocks = await asyncio.to_thread(load_stored_progress, self._data)
            # A file that was moved or is on an unplugged drive keeps its answers, but is hidden.
            sheets = [sheet for sheet in load_spreadsheets(self._data) if Path(sheet.path).exists()]
            self._sheets = [
                (await asyncio.to_thread(load_spreadsheet_progress, sheet, today), sheet)
                for sheet in sheets[:MAX_SPREADSHEETS]
            ]
        except Exception as error:  # The other choices still work.
            self.call_later(self.show_notice, Notice(str(as_fieldcam_error(error)), bad=True))
        self._loaded.set()
        self.call_later(self._show_due)  # A closing screen drops this call.

    def _show_due(self) -> None:
        """Show the blocks and the band, and select the row that is due."""
        if not (self._loaded.is_set() and self.children):
            return
        today = self._today()
        table = self.query_one("#blocks", Table)
        rows = format_block_rows(self._listed, today, self.size.width - TABLE_FRAME_CHARS)
        table.display = bool(rows)
        table.row_height = max((row[-1][0].count("\n") + 1 for row in rows), default=1)
        table.fill("<<<<", rows)
        band, step = choose_step(self._listed, self._sync.unsynced, today)
        self.query_one(BandPanel).show(band)
        if not self._has_moved:
            self._selected = list(Step).index(step)
        self._show_selection()

    def _show_selection(self) -> None:
        is_block = self._selected < 0
        block_row = len(self._listed) + self._selected
        self.query_one("#blocks", Table).select(block_row if is_block else None)
        self.query_one("#steps", Table).select(None if is_block else self._selected)

    def action_move(self, by: int) -> None:
        """Select the previous or next row of either list."""
        self._has_moved = True
        self._selected = min(max(self._selected + by, -len(self._listed)), len(Step) - 1)
        self._show_selection()

    async def on_table_clicked(self, event: Table.Clicked) -> None:
        """Choose the row that was clicked."""
        row = event.row - len(self._listed) if event.table.id == "blocks" else event.row
        self.action_move(row - self._selected)
        await self.action_choose()

    async def action_choose(self) -> None:
        """Do what the selected row says."""
        if self._selected >= 0:
            await self.run_action(list(Step)[self._selected].lower())
        elif self._selected >= -len(self._sheets):
            self._open(self._sheets[self._selected][1])
        else:
            self._offer_tasks(self._listed[self._selected])

    def _offer(self, question: str, choices: Choices) -> None:
        """Ask for one of the choices and do it. A single one needs no question."""
        actions = list(choices.values())

        def choose(index: int | None) -> None:
            if index is not None:
                actions[index]()

        if len(actions) == 1:
            choose(0)
        else:
            self.app.push_screen(ChoiceDialog(question, list(choices)), choose)

    def _leave(self, task: Task, block: str | None = None, day: date | None = None) -> None:
        """Leave for a task, unless it needs the camera's drivers and this system lacks them."""
        if task is Task.CAMERA and not system.IS_LINUX:
            self.app.push_screen(NoticeDialog([LINUX_ONLY]))
        else:
            self.post_message(Chosen(task, block, day))

    def _offer_tasks(self, block: BlockProgress) -> None:
        def to_task(task: Task, day: date | None = None) -> Callable[[], None]:
            return partial(self._leave, task, block.name, day)

        choices = {
            "Walk with the camera": to_task(Task.CAMERA),
            "Type caliper sizes": to_task(Task.MEASURE),
            "See the forecast": to_task(Task.ADVICE, block.last_visit),
            "Change the bloom count, target or sprays": to_task(Task.SET_UP),
        }
        if block.last_photos is not None:
            choices["Check the clusters' photos"] = to_task(Task.ROUTE, block.last_photos)
        self._offer(block.name, choices)

    def _measure(self, task: Task) -> None:
        """Leave to measure a block, which is a new one if there is none yet."""

        def ask(names: Sequence[str]) -> None:
            choices = {name: partial(self._leave, task, name) for name in names}
            self._offer("Which block?", choices or {"A new block": partial(self._leave, task)})

        # A walk must not wait for the forecasts of the list.
        self.load_in_background(partial(list_block_names, self._data), ask, "choice")

    def action_walk(self) -> None:
        """Leave for the camera's walk."""
        self._measure(Task.CAMERA)

    def action_check(self) -> None:
        """Leave to review the lists of all blocks."""

        def leave(blocks: Sequence[BlockToReview]) -> None:
            if blocks:
                self.post_message(Chosen.review_first(blocks))
            else:
                self.show_notice(Notice("No list needs a look."))

        self.load_in_background(partial(list_blocks_to_review, self._data), leave, "choice")

    def action_sync(self) -> None:
        """Ask where to sync to."""
        self._sync.offer()

    @work(exclusive=True, group="choice")
    async def action_forecast(self) -> None:
        """Show the forecast of a block or spreadsheet that has been measured."""
        await self._loaded.wait()
        choices: dict[str, Callable[[], object]] = {}
        for block in self._blocks:
            if block.last_visit is not None:
                choices[block.name] = partial(
                    self._leave, Task.ADVICE, block.name, block.last_visit
                )
        for progress, sheet in self._sheets:
            name = sheet.path if progress.name in choices else progress.name
            choices[name] = partial(self._open, sheet)
        if choices:
            self._offer("Which block?", choices)
        else:
            self.show_notice(Notice(NO_FORECAST, bad=True))

    def action_calipers(self) -> None:
        """Offer the ways to enter caliper sizes."""
        choices: Choices = {
            "Type or send sizes in the orchard": partial(self._measure, Task.MEASURE),
            "Open a spreadsheet": partial(self._open, None),
            "Write a blank spreadsheet": self._write_blank,
        }
        self._offer("How do you record the sizes?", choices)

    def action_demo(self) -> None:
        """Leave for the demo."""
        self._leave(Task.DEMO)

    def on_dropped(self, event: Dropped) -> None:
        """Import the videos, or open the spreadsheet, that was dropped on the window."""
        with suppress(InputError):
            self._import(phone.parse_videos(event.text))
            return
        try:
            self._open(dialogs.parse_spreadsheet(event.text))
        except InputError as error:
            self.show_notice(Notice(str(error), bad=True))

    def action_videos(self) -> None:
        """Ask for a phone's videos and import them."""
        self._import(None)

    @work(exclusive=True, group="open")
    async def _import(self, videos: Sequence[Path] | None) -> None:
        app = self.app
        today = self._today()
        if not (videos := videos or await phone.ask_for_videos(app)):
            return
        await self._loaded.wait()
        names = [progress.name for progress in self._blocks]
        if request := await phone.ask_for_block(app, videos, self._data, names, today):
            await app.push_screen_wait(ImportScreen(request, today))
            self.reload()

    def action_new_block(self) -> None:
        """Ask for a new block."""
        self._leave(Task.SET_UP)

    @work
    async def _write_blank(self) -> None:
        await self._loaded.wait()
        if (path := await dialogs.write_blank(self.app, self._blocks)) is not None:
            self.show_notice(Notice(f"Wrote {path}. Fill it in, and then open it here."))

    @work(exclusive=True, group="open")
    async def _open(self, sheet: Spreadsheet | None) -> None:
        app = self.app
        today = self._today()
        self.show_notice(Notice(""))
        try:
            known = load_spreadsheets(self._data)
            sheet = sheet or await dialogs.ask_for_file(app)
            # The app asks about the spray every time, because advice that misses one is dangerous.
            sheet = sheet and await dialogs.review_spreadsheet(app, sheet, known, today)
            if sheet is not None:
                save_spreadsheet(self._data, sheet)
                await app.push_screen_wait(SpreadsheetScreen(self._data, sheet, today))
                self.reload()
        except Exception as error:  # A bad file must not end the app.
            app.push_screen(NoticeDialog([str(as_fieldcam_error(error))]))
