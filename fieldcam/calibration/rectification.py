"""Demosaicing and rectification of raw stereo pairs."""

from dataclasses import replace

import cv2
import numpy as np

from fieldcam.calibration.rig import RigLens, StereoRig
from fieldcam.images.pixels import check_size
from fieldcam.values import FloatMap, ImageU8, PixelFormat, RawPair, StereoPair

DEMOSAIC = {
    PixelFormat.MONO8: cv2.COLOR_GRAY2RGB,
    PixelFormat.BAYER_RG8: cv2.COLOR_BayerRGGB2RGB_EA,
    PixelFormat.BAYER_GB8: cv2.COLOR_BayerGBRG2RGB_EA,
    PixelFormat.BAYER_GR8: cv2.COLOR_BayerGRBG2RGB_EA,
    PixelFormat.BAYER_BG8: cv2.COLOR_BayerBGGR2RGB_EA,
}

Maps = tuple[FloatMap, FloatMap]


def demosaic(image: ImageU8, pixel_format: PixelFormat) -> ImageU8:
    """Convert a raw image to (H, W, 3) RGB."""
    if pixel_format is PixelFormat.RGB8:
        return image
    return np.asarray(cv2.cvtColor(image, DEMOSAIC[pixel_format]), np.uint8)


def demosaic_pair(raw: RawPair) -> StereoPair:
    """Convert both raw images to RGB without rectifying them."""
    return StereoPair(demosaic(raw.left, raw.pixel_format), demosaic(raw.right, raw.pixel_format))


class Rectifier:
    """A rectifier for one stereo rig, with precomputed maps."""

    def __init__(self, rig: StereoRig) -> None:
        self.rig = rig
        self._left = _compute_maps(rig, rig.left)
        self._right = _compute_maps(rig, rig.right)

    def rectify(self, pair: StereoPair) -> StereoPair:
        """Rectify a pair. Pixels outside the raw images are black."""
        for image in (pair.left, pair.right):
            check_size((image.shape[1], image.shape[0]), self.rig.size_px)
        return replace(
            pair, left=_remap(pair.left, self._left), right=_remap(pair.right, self._right)
        )


def _compute_maps(rig: StereoRig, lens: RigLens) -> Maps:
    columns, rows = cv2.initUndistortRectifyMap(
        lens.camera_matrix,
        lens.distortion,
        lens.rotation,
        rig.projection,
        rig.size_px,
        cv2.CV_32FC1,
    )
    return np.asarray(columns, np.float32), np.asarray(rows, np.float32)


def _remap(image: ImageU8, maps: Maps) -> ImageU8:
    # Use bicubic interpolation, because bilinear blurs the edges used for sizing.
    return np.asarray(cv2.remap(image, *maps, cv2.INTER_CUBIC), np.uint8)
