"""The widgets that all screens share: text, buttons, the band, top bar and footer."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import date, datetime
from typing import ClassVar

from textual import work
from textual.app import ComposeResult
from textual.containers import Horizontal, VerticalScroll
from textual.content import Content
from textual.events import Mount, MouseDown, MouseMove
from textual.message import Message
from textual.scrollbar import ScrollBarRender
from textual.style import Style
from textual.visual import VisualType
from textual.widget import Widget
from textual.widgets import Button, ProgressBar, Static

from fieldcam._util.text import format_day
from fieldcam.formats.capture_folders import recording_day
from fieldcam.season.commands.state import WalkState
from fieldcam.ui.views.band import Band, Tone
from fieldcam.ui.views.walk_text import format_progress
from fieldcam.workflows.walk.device_status import Battery, is_battery_low, read_batteries

STATUS_INTERVAL_S = 10.0
LOW_DISK_BYTES = 1_000_000_000
WIDE_COLUMNS = 110
"""The width from which screens use their wide layout."""


def resolve_style(style: str, colors: Mapping[str, str]) -> str:
    """Return a style with the theme's `colors` in place of names such as "$success"."""
    return " ".join(colors[word[1:]] if word.startswith("$") else word for word in style.split())


def titled(widget: Widget, title: str) -> Widget:
    """Give a widget a thin border with a title, and return it."""
    widget.border_title = title
    return widget.add_class("panel", update=False)  # Mounting applies the styles.


def set_titles(panel: Widget, title: str, subtitle: str = "") -> None:
    """Set a panel's titles unless they are unchanged, because that would repaint its picture."""
    shown = panel.border_title or "", panel.border_subtitle or ""
    if shown != (Content(title).markup, Content(subtitle).markup):
        panel.border_title = title
        panel.border_subtitle = subtitle


class PlainText(Static):
    """A `Static` that is cheap to update with every state.

    Textual lays out the whole screen on each update of a `Static`. This one does so only if the
    new content can change its size.
    """

    def update(self, content: VisualType = "", *, layout: bool = True) -> None:
        """Replace the content if it has changed."""
        if content == self.content:
            return
        # While a layout is pending, Textual would keep the size that it cached for the old text.
        self._box_model_cache.clear()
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


class BigButton(Button, can_focus=False):
    """A button three rows high, for gloves. It never takes the focus from Space and Enter."""


class ScrollPanel(VerticalScroll, can_focus=False):
    """A scrolling panel that never takes the focus, so that the screen keeps the arrow keys."""


class BandPanel(Horizontal):
    """The colored band that says the state and the next action."""

    def compose(self) -> ComposeResult:
        """Yield the headline, the sentence and the tally."""
        yield from (PlainText(id=name) for name in ("headline", "sentence", "tally"))

    def show(self, band: Band, tally: str = "") -> None:
        """Display a band, and any tally at its right end."""
        if not self.has_class(f"-{band.tone}"):
            self.update_classes({f"-{tone}": tone is band.tone for tone in Tone})
        self.query_one("#headline", PlainText).update(band.headline)
        self.query_one("#sentence", PlainText).update(band.sentence)
        self.query_one("#tally", PlainText).update(tally)


class RouteProgress(ProgressBar):
    """A progress bar without Textual's timer, which would wake an idle app every second."""

    def on_mount(self, event: Mount) -> None:  # type: ignore[override]
        """Keep the base class from starting the timer."""
        event.prevent_default()


class TopBar(Horizontal):
    """The block and day, the place on the route, what is to sync or running low, and the time."""

    @dataclass
    class BatteryRead(Message):
        """The batteries were read."""

        is_low: bool

    _day: date | None = None
    _now = datetime.max

    def compose(self) -> ComposeResult:
        """Yield the parts from left to right."""
        yield from (PlainText(id=name) for name in ("simulated", "block", "day", "place"))
        yield RouteProgress(1, show_percentage=False, show_eta=False)
        yield from (PlainText(id=name) for name in ("done", "sync", "disk", "battery", "clock"))

    def on_mount(self) -> None:
        """Read the time and battery status now and at regular intervals."""
        self.set_interval(STATUS_INTERVAL_S, self._poll)
        self._poll()

    def show(self, title: str, block: str, day: date, simulated: bool, free_bytes: int) -> None:
        """Display a screen's title, block and day, and the free space if it is low."""
        self._set("simulated", "DEMO" * simulated)
        self._set("block", block or "fieldcam")
        self._day = day
        self._show_day()
        self._set("place", title)
        self._set("disk", f"{free_bytes / 1e6:.0f} MB free" if free_bytes < LOW_DISK_BYTES else "")

    def show_progress(self, state: WalkState) -> None:
        """Display how many clusters are left, and whether photos are waiting."""
        route = state.route
        bar = self.query_one(ProgressBar)
        done = sum(stop.state.is_settled for stop in route.stops)
        bar.display = bool(route.stops)
        if (bar.progress, bar.total) != (done, len(route.stops)) and route.stops:
            bar.update(total=len(route.stops), progress=done)
        self.query_one("#done", PlainText).update(format_progress(state))

    def show_sync(self, label: str, is_waiting: bool) -> None:
        """Display the state of the sync. In a narrow window, that takes the clock's place."""
        self.query_one("#sync").set_class(is_waiting, "-waiting")
        self.set_class(bool(label), "-unsynced")
        self._set("sync", label)

    def _show_day(self) -> None:
        """Display the day. After midnight, say why it is still that of the evening before."""
        if self._day is not None:
            is_night = recording_day(self._now) == self._day != self._now.date()
            self._set("day", format_day(self._day) + (" night" if is_night else ""))

    def _set(self, name: str, text: str) -> None:
        part = self.query_one(f"#{name}", PlainText)
        part.update(text)
        part.display = bool(text)

    # Reading the battery level is slow on some machines.
    @work(thread=True, exclusive=True, group="machine", exit_on_error=False)
    def _poll(self) -> None:
        self.call_later(self._show_machine, *read_machine_status())

    def _show_machine(self, now: datetime, found: Sequence[Battery]) -> None:
        if self.children:
            self._now = now
            self._show_day()
            self.query_one("#clock", PlainText).update(f"{now:%H:%M}")
            self._set("battery", " ".join(f"{battery.percent}%" for battery in found))
            self.query_one("#battery").set_class(is_battery_low(found), "-bad")
            self.app.post_message(self.BatteryRead(is_battery_low(found)))


def read_machine_status() -> tuple[datetime, tuple[Battery, ...]]:
    """Return the current time and the batteries."""
    return datetime.now(), read_batteries()


class KeyFooter(PlainText):
    """The screen's keys, as one line of text in which each can be clicked.

    Textual's footer has a widget for each key, and replaces them all whenever one changes. A walk
    changes the keys twice at the start of each pass, which would block the app for about 0.3 s.
    """

    ALLOW_SELECT = False

    def on_mount(self) -> None:
        """Follow the changes of the screen's keys."""
        self.screen.bindings_updated_signal.subscribe(self, lambda _: self._show_keys())

    def _show_keys(self) -> None:
        """Display the first key and the label of each available action."""
        labels: dict[str, Content] = {}
        # The shutter comes first, although Textual moves it to the end when a remote adds keys.
        bindings = self.screen.active_bindings.values()
        for active in sorted(bindings, key=lambda active: active.binding.action != "shoot"):
            binding = active.binding
            if binding.show and active.enabled and binding.action not in labels:
                key = self.app.get_key_display(binding)
                label = Content.assemble((key, "bold $primary"), " ", binding.description)
                meta = {"key": binding.key, "tooltip": binding.tooltip}
                labels[binding.action] = label.stylize(Style.from_meta(meta))
        gap = "  " if self.app.size.width >= WIDE_COLUMNS else " "
        self.update(Content(gap).join(labels.values()))

    def on_mouse_down(self, event: MouseDown) -> None:
        """Press the key under the pointer."""
        if key := event.style.meta.get("key"):
            self.app.simulate_key(key)

    def on_mouse_move(self, event: MouseMove) -> None:
        """Explain the key under the pointer."""
        self.tooltip = event.style.meta.get("tooltip") or None


class PlainScrollBar(ScrollBarRender):
    """A scroll bar of whole cells, because Linux console fonts lack eighth blocks."""

    VERTICAL_BARS: ClassVar[list[str]] = [" "]
    HORIZONTAL_BARS: ClassVar[list[str]] = [" "]
