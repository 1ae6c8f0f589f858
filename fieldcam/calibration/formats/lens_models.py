"""Which lenses can be rectified: those of OpenCV's pinhole model, by the names they go by."""

from collections.abc import Sequence

import numpy as np

from fieldcam.calibration.formats.documents import Array, CalibrationDocument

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


def read_lens(
    document: CalibrationDocument, matrices: Sequence[str], coefficients: Sequence[str]
) -> tuple[Array, Array]:
    """Read a (3, 3) camera matrix in pixels and (N,) distortion in OpenCV's order.

    Each is read from the first of its names that exists.

    Raises:
        CalibrationError: If they do not describe a pinhole lens.
    """
    distortion = document.numbers(*coefficients)
    check_lens(document, distortion)
    matrix, name = document.matrix((3, 3), *matrices), matrices[0]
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
        if isinstance(entry, str) and _normalize_model_name(entry) in UNSUPPORTED_MODELS:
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
    """Normalize a model name to lowercase with underscores."""
    return "_".join(model.lower().replace("-", " ").split())
