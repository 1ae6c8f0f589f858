"""The stereo rig model: two lenses and the rectified camera that they form."""

import json
from dataclasses import dataclass

import numpy as np

from fieldcam.types import Calibration
from fieldcam.vision.calibration.formats.document import MM_PER_UNIT, Array, CalibrationDocument

BASELINE_RANGE_MM = (10.0, 1000.0)
"""A baseline outside this range means that the file's length unit was misinterpreted."""
MAX_UNITLESS_BASELINE_MM = 100.0
"""The longest baseline accepted if OpenCV's T has no unit, because 0.6 could be meters or squares.
"""
FEW_SQUARES = 10.0
"""A baseline is usually less than this many board squares and more than this many mm."""
FOCAL_TOLERANCE = 1e-4
"""The relative tolerance within which rectified focal lengths are equal."""
NO_RANGE_WARNING = (
    "This camera has no working range, because its lenses are too far apart for its resolution."
    " Check the baseline and its unit, or use a higher resolution."
)


@dataclass(frozen=True, slots=True, eq=False)
class RigLens:
    """The intrinsics and rectifying rotation of one camera."""

    camera_matrix: Array
    """(3, 3), px."""
    distortion: Array
    """(N,) in OpenCV's order."""
    rotation: Array
    """(3, 3), from this camera's frame to the rectified frame."""


@dataclass(frozen=True, slots=True, eq=False)
class StereoRig:
    """The two cameras of a stereo rig and their rectified calibration."""

    left: RigLens
    right: RigLens
    rectified: Calibration
    is_swapped: bool = False
    """Whether the camera delivers the right image first, as some side-by-side modules do."""

    @property
    def size_px(self) -> tuple[int, int]:
        """The width and height of both the raw and the rectified images."""
        return self.rectified.size_px

    @property
    def is_placeholder(self) -> bool:
        """Whether both lenses have the same round focal length and center, and are parallel."""
        left, right = self.left.camera_matrix, self.right.camera_matrix
        is_parallel = np.allclose(self.left.rotation, self.right.rotation, atol=1e-7)
        return bool(is_parallel and np.allclose(left, right) and np.allclose(left, left.round(1)))

    @property
    def projection(self) -> Array:
        """The (3, 3) camera matrix of both rectified cameras, in pixels."""
        camera = self.rectified
        return make_camera_matrix(camera.focal_px, camera.cx_px, camera.cy_px)


def make_camera_matrix(focal_px: float, cx_px: float, cy_px: float) -> Array:
    """Return the (3, 3) camera matrix for square pixels."""
    return np.array([(focal_px, 0, cx_px), (0, focal_px, cy_px), (0, 0, 1)], np.float64)


def projection_focal_px(document: CalibrationDocument, projection: Array, name: str) -> float:
    """Return the focal length of a rectified (3, 4) projection matrix."""
    focal = float(projection[0, 0])
    focal_y = float(projection[1, 1])
    if focal <= 0 or focal_y <= 0:
        raise document.make_error(f"has a focal length of {min(focal, focal_y):g} px in {name}.")
    if abs(focal - focal_y) > FOCAL_TOLERANCE * focal:
        raise document.make_error(
            f"has two focal lengths in {name}: {focal:g} and {focal_y:g} px.",
            "A rectified camera must have equal focal lengths.",
        )
    if abs(projection[0, 1]) > FOCAL_TOLERANCE * focal or projection[2, 2] == 0:
        raise document.make_error(f"has an entry {name} that does not describe a rectified camera.")
    return focal


def projection_baseline_mm(document: CalibrationDocument, projection: Array, name: str) -> float:
    """Return the baseline in mm from the right (3, 4) projection, where P[0, 3] = -f b."""
    if projection[0, 3] == 0:
        if projection[1, 3] != 0:
            raise document.make_error("describes a vertical stereo pair, which is not supported.")
        raise document.make_error(
            f"has no baseline: the fourth number of its {name} is 0.",
            "This is the left camera's file. Use the right camera's.",
        )
    return check_baseline(document, float(-projection[0, 3] / projection[0, 0]))


def check_translation(document: CalibrationDocument, translation: Array) -> None:
    """Validate the (3,) translation T from the left to the right frame, whose x is -b."""
    if abs(translation[0]) < abs(translation[1]):
        raise document.make_error("describes a vertical stereo pair, which is not supported.")
    length = float(np.copysign(np.linalg.norm(translation), -translation[0]))
    check_baseline(document, length, None if document.text("units") else MAX_UNITLESS_BASELINE_MM)


def check_baseline(
    document: CalibrationDocument, length: float, longest_mm: float | None = None
) -> float:
    """Convert a baseline from the file's unit to mm.

    Raises:
        CalibrationError: If it is implausible or longer than `longest_mm`.
    """
    baseline_mm = length * document.mm_per_unit()
    if baseline_mm < 0:
        raise document.make_error(
            f"puts the right camera {-baseline_mm:g} mm to the left of the left camera.",
            "Are the two cameras swapped?",
        )
    shortest = BASELINE_RANGE_MM[0]
    longest = longest_mm or BASELINE_RANGE_MM[1]
    if shortest <= baseline_mm <= longest:
        return baseline_mm
    raise document.make_error(
        f"has a baseline of {baseline_mm:g} mm, outside {shortest:g} to {longest:g} mm.",
        _suggest_units(length),
    )


def _suggest_units(length: float) -> str:
    """Suggest units in which the baseline would be plausible."""
    shortest, longest = BASELINE_RANGE_MM
    fitting = [
        unit for unit in ("m", "cm", "mm") if shortest <= length * MM_PER_UNIT[unit] <= longest
    ]
    squares = (
        f"If {length:.4g} is measured in calibration board squares, add the square size, as"
        " in `units: 25 mm`."
    )
    if not fitting:
        return f"The value is implausible in m, cm and mm. {squares}"
    lines = " or ".join(f"`units: {unit}`" for unit in fitting)
    named = f"If its lengths are in {' or '.join(fitting)}, add the line {lines}."
    return f"{squares} {named}" if length < FEW_SQUARES else f"{named} {squares}"


def assemble_rig(
    document: CalibrationDocument,
    left: RigLens,
    right: RigLens,
    projections: tuple[Array, Array],
    size_px: tuple[int, int],
) -> StereoRig:
    """Build a rig from two lenses and their rectified (3, 4) projections.

    Both cameras get the left principal point. If the file has two, the right image is shifted so
    that disparity is zero at infinity.
    """
    left_projection, right_projection = projections
    focal_px = projection_focal_px(document, left_projection, "the left projection")
    right_focal_px = projection_focal_px(document, right_projection, "the right projection")
    if abs(focal_px - right_focal_px) > FOCAL_TOLERANCE * focal_px:
        raise document.make_error("has different focal lengths for the two rectified cameras.")
    if left_projection[0, 3] != 0 and right_projection[0, 3] == 0:
        raise document.make_error(
            "has the cameras swapped: the baseline is in the left projection."
        )
    return StereoRig(
        left,
        right,
        Calibration(
            width_px=size_px[0],
            height_px=size_px[1],
            focal_px=focal_px,
            cx_px=float(left_projection[0, 2]),
            cy_px=float(left_projection[1, 2]),
            baseline_mm=projection_baseline_mm(document, right_projection, "right projection"),
        ),
    )


def format_rectified_calibration(camera: Calibration) -> bytes:
    """Serialize a rectified camera as the right camera's ROS CameraInfo.

    P holds the focal length, the principal point and -f b. The output is JSON, which is also valid
    YAML and needs no library. Values round-trip except for the baseline's last digit.
    """
    focal, cx, cy = (float(value_px) for value_px in (camera.focal_px, camera.cx_px, camera.cy_px))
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
