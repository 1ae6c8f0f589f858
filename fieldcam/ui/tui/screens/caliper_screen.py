"""The Calipers screen, which walks the route without a camera."""

from functools import partial
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Container, Horizontal, Vertical
from textual.events import Key
from textual.widgets import Digits

from fieldcam._util.text import format_day
from fieldcam.errors import InputError
from fieldcam.season.commands import answers, calipers, navigation
from fieldcam.season.commands.caliper_sheet import CaliperRow, CaliperSheet
from fieldcam.season.commands.state import DisplayedCapture, WalkState
from fieldcam.season.queries.history import load_sheet_and_photo
from fieldcam.types import HIGHEST_TAG_ID, Answer
from fieldcam.types.results import find_tapped
from fieldcam.ui.terminal.keys import FRUITLET_BINDINGS
from fieldcam.ui.terminal.readings import TERMINATORS, parse_reading
from fieldcam.ui.tui.dialogs.basic import Field, FormDialog
from fieldcam.ui.tui.screens.base import RoutePage
from fieldcam.ui.tui.text.calipers import HEADINGS, build_caliper_band, format_sheet_row
from fieldcam.ui.tui.widgets.basic import BandPanel, BigButton, PlainText, titled
from fieldcam.ui.tui.widgets.pictures import Picture, create_picture
from fieldcam.ui.tui.widgets.table import Table
from fieldcam.ui.views.band import Tone
from fieldcam.ui.views.notices import Notice
from fieldcam.ui.views.sketch import sketch_photo
from fieldcam.workflows.walk.interface import Walk

NUMBER_CHARACTERS = frozenset("0123456789.,+-")
"""USB calipers also type a sign, and a decimal comma in some countries."""
MAX_TYPED = 12
BUTTONS = {
    "save": "Enter  Save",
    "dropped": "F  Fallen",
    "not_found": "H  Not found",
    "undo": "U  Undo",
}


class CaliperScreen(RoutePage):
    """The current cluster's sheet.

    The walk, not this screen, decides whether a number is a tag or which fruitlet it belongs to, so
    typing ahead of the display is safe.
    """

    TITLE = "Calipers"
    about = (
        "Type each fruitlet's diameter in mm and press Enter, or use USB calipers.\nNumber the"
        " fruitlets with a marker, so that you can find them again."
    )
    DATA_ACTIONS = frozenset({"save", "dropped", "not_found", "undo", "next_tree"})
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "app.leave_page", "Back", tooltip="Back"),
        Binding(
            "enter",
            "save",
            "Save",
            show=False,
            key_display="Enter",
            tooltip="Save, or finish the cluster",
        ),
        Binding("f", "dropped", "Fallen", show=False, tooltip="The fruitlet has fallen"),
        Binding("h", "not_found", "Not found", show=False, tooltip="You cannot measure it today"),
        *FRUITLET_BINDINGS,
        Binding("left", "step(-1)", "Tag", key_display="←→", tooltip="Previous or next tag"),
        Binding("right", "step(1)", "Next tag", show=False),
        Binding("j", "ask_tag", "Jump", tooltip="Jump to a tag, or add one"),
        Binding("ctrl+t", "next_tree", "Next tree", show=False, tooltip="Go to the next tree"),
        Binding("k", "skip", "Skip", tooltip="Skip the cluster that is due"),
        Binding("e", "app.set_up", "Setup", show=False, tooltip="Setup: block, route, sprays"),
        Binding("u", "undo", "Undo", show=False, tooltip="Undo the last entry"),
    ]

    def __init__(self, walk: Walk, state: WalkState | None = None, has_camera: bool = True) -> None:
        super().__init__(walk, state)
        self._has_camera = has_camera
        self._sheet: CaliperSheet | None = None
        self._photo: DisplayedCapture | None = None
        self._typed = ""
        self._unit = ""
        self._picked: int | None = None
        """The number of the fruitlet that the operator selected, or None for the next one."""

    def body(self) -> ComposeResult:
        """Yield the band, the sheet, the typed number, the cluster's last photo and the buttons."""
        yield BandPanel()
        with Horizontal(id="findings"):
            yield titled(Table("sheet"), "Fruitlets, mm")
            with Vertical(id="entry"):
                yield titled(Digits(), "")
                with titled(Container(id="photo-panel"), ""):
                    yield create_picture(self.appearance, "photo")
        yield PlainText(id="message")
        with Horizontal(id="buttons"):
            for action, label in BUTTONS.items():
                yield BigButton(label, id=f"do-{action}", action=f"screen.{action}")

    def show(self, state: WalkState) -> None:
        """Display a new state and load the cluster's sheet."""
        if self.state is not None and self.state.tag_id != state.tag_id:
            self._picked = None
        super().show(state)
        self._redraw()
        if (tag_id := state.tag_id) is not None:
            load = partial(load_sheet_and_photo, state.season, tag_id, state.day)
            self.load_in_background(load, self._set_sheet)

    def on_key(self, event: Key) -> None:
        """Edit the number that is being typed. Letters after a number are its unit."""
        if self.too_small:
            return
        character = event.character or ""
        if character in NUMBER_CHARACTERS:
            # Letters between digits are a typo, or the end of a prefix such as the channel `01A`.
            has_prefix = self._unit and character in "+-"
            self._typed = ("" if has_prefix else self._typed) + character
            self._unit = ""
            self._typed = self._typed[:MAX_TYPED]
        elif event.key == "backspace":
            self._typed = self._typed if self._unit else self._typed[:-1]
            self._unit = ""
        elif self._typed and (character.isalpha() or character in (" ", '"')):
            self.add_to_unit(character)
        elif self._typed and event.key in TERMINATORS:
            self.action_save()
        else:
            return
        event.stop()
        event.prevent_default()
        self._redraw()

    def on_screen_suspend(self) -> None:
        """Refuse a number that a question has cut off. Its rest would join the next one."""
        if self._typed and self in self.app.screen_stack:
            self._typed = ""
            self._unit = ""
            self.show_notice(Notice("A question interrupted the size. Enter it again.", bad=True))
            self.app.bell()
            self._redraw()

    def add_to_unit(self, character: str) -> None:
        """Append a letter to the unit of the number that is being typed, if there is one."""
        if self._typed:
            self._unit = (self._unit + character.strip())[:MAX_TYPED]

    def action_save(self) -> None:
        """Submit the typed size or tag number, or finish the cluster if nothing was typed."""
        typed = self._typed
        unit = self._unit
        self._typed = ""
        self._unit = ""
        try:
            if typed:
                diameter_mm, is_inches = parse_reading(typed, unit)
                self._enter(diameter_mm, typed.isdigit() and not unit, is_inches)
            else:
                self.walk.do(calipers.finish_calipers)
        except InputError as error:
            self.show_notice(Notice(str(error), bad=True))
            self.app.bell()
        self._redraw()

    def action_dropped(self) -> None:
        """Record that the selected fruitlet has dropped."""
        self._enter(Answer.FALLEN)

    def action_not_found(self) -> None:
        """Record that the selected fruitlet could not be measured today."""
        self._enter(Answer.HIDDEN)

    def action_choose(self, by: int) -> None:
        """Select the previous or next fruitlet, for example to correct its size."""
        if self._sheet is not None and (row := self._selected) is not None:
            rows = self._sheet.rows
            self._picked = rows[(rows.index(row) + by) % len(rows)].number
            self._redraw()

    def action_step(self, by: int) -> None:
        """Move along the route, discarding a number that was not saved."""
        self._typed = ""
        super().action_step(by)

    def action_next_tree(self) -> None:
        """Move to the next tree."""
        self._typed = ""
        self.walk.do(navigation.go_to_next_tree)

    def action_ask_tag(self) -> None:
        """Ask for a tag to go to."""

        def answered(tag_id: int | None) -> None:
            if tag_id is not None:
                self.walk.do(calipers.open_cluster, tag_id)

        self._typed = ""
        self.app.push_screen(FormDialog("Which cluster?", [Field("Tag")], _parse_tag), answered)

    def _enter(
        self, value: float | Answer, may_be_tag: bool = False, is_inches: bool = False
    ) -> None:
        self.walk.do(calipers.enter_caliper, value, self._picked, may_be_tag, is_inches)
        self._typed = ""
        self._picked = None

    @property
    def _selected(self) -> CaliperRow | None:
        """The row that the next entry goes to, or None while the cluster's sheet is loading."""
        sheet = self._sheet
        if sheet is None or self.state is None or sheet.tag_id != self.state.tag_id:
            return None
        return next((row for row in sheet.rows if row.number == self._picked), sheet.next_row)

    def _set_sheet(self, found: tuple[CaliperSheet, DisplayedCapture | None]) -> None:
        self._sheet, self._photo = found
        self._redraw()

    def on_table_clicked(self, event: Table.Clicked) -> None:
        """Select the fruitlet whose row was clicked."""
        if self._sheet is not None:
            self._picked = self._sheet.rows[event.row].number
            self._redraw()

    def on_picture_pointed(self, event: Picture.Pointed) -> None:
        """Select the fruitlet that was clicked."""
        if self._photo and (fruitlet := find_tapped(self._photo.target, event.point_px)):
            self._picked = self._photo.numbers.get(fruitlet.id)
            self._redraw()

    def _redraw(self) -> None:
        if (state := self.state) is None:
            return
        row = self._selected
        table = self.query_one(Table)
        digits = self.query_one(Digits)
        rows = self._sheet.rows if row is not None and self._sheet is not None else ()
        self.query_one(BandPanel).show(build_caliper_band(state, row, self._has_camera))
        table.fill(HEADINGS, map(format_sheet_row, rows))
        table.select(None if row is None else rows.index(row))
        digits.update(self._typed + (self._typed and self._unit))
        digits.border_title = "Tag number" if row is None else f"Number {row.number}"
        photo = self._photo if row else None
        panel = self.query_one("#photo-panel")
        self.query_one(Picture).draw(sketch_photo(photo, Tone.BUSY, row.number if row else None))
        panel.display = photo is not None
        if photo is not None:
            panel.border_title = f"Photo, {format_day(photo.capture.day)}"


def _parse_tag(text: str) -> int:
    if not text.strip():
        raise InputError("Type the number on the tag first.")
    return answers.parse_count(text, 0, HIGHEST_TAG_ID)
