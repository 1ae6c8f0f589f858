"""Render the windows of the simulated orchard for the segmentation and stereo networks."""

from collections.abc import Iterator
from dataclasses import replace
from io import BytesIO
from pathlib import Path
from typing import Annotated, Any

import cv2
import msgspec
import numpy as np

from export.data.randomization import (
    build_randomized_scene,
    deepen_shade,
    randomize_light,
    sample_cluster_plan,
)
from export.data.segmentation.windows import Part, Window, to_box_array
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
from export.simulator.truth import (
    TrueFruitlet,
    compute_covisibility,
    compute_disparity,
    true_fruitlets,
)
from fieldcam._util.atomic import write_durably
from fieldcam.types import Calibration, Floats, Region

SIDE_PX, CLOSE_SIDE_PX = 448, 352
DAYS = (0.0, 1.0, 2.0, 4.0, 6.0, 8.0)
POSES_PER_SCENE = 3
PORTRAIT_FRACTION = 0.1
PASSING_FRACTION = 0.6
"""The fraction of the views from any angle of a pass, also steep or rolled."""
MIN_VISIBLE_PX, MIN_VISIBLE_FRACTION = 50, 0.25
"""A fruitlet of which less is visible becomes an ignore region."""
BEHIND_PX = (5.0, 25.0)
"""How far behind the farthest fruit the backdrop begins, in disparity (10 to 50 mm)."""
Arrays = dict[str, Any]


class RenderSet(msgspec.Struct, frozen=True, forbid_unknown_fields=True, omit_defaults=True):
    """Scenes of one kind, with consecutive seeds."""

    seed: Annotated[int, msgspec.Meta(ge=0)]
    scenes: Annotated[int, msgspec.Meta(ge=0)]
    randomized: bool = False
    """Whether the appearance varies beyond that of the simulated orchard."""
    young: bool = False
    """Whether randomized scenes have only small fruitlets."""
    daylight: bool = False
    """Whether to use no flash, and the sensor of a cheap USB camera."""
    stereo: bool = False
    """Whether the windows have a right image too, which takes three times as long."""

    @property
    def seeds(self) -> range:
        """The seed of each scene."""
        return range(self.seed, self.seed + self.scenes)

    def list_files(self, folder: Path, seed: int) -> list[Path]:
        """Return the paths of a scene's windows, in a subfolder that is named for their kind."""
        kind = (name for name, value in msgspec.to_builtins(self).items() if value is True)
        folder /= "-".join(kind) or "plain"
        return [folder / f"{seed}_{index}.npz" for index in range(POSES_PER_SCENE)]


def write_scene(kind: RenderSet, seed: int, folder: Path) -> None:
    """Render the windows of one scene into a folder, unless it has them."""
    paths = kind.list_files(folder, seed)
    if all(path.exists() for path in paths):
        return
    cv2.setNumThreads(1)
    for path, arrays in zip(paths, render_scene_windows(kind, seed), strict=True):
        packed = BytesIO()
        np.savez(packed, **arrays)
        write_durably(path, packed.getvalue())


def read_window(path: Path) -> Window:
    """Read the left image of a rendered window, with its labels."""
    with np.load(path) as file:
        image, labels, cores = file["left"], file["labels"], file["cores"]
        return Window(image, labels, cores, unknown=file["unknown"], parts=file["parts"])


def render_scene_windows(kind: RenderSet, seed: int) -> Iterator[Arrays]:
    """Yield the arrays of every window of one random scene."""
    rng = np.random.default_rng([seed, 77])
    framing = render_stereo_window if kind.stereo else render_close_up
    block = BlockPlan.plan(seed, 1)
    plan = sample_cluster_plan(seed, kind.young) if kind.randomized else block.clusters[0]
    plan = replace(plan, is_crowded=seed % 3 == 0)
    calibration = get_calibration(block)
    scene = (
        build_randomized_scene(plan, rng, kind.young)
        if kind.randomized
        else build_scene(plan, float(rng.choice(DAYS)))
    )
    for pose_index in range(POSES_PER_SCENE):
        shot = draw_shot(plan, scene, 0, pose_index, calibration)
        if rng.random() < PASSING_FRACTION:
            stance = Stance.draw(block, 0, pose_index)
            yaw_deg = float(rng.choice(PASS_YAWS_DEG))
            if rng.random() < PORTRAIT_FRACTION:
                stance = replace(stance, roll_deg=stance.roll_deg + float(rng.choice([-90, 90])))
            shot = replace(shot, pose=orbit(shot.pose, scene.tag_center_mm, yaw_deg, stance))
        if kind.daylight:
            shot = switch_to_daylight(shot, rng)
            if kind.randomized:
                shot = replace(shot, light=deepen_shade(shot.light, rng))
        elif kind.randomized:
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
    return _make_ground_truth(renderer, left, rng) | {
        "disparity": compute_disparity(renderer, left),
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
    return _make_ground_truth(renderer, left, rng) | {"left": image}


def _make_square_region(center_px: Floats, side_px: int, camera: Calibration) -> Region:
    corner = np.clip(center_px - side_px / 2, 0, np.array(camera.size_px) - side_px)
    x0, y0 = int(corner[0]), int(corner[1])
    return Region(x0, y0, x0 + side_px, y0 + side_px)


def _make_ground_truth(renderer: Renderer, left: CameraView, rng: np.random.Generator) -> Arrays:
    """Return the labels of a view, as `read_window` takes them."""
    fruitlets = [each for each in true_fruitlets(renderer, left) if each.visible.area_px]
    corner_px = np.array([left.region.x0, left.region.y0], np.float32)
    labels = np.zeros(left.depth_mm.shape, np.uint8)
    cores = []
    for number, fruitlet in enumerate(filter(_is_labeled, fruitlets), 1):
        labels[fruitlet.visible.crop_to(left.region)] = number
        outline = fruitlet.outline
        x, y = outline.center_px - corner_px + 0.5
        cores.append((x, y, outline.major_px / 2, outline.minor_px / 2, outline.angle_rad))
    unknown = to_box_array([each.box_px for each in fruitlets if not _is_labeled(each)])
    parts = np.where((left.fruitlet >= 0) & ~left.is_skin, Part.CALYX, Part.OTHER)
    if fruitlets:
        camera = renderer.calibration
        farthest_px = camera.disparity_px(max(each.range_mm for each in fruitlets))
        parts[left.depth_mm > camera.range_mm(farthest_px - rng.uniform(*BEHIND_PX))] = (
            Part.BACKDROP
        )
    return {
        "labels": labels,
        "cores": np.array(cores, np.float32).reshape(-1, 5),
        "unknown": unknown - np.tile(corner_px, 2),
        "parts": parts.astype(np.uint8),
    }


def _is_labeled(fruitlet: TrueFruitlet) -> bool:
    least_px = max(MIN_VISIBLE_PX, MIN_VISIBLE_FRACTION * fruitlet.whole_area_px)
    return fruitlet.visible.area_px >= least_px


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
