"""AprilTag (tag36h11) detection, subpixel corner refinement and pose estimation.

The library's edge refinement is disabled because it lost 3 of 47 tags in photographs. Without it,
the detector fits lines to whole-pixel edges, so each side of an upright tag can be off by half a
pixel, or up to 1% of its range. This module therefore refines the corners of tags that are as large
as those in the working range.
"""

import threading
from collections.abc import Iterable
from functools import lru_cache

import cv2
import numpy as np
from pupil_apriltags import Detection, Detector

from fieldcam.images.grey import as_gray
from fieldcam.values import TAG_SIZE_MM, Calibration, Floats, ImageU8, TagPose
from fieldcam.vision.tags.corners import is_refinable, refine_corners

FAMILY = "tag36h11"
HALF_PIXEL = 0.5
"""The library puts the first pixel's center at (0.5, 0.5), and fieldcam at (0, 0)."""

LOWEST_DECISION_MARGIN = 4.0
"""In gray levels. Real tags exceed it down to a contrast of 10 gray levels."""

MIN_IMAGE_SIDE_PX = 10
"""A tag is ten cells wide. The library's C code crashes on images of one or two pixels."""


class _SafeDetector(Detector):
    """A detector that frees its C resources in a safe order.

    The library frees the tag family first, although destroying the detector still reads it.
    """

    def __del__(self) -> None:
        if self.tag_detector_ptr is None:
            return
        self.libc.apriltag_detector_destroy.restype = None
        self.libc.apriltag_detector_destroy(self.tag_detector_ptr)
        self.tag_detector_ptr = None
        while self.tag_families:
            name, family = self.tag_families.popitem()
            destroy = getattr(self.libc, f"{name}_destroy")
            destroy.restype = None
            destroy(family)


class SharedDetector:
    """A thread-safe detector. The C code processes one image at a time."""

    def __init__(self, families: str, decimation: float = 1.0) -> None:
        """Create a detector for space-separated `families` that searches at 1 / `decimation`.

        Decoding and corner positions use the full-resolution image.
        """
        self._lock = threading.Lock()
        # The library occasionally crashes with more threads, because its worker pool starts before
        # its mutexes are initialized (AprilRobotics/apriltag issue 339).
        self._detector = _SafeDetector(
            families=families, nthreads=1, quad_decimate=decimation, refine_edges=0
        )

    def detect(self, gray: ImageU8) -> list[Detection]:
        """Return all candidates in an (H, W) image, with the library's (4, 2) corners."""
        with self._lock:
            return self._detector.detect(gray)


@lru_cache
def _shared_detector(decimation: float) -> SharedDetector:
    return SharedDetector(FAMILY, decimation)


def _detect_multiscale(gray: ImageU8) -> list[Detection]:
    """Detect at half resolution, which is five times faster, unless a tag is too small."""
    for decimation in (2.0, 1.0):
        found = [
            detection
            for detection in _shared_detector(decimation).detect(gray)
            if detection.decision_margin >= LOWEST_DECISION_MARGIN
        ]
        if found and all(is_refinable(detection.corners) for detection in found):
            break
    return found


def detect_tags(
    image: ImageU8,
    calibration: Calibration | None = None,
    tag_size_mm: float = TAG_SIZE_MM,
) -> tuple[TagPose, ...]:
    """Detect all tags in an (H, W, 3) or (H, W) image, including duplicates.

    Without a calibration, the tags have no pose.
    """
    if min(image.shape[:2]) < MIN_IMAGE_SIDE_PX:
        return ()
    gray = np.ascontiguousarray(as_gray(image))
    return tuple(
        _make_tag_pose(detection, gray, calibration, tag_size_mm)
        for detection in _detect_multiscale(gray)
    )


def choose_tag(
    tags: Iterable[TagPose], expected_id: int | None, size_px: tuple[int, int]
) -> TagPose | None:
    """Return the expected tag, or else the one nearest the image center.

    `size_px` is the image's width and height.
    """
    center = np.array([(side - 1) / 2 for side in size_px])

    def rank(tag: TagPose) -> tuple[bool, float]:
        distance_px = np.linalg.norm(np.array(tag.center_px) - center)
        return tag.id != expected_id, float(distance_px)

    return min(tags, key=rank, default=None)


def _make_tag_pose(
    detection: Detection, gray: ImageU8, calibration: Calibration | None, tag_size_mm: float
) -> TagPose:
    corners = refine_corners(gray, detection.corners - HALF_PIXEL)
    center = _intersect_diagonals(corners)
    pose = None if calibration is None else _solve_pose(corners, calibration, tag_size_mm)
    translation, rotation = pose or (None, None)
    return TagPose(
        id=int(detection.tag_id),
        center_px=(float(center[0]), float(center[1])),
        corners_px=tuple((float(x), float(y)) for x, y in corners),
        translation_mm=translation,
        rotation=rotation,
        decision_margin=float(detection.decision_margin),
    )


def _intersect_diagonals(corners: Floats) -> Floats:
    """Return the (2,) intersection of the diagonals, which is the tag's projected center."""
    first, second = corners[2] - corners[0], corners[3] - corners[1]
    fraction = np.linalg.solve(np.column_stack((first, -second)), corners[1] - corners[0])[0]
    return np.asarray(corners[0] + fraction * first)


Pose = tuple[tuple[float, float, float], tuple[tuple[float, float, float], ...]]


def _solve_pose(corners: Floats, calibration: Calibration, tag_size_mm: float) -> Pose | None:
    """Return the translation in mm and the rotation of the better of a square's two poses.

    The tag frame is x right, y down and z away from the viewer. It matches the camera frame for an
    upright tag seen head-on.
    """
    half = tag_size_mm / 2
    square_mm = np.array([(-half, half, 0), (half, half, 0), (half, -half, 0), (-half, -half, 0)])
    focal = calibration.focal_px
    camera_matrix = np.array(
        [(focal, 0, calibration.cx_px), (0, focal, calibration.cy_px), (0, 0, 1)]
    )
    count, rotations, translations, _errors = cv2.solvePnPGeneric(
        square_mm, corners, camera_matrix, None, flags=cv2.SOLVEPNP_IPPE_SQUARE
    )
    if not count:
        return None
    x, y, z = (float(value) for value in np.ravel(translations[0]))
    rotation = np.asarray(cv2.Rodrigues(rotations[0])[0], np.float64)
    if not (np.isfinite([x, y, z]).all() and np.isfinite(rotation).all() and z > 0):
        return None
    rows = tuple((float(row[0]), float(row[1]), float(row[2])) for row in rotation)
    return (x, y, z), rows
