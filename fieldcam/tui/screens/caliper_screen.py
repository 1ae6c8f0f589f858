"""The Calipers screen, which walks the route without a camera."""

from pathlib import PurePath
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal
from textual.events import Key, Resize

from fieldcam.dataset.comparison import load_sheet_and_photo
from fieldcam.errors import InputError
from fieldcam.session.caliper_sheet import CaliperSheet, SheetRow
from fieldcam.tui.dialogs import answers
from fieldcam.tui.dialogs.basic import Field, FormDialog
from fieldcam.tui.keys import FRUITLET_BINDINGS
from fieldcam.tui.readings import TERMINATORS, parse_reading
from fieldcam.tui.screens.base import RoutePage, create_capture_view
from fieldcam.tui.text.calipers import build_caliper_banner, format_sheet
from fieldcam.tui.text.notices import Notice
from fieldcam.tui.text.walk import Tone, format_progress
from fieldcam.tui.widgets.basic import ButtonSpec, KeyButton, PlainText
from fieldcam.tui.widgets.capture_view import CaptureView
from fieldcam.tui.widgets.indicators import BannerView
from fieldcam.tui.widgets.sketch import CaptureSketch
from fieldcam.types import HIGHEST_TAG_ID, Answer
from fieldcam.types.commands import EnterCaliper, FinishCalipers, NextTree, OpenCluster, Walk
from fieldcam.types.state import DisplayedCapture, WalkState

NUMBER_CHARACTERS = frozenset("0123456789.,+-")
"""USB calipers also type a sign, and a decimal comma in some countries."""
MAX_TYPED = 12
BUTTONS = (
    ButtonSpec("SAVE", "save", Tone.GOOD),
    ButtonSpec("DROPPED", "dropped", Tone.PLAIN),
    ButtonSpec("NOT FOUND", "not_found", Tone.PLAIN),
    ButtonSpec("UNDO", "undo", Tone.PLAIN),
)


class CaliperScreen(RoutePage):
    """The current cluster's sheet.

    The walk, not this screen, decides whether a number is a tag or which fruitlet it belongs to, so
    typing ahead of the display is safe.
    """

    CSS_PATH: ClassVar[list[str | PurePath]] = ["walk_screen.tcss", "caliper_screen.tcss"]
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
        Binding("f", "dropped", "Dropped", show=False, tooltip="The fruitlet has dropped"),
        Binding("h", "not_found", "Not found", show=False, tooltip="You cannot measure it today"),
        *FRUITLET_BINDINGS,
        Binding("left", "step(-1)", "Tag", key_display="←→", tooltip="Previous or next tag"),
        Binding("right", "step(1)", "Next tag", show=False),
        Binding("t", "ask_tag", "Add tag", tooltip="Go to a tag, or add one"),
        Binding("w", "next_tree", "Next tree", tooltip="Go to the next tree"),
        Binding("k", "skip", "Skip", tooltip="Skip this cluster today"),
        Binding("u", "undo", "Undo", show=False, tooltip="Undo the last entry"),
        # These do not fit in the footer.
        Binding("g", "app.growth", "Growth", show=False, tooltip="Growth: the advice"),
        Binding("v", "app.cluster", "Cluster", show=False),
        Binding("i", "app.device", "Device", show=False),
    ]

    def __init__(self, walk: Walk, state: WalkState | None = None, has_camera: bool = True) -> None:
        super().__init__(walk, state)
        self._has_camera = has_camera
        self._sheet: CaliperSheet | None = None
        self._photo: DisplayedCapture | None = None
        self._typed, self._unit = "", ""
        self._picked: int | None = None
        """The number of the fruitlet that the operator selected, or None for the next one."""

    def body(self) -> ComposeResult:
        """Yield the tag, the sheet, the cluster's last photo and the buttons."""
        yield BannerView(id="banner")
        with Horizontal(id="findings"):
            yield PlainText(id="sheet")
            yield create_capture_view(self.image_style)
        yield PlainText(id="message")
        yield PlainText(id="progress")
        with Horizontal(id="buttons"):
            yield from map(KeyButton, BUTTONS)

    def show(self, state: WalkState) -> None:
        """Display a new state and load the cluster's sheet."""
        if self.state is not None and self.state.tag_id != state.tag_id:
            self._picked = None
        super().show(state)
        self._redraw()
        if (tag_id := state.tag_id) is not None:
            self.query_store(
                state.folder,
                lambda database: load_sheet_and_photo(
                    database, state.route.block, tag_id, state.day
                ),
                self._set_sheet,
            )

    def on_resize(self, event: Resize) -> None:
        """Fit the sheet to the new height."""
        self.call_after_refresh(self._redraw)

    def on_key(self, event: Key) -> None:
        """Edit the number that is being typed. Letters after a number are its unit."""
        if self.too_small:
            return
        character = event.character or ""
        if character in NUMBER_CHARACTERS:
            # Letters between digits are a typo, or the end of a prefix such as the channel `01A`.
            has_prefix = self._unit and character in "+-"
            self._typed, self._unit = ("" if has_prefix else self._typed) + character, ""
            self._typed = self._typed[:MAX_TYPED]
        elif event.key == "backspace":
            self._typed, self._unit = self._typed if self._unit else self._typed[:-1], ""
        elif self._typed and (character.isalpha() or character in (" ", '"')):
            self.add_to_unit(character)
        elif self._typed and event.key in TERMINATORS:
            self.action_save()
        else:
            return
        event.stop()
        event.prevent_default()
        self._redraw()

    def add_to_unit(self, character: str) -> None:
        """Append a letter to the unit of the number that is being typed, if there is one."""
        if self._typed:
            self._unit = (self._unit + character.strip())[:MAX_TYPED]

    def action_save(self) -> None:
        """Submit the typed size or tag number, or finish the cluster if nothing was typed."""
        typed, unit = self._typed, self._unit
        self._typed, self._unit = "", ""
        try:
            if typed:
                diameter_mm, is_inches = parse_reading(typed, unit)
                self._enter(diameter_mm, typed.isdigit() and not unit, is_inches)
            else:
                self.walk.submit(FinishCalipers())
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
        self.walk.submit(NextTree())

    def action_ask_tag(self) -> None:
        """Ask for a tag to go to."""

        def answered(tag_id: int | None) -> None:
            if tag_id is not None:
                self.walk.submit(OpenCluster(tag_id))

        self._typed = ""
        self.app.push_screen(FormDialog("Which cluster?", [Field("Tag")], _parse_tag), answered)

    def _enter(
        self, value: float | Answer, may_be_tag: bool = False, is_inches: bool = False
    ) -> None:
        self.walk.submit(EnterCaliper(value, self._picked, may_be_tag, is_inches))
        self._typed, self._picked = "", None

    @property
    def _selected(self) -> SheetRow | None:
        """The row that the next entry goes to, or None while the cluster's sheet is loading."""
        sheet = self._sheet
        if sheet is None or self.state is None or sheet.tag_id != self.state.tag_id:
            return None
        return next((row for row in sheet.rows if row.number == self._picked), sheet.next_row)

    def _set_sheet(self, found: tuple[CaliperSheet, DisplayedCapture | None]) -> None:
        self._sheet, self._photo = found
        self._redraw()

    def _redraw(self) -> None:
        if (state := self.state) is None:
            return
        row, table, sketch = self._selected, self.query_one("#sheet", PlainText), None
        typed = self._typed and self._typed + self._unit
        self.query_one(BannerView).show(
            build_caliper_banner(state, row, typed, self._has_camera), ""
        )
        self.query_one("#progress", PlainText).update(format_progress(state, "measured"))
        if row is None or self._sheet is None:
            table.update("")
        else:
            table.update(format_sheet(self._sheet, row, typed, table.size.height))
            if (photo := self._photo) is not None:
                chosen = None if row.in_photo is None else row.in_photo.fruitlet
                sketch = CaptureSketch(photo, chosen, title=f"{photo.record.day:%d %b}".upper())
        self.query_one(CaptureView).display = self._has_camera
        self.query_one(CaptureView).draw(sketch)


def _parse_tag(text: str) -> int:
    if not text.strip():
        raise InputError("Type the number on the tag first.")
    return answers.parse_count(text, 0, HIGHEST_TAG_ID)
