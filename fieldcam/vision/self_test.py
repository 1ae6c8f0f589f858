"""Self-tests without a camera: a synthetic stereo pair and a trial run of a network."""

import cv2
import numpy as np
import numpy.typing as npt

from fieldcam.images.pixels import as_rgb
from fieldcam.values import TAG_SIZE_MM, Calibration, StereoPair

TAG_ID = 17
RANGE_MM = 440.0
CAMERA = Calibration(1440, 1080, 1716.0, 720.0, 540.0, 60.0)
_MARGIN_FRACTION = 0.25
"""The width of the tag's white margin, as a fraction of its side."""


def make_synthetic_pair() -> StereoPair:
    """Render a stereo pair of a tag in front of a noisy wall, both at `RANGE_MM`."""
    shift = round(CAMERA.disparity_px(RANGE_MM))
    width, height = CAMERA.width_px, CAMERA.height_px
    rng = np.random.default_rng(0)
    noise = rng.normal(110, 60, (height // 4, (width + shift) // 4))
    wall = cv2.resize(noise, (width + shift, height), interpolation=cv2.INTER_CUBIC)
    scene = np.clip(wall, 0, 255).astype(np.uint8)
    card = _draw_card(round(CAMERA.px_per_mm(RANGE_MM) * TAG_SIZE_MM))
    x, y = width // 2, height // 2
    scene[y : y + len(card), x : x + len(card)] = card
    rgb = as_rgb(scene)
    # The right camera sees the same scene shifted to the left.
    return StereoPair(rgb[:, :width].copy(), rgb[:, shift:].copy())


def _draw_card(side_px: int) -> npt.NDArray[np.uint8]:
    family = cv2.aruco.getPredefinedDictionary(cv2.aruco.DICT_APRILTAG_36h11)
    tag = cv2.aruco.generateImageMarker(family, TAG_ID, side_px)
    margin = round(_MARGIN_FRACTION * side_px)
    return np.pad(np.asarray(tag, np.uint8), margin, constant_values=235)
