"""Basic widgets: text, buttons, the footer, scroll bars, and the clock and battery."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import ClassVar

from textual import work
from textual.app import ComposeResult
from textual.containers import Horizontal
from textual.content import Content
from textual.events import MouseDown, MouseMove
from textual.screen import Screen
from textual.scrollbar import ScrollBarRender
from textual.style import Style
from textual.visual import VisualType
from textual.widgets import Button, Static

from fieldcam.session.device_status import Battery, is_battery_low, read_batteries
from fieldcam.tui.keys import find_action_key
from fieldcam.tui.text.walk import Tone

KEY_STYLE = "bold $footer-key-foreground"
STATUS_INTERVAL_S = 10.0


class PlainText(Static):
    """A `Static` without markup that is cheap to update with every state.

    Textual lays out the whole screen on each update of a `Static`. This one does so only if the
    new content can change its size.
    """

    def __init__(self, content: VisualType = "", *, id: str | None = None) -> None:
        super().__init__(content, id=id, markup=False)

    def update(self, content: VisualType = "", *, layout: bool = True) -> None:
        """Replace the content if it has changed."""
        if content == self.content:
            return
        if not layout or not self.styles.auto_dimensions:
            super().update(content, layout=False)
        elif self.styles.is_auto_width or not self.size.width:
            super().update(content)
        else:
            lines = self._count_lines()
            super().update(content, layout=False)
            self.refresh(layout=self._count_lines() != lines)

    def _count_lines(self) -> int:
        return self.get_content_height(self.container_size, self.app.size, self.size.width)


@dataclass(frozen=True, slots=True)
class ButtonSpec:
    """The label, action and tone of a large button."""

    label: str
    action: str
    tone: Tone


CAPTURE = ButtonSpec("CAPTURE", "shoot", Tone.BUSY)
FINISH = ButtonSpec("FINISH", "finish", Tone.GOOD)
RETAKE = ButtonSpec("RETAKE", "retake", Tone.BAD)
FALLEN = ButtonSpec("FALLEN", "fallen", Tone.ASK)
HIDDEN = ButtonSpec("HIDDEN", "hidden", Tone.ASK)
COMPARE = ButtonSpec("TWO DAYS", "two_days", Tone.PLAIN)
DEFAULT_BUTTONS = (CAPTURE, FINISH, RETAKE)
QUESTION_BUTTONS = (FALLEN, HIDDEN, COMPARE, RETAKE)
"""The buttons shown for a CONFIRM question."""
ALL_BUTTONS = (CAPTURE, FINISH, FALLEN, HIDDEN, COMPARE, RETAKE)
"""All buttons from left to right, ordered so that RETAKE never moves."""


class BigButton(Button, can_focus=False):
    """A button three rows high, for gloves. It never takes the focus from Space and Enter."""


class KeyButton(BigButton):
    """A large button that shows its key and has the ID `do-ACTION`."""

    def __init__(self, key: ButtonSpec) -> None:
        super().__init__(key.label, id=f"do-{key.action}", action=f"screen.{key.action}")
        self.add_class(f"-{key.tone}")
        self._spec = key

    def on_mount(self) -> None:
        """Add the key to the label now, since it may be a custom one."""
        self.label = f"{self._spec.label}  {find_action_key(self.screen, self._spec.action)}"


class BigButtons(Horizontal):
    """The Walk screen's row of buttons."""

    def compose(self) -> ComposeResult:
        """Yield every button; `show` chooses which ones are visible."""
        for key in ALL_BUTTONS:
            yield KeyButton(key)

    def show(self, question: bool, suggested: Sequence[str]) -> None:
        """Show the buttons for a CONFIRM `question` or the normal ones, and color the suggested."""
        shown = QUESTION_BUTTONS if question else DEFAULT_BUTTONS
        for key in ALL_BUTTONS:
            button = self.query_one(f"#do-{key.action}")
            button.display = key in shown
            if button.has_class(f"-{key.tone}") != (key.action in suggested):
                button.toggle_class(f"-{key.tone}")


class KeyLine(Static):
    """A footer like Textual's, but as one widget instead of one per key.

    It is rebuilt whenever a screen opens, and the many widgets took half of that time. Clicking an
    entry presses its key, and hovering shows its tooltip.
    """

    def on_mount(self) -> None:
        """Subscribe to changes of the screen's key bindings."""
        self.screen.bindings_updated_signal.subscribe(self, self._show_bindings)

    def _show_bindings(self, screen: Screen[object]) -> None:
        """Redraw the footer with one clickable key and label per visible action."""
        keys: dict[str, Content] = {}
        for _, binding, _, tooltip in screen.active_bindings.values():
            if binding.show and binding.action not in keys:
                shown = Content.styled(self.app.get_key_display(binding), KEY_STYLE)
                meta_style = Style.from_meta({"key": binding.key, "name": tooltip})
                keys[binding.action] = (shown + f" {binding.description}").stylize(meta_style)
        self.update(Content(" ").join(keys.values()))

    def on_mouse_move(self, event: MouseMove) -> None:
        """Show the tooltip of the footer entry under the mouse."""
        self.tooltip = event.style.meta.get("name")

    def on_mouse_down(self, event: MouseDown) -> None:
        """Simulate the key whose footer entry was clicked."""
        if key := event.style.meta.get("key"):
            self.app.simulate_key(key)


class MachineView(Horizontal):
    """The clock and battery level in the top bar. The battery is hidden if there is none."""

    def compose(self) -> ComposeResult:
        """Yield the clock and the battery indicator."""
        yield PlainText(id="clock")
        yield PlainText(id="battery")

    def on_mount(self) -> None:
        """Read the time and battery status now and at regular intervals."""
        self.set_interval(STATUS_INTERVAL_S, self._poll)
        self._poll()

    # Reading the battery level is slow on some machines.
    @work(thread=True, exclusive=True, group="machine", exit_on_error=False)
    def _poll(self) -> None:
        self.call_later(self._show, *read_machine_status())

    def _show(self, now: datetime, found: Sequence[Battery]) -> None:
        """Display the time and the charge of the batteries `found`, highlighting a low charge."""
        self.query_one("#clock", PlainText).update(f"{now:%H:%M}")
        battery = self.query_one("#battery", PlainText)
        battery.update(" ".join(["bat", *(f"{each.percent}%" for each in found)]))
        battery.display = bool(found)
        battery.set_class(is_battery_low(found), "-bad")


def read_machine_status() -> tuple[datetime, tuple[Battery, ...]]:
    """Return the current time and the batteries."""
    return datetime.now(), read_batteries()


class PlainScrollBar(ScrollBarRender):
    """A scroll bar of whole cells, because Linux console fonts lack eighth blocks."""

    VERTICAL_BARS: ClassVar[list[str]] = [" "]
    HORIZONTAL_BARS: ClassVar[list[str]] = [" "]
