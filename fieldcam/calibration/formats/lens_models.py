"""Which lenses can be rectified: those of OpenCV's pinhole model, by the names they go by."""

from collections.abc import Sequence

import numpy as np

from fieldcam.calibration.formats.documents import Array, CalibrationDocument

NAMED_UNDER = ("camera_model", "distortion_model", "distortion_type", "lens_model", "model_type")
FLAGGED_UNDER = ("fisheye", "fisheye_model", "is_fisheye")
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
OTHERS = FISHEYE | {
    "omni", "omnidirectional", "omnidir", "mei", "ucm", "eucm", "ds", "double_sphere", "fov",
    "ftheta", "f_theta", "stereographic", "equisolid", "ocam", "scaramuzza", "spherical",
    "equirectangular", "panoramic",
}  # fmt: skip
"""Unsupported models, which are recognized under any key."""
NOT_SET = ("", "0", "0.0", "false", "no")
EITHER = 4
"""The coefficient count that both the pinhole model and OpenCV's fisheye model use."""
DISTORTION_LENGTHS = (0, 4, 5, 8, 12, 14)
"""The coefficient counts of the pinhole models."""
HINT = (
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
        raise document.refuse(f"has a focal length that is not positive in {name}.")
    if not np.allclose(matrix[2], (0.0, 0.0, 1.0)):
        raise document.refuse(f"has an entry {name} that is not a camera matrix.")
    if distortion.size not in DISTORTION_LENGTHS:
        raise document.refuse(
            f"has {distortion.size} distortion coefficients instead of 4, 5, 8, 12 or 14."
        )
    return matrix, distortion


def check_lens(document: CalibrationDocument, distortion: Array) -> None:
    """Reject (N,) distortion coefficients whose model is unsupported or ambiguous."""
    said = [name for name in NAMED_UNDER if document.text(name)]
    for name in said:
        model = _plain(document.text(name))
        if model in FISHEYE:
            raise document.refuse(
                f"describes a fisheye lens ({name}: {document.text(name)}), which fieldcam"
                " cannot rectify.",
                HINT,
            )
        if model not in PINHOLE:
            raise document.refuse(
                f"describes an unknown lens model ({name}: {document.text(name)[:40]}).", HINT
            )
    for name in FLAGGED_UNDER:
        if document.text(name).lower() not in NOT_SET:
            raise document.refuse(
                f"describes a fisheye lens ({name}), which fieldcam cannot rectify.", HINT
            )
    for name, entry in document.entries.items():
        if isinstance(entry, str) and _plain(entry) in OTHERS:
            raise document.refuse(
                f"describes a lens that is not a pinhole model ({name}: {entry}).", HINT
            )
    if not said and distortion.size == EITHER and distortion.any():
        raise document.refuse(
            "has four distortion coefficients but no model name, so it could be a pinhole"
            " or a fisheye lens.",
            "If the lens is not a fisheye, add the line `distortion_model: plumb_bob`.",
        )


def _plain(model: str) -> str:
    """Normalize a model name to lowercase with underscores."""
    return "_".join(model.lower().replace("-", " ").split())
