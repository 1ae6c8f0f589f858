"""A wrong baseline is reported in each of the demo's loops, and bright or soft light is not."""

from collections import Counter
from dataclasses import replace
from functools import cache
from pathlib import Path

import av
import cv2
import numpy as np
import pytest
from support.factories.evidence import codes, evidence

import fieldcam.ui.demo
from fieldcam.types import TAG_SIZE_MM, ImageU8
from fieldcam.vision.calibration.formats.readers import load_rectified
from fieldcam.vision.quality import measure_tag_bleed
from fieldcam.vision.tags import detect_tags, find_in_right

pytestmark = pytest.mark.integration
FOLDER = Path(fieldcam.ui.demo.__file__).with_name("recording")
CAMERA = load_rectified(FOLDER / "camera.yml", (1440, 1080))
GAMMA = 2.2


@cache
def read_frames() -> list[ImageU8]:
    """Return about six side-by-side frames of each of one video's two loops."""
    with av.open(FOLDER / "2026-05-21.mp4") as video:
        frames = enumerate(video.decode(video=0))
        return [np.asarray(k.to_ndarray(format="gray"), np.uint8) for n, k in frames if n % 8 == 4]


def expose(frame: ImageU8, blur_px: float, gain: float) -> list[ImageU8]:
    light = cv2.GaussianBlur((frame / np.float32(255)) ** GAMMA, (0, 0), blur_px) * gain
    image = (255 * light.clip(0, 1) ** (1 / GAMMA)).round().astype(np.uint8)
    return [half.copy() for half in np.hsplit(image, 2)]


@pytest.mark.parametrize(("blur_px", "gain"), [(0.1, 1.0), (1.5, 2.0)], ids=["plain", "glaring"])
def test_baseline_that_is_3_percent_off_is_reported_in_each_loop(
    blur_px: float, gain: float
) -> None:
    photos = Counter[int]()
    reported = Counter[tuple[int, float]]()
    for left, right in (expose(frame, blur_px, gain) for frame in read_frames()):
        for tag in detect_tags(left, CAMERA, TAG_SIZE_MM)[:1]:
            if (other := find_in_right(detect_tags, right, tag, CAMERA)) is None:
                continue
            photos[tag.id] += 1
            good = evidence(tag=tag, right_tag=other, tag_bleed=measure_tag_bleed(left, tag))
            for factor in (0.97, 1.0, 1.03):
                camera = replace(CAMERA, baseline_mm=CAMERA.baseline_mm * factor)
                found = codes(replace(good, calibration=camera, is_disparity_confirmed=True))
                reported[tag.id, factor] += "calibration_drift" in found
    assert photos.keys() == {8, 9}
    for tag_id, count in photos.items():
        assert reported[tag_id, 1.0] == 0
        assert min(reported[tag_id, 0.97], reported[tag_id, 1.03]) >= count / 2
