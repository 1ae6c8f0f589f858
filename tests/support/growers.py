"""A grower who uses the app without a stereo camera."""

import asyncio
import re
import time
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from datetime import date
from pathlib import Path
from typing import Any, NoReturn

from textual.events import Paste
from textual.pilot import Pilot
from textual.widgets import Input

from fieldcam.errors import CameraUnpluggedError
from fieldcam.storage.store.store import open_store
from fieldcam.types import DataKind
from fieldcam.types.state import WorkerConfig
from fieldcam.ui.tui.app import FieldcamApp
from fieldcam.ui.tui.screens.base import FullScreen
from fieldcam.ui.tui.start_options import StartOptions
from fieldcam.workflows.walk.live_walk import LiveWalk, WalkConfig
from fieldcam.workflows.walk.messages import Listener
from fieldcam.workflows.walk.setup import WalkSetup
from support.screens import SMALL, text_of


class Grower:
    """Someone at the keyboard, who waits for what they expect to see."""

    def __init__(self, pilot: Pilot[Any], shows_photos: bool = False) -> None:
        self._pilot = pilot
        self._shows_photos = shows_photos

    async def see(self, text: str, without: str | None = None) -> str:
        """Wait until the screen shows `text` but not `without`, and return all that it shows."""
        deadline_s = time.monotonic() + 120
        while True:
            shown = text_of(self._pilot.app)
            if text in shown and (without is None or without not in shown):
                break
            assert time.monotonic() < deadline_s, shown
            await asyncio.sleep(0.05)
        await self._pilot.pause()
        pages = [page for page in self._pilot.app.screen_stack if isinstance(page, FullScreen)]
        if pages[-1].TITLE != "Start":  # Only the Start screen offers the camera.
            assert "camera" not in shown.lower()
            assert self._shows_photos or not re.search("photo(?!s? to sync)", shown.lower())
        return shown

    def drop(self, path: Path) -> None:
        self._pilot.app.post_message(Paste(path.as_uri()))

    async def press(self, on_seeing: str, *keys: str) -> None:
        await self.see(on_seeing)
        await self._pilot.press(*keys)

    async def fill_in(self, on_seeing: str, *texts: str) -> None:
        await self.see(on_seeing)
        for text in texts:
            self._pilot.app.screen.query_one("Input:focus", Input).value = text
            await self._pilot.press("enter")


def use(
    data: Path,
    today: date,
    script: Callable[[Grower], Awaitable[object]],
    shows_photos: bool = False,
) -> None:
    async def run(app: FieldcamApp) -> None:
        async with app.run_test(size=SMALL) as pilot:
            await script(Grower(pilot, shows_photos))

    with open_app(data, today) as app:
        asyncio.run(run(app))


def fail_to_open() -> NoReturn:
    raise CameraUnpluggedError("No camera.")


@contextmanager
def open_app(data: Path, today: date) -> Iterator[FieldcamApp]:
    with open_store(data, DataKind.FIELD) as store:
        setup = WalkSetup(store, lambda: today)

        def begin(listener: Listener) -> LiveWalk:
            assert setup.visit is not None
            config = WalkConfig(fail_to_open, WorkerConfig(None))
            return config.start_walk(store, setup.visit, listener, setup)

        app = FieldcamApp(
            begin,
            setup=setup,
            start_options=StartOptions(data, begin),
            data=data,
        )
        yield app
        if app.walk is not None:
            app.walk.close()
