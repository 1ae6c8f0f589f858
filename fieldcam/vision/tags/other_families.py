"""Names the family of a tag that is no tag36h11, for a picture in which none was read."""

from functools import lru_cache

import cv2
import numpy as np

from fieldcam.calibration.aruco_families import count_markers
from fieldcam.images.grey import as_gray
from fieldcam.values import ImageU8
from fieldcam.vision.tags.detection import (
    LOWEST_DECISION_MARGIN,
    MIN_IMAGE_SIDE_PX,
    SharedDetector,
)

OTHER_APRILTAG_FAMILIES = ("tag25h9", "tagStandard41h12", "tagCircle21h7")
"""These gave no false positives in 50 orchard photos. tag16h5 is omitted because leaves trigger it.
"""
IGNORED_FAMILIES = ("tag36h11", "tag16h5", "ArUco 4x4")
"""The supported family, and those with so few cells that leaves trigger them."""
ARUCO_SCALE = 0.5
"""The scale for ArUco detection. A tag in range is still 40 px wide, and detection is 4x faster."""
MIN_ARUCO_SIDE_PX = 25
"""The minimum side in the downscaled image. Smaller detections are usually false."""


def detect_other_family(image: ImageU8) -> str:
    """Identify an unsupported tag in an (H, W, 3) or (H, W) image.

    Returns:
        The family, such as `tag25h9` or `ArUco 6x6`, or an empty string if there is none.
    """
    if min(image.shape[:2]) < MIN_IMAGE_SIDE_PX:
        return ""
    whole = np.ascontiguousarray(as_gray(image))
    clear = [
        detection.tag_family.decode()
        for detection in _other_family_detector().detect(whole)
        if detection.decision_margin >= LOWEST_DECISION_MARGIN
    ]
    return clear[0] if clear else _detect_aruco_family(whole)


def _detect_aruco_family(gray: ImageU8) -> str:
    small = cv2.resize(gray, None, fx=ARUCO_SCALE, fy=ARUCO_SCALE, interpolation=cv2.INTER_AREA)
    counts = count_markers(np.asarray(small, np.uint8), MIN_ARUCO_SIDE_PX)
    seen = {name: count for name, count in counts.items() if count and name not in IGNORED_FAMILIES}
    return max(seen, key=lambda name: seen[name], default="")


@lru_cache(maxsize=1)
def _other_family_detector() -> SharedDetector:
    return SharedDetector(" ".join(OTHER_APRILTAG_FAMILIES))
