"""The simulated hand moves between rendered views, and follows a scan's cues."""

from collections.abc import Iterator
from concurrent.futures import Executor, Future
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from support.factories.results import CAMERA
from support.factories.states import AIM, shown_with
from support.walks.stored import raw_pair

from fieldcam.camera.hand import FLASH_S, LINGER_S, MOVE_S, PATIENCE_S, HandHeldCamera
from fieldcam.camera.virtual import CameraFault, CaptureRequest, Prepared
from fieldcam.errors import CameraUnpluggedError
from fieldcam.types import Preview
from fieldcam.types.cameras import PREVIEW_STEP, SCAN_YAWS_DEG
from fieldcam.types.scans import FruitletList, NextStep
from fieldcam.types.state import WalkState

ARRIVED_S = MOVE_S + 0.1


class PlainViews:
    """A source whose red and green levels are the tag and the view, with a blue center."""

    serials, calibration, tag_ids = ("L", "R"), CAMERA, (12, 21, 22)

    def make(self, request: CaptureRequest) -> Prepared:
        image = np.full((24, 32, 3), (request.tag_id, request.view, 0), np.uint8)
        image[8:16, 12:20, 2] = 255
        pair = replace(raw_pair(), left=image.repeat(2, 0).repeat(2, 1))
        return Prepared(pair, image, np.zeros((24, 32)))


class Bench(Executor):
    """A hand on a fake clock, whose views are rendered at once unless `is_stalled`."""

    def __init__(self) -> None:
        self.now_s, self.is_stalled = 0.0, False
        self.stalled: list[tuple[Future[Prepared], Prepared]] = []
        self.hand = HandHeldCamera(PlainViews(), lambda: self.now_s)
        self.hand.tremor_px = 0.0

    def submit(self, make: Any, /, *arguments: Any, **_: Any) -> Future[Any]:  # noqa: ANN401
        self.stalled.append((future := Future[Prepared](), make(*arguments)))
        if not self.is_stalled:
            self.finish_rendering()
        return future

    def finish_rendering(self) -> None:
        while self.stalled:
            future, view = self.stalled.pop()
            if not future.cancelled():
                future.set_result(view)

    def look(self, after_s: float = ARRIVED_S) -> Preview:
        self.now_s += after_s
        preview = self.hand.preview(1)
        assert preview is not None
        return preview

    def locate(self, after_s: float = ARRIVED_S) -> tuple[int, int]:
        """Return the tag and the angle that the live view shows."""
        tag_id, view, _ = self.look(after_s).left[0, 0].tolist()
        return tag_id, SCAN_YAWS_DEG[view % len(SCAN_YAWS_DEG)]

    def shoot(self) -> tuple[int, int]:
        """Return the tag and the view number of a photo."""
        tag_id, view, _ = self.hand.capture(1).left[0, 0].tolist()
        return tag_id, view


@pytest.fixture
def bench(monkeypatch: pytest.MonkeyPatch) -> Iterator[Bench]:
    found = Bench()
    monkeypatch.setattr("fieldcam.camera.virtual.ThreadPoolExecutor", lambda *_, **__: found)
    with found.hand:
        assert found.locate() == (12, 0)
        yield found


def ask_for(step: NextStep, folder: Path, photo: str = "first") -> WalkState:
    """Return the state of tag 12 after a photo."""
    shown = shown_with(folder)
    shown = replace(shown, record=replace(shown.record, id=photo))
    return replace(AIM, shown=shown, fruitlets=FruitletList(next_step=step))


def test_preview_is_small_and_the_flash_recharges(bench: Bench) -> None:
    preview = bench.look()
    assert (preview.downsample, preview.full_px) == (PREVIEW_STEP, (64, 48)) and preview.flash_ready
    bench.shoot()
    assert [bench.look(0.6 * FLASH_S).flash_ready for _ in range(2)] == [False, True]


def test_photos_come_from_where_the_hand_is_and_never_repeat(bench: Bench) -> None:
    assert [bench.shoot() for _ in range(2)] == [(12, 0), (12, len(SCAN_YAWS_DEG))]
    bench.hand.turn(9)
    assert (bench.locate(), bench.shoot()) == ((12, 40), (12, SCAN_YAWS_DEG.index(40)))
    bench.hand.turn(-3)
    assert bench.locate() == (12, -20)


def test_frames_pass_gradually_to_the_next_cluster(bench: Bench) -> None:
    bench.hand.aim(99)
    bench.hand.aim(22)
    levels = [bench.look(MOVE_S / 10).left[0, 0, 0] for _ in range(11)]
    assert levels == sorted(levels) and (levels[0], levels[-1]) == (12, 22) and len({*levels}) > 2


def test_cluster_grows_on_approach(bench: Bench) -> None:
    areas = []
    for steps in (-9, 1, 1, 9):
        bench.hand.approach(steps)
        areas.append(np.count_nonzero(bench.look().left[..., 2]))
    assert areas == sorted(set(areas)) and areas[2] == 64


def test_hand_sets_off_only_once_the_view_is_rendered(bench: Bench) -> None:
    bench.is_stalled = True
    bench.hand.aim(22)
    assert bench.locate(10.0) == (12, 0) and bench.hand.preview(1) is None
    bench.finish_rendering()
    assert [bench.locate(0.1), bench.locate()] == [(12, 0), (22, 0)]


def test_hand_follows_each_cue_once(bench: Bench, tmp_path: Path) -> None:
    for step, yaw_deg in ((NextStep.RIGHT, 40), (NextStep.LEFT, -40), (NextStep.LEFT, -20)):
        state = ask_for(step, tmp_path, str(bench.shoot()))
        for _ in range(2):
            bench.hand.react(state)
            assert bench.locate() == (12, yaw_deg)


@pytest.mark.parametrize("step", LINGER_S)
def test_hand_lingers_and_then_walks_on(bench: Bench, tmp_path: Path, step: NextStep) -> None:
    bench.hand.react(state := ask_for(step, tmp_path))
    assert bench.locate(LINGER_S[step]) == (12, 0)
    bench.hand.react(state)
    assert bench.locate() == (21, 0)


def test_paused_hand_ignores_cues_but_goes_to_the_chosen_tag(bench: Bench, tmp_path: Path) -> None:
    bench.hand.follows_cues = False
    bench.hand.react(ask_for(NextStep.DONE, tmp_path))
    assert bench.locate(10.0) == (12, 0)
    bench.hand.react(replace(AIM, tag_id=22))
    assert bench.locate() == (22, 0)


def test_unplugged_camera_has_no_live_view(bench: Bench) -> None:
    bench.hand.inject_fault(CameraFault.UNPLUGGED)
    with pytest.raises(CameraUnpluggedError):
        bench.hand.preview(1)
    bench.hand.close()
    bench.hand.inject_fault(None)
    bench.hand.open()
    assert bench.locate() == (12, 0)


def test_hand_tries_another_angle_if_no_photo_is_taken(bench: Bench) -> None:
    bench.look(PATIENCE_S + 1)
    assert bench.locate() == (12, -40)
