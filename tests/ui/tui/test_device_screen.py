"""The Device screen, and the ways from one screen to another."""

from collections.abc import Iterator
from dataclasses import replace
from datetime import datetime
from pathlib import Path

import pytest
from support.factories.states import in_folder, live_frame
from support.requests import RESTART
from support.screens import SMALL, AppDriver, drive
from support.walks.stored import StoredWalk, small_store

from fieldcam.season.commands.state import WalkState
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.types.aiming import Guide
from fieldcam.types.state import AnalysisState, AnalysisStatus, CameraState
from fieldcam.ui.tui.text.device import (
    describe_battery,
    describe_calibration,
    describe_camera,
    describe_disk,
    describe_worker,
)
from fieldcam.ui.tui.widgets import basic
from fieldcam.ui.views.band import Tune
from fieldcam.vision.calibration.drift import TagSizes
from fieldcam.workflows.walk.device_status import Battery, Disk
from fieldcam.workflows.walk.messages import Refused

pytestmark = pytest.mark.integration


@pytest.fixture
def state(tmp_path: Path) -> Iterator[WalkState]:
    with small_store(tmp_path) as store:
        made = StoredWalk(store)
        made.accept(made.visit(), 11)
        yield OpenVisit(store, made.visit()).build_state()


def test_screens_replace_each_other_and_escape_leads_to_the_walk(state: WalkState) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        for name in "Route", "Device", "Forecast":
            await driven.choose(name)
            assert driven.title == name
        await driven.press("escape")
        assert driven.title == "Walk"

    drive(SMALL, script, menu_keys={})


def test_analysis_can_be_restarted(state: WalkState) -> None:
    off = AnalysisStatus(AnalysisState.STOPPED, pending=2, restarts=5, last_error="It hung.")

    async def script(driven: AppDriver) -> None:
        await driven.send(replace(state, analysis=off))
        await driven.press("i")
        assert "stopped, restarts 5, pending 2; restart it in the menu" in driven.text
        assert "last error: It hung." in driven.text
        await driven.choose("restart")
        await driven.send(Refused("It runs."))
        assert "It runs." in driven.text

    assert drive(SMALL, script).walk.asked == [RESTART]


def test_unreadable_store_is_reported(state: WalkState) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(in_folder(state, state.folder / "gone"))
        await driven.press("i")
        assert "There is no data folder at" in driven.text

    drive(SMALL, script)


def test_items_that_need_attention_are_marked() -> None:
    bad = [
        *describe_camera(CameraState.LOST, None),
        describe_disk(Disk(72_000_000_000, 0, 100)),
        describe_disk(Disk(1_000, 8_000_000, 0)),
        describe_battery([Battery(9, "discharging")]),
        *describe_calibration("", TagSizes((0.03,) * 5)),
    ]
    assert all(fact.bad for fact in bad)
    assert bad[-1].text.startswith("DRIFT: sizes are off by about +3.5%")
    good = [
        *describe_camera(CameraState.READY, None),
        describe_disk(Disk(72_000_000_000, 8_000_000, None)),
        describe_battery([Battery(9, "charging")]),
        describe_battery([]),
        *describe_calibration("", TagSizes((-0.005,) * 5)),
        *describe_calibration("", TagSizes((0.03,) * 2)),
        *describe_calibration("", None),
        *describe_worker(AnalysisStatus(AnalysisState.READY)),
    ]
    assert not any(fact.bad for fact in good)
    notes = ("EMU-1 is in a USB 2 port.", "EMU-1 is taken for the left camera.")
    assert [fact.text for fact in describe_camera(CameraState.READY, None, notes)][1:] == [*notes]
    assert good[3].text == "no battery"
    assert (
        good[5].text
        == "OK: -0.5% off; -0.5% is normal because the tag's white areas bleed into the black"
    )


def test_low_battery_is_announced_once(state: WalkState, monkeypatch: pytest.MonkeyPatch) -> None:
    batteries = [Battery(3, "discharging"), Battery(80, "not charging")]
    monkeypatch.setattr(basic, "read_machine_status", lambda: (datetime.now(), tuple(batteries)))
    monkeypatch.setattr("fieldcam.ui.tui.screens.walk_screen.PROBLEM_S", 0)

    async def read_again(driven: AppDriver) -> int:
        driven.app.screen.query_one(basic.TopBar).on_mount()
        await driven.settle()
        return driven.sound.played.count(Tune.ERROR)

    async def script(driven: AppDriver) -> None:
        await driven.send(state)
        assert await read_again(driven) == 0
        batteries[1] = Battery(5, "not charging")
        assert [await read_again(driven), await read_again(driven)] == [1, 1]
        await driven.send(live_frame(Guide.HOLD))
        assert "battery is low" in driven.text

    drive(SMALL, script)
