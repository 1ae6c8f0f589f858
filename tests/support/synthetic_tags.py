"""Synthetic AprilTag images with exactly known corners."""

import cv2
import numpy as np
import numpy.typing as npt

from fieldcam.types import ImageU8

Array = npt.NDArray[np.float64]

SUPERSAMPLING = 8
WHITE_CELLS = 2
"""Width of the white paper around the tag's 8x8 cells."""

IMAGE_CORNERS = np.array([(-1, 1), (1, 1), (1, -1), (-1, -1)], dtype=np.float64)
"""Lower left, lower right, upper right, upper left of an upright tag, y down."""


def tag_cells(tag_id: int) -> ImageU8:
    """Return an upright tag with its white border as (12, 12) values of 0 or 255."""
    dictionary = cv2.aruco.getPredefinedDictionary(cv2.aruco.DICT_APRILTAG_36h11)
    # OpenCV draws the family upside down.
    cells = cv2.rotate(cv2.aruco.generateImageMarker(dictionary, tag_id, 8), cv2.ROTATE_180)
    return np.pad(np.asarray(cells, np.uint8), WHITE_CELLS, constant_values=255)


def draw_card(tag_id: int) -> ImageU8:
    """Draw a sharp tag with 20 pixels per cell on plain white, as a program would."""
    cells = np.kron(tag_cells(tag_id), np.ones((20, 20), np.uint8))
    return np.pad(cells, 200, constant_values=255).astype(np.uint8)


def draw_tag(
    corners_px: Array,
    size_px: tuple[int, int],
    tag_id: int = 17,
    *,
    dark: float = 25.0,
    light: float = 215.0,
    blur_px: float = 0.7,
    noise: float = 2.0,
) -> ImageU8:
    """Draw a grayscale image of one tag whose black square has the given (4, 2) corners.

    The corners are ordered like IMAGE_CORNERS, with pixel centers at integer coordinates.
    """
    width, height = size_px
    to_tag = cv2.getPerspectiveTransform(
        corners_px.astype(np.float32), IMAGE_CORNERS.astype(np.float32)
    )
    step, origin = 1 / SUPERSAMPLING, 0.5 / SUPERSAMPLING - 0.5
    from_samples = np.array([[step, 0, origin], [0, step, origin], [0, 0, 1]])
    center = 4 + WHITE_CELLS - 0.5
    to_cells = np.array([[4, 0, center], [0, 4, center], [0, 0, 1]])
    fine = cv2.warpPerspective(
        tag_cells(tag_id).astype(np.float32),
        to_cells @ to_tag @ from_samples,
        (width * SUPERSAMPLING, height * SUPERSAMPLING),
        flags=cv2.INTER_NEAREST | cv2.WARP_INVERSE_MAP,
        borderValue=(128.0,),
    )
    sharp = cv2.resize(fine, size_px, interpolation=cv2.INTER_AREA) / 255
    image = cv2.GaussianBlur(dark + (light - dark) * sharp, (0, 0), blur_px)
    image = image + np.random.default_rng(tag_id).normal(0, noise, image.shape)
    return np.asarray(np.clip(np.rint(image), 0, 255), np.uint8)
