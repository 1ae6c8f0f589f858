"""Verdict evidence for a good capture, and builders for its parts."""

from dataclasses import replace
from typing import Any

import numpy as np

from fieldcam.types import (
    Calibration,
    Detection,
    DisparityWindow,
    Expectation,
    Flag,
    Mask,
    Region,
    TagPose,
    Verdict,
)
from fieldcam.vision.quality import PatchMatches, PhotoEvidence, Quality
from fieldcam.vision.verdict import judge
from support.synthetic_tags import IMAGE_CORNERS

CAMERA = Calibration(1440, 1080, 1717.0, 719.5, 539.5, 60.0)
TAG_MM = 27.95
SEARCHED = Region(360, 180, 1080, 900)
GAMMA_BIAS = -0.0055
IDENTITY = ((1.0, 0.0, 0.0), (0.0, 1.0, 0.0), (0.0, 0.0, 1.0))


def make_tag(
    x_mm: float = 0.0,
    y_mm: float = 0.0,
    z_mm: float = 440.0,
    tag_id: int = 17,
    camera: Calibration = CAMERA,
) -> TagPose:
    """Build a tag that faces the left camera."""
    scale = camera.focal_px / z_mm
    u, v = camera.cx_px + x_mm * scale, camera.cy_px + y_mm * scale
    half = TAG_MM / 2 * scale
    corners = tuple((u + half * float(a), v + half * float(b)) for a, b in IMAGE_CORNERS)
    return TagPose(tag_id, (u, v), corners, (x_mm, y_mm, z_mm), IDENTITY, 60.0)


def in_right(tag: TagPose, rows_px: float = 0.0, wider: float = GAMMA_BIAS) -> TagPose:
    """Return the tag in the right image, with a row offset and a disparity error."""
    assert tag.range_mm is not None
    # A triangulated side length is inversely proportional to the disparity.
    shift = CAMERA.disparity_px(tag.range_mm) / (1 + wider)
    corners = tuple((x - shift, y + rows_px) for x, y in tag.corners_px)
    u, v = tag.center_px
    return replace(tag, center_px=(u - shift, v + rows_px), corners_px=corners, translation_mm=None)


def spots(
    rows_px: float = 0.0, disparity_px: float = 234.0, found: int = 20, slope: float = 0.0
) -> PatchMatches:
    """Build feature matches at many depths; `slope` is rows per pixel of disparity."""
    disparities = disparity_px * np.linspace(0.6, 1.1, found)
    rows = rows_px + slope * disparities
    return PatchMatches(24, np.column_stack((disparities, rows)))


def make_fruitlet(
    center_px: tuple[float, float] = (860.0, 540.0),
    flags: tuple[Flag, ...] = (),
    in_target: bool = True,
) -> Detection:
    x, y = center_px
    mask = Mask(int(x) - 18, int(y) - 18, np.ones((36, 36), np.bool_))
    box = (x - 18, y - 18, x + 18, y + 18)
    return Detection(
        id=0, in_target=in_target, diameter_mm=None if flags else 9.0,
        center_px=center_px, box_px=box, score=0.9,
        disparity_px=234.0, range_mm=440.0, visible_fraction=0.9, flags=flags, mask=mask,
        outline=None, cluster=0, centroid_mm=(0.0, 0.0, 440.0),
        cloud_mm=np.zeros((0, 3), np.float32),
    )  # fmt: skip


GOOD_QUALITY = Quality(
    fruit_brightness=120.0, white_level=170.0, right_white_ratio=1.0, clipped_fraction=0.0,
    tag_blur_px=1.1, edge_blur_px=0.8, depth_fraction=0.97, matches=spots(),
)  # fmt: skip


def evidence(**changes: object) -> PhotoEvidence:
    """Build a good capture's evidence; keywords may also override image quality fields."""
    given: dict[str, Any] = dict(changes)
    measures = {k: given.pop(k) for k in changes if k in Quality.__dataclass_fields__}
    tag = given.get("tag", make_tag())
    parts: dict[str, Any] = {
        "tag": tag,
        "right_tag": None if tag is None else in_right(tag),
        "tags_seen": () if tag is None else (tag,),
        "expectation": Expectation(17, 3),
        "fruitlets": (make_fruitlet(), make_fruitlet((870, 580)), make_fruitlet((900, 540))),
        "faint_px": (),
        "window": DisparityWindow(SEARCHED, np.full((720, 720), 234.0, np.float32)),
        "calibration": CAMERA,
        "quality": replace(GOOD_QUALITY, **measures),
        "tag_size_mm": TAG_MM,
    }
    return PhotoEvidence(**(parts | given))


def judged(found: PhotoEvidence) -> Verdict:
    """Compute the verdict and check that each reason's text fits the smallest screen."""
    verdict = judge(found)
    for reason in verdict.reasons:
        of_setup = "calibration_drift", "mispaired", "swapped_eyes", "already_rectified"
        lines = 3 if reason.code in of_setup else 1
        assert len(reason.text) < 80 * lines and reason.text.endswith((".", "?")), reason.text
    return verdict


def codes(found: PhotoEvidence) -> set[str]:
    return {reason.code.value for reason in judged(found).reasons}


UNREAD: dict[str, Any] = {"tag": None, "right_tag": None, "tag_blur_px": None}
