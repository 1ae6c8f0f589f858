"""The Start screen, which says what is due, and leads to each way of measuring."""

import asyncio
import shutil
from collections.abc import Callable, Sequence
from contextlib import suppress
from datetime import date
from functools import partial
from pathlib import Path
from typing import ClassVar

from rich.text import Text
from textual import work
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.widgets import OptionList

from fieldcam._util import system
from fieldcam._util.crash_log import as_fieldcam_error
from fieldcam.errors import InputError
from fieldcam.season.queries.progress import (
    BlockProgress,
    load_spreadsheet_progress,
    load_stored_progress,
)
from fieldcam.season.queries.spreadsheets import Spreadsheet, load_spreadsheets, save_spreadsheet
from fieldcam.ui.tui.appearance import Tone
from fieldcam.ui.tui.base_app import Dropped
from fieldcam.ui.tui.dialogs import phone
from fieldcam.ui.tui.dialogs import spreadsheets as dialogs
from fieldcam.ui.tui.dialogs.basic import ChoiceDialog, NoticeDialog
from fieldcam.ui.tui.screens.base import FullScreen
from fieldcam.ui.tui.screens.import_screen import ImportScreen
from fieldcam.ui.tui.screens.spreadsheet_screen import SpreadsheetScreen
from fieldcam.ui.tui.start_options import Chosen, Task
from fieldcam.ui.tui.text.notices import Notice
from fieldcam.ui.tui.text.start import format_due
from fieldcam.ui.tui.text.walk import Band
from fieldcam.ui.tui.widgets.basic import BandPanel, PlainText, titled

MAX_SPREADSHEETS = 20
HINT = "Choose with the arrow keys and press Enter."
WELCOME = "Film your clusters on two visits, or fill in a blank spreadsheet. Then open it here."
LINUX_ONLY = (
    "Taking photos needs a Linux laptop. This computer can still measure saved photos, collect"
    " the laptops' data, and forecast from caliper sizes."
)


class StartScreen(FullScreen):
    """The recent blocks and spreadsheets with what is due in each, and ways to add more."""

    TITLE = "Start"
    about = "The start screen shows what is due next in each block."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("o", "open", "Open", tooltip="Open a spreadsheet"),
        Binding("b", "blank", "Blank", tooltip="Write a blank spreadsheet"),
        Binding("v", "videos", "Videos", tooltip="Measure a phone's videos"),
        Binding("n", "new_block", "New block", tooltip="Set up a block to measure here"),
        Binding("c", "camera", "Camera", tooltip="Walk with a stereo camera"),
        Binding("d", "app.switch_theme", "Theme", show=False, tooltip="Day or night colors"),
        Binding("q", "app.quit", "Quit", tooltip="Quit"),
    ]

    def __init__(self, data: Path, today: Callable[[], date]) -> None:
        super().__init__()
        self._data = data
        self._today = today
        self._blocks: Sequence[BlockProgress] = ()
        self._actions: list[Callable[[], object]] = []
        """What each line of the list does."""

    def body(self) -> ComposeResult:
        """Yield the list and a line for messages."""
        yield BandPanel()
        yield titled(OptionList(id="choices", markup=False), "Blocks and spreadsheets")
        yield PlainText(id="message")

    def on_mount(self) -> None:
        """Start loading the list."""
        self._reload()

    @work(exclusive=True, group="seasons")
    async def _reload(self) -> None:
        today = self._today()
        seasons: list[tuple[BlockProgress, Callable[[], object]]] = []
        self.show_bar("", today, False, shutil.disk_usage(self._data).free)
        self.query_one(BandPanel).show(Band(Tone.BUSY, "● WORKING", "Checking what is due."))
        try:
            # A file that was moved or is on an unplugged drive keeps its answers, but is hidden.
            sheets = [sheet for sheet in load_spreadsheets(self._data) if Path(sheet.path).exists()]
            for sheet in sheets[:MAX_SPREADSHEETS]:
                season = await asyncio.to_thread(load_spreadsheet_progress, sheet, today)
                seasons.append((season, partial(self._open, sheet)))
            self._blocks = await asyncio.to_thread(load_stored_progress, self._data)
        except Exception as error:  # The other choices still work.
            self.call_later(self.show_notice, Notice(str(as_fieldcam_error(error)), bad=True))
        seasons += [(progress, partial(self._choose_task, progress)) for progress in self._blocks]
        self.call_later(self._show_seasons, seasons, today)  # A closing screen drops this call.

    def _show_seasons(
        self, seasons: Sequence[tuple[BlockProgress, Callable[[], object]]], today: date
    ) -> None:
        lines = [
            (
                Text(progress.name, "bold").append(
                    f"\n    {format_due(progress, today)}", "not bold"
                ),
                act,
            )
            for progress, act in seasons
        ]
        others: list[tuple[Text, Callable[[], object]]] = [
            (Text("Open a spreadsheet of measurements"), self.action_open),
            (Text("Write a blank spreadsheet"), self.action_blank),
            (Text("Set up a block, to type or send sizes in the orchard"), self.action_new_block),
            (Text("Measure a phone's videos (experimental)"), self.action_videos),
            (Text("Walk with a stereo camera"), self.action_camera),
        ]
        if not lines:
            demo = partial(self.post_message, Chosen(Task.DEMO))
            others.append((Text("Play the demo, a rendered walk with data of its own"), demo))
        self._actions = [action for _, action in (*lines, *others)]
        choices = self.query_one(OptionList).clear_options()
        choices.add_options(line for line, _ in lines)
        if lines:
            choices.add_option(None)  # This draws a separator.
        choices.add_options([line for line, _ in others])
        choices.highlighted = 0
        band = (
            Band(Tone.PLAIN, "○ START", HINT) if lines else Band(Tone.PLAIN, "○ WELCOME", WELCOME)
        )
        self.query_one(BandPanel).show(band)

    def on_option_list_option_selected(self, event: OptionList.OptionSelected) -> None:
        """Do what the chosen line says."""
        self._actions[event.option_index]()

    def action_open(self) -> None:
        """Ask for a spreadsheet and show its advice."""
        self._open(None)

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
        names = [progress.name for progress in self._blocks]
        if request := await phone.ask_for_block(app, videos, self._data, names, today):
            await app.push_screen_wait(ImportScreen(request, today))
            self._reload()

    def action_new_block(self) -> None:
        """Leave for the Setup screen."""
        self.post_message(Chosen(Task.SET_UP))

    def action_camera(self) -> None:
        """Leave for the camera's walk, on a system that has the drivers."""
        if system.IS_LINUX:
            self.post_message(Chosen(Task.CAMERA))
        else:
            self.app.push_screen(NoticeDialog([LINUX_ONLY]))

    @work
    async def action_blank(self) -> None:
        """Write a blank spreadsheet."""
        if (path := await dialogs.write_blank(self.app, self._blocks)) is not None:
            self.show_notice(Notice(f"Wrote {path}. Fill it in, and then open it here."))

    @work
    async def _choose_task(self, block: BlockProgress) -> None:
        tasks = {
            "Measure today": Chosen(Task.MEASURE, block.name),
            "See the advice": Chosen(Task.ADVICE, block.name, block.last_visit),
            "Change the bloom count, target or sprays": Chosen(Task.SET_UP, block.name),
        }
        if block.last_photos is not None:
            tasks["Check the clusters' photos"] = Chosen(Task.ROUTE, block.name, block.last_photos)
        index = await self.app.push_screen_wait(ChoiceDialog(block.name, list(tasks)))
        if index is not None:
            self.post_message(list(tasks.values())[index])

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
                self._reload()
        except Exception as error:  # A bad file must not end the app.
            app.push_screen(NoticeDialog([str(as_fieldcam_error(error))]))
