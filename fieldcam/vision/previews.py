"""The analysis of a live preview: its tags, and how the camera has moved since the last one.

A camera that circles a cluster keeps it in place while the leaves in front and behind slide past
each other. That parallax tells a swing from a tremor or a pan, which move the whole image alike.
"""

import cv2
import numpy as np

from fieldcam.types import Calibration, Floats, ImageU8
from fieldcam.types.aiming import ImageMotion, PreviewResult
from fieldcam.vision.tags import SHADOW_CURVES, detect_tags

FLOW_WIDTH_PX = 360
MAX_CORNERS, MIN_CORNERS = 200, 12
MAX_ROUND_TRIP_PX = 1.0
"""A corner that is tracked forward and back must return to within this distance."""
MIN_TRACKED_FRACTION = 0.25
"""If fewer corners are found again, the camera has turned too fast to follow."""
CENTER_CORNERS = 15
"""This many corners nearest to the image center stand for the cluster."""


def analyze_preview(
    before: ImageU8 | None, gray: ImageU8, step: int, camera: Calibration | None, tag_size_mm: float
) -> PreviewResult:
    """Find the tags in a preview, and its motion since the one `before`.

    The tags are not corrected for lens distortion, which is close enough for aiming.

    Args:
        before: The previous (h, w) preview, or None if there is none.
        gray: The (h, w) preview.
        step: The factor by which previews are smaller than the camera's images.
        camera: The calibration of the full image. Without it, the tags have no pose.
        tag_size_mm: The side of a tag's black square.
    """
    tags = detect_tags(gray, camera and camera.subsample(step), tag_size_mm)
    if before is None or before.shape != gray.shape:
        return PreviewResult(tags, camera)
    return PreviewResult(tags, camera, estimate_motion(before, gray))


def estimate_motion(before: ImageU8, after: ImageU8) -> ImageMotion | None:
    """Estimate the motion between two (h, w) images, or return None if they do not overlap.

    Corners are tracked by Lucas and Kanade's method. The parallax is what remains of their flow
    after a homography, which explains any rotation of the camera.
    """
    first, second = _shrink(before), _shrink(after)
    found = cv2.goodFeaturesToTrack(first, MAX_CORNERS, 0.005, 7)
    if found is None or len(found) < MIN_CORNERS:
        return None
    corners = np.asarray(found, np.float32)
    ahead = _track(first, second, corners)
    is_tracked = np.linalg.norm(_track(second, first, ahead) - corners, axis=-1) < MAX_ROUND_TRIP_PX
    start, end = corners[is_tracked], ahead[is_tracked]
    if len(start) < max(MIN_CORNERS, MIN_TRACKED_FRACTION * len(corners)):
        return None
    if (homography := cv2.findHomography(start, end)[0]) is None:
        return None
    turned = cv2.perspectiveTransform(start[None], homography)[0]
    from_center_px = np.linalg.norm(start - np.array(first.shape[::-1]) / 2, axis=1)
    central = np.argsort(from_center_px)[:CENTER_CORNERS]
    x, y = (np.median((end - start)[central], axis=0) / FLOW_WIDTH_PX).tolist()
    parallax = float(np.median(np.linalg.norm(end - turned, axis=1))) / FLOW_WIDTH_PX
    return ImageMotion((x, y), parallax)


def _shrink(gray: ImageU8) -> ImageU8:
    """Reduce an image to the width of the flow, and lift its shadows so that dark leaves count."""
    height = max(round(len(gray) * FLOW_WIDTH_PX / gray.shape[1]), 1)
    small = cv2.resize(gray, (FLOW_WIDTH_PX, height), interpolation=cv2.INTER_AREA)
    return np.asarray(cv2.LUT(small, SHADOW_CURVES[0]), np.uint8)


def _track(first: ImageU8, second: ImageU8, corners: Floats) -> Floats:
    """Return where (N, 1, 2) corners of one image are in another, with NaN for the lost ones."""
    found, is_found, _ = cv2.calcOpticalFlowPyrLK(
        first, second, np.nan_to_num(corners), corners.copy(), winSize=(15, 15), maxLevel=3
    )
    return np.where(is_found[..., None], found, np.float32(np.nan))
