"""Render the windows of the simulated orchard for the segmentation and stereo networks."""

import os
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from export.data.randomization import build_randomized_scene, randomize_light, sample_cluster_plan
from export.simulator.cameras import PASS_YAWS_DEG
from export.simulator.capture import (
    RandomExposure,
    Stance,
    draw_shot,
    expose,
    get_calibration,
    orbit,
    switch_to_daylight,
)
from export.simulator.meshes import F32
from export.simulator.plan import BlockPlan
from export.simulator.render import CameraView, Renderer
from export.simulator.scene import SceneFruitlet, build_scene
from export.simulator.truth import compute_covisibility, compute_disparity, true_fruitlets
from fieldcam._util.command_line import Count, Switch
from fieldcam.types import Calibration, Floats, Region

SIDE_PX, CLOSE_SIDE_PX = 448, 352
DAYS = (0.0, 1.0, 2.0, 4.0, 6.0, 8.0)
POSES_PER_SCENE = 3
PORTRAIT_FRACTION = 0.1
Arrays = dict[str, Any]
Framing = Callable[[np.random.Generator, Renderer, RandomExposure], Arrays]


def render_scene_windows(
    seed: int,
    randomize: bool,
    framing: Framing,
    daylight: bool = False,
    young: bool = False,
    untidy: bool = False,
) -> Iterator[Arrays]:
    """Yield the shard arrays for every window of one random scene."""
    rng = np.random.default_rng([seed, 77])
    block = BlockPlan.plan(seed, 1)
    plan = sample_cluster_plan(seed, young) if randomize else block.clusters[0]
    calibration = get_calibration(block)
    scene = (
        build_randomized_scene(plan, rng, young)
        if randomize
        else build_scene(plan, float(rng.choice(DAYS)))
    )
    for pose_index in range(POSES_PER_SCENE):
        shot = draw_shot(plan, scene, 0, pose_index, calibration)
        if untidy:
            stance = Stance.draw(block, 0, pose_index)
            yaw_deg = float(rng.choice(PASS_YAWS_DEG))
            if rng.random() < PORTRAIT_FRACTION:
                stance = replace(stance, roll_deg=stance.roll_deg + float(rng.choice([-90, 90])))
            shot = replace(shot, pose=orbit(shot.pose, scene.tag_center_mm, yaw_deg, stance))
        if daylight:
            shot = switch_to_daylight(shot, rng)
        elif randomize:
            shot = replace(shot, light=randomize_light(shot.light, rng))
        shot = replace(shot, tilt_px=float(rng.normal(0, 0.25)))
        yield framing(rng, Renderer(scene, shot.pose, calibration, shot.light), shot)


def render_stereo_window(
    rng: np.random.Generator, renderer: Renderer, shot: RandomExposure
) -> Arrays:
    """Render a few fruitlets and their surroundings with both cameras."""
    camera = renderer.calibration
    center_px, range_mm = _choose_focus(rng, renderer)
    region = _make_square_region(center_px + rng.uniform(-150, 150, 2), SIDE_PX, camera)
    offset = round(camera.disparity_px(range_mm) + rng.normal(0, 6))
    right_region = replace(region, x0=region.x0 - offset, x1=region.x1 - offset)
    left, right = renderer.view(0.0, region), renderer.view(camera.baseline_mm, right_region)
    images = expose(shot, left, right, camera)
    return _make_ground_truth(renderer, left) | {
        "left": images[0],
        "right": images[1],
        "offset_px": np.int32(offset),
        "noc": compute_covisibility(renderer, left, right),
    }


def render_close_up(rng: np.random.Generator, renderer: Renderer, shot: RandomExposure) -> Arrays:
    """Render one cluster with the left camera."""
    camera = renderer.calibration
    target_mm = [each.center_mm for each in renderer.scene.fruitlets if each.in_target]
    center_px, _ = _choose_focus(rng, renderer)
    if target_mm and rng.random() < 0.85:
        center_px = camera.project(renderer.pose.apply(np.mean(target_mm, axis=0))) + np.array(
            [0, 30]
        )
    region = _make_square_region(center_px + rng.uniform(-50, 50, 2), CLOSE_SIDE_PX, camera)
    left = renderer.view(0.0, region)
    principal_px = (camera.cx_px - region.x0, camera.cy_px - region.y0)
    image = shot.sensor.expose(left.radiance, left.depth_mm, principal_px)
    return _make_ground_truth(renderer, left) | {"left": image}


def _make_square_region(center_px: Floats, side_px: int, camera: Calibration) -> Region:
    corner = np.clip(center_px - side_px / 2, 0, np.array(camera.size_px) - side_px)
    x0, y0 = int(corner[0]), int(corner[1])
    return Region(x0, y0, x0 + side_px, y0 + side_px)


def _make_ground_truth(renderer: Renderer, left: CameraView) -> Arrays:
    fruitlets = true_fruitlets(renderer, left)
    labels = np.zeros(left.depth_mm.shape, np.uint8)
    whole = np.zeros((len(fruitlets), *labels.shape), bool)
    for k, fruitlet in enumerate(fruitlets):
        labels[fruitlet.visible.crop_to(left.region)] = k + 1
        whole[k] = fruitlet.whole.crop_to(left.region)
    return {
        "disparity": compute_disparity(renderer, left),
        "labels": labels,
        "whole": np.packbits(whole, axis=-1),
        "is_calyx": np.packbits((left.fruitlet >= 0) & ~left.is_skin, axis=-1),
    }


def _choose_focus(rng: np.random.Generator, renderer: Renderer) -> tuple[F32, float]:
    """Choose a fruitlet or the tag to center on; return its pixel position and range."""
    choices = [f for f in renderer.scene.fruitlets if _is_visible(f, renderer)]
    point = renderer.scene.tag_center_mm
    if choices and rng.random() < 0.9:
        point = choices[int(rng.integers(len(choices)))].center_mm
    point_mm = renderer.pose.apply(point)
    return np.asarray(renderer.calibration.project(point_mm), np.float32), float(point_mm[2])


def _is_visible(fruitlet: SceneFruitlet, renderer: Renderer) -> bool:
    """Return whether the fruitlet's center is in the left image with no distant occluder."""
    center_mm = renderer.pose.apply(fruitlet.center_mm)
    camera = renderer.calibration
    position_px = camera.project(center_mm)
    before_mm = center_mm * (1 - fruitlet.diameter_mm / center_mm[2])
    inside = np.all((position_px > 0) & (position_px < camera.size_px))
    return bool(inside and renderer.is_visible_from(before_mm[None], 0.0)[0])


def render_windows(
    *,
    out: Path,
    first: Count = 0,
    count: Count = 1000,
    randomize: Switch = False,
    close: Switch = False,
    daylight: Switch = False,
    young: Switch = False,
    untidy: Switch = False,
) -> None:
    """Render training windows of the simulated orchard.

    `python -m export render-windows --out DIR --first 0 --count 1000` writes one file per window,
    named by its seed, and skips existing files. With `--close`, windows show only the left image,
    which is all that segmentation needs.

    Seeds below 1,000,000 are for training, and seeds from 9,000,000 up are for validation during
    training. Published results use separate blocks.

    Args:
        out: The folder for the windows.
        first: The seed of the first scene.
        count: The number of scenes, with three windows each.
        randomize: Randomize the appearance beyond that of the simulated orchard.
        close: Render single clusters, for segmentation.
        daylight: Use no flash, and the sensor of a cheap USB camera.
        young: With `--randomize`, render only small fruitlets.
        untidy: Look from all angles of a pass, also steeply or rolled.
    """
    framing = render_close_up if close else render_stereo_window
    cv2.setNumThreads(1)
    os.environ.setdefault("OMP_NUM_THREADS", "1")
    out.mkdir(parents=True, exist_ok=True)
    for seed in range(first, first + count):
        last = out / f"{seed}_{POSES_PER_SCENE - 1}.npz"
        if last.exists():
            continue
        windows = render_scene_windows(
            seed,
            randomize,
            framing,
            daylight,
            young,
            untidy,
        )
        for index, window in enumerate(windows):
            path = out / f"{seed}_{index}.npz"
            temp_path = path.with_suffix(".part")  # readers must never see a partial file
            with temp_path.open("wb") as file:
                np.savez(file, **window)
            temp_path.rename(path)
