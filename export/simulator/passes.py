"""A pass around a cluster, as the video frames of a hand-held stereo camera.

The camera pans onto the cluster, rests, circles it, rests again and pans away. The light and the
leaves stay as they are throughout. The shutter is global: a rolling shutter is not modeled.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, replace

import cv2
import numpy as np
from scipy.spatial.transform import Rotation

from export.simulator.capture import (
    AIM_FRACTION,
    RandomExposure,
    Stance,
    clear_tag_occluders,
    expose,
    frame_cluster,
    orbit,
)
from export.simulator.meshes import F32
from export.simulator.plan import BlockPlan
from export.simulator.render import CameraPose, CameraView, Renderer, SceneLight
from export.simulator.scene import Scene
from fieldcam.types import Calibration, Floats, ImageU8, Region

PAN_S, AIM_S, LOOP_S, WAIT_S = 0.5, 0.875, 7.0, 0.625
"""The time to pan onto or off a cluster, to aim, to circle, and to wait for the verdict."""
PASS_S = 2 * PAN_S + AIM_S + LOOP_S + WAIT_S
PAN_DEG = 50.0
EASING = 0.06
"""The fraction of the loop in which the hand speeds up, and in which it slows down."""
WANDER = ((4.7, 0.11), (1.7, 0.32), (1.9, 0.8), (0.5, 2.1))
"""The amplitude in degrees and the frequency in Hz of each component of the aiming error.

They give an sd of 3.8° about each axis, at 12°/s. That is how the camera wanders in the `teddy`
sequence of the TUM RGB-D benchmark (Sturm et al. 2012), which circles an object at our speed.
"""
RESTING_WANDER, SETTLING_S = 0.15, 1.0
"""The fraction of that error in a hand at rest, and the time that the change takes."""
SHARP_MM, FEATHER_PX = 105.0, 48
"""How far from the cluster frames are rendered in full, and the width of the soft edge there."""
PAN_EXPOSURE_S = 0.02
"""The blur of a pan, which hides that its frames are rendered coarsely."""
BLUR_SAMPLES, SKY_MM = 9, 5000.0


def draw_oval_deg(side_deg: float = 55.0, rise_deg: float = 30.0) -> Floats:
    """Return the (N, 2) angles to the right and up of a path from the front around an oval.

    It curves up and outward, and then goes around once, clockwise as the operator sees it.
    """
    turned_deg = np.arange(421)
    radius = np.sin(np.radians(np.minimum(1.5 * turned_deg, 90)))
    clock_rad = np.radians(turned_deg - 30)
    return np.column_stack(
        [side_deg * radius * np.sin(clock_rad), rise_deg * radius * np.cos(clock_rad)]
    )


def follow_path_deg(path_deg: Floats, elapsed: float) -> Floats:
    """Return the (2,) point of an (N, 2) path that a hand reaches in a fraction of its time."""
    elapsed = min(max(elapsed, 0.0), 1.0)
    starting = min(elapsed, EASING)
    stopping = max(elapsed - 1 + EASING, 0.0)
    covered = (elapsed - starting + (starting**2 - stopping**2) / (2 * EASING)) / (1 - EASING)
    steps_deg = np.linalg.norm(np.diff(path_deg, axis=0, prepend=path_deg[:1]), axis=1)
    fractions = steps_deg.cumsum() / steps_deg.sum()
    return np.array([np.interp(covered, fractions, axis_deg) for axis_deg in path_deg.T])


def compute_aiming_error_deg(time_s: float, phases_rad: F32) -> Floats:
    """Return the hand's (3,) yaw, pitch and roll at a time of a pass.

    `phases_rad` has a row for each component of `WANDER`, and a column for each axis.
    """
    amplitudes_deg, hertz = np.array(WANDER).T
    angles_deg = amplitudes_deg @ np.sin(2 * np.pi * hertz[:, None] * time_s + phases_rad)
    looped_s = time_s - PAN_S - AIM_S
    from_rest_s = min(looped_s, LOOP_S - looped_s)
    return np.asarray(angles_deg * np.interp(from_rest_s, (0, SETTLING_S), (RESTING_WANDER, 1)))


@dataclass(frozen=True, slots=True, eq=False)
class SimulatedPass:
    """One cluster on one day, and the path of the camera around it. Times start at 0."""

    scene: Scene
    calibration: Calibration
    shot: RandomExposure
    """The pose, light and sensor in front of the cluster."""
    path_deg: Floats
    """The (N, 2) angles to the right of that pose and above it, through which the camera goes."""
    phases_rad: F32
    """The (len(WANDER), 3) phases of the aiming error about each axis."""

    @classmethod
    def plan(
        cls, block: BlockPlan, cluster_index: int, day: float, path_deg: Floats | None = None
    ) -> SimulatedPass:
        """Set up a cluster's pass. The default path is the full oval, the same way on every day."""
        framed = frame_cluster(block, cluster_index, day, 0)
        scene = framed.renderer.scene
        calibration = framed.renderer.calibration
        if path_deg is None:
            path_deg = draw_oval_deg() * (1 if framed.plan.seed % 2 else -1, 1)
        # The operator holds the leaves aside to read the tag, and keeps holding them.
        start = _orbit(framed.shot.pose, scene, path_deg[0])
        scene = clear_tag_occluders(scene, start, calibration)
        rng = np.random.default_rng([framed.plan.seed, 10, round(day * 24)])
        phases_rad = rng.uniform(0, 2 * np.pi, (len(WANDER), 3)).astype(np.float32)
        shot = replace(framed.shot, sensor=replace(framed.shot.sensor, shake_px=0.0))
        return cls(scene, calibration, shot, path_deg, phases_rad)

    def compute_direction_deg(self, time_s: float) -> Floats:
        """Return the (2,) angles by which the camera is to the right of the front, and above it."""
        return follow_path_deg(self.path_deg, (time_s - PAN_S - AIM_S) / LOOP_S)

    def compute_pose(self, time_s: float) -> CameraPose:
        """Return the left camera's pose, including the pans and the aiming error."""
        pose = _orbit(self.shot.pose, self.scene, self.compute_direction_deg(time_s))
        angles_deg = compute_aiming_error_deg(time_s, self.phases_rad)
        angles_deg[0] += _compute_pan_deg(time_s)
        turn = Rotation.from_euler("yxz", angles_deg, degrees=True).as_matrix().astype(np.float32)
        return CameraPose(turn @ pose.rotation, turn @ pose.translation_mm)

    def locate_fruitlets_px(self, time_s: float) -> dict[int, tuple[float, float]]:
        """Return the center in the left image of each fruitlet of the tagged cluster, by ID."""
        pose = self.compute_pose(time_s)
        return {
            each.id: tuple(self.calibration.project(pose.apply(each.center_mm)).tolist())
            for each in self.scene.fruitlets
            if each.in_target
        }

    def render(self, time_s: float) -> tuple[CameraView, CameraView]:
        """Ray-trace what the left and the right camera see at an instant."""
        pose = self.compute_pose(time_s)
        renderer = Renderer(self.scene, pose, self.calibration, self._move_light(pose))
        left, right = (
            renderer.view_coarsely(x_mm) if is_panning(time_s) else _render_side(renderer, x_mm)
            for x_mm in (0.0, self.calibration.baseline_mm)
        )
        return left, right

    def develop(
        self, views: tuple[CameraView, CameraView], time_s: float, exposure_s: float
    ) -> tuple[ImageU8, ImageU8]:
        """Return the (H, W, 3) left and right images of rendered views.

        The camera's motion during `exposure_s` blurs them. With 0, it is frozen as by a flash.
        """
        exposure_s = PAN_EXPOSURE_S if is_panning(time_s) else exposure_s
        left, right = (self._blur(each, time_s, exposure_s) for each in views)
        return expose(self.shot, left, right, self.calibration)

    def _move_light(self, pose: CameraPose) -> SceneLight:
        return self.shot.light.turn(pose.rotation @ self.shot.pose.rotation.T)

    def _blur(self, view: CameraView, time_s: float, exposure_s: float) -> CameraView:
        """Smear each pixel along the path that its surface takes during an exposure."""
        if not exposure_s:
            return view
        before, after = (self.compute_pose(time_s + side * exposure_s / 2) for side in (-1, 1))
        height, width = view.depth_mm.shape
        grid = np.meshgrid(np.arange(width), np.arange(height))
        pixels = np.stack(grid, axis=-1).astype(np.float32)
        seen_mm = self.calibration.back_project(pixels, np.minimum(view.depth_mm, SKY_MM))
        scene_mm = np.asarray((seen_mm - before.translation_mm) @ before.rotation, np.float32)
        flow_px = self.calibration.project(after.apply(scene_mm)) - pixels
        radiance = np.zeros_like(view.radiance)
        for along in np.linspace(-0.5, 0.5, BLUR_SAMPLES, dtype=np.float32):
            x, y = np.moveaxis(pixels + along * flow_px, -1, 0).astype(np.float32)
            radiance += cv2.remap(view.radiance, x, y, cv2.INTER_CUBIC, None, cv2.BORDER_REPLICATE)
        return replace(view, radiance=np.asarray(radiance.clip(0) / BLUR_SAMPLES, np.float32))


def _orbit(front: CameraPose, scene: Scene, direction_deg: Floats) -> CameraPose:
    right_deg, up_deg = direction_deg.tolist()
    return orbit(front, scene.tag_center_mm, right_deg, Stance(pitch_deg=up_deg))


def is_panning(time_s: float) -> bool:
    """Return whether the camera is on its way onto or off the cluster at a time of a pass."""
    return _compute_pan_deg(time_s) != 0


def _compute_pan_deg(time_s: float) -> float:
    arriving = max(PAN_S - time_s, 0.0)
    leaving = max(time_s - PASS_S + PAN_S, 0.0)
    return math.copysign(PAN_DEG * (max(arriving, leaving) / PAN_S) ** 2, arriving - leaving)


def _render_side(renderer: Renderer, camera_x_mm: float) -> CameraView:
    """Render the cluster's surroundings in full, and blend them into a coarse whole image."""
    camera = renderer.calibration
    center_mm = renderer.pose.apply(AIM_FRACTION * renderer.scene.tag_center_mm)
    x, y = camera.project(center_mm - (camera_x_mm, 0, 0))
    region = Region.around([(x, y)], SHARP_MM * camera.px_per_mm(float(center_mm[2])))
    region = region.intersect(Region.whole(*camera.size_px))
    coarse = renderer.view_coarsely(camera_x_mm)
    sharp = renderer.view(camera_x_mm, region)
    rows, columns = (np.arange(n, dtype=np.float32) for n in (region.height, region.width))
    inside_px = np.minimum.outer(np.minimum(rows, rows[::-1]), np.minimum(columns, columns[::-1]))
    weight = np.minimum(inside_px / FEATHER_PX, 1)[..., None]
    radiance = weight * sharp.radiance + (1 - weight) * coarse.radiance[region.slices]
    return coarse.overlay(replace(sharp, radiance=np.asarray(radiance, np.float32)))
