"""A pass around a cluster, as the video frames of a hand-held stereo camera.

The camera pans onto the cluster, rests, circles it, rests again and pans away. The light stays as
it is throughout. The camera's motion blurs a frame, but the wind does not.
"""

import math
from dataclasses import dataclass, replace

import cv2
import numpy as np
from scipy.spatial.transform import Rotation

from export.simulator.capture import (
    AIM_FRACTION,
    LEVEL,
    RandomExposure,
    Stance,
    expose,
    frame_cluster,
    orbit,
)
from export.simulator.meshes import F32
from export.simulator.plan import BlockPlan
from export.simulator.render import CameraPose, CameraView, Renderer, SceneLight
from export.simulator.scene import Scene
from export.simulator.truth import Truth, compute_truth
from export.simulator.wind import Oscillation, apply_wind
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
BLUR_REACH_PX = 4
"""Pixels this close to an object are blurred as it is, so that its outline moves with it."""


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


def compute_aiming_error_deg(
    time_s: float, phases_rad: F32, start_s: float = PAN_S + AIM_S
) -> Floats:
    """Return the hand's (3,) yaw, pitch and roll at a time of a pass that circles from `start_s`.

    `phases_rad` has a row for each component of `WANDER`, and a column for each axis.
    """
    amplitudes_deg, hertz = np.array(WANDER).T
    angles_deg = amplitudes_deg @ np.sin(2 * np.pi * hertz[:, None] * time_s + phases_rad)
    looped_s = time_s - start_s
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
    start_s: float = PAN_S + AIM_S
    """When the loop begins, or infinity while the operator waits for the tone."""
    wind: Oscillation | None = None
    readout_s: float = 0.0
    """The time from the first row of a rolling shutter to its last, or 0 for a global one."""

    @classmethod
    def plan(
        cls, block: BlockPlan, cluster_index: int, day: float, stance: Stance = LEVEL
    ) -> SimulatedPass:
        """Set up a cluster's pass in still air, around the oval in the same way on every day."""
        framed = frame_cluster(block, cluster_index, day, 0, stance=stance)
        scene = framed.renderer.scene
        calibration = framed.renderer.calibration
        path_deg = draw_oval_deg() * (1 if framed.plan.seed % 2 else -1, 1)
        rng = np.random.default_rng([framed.plan.seed, 10, round(day * 24)])
        phases_rad = rng.uniform(0, 2 * np.pi, (len(WANDER), 3)).astype(np.float32)
        shot = replace(framed.shot, sensor=replace(framed.shot.sensor, shake_px=0.0))
        return cls(scene, calibration, shot, path_deg, phases_rad)

    @property
    def end_s(self) -> float:
        """When the camera has panned away."""
        return self.start_s + LOOP_S + WAIT_S + PAN_S

    def compute_direction_deg(self, time_s: float) -> Floats:
        """Return the (2,) angles by which the camera is to the right of the front, and above it."""
        return follow_path_deg(self.path_deg, (time_s - self.start_s) / LOOP_S)

    def compute_pose(self, time_s: float) -> CameraPose:
        """Return the left camera's pose, including the pans and the aiming error."""
        pose = _orbit(self.shot.pose, self.scene, self.compute_direction_deg(time_s))
        angles_deg = compute_aiming_error_deg(time_s, self.phases_rad, self.start_s)
        angles_deg[0] += self._compute_pan_deg(time_s)
        turn = Rotation.from_euler("yxz", angles_deg, degrees=True).as_matrix().astype(np.float32)
        return CameraPose(turn @ pose.rotation, turn @ pose.translation_mm)

    def locate_fruitlets_px(self, time_s: float) -> dict[int, tuple[float, float]]:
        """Return the center in the left image of each fruitlet of the tagged cluster, by ID."""
        pose = self.compute_pose(time_s)
        return {
            fruitlet.id: tuple(self.calibration.project(pose.apply(fruitlet.center_mm)).tolist())
            for fruitlet in self._pose_scene(time_s).fruitlets
            if fruitlet.in_target
        }

    def render_pair(
        self, time_s: float, exposure_s: float
    ) -> tuple[tuple[ImageU8, ImageU8], Truth]:
        """Return the (H, W, 3) left and right images at an instant, and the left one's truth.

        The camera's motion during `exposure_s` blurs them. With 0, it is frozen as by a flash.
        """
        renderer = self._make_renderer(time_s)
        sides_mm = 0.0, self.calibration.baseline_mm
        if self._compute_pan_deg(time_s):
            exposure_s = PAN_EXPOSURE_S
            views = [renderer.view_coarsely(x_mm) for x_mm in sides_mm]
        else:
            views = [_render_side(renderer, x_mm) for x_mm in sides_mm]
        left, right = (self._blur(view, time_s, exposure_s) for view in views)
        images = expose(self.shot, left, right, self.calibration)
        return images, compute_truth(renderer, left)

    def subsample(self, step: int) -> SimulatedPass:
        """Return the pass as seen in every `step`th pixel, which is what a preview has."""
        shot = replace(self.shot, sensor=self.shot.sensor.subsample(step))
        return replace(self, calibration=self.calibration.subsample(step), shot=shot)

    def render_left(self, time_s: float, exposure_s: float) -> ImageU8:
        """Return the (H, W, 3) left image at an instant, from one ray per pixel."""
        view = self._make_renderer(time_s).view_coarsely(0.0, step_px=1)
        view = self._blur(view, time_s, exposure_s)
        center_px = self.calibration.cx_px, self.calibration.cy_px
        # Noise that stayed in place would look like a scene at rest.
        sensor = replace(self.shot.sensor, seed=self.shot.sensor.seed + round(1000 * time_s))
        return sensor.expose(view.radiance, view.depth_mm, center_px)

    def _make_renderer(self, time_s: float) -> Renderer:
        pose = self.compute_pose(time_s)
        return Renderer(self._pose_scene(time_s), pose, self.calibration, self._move_light(pose))

    def _pose_scene(self, time_s: float) -> Scene:
        """Return the scene in the wind, with each point where it appears when its row is read.

        A point is in the same row of both images, so one distorted scene serves for both.
        """
        scene = apply_wind(self.scene, self.wind, time_s)
        if not self.readout_s:
            return scene
        later = apply_wind(self.scene, self.wind, time_s + self.readout_s)
        pose = self.compute_pose(time_s)
        later_pose = self.compute_pose(time_s + self.readout_s)

        def distort(points_mm: F32, later_points_mm: F32) -> F32:
            seen_mm = pose.apply(points_mm)
            moved_mm = (later_pose.apply(later_points_mm) - seen_mm) @ pose.rotation
            rows_px = self.calibration.project(seen_mm)[..., 1:]
            from_middle = np.clip(rows_px / self.calibration.height_px, 0, 1) - 0.5
            return np.asarray(points_mm + from_middle * moved_mm, np.float32)

        meshes = (
            replace(mesh, vertices_mm=distort(mesh.vertices_mm, moved.vertices_mm))
            for mesh, moved in zip(scene.meshes, later.meshes, strict=True)
        )
        fruitlets = (
            replace(fruitlet, center_mm=distort(fruitlet.center_mm, moved.center_mm))
            for fruitlet, moved in zip(scene.fruitlets, later.fruitlets, strict=True)
        )
        return replace(scene, meshes=tuple(meshes), fruitlets=tuple(fruitlets))

    def _compute_pan_deg(self, time_s: float) -> float:
        arriving = max(PAN_S - time_s, 0.0)
        leaving = max(time_s - self.end_s + PAN_S, 0.0)
        return math.copysign(PAN_DEG * (max(arriving, leaving) / PAN_S) ** 2, arriving - leaving)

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
        window = np.ones((2 * BLUR_REACH_PX + 1,) * 2, np.uint8)
        nearest_mm = np.asarray(cv2.erode(np.minimum(view.depth_mm, SKY_MM), window), np.float32)
        seen_mm = self.calibration.back_project(pixels, nearest_mm)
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
