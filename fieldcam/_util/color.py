"""Grayscale conversion for tag and board detection, sharpness and SGBM."""

import cv2
import numpy as np

from fieldcam.types import ImageU8


def as_gray(image: ImageU8) -> ImageU8:
    """Convert an (H, W, 3) RGB image to (H, W) luminance. Grayscale is returned unchanged."""
    return image if image.ndim == 2 else np.asarray(cv2.cvtColor(image, cv2.COLOR_RGB2GRAY))
