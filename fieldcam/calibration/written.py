"""A solved camera as the files that fieldcam, ROS and OpenCV read.

`left.yml` and `right.yml` are ROS CameraInfo, `intrinsics.yml` and `extrinsics.yml`
what OpenCV's stereo sample writes, and `calibration.yml` holds the latter two in one,
as it lies beside captures. Lengths are in metres, as in all of these by custom.
"""

import json
from collections.abc import Mapping

import cv2
import numpy as np
import yaml

from fieldcam.calibration.formats.documents import (
    CALIBRATION_NAMES,
    MM_PER_UNIT,
    SERIALS,
    Array,
)
from fieldcam.calibration.rig import RigLens, StereoRig
from fieldcam.calibration.solving import RawStereo

_MM_PER_METER = MM_PER_UNIT["m"]


def format_calibration_files(
    camera: RawStereo, rig: StereoRig, serials: tuple[str, str] | None = None
) -> dict[str, bytes]:
    """Return the contents of the calibration files, by file name.

    Args:
        camera: The solved stereo camera.
        rig: Its rectification.
        serials: The left and right serial numbers, if they are known.
    """
    baseline_m = rig.rectified.baseline_mm / _MM_PER_METER
    intrinsics = {
        "M1": camera.left.camera_matrix,
        "D1": camera.left.distortion[None],
        "M2": camera.right.camera_matrix,
        "D2": camera.right.distortion[None],
    }
    extrinsics = {
        "R": camera.rotation,
        "T": camera.translation_mm[:, None] / _MM_PER_METER,
        "R1": rig.left.rotation,
        "R2": rig.right.rotation,
        "P1": _projection(rig, 0.0),
        "P2": _projection(rig, baseline_m),
    }
    return {
        "left.yml": _format_camera_info(rig, rig.left, 0.0),
        "right.yml": _format_camera_info(rig, rig.right, baseline_m),
        "intrinsics.yml": _format_opencv_yaml(rig.size_px, intrinsics),
        "extrinsics.yml": _format_opencv_yaml(rig.size_px, extrinsics),
        CALIBRATION_NAMES[0]: _format_opencv_yaml(
            rig.size_px, {**intrinsics, **extrinsics}, serials
        ),
    }


def _projection(rig: StereoRig, baseline_m: float) -> Array:
    """Return the (3, 4) projection matrix of a camera `baseline_m` to the right."""
    offset = np.array([-rig.rectified.focal_px * baseline_m, 0.0, 0.0])
    return np.column_stack((rig.projection, offset))


def _format_camera_info(rig: StereoRig, lens: RigLens, baseline_m: float) -> bytes:
    """Format a CameraInfo as `rostopic echo` does, with row-major matrices."""
    width, height = rig.size_px
    entries = {
        "height": height,
        "width": width,
        "distortion_model": "plumb_bob",
        "D": lens.distortion.tolist(),
        "K": lens.camera_matrix.ravel().tolist(),
        "R": lens.rotation.ravel().tolist(),
        "P": _projection(rig, baseline_m).ravel().tolist(),
    }
    text: str = yaml.safe_dump(entries, sort_keys=False, default_flow_style=None, width=1000)
    return text.encode("ascii")


def _format_opencv_yaml(
    size_px: tuple[int, int],
    matrices: Mapping[str, Array],
    serials: tuple[str, str] | None = None,
) -> bytes:
    storage = cv2.FileStorage(".yml", cv2.FILE_STORAGE_WRITE | cv2.FILE_STORAGE_MEMORY)
    storage.write("image_width", size_px[0])
    storage.write("image_height", size_px[1])
    for name, matrix in matrices.items():
        storage.write(name, np.ascontiguousarray(matrix))
    # OpenCV escapes apostrophes in a way that is invalid YAML.
    named = "".join(f"{k}: {json.dumps(v)}\n" for k, v in zip(SERIALS, serials or (), strict=False))
    return (storage.releaseAndGetString() + named).encode("ascii")
