"""Calibration files of raw stereo cameras."""

from pathlib import Path

import cv2
import numpy as np

from fieldcam.types import Calibration
from fieldcam.vision.calibration.rig import make_camera_matrix


def write_rig(
    path: Path, lens: Calibration, rectified: Calibration, k1: float = 0.0, turn_deg: float = 0.0
) -> Path:
    """Write OpenCV's file for two equal lenses, which are rectified to a camera by a turn."""
    storage = cv2.FileStorage(str(path), cv2.FILE_STORAGE_WRITE)
    storage.write("image_width", lens.width_px)
    storage.write("image_height", lens.height_px)
    storage.write("units", "mm")
    camera = make_camera_matrix(rectified.focal_px, rectified.cx_px, rectified.cy_px)
    for side, offset_mm in ((1, 0.0), (2, -rectified.baseline_mm)):
        storage.write(f"M{side}", make_camera_matrix(lens.focal_px, lens.cx_px, lens.cy_px))
        storage.write(f"D{side}", np.array([[k1, k1**2, 0, 0, 0]], np.float64))
        storage.write(f"R{side}", cv2.Rodrigues(np.radians([turn_deg] * 3))[0])
        storage.write(f"P{side}", camera @ np.column_stack([np.eye(3), (offset_mm, 0, 0)]))
    storage.write("R", np.eye(3))
    storage.write("T", np.array([[-rectified.baseline_mm], [0.0], [0.0]]))
    storage.release()
    return path
