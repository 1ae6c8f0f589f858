"""The process that analyzes previews, and the motion that it finds between them."""

import os
from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import cv2
import numpy as np
import pytest
from scipy.ndimage import gaussian_filter
from support.factories.cues import make_preview, turn_scene
from support.factories.results import CAMERA
from support.synthetic_tags import IMAGE_CORNERS, draw_tag

from fieldcam.camera.autocapture.orbit import RESTING_PARALLAX_PER_S
from fieldcam.errors import AnalysisError
from fieldcam.types import Calibration, ImageU8, Preview
from fieldcam.types.aiming import ImageMotion
from fieldcam.types.state import WorkerConfig
from fieldcam.vision.previews import FlowImage, PreviewSequence, estimate_motion
from fieldcam.worker.previews import PreviewProcess

RANGE_MM = 440.0
RESTING_PARALLAX = RESTING_PARALLAX_PER_S / 10


@pytest.fixture
def preview() -> Preview:
    """A preview of tag 17 at 440 mm."""
    side_px = 27.95 * CAMERA.focal_px / RANGE_MM
    corners = IMAGE_CORNERS * side_px / 2 + (CAMERA.cx_px, CAMERA.cy_px)
    small = draw_tag(corners / 3, (CAMERA.width_px // 3, CAMERA.height_px // 3))
    return replace(make_preview(draw_tag(corners, CAMERA.size_px)), left=small)


@pytest.fixture
def process() -> Iterator[PreviewProcess]:
    with closing(PreviewProcess(WorkerConfig(CAMERA))) as found:
        yield found


@pytest.mark.integration
def test_downscaled_preview_gives_the_true_range(process: PreviewProcess, preview: Preview) -> None:
    seen = process.analyze(preview, None)
    (tag,) = seen.tags
    assert (tag.id, seen.aimed, seen.calibration) == (17, tag, CAMERA)
    assert tag.range_mm == pytest.approx(RANGE_MM, rel=0.02)
    assert tag.translation_mm is not None
    assert tag.translation_mm[:2] == pytest.approx((0, 0), abs=1)


@pytest.mark.integration
def test_preview_calibration_takes_precedence(
    process: PreviewProcess, preview: Preview, tmp_path: Path
) -> None:
    """The walk may have been started before the camera was calibrated."""
    path = tmp_path / "calibration.yml"
    path.write_text(
        "image_width: 640\nimage_height: 480\n"
        "P: [1520.0, 0, 320.0, -91.2, 0, 1520.0, 240.0, 0, 0, 0, 1, 0]\n"
    )
    (tag,) = process.analyze(preview, path).tags
    assert tag.range_mm == pytest.approx(2 * RANGE_MM, rel=0.02)


@pytest.mark.integration
def test_paused_video_is_not_analyzed_again(process: PreviewProcess, preview: Preview) -> None:
    first = process.analyze(preview, None)
    repeated = process.analyze(preview, None)
    assert repeated.tags is first.tags
    assert repeated.motion == ImageMotion()
    assert process.analyze(replace(preview), None).tags is not first.tags


@pytest.mark.integration
def test_tag_is_detected_without_calibration(preview: Preview) -> None:
    with closing(PreviewProcess(WorkerConfig(None))) as process:
        (tag,) = process.analyze(preview, None).tags
    assert (tag.id, tag.range_mm) == (17, None)


class Crash(int):
    """A value that ends the process that receives it."""

    def __reduce__(self) -> tuple[object, tuple[int]]:
        return os._exit, (3,)


@pytest.mark.integration
def test_process_is_replaced_after_a_crash(process: PreviewProcess, preview: Preview) -> None:
    with pytest.raises(AnalysisError):
        process.analyze(replace(preview, downsample=Crash()), None)
    assert process.analyze(preview, None).aimed is not None


def make_scene(near_px: int = 0, far_px: int = 0, seed: int = 0) -> ImageU8:
    """Return a (270, 360) view of two layers of foliage, each shifted to the right."""
    noise = np.random.default_rng(seed).normal(size=(3, 270, 360))
    near, far, gaps = (
        gaussian_filter(each, sigma) for each, sigma in zip(noise, (2, 2, 14), strict=True)
    )
    layers = np.roll(near, near_px, 1), np.roll(far, far_px, 1)
    blobs = np.where(np.roll(gaps, near_px, 1) > 0, *layers)
    return np.asarray((120 + 35 * blobs / blobs.std()).clip(0, 255), np.uint8)


@pytest.mark.parametrize("shift_px", [0, 1, 4, 20])
def test_pan_has_no_parallax(shift_px: int) -> None:
    motion = estimate_motion(FlowImage(make_scene()), FlowImage(make_scene(shift_px, shift_px)))
    assert motion is not None and motion.parallax < RESTING_PARALLAX
    assert motion.pan == pytest.approx((shift_px / 360, 0), abs=0.001)


def test_layers_that_slide_past_each_other_have_parallax() -> None:
    motion = estimate_motion(FlowImage(make_scene()), FlowImage(make_scene(0, 4)))
    assert motion is not None and motion.parallax > 2 * RESTING_PARALLAX


def film_specks(yaw_deg: float, rise_deg: float, camera: Calibration) -> ImageU8:
    """Return a view of a cloud of specks from a camera that has moved around its center."""
    rng = np.random.default_rng(0)
    specks_mm = rng.uniform(-1, 1, (500, 3)) * (260, 200, 120)
    seen_mm = specks_mm @ turn_scene(yaw_deg, rise_deg).T + (0, 0, RANGE_MM)
    image = np.zeros((270, 360), np.uint8)
    for (x, y), gray in zip(camera.project(seen_mm), rng.integers(60, 255, 500), strict=True):
        cv2.circle(image, (round(16 * x), round(16 * y)), 40, int(gray), -1, cv2.LINE_AA, shift=4)
    return image


@pytest.mark.parametrize(("yaw_deg", "rise_deg"), [(5, 0), (-5, 0), (0, 4), (3, -3)])
def test_circling_gives_its_turn(yaw_deg: float, rise_deg: float) -> None:
    camera = Calibration(360, 270, 430.0, 180.0, 135.0, 60.0)
    before, after = film_specks(0, 0, camera), film_specks(yaw_deg, rise_deg, camera)
    motion = estimate_motion(FlowImage(before), FlowImage(after), camera)
    assert motion is not None
    assert motion.turn_deg == pytest.approx((rise_deg, yaw_deg, 0), abs=1.5)


def test_another_scene_or_a_blank_image_has_no_motion() -> None:
    blank = np.zeros((270, 360), np.uint8)
    assert estimate_motion(FlowImage(make_scene()), FlowImage(make_scene(seed=1))) is None
    assert estimate_motion(FlowImage(blank), FlowImage(blank)) is None


@pytest.mark.parametrize("is_same_place", [True, False])
def test_image_from_before_a_covered_lens_is_recognized(is_same_place: bool) -> None:
    leaf = make_scene(seed=2)
    after = make_scene(9, 9, seed=0 if is_same_place else 1)
    sequence = PreviewSequence()
    *earlier, match = (
        sequence.analyze(image, 1, None, 28.0).relocalization
        for image in (make_scene(), leaf, leaf.copy(), after)
    )
    assert earlier == [None] * 3 and (match is not None) == is_same_place
    if match is not None:
        assert match.previews_ago == 3
        assert match.motion.pan == pytest.approx((9 / 360, 0), abs=0.001)


def test_image_from_before_a_gap_is_recognized_after_an_uncertain_match() -> None:
    mostly_covered = make_scene()
    mostly_covered[:, 60:] = 40
    sequence = PreviewSequence()
    sequence.analyze(make_scene(), 1, None, 28.0, time_s=0.0)
    motion = sequence.analyze(mostly_covered, 1, None, 28.0, time_s=1.0).motion
    assert motion is not None and not motion.is_certain
    match = sequence.analyze(make_scene(), 1, None, 28.0, time_s=1.125).relocalization
    assert match is not None and match.previews_ago == 2
