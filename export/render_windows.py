"""Renders the windows of the simulated orchard that both networks train on.

One file for each window, named by its seed: `python -m export.render_windows
--out DIR --first 0 --count 1000`. A file that exists is not rendered again.
With `--close` they are small and of the left eye alone: several times as many
fruitlets in the same time, for the masks.
Seeds below 1,000,000 are for training, those from 9,000,000 on for validation
while training; the published figures come from blocks of their own.
"""

import argparse
import os
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from export.scenes.wild_scenes import wild_light, wild_plan, wild_scene
from fieldcam.simulator.capture import RandomExposure, draw_shot, expose, get_calibration
from fieldcam.simulator.meshes import F32
from fieldcam.simulator.plan import BlockPlan, Faults
from fieldcam.simulator.render import CameraView, Renderer
from fieldcam.simulator.scene import SceneFruitlet, build_scene
from fieldcam.simulator.sensor import Sensor
from fieldcam.simulator.truth import compute_covisibility, compute_disparity, true_fruitlets
from fieldcam.types import Calibration, Floats, Region

SIDE_PX, CLOSE_SIDE_PX = 448, 208
DAYS = (0.0, 1.0, 2.0, 4.0, 6.0, 8.0)
POSES_PER_SCENE = 2
WINDOWS_PER_POSE = 2
Arrays = dict[str, Any]
Framing = Callable[[np.random.Generator, Renderer, RandomExposure], Arrays]


def scene_windows(seed: int, wild: bool, framing: Framing) -> Iterator[Arrays]:
    """All windows of one random scene, as their files hold them."""
    rng = np.random.default_rng([seed, 77])
    block = BlockPlan.plan(seed, 1)
    plan = wild_plan(seed) if wild else block.clusters[0]
    calibration = get_calibration(block)
    scene = wild_scene(plan, rng) if wild else build_scene(plan, float(rng.choice(DAYS)))
    for pose_index in range(POSES_PER_SCENE):
        shot = draw_shot(plan, scene, 0, pose_index, calibration, Faults())
        if wild:
            shot = replace(shot, light=wild_light(shot.light, rng))
        renderer = Renderer(scene, shot.pose, calibration, shot.light)
        for _ in range(WINDOWS_PER_POSE):
            look = replace(shot, sensor=Sensor.draw(rng), tilt_px=float(rng.normal(0, 0.25)))
            yield framing(rng, renderer, look)


def stereo_window(rng: np.random.Generator, renderer: Renderer, shot: RandomExposure) -> Arrays:
    """Some fruitlets and what is around them, through both eyes."""
    camera = renderer.calibration
    center_px, range_mm = _interest(rng, renderer)
    region = _square(center_px + rng.uniform(-150, 150, 2), SIDE_PX, camera)
    offset = round(camera.disparity_px(range_mm) + rng.normal(0, 6))
    beside = replace(region, x0=region.x0 - offset, x1=region.x1 - offset)
    left, right = renderer.view(0.0, region), renderer.view(camera.baseline_mm, beside)
    pictures = expose(shot, left, right, camera)
    return _truth(renderer, left) | {
        "left": pictures[0],
        "right": pictures[1],
        "offset_px": np.int32(offset),
        "noc": compute_covisibility(renderer, left, right),
    }


def close_up(rng: np.random.Generator, renderer: Renderer, shot: RandomExposure) -> Arrays:
    """One cluster through the left eye."""
    camera = renderer.calibration
    center_px, _ = _interest(rng, renderer)
    region = _square(center_px + rng.uniform(-20, 20, 2), CLOSE_SIDE_PX, camera)
    left = renderer.view(0.0, region)
    middle_px = (camera.cx_px - region.x0, camera.cy_px - region.y0)
    picture = shot.sensor.expose(left.radiance, left.depth_mm, middle_px)
    return _truth(renderer, left) | {"left": picture}


def _square(center_px: Floats, side_px: int, camera: Calibration) -> Region:
    corner = np.clip(center_px - side_px / 2, 0, np.array(camera.size_px) - side_px)
    x0, y0 = int(corner[0]), int(corner[1])
    return Region(x0, y0, x0 + side_px, y0 + side_px)


def _truth(renderer: Renderer, left: CameraView) -> Arrays:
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
    }


def _interest(rng: np.random.Generator, renderer: Renderer) -> tuple[F32, float]:
    """Image place and range of what the window looks at: fruitlets, or the tag."""
    choices = [f for f in renderer.scene.fruitlets if _in_sight(f, renderer)]
    point = renderer.scene.tag_center_mm
    if choices and rng.random() < 0.9:
        point = choices[int(rng.integers(len(choices)))].center_mm
    seen = renderer.pose.apply(point)
    return np.asarray(renderer.calibration.project(seen), np.float32), float(seen[2])


def _in_sight(fruitlet: SceneFruitlet, renderer: Renderer) -> bool:
    """Whether its middle is in the left image, with nothing far before it."""
    center_mm, camera = renderer.pose.apply(fruitlet.center_mm), renderer.calibration
    place_px = camera.project(center_mm)
    before_mm = center_mm * (1 - fruitlet.diameter_mm / center_mm[2])
    inside = np.all((place_px > 0) & (place_px < camera.size_px))
    return bool(inside and renderer.is_visible_from(before_mm[None], 0.0)[0])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--out", type=Path, required=True)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument(
        "--count", type=int, default=1000, help="number of scenes, four windows each"
    )
    parser.add_argument("--wild", action="store_true", help="looks that the orchard lacks")
    parser.add_argument("--close", action="store_true", help="single clusters, for the masks")
    arguments = parser.parse_args()
    framing = close_up if arguments.close else stereo_window
    cv2.setNumThreads(1)
    os.environ.setdefault("OMP_NUM_THREADS", "1")
    arguments.out.mkdir(parents=True, exist_ok=True)
    for seed in range(arguments.first, arguments.first + arguments.count):
        last = arguments.out / f"{seed}_{POSES_PER_SCENE * WINDOWS_PER_POSE - 1}.npz"
        if last.exists():
            continue
        for index, window in enumerate(scene_windows(seed, arguments.wild, framing)):
            path = arguments.out / f"{seed}_{index}.npz"
            half = path.with_suffix(".part")  # so that a reader never sees half a window
            with half.open("wb") as file:
                np.savez(file, **window)
            half.rename(path)


if __name__ == "__main__":
    main()
