"""The monitor app: its phone layout as text, and that no key changes any data."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.states import AIM, live_frame, verdict, with_step
from support.screens import check_golden, settled, text_of
from textual.pilot import Pilot

from fieldcam.session.messages import PreviewStopped
from fieldcam.session.monitor import MonitorUpdate, NoWalk
from fieldcam.tui.monitor_app import MonitorApp
from fieldcam.tui.screens.monitor_screen import MonitorScreen
from fieldcam.types import Status
from fieldcam.types.aiming import Coverage, Guide, ScanAdvice
from fieldcam.types.scans import NextStep

pytestmark = pytest.mark.integration

PHONE, TERMINAL = (48, 46), (80, 24)
"""The size in cells of a 390x844-point phone in portrait, and of a terminal."""


class MonitorDriver:
    """The app under a Textual pilot, fed with fake updates."""

    def __init__(self) -> None:
        self.app, self.closed = MonitorApp(self._start), False
        self.pilot: Pilot[None]

    async def see(self, view: MonitorUpdate) -> str:
        """Show an update and return the screen's text."""
        self._report(view)
        return await self.text()

    async def press(self, *keys: str) -> str:
        await self.pilot.press(*keys)
        return await self.text()

    async def text(self) -> str:
        await settled(self.pilot)
        return text_of(self.app)

    def _start(self, send: Callable[[MonitorUpdate], None]) -> Callable[[], None]:
        self._report = send
        return self._close

    def _close(self) -> None:
        self.closed = True


def watch(
    size: tuple[int, int], script: Callable[[MonitorDriver], Awaitable[None]]
) -> MonitorDriver:
    """Run a script against the app in a terminal of the given size."""

    async def run() -> MonitorDriver:
        watching = MonitorDriver()
        async with watching.app.run_test(size=size) as pilot:
            watching.pilot = pilot
            await script(watching)
        return watching

    return asyncio.run(run())


def render_updates(size: tuple[int, int], *preview_tags: MonitorUpdate) -> list[str]:
    """Return the screen's text for each update in sequence."""
    texts: list[str] = []

    async def script(watching: MonitorDriver) -> None:
        texts.extend([await watching.see(view) for view in preview_tags])

    assert watch(size, script).closed
    return texts


@pytest.mark.parametrize(
    "size", [PHONE, TERMINAL, (44, 30)], ids=["phone", "terminal", "narrowest"]
)
def test_band_live_preview_and_list_follow_the_walk(tmp_path: Path, size: tuple[int, int]) -> None:
    state = with_step(verdict(tmp_path, Status.ACCEPT, fruitlets=4), NextStep.LEFT)
    moving, aiming, stopped, gone = render_updates(
        size, state, live_frame(Guide.CLOSER), PreviewStopped(), NoWalk("The disk is gone.")
    )
    assert all(each in moving for each in ("MOVE LEFT", "4 of 5", "12.0", "Photo", "Tag 12"))
    assert "CLOSER" in aiming and "Live" in aiming and stopped == moving
    assert "The disk is gone." in gone and "12.0" not in gone and "4 of 5" not in gone
    if size == PHONE:
        check_golden("phone-48x46", moving)


def test_phone_shows_the_way_to_one_more_look_from_the_camera(tmp_path: Path) -> None:
    state = with_step(verdict(tmp_path, Status.ACCEPT, fruitlets=4), NextStep.LEFT)
    frame = live_frame(Guide.MOVE)
    coverage = Coverage((0.0, 0.0), ((30.0, 25.0),), wanted_deg=(0.0, 25.0))
    cue = replace(frame.cue, coverage=coverage, advice=ScanAdvice(move=(NextStep.UP, 25)))
    _, text = render_updates(PHONE, state, replace(frame, cue=cue))
    assert all(each in text for each in ("MOVE UP", "25°", "Directions", "? wanted"))


def test_too_small_window_shows_a_message() -> None:
    (text,) = render_updates((43, 20), AIM)
    assert "needs a window of 44x20, but this one is 43x20." in " ".join(text.split())


def test_keys_change_only_theme(tmp_path: Path) -> None:
    async def script(watching: MonitorDriver) -> None:
        before = await watching.see(verdict(tmp_path, Status.ACCEPT))
        keys = "space enter r s f h t c x n k u o l v b i g left right up down ctrl+p ctrl+c escape"
        assert await watching.press(*keys.split()) == before
        assert await watching.press("D") == before
        assert watching.app.theme == "fieldcam-light"
        await watching.pilot.click("FooterKey")
        await watching.text()
        assert watching.app.theme == "fieldcam-dark"
        assert isinstance(watching.app.screen, MonitorScreen)

    watch(PHONE, script)


def test_monitor_exits_with_its_parent(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fieldcam.tui.monitor_app.PARENT_CHECK_S", 0.01)

    async def script(watching: MonitorDriver) -> None:
        assert watching.app.is_running
        monkeypatch.setattr("os.getppid", lambda: 1 << 30)
        while watching.app.return_code is None:
            await watching.pilot.pause(0.01)

    assert watch(PHONE, script).closed
