"""A check on the laptop's screen: the picture, the fruitlet list and the buttons."""

from collections.abc import Callable
from dataclasses import dataclass, replace

from textual.app import ComposeResult
from textual.containers import Container, Horizontal, Vertical
from textual.message import Message
from textual.widgets import Button

from fieldcam._util.text import format_day
from fieldcam.report.photos import Ring
from fieldcam.types.fruitlet_lists import FruitletList
from fieldcam.ui.terminal.appearance import Appearance
from fieldcam.ui.tui.widgets.basic import BigButton, PlainText, set_titles, titled
from fieldcam.ui.tui.widgets.pairs import PairSheet
from fieldcam.ui.tui.widgets.pictures import create_picture
from fieldcam.ui.tui.widgets.scan import FruitletTable
from fieldcam.ui.tui.widgets.table import Table
from fieldcam.ui.views.band import FILLS, Tone
from fieldcam.ui.views.check.view import Action, Candidates, CheckView, Control
from fieldcam.ui.views.check_text import format_size_before

MAX_BUTTONS = 10
KEYLESS_LABELS = Control.LEFT, Control.RIGHT, Control.SMALLER, Control.LARGER
"""The actions whose label is a picture of their key."""


class CheckPanel(Vertical):
    """The display of a `CheckView`."""

    @dataclass
    class Pressed(Message):
        """The message that an action's button was clicked."""

        action: Action

    def __init__(self, appearance: Appearance) -> None:
        super().__init__()
        self.picture = create_picture(appearance, "check-picture")
        self._earlier = create_picture(appearance, "check-earlier")
        self._panel = Container(self.picture, id="check-panel")
        self._earlier_panel = Container(self._earlier, id="earlier-panel")
        self._candidates = Table("candidates")
        self._table = FruitletTable("checked", may_enlarge=False)
        self._caption = PlainText(id="check-caption")
        self._legend = ""
        self._buttons = [BigButton() for _ in range(MAX_BUTTONS)]
        self._actions: list[Action] = []

    def compose(self) -> ComposeResult:
        """Yield the last visit's photo and sizes, which are mostly hidden, and then the rest."""
        with Horizontal(id="check-pictures"):
            yield titled(self._earlier_panel, "")
            yield titled(self._candidates, "")
            yield titled(self._panel, "")
            yield Vertical(titled(self._table, "Fruitlets"), self._caption, id="check-list")
        yield Horizontal(*self._buttons, id="check-buttons")

    def show_list(self, listed: FruitletList, count: str, cutoff_mm_per_day: float | None) -> None:
        """Display a list's rows, a note on its count, and the block's cutoff if that is known."""
        self._table.show(listed, cutoff_mm_per_day)
        set_titles(self._table, "Fruitlets", count)
        if cutoff_mm_per_day is None:
            self._legend = ""
        else:
            self._legend = f"Fast > {cutoff_mm_per_day:.2f} mm/day"

    def show(self, view: CheckView, find_key: Callable[[Control], str]) -> None:
        """Display the rest of a view. `find_key` returns the name of an action's key."""
        self._table.pick(view.chosen)
        self.set_class(view.earlier is not None, "-comparing")
        self.set_class(view.candidates is not None, "-matching")
        if view.candidates is not None:
            self._show_candidates(view.candidates)
        self._earlier.draw(view.earlier)
        if view.earlier is not None:
            set_titles(self._earlier_panel, format_day(view.earlier.shown.capture.day))
        self._draw(view)
        lines = view.elsewhere, self._legend, view.caption, "↑↓ select a fruit"
        self._caption.update("\n".join(filter(None, lines)))

        self._actions = view.list_buttons(MAX_BUTTONS)
        for index, button in enumerate(self._buttons):
            button.display = index < len(self._actions)
        for button, action in zip(self._buttons, self._actions, strict=False):
            label = action.label
            if action.control is not None and action.control not in KEYLESS_LABELS:
                label = f"{find_key(action.control)} {label}"
            if button.label != label:
                button.label = label
                button.refresh(layout=True)  # Otherwise, it keeps the width of its last label.
            button.set_class(action in view.main, "-main")

    def _show_candidates(self, candidates: Candidates) -> None:
        numbers = [row.number for row in candidates.rows]
        cells = [(str(row.number), format_size_before(row)) for row in candidates.rows]
        self._candidates.fill(("<#", "mm"), cells)
        chosen = candidates.chosen
        self._candidates.select(None if chosen is None else numbers.index(chosen))
        set_titles(self._candidates, candidates.title, "↑↓ select")

    def _draw(self, view: CheckView) -> None:
        sketch = view.sketch
        if view.circle is not None:
            ring = Ring(view.circle, "", FILLS[Tone.ASK])
            sketch = replace(sketch, marks=replace(sketch.marks, rings=(ring,)))
        # A diagram cannot show a fruit that has no ring.
        is_pointing = view.circle is not None or sketch.marks.crosshair_px is not None
        self.picture.needs_photo = is_pointing or bool(view.close_ups)
        self.set_class(bool(view.close_ups), "-pairing")
        self.set_class(is_pointing, "-pointing")
        title = format_day(sketch.shown.capture.day)
        if view.close_ups:
            self.picture.draw(PairSheet(view.close_ups, view.chosen, sketch))
        elif is_pointing:
            self.picture.draw(sketch)
            set_titles(self._panel, title, "Click, or use the arrow keys")
        else:
            self.picture.draw(sketch)
            set_titles(self._panel, f"{title}  {view.caption}")

    def on_button_pressed(self, event: Button.Pressed) -> None:
        """Report the action of the button that was clicked."""
        event.stop()
        for button, action in zip(self._buttons, self._actions, strict=False):
            if button is event.button:
                self.post_message(self.Pressed(action))
