"""The Device screen, with the status of camera, networks, disk, battery and analysis."""

from functools import partial
from pathlib import Path
from typing import ClassVar

from rich.table import Table
from rich.text import Text
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import VerticalScroll

from fieldcam.season.commands.state import WalkState
from fieldcam.ui.terminal.keys import MENU_BINDING
from fieldcam.ui.tui.screens.base import Page
from fieldcam.ui.tui.text.device import (
    describe_battery,
    describe_calibration,
    describe_camera,
    describe_disk,
    describe_models,
    describe_sync,
    describe_worker,
)
from fieldcam.ui.tui.widgets.basic import PlainText, titled
from fieldcam.vision.calibration.drift import TagSizes
from fieldcam.vision.model_registry import Models
from fieldcam.workflows.walk.device_status import (
    EquipmentStatus,
    load_device_status,
    measure_tag_sizes,
    read_batteries,
)
from fieldcam.workflows.walk.interface import Walk


class DeviceScreen(Page):
    """A status list in which items that need attention are colored and marked."""

    TITLE = "Device"
    about = "The Device screen shows the status of the camera, calibration and analysis."
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "app.pop_screen", "Back", tooltip="Back"),
        MENU_BINDING,
    ]

    def __init__(
        self, walk: Walk, state: WalkState | None = None, models: Models | None = None
    ) -> None:
        super().__init__(walk, state)
        self._models = models
        self._checked: tuple[Path, ...] | None = None
        self._sizes: TagSizes | None = None

    def body(self) -> ComposeResult:
        """Yield a panel for each group of statuses."""
        with VerticalScroll(id="facts"):
            for title in ("Camera", "Analysis", "Laptop", "Office"):
                yield titled(PlainText(), title)
        yield PlainText(id="message")

    def show(self, state: WalkState) -> None:
        """Display a new state and reload the equipment status."""
        super().show(state)
        self.load_in_background(
            partial(load_device_status, state.folder), partial(self._set_equipment, state)
        )

    def _set_equipment(self, state: WalkState, found: EquipmentStatus) -> None:
        """Show the equipment status, and recheck the tag sizes if there are new results."""
        self._show_status(state, found)
        if found.results == self._checked:
            return

        def show(sizes: TagSizes) -> None:
            self._checked = found.results
            self._sizes = sizes
            self._show_status(state, found)

        # The calibration check is slow, so it runs after the rest is shown.
        self.load_in_background(partial(measure_tag_sizes, found.results), show)

    def _show_status(self, state: WalkState, found: EquipmentStatus) -> None:
        """Redraw the table of camera, calibration, disk, sync, battery and other statuses."""
        panels = (
            (
                *describe_camera(state.camera, found.camera, state.camera_notes),
                *describe_calibration(state.uncalibrated, self._sizes),
            ),
            (*describe_worker(state.analysis), *describe_models(self._models)),
            (describe_disk(found.disk), describe_battery(read_batteries())),
            describe_sync(found.sync),
        )
        colors = self.app.theme_variables
        for widget, items in zip(
            self.query("#facts PlainText").results(PlainText), panels, strict=True
        ):
            table = Table.grid(padding=(0, 1))
            table.add_column(width=1)
            table.add_column(width=12)
            table.add_column(overflow="fold")
            for item in items:
                if item.name and table.row_count and self.has_class("-tall"):
                    table.add_row()
                color = colors["error" if item.bad else "success"]
                bullet = "●" if item.name else ""
                symbol = Text("✗" if item.bad else bullet, color)
                text = Text(
                    item.text, color if item.bad else "" if item.name else colors["secondary"]
                )
                table.add_row(symbol, Text(item.name.capitalize(), "bold"), text)
            widget.update(table)
