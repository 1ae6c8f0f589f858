"""On a later visit, the last visit is shown next to the current view."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from support.factories.clusters import CAMERA, Pose, later, made_view, ring
from support.factories.cues import good_cue
from support.screens import SMALL, AppDriver, at_both_sizes, check_golden, drive
from support.walks.revisited import LEAF, TAG, TURNED, Revisited, revisited, without

from fieldcam.tui.widgets.capture_view import project_last_crop
from fieldcam.types.events import Previewed
from fieldcam.types.scans import FruitletList
from fieldcam.types.state import CameraState


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Revisited]:
    with revisited(tmp_path) as found:
        yield found


def preview(range_mm: float = 440.0) -> Previewed:
    return Previewed(np.full((360, 480), 90, np.uint8), good_cue(TAG, range_mm))


@at_both_sizes
def test_last_visit_is_shown_next_to_preview(cluster: Revisited, size: tuple[int, int]) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(cluster.state)
        check_golden(f"walk-last-visit-{size[0]}x{size[1]}", driven.text)
        await driven.press("a")
        await driven.send(preview())
        check_golden(f"aim-last-visit-{size[0]}x{size[1]}", driven.text)

    drive(size, script)


@at_both_sizes
def test_growth_and_missing_fruitlets_are_shown_with_sizes(
    cluster: Revisited, size: tuple[int, int]
) -> None:
    cluster.photograph(cluster.visit, without(later(ring())), LEAF)

    async def script(driven: AppDriver) -> None:
        await driven.send(cluster.state)
        check_golden(f"walk-grown-{size[0]}x{size[1]}", driven.text)

    drive(size, script)


def test_last_visit_sizes_are_hidden_after_capture(cluster: Revisited) -> None:
    async def script(driven: AppDriver) -> None:
        await driven.send(cluster.state)
        await driven.press("x")
        assert "This cluster has no photo yet" in driven.text
        await driven.send(replace(cluster.state, camera=CameraState.EXPOSING))
        assert "LAST VISIT 21 MAY" in driven.text
        cluster.photograph(cluster.visit, later(ring()), TURNED)
        await driven.send(cluster.state)
        assert "LAST VISIT" not in driven.text and "+0.23/day" in driven.text
        await driven.send(replace(cluster.state, tag_id=12, shown=None, fruitlets=FruitletList()))
        assert "LAST VISIT" not in driven.text and "/day" not in driven.text

    assert drive(SMALL, script).walk.asked == []


@pytest.mark.parametrize("range_mm", [380.0, 440.0, 520.0])
def test_preview_shows_same_crop(range_mm: float) -> None:
    """If the camera has not moved, the tag's corner is at the same position in the crop."""
    last = made_view("", ring(), Pose()).result
    boxes = np.array(project_last_crop(last, preview(range_mm)))
    tag = last.tag
    assert tag is not None and tag.translation_mm is not None
    x, y = CAMERA.project(np.array(preview(range_mm).cue.position_mm)) / 3
    nearer = tag.translation_mm[2] / range_mm
    fruitlet = last.target[0]
    expected = (fruitlet.box_px[0] - tag.center_px[0]) * nearer / 3 + x
    assert boxes[0, 0] == pytest.approx(expected)
    assert y == pytest.approx(boxes[0, 1] - (fruitlet.box_px[1] - tag.center_px[1]) * nearer / 3)


def test_full_frame_is_shown_until_tag_is_in_range() -> None:
    last = made_view("", ring(), Pose()).result
    assert project_last_crop(last, preview(250.0)) == () == project_last_crop(None, preview())
    without_tag = Previewed(preview().image, replace(good_cue(TAG), position_mm=None))
    assert project_last_crop(last, without_tag) == ()
