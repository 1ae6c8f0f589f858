"""Supported lens models, and conversion of Kalibr camchains to OpenCV's names.

Only OpenCV's pinhole model can be rectified.
"""

from collections.abc import Sequence

import numpy as np

from fieldcam.vision.calibration.formats.document import Array, CalibrationDocument

MODEL_KEYS = ("camera_model", "distortion_model", "distortion_type", "lens_model", "model_type")
FISHEYE_FLAG_KEYS = ("fisheye", "fisheye_model", "is_fisheye")
PINHOLE = frozenset(
    {
        "pinhole",
        "perspective",
        "plumb_bob",
        "rational_polynomial",
        "radtan",
        "brown_conrady",
        "thin_prism",
        "none",
    }
)
FISHEYE = frozenset({"fisheye", "equidistant", "equi", "kannala_brandt", "kb4", "opencv_fisheye"})
UNSUPPORTED_MODELS = FISHEYE | {
    "omni", "omnidirectional", "omnidir", "mei", "ucm", "eucm", "ds", "double_sphere", "fov",
    "ftheta", "f_theta", "stereographic", "equisolid", "ocam", "scaramuzza", "spherical",
    "equirectangular", "panoramic",
}  # fmt: skip
"""Unsupported models, which are recognized under any key."""
NOT_SET = ("", "0", "0.0", "false", "no")
AMBIGUOUS_LENGTH = 4
"""The coefficient count that both the pinhole model and OpenCV's fisheye model use."""
DISTORTION_LENGTHS = (0, 4, 5, 8, 12, 14)
"""The coefficient counts of the pinhole models."""
UNSUPPORTED_LENS_HINT = (
    "Rectify the images with the program that made the calibration, and use the rectified"
    " right camera's CameraInfo."
)
KALIBR_CAMERAS = ("cam0", "cam1")
KALIBR_TRANSFORM = "T_cn_cnm1"
"""The transform from the first camera's frame to the second's, in meters."""


def read_lens(
    document: CalibrationDocument, matrices: Sequence[str], coefficients: Sequence[str]
) -> tuple[Array, Array]:
    """Read a (3, 3) camera matrix in pixels and (N,) distortion in OpenCV's order.

    `matrices` and `coefficients` list the possible key names of each. The first that exists is
    used.

    Raises:
        CalibrationError: If they do not describe a pinhole lens.
    """
    distortion = document.numbers(*coefficients)
    check_lens(document, distortion)
    matrix = document.matrix((3, 3), *matrices)
    name = matrices[0]
    if matrix[0, 0] <= 0 or matrix[1, 1] <= 0:
        raise document.make_error(f"has a focal length that is not positive in {name}.")
    if not np.allclose(matrix[2], (0.0, 0.0, 1.0)):
        raise document.make_error(f"has an entry {name} that is not a camera matrix.")
    if distortion.size not in DISTORTION_LENGTHS:
        raise document.make_error(
            f"has {distortion.size} distortion coefficients instead of 4, 5, 8, 12 or 14."
        )
    return matrix, distortion


def check_lens(document: CalibrationDocument, distortion: Array) -> None:
    """Reject (N,) distortion coefficients whose model is unsupported or ambiguous."""
    model_keys = [name for name in MODEL_KEYS if document.text(name)]
    for name in model_keys:
        model = _normalize_model_name(document.text(name))
        if model in FISHEYE:
            raise document.make_error(
                f"describes a fisheye lens ({name}: {document.text(name)}), which fieldcam"
                " cannot rectify.",
                UNSUPPORTED_LENS_HINT,
            )
        if model not in PINHOLE:
            raise document.make_error(
                f"describes an unknown lens model ({name}: {document.text(name)[:40]}).",
                UNSUPPORTED_LENS_HINT,
            )
    for name in FISHEYE_FLAG_KEYS:
        if document.text(name).lower() not in NOT_SET:
            raise document.make_error(
                f"describes a fisheye lens ({name}), which fieldcam cannot rectify.",
                UNSUPPORTED_LENS_HINT,
            )
    for name, entry in document.entries.items():
        may_be_model = isinstance(entry, str) and "serial" not in name
        if may_be_model and _normalize_model_name(str(entry)) in UNSUPPORTED_MODELS:
            raise document.make_error(
                f"describes a lens that is not a pinhole model ({name}: {entry}).",
                UNSUPPORTED_LENS_HINT,
            )
    if not model_keys and distortion.size == AMBIGUOUS_LENGTH and distortion.any():
        raise document.make_error(
            "has four distortion coefficients but no model name, so it could be a pinhole"
            " or a fisheye lens.",
            "If the lens is not a fisheye, add the line `distortion_model: plumb_bob`.",
        )


def _normalize_model_name(model: str) -> str:
    return "_".join(model.lower().replace("-", " ").split())


def is_kalibr(document: CalibrationDocument) -> bool:
    """Return whether a document is a camera chain file from the Kalibr calibration tool."""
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
        "R": to_strings(pose[:3, :3]),
        "T": to_strings(pose[:3, 3]),
    }
    for number, camera in zip("12", (left, right), strict=True):
        check_lens(camera, camera.numbers("distortion_coeffs"))
        fx, fy, cx, cy = camera.matrix((4,), "intrinsics")
        entries[f"M{number}"] = [str(v) for v in (fx, 0, cx, 0, fy, cy, 0, 0, 1)]
        entries[f"D{number}"] = camera.entry("distortion_coeffs")
    entries["distortion_model"] = right.entry("distortion_model")
    return CalibrationDocument(document.path, entries)


def to_strings(values: Array) -> list[str]:
    """Flatten an array to number strings, the form in which parsed YAML holds numbers."""
    return [repr(float(value)) for value in values.ravel()]
