"""A simulated capture of a tagged cluster, with its ground truth."""

from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from typing import Self

import cv2
import numpy as np
from scipy.spatial.transform import Rotation

from export.simulator.cameras import DAYLIGHT_CALIBRATIONS, CameraPreset
from export.simulator.meshes import F32
from export.simulator.plan import BlockPlan, ClusterPlan
from export.simulator.render import (
    CameraPose,
    CameraView,
    Renderer,
    SceneLight,
    Sun,
    find_tag_occluders,
    paint_backdrop,
)
from export.simulator.scene import Scene, build_scene
from export.simulator.sensor import Sensor
from export.simulator.truth import Truth, compute_truth
from fieldcam.types import Calibration, ImageU8, PixelFormat, RawPair, Region, StereoPair

FIRST_DAY = datetime(2026, 5, 21, 9, 0, tzinfo=UTC)
SERIALS = ("SIM-LEFT", "SIM-RIGHT")
CALIBRATIONS = (
    Calibration(1440, 1080, 1705.08, 694.1, 513.2, 60.00),
    Calibration(1440, 1080, 1716.03, 732.9, 488.7, 60.18),
    Calibration(1440, 1080, 1701.10, 728.8, 488.5, 59.82),
    Calibration(1440, 1080, 1739.84, 790.9, 459.0, 60.20),
    Calibration(1440, 1080, 1769.98, 661.5, 522.7, 60.30),
)
"""The focal lengths, principal points and baselines of the authors' real camera."""

AIM_FRACTION = 0.3
"""The operator aims at this fraction of the way from the spur to its tag."""
SHARP_MM = 85.0
"""A distance from the aiming point that includes the cluster and its card."""


@dataclass(frozen=True, slots=True, eq=False)
class SimulatedCapture:
    """A rectified pair as the camera would deliver it, with its ground truth."""

    raw: RawPair
    calibration: Calibration
    truth: Truth

    @property
    def pair(self) -> StereoPair:
        """The pair for analysis. Rendered images are already rectified."""
        return StereoPair(self.raw.left, self.raw.right)


@dataclass(frozen=True, slots=True)
class Stance:
    """How the operator faces a cluster on one day. The default is level and from the front."""

    approach_deg: float = 0.0
    pitch_deg: float = 0.0
    roll_deg: float = 0.0

    @classmethod
    def draw(cls, block: BlockPlan, cluster_index: int, day: int) -> Self:
        """Draw the stance for a cluster between hip height and above the head.

        The spreads are guesses, except for the roll: real frames of a cluster differ by up to 21°.
        """
        height_deg = np.random.default_rng([block.seed, cluster_index]).normal(0, 20.0)
        rng = np.random.default_rng([block.seed, cluster_index, day + 1])
        approach_deg, stoop_deg, roll_deg = rng.normal(0, (15.0, 8.0, 7.0)).tolist()
        return cls(approach_deg, float(np.clip(height_deg + stoop_deg, -40, 40)), roll_deg)


LEVEL = Stance()


@dataclass(frozen=True, slots=True, eq=False)
class RandomExposure:
    """The random parameters of one exposure of one scene."""

    pose: CameraPose
    light: SceneLight
    sensor: Sensor
    tilt_px: float
    """The right image's downward offset, which models residual rectification error."""


def get_calibration(block: BlockPlan) -> Calibration:
    """Return the calibration of the camera used for a block."""
    return DAYLIGHT_CALIBRATIONS.get(block.camera, CALIBRATIONS[block.seed % len(CALIBRATIONS)])


@dataclass(frozen=True, slots=True, eq=False)
class FramedCluster:
    """A cluster posed in front of the camera, ready to render."""

    plan: ClusterPlan
    cluster_index: int
    day: float
    view: int
    shot: RandomExposure
    renderer: Renderer


@dataclass(frozen=True, slots=True, eq=False)
class StereoViews:
    """The radiance and geometry seen by both cameras, before sensor effects."""

    framed: FramedCluster
    left: CameraView
    right: CameraView
    truth: Truth


def render_capture(
    block: BlockPlan,
    cluster_index: int,
    day: float,
    view: int = 0,
    *,
    yaw_deg: float = 0.0,
    stance: Stance = LEVEL,
    sharp_mm: float | None = None,
) -> SimulatedCapture:
    """Render a cluster of a block on a day. Equal arguments give identical pixels.

    Args:
        block: The block.
        cluster_index: The cluster's index in the block.
        day: The days since the first visit.
        view: The number of the view, which decides the aim, the light and the sway.
        yaw_deg: How far the camera has moved to the right around the cluster.
        stance: The direction from which that angle is counted.
        sharp_mm: If given, whatever is farther from the cluster is rendered at a quarter of the
            resolution. With `SHARP_MM`, a capture takes less than half of the time.
    """
    framed = frame_cluster(block, cluster_index, day, view, yaw_deg, stance)
    return develop_capture(render_both_sides(framed, sharp_mm))


def render_both_sides(framed: FramedCluster, sharp_mm: float | None = None) -> StereoViews:
    """Render a framed cluster from both cameras. See `render_capture` for `sharp_mm`."""
    renderer = framed.renderer
    left, right = (
        _render_side(renderer, x, sharp_mm) for x in (0.0, renderer.calibration.baseline_mm)
    )
    return StereoViews(framed, left, right, compute_truth(renderer, left))


def _render_side(renderer: Renderer, camera_x_mm: float, sharp_mm: float | None) -> CameraView:
    camera = renderer.calibration
    whole = Region.whole(*camera.size_px)
    if sharp_mm is None:
        return renderer.view(camera_x_mm, whole)
    center_mm = renderer.pose.apply(AIM_FRACTION * renderer.scene.tag_center_mm)
    x, y = camera.project(center_mm - (camera_x_mm, 0, 0))
    region = Region.around([(x, y)], sharp_mm * camera.px_per_mm(float(center_mm[2])))
    sharp = renderer.view(camera_x_mm, region.intersect(whole))
    return renderer.view_coarsely(camera_x_mm).overlay(sharp)


def frame_cluster(
    block: BlockPlan,
    cluster_index: int,
    day: float,
    view: int,
    yaw_deg: float = 0,
    stance: Stance = LEVEL,
) -> FramedCluster:
    """Build a cluster's scene, choose the camera pose and clear the view of its tag."""
    plan = block.clusters[cluster_index]
    calibration = get_calibration(block)
    scene = build_scene(plan, day, view=view)
    shot = draw_shot(plan, scene, day, view, calibration)
    shot = replace(shot, pose=orbit(shot.pose, scene.tag_center_mm, yaw_deg, stance))
    if block.camera is not CameraPreset.FLASH_RIG:
        shot = switch_to_daylight(shot, _make_shot_rng(plan, day, view).spawn(1)[0])
        sensor = replace(shot.sensor, focus_mm=_adapt_range_mm(shot.sensor.focus_mm, calibration))
        is_compressed = block.camera is CameraPreset.USB_MODULE  # A ZED sends YUYV.
        shot = replace(shot, sensor=sensor if is_compressed else replace(sensor, jpeg_quality=None))
    scene = clear_tag_occluders(scene, shot.pose, calibration)
    renderer = Renderer(scene, shot.pose, calibration, shot.light)
    return FramedCluster(plan, cluster_index, day, view, shot, renderer)


def develop_capture(views: StereoViews) -> SimulatedCapture:
    """Turn rendered views into images with the effects of the lens and the sensor."""
    framed = views.framed
    calibration = views.framed.renderer.calibration
    images = expose(framed.shot, views.left, views.right, calibration)
    raw = make_raw_pair(images, framed.day, framed.cluster_index, framed.view)
    if calibration in DAYLIGHT_CALIBRATIONS.values():  # Only a flash rig has two serial numbers.
        raw = replace(raw, right_serial=raw.left_serial)
    return SimulatedCapture(raw, calibration, views.truth)


def clear_tag_occluders(scene: Scene, pose: CameraPose, calibration: Calibration) -> Scene:
    """Remove whatever hides the tag from a pose, as the operator's free hand would."""
    while occluders := find_tag_occluders(scene, pose, (0.0, calibration.baseline_mm)):
        kept = tuple(mesh for index, mesh in enumerate(scene.meshes) if index not in occluders)
        on_spur = scene.spur_meshes - sum(index < scene.spur_meshes for index in occluders)
        scene = replace(scene, meshes=kept, spur_meshes=on_spur)
    return scene


def draw_shot(
    plan: ClusterPlan, scene: Scene, day: float, view: int, calibration: Calibration
) -> RandomExposure:
    """Randomly choose a camera pose, lighting and exposure."""
    rng = _make_shot_rng(plan, day, view)
    pose = _draw_pose(rng, scene.tag_center_mm, calibration)
    light = SceneLight.draw(rng, calibration.baseline_mm)
    sensor = Sensor.draw(rng)
    tilt_px = float(rng.normal(0, 0.15))
    return RandomExposure(pose, light, sensor, tilt_px)


def sample_daylight(light: SceneLight, rng: np.random.Generator) -> SceneLight:
    """Replace a flash with daylight: a bright sky and, more often than not, the sun."""
    day = float(rng.uniform(0.15, 0.8))
    sun = None
    if rng.random() < 0.6:
        aside = rng.uniform(-3500, 3500)
        ahead = rng.uniform(-2500, 1500)
        position = np.array([aside, -rng.uniform(1500, 4500), ahead], np.float32)
        sun = Sun(position, float(rng.uniform(0.3, 1.3)))
    tint = np.exp(rng.normal(0, 0.1, 3)).astype(np.float32)
    return replace(
        light,
        sky=np.full(3, day, np.float32) * tint,
        ground=np.full(3, day * 0.4, np.float32) * tint,
        backdrop=paint_backdrop(rng, day),
        sun=sun,
    )


def switch_to_daylight(shot: RandomExposure, rng: np.random.Generator) -> RandomExposure:
    """Take a shot without flash, with the sensor of a cheap USB camera.

    Such a camera exposes automatically and for longer than a flash lasts, sharpens the image and
    compresses it.
    """
    light = sample_daylight(shot.light, rng)
    light = replace(light, lamps_mm=light.lamps_mm[:0], lamp_strength=0.0)  # no rays to cast
    brightness = 0.7 * float(light.sky.mean()) + (0.5 * light.sun.strength if light.sun else 0.0)
    sensor = replace(
        shot.sensor,
        exposure=float(rng.lognormal(0.1, 0.25)) / brightness,
        gamma=float(rng.uniform(1.7, 2.4)),
        lens_blur_px=float(rng.uniform(0.35, 0.85)),
        shake_px=float(rng.choice([0.0, rng.uniform(0.5, 3.0)])),
        shot_noise=float(rng.uniform(0.005, 0.04)),
        sharpening=float(rng.choice([0.0, rng.uniform(0.2, 1.2)], p=[0.3, 0.7])),
        jpeg_quality=int(rng.integers(60, 96)),
    )
    return replace(shot, light=light, sensor=sensor)


def compute_camera_pose(
    plan: ClusterPlan, tag_center_mm: F32, day: float, view: int, calibration: Calibration
) -> CameraPose:
    """Return the pose that `render_capture` uses for a tag whose (3,) center is given."""
    return _draw_pose(_make_shot_rng(plan, day, view), tag_center_mm, calibration)


def orbit(
    pose: CameraPose, tag_center_mm: F32, yaw_deg: float, stance: Stance = LEVEL
) -> CameraPose:
    """Move a camera to the right around the point that it aims at, given the tag's (3,) center."""
    if not yaw_deg and stance == LEVEL:
        return pose
    aim_mm = AIM_FRACTION * tag_center_mm
    angles_deg = yaw_deg + stance.approach_deg, stance.pitch_deg, stance.roll_deg
    turn = Rotation.from_euler("yxz", angles_deg, degrees=True).as_matrix().astype(np.float32)
    rotation = turn @ pose.rotation
    return CameraPose(rotation, pose.apply(aim_mm) - rotation @ aim_mm)


def expose(
    shot: RandomExposure, left: CameraView, right: CameraView, calibration: Calibration
) -> tuple[ImageU8, ImageU8]:
    """Simulate both cameras' sensors on the rendered views; return left and right images.

    Each (h, w, 3) image has the size of its view.
    """
    sensors = (shot.sensor, shot.sensor.for_second_camera())
    images = []
    for sensor, view, shift in zip(sensors, (left, right), (0.0, shot.tilt_px), strict=True):
        center = (
            calibration.width_px / 2 - view.region.x0,
            calibration.height_px / 2 - view.region.y0,
        )
        radiance = view.radiance
        depth = view.depth_mm
        if abs(shift) > 0.02:
            radiance = _shifted_rows(radiance, shift)
        images.append(sensor.expose(radiance, depth, center))
    return images[0], images[1]


def _shifted_rows(radiance: F32, shift_px: float) -> F32:
    """Shift an image down by a fractional number of pixels, repeating its border."""
    matrix = np.array([[1, 0, 0], [0, 1, shift_px]], np.float32)
    size = (radiance.shape[1], radiance.shape[0])
    return np.asarray(
        cv2.warpAffine(
            radiance, matrix, size, flags=cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE
        ),
        np.float32,
    )


def _make_shot_rng(plan: ClusterPlan, day: float, view: int) -> np.random.Generator:
    return np.random.default_rng([plan.seed, 4, round(day * 24), view])


def _draw_pose(
    rng: np.random.Generator, tag_center_mm: F32, calibration: Calibration
) -> CameraPose:
    """Point the camera so that the cluster and its tag are near the image center."""
    range_mm = float(np.clip(rng.normal(438, 45), 345, 545))
    aside = rng.normal(0, 18, 2)
    range_mm = _adapt_range_mm(range_mm, calibration)
    orientation = Rotation.from_euler("yxz", rng.normal(0, [0.16, 0.13, 0.09])).as_matrix()
    target = (AIM_FRACTION * np.asarray(tag_center_mm)).astype(np.float32)
    off_center = np.array(
        [
            (calibration.width_px / 2 - calibration.cx_px) / calibration.focal_px * range_mm
            + aside[0],
            (calibration.height_px / 2 - calibration.cy_px) / calibration.focal_px * range_mm
            + aside[1],
            range_mm,
        ]
    )
    rotation = orientation.astype(np.float32)
    return CameraPose(rotation, (off_center - rotation @ target).astype(np.float32))


def _adapt_range_mm(range_mm: float, calibration: Calibration) -> float:
    """Move a distance for the flash rig to the same part of another preset's working range."""
    if calibration not in DAYLIGHT_CALIBRATIONS.values():
        return range_mm
    rig = CALIBRATIONS[1].working_range
    return calibration.working_range.interpolate_mm(
        (range_mm - rig.near_mm) / (rig.far_mm - rig.near_mm)
    )


def make_raw_pair(
    images: tuple[ImageU8, ...], day: float, cluster_index: int, view: int
) -> RawPair:
    """Wrap both (h, w, 3) images as the simulated camera delivers them."""
    # Space the views so that one cluster's timestamps do not overlap those of the next ones.
    taken = FIRST_DAY + timedelta(days=day, minutes=10 * view, seconds=20 * cluster_index)
    stamp = int(taken.timestamp() * 1e9)
    return RawPair(
        left=images[0],
        right=images[1],
        pixel_format=PixelFormat.RGB8,
        taken_at=taken,
        left_timestamp_ns=stamp,
        right_timestamp_ns=stamp,
        left_serial=SERIALS[0],
        right_serial=SERIALS[1],
        trigger_ordinal=cluster_index * 10 + view,
        simulated=True,
    )
