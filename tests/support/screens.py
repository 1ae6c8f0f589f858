"""Helpers that drive the real app with a stub walk and read its screens as text."""

import asyncio
import os
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any
from unittest.mock import patch
from weakref import WeakKeyDictionary

import textual.app
import textual.pilot
from textual._compositor import Compositor
from textual.app import App
from textual.css.model import RuleSet
from textual.css.stylesheet import Stylesheet
from textual.keys import key_to_character
from textual.pilot import Pilot
from textual.widget import Widget
from textual.widgets import Input
from textual.worker import WorkerCancelled

from fieldcam.season.commands.state import WalkState
from fieldcam.ui.terminal.appearance import Appearance
from fieldcam.ui.terminal.base_app import DEFAULT_APPEARANCE
from fieldcam.ui.tui.app import FieldcamApp
from fieldcam.ui.tui.screens import check_screen
from fieldcam.ui.tui.screens.base import FullScreen
from fieldcam.ui.tui.widgets import basic
from fieldcam.ui.tui.widgets.pictures import Drawn, Picture
from fieldcam.ui.views.band import Tune
from fieldcam.workflows.walk.messages import Changed, Listener, Message
from fieldcam.workflows.walk.setup import WalkSetup
from support.factories.states import StubWalk
from support.pinned import GOLDEN, WRITE

SMALL, LARGE = (80, 24), (120, 36)
ABOUT_TO_DRAW_S = 2 / 60
"""Two Textual frames, because the next one may have been deferred."""
MAX_FRAMES = 30
MENU_KEYS = {
    **{"f6": "visits", "i": "device", "f9": "sound", "ctrl+y": "redo", "e": "setup"},
    **{"d": "theme", "t": "tag"},
    **{"a": "automatic", "comma": "previous_tag", "full_stop": "next_tag"},
}
"""The keys by which `AppDriver.press` runs the menu's commands, to keep tests short."""
SHADOWED_KEYS = {"i"}
"""The keys of the check that `MENU_KEYS` overrides. Pass `menu_keys={}` to press them."""
_render_update = Compositor.render_update
_WAITING = WeakKeyDictionary[asyncio.AbstractEventLoop, asyncio.Lock]()
"""Two concurrent waiters would keep each other's event loop busy."""


def _cache_style_sheets() -> None:
    """Parse style sheets only once; parsing them per app takes a seventh of the test time."""
    parse: Callable[..., list[RuleSet]] = Stylesheet._parse_rules
    known: dict[object, list[RuleSet]] = {}

    def parsed(sheet: Stylesheet, css: str, *place: object, **of: object) -> list[RuleSet]:
        key = (css, place, *sorted(of.items()), *sorted(sheet._variables.items()))
        if key not in known:
            known[key] = parse(sheet, css, *place, **of)
        return known[key]

    Stylesheet._parse_rules = parsed


async def wait_until_idle(least_s: float = 0, most_s: float = 30) -> None:
    """Wait until the event loop is idle and no screen is about to be drawn.

    Textual's version sleeps 20 ms at a time until the process has been idle that long, and gives up
    after a second, which is too short on a busy machine. An app that has exited may keep drawing
    forever.
    """
    loop: Any = asyncio.get_running_loop()
    async with _WAITING.setdefault(loop, asyncio.Lock()):
        end, frames = loop.time() + most_s, 0
        while loop.time() < end and frames < MAX_FRAMES:
            await asyncio.sleep(0)
            if loop._ready:
                continue
            due = (timer.when() for timer in loop._scheduled if not timer.cancelled())
            wait_s = min(due, default=end) - loop.time()
            if wait_s > ABOUT_TO_DRAW_S:
                return
            await asyncio.sleep(wait_s)
            frames += 1


async def settled(pilot: Pilot[Any]) -> None:
    """Wait until the results of all background lookups, and the pictures of those, are shown."""
    await pilot.pause()
    # The folder list's worker runs as long as it is shown.
    while finite := [worker for worker in pilot.app.workers if worker.group != "_loader"]:
        with suppress(WorkerCancelled):  # A newer lookup has superseded it.
            await pilot.app.workers.wait_for_complete(finite)
        await pilot.pause()


_cache_style_sheets()
for module in (textual.app, textual.pilot):
    vars(module)["wait_for_idle"] = wait_until_idle
check_screen.SETTLE_S = 0.0  # A test reads a button at once.
basic.read_machine_status = lambda: (datetime(2026, 5, 23, 14, 32), ())


@dataclass
class FakeSound:
    """A fake sound player that records what it plays."""

    played: list[Tune] = field(default_factory=list)

    def run(self, tune: Tune, words: str = "") -> None:
        self.played.append(tune)


class AppDriver:
    """The app under the control of a pilot."""

    def __init__(
        self,
        setup: WalkSetup | None = None,
        lines: Sequence[str] = (),
        look: Appearance = DEFAULT_APPEARANCE,
        create: Callable[..., FieldcamApp] = FieldcamApp,
    ) -> None:
        self.walk, self.sound = StubWalk(), FakeSound()
        self.started = 0
        self.app = create(
            self._start,
            self.sound,
            lines,
            appearance=look,
            setup=setup,
        )
        self.menu_keys: Mapping[str, str] = MENU_KEYS
        self.pilot: Pilot[None]

    def post(self, *events: Message | WalkState) -> None:
        """Post events as the walk's threads do."""
        for event in events:
            self._listener(Changed(event) if isinstance(event, WalkState) else event)

    async def send(self, *events: Message | WalkState) -> None:
        """Post events, and wait until they are shown."""
        self.post(*events)
        await self.settle()

    async def press(self, *keys: str) -> None:
        """Press keys, waiting for the effects of each before pressing the next."""
        for key in keys:
            await self.pilot.press(self._resolve_menu_key(key))
            await self.settle()

    def _resolve_menu_key(self, key: str) -> str:
        """Return the placeholder key of the menu command that a key stands for, or that key."""
        screen = self.app.screen
        placeholder = f"menu_{self.menu_keys.get(key)}"
        is_typed = isinstance(screen.focused, Input) and key_to_character(key) is not None
        is_bound = key in screen.active_bindings and key not in SHADOWED_KEYS
        is_in_menu = placeholder in screen.active_bindings
        return placeholder if is_in_menu and not is_bound and not is_typed else key

    async def choose(self, name: str) -> None:
        """Open the menu, type a command's name, and press Enter."""
        await self.press("ctrl+p", *name, "enter")

    async def type(self, text: str) -> None:
        """Replace the text of the focused field."""
        self.pilot.app.screen.query_one("Input:focus", Input).value = text
        await self.press("enter")

    async def click(self, widget: str | Widget, offset: tuple[int, int] = (0, 0)) -> None:
        """Click a widget, and wait for the effects."""
        # Textual ignores a click on a button that is still lit from the last one.
        while self.app.screen.query("Button.-active"):
            await self.pilot.pause(0.01)
        assert await self.pilot.click(widget, offset), f"{widget} is covered"
        await self.settle()

    def find_in_footer(self, label: str) -> tuple[int, int]:
        """Return the offset of a label's first cell in the footer."""
        return self.text.splitlines()[-1].index(label), 0

    async def click_ring(self, picture: str, text: str) -> None:
        """Click the middle of the ring with this label in the picture with this selector."""
        view = self.app.screen.query_one(picture, Picture)
        fruit = {each.ring.text: each.fruit for each in view._drawn.placed}[text]
        x, y = fruit.x, fruit.y
        await self.click(view, (int(x / view.cell_px[0]), int(y / view.cell_px[1])))

    async def click_card(self, picture: str, number: int) -> None:
        """Click the middle of a fruitlet's card in the strip with this selector."""
        view = self.app.screen.query_one(picture, Picture)
        x, y = view._drawn.cards[number].center
        await self.click(view, (int(x / view.cell_px[0]), int(y / view.cell_px[1])))

    async def resize(self, size: tuple[int, int]) -> None:
        await self.pilot.resize_terminal(*size)
        await self.settle()

    async def settle(self) -> None:
        """Wait until the app is idle, and then render the one frame that a user would see."""
        await settled(self.pilot)
        if self.app.is_running and self.app.screen_stack:
            screen = self.app.screen
            update = _render_update(screen._compositor, screen_stack=self.app._background_screens)
            self.app._display(screen, update)

    @property
    def text(self) -> str:
        return text_of(self.app)

    @property
    def title(self) -> str | None:
        """The name of the screen on top."""
        return self.app.screen.TITLE

    @property
    def visible(self) -> list[Widget]:
        """The widgets of the top screen that are at least partly in view."""
        return list(self.app.screen._compositor.visible_widgets)

    def get_drawn(self, picture: str) -> Drawn:
        """Return what the picture with this selector shows."""
        return self.app.screen.query_one(picture, Picture)._drawn

    def read(self, widget: str | Widget) -> str:
        """Return the words that are visible in a widget, on one line."""
        found = self.app.screen.query_one(widget) if isinstance(widget, str) else widget
        x, y, right, bottom = found.content_region.corners
        strips = self.app.screen._compositor.render_strips()[y:bottom]
        return " ".join(" ".join(strip.crop(x, right).text for strip in strips).split())

    def _start(self, listener: Listener) -> StubWalk:
        self._listener = listener
        self.started += 1
        return self.walk


def drive(
    size: tuple[int, int],
    script: Callable[[AppDriver], Awaitable[None]],
    look: Appearance = DEFAULT_APPEARANCE,
    setup: WalkSetup | None = None,
    lines: Sequence[str] = (),
    menu_keys: Mapping[str, str] = MENU_KEYS,
    create: Callable[..., FieldcamApp] = FieldcamApp,
) -> AppDriver:
    """Run a script against the app in a terminal of this size."""

    async def run() -> AppDriver:
        driven = AppDriver(setup, lines, look, create)
        driven.menu_keys = menu_keys
        async with driven.app.run_test(size=size) as pilot:
            driven.pilot = pilot
            await driven.settle()
            await script(driven)
        return driven

    # A headless app discards its frames, so `settle` renders only the last one of each step.
    with patch.object(Compositor, "render_update", lambda *_, **__: None):
        return asyncio.run(run())


async def check_help_is_whole(driven: AppDriver) -> None:
    """Open the current screen's help, check that it shows every key's name, and close it."""
    assert isinstance(driven.app.screen, FullScreen)
    lines = [f"{command.key} {command.description}" for command in driven.app.screen.list_help()]
    await driven.press("question_mark")
    shown = driven.read(".box")
    assert [line for line in lines if line not in shown] == [], driven.text
    await driven.press("escape")


def text_of(app: App[None]) -> str:
    """Return the terminal contents without colors."""
    strips = app.screen._compositor.render_strips()
    return "\n".join(strip.text.rstrip() for strip in strips) + "\n"


def check_golden(name: str, text: str) -> None:
    """Compare text with the named golden file; FIELDCAM_WRITE_GOLDEN=1 rewrites the file."""
    path = GOLDEN / f"{name}.txt"
    if os.environ.get(WRITE):
        GOLDEN.mkdir(exist_ok=True)
        path.write_text(text, encoding="utf-8")
    assert text == path.read_text(encoding="utf-8")


async def until(driven: AppDriver, text: str) -> None:
    """Wait until the text appears, since folders are read in the background."""
    for _ in range(500):
        if text in driven.text:
            return
        await driven.pilot.pause(0.01)
    raise AssertionError(f"no {text} in\n{driven.text}")
