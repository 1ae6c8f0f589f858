"""What a tag of the family tag36h11 looks like."""

import cv2
import numpy as np

from fieldcam.values import ImageU8

CELLS = 8
"""The number of cells along the black square's side, including the border."""


def render_tag_cells(tag_id: int) -> ImageU8:
    """Return an upright tag's (8, 8) pattern, with 0 for black and 255 for white."""
    family = cv2.aruco.getPredefinedDictionary(cv2.aruco.DICT_APRILTAG_36h11)
    # OpenCV draws the family upside down.
    return np.rot90(np.asarray(cv2.aruco.generateImageMarker(family, tag_id, CELLS), np.uint8), 2)
