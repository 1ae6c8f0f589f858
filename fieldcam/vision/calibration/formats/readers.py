"""Conversion of ROS CameraInfo, OpenCV and Kalibr calibrations to a stereo rig.

In a ROS CameraInfo, K and P describe the whole sensor. They are adjusted here for binning and for
the region of interest (`roi`).
"""

import re
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np

from fieldcam.errors import CalibrationError
from fieldcam.types import Calibration
from fieldcam.vision.calibration.formats.document import (
    SUPPORTED_FORMATS,
    SWAPPED,
    Array,
    CalibrationDocument,
)
from fieldcam.vision.calibration.formats.factory import WAS_EQUIDISTANT
from fieldcam.vision.calibration.formats.lenses import NOT_SET, read_lens
from fieldcam.vision.calibration.formats.sources import (
    EXTRINSICS,
    INTRINSICS,
    LEFT,
    RIGHT,
    Documents,
    open_documents,
    read_document,
)
from fieldcam.vision.calibration.rig import (
    FOCAL_TOLERANCE,
    RigLens,
    StereoRig,
    assemble_rig,
    check_translation,
    projection_baseline_mm,
    projection_focal_px,
)

PROJECTION = ("P", "p", "projection_matrix")
CAMERA_MATRIX = ("K", "k", "camera_matrix")
DISTORTION = ("D", "d", "distortion_coefficients", "distCoeffs", "dist_coeffs")
RECTIFICATION = ("R", "r", "rectification_matrix")
MAX_BINNED = 16
NO_ENTRY = ("", "null", "none", "~")
"""Lowercase values that stand for a missing entry."""
MATRICES = ("M{}", "K{}", "cameraMatrix{}", "CM{}")
COEFFICIENTS = ("D{}", "distCoeffs{}", "dist{}")
"""The keys that programs use for cameras 1 and 2."""
ROTATION = ("R", "r", "rot", "Rot", "rotation", "rotation_matrix", "rotationMatrix")
TRANSLATION = ("T", "t", "trans", "Trans", "translation", "translation_vector", "translationVector")
"""The keys that they use for the pose of camera 2."""
_WORDS = {
    MATRICES: "m|k|cm|mtx|(camera|cam|intrinsic)?matrix|(camera|cam)?intrinsics?",
    COEFFICIENTS: "d|dist(ortion)?(coeffs?|coefs?|coefficients)?",
}
"""The words that, with a side and without punctuation or case, also name those entries."""
_SIDES = {"1": "l|left", "2": "r|right"}
EQUIDISTANT_WARNING = (
    "This file has the lens model of newer ZED Minis, which was never tried on real frames. Run"
    " `fieldcam check-accuracy` before you trust any size."
)
PLACEHOLDER_WARNING = (
    "This file has only design values, so it is probably a placeholder and not this camera's"
    " calibration. Check the serial number, or calibrate with a board."
)
ONE_LENS_WARNING = (
    "This file describes only the right camera, so frames will not be rectified. If the camera"
    " sends raw frames, put the left camera's file beside it and install it again."
)
CENTER_TOLERANCE_PX = 0.1
"""A disparity error of 0.1 px changes a size by 0.04%."""


@dataclass(frozen=True, slots=True)
class SensorWindow:
    """The region of interest and binning of a sensor."""

    x_px: int
    y_px: int
    width_px: int
    height_px: int
    """In sensor pixels."""
    binning_x: int
    binning_y: int

    @property
    def size_px(self) -> tuple[int, int]:
        """The width and height of the resulting images."""
        return self.width_px // self.binning_x, self.height_px // self.binning_y

    def apply(self, matrix: Array) -> Array:
        """Adjust a full-sensor (3, 3) camera or (3, 4) projection matrix to this window."""
        binning = np.array([self.binning_x, self.binning_y])
        # Coordinates name pixel centers, and the first binned pixel's is in the middle of its bin.
        origin_px = np.array([self.x_px, self.y_px]) + (binning - 1) / 2
        to_window = np.diag([*(1 / binning), 1.0])
        to_window[:2, 2] = -origin_px / binning
        return np.asarray(to_window @ matrix)


def read_sensor_window(document: CalibrationDocument, size_px: tuple[int, int]) -> SensorWindow:
    """Read the binning and region of interest that map the sensor to the image.

    Raises:
        CalibrationError: If the region is empty or too large.
    """
    binning = [max(_read_integer(document, name), 1) for name in ("binning_x", "binning_y")]
    if max(binning) > MAX_BINNED:
        raise document.make_error(f"has an unsupported binning of {binning[0]} x {binning[1]}.")
    x, y, width, height = 0, 0, *size_px
    if _is_given(document, "roi"):
        roi = document.section("roi")
        x, y = _read_integer(roi, "x_offset"), _read_integer(roi, "y_offset")
        width = _read_integer(roi, "width") or size_px[0] - x
        height = _read_integer(roi, "height") or size_px[1] - y
    if x + width > size_px[0] or y + height > size_px[1] or width <= 0 or height <= 0:
        raise document.make_error(
            f"has a roi of {width} x {height} pixels at ({x}, {y}), which does not fit an"
            f" image of {size_px[0]} x {size_px[1]}."
        )
    return SensorWindow(x, y, width, height, *binning)


def check_image_size(
    document: CalibrationDocument, window: SensorWindow, size_px: tuple[int, int] | None
) -> None:
    """Reject a full-sensor image size if the file specifies binning or a region of interest.

    Camera drivers write the sensor size into the file, but some programs write the image size.
    """
    if size_px is None or size_px == window.size_px or size_px != document.size_px():
        return
    width, height = size_px
    window_width, window_height = window.size_px
    raise document.make_error(
        f"specifies {window.binning_x} x {window.binning_y} binning or a roi that gives"
        f" images of {window_width} x {window_height}, but this image is the full {width} x"
        f" {height}.",
        "If the file's width, height, K and P already describe this image, remove"
        " binning_x, binning_y and roi.",
    )


def read_rig_lens(document: CalibrationDocument, window: SensorWindow) -> RigLens:
    """Read the lens, adjusted to the sensor window."""
    matrix, distortion = read_lens(document, CAMERA_MATRIX, DISTORTION)
    return RigLens(window.apply(matrix), distortion, document.rotation(*RECTIFICATION))


def read_projection(document: CalibrationDocument, window: SensorWindow) -> Array:
    """Read the rectified (3, 4) projection in pixels, adjusted to the sensor window."""
    return window.apply(document.matrix((3, 4), *PROJECTION))


def _is_given(document: CalibrationDocument, name: str) -> bool:
    """Return whether an entry exists and is not an empty or null placeholder."""
    entry = document.entries.get(name, "")
    return not (isinstance(entry, str) and entry.lower() in NO_ENTRY)


def _read_integer(document: CalibrationDocument, name: str) -> int:
    """Read a nonnegative integer that defaults to 0."""
    if not _is_given(document, name):
        return 0
    found = document.matrix((1,), name)[0]
    if found < 0 or not float(found).is_integer():
        raise document.make_error(f"has the invalid value {found:g} under {name}.")
    return int(found)


def load_rectified(path: Path, size_px: tuple[int, int] | None = None) -> Calibration:
    """Load the calibration of an already rectified pair from the right CameraInfo, or P1 and P2.

    The file's D and K are not applied. `size_px` is the images' (width, height), if known.
    """
    if path.is_dir():
        raise CalibrationError(
            f"{path} is a folder, not a calibration file.",
            "Use the right camera's file, or add --rectify if the images are not rectified.",
        )
    documents = open_documents(path, size_px)
    document = _select_right_document(path, documents)
    left = documents.get(LEFT) or _find_left_document(path)
    default_px = None
    if document.has("P1") and document.has("P2") and not _is_opencv_rig(document):
        left = replace(document, entries={"P": document.entry("P1")})
        document = replace(document, entries={**document.entries, "P": document.entry("P2")})
        default_px = size_px  # OpenCV's files often lack the size.
    if not document.has(*PROJECTION):
        raise _make_no_projection_error(document)
    seen = read_sensor_window(document, _require_size(document, default_px))
    check_image_size(document, seen, size_px)
    matrix = read_projection(document, seen)
    if left is not None and left.has(*PROJECTION):
        _check_shared_intrinsics(document, matrix, read_projection(left, seen))
    width_px, height_px = seen.size_px
    return Calibration(
        width_px=width_px,
        height_px=height_px,
        focal_px=projection_focal_px(document, matrix, "P"),
        cx_px=float(matrix[0, 2]),
        cy_px=float(matrix[1, 2]),
        baseline_mm=projection_baseline_mm(document, matrix, "P"),
    )


def load_stereo_rig(path: Path, size_px: tuple[int, int] | None = None) -> StereoRig:
    """Load an unrectified stereo rig from a folder, archive or file.

    `size_px` is the (width, height) to use if the file lacks it, as OpenCV's files do.
    """
    documents = open_documents(path, size_px)
    if INTRINSICS in documents and EXTRINSICS in documents:
        lenses = documents[INTRINSICS]
        pose = documents[EXTRINSICS]
        return _opencv_rig(
            CalibrationDocument(pose.path, {**lenses.entries, **pose.entries}), size_px
        )
    if LEFT in documents and RIGHT in documents:
        return _camera_info_rig(documents[LEFT], documents[RIGHT], size_px)
    whole = next((document for document in documents.values() if _is_opencv_rig(document)), None)
    if whole is None and len(documents) == 1 and not path.is_dir():
        (whole,) = documents.values()
    if whole is None:
        raise CalibrationError(
            f"{path} contains no stereo calibration.",
            "It needs left.yml and right.yml, or intrinsics.yml and extrinsics.yml.",
        )
    return _opencv_rig(whole, size_px)


def load_camera(path: Path, size_px: tuple[int, int] | None = None) -> Calibration | StereoRig:
    """Load either a rectified calibration or a stereo rig, whichever the path describes."""
    documents = open_documents(path, size_px)
    is_single = len(documents) == 1 and not any(map(_is_opencv_rig, documents.values()))
    load = load_rectified if is_single and not path.is_dir() else load_stereo_rig
    return load(path, size_px)


def load_raw_camera(
    path: Path, size_px: tuple[int, int] | None = None
) -> tuple[Calibration | StereoRig, list[str]]:
    """Load the calibration for a camera's own frames, with warnings if it is unlikely to fit them.

    One side's CameraInfo is completed by the other side's file in the same folder.
    """
    name = path.name
    left, right = (path.with_name(name.replace(*s)) for s in ((RIGHT, LEFT), (LEFT, RIGHT)))
    found: Calibration | StereoRig
    if left != right and left.is_file() and right.is_file() and _is_raw_lens(right):
        found = _camera_info_rig(read_document(left), read_document(right), size_px)
    else:
        found = load_camera(path, size_px)
    if isinstance(found, StereoRig):
        if any(
            document.has(WAS_EQUIDISTANT) for document in open_documents(path, size_px).values()
        ):
            return found, [EQUIDISTANT_WARNING]
        return found, [PLACEHOLDER_WARNING] if found.is_placeholder else []
    return found, [ONE_LENS_WARNING] if _is_raw_lens(path) else []


def _is_raw_lens(path: Path) -> bool:
    """Return whether a file is one camera's CameraInfo whose images need rectification."""
    document, *others = open_documents(path).values()
    if others or not (document.has(*PROJECTION) and document.has(*DISTORTION)):
        return False
    rotation = document.rotation(*RECTIFICATION) if document.has(*RECTIFICATION) else np.eye(3)
    return bool(document.numbers(*DISTORTION).any()) or not np.allclose(rotation, np.eye(3))


def _select_right_document(path: Path, documents: Documents) -> CalibrationDocument:
    """Return the right camera's document, or else one that has a projection matrix."""
    if not documents:
        raise CalibrationError(
            f"{path} contains no calibration.", "It needs right.yaml or the right camera's ost.txt."
        )
    return documents.get(RIGHT) or max(
        documents.values(), key=lambda document: document.has(*PROJECTION)
    )


def _find_left_document(path: Path) -> CalibrationDocument | None:
    """Read the left camera's file if it is next to the right one and named alike."""
    left = path.with_name(path.name.replace(RIGHT, LEFT))
    if left != path and left.is_file():
        with suppress(CalibrationError):  # It is used only for a consistency check.
            return read_document(left)
    return None


def _check_shared_intrinsics(document: CalibrationDocument, right: Array, left: Array) -> None:
    """Check that two (3, 4) projections share their focal length and principal point."""
    if abs(left[0, 0] - right[0, 0]) > FOCAL_TOLERANCE * abs(right[0, 0]):
        raise document.make_error(
            f"and the left camera's file have different focal lengths: {right[0, 0]:g} and"
            f" {left[0, 0]:g} px.",
            _SHARED_INTRINSICS_HINT,
        )
    if np.abs(left[:2, 2] - right[:2, 2]).max() > CENTER_TOLERANCE_PX:
        right_px, left_px = (
            f"({projection[0, 2]:g}, {projection[1, 2]:g})" for projection in (right, left)
        )
        raise document.make_error(
            f"has its principal point at {right_px} px, but the left camera's is at"
            f" {left_px}, so distances would be wrong.",
            _SHARED_INTRINSICS_HINT,
        )


_SHARED_INTRINSICS_HINT = (
    "Use raw images, as `size --rectify` does, or rectify both to the same principal point"
    " and focal length, as OpenCV does with CALIB_ZERO_DISPARITY."
)


def _make_no_projection_error(document: CalibrationDocument) -> CalibrationError:
    """Build the error for a file without a projection matrix, saying what it holds."""
    if _is_opencv_rig(document):
        return document.make_error(
            "describes a camera whose images are not rectified.", "Add --rectify to rectify them."
        )
    _reject_unknown_keys(document)
    is_single_lens = document.has("camera_matrix", "K", "k", "cameraMatrix", "intrinsics", "mtx")
    if is_single_lens:
        return document.make_error(
            "describes a single lens, without the position of the other camera.",
            "Calibrate both cameras together with `fieldcam calibrate` and photos of a board."
            f" {SUPPORTED_FORMATS}",
        )
    return document.make_error("has no entry P or projection_matrix.", SUPPORTED_FORMATS)


def _reject_unknown_keys(document: CalibrationDocument) -> None:
    """Raise CalibrationError if a file has several camera matrices under unknown keys."""
    names = [name for name in document.entries if _is_camera_matrix(document, name)]
    if len(names) > 1:
        raise document.make_error(
            f"describes two unrectified cameras under unknown keys ({' and '.join(names)}).",
            "Name them M1, D1, M2, D2 (1 is the left camera), R and T.",
        )


def _is_camera_matrix(document: CalibrationDocument, name: str) -> bool:
    """Return whether the entry `name` looks like a 3 x 3 intrinsic camera matrix."""
    try:
        values = document.numbers(name)
    except CalibrationError:
        return False
    return values.size == 9 and values[0] > 1 < values[4] and values[6:].tolist() == [0, 0, 1]


def _require_size(
    document: CalibrationDocument, fallback: tuple[int, int] | None
) -> tuple[int, int]:
    """Return the file's image (width, height), or else `fallback`.

    Raise CalibrationError if neither is given.
    """
    size = document.size_px() or fallback
    if size is None:
        raise document.make_error(
            "does not specify the image size.", "Add image_width and image_height to it."
        )
    return size


def _camera_info_rig(
    left: CalibrationDocument, right: CalibrationDocument, size_px: tuple[int, int] | None
) -> StereoRig:
    windows = [read_sensor_window(side, _require_size(side, size_px)) for side in (left, right)]
    check_image_size(right, windows[1], size_px)
    sizes_px = {seen.size_px for seen in windows}
    if len(sizes_px) > 1:
        raise right.make_error(f"and {left.path.name} have different image sizes.")
    (left_lens, left_projection), (right_lens, right_projection) = map(
        _read_side, (left, right), windows, strict=True
    )
    return assemble_rig(
        right, left_lens, right_lens, (left_projection, right_projection), sizes_px.pop()
    )


def _read_side(document: CalibrationDocument, seen: SensorWindow) -> tuple[RigLens, Array]:
    """Read one camera's lens and (3, 4) projection, adjusted to the sensor window `seen`."""
    return read_rig_lens(document, seen), read_projection(document, seen)


def _is_opencv_rig(document: CalibrationDocument) -> bool:
    return all(document.has(*_list_keys(document, MATRICES, side)) for side in "12")


def _list_keys(document: CalibrationDocument, names: tuple[str, ...], side: str) -> tuple[str, ...]:
    """Return the usual keys of camera "1" or "2", and the file's own that plainly name its side."""
    words, sides = _WORDS[names], _SIDES[side]
    pattern = re.compile(f"({words})({sides})|({sides})({words})")
    own = (key for key in document.entries if pattern.fullmatch(re.sub(r"[\W_]", "", key).lower()))
    return *(name.format(side) for name in names), *own


def _opencv_rig(document: CalibrationDocument, size_px: tuple[int, int] | None) -> StereoRig:
    """Build a stereo rig from a document in OpenCV's stereo calibration format."""
    if not _is_opencv_rig(document):
        if document.has(*PROJECTION):
            raise document.make_error(
                "describes one camera, but --rectify needs both.",
                "Use a folder with left.yml and right.yml, or omit --rectify if the images"
                " are already rectified.",
            )
        _reject_unknown_keys(document)
        raise document.make_error(
            "does not describe both unrectified cameras.",
            f"Use a file with M1, D1, M2, D2, R and T, or a folder with both cameras' files."
            f" {SUPPORTED_FORMATS}",
        )
    size = _require_size(document, size_px)
    left, right = (_opencv_lens(document, side) for side in "12")
    translation = document.matrix((3,), *TRANSLATION)
    check_translation(document, translation)
    if document.has("P1") and document.has("P2"):
        rotations = document.rotation("R1"), document.rotation("R2")
        projections = document.matrix((3, 4), "P1"), document.matrix((3, 4), "P2")
    else:
        rotations, projections = _compute_rectification(document, left, right, translation, size)
    rig_lenses = RigLens(*left, rotations[0]), RigLens(*right, rotations[1])
    rig = assemble_rig(document, *rig_lenses, projections, size)
    return replace(rig, is_swapped=document.text(SWAPPED).lower() not in NOT_SET)


def _opencv_lens(document: CalibrationDocument, side: str) -> tuple[Array, Array]:
    """Read the camera matrix and distortion of camera "1" (left) or "2" (right)."""
    return read_lens(
        document, _list_keys(document, MATRICES, side), _list_keys(document, COEFFICIENTS, side)
    )


def _compute_rectification(
    document: CalibrationDocument,
    left: tuple[Array, Array],
    right: tuple[Array, Array],
    translation: Array,
    size_px: tuple[int, int],
) -> tuple[tuple[Array, Array], tuple[Array, Array]]:
    """Compute both (3, 3) rotations and (3, 4) projections if the file lacks them.

    `left` and `right` each hold a camera matrix and distortion coefficients.
    """
    import cv2  # Imported lazily so that the UI process does not load OpenCV.

    rotation = document.rotation(*ROTATION)
    shift = translation.reshape(3, 1)
    try:
        found = cv2.stereoRectify(*left, *right, size_px, rotation, shift, alpha=0)
    except cv2.error as error:
        raise document.make_error("describes a pair that cannot be rectified.") from error
    rotation1, rotation2, projection1, projection2 = (
        np.asarray(matrix, np.float64) for matrix in found[:4]
    )
    if not np.isfinite((projection1, projection2)).all():
        raise document.make_error("describes a pair that cannot be rectified.")
    return (rotation1, rotation2), (projection1, projection2)
