"""The Device screen, with the status of camera, networks, disk, battery and analysis."""

from functools import partial
from pathlib import Path
from typing import ClassVar

from rich.table import Table
from rich.text import Text
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import VerticalScroll

from fieldcam.calibration.stored_drift import TagSizes
from fieldcam.models import Models
from fieldcam.session.battery import batteries
from fieldcam.session.equipment import Equipment, equipment, sizes_of_tags
from fieldcam.sync.targets import full_name
from fieldcam.tui.questions.file_picker import AskFolder
from fieldcam.tui.screens.page import Page
from fieldcam.tui.text.device_words import (
    analysis_facts,
    battery_fact,
    calibration_facts,
    camera_facts,
    disk_fact,
    home_lines,
    model_facts,
    position_facts,
)
from fieldcam.tui.widgets.steady_text import Words
from fieldcam.values import EntryId
from fieldcam.values.commands import BringHome, Refresh, RestartAnalysis, Walk
from fieldcam.values.state import WalkState

LOCATED_EVERY_S = 2.0
STICKS = (Path("/run/media"), Path("/media"))
WHERE = "Sync to where? Choose a folder, such as a USB drive, HOST:FOLDER or s3://BUCKET/FOLDER."


class DeviceScreen(Page):
    """A status list in which items that need attention are colored and marked."""

    CSS_PATH = "device_screen.tcss"
    TITLE = "Device"
    about = "Device: status of the camera, calibration, networks, disk and analysis."
    DATA_ACTIONS = frozenset({"restart", "bring_home"})
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape,i", "app.pop_screen", "Back", tooltip="Back"),
        Binding("r", "restart", "Restart analysis", tooltip="Restart the analysis"),
        Binding("s", "bring_home", "Sync", tooltip="Sync photos to a remote"),
    ]

    def __init__(
        self, walk: Walk, state: WalkState | None = None, models: Models | None = None
    ) -> None:
        super().__init__(walk, state)
        self._models = models
        self._checked: tuple[EntryId, ...] | None = None
        self._sizes: TagSizes | None = None
        self._homeless = False
        """Whether no remote has been reached yet."""

    def body(self) -> ComposeResult:
        """Yield the status list."""
        with VerticalScroll(id="facts"):
            yield Words(id="fact-lines")
        yield Words(id="said")

    def on_mount(self) -> None:
        super().on_mount()
        self.set_interval(LOCATED_EVERY_S, self._locate)

    def show(self, state: WalkState) -> None:
        """Display a new state and reload the equipment status."""
        super().show(state)
        self.look_up(state.folder, equipment, partial(self._found, state))

    def action_restart(self) -> None:
        """Restart the analysis worker."""
        self.walk.do(RestartAnalysis())

    def action_bring_home(self) -> None:
        """Start a sync, asking for the remote the first time."""
        if self._homeless:
            start = next((folder for folder in STICKS if any(folder.glob("*"))), None)
            self.app.push_screen(AskFolder(WHERE, full_name, start=start), self._bring_to)
        else:
            self.walk.do(BringHome())

    def _bring_to(self, target: str | None) -> None:
        if target is not None:
            self.walk.do(BringHome(target))

    def _locate(self) -> None:
        """Poll the GPS position, which is not published while nobody is watching."""
        if self.state is not None and self.state.gps is not None:
            self.walk.do(Refresh())

    def _found(self, state: WalkState, found: Equipment) -> None:
        self._homeless = found.home.reached_at is None
        self._write(state, found)
        if found.readings == self._checked:
            return

        def show(sizes: TagSizes) -> None:
            self._checked, self._sizes = found.readings, sizes
            self._write(state, found)

        # The calibration check is slow, so it runs after the rest is shown.
        self.look_up(state.folder, partial(sizes_of_tags, readings=found.readings), show)

    def _write(self, state: WalkState, found: Equipment) -> None:
        facts = [
            *camera_facts(state.camera, found.camera, state.camera_notes),
            *calibration_facts(state.uncalibrated, self._sizes),
            *model_facts(self._models),
            disk_fact(found.disk),
            *home_lines(found.home, state.homeward),
            battery_fact(batteries()),
            *position_facts(state.gps),
            *analysis_facts(state.analysis),
        ]
        table = Table.grid(padding=(0, 1))
        table.add_column(width=12)
        table.add_column(overflow="fold")
        for fact in facts:
            style = self.app.theme_variables["error"] if fact.bad else ""
            text = f"! {fact.text}" if fact.bad else fact.text
            table.add_row(Text(fact.name, "bold"), Text(text, style))
        self.query_one("#fact-lines", Words).update(table)
