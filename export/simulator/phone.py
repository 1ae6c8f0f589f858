"""A loop around a cluster, as the video frames of a phone in daylight.

Filming starts in front of the cluster, without a steady aim. The phone's stabilization and its
rolling shutter warp each frame.
"""

import math
from dataclasses import dataclass, replace
from typing import Self

import cv2
import numpy as np
from scipy.spatial.transform import Rotation

from export.simulator.capture import (
    AIM_FRACTION,
    Stance,
    clear_tag_occluders,
    orbit,
    sample_daylight,
)
from export.simulator.passes import LOOP_S, draw_oval_deg, follow_path_deg
from export.simulator.plan import BlockPlan
from export.simulator.render import CameraPose, Renderer, SceneLight
from export.simulator.scene import Scene, build_scene
from export.simulator.wind import Oscillation, apply_wind, draw_wind, make_rotation
from fieldcam.types import Calibration, Floats, ImageU8

FRAMES_PER_S = 24
TIMES_S = [frame / FRAMES_PER_S for frame in range(round(LOOP_S * FRAMES_PER_S))]
FRAME_PX, FOCAL_PX, FOCAL_SPREAD = (1920, 1080), 1600.0, 0.2
RANGES_MM = (200.0, 300.0)
REACHING = 0.08
"""The fraction by which the range varies during a loop."""
WANDER_DEG, STABILIZED_DEG, STABILIZED_PX, READOUT_S = 1.5, 1.0, 40.0, 0.02
SHARP_MARGIN_PX = 12


@dataclass(frozen=True, slots=True, eq=False)
class PhoneLoop:
    """One cluster on one day, with the phone that circles it. Times start at 0."""

    scene: Scene
    camera: Calibration
    front: CameraPose
    light: SceneLight
    path_deg: Floats
    hand: Oscillation
    """The three angles of the aim, the range, and the stabilization's angle and shift."""
    wind: Oscillation | None
    lens_blur_px: float
    seed: int

    @classmethod
    def plan(cls, block: BlockPlan, cluster_index: int, day: int, is_windy: bool) -> Self:
        """Set up a cluster's loop. Each cluster has another phone, to cover many of them."""
        plan = block.clusters[cluster_index]
        zoom = np.random.default_rng([plan.seed, 13]).uniform(1 - FOCAL_SPREAD, 1 + FOCAL_SPREAD)
        width, height = FRAME_PX
        camera = Calibration(width, height, zoom * FOCAL_PX, (width - 1) / 2, (height - 1) / 2, 0.0)
        rng = np.random.default_rng([plan.seed, 14, day])
        scene = build_scene(plan, day)
        # The operator sees the screen, and keeps the fruit and the tag in it.
        fruit_mm = [each.center_mm for each in scene.fruitlets if each.in_target]
        aim_mm = np.mean([*fruit_mm, *[scene.tag_center_mm] * max(len(fruit_mm) // 2, 1)], axis=0)
        place_mm = np.append(rng.normal(0, 8, 2), rng.uniform(*RANGES_MM)) - aim_mm
        level = CameraPose(np.eye(3, dtype=np.float32), place_mm.astype(np.float32))
        scene_aim = np.asarray(aim_mm / AIM_FRACTION, np.float32)
        front = orbit(level, scene_aim, 0.0, Stance.draw(block, cluster_index, day))
        light = sample_daylight(SceneLight.draw(rng, 0.0), rng)
        light = replace(light, lamps_mm=light.lamps_mm[:0], lamp_strength=0.0)
        path_deg = draw_oval_deg() * (int(rng.choice((-1, 1))), 1)
        hand = Oscillation.draw(rng, 7, 0.4)
        lens_blur_px = rng.uniform(0.7, 1.3)
        wind = draw_wind(rng, scene) if is_windy else None
        scene = clear_tag_occluders(scene, front, camera)
        return cls(scene, camera, front, light, path_deg, hand, wind, lens_blur_px, plan.seed + day)

    def compute_pose(self, time_s: float) -> CameraPose:
        """Return the camera's pose, including the errors of the hand."""
        right_deg, up_deg = follow_path_deg(self.path_deg, time_s / LOOP_S)
        hand = self.hand.at(time_s)
        pivot_mm = np.array([0.0, 0.0, self._measure_range_mm()])
        circling = Rotation.from_euler("yx", (right_deg, up_deg), degrees=True).as_matrix()
        shift_mm = circling @ (self.front.translation_mm - pivot_mm)
        shift_mm += pivot_mm * (1 + REACHING * hand[3])
        aiming = make_rotation(WANDER_DEG * hand[:3])
        rotation = aiming @ circling @ self.front.rotation
        return CameraPose(rotation.astype(np.float32), (aiming @ shift_mm).astype(np.float32))

    def _measure_range_mm(self) -> float:
        fruit_mm = [each.center_mm for each in self.scene.fruitlets if each.in_target]
        return float(self.front.apply(np.array([*fruit_mm, self.scene.tag_center_mm]))[:, 2].mean())

    def compute_warp(self, time_s: float) -> Floats:
        """Return the (2, 3) affine map from the ideal image to the frame of the video."""
        hand = self.hand.at(time_s)
        center_px = self.camera.cx_px, self.camera.cy_px
        rolling = cv2.getRotationMatrix2D(center_px, STABILIZED_DEG * hand[4], 1.0)
        warp = np.array(rolling, dtype=np.float64)
        warp[:, 2] += STABILIZED_PX * hand[5:7]
        # The lower rows are read later, by when the aim has moved.
        pitch_deg, yaw_deg, _ = WANDER_DEG * (self.hand.at(time_s + READOUT_S) - hand)[:3]
        slope = np.radians((yaw_deg, -pitch_deg)) * self.camera.focal_px / self.camera.height_px
        warp[:, 1] += slope
        warp[:, 2] -= slope * self.camera.cy_px
        return warp

    def render(self, time_s: float) -> ImageU8:
        """Return the (H, W, 3) frame, before it is compressed."""
        pose = self.compute_pose(time_s)
        light = self.light.turn(pose.rotation @ self.front.rotation.T)
        renderer = Renderer(apply_wind(self.scene, self.wind, time_s), pose, self.camera, light)
        radiance = renderer.view_fruit_sharply(SHARP_MARGIN_PX)
        brightness = 0.7 * float(light.sky.mean()) + (0.5 * light.sun.strength if light.sun else 0)
        linear = cv2.GaussianBlur(radiance, (7, 7), self.lens_blur_px)
        image = cv2.convertScaleAbs(cv2.sqrt(linear), alpha=255 / math.sqrt(brightness))
        rng = np.random.default_rng([self.seed, round(FRAMES_PER_S * time_s)])
        image = cv2.subtract(image, rng.integers(0, 6, image.shape, np.uint8))
        image = cv2.addWeighted(image, 1.5, cv2.GaussianBlur(image, (7, 7), 1.5), -0.5, 0)
        warped = cv2.warpAffine(
            image, self.compute_warp(time_s), FRAME_PX, borderMode=cv2.BORDER_REFLECT
        )
        return np.asarray(warped, np.uint8)

    def locate_fruitlets_px(self, time_s: float) -> Floats:
        """Return the (N, 3) x, y and width in a frame of each of the scene's fruitlets."""
        fruitlets = apply_wind(self.scene, self.wind, time_s).fruitlets
        centers_mm = self.compute_pose(time_s).apply(np.array([e.center_mm for e in fruitlets]))
        warp = self.compute_warp(time_s)
        centers_px = self.camera.project(centers_mm) @ warp[:, :2].T + warp[:, 2]
        diameters_mm = np.array([each.diameter_mm for each in fruitlets])
        return np.column_stack([centers_px, diameters_mm * self.camera.focal_px / centers_mm[:, 2]])
