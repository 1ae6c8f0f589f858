"""The monitor app: its phone layout as text, and that no key changes any data."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Awaitable, Callable
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from support.factories.clusters import later, ring
from support.factories.cues import good_cue
from support.factories.states import AIM, shown_with, verdict
from support.screens import check_golden, settled, text_of, walk_text
from support.walks.revisited import LEAF, TURNED, revisited, without
from textual.pilot import Pilot

from fieldcam.session.monitor import MonitorUpdate, NoWalk
from fieldcam.tui.monitor_app import MonitorApp
from fieldcam.tui.screens.monitor_screens import MonitorScreen
from fieldcam.tui.text.walk import format_fruitlet_count
from fieldcam.types import Action, ReasonCode, Status
from fieldcam.types.events import Previewed, PreviewStopped
from fieldcam.types.state import Cue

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


def test_phone_layout(tmp_path: Path) -> None:
    preview_tags: dict[str, MonitorUpdate] = {
        "done": verdict(tmp_path, Status.ACCEPT),
        "confirm": verdict(tmp_path, Status.ACCEPT, fruitlets=3),
        "retake": verdict(tmp_path, Status.RETAKE, ReasonCode.BLURRED),
        "unseen": NoWalk("There is no data folder at /data. Choose another folder with --data."),
    }
    for name, text in zip(preview_tags, render_updates(PHONE, *preview_tags.values()), strict=True):
        check_golden(f"phone-{name}-{PHONE[0]}x{PHONE[1]}", text)


def preview(cue: Cue) -> Previewed:
    return Previewed(np.full((90, 120), 90, np.uint8), cue)


def test_phone_layout_while_aiming() -> None:
    text = render_updates(PHONE, AIM, preview(good_cue(12)))[1]
    check_golden(f"phone-aim-{PHONE[0]}x{PHONE[1]}", text)


def test_page_switches_when_aiming_starts_and_ends() -> None:
    async def script(watching: MonitorDriver) -> None:
        assert "Walk   North" in await watching.see(AIM)
        text = await watching.see(preview(good_cue(12, 800.0)))
        assert "Aim   North" in text and "800 mm: move closer." in text
        assert "Walk   North" in await watching.press("a")
        assert "Walk   North" in await watching.see(preview(good_cue(12)))
        await watching.pilot.click("#do-other_screen")
        assert "READY" not in await watching.see(AIM)
        assert "Hold still" not in await watching.text()
        assert "Press Space to photograph" in await watching.text()
        assert "no preview of" in await watching.see(preview(good_cue(11)))
        assert "The disk is gone." in await watching.see(NoWalk("The disk is gone."))
        assert "no preview of" in await watching.see(replace(AIM, tag_id=21))
        text = await watching.see(PreviewStopped())
        assert "Walk   North" in text and "Aim at tag 21 and press Space." in text

    watch(PHONE, script)


def test_monitor_works_in_terminal(tmp_path: Path) -> None:
    (text,) = render_updates(TERMINAL, verdict(tmp_path, Status.ACCEPT))
    check_golden(f"monitor-done-{TERMINAL[0]}x{TERMINAL[1]}", text)


WORDS: dict[str, MonitorUpdate] = {
    "Aim at tag 12 and press Space.": AIM,
    "Skipped: tag 22.": replace(AIM, tag_id=None, next_tag=None),
    "SIMULATED": AIM,
    "next 21": AIM,
}


@pytest.mark.parametrize("size", [PHONE, TERMINAL, (44, 30)], ids=["phone", "terminal", "least"])
def test_messages_without_verdict(size: tuple[int, int], tmp_path: Path) -> None:
    phrase = {
        **WORDS,
        "saved and is being analyzed": replace(AIM, shown=shown_with(tmp_path)),
        "Tag 12 is finished.": replace(AIM, shown=shown_with(tmp_path, action=Action.ACCEPT)),
    }
    for expected, text in zip(phrase, render_updates(size, *phrase.values()), strict=True):
        assert expected in " ".join(text.split())


def test_old_numbers_are_cleared_when_nothing_is_shown(tmp_path: Path) -> None:
    before, gone, after = render_updates(
        PHONE, verdict(tmp_path, Status.ACCEPT), NoWalk("The disk is gone."), AIM
    )
    assert "9.00 mm" in before and "good" in before
    assert "The disk is gone." in gone
    assert "mm" not in gone and "good" not in gone and "next" not in gone
    assert "and press Space" in after


def test_too_small_window_shows_a_message() -> None:
    (text,) = render_updates((43, 20), AIM)
    assert "needs a window of 44x20, but this one is 43x20." in " ".join(text.split())


def test_keys_change_only_theme(tmp_path: Path) -> None:
    async def script(watching: MonitorDriver) -> None:
        before = await watching.see(verdict(tmp_path, Status.ACCEPT))
        keys = "space enter r s f h t c x n k u o l v b i g left right up down ctrl+p ctrl+c escape"
        assert await watching.press(*keys.split()) == before
        assert await watching.press("d") == before
        assert watching.app.theme == "fieldcam-light"
        await watching.pilot.click("#do-switch_theme")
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


def test_count_in_the_banner_agrees_with_the_rows(tmp_path: Path) -> None:
    """The Walk screen and the phone page count the scan's fruitlets, not the last photo's."""
    spheres = later(ring())
    unsized = [replace(each, diameter_mm=None) if each.id == 4 else each for each in spheres]
    views = {
        "4/6": (without(unsized), LEAF),
        "5/6": (without(without(spheres), 0), replace(LEAF, center_mm=(3.0, 0.0, 440.0))),
        "6/6": (without(spheres, 2), replace(TURNED, orbit_deg=30)),
    }
    with revisited(tmp_path) as cluster:
        for count, (seen, pose) in views.items():
            cluster.photograph(cluster.visit, seen, pose)
            state = cluster.state
            assert format_fruitlet_count(state) == count
            for text in (walk_text(TERMINAL, state), *render_updates(PHONE, state)):
                rows = re.findall(r"(?m)[ >] +\d  ( ?\d+\.\d\d mm|not seen|seen)", text)
                assert f"{sum('mm' in row for row in rows)}/{len(rows)}" == count
                assert f"{count.replace('/', ' of ')} sized" in text
