"""Preparation of raw stereo pairs: demosaicing, grayscale conversion and rectification."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from pathlib import Path

import cv2
import numpy as np
from cv2.typing import MatLike

from fieldcam.types import (
    Calibration,
    FloatMap,
    Floats,
    ImageU8,
    PixelFormat,
    RawPair,
    StereoPair,
)
from fieldcam.types.images import as_rgb, check_size
from fieldcam.vision.calibration.formats.readers import load_camera, load_rectified, load_stereo_rig
from fieldcam.vision.calibration.formats.sources import read_serials
from fieldcam.vision.calibration.rig import RigLens, StereoRig

DEMOSAIC = {
    PixelFormat.YUYV_SIDE_BY_SIDE: cv2.COLOR_YUV2RGB_YUYV,
    PixelFormat.MONO8: cv2.COLOR_GRAY2RGB,
    PixelFormat.BAYER_RG8: cv2.COLOR_BayerRGGB2RGB_EA,
    PixelFormat.BAYER_GB8: cv2.COLOR_BayerGBRG2RGB_EA,
    PixelFormat.BAYER_GR8: cv2.COLOR_BayerGRBG2RGB_EA,
    PixelFormat.BAYER_BG8: cv2.COLOR_BayerBGGR2RGB_EA,
}
Maps = tuple[FloatMap, FloatMap]
FEATURE_WIDTH_PX, FEATURES = 800, 1000
SAME_ROW_PX = 0.7
MIN_VOTES = 6
UNDISTORT_CRITERIA = (cv2.TERM_CRITERIA_COUNT | cv2.TERM_CRITERIA_EPS, 50, 0.01)
"""OpenCV's default of five iterations leaves pixels of error in a wide-angle image's corners."""


def demosaic(image: ImageU8, pixel_format: PixelFormat) -> ImageU8:
    """Convert a raw image to (H, W, 3) RGB."""
    if pixel_format not in DEMOSAIC:
        return as_rgb(image)
    return np.asarray(cv2.cvtColor(image, DEMOSAIC[pixel_format]), np.uint8)


def demosaic_pair(raw: RawPair) -> StereoPair:
    """Convert both raw images to RGB without rectifying them."""
    return StereoPair(demosaic(raw.left, raw.pixel_format), demosaic(raw.right, raw.pixel_format))


class Rectifier:
    """A rectifier for one stereo rig, with precomputed maps."""

    def __init__(self, rig: StereoRig) -> None:
        self.rig = rig
        self.left_maps = _compute_maps(rig, rig.left)
        self.right_maps = _compute_maps(rig, rig.right)

    def rectify(self, pair: StereoPair) -> StereoPair:
        """Rectify a pair. Pixels outside the raw images are black.

        Bilinear interpolation is faster, but it blurs the edges that sizing uses.
        """
        for image in (pair.left, pair.right):
            check_size((image.shape[1], image.shape[0]), self.rig.size_px)
        left, right = (pair.right, pair.left) if self.rig.is_swapped else (pair.left, pair.right)
        return replace(
            pair,
            left=np.asarray(cv2.remap(left, *self.left_maps, cv2.INTER_CUBIC), np.uint8),
            right=np.asarray(cv2.remap(right, *self.right_maps, cv2.INTER_CUBIC), np.uint8),
        )

    def is_rectified(self, pair: StereoPair) -> bool:
        """Return whether a pair's features share their rows now, but would not after `rectify`."""
        if self.rig.is_swapped or pair.size_px != self.rig.size_px:
            return False
        left_px, right_px = _match_features(as_gray(pair.left), as_gray(pair.right))
        if len(left_px) < MIN_VOTES:
            return False
        left, right = (
            cv2.undistortPoints(
                points, lens.camera_matrix, lens.distortion, R=lens.rotation, P=self.rig.projection
            )
            for points, lens in ((left_px, self.rig.left), (right_px, self.rig.right))
        )
        before, after = np.abs([(left_px - right_px)[:, 1], (left - right)[:, 0, 1]]) / SAME_ROW_PX
        harmed = np.sum((before < 1) & (after > 2))
        helped = np.sum((after < 1) & (before > 2))
        return bool(harmed >= max(MIN_VOTES, 4 * helped))


def _match_features(left: ImageU8, right: ImageU8) -> tuple[Floats, Floats]:
    """Return the (N, 2) subpixel positions of the same features in two (H, W) images."""
    scale = min(FEATURE_WIDTH_PX / left.shape[1], 1.0)
    (left_points, left_codes), (right_points, right_codes) = (
        _describe_corners(np.asarray(cv2.resize(image, None, fx=scale, fy=scale), np.uint8))
        for image in (left, right)
    )
    if min(len(left_points), len(right_points)) < MIN_VOTES:
        return np.empty((0, 2)), np.empty((0, 2))
    candidates = cv2.BFMatcher(cv2.NORM_HAMMING).knnMatch(left_codes, right_codes, 2)
    pairs = [
        (left_points[best.queryIdx].pt, right_points[best.trainIdx].pt)
        for best, second in candidates
        if best.distance < 0.75 * second.distance  # Lowe's ratio test.
    ]
    if not pairs:
        return np.empty((0, 2)), np.empty((0, 2))
    start, guess = np.array(pairs, np.float32).transpose(1, 0, 2).copy() / scale
    end, is_found, _ = cv2.calcOpticalFlowPyrLK(
        left, right, start, guess, maxLevel=0, flags=cv2.OPTFLOW_USE_INITIAL_FLOW
    )
    found = is_found.ravel() > 0
    return start[found].astype(np.float64), end[found].astype(np.float64)


def _describe_corners(gray: ImageU8) -> tuple[Sequence[cv2.KeyPoint], MatLike]:
    """Return corners from all over an image, since ORB's own crowd on the tag, and descriptors."""
    corners = cv2.goodFeaturesToTrack(gray, FEATURES, 0.001, 8)
    found = [] if corners is None else corners.reshape(-1, 2).tolist()
    return cv2.ORB.create().compute(gray, [cv2.KeyPoint(x, y, 31, 0) for x, y in found])


def _compute_maps(rig: StereoRig, lens: RigLens) -> Maps:
    """Return the source column and row maps with which `cv2.remap` rectifies one camera."""
    columns, rows = cv2.initUndistortRectifyMap(
        lens.camera_matrix,
        lens.distortion,
        lens.rotation,
        rig.projection,
        rig.size_px,
        cv2.CV_32FC1,
    )
    return np.asarray(columns, np.float32), np.asarray(rows, np.float32)


@dataclass(frozen=True, slots=True, eq=False)
class CalibratedCamera:
    """A calibration and the rectifier that produces matching pairs."""

    calibration: Calibration
    rectifier: Rectifier | None = None
    """None if the pairs are already rectified."""
    serials: tuple[str, str] | None = None
    """The serial numbers of the calibrated left and right cameras, or None if unknown."""

    @property
    def is_swapped(self) -> bool:
        """Whether the rectified left image is made from the raw right one."""
        return self.rectifier is not None and self.rectifier.rig.is_swapped

    def to_raw_px(self, points_px: Floats) -> Floats:
        """Map (N, 2) x, y positions from the rectified left image to its raw image."""
        if self.rectifier is None:
            return points_px.copy()
        rig = self.rectifier.rig
        homogeneous = np.column_stack([points_px, np.ones(len(points_px))])
        rays = homogeneous @ np.linalg.inv(rig.projection).T @ rig.left.rotation
        raw_px, _ = cv2.projectPoints(
            rays, np.zeros(3), np.zeros(3), rig.left.camera_matrix, rig.left.distortion
        )
        return np.asarray(raw_px, np.float64).reshape(-1, 2)

    def project_to_preview_px(self, points_mm: Floats) -> Floats:
        """Map (N, 3) points in the rectified left frame to the first raw image, which is live."""
        if self.rectifier is None:
            return self.calibration.project(points_mm)
        rig = self.rectifier.rig
        lens = rig.left
        if rig.is_swapped:
            lens = rig.right
            points_mm = points_mm - np.array([self.calibration.baseline_mm, 0, 0])
        raw_px, _ = cv2.projectPoints(
            points_mm @ lens.rotation, np.zeros(3), np.zeros(3), lens.camera_matrix, lens.distortion
        )
        return np.asarray(raw_px, np.float64).reshape(-1, 2)

    def from_raw_px(self, points_px: Floats) -> Floats:
        """Map (N, 2) x, y positions from the raw image to the rectified left image."""
        if self.rectifier is None:
            return points_px.copy()
        rig = self.rectifier.rig
        lens = rig.left
        rectified_px = cv2.undistortPoints(
            points_px[:, None],
            lens.camera_matrix,
            lens.distortion,
            R=lens.rotation,
            P=rig.projection,
            criteria=UNDISTORT_CRITERIA,
        )
        return np.asarray(rectified_px, np.float64).reshape(-1, 2)

    def differs_from(self, serials: tuple[str, str] | None) -> bool:
        """Return whether the (left, right) serial numbers differ from the calibrated ones.

        Swapped cameras count as different. The result is False if either pair of numbers is
        unknown.
        """
        return None not in (serials, self.serials) and serials != self.serials

    def rectify(self, pair: StereoPair) -> StereoPair:
        """Rectify a pair, unless the calibration or the images show that it is rectified already.

        The ZED SDK, for example, saves rectified frames, while the factory file is for raw ones.
        Such frames keep their sizes, which depend on the baseline but hardly on the focal length.
        """
        if self.rectifier is None:
            return pair
        if self.rectifier.is_rectified(pair):
            return replace(pair, was_rectified=True)
        return self.rectifier.rectify(pair)


def load_calibrated_camera(
    source: Calibration | Path, size_px: tuple[int, int] | None = None, is_raw: bool | None = None
) -> CalibratedCamera:
    """Load a calibrated camera, using `size_px` if the file lacks the image size.

    `is_raw` says whether the images need rectification. By default they do if the file describes
    both raw cameras.
    """
    if isinstance(source, Calibration):
        return CalibratedCamera(source)
    load = load_camera if is_raw is None else load_stereo_rig if is_raw else load_rectified
    found = load(source, size_px)
    serials = read_serials(source)
    if isinstance(found, Calibration):
        return CalibratedCamera(found, serials=serials)
    return CalibratedCamera(found.rectified, Rectifier(found), serials)


@lru_cache(maxsize=4)
def load_cached_camera(
    calibration: Calibration | Path, size_px: tuple[int, int]
) -> CalibratedCamera:
    """Load a calibrated camera from a file that never changes, caching the result."""
    return load_calibrated_camera(calibration, size_px)


def as_gray(image: ImageU8) -> ImageU8:
    """Convert an (H, W, 3) RGB image to (H, W) luminance. Grayscale is returned unchanged."""
    return image if image.ndim == 2 else np.asarray(cv2.cvtColor(image, cv2.COLOR_RGB2GRAY))
