"""The base class of all apps, with their look, orderly key handling and clean shutdown on signals.

Textual handles only Ctrl+C. Any other signal would kill it and leave the terminal in raw mode on
the alternate screen.
"""

import asyncio
import math
import os
import signal
import sys
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from threading import Lock
from time import monotonic
from types import FrameType
from typing import Any

import textual.screen
from rich.console import RenderableType
from textual._compositor import ChopsUpdate
from textual.app import App
from textual.binding import Binding
from textual.content import Content
from textual.dom import DOMNode
from textual.driver import Driver
from textual.events import Event, Key, Paste
from textual.filter import LineFilter
from textual.geometry import Region
from textual.keys import _character_to_key
from textual.message import Message
from textual.screen import Screen
from textual.signal import Signal
from textual.timer import Timer
from textual.widgets import Input
from textual.worker import WorkerFailed

from fieldcam._util import system
from fieldcam._util.crash_log import as_fieldcam_error
from fieldcam.errors import SignalInterrupt
from fieldcam.ui.terminal.appearance import (
    DARK,
    LIGHT,
    Appearance,
    ImageStyle,
    Switch,
    load_switches,
    save_switches,
)
from fieldcam.ui.terminal.capabilities import LINK, MIN_TIMED_CHARS
from fieldcam.ui.terminal.contrast import Readable
from fieldcam.ui.terminal.readings import BURST_GAP_S, CURSOR_KEYS, KeyBurst

ROUNDS = 3
"""The passes from the focused widget to the app: the key, its message and a new screen."""
PASTED_KEYS = {"\r": "enter", "\t": "tab"}
KEY_TIMEOUT_S = 2.0
"""A widget that never responds must not block the keyboard."""
REPEAT_S = 0.8
"""A button that repeats within this time has bounced or is held. X11 auto-repeats after 0.66 s."""
STALL_POLL_S = 0.25
DEFAULT_APPEARANCE = Appearance()
# After a redraw, Textual's timer is idle for up to two periods. At its default rate of 60 Hz, a key
# that follows a live frame would wait 33 ms.
textual.screen.UPDATE_PERIOD = 1 / 120  # type: ignore[misc]
# Textual reads a string as markup wherever it takes one, and titles and buttons have no option
# against that. Any string may hold a user's text, so the parser is off, and styles need `Content`.
Content.from_markup = staticmethod(partial(Content.from_text, markup=False))  # type: ignore[method-assign]


@dataclass
class Dropped(Message):
    """Text that was pasted outside a field, such as the path of a dropped file."""

    text: str


class OrderedKeysApp[Result](App[Result]):
    """An app in which each key waits until the previous one has taken effect.

    Textual would send a whole burst of keys, as from a slow connection, to the widget that had the
    focus before the first.
    """

    def __init__(self, ansi_color: bool | None = None) -> None:
        super().__init__(ansi_color=ansi_color)
        self._pending_keys: deque[tuple[Key | Paste, KeyBurst]] = deque()
        """The queued keys with their bursts. The first one is being processed."""
        self._burst = KeyBurst()
        self._button_s: dict[str, float] = {}
        """When each key last arrived as a button, or as a repetition of that."""

    async def on_event(self, event: Event) -> None:
        """Queue key and paste events so that each is fully handled before the next."""
        if not isinstance(event, Key | Paste) or event.is_forwarded:
            await super().on_event(event)
            return
        # Outside a field, the letters of a pasted sentence or path would all be shortcuts.
        if isinstance(event, Paste) and not isinstance(self.focused, Input):
            if not self.expects_readings and len(event.text.strip()) != 1:
                self.screen.post_message(Dropped(event.text))
                return
            for character in event.text.replace("\r\n", "\r").replace("\n", "\r"):
                name = PASTED_KEYS.get(character) or _character_to_key(character)
                await self.on_event(Key(name, character))
            return
        # Only a real terminal gives keys their true times.
        if isinstance(event, Key) and not self.is_headless:
            is_repeat = event.time < self._button_s.get(event.key, -math.inf) + REPEAT_S
            if is_repeat or self.is_button(event.key):
                self._button_s[event.key] = event.time
            if is_repeat:
                return
            self._burst = self._burst.extend(event.key, event.character, event.time)
            if self._burst.is_reading and self._burst.terminators > 1:
                return
            if self._burst.terminators and event.key in CURSOR_KEYS:
                event = Key("enter", "\r")
        self._pending_keys.append((event, self._burst))
        if len(self._pending_keys) == 1:
            await self._process_next_key()

    def simulate_key(self, key: str) -> None:
        """Queue a key ahead of the waiting ones, because it replaces the current key."""
        if self._pending_keys:
            self._pending_keys.insert(1, (Key(key, None), KeyBurst()))
        else:
            super().simulate_key(key)

    @property
    def expects_readings(self) -> bool:
        """Whether the current screen is for calipers; subclasses override this."""
        return False

    def add_to_reading(self, character: str) -> None:
        """Take a letter or space of a caliper reading, which is never a shortcut."""

    def is_button(self, key: str) -> bool:
        """Return True if one press of a key must do one thing; subclasses override this."""
        return False

    def intercept_key(self, key: str) -> bool:
        """Return True to keep a key from its widgets and bindings; subclasses override this."""
        return False

    async def _process_next_key(self) -> None:
        """Dispatch the first queued key, and arrange for the next once it has been handled."""
        key, burst = self._pending_keys[0]
        character = (key.character or "") if isinstance(key, Key) else ""
        is_letter = character.isalpha() or character == " "
        may_start_reading = is_letter and self.expects_readings and not burst.is_reading
        if may_start_reading and not burst.terminators and monotonic() < burst.last_s + BURST_GAP_S:
            self.set_timer(BURST_GAP_S, self._process_next_key)
            return
        if is_letter and burst.is_reading and not isinstance(self.focused, Input):
            self.add_to_reading(character)
        elif not (isinstance(key, Key) and self.intercept_key(key.key)):
            await super().on_event(key)
        self._queue_behind(key, self._iter_focus_path())
        self.set_timer(KEY_TIMEOUT_S, partial(self._finish_key, key))

    def _iter_focus_path(self) -> Iterator[DOMNode]:
        """Yield the focused widget and its ancestors, repeating the chain `ROUNDS` times."""
        for _ in range(ROUNDS):
            yield from (self.focused or self.screen).ancestors_with_self

    def _queue_behind(self, key: Event, path: Iterator[DOMNode]) -> None:
        """Finish a key once each widget in `path` has handled its pending messages in turn.

        Closed widgets are skipped.
        """
        if not any(node.call_later(self._queue_behind, key, path) for node in path):
            self.call_later(self._finish_key, key)

    async def _finish_key(self, key: Event) -> None:
        """Remove a handled key from the head of the queue and dispatch the next one."""
        if self._pending_keys and self._pending_keys[0][0] is key:
            self._pending_keys.popleft()
            if self._pending_keys:
                await self._process_next_key()


class BaseApp[Result](OrderedKeysApp[Result]):
    """An app with fieldcam's look, which can be asked to exit at any time, even before it runs."""

    TITLE = "fieldcam"
    ENABLE_COMMAND_PALETTE = False
    CSS_PATH = Path(__file__).with_name("fieldcam.tcss")
    _signal_loop: asyncio.AbstractEventLoop | None = None
    _should_exit = False
    sync_label = ""
    """What the top bar says about the sync."""
    is_sync_waiting = False
    """Whether that is a failure or a question, which the top bar highlights."""
    question_label = ""
    """What the top bar says instead, while a walk's question waits."""

    def __init__(self, appearance: Appearance = DEFAULT_APPEARANCE) -> None:
        """Create the app, with the colors and other switches that were last chosen."""
        if not os.environ.get("NO_COLOR"):
            os.environ.pop("NO_COLOR", None)  # Textual would honor even an empty value.
        if os.environ.get("TERM") == "xterm" and "XTERM_VERSION" in os.environ:
            os.environ.setdefault("COLORTERM", "truecolor")  # xterm has it, but announces 8 colors.
        # Without color, keep the terminal's own colors. Bold and reverse video still work.
        super().__init__(ansi_color=None if appearance.color else True)
        self.appearance = appearance
        self.switches = load_switches()
        self._saving = Lock()
        self._stall_timer: Timer | None = None
        self.paint_callbacks: dict[Callable[[], None], Region] = {}
        """One-shot callbacks. The next terminal update calls those whose region it paints."""
        self.cell_px_signal = Signal[tuple[int, int]](self, "cell_px")
        """Publishes the size of a cell whenever the terminal's font has changed it."""
        for theme in (DARK, LIGHT):
            self.register_theme(theme)
        self.theme = (LIGHT if Switch.DAY_COLORS in self.switches else DARK).name
        self.animation_level = "none"

    def on_load(self) -> None:
        """Start each task after the handler that creates it.

        Textual would start tasks at once, but not in its tests. A worker could then open a screen
        before the handlers of the base classes have run.
        """
        asyncio.get_running_loop().set_task_factory(None)

    def get_theme_variable_defaults(self) -> dict[str, str]:
        """Return the style sheet's own variables, which it needs before a theme is set."""
        return DARK.variables

    def get_line_filters(self) -> Sequence[LineFilter]:
        """Return Textual's filters, and then the one that keeps text readable."""
        readable = Readable(self.console.color_system, self.current_theme.dark)
        has_colors = self.appearance.color and not self.is_headless
        return [*super().get_line_filters(), *([readable] if has_colors else [])]

    def toggle(self, switch: Switch) -> bool:
        """Turn a switch on or off, remember that, and return whether it is now on."""
        self.switches ^= {switch}
        # Flushing the file could wait behind a photo that is being saved.
        self.run_worker(self._save_switches, group="switches", thread=True)
        return switch in self.switches

    def _save_switches(self) -> None:
        with self._saving:
            save_switches(self.switches)

    def action_switch_theme(self) -> None:
        """Switch between the day and night themes."""
        self.theme = (LIGHT if self.toggle(Switch.DAY_COLORS) else DARK).name

    def on_key(self, event: Key) -> None:
        """Treat an unhandled uppercase letter as lowercase, for Shift and Caps Lock."""
        if event.character is not None and event.character.isalpha() and event.character.isupper():
            event.stop()
            self.simulate_key(event.character.lower())

    def get_key_display(self, binding: Binding) -> str:
        """Return a key's name in the footer. Not every font has Textual's symbol for Enter."""
        return "enter" if binding.key == "enter" else super().get_key_display(binding)

    def write_pixels(self, text: str, may_drop: bool = False) -> bool:
        """Send a picture, or return False if it was dropped.

        Any is dropped during a stall, and one that `may_drop` also while the last is under way.
        """
        driver = self._driver
        if driver is None or (may_drop and LINK.is_busy):
            return False
        if len(text) >= MIN_TIMED_CHARS and self._drops_frames():
            return False
        # Only the POSIX driver reads the answer to a stamp.
        driver.write(text if self.is_headless or system.IS_WINDOWS else LINK.stamp(text))
        driver.flush()
        return True

    def on_resize(self) -> None:
        """Read the size of a cell again. A new font changes it, but not the rows and columns."""
        if self.appearance.image_style is not ImageStyle.SIXEL or system.IS_WINDOWS:
            return
        from fieldcam.ui.terminal.posix_terminal import read_cell_px

        cell_px = None if sys.__stdout__ is None else read_cell_px(sys.__stdout__.fileno())
        if cell_px is not None and cell_px != self.appearance.cell_px:
            self.appearance = replace(self.appearance, cell_px=cell_px)
            self.cell_px_signal.publish(cell_px)

    def _display(self, screen: Screen[Any], renderable: RenderableType | None) -> None:
        """Update the terminal, and call the `paint_callbacks` of the regions that it paints.

        A picture must be sent again only if text was written over it. Textual also renders widgets
        that it does not write, so only the spans of the update tell which ones were overwritten.
        """
        super()._display(screen, None if self._drops_frames() else renderable)
        painted = [self.size.region]
        if isinstance(renderable, ChopsUpdate):
            painted = [Region(start, y, end - start, 1) for y, start, end in renderable.spans]
        while self.paint_callbacks:
            callback, region = self.paint_callbacks.popitem()
            if any(region.intersection(part).area for part in painted):
                callback()

    def _drops_frames(self) -> bool:
        """Return whether the terminal has stalled. It is then repainted once it has caught up."""
        if LINK.is_stalled and self._stall_timer is None:
            self._stall_timer = self.set_interval(STALL_POLL_S, self._repaint_if_caught_up)
        return self._stall_timer is not None

    def _repaint_if_caught_up(self) -> None:
        if self._stall_timer is not None and LINK.writes.empty():
            self._stall_timer.stop()
            self._stall_timer = None
            self.screen.refresh()

    def get_driver_class(self) -> type[Driver]:
        """Return the driver class, substituting `TerminalDriver` for the Linux driver."""
        found = super().get_driver_class()
        if found.__name__ != "LinuxDriver":
            return found
        from fieldcam.ui.terminal.posix_terminal import TerminalDriver

        return TerminalDriver

    def on_mount(self) -> None:
        """Record the event loop for signal handlers, and exit if a signal already arrived."""
        self._signal_loop = asyncio.get_running_loop()
        if self._should_exit:
            self.exit()

    def request_exit(self) -> None:
        """Ask the app to exit. This is safe to call from a signal handler."""
        self._should_exit = True
        if self._signal_loop is not None:
            self._signal_loop.call_soon_threadsafe(self.exit)

    def action_help_quit(self) -> None:
        """Ignore Ctrl+C, because Textual's notification would cover the buttons."""

    def raise_if_crashed(self) -> None:
        """Raise RuntimeError with the cause if the app crashed. Call this after `run`."""
        if self.return_code:
            raise RuntimeError("The user interface crashed.") from self._exception

    def report_error(self, text: str) -> None:
        """Tell the user about a background worker's error; subclasses override this."""
        self.notify(text, severity="error")

    def _handle_exception(self, error: Exception) -> None:
        """Report a background worker's error and go on. Textual would end the app."""
        if not isinstance(error, WorkerFailed):
            super()._handle_exception(error)
        elif isinstance(cause := error.error, Exception):
            is_of_system = isinstance(cause, OSError)
            self.report_error(f"{cause}." if is_of_system else str(as_fieldcam_error(cause)))

    def _fatal_error(self) -> None:
        """Exit without printing a traceback. `raise_if_crashed` passes it on to the log."""
        self._close_messages_no_wait()


@contextmanager
def exit_on_signals(app: BaseApp[Any]) -> Iterator[None]:
    """Make signals exit the app, and then raise SignalInterrupt if one arrived."""
    received: list[int] = []

    def handle_signal(number: int, frame: FrameType | None) -> None:
        received.append(number)
        app.request_exit()

    before = {number: signal.signal(number, handle_signal) for number in system.TERMINATION_SIGNALS}
    try:
        yield
    except OSError:
        if system.HANGUP not in received:
            raise  # After SIGHUP, write errors are expected because the terminal is gone.
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)
    if received:
        raise SignalInterrupt(received[0])


def run_to_answer[Result](app: BaseApp[Result]) -> Result | None:
    """Run an app and return its result, or None if the user quit.

    Raise SignalInterrupt on a signal and RuntimeError if the app crashed.
    """
    with exit_on_signals(app):
        answer = app.run()
    app.raise_if_crashed()
    return answer
