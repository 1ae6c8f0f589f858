"""Supported lens models, and conversion of Kalibr camchains to OpenCV's names.

Only OpenCV's pinhole model can be rectified.
"""

from fieldcam.calibration.formats.documents import Array, CalibrationDocument
from fieldcam.calibration.formats.lens_models import check_lens

KALIBR_CAMERAS = ("cam0", "cam1")
KALIBR_TRANSFORM = "T_cn_cnm1"
"""The transform from the first camera's frame to the second's, in meters."""


def is_kalibr(document: CalibrationDocument) -> bool:
    """Return whether a document is a Kalibr camchain."""
    first = document.entries.get(KALIBR_CAMERAS[0])
    return isinstance(first, dict) and "intrinsics" in first


def convert_kalibr(document: CalibrationDocument) -> CalibrationDocument:
    """Convert a camchain to OpenCV's M1, D1, M2, D2, R and T, or raise CalibrationError."""
    if KALIBR_CAMERAS[1] not in document.entries:
        raise document.make_error("describes only one camera.", "Calibrate both cameras together.")
    if "cam2" in document.entries:
        raise document.make_error("describes more than two cameras.", "Keep only cam0 and cam1.")
    left, right = (document.section(camera) for camera in KALIBR_CAMERAS)
    if left.size_px() != right.size_px():
        raise document.make_error("has different image sizes for its two cameras.")
    pose = right.matrix((4, 4), KALIBR_TRANSFORM)
    entries: dict[str, object] = {
        "units": "m",
        "image_size": left.entry("resolution"),
        "R": _to_strings(pose[:3, :3]),
        "T": _to_strings(pose[:3, 3]),
    }
    for number, camera in zip("12", (left, right), strict=True):
        check_lens(camera, camera.numbers("distortion_coeffs"))
        fx, fy, cx, cy = camera.matrix((4,), "intrinsics")
        entries[f"M{number}"] = [str(v) for v in (fx, 0, cx, 0, fy, cy, 0, 0, 1)]
        entries[f"D{number}"] = camera.entry("distortion_coeffs")
    entries["distortion_model"] = right.entry("distortion_model")
    return CalibrationDocument(document.path, entries)


def _to_strings(values: Array) -> list[str]:
    return [repr(float(value)) for value in values.ravel()]
