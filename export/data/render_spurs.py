"""Render the windows on which the spur network is trained: whole clusters, at a low resolution."""

from dataclasses import dataclass, replace
from io import BytesIO
from pathlib import Path

import cv2
import numpy as np

from export.data.randomization import build_randomized_scene, randomize_light, sample_cluster_plan
from export.data.render_windows import Arrays
from export.simulator.capture import (
    CALIBRATIONS,
    RandomExposure,
    Stance,
    draw_shot,
    orbit,
    switch_to_daylight,
)
from export.simulator.meshes import F32
from export.simulator.render import Renderer
from export.simulator.scene import Scene, build_scene
from fieldcam._util.atomic import write_durably
from fieldcam.types import ImageU8, Region

WINDOWS_PER_SCENE = 4
DOWNSAMPLE = 2
"""This leaves about 2 px/mm, which is more than the network sees."""
REACH_MM = 70.0
"""Half the side of a window."""
MIN_VISIBLE_FRACTION = 0.25
MAX_YAW_DEG = 55.0
ANGLE_SDS_DEG = (25.0, 10.0)
"""The standard deviations of the camera's pitch and roll."""


@dataclass(frozen=True, slots=True, eq=False)
class SpurWindow:
    """An image with N visible fruitlets, in its own pixel coordinates."""

    image: ImageU8
    """(H, W, 3) RGB."""
    centers_px: F32
    """(N, 2)"""
    spurs_px: F32
    """(N, 2) The spur of each, which may be hidden or outside the image."""
    px_per_mm: F32
    """(N,) The scale at each fruitlet."""
    diameters_mm: F32
    """(N,)"""


def render_scene(seed: int, path: Path) -> None:
    """Write the windows of one random scene to an .npz file. Every other scene is crowded."""
    cv2.setNumThreads(1)
    rng = np.random.default_rng([seed, 78])
    is_young = rng.random() < 0.4
    plan = replace(sample_cluster_plan(seed, is_young), is_crowded=seed % 2 == 0)
    is_randomized = rng.random() < 0.7
    scene = build_randomized_scene(plan, rng, is_young) if is_randomized else build_scene(plan, 0)
    arrays: Arrays = {}
    for index in range(WINDOWS_PER_SCENE):
        shot = draw_shot(plan, scene, 0, index, CALIBRATIONS[0])
        yaw_deg = rng.uniform(-MAX_YAW_DEG, MAX_YAW_DEG)
        stance = Stance(0.0, *rng.normal(0, ANGLE_SDS_DEG).tolist())
        shot = replace(shot, pose=orbit(shot.pose, scene.tag_center_mm, yaw_deg, stance))
        if rng.random() < 0.35:
            shot = switch_to_daylight(shot, rng)
        else:
            shot = replace(shot, light=randomize_light(shot.light, rng))
        window = _render_window(scene, shot, rng)
        arrays |= {f"{name}_{index}": getattr(window, name) for name in SpurWindow.__slots__}
    packed = BytesIO()
    np.savez(packed, **arrays)
    write_durably(path, packed.getvalue())


def load_scene(path: Path) -> list[SpurWindow]:
    """Read the windows that `render_scene` wrote."""
    with np.load(path) as arrays:
        return [
            SpurWindow(*(arrays[f"{name}_{index}"] for name in SpurWindow.__slots__))
            for index in range(WINDOWS_PER_SCENE)
        ]


def _render_window(scene: Scene, shot: RandomExposure, rng: np.random.Generator) -> SpurWindow:
    """Render the surroundings of a fruitlet's stalk, mostly of one in the tagged cluster."""
    camera = CALIBRATIONS[0].subsample(DOWNSAMPLE)
    renderer = Renderer(scene, shot.pose, camera, shot.light)
    centers_mm = shot.pose.apply(np.array([fruitlet.center_mm for fruitlet in scene.fruitlets]))
    spurs_mm = shot.pose.apply(np.array([fruitlet.spur_mm for fruitlet in scene.fruitlets]))
    chosen = 0 if rng.random() < 0.7 else rng.integers(len(centers_mm))
    is_sibling = (spurs_mm == spurs_mm[chosen]).all(axis=1)
    middle_mm = (2 * centers_mm[is_sibling].mean(axis=0) + spurs_mm[chosen]) / 3
    x, y = camera.project(middle_mm)
    region = Region.around([(x, y)], REACH_MM * camera.px_per_mm(float(middle_mm[2])))
    view = renderer.view(0.0, region)
    corner_px = np.array([region.x0, region.y0], np.float32)
    principal_px = camera.cx_px - region.x0, camera.cy_px - region.y0
    image = shot.sensor.subsample(DOWNSAMPLE).expose(view.radiance, view.depth_mm, principal_px)

    px_per_mm = camera.focal_px / centers_mm[:, 2]
    diameters_mm = np.array([fruitlet.diameter_mm for fruitlet in scene.fruitlets], np.float32)
    skin_px = np.bincount(view.fruitlet[view.is_skin], minlength=len(centers_mm))
    is_visible = skin_px > MIN_VISIBLE_FRACTION * np.pi * (diameters_mm * px_per_mm / 2) ** 2
    return SpurWindow(
        image,
        np.asarray(camera.project(centers_mm[is_visible]) - corner_px, np.float32),
        np.asarray(camera.project(spurs_mm[is_visible]) - corner_px, np.float32),
        px_per_mm[is_visible],
        diameters_mm[is_visible],
    )
