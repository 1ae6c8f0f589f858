"""Rendered stereo pairs of matte balls in front of a mottled surface, by exact ray casting."""

import cv2
import numpy as np

from fieldcam.types import Calibration, ImageU8, StereoPair

GREEN = (120, 160, 70)
LIGHT = np.array([-0.3, -0.5, -0.81])


def render_balls(
    camera: Calibration,
    diameter_mm: float,
    range_mm: float,
    seed: int,
    count: int = 4,
    color: tuple[int, int, int] = GREEN,
) -> StereoPair:
    """Render `count` balls in a ring, resting on a surface that is `range_mm` away."""
    rng, radius = np.random.default_rng(seed), diameter_mm / 2
    angles = rng.uniform(0, 6) + np.arange(count) * 2 * np.pi / count
    ring_mm, depth_mm = 15 + 0.8 * diameter_mm, np.full(count, range_mm - radius)
    centers = np.stack([ring_mm * np.cos(angles) + 25, ring_mm * np.sin(angles), depth_mm], axis=1)
    shift = camera.disparity_px(range_mm)
    shape = camera.height_px, camera.width_px + round(shift) + 2
    coarse = rng.normal(60, 14, (shape[0] // 6, shape[1] // 6)).astype(np.float32)
    surface = cv2.resize(coarse, shape[::-1], interpolation=cv2.INTER_CUBIC)

    def render(x_mm: float, shift_px: float) -> ImageU8:
        moved = cv2.warpAffine(surface, np.array([[1, 0, -shift_px], [0, 1, 0]]), camera.size_px)
        image = moved[..., None] * np.array([1.0, 0.9, 0.75], np.float32)
        for center in centers - (x_mm, 0, 0):
            x, y = camera.project(center).round().astype(int)
            reach = round(1.4 * radius * camera.px_per_mm(center[2]))
            window = np.s_[max(y - reach, 0) : y + reach, max(x - reach, 0) : x + reach]
            rows, columns = np.mgrid[window]
            rays = camera.back_project(np.stack([columns, rows], axis=2), np.ones(rows.shape))
            rays /= np.linalg.norm(rays, axis=2, keepdims=True)
            along = rays @ center
            miss_mm = np.sqrt(np.maximum(center @ center - along**2, 0))
            hit = rays * (along - np.sqrt(np.maximum(radius**2 - miss_mm**2, 0)))[..., None]
            shade = (0.3 + 0.8 * np.clip((hit - center) / radius @ LIGHT, 0, 1)) ** 0.6
            covered = np.clip((radius - miss_mm) * camera.px_per_mm(center[2]) + 0.5, 0, 1)
            image[window] += covered[..., None] * (shade[..., None] * color - image[window])
        noisy = cv2.GaussianBlur(image, (0, 0), 0.7) + rng.normal(0, 1.5, (*moved.shape, 1))
        return np.asarray(noisy.round().clip(0, 255), np.uint8)

    return StereoPair(render(0.0, 0.0), render(camera.baseline_mm, shift))
