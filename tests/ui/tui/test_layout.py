"""Nothing is cut off in the smallest window, and the pictures grow with a large one."""

import errno
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest
import usb.core
from support.factories.clusters import later, ring
from support.factories.states import AIM, in_folder, live_frame, verdict, with_season, with_step
from support.screens import LARGE, SMALL, AppDriver, check_help_is_whole, drive
from support.walks.revisited import LEAF, revisited, without

from fieldcam.camera.usb3vision.pyusb_transport import to_device_error
from fieldcam.season.queries.calibration import UNCALIBRATED_MESSAGE
from fieldcam.types import DataKind, Status
from fieldcam.types.aiming import Coverage, Guide
from fieldcam.types.fruitlet_lists import NextStep
from fieldcam.types.state import CameraState
from fieldcam.ui.terminal.appearance import Appearance, ImageStyle
from fieldcam.ui.tui.app import FieldcamApp
from fieldcam.ui.tui.viewfinder.control import Viewfinder
from fieldcam.ui.tui.widgets.basic import KeyFooter, PlainText
from fieldcam.ui.tui.widgets.pictures import Picture
from fieldcam.ui.tui.widgets.scan import DirectionPanel
from fieldcam.workflows.walk.messages import CameraFailed, CameraReady

pytestmark = pytest.mark.integration

FORBIDDEN = to_device_error(usb.core.USBError("denied", errno=errno.EACCES))
"""The longest camera message, which includes the udev rule that the operator must copy."""
NOTES = (
    "Using SN-40512345 as the left camera and SN-40512346 as the right, because camera.toml names"
    " neither.",
    "SN-40512346 is on a USB 2 port or cable, so each photo takes longer.",
    UNCALIBRATED_MESSAGE,
)
SCREENS = {
    "": "Walk",
    "o": "Route",
    "g": "Forecast",
    "i": "Device",
    "m": "Calipers",
    "o c": "Check",
}


def check_nothing_is_cut_off(driven: AppDriver) -> None:
    for widget in driven.visible:
        assert not widget.show_horizontal_scrollbar, driven.text
        may_be_shortened = widget.id == "block"
        if isinstance(widget, PlainText) and isinstance(widget.content, str):
            shown = driven.read(widget).replace(" ", "")
            assert may_be_shortened or shown == "".join(widget.content.split()), driven.text
        if isinstance(widget, KeyFooter):
            assert len(str(widget.content)) <= widget.size.width, driven.text
            assert "? Help" in driven.read(widget), driven.text


@pytest.mark.parametrize("size", [SMALL, LARGE])
@pytest.mark.parametrize("key", SCREENS, ids=SCREENS.values())
def test_screen_and_its_help_fit_the_window(
    tmp_path: Path, key: str, size: tuple[int, int]
) -> None:
    async def script(driven: AppDriver) -> None:
        block = replace(state.season.block, name="Row 5, walked without a screen")
        await driven.send(in_folder(with_season(state, block=block), kind=DataKind.SIMULATED))
        await driven.press(*key.split())
        assert driven.title == SCREENS[key]
        check_nothing_is_cut_off(driven)
        await check_help_is_whole(driven)
        for event in (CameraFailed(FORBIDDEN), CameraReady("It was too slow.", NOTES)):
            await driven.send(event)
            check_nothing_is_cut_off(driven)
        assert "The camera is ready." in driven.text

    with revisited(tmp_path) as cluster:
        cluster.photograph(cluster.visit, without(later(ring())), LEAF)
        state = with_step(cluster.state, NextStep.CONFIRM)
        drive(size, script, create=partial(FieldcamApp, data=state.folder))


def test_longest_footer_fits(tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        driven.app.viewfinder = Viewfinder(driven.app, tmp_path)
        await driven.send(with_step(verdict(tmp_path, Status.ACCEPT), NextStep.LEFT))
        assert {"Check", "Browser", "Sync"} <= set(driven.read("KeyFooter").split())
        check_nothing_is_cut_off(driven)

    drive(SMALL, script, create=partial(FieldcamApp, data=tmp_path))


def test_walk_is_not_blank_before_its_first_state() -> None:
    async def script(driven: AppDriver) -> None:
        assert "WORKING" in driven.text and driven.read("#main")

    drive(SMALL, script)


def test_longest_band_is_shown_in_full() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(replace(AIM, camera=CameraState.LOST, camera_error=str(FORBIDDEN)))
        assert "NO CAMERA" in driven.text
        check_nothing_is_cut_off(driven)

    drive(SMALL, script)


@pytest.mark.parametrize("style", [ImageStyle.BLOCKS, ImageStyle.KITTY], ids=["mosaic", "photo"])
def test_scan_survives_resizing_and_its_picture_grows(tmp_path: Path, style: ImageStyle) -> None:
    state = with_step(verdict(tmp_path, Status.ACCEPT, fruitlets=4), NextStep.LEFT)

    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        view, sizes = driven.app.screen.query_one("#main", Picture), []
        for size in (SMALL, LARGE, (200, 50)):
            await driven.resize((60, 15))
            await driven.send(live_frame(Guide.MOVE), state)
            await driven.resize(size)
            assert "MOVE LEFT" in driven.text and "4 of 5" in driven.text
            drawn = driven.get_drawn("#main")
            assert drawn.pixels is not None or len(drawn.lines) == view.size.height
            check_nothing_is_cut_off(driven)
            sizes.append(view.size.area)
        assert 4 * sizes[0] < 2 * sizes[1] < sizes[2]

    assert len(drive(SMALL, script, Appearance(style)).sound.played) == 1


@pytest.mark.parametrize("size", [SMALL, LARGE])
def test_map_shows_each_direction_that_has_a_view(tmp_path: Path, size: tuple[int, int]) -> None:
    frame = live_frame(Guide.CIRCLE)
    views_deg = ((0.0, 0.0), (0.0, 30.0), (55.0, 0.0), (-40.0, -22.0))
    cue = replace(frame.cue, coverage=Coverage((-55.0, 0.0), views_deg))

    async def script(driven: AppDriver) -> None:
        await driven.send(verdict(tmp_path, Status.ACCEPT, fruitlets=4), replace(frame, cue=cue))
        shown = driven.app.screen.query_one(DirectionPanel)
        assert len(shown._grid) <= shown.size.height  # noqa: SLF001
        lines = [shown.render_line(y).text for y in range(shown.size.height)]
        top, right, front, low = sorted(
            (row, -column)
            for row, line in enumerate(lines)
            for column, symbol in enumerate(line)
            if symbol == "■"
        )
        assert top[1] == front[1] and right[0] == front[0] and low[1] > front[1]
        assert lines[front[0]].strip().startswith("+")
        assert "Directions" in driven.text and driven.text.count("+0.50") == 4
        check_nothing_is_cut_off(driven)
        views = driven.text.count("■")
        longer = replace(cue, coverage=Coverage((-55.0, 0.0), (*views_deg, (40.0, -22.0))))
        await driven.send(replace(frame, cue=longer))
        assert driven.text.count("■") == views + 1
        await driven.send(frame)
        assert "Directions" not in driven.text

    drive(size, script)


@pytest.mark.parametrize(("opened", "size"), [("", (79, 24)), ("o c", (80, 23)), ("o", (40, 10))])
def test_small_window_ignores_keys(tmp_path: Path, opened: str, size: tuple[int, int]) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(verdict(tmp_path, Status.ACCEPT, fruitlets=4))
        await driven.press(*opened.split())
        screens = list(driven.app.screen_stack)
        await driven.resize(size)
        await driven.pilot.press(*"fhuvVgoz1", "space", "enter", "pageup", "escape", "ctrl+p")
        await driven.settle()
        assert driven.app.screen_stack == screens
        expected = f"fieldcam needs a window of 80x24, but this one is {size[0]}x{size[1]}."
        assert driven.read(driven.app.screen) == expected
        await driven.press("question_mark")
        assert driven.title == "Help"

    assert not drive(SMALL, script).walk.asked


def test_footer_changes_its_keys_without_creating_widgets(tmp_path: Path) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        widgets = list(driven.app.screen.query("*"))
        assert "Retake" not in driven.read("KeyFooter")
        await driven.send(verdict(tmp_path, Status.ACCEPT))
        assert "Retake" in driven.read("KeyFooter")
        assert list(driven.app.screen.query("*")) == widgets

    drive(SMALL, script)


@pytest.mark.parametrize("size", [SMALL, LARGE])
def test_footer_explains_and_presses_the_key_under_the_pointer(size: tuple[int, int]) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        footer = driven.app.screen.query_one(KeyFooter)
        await driven.pilot.hover(footer, driven.find_in_footer("Forecast"))
        assert footer.tooltip == "Forecast: thin again?"
        await driven.click(footer, driven.find_in_footer(" ? Help"))
        assert driven.title == "Walk"
        await driven.click(footer, driven.find_in_footer("? Help"))
        assert driven.title == "Help"

    drive(size, script)


def test_footer_of_a_new_screen_does_not_jump(monkeypatch: pytest.MonkeyPatch) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        lines: list[str] = []
        monkeypatch.setattr(KeyFooter, "update", lambda _, content: lines.append(str(content)))
        await driven.press("o")
        assert lines and all("  ? Help" in line for line in lines)

    drive(LARGE, script)
