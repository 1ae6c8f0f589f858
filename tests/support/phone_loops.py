"""A phone's loop around balls, as exact outlines and as a small video."""

from collections.abc import Sequence
from dataclasses import replace

import cv2
import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from fieldcam.tracking.tracks import F64
from fieldcam.types import TAG_SIZE_MM, Calibration, ImageU8, Instance, Mask, Settings, TagPose
from fieldcam.types.images import SavedPass
from fieldcam.types.pass_results import PassResult
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.monocular import analysis
from fieldcam.vision.monocular.adjustment import CORNERS
from fieldcam.vision.monocular.outlines import FruitOutline, OutlinedView, estimate_tag_pose
from fieldcam.vision.monocular.view_selection import guess_camera
from fieldcam.vision.pipeline import Pipeline
from fieldcam.vision.sizing import EllipseFit, SizedOutline

SIZE_PX = 1920, 1080
CAMERA = Calibration(*SIZE_PX, 1400, 959.5, 539.5, 0.0)
CENTERS_MM = np.array([(-12, -45, -35), (6, -38, -22), (18, -52, -40), (-2, -60, -15)], float)
DIAMETERS_MM = [7.0, 8.0, 9.5, 12.0]
LOOP = np.linspace(0, 2 * np.pi, 12, endpoint=False)


def outline_ball(camera: Calibration, center_mm: F64, diameter_mm: float) -> FruitOutline:
    x, y = camera.project(center_mm).tolist()
    radius_px = camera.focal_px * diameter_mm / center_mm[2] / 2
    mask = Mask(round(x), round(y), np.ones((1, 1), np.bool_))
    box_px = x - radius_px, y - radius_px, x + radius_px, y + radius_px
    instance = Instance(box_px, 1.0, mask, np.ones((1, 1), np.float32), None)
    fit = EllipseFit((x, y), np.eye(2) / radius_px, 0.1, 0.1, 1.0)
    return FruitOutline(instance, fit, SizedOutline(10.0, 0.15, fit.ellipse, None, 1.0, ()))


def place_camera(angle: float, centers_mm: F64) -> tuple[Rotation, F64]:
    attitude = Rotation.from_euler("xy", [25 * np.cos(angle), 45 * np.sin(angle)], degrees=True)
    return attitude, (0, 0, 250) - attitude.apply(centers_mm.mean(axis=0))


def film(
    along: F64 = LOOP,
    focal_px: float = 1400,
    swing_mm: float = 0,
    drift_mm: float = 0,
    stretch: float = 1,
    tagged: Sequence[int] = range(12),
    centers_mm: F64 = CENTERS_MM,
    diameters_mm: Sequence[float] = DIAMETERS_MM,
) -> list[OutlinedView]:
    """Return the views from some angles of a loop, with their outlines in a random order."""
    rng = np.random.default_rng(0)
    camera = replace(CAMERA, focal_px=focal_px)
    views = []
    for index, angle in enumerate(along):
        attitude, translation_mm = place_camera(angle, centers_mm)
        card_mm = TAG_SIZE_MM * CORNERS + rng.normal(0, swing_mm, 3)
        card_mm[:, 0] += drift_mm * index / len(along)
        corners_px = camera.project(attitude.apply(card_mm) + translation_mm)
        corners_px[:, 1] = camera.cy_px + stretch * (corners_px[:, 1] - camera.cy_px)
        unplaced = TagPose(8, tuple(corners_px.mean(axis=0)), (), None, None, 0.0)
        tag = estimate_tag_pose(unplaced, corners_px, guess_camera(SIZE_PX), TAG_SIZE_MM)
        outlines = tuple(
            outline_ball(camera, attitude.apply(centers_mm[k]) + translation_mm, diameters_mm[k])
            for k in rng.permutation(len(diameters_mm))
        )
        x, y, z = attitude.as_rotvec(degrees=True) + rng.normal(0, 2, 3)
        views.append(
            OutlinedView(
                index, (x, y, z), SIZE_PX, tag if index in tagged else None, False, outlines
            )
        )
    return views


def draw_loop(along: F64, centers_mm: F64, diameter_mm: float) -> list[ImageU8]:
    """Return a small frame for each angle of a loop, with equal balls before a moving pattern."""
    pattern = np.random.default_rng(0).integers(0, 90, (20, 32, 3), np.uint8)
    frames = []
    for index, angle in enumerate(along):
        frame = cv2.resize(np.roll(pattern, index, axis=1), (640, 360))
        attitude, translation_mm = place_camera(angle, centers_mm)
        for seen_mm in sorted(attitude.apply(centers_mm) + translation_mm, key=lambda e: -e[2]):
            x, y = np.round(16 * ((CAMERA.project(seen_mm) + 0.5) / 3 - 0.5)).astype(int).tolist()
            radius = 16 * CAMERA.focal_px * diameter_mm / seen_mm[2] / 6
            for part, color in ((1.0, (110, 150, 70)), (0.6, (150, 200, 100))):
                cv2.circle(frame, (x, y), round(part * radius), color, -1, cv2.LINE_AA, 4)
        frames.append(np.asarray(frame, np.uint8))
    return frames


def analyze(views: Sequence[OutlinedView], loop: Sequence[ImageU8] = ()) -> PassResult:
    """Return the result of a pass in which the detector has found exactly these outlines."""
    pipeline = Pipeline.from_models(find_models(None))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(analysis, "outline_views", lambda *_: list(views))
        images = [np.zeros((8, 8, 3), np.uint8)] * len(views)
        return analysis.analyze_pass(pipeline, SavedPass(8, ()), images, loop, Settings())


def project_balls(angle: float, centers_mm: F64) -> F64:
    """Return the (N, 2) centers of some balls in the view from one angle of a loop."""
    attitude, translation_mm = place_camera(angle, centers_mm)
    return np.asarray(CAMERA.project(attitude.apply(centers_mm) + translation_mm))
