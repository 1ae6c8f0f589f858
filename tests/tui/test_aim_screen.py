"""The Aim screen: its cues, what triggers a capture, and when previews run."""

from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from scipy.ndimage import label
from support.factories.cues import RANGE, good_cue, make_fruitlets, tag
from support.factories.states import AIM, ROUTE, verdict
from support.screens import SMALL, AppDriver, at_both_sizes, check_golden, drive

from fieldcam.errors import CameraUnpluggedError, StorageFullError
from fieldcam.session.aiming import AutoCapture
from fieldcam.tui.keys import join_shutter_keys
from fieldcam.tui.screens.aim_screen import AimScreen
from fieldcam.tui.screens.walk_screen import WalkScreen
from fieldcam.tui.text.aim import (
    BEST,
    OUTSIDE,
    PAUSED,
    WORKING,
    build_aim_banner,
    build_cue_lines,
    format_range_bar,
)
from fieldcam.tui.text.glyphs import render_large, render_shape
from fieldcam.tui.widgets.indicators import GAP
from fieldcam.tui.widgets.sketch import OUTLINE, QUESTIONED, paint_preview
from fieldcam.types import ClusterState, ImageU8, SavedCapture, Status
from fieldcam.types.commands import Shoot, SkipCluster, Step, UndoLast
from fieldcam.types.events import (
    CameraFailed,
    CameraReady,
    Previewed,
    PreviewStopped,
    Saved,
    StorageFailed,
)
from fieldcam.types.state import CameraState, Cue, WalkState

IMAGE: ImageU8 = np.full((360, 480), 90, np.uint8)
SAVED = SavedCapture("capture", Path("l"), Path("r"), Path("d"))
DUE = 12
GOOD = good_cue(DUE)
FOUR_OF_FIVE = replace(GOOD, fruitlets=make_fruitlets(8.04, None, 7.5, 11.26), previous_count=5)


def make_preview(cue: Cue) -> Previewed:
    return Previewed(IMAGE, cue)


@at_both_sizes
def test_aim_screen(size: tuple[int, int]) -> None:
    shown: list[str] = []

    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("a")
        await driven.send(make_preview(FOUR_OF_FIVE))
        shown.append(driven.text)

    drive(size, script)
    check_golden(f"aim-{size[0]}x{size[1]}", shown[0])


CUES: dict[str, Cue] = {
    "Press Space to photograph tag 12.": GOOD,
    "Bring tag 12 into view.": Cue(DUE),
    "Tag 3, 17 is in view, but tag 12 is expected.": Cue(DUE, (3, 17)),
    "Tag 12 is in view twice.": Cue(DUE, (DUE, DUE)),
    "The range is 250 mm. Move back a little.": good_cue(DUE, 250.0),
    "640 mm: move closer.": good_cue(DUE, 640.0),
    "The range is unknown. Is the camera calibrated?": replace(
        GOOD, position_mm=None, moved_mm=None
    ),
    "Hold still.": replace(GOOD, moved_mm=30.0),
    "The flash is charging.": replace(GOOD, flash_ready=False),
    "4 of 5 in view. Try another angle": FOUR_OF_FIVE,
    "The analysis has stopped. Press Space": Cue(DUE, problem="The analysis has stopped."),
    "There is no preview of tag 12 yet.": good_cue(11),
}


COLUMNS = 46
"""The width of the cue on the smallest screen."""


@pytest.mark.parametrize("sentence", CUES)
def test_cue_shows_the_next_action(sentence: str) -> None:
    banner = build_aim_banner(AIM, CUES[sentence], AutoCapture())
    assert sentence in banner.message
    assert (
        len(render_large(banner.headline)[0]) + len(GAP) + len(render_shape(banner.shape)[0])
        <= COLUMNS
    )


LEARNING = replace(AIM, tag_id=None, next_tag=None, learning=True)
NEW_TAGS: dict[str, Cue] = {
    "Bring a tag into view to add it to the route.": Cue(None),
    "Several tags are in view. Aim at only one.": Cue(None, (3, 17)),
    "The range is 250 mm. Move back a little.": replace(good_cue(17, 250.0), expected_tag=None),
    "Press Space to photograph tag 17 and add it to the route.": replace(
        good_cue(17), expected_tag=None
    ),
    "There is no preview of a new tag yet.": good_cue(17),
}


@pytest.mark.parametrize("sentence", NEW_TAGS)
def test_new_cluster_gets_same_cues_as_known_one(sentence: str) -> None:
    banner = build_aim_banner(LEARNING, NEW_TAGS[sentence], AutoCapture())
    assert sentence in banner.message
    found = [line.found for line in build_cue_lines(NEW_TAGS[sentence])]
    assert "None" not in " ".join([banner.message, *found])
    assert (
        len(render_large(banner.headline)[0]) + len(GAP) + len(render_shape(banner.shape)[0])
        <= COLUMNS
    )


STATES: dict[str, WalkState] = {
    "Hold still while a new tag is photographed.": replace(LEARNING, camera=CameraState.EXPOSING),
    "Check its cable. It will reconnect automatically.": replace(AIM, camera=CameraState.LOST),
    "Hold still while tag 12 is photographed.": replace(AIM, camera=CameraState.EXPOSING),
    "Skipped: tag 22. Press O to go there.": replace(AIM, tag_id=None, next_tag=None),
}


@pytest.mark.parametrize("sentence", STATES)
def test_camera_and_walk_states_take_priority(sentence: str) -> None:
    banner = build_aim_banner(STATES[sentence], GOOD, AutoCapture())
    assert sentence in banner.message
    assert (
        len(render_large(banner.headline)[0]) + len(GAP) + len(render_shape(banner.shape)[0])
        <= COLUMNS
    )


@pytest.mark.parametrize("width", [20, 44, 70])
def test_bar_shows_working_range_and_optimum(width: int) -> None:
    mark, bar = format_range_bar(good_cue(DUE, 438.0), width)
    assert len(bar) == width
    assert bar[mark.index("▼")] == BEST
    places = {
        range_mm: format_range_bar(good_cue(DUE, range_mm), width)[0].index("▼")
        for range_mm in (100, 330, 900)
    }
    assert [bar[place] for place in places.values()] == [OUTSIDE, WORKING, OUTSIDE]
    assert format_range_bar(Cue(DUE, working_range=RANGE), width) == ("", bar)
    assert 330 in RANGE


def test_previews_run_only_while_screen_is_on_top() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        for key, looking in {
            "a": 1, "question_mark": 0, "x": 1, "o": 0, "escape": 1, "g": 1,
        }.items():  # fmt: skip
            await driven.press(key)
            assert driven.walk.previews == looking, key
        await driven.press("escape")
        assert driven.walk.previews == 0
        assert isinstance(driven.app.screen, WalkScreen)
        await driven.send(make_preview(GOOD))

    drive(SMALL, script)


def test_enter_or_a_tap_resumes_idle_previews() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("a")
        await driven.send(make_preview(FOUR_OF_FIVE), PreviewStopped())
        assert PAUSED.message[:20] in driven.text and "4 of 5" not in driven.text
        await driven.press("enter", "enter")
        assert driven.walk.previews == 2
        await driven.send(make_preview(FOUR_OF_FIVE))
        assert "4 of 5" in driven.text
        await driven.send(PreviewStopped(), replace(AIM, camera=CameraState.LOST))
        assert "is not responding" in driven.text
        await driven.pilot.click("#cues")
        assert driven.walk.previews == 3

    assert not drive(SMALL, script).walk.asked


def test_fruitlets_are_circled_and_an_unsized_one_is_questioned() -> None:
    painted = paint_preview(make_preview(FOUR_OF_FIVE), (120, 90))
    rings = [
        label((painted.image == color).all(axis=2), np.ones((3, 3)))[1]
        for color in (OUTLINE, QUESTIONED)
    ]
    assert rings == [3, 1]
    assert [each.text for each in painted.labels] == ["?"]


def test_remote_control_triggers_capture_on_both_screens() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("pagedown", "raise_volume", "a")
        await driven.press("space", "pageup", "pagedown", "lower_volume")

    assert drive(SMALL, script).walk.asked == [Shoot()] * 6


def test_remote_control_key_can_be_learned(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FIELDCAM_SHUTTER_KEYS", "f5, f6, escape")
    assert set(join_shutter_keys("z").split(",")) >= {"space", "pagedown", "f5", "f6", "z"}
    assert "escape" not in join_shutter_keys()

    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("f5", "z")
        for learned in ("z", "escape"):
            driven.app.action_learn_key()
            await driven.settle()
            assert "Press the button on the remote." in driven.text
            await driven.press(learned)
        assert "Set FIELDCAM_SHUTTER_KEYS=z to keep it" in driven.text
        await driven.press("z", "f6", "space")

    assert drive(SMALL, script).walk.asked == [Shoot()] * 4


@pytest.mark.integration
def test_arrow_keys_and_big_buttons_work_while_aiming() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("a", "left", "right", "k")
        await driven.press("enter")
        await driven.press("u")
        await driven.pilot.click("#do-shoot")
        await driven.pilot.click("#do-automatic")
        await driven.settle()
        assert "Automatic capture is ON" in driven.text
        await driven.pilot.click("#do-walk")
        await driven.settle()
        assert isinstance(driven.app.screen, WalkScreen)

    asked = drive(SMALL, script).walk.asked
    assert asked == [Step(-1), Step(1), SkipCluster(), UndoLast(), Shoot()]


def test_auto_capture_fires_when_enabled() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("a")
        assert "Automatic capture is off" in driven.text
        await driven.send(*[make_preview(GOOD)] * 3)
        assert not driven.walk.asked
        await driven.press("g")
        assert "Automatic capture is ON." in driven.text
        await driven.send(*[make_preview(GOOD)] * 5)
        assert driven.walk.asked == [Shoot()]
        assert "This tag already has a photo. Press Space." in driven.text
        await driven.press("g")
        assert "Automatic capture is off" in driven.text

    drive(SMALL, script)


def test_auto_capture_does_not_fire_behind_another_screen() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("a", "g", "question_mark")
        await driven.send(*[make_preview(GOOD)] * 5)

    assert not drive(SMALL, script).walk.asked


@pytest.mark.parametrize(
    "event", [Saved(SAVED, DUE, 9.0), StorageFailed(StorageFullError("3 MB are free."))]
)
def test_capture_outcome_is_shown_on_walk_screen(event: Saved | StorageFailed) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("a")
        await driven.send(event)
        assert isinstance(driven.app.screen, WalkScreen)
        assert driven.walk.previews == 0

    drive(SMALL, script)


def test_camera_loss_and_recovery_are_shown() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("a")
        error = CameraFailed(CameraUnpluggedError("The camera is unplugged.", "Check its cable."))
        await driven.send(error, replace(AIM, camera=CameraState.LOST))
        assert "The camera is unplugged. Check its cable." in driven.text
        assert "The camera is not responding" in driven.text
        assert "▀" not in driven.text and "440 mm" not in driven.text
        await driven.send(CameraReady(missed="The camera is unplugged."), AIM, make_preview(GOOD))
        assert "The last photo was not taken: The camera is unplugged." in driven.text
        assert "Press Space to photograph" in driven.text

    drive(SMALL, script)


@pytest.mark.parametrize("automatic", [True, False])
def test_automatic_aiming_continues_after_acceptance(tmp_path: Path, automatic: bool) -> None:
    stops = tuple(
        replace(stop, state=ClusterState.ACCEPTED) if stop.tag_id == DUE else stop
        for stop in ROUTE.stops
    )
    following = replace(AIM, tag_id=21, route=replace(ROUTE, stops=stops))

    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        if automatic:
            await driven.press("a", "g", "escape")
        await driven.send(verdict(tmp_path, Status.ACCEPT), following)
        assert isinstance(driven.app.screen, AimScreen if automatic else WalkScreen)
        assert driven.walk.previews == automatic

    drive(SMALL, script)


def test_preview_may_be_gray_or_color() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("a")
        for image in (IMAGE, np.repeat(IMAGE[..., None], 3, axis=2)):
            await driven.send(Previewed(image, replace(GOOD, position_mm=tag(DUE).translation_mm)))
            assert driven.text.count("▀") > 30 * 12

    drive(SMALL, script)


@pytest.mark.integration
def test_simulated_camera_faults_are_in_palette() -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(AIM)
        await driven.press("ctrl+p", *"trick")
        assert "Tricks it" in driven.text
        await driven.press("enter")
        await driven.settle()
        assert "The camera was tricked." in driven.text

    assert drive(SMALL, script).tricks == ["trick"]
