"""A rectified camera as the file that describes it beside captures; loads no library for it."""

import json

from fieldcam.values import Calibration


def format_rectified_calibration(camera: Calibration) -> bytes:
    """Serialize a rectified camera as the right camera's ROS CameraInfo.

    P holds the focal length, the principal point and -f b. The output is JSON, which is also valid
    YAML and needs no library. Values round-trip except for the baseline's last digit.
    """
    focal, cx, cy = (float(each) for each in (camera.focal_px, camera.cx_px, camera.cy_px))
    shift = -focal * float(camera.baseline_mm) / 1000
    document = {
        "height": int(camera.height_px),
        "width": int(camera.width_px),
        "distortion_model": "plumb_bob",
        "D": [0.0] * 5,
        "K": [focal, 0.0, cx, 0.0, focal, cy, 0.0, 0.0, 1.0],
        "R": [1.0, 0.0, 0.0, 0.0, 1.0, 0.0, 0.0, 0.0, 1.0],
        "P": [focal, 0.0, cx, shift, 0.0, focal, cy, 0.0, 0.0, 0.0, 1.0, 0.0],
    }
    return json.dumps(document).encode() + b"\n"
