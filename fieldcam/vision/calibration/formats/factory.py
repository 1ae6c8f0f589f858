"""Conversion of the factory calibrations of ZED and OAK (depthai) cameras to OpenCV's names.

Both describe unrectified images. A ZED file has one calibration per resolution. A depthai file has
one per sensor, in centimeters, and each sensor's pose is given relative to another sensor.
"""

import configparser
import re
from collections.abc import Mapping
from pathlib import Path

import numpy as np

from fieldcam.errors import CalibrationError
from fieldcam.vision.calibration.formats.document import (
    Array,
    CalibrationDocument,
    to_rotation_matrix,
)
from fieldcam.vision.calibration.formats.lenses import to_strings

ZED_SECTION = re.compile(r"^[ \t]*\[(?:LEFT|RIGHT)_CAM_\w+\]", re.MULTILINE)
ZED_RESOLUTIONS = {"FHD": (1920, 1080), "2K": (2208, 1242), "HD": (1280, 720), "VGA": (672, 376)}
"""The width and height of each image, by the suffix of a ZED file's sections, best first."""
OPENCV_COEFFICIENTS = ("k1", "k2", "p1", "p2", "k3", "k4", "k5", "k6")
MAX_FIT_ERROR_PX = 0.05
"""How far the rational model may be from the equidistant model that it stands for."""
FIT_MARGIN = 1.1
"""The fit extends this far beyond the image's corners, for the rotation of the rectification."""
WAS_EQUIDISTANT = "was_equidistant"
"""The entry that marks a converted document with such a fit."""
DEPTHAI_PINHOLE = 0
"""The `cameraType` of a perspective lens."""
MIN_CROP_FRACTION = 0.74
"""A 16:9 mode keeps 75% of a 4:3 sensor. A whole side-by-side frame would keep half."""
CALIBRATE_HINT = "Calibrate the camera with `fieldcam calibrate` and a printed board instead."
Size = tuple[int, int]


def parse_zed(path: Path, text: str) -> CalibrationDocument:
    """Parse a ZED `SN*.conf` into one mapping per section, with lowercase keys."""
    parser = configparser.ConfigParser(interpolation=None, strict=False)
    try:
        parser.read_string("\n".join(map(str.strip, text.splitlines())))
    except configparser.Error as error:
        raise CalibrationError(
            f"{path} is not a valid ZED calibration file.", "Download it again."
        ) from error
    if not parser.has_section("STEREO"):
        raise CalibrationError(
            f"{path} is an incomplete ZED calibration file.", "Download it again."
        )
    return CalibrationDocument(path, {name: dict(parser[name]) for name in parser.sections()})


def convert_factory(document: CalibrationDocument, size_px: Size | None) -> CalibrationDocument:
    """Convert a factory calibration to M1, D1, M2, D2, R and T; return any other unchanged.

    Args:
        document: The parsed file.
        size_px: The width and height of each image, or None for the camera's usual resolution.

    Raises:
        CalibrationError: If the file is incomplete, lacks that size or describes a fisheye lens.
    """
    if document.has("cameraData"):
        return _convert_depthai(document, size_px)
    if any(ZED_SECTION.match(f"[{name}]") for name in document.entries):
        return _convert_zed(document, size_px)
    return document


def _convert_zed(document: CalibrationDocument, size_px: Size | None) -> CalibrationDocument:
    sizes = {k: size for k, size in ZED_RESOLUTIONS.items() if document.has(f"LEFT_CAM_{k}")}
    name = next((k for k, size in sizes.items() if size_px in (None, size)), None)
    if name is None:
        listed = ", ".join(map(_format_size, sizes.values())) or "no known resolution"
        wanted = "" if size_px is None else f", but the images are {_format_size(size_px)}"
        raise document.make_error(
            f"has calibrations for {listed}{wanted}.",
            "If one image holds both sides, add --side-by-side.",
        )
    stereo = document.section("STEREO")

    def read_optional(key: str) -> float:  # Old files have no TY and TZ.
        keys = f"{key}_{name.lower()}", key
        return _read_number(stereo, *keys) if stereo.has(*keys) else 0.0

    angles_rad = [_read_number(stereo, f"{key}_{name.lower()}") for key in ("rx", "cv", "rz")]
    translation_mm = -_read_number(stereo, "baseline"), read_optional("ty"), read_optional("tz")
    lenses = [_read_zed_lens(document, side, name) for side in ("LEFT", "RIGHT")]
    rotation = to_rotation_matrix(np.array(angles_rad))
    converted = _build_document(
        document, sizes[name], lenses, rotation, np.array(translation_mm), "mm"
    )
    if _is_equidistant(_select_zed_distortion(document, "LEFT", name)):
        return CalibrationDocument(document.path, {**converted.entries, WAS_EQUIDISTANT: "1"})
    return converted


def _read_zed_lens(document: CalibrationDocument, side: str, name: str) -> tuple[Array, Array]:
    """Return the (3, 3) camera matrix and the distortion of one side at one resolution."""
    camera = document.section(f"{side}_CAM_{name}")
    lens = _select_zed_distortion(document, side, name)
    fx, fy, cx, cy = (_read_number(camera, key) for key in ("fx", "fy", "cx", "cy"))
    matrix = np.array([[fx, 0, cx], [0, fy, cy], [0, 0, 1]])
    if _is_equidistant(lens):
        return matrix, _fit_rational_model(lens, matrix, ZED_RESOLUTIONS[name])
    # Old files have only k1 and k2, which means that the other terms are zero.
    distortion = [
        _read_number(lens, key) if lens.has(key) or key in ("k1", "k2") else 0.0
        for key in OPENCV_COEFFICIENTS
    ]
    return matrix, np.array(distortion)


def _select_zed_distortion(
    document: CalibrationDocument, side: str, name: str
) -> CalibrationDocument:
    """Return the section with one side's distortion. A separate one fits the corners better."""
    camera = document.section(f"{side}_CAM_{name}")
    if document.has(f"{side}_DISTO") and not _is_equidistant(camera):
        return document.section(f"{side}_DISTO")
    return camera


def _is_equidistant(lens: CalibrationDocument) -> bool:
    """Return whether a section has only k1 to k4, as Stereolabs' ROS 2 wrapper tests it."""
    terms = {key for key in OPENCV_COEFFICIENTS if lens.has(key) and _read_number(lens, key)}
    has_k4 = "k4" in terms or (lens.has("k4") and not lens.has("p1"))
    return has_k4 and terms <= {"k1", "k2", "k3", "k4"}


def _fit_rational_model(lens: CalibrationDocument, matrix: Array, size_px: Size) -> Array:
    """Return the (8,) `OPENCV_COEFFICIENTS` that equal an equidistant lens within its image.

    In that model, a ray at the angle t lands at the radius t (1 + k1 t² + k2 t⁴ + k3 t⁶ + k4 t⁸).
    Converting it here leaves one lens model for all other code.
    """
    terms = [1.0, *(_read_number(lens, key) for key in ("k1", "k2", "k3", "k4"))]
    focal_px = matrix[0, 0]
    center_px = matrix[:2, 2]
    corner_px = np.linalg.norm(np.maximum(center_px, size_px - center_px))
    angles_rad = np.linspace(0.001, 1.3, 2000)
    radii = angles_rad * np.polynomial.polynomial.polyval(angles_rad**2, terms)
    count = int(np.argmax(radii * focal_px > FIT_MARGIN * corner_px))
    if count > len(OPENCV_COEFFICIENTS):
        tangents = np.tan(angles_rad[:count])
        scales = radii[:count] / tangents
        powers = tangents[:, None] ** (2, 4, 6)
        # The full model may have a pole within the image. One with fewer terms then serves.
        for order in (3, 2, 1):
            design = np.hstack([powers, -scales[:, None] * powers[:, :order]])
            solution = np.pad(np.linalg.lstsq(design, scales - 1)[0], (0, 3 - order))
            divisors = 1 + powers @ solution[3:]
            errors_px = ((1 + powers @ solution[:3]) / divisors - scales) * tangents * focal_px
            if divisors.min() > 0 and np.abs(errors_px).max() < MAX_FIT_ERROR_PX:
                return np.insert(solution, 2, (0.0, 0.0))
    raise lens.make_error(
        "describes a fisheye lens, which fieldcam cannot rectify.", CALIBRATE_HINT
    )


def _convert_depthai(document: CalibrationDocument, size_px: Size | None) -> CalibrationDocument:
    cameras = _read_sockets(document)
    stereo = document.section("stereoRectificationData")
    sockets = [stereo.text(f"{side}CameraSocket") for side in ("left", "right")]
    if not set(sockets) <= cameras.keys():
        raise document.make_error("has no calibrated stereo pair.", CALIBRATE_HINT)
    (left_root, left_pose), (right_root, right_pose) = (_chain_poses(cameras, s) for s in sockets)
    if left_root != right_root:
        raise document.make_error("does not link its left and right cameras.", CALIBRATE_HINT)
    pose = np.linalg.inv(right_pose) @ left_pose
    size_px = size_px or _read_sensor_size(cameras[sockets[0]])
    lenses = [_read_depthai_lens(cameras[socket], size_px) for socket in sockets]
    return _build_document(document, size_px, lenses, pose[:3, :3], pose[:3, 3], "cm")


def _read_sockets(document: CalibrationDocument) -> dict[str, CalibrationDocument]:
    """Return the entries of each sensor, by the number of its socket."""
    entries = document.entry("cameraData")
    cameras = {}
    if not isinstance(entries, list):
        entries = [entries]
    for entry in entries:
        match entry:
            case [str(socket), dict(camera)]:
                cameras[socket] = CalibrationDocument(document.path, camera)
            case _:
                raise document.make_error("has a cameraData entry that is not [socket, camera].")
    return cameras


def _chain_poses(cameras: Mapping[str, CalibrationDocument], socket: str) -> tuple[str, Array]:
    """Follow `toCameraSocket` to the last sensor; return it and the (4, 4) transform to it."""
    pose = np.eye(4)
    for _ in cameras:
        link = cameras[socket].section("extrinsics")
        if link.text("toCameraSocket") not in cameras:
            return socket, pose
        step = np.eye(4)
        step[:3, :3] = link.rotation("rotationMatrix")
        # `specTranslation` is the design value, which can be 2% off.
        step[:3, 3] = [_read_number(link.section("translation"), axis) for axis in "xyz"]
        socket = link.text("toCameraSocket")
        pose = step @ pose
    raise cameras[socket].make_error("links its cameras in a circle.", CALIBRATE_HINT)


def _read_sensor_size(camera: CalibrationDocument) -> Size:
    if (size_px := camera.size_px()) is None:
        raise camera.make_error("has a camera without a width and height.")
    return size_px


def _read_depthai_lens(camera: CalibrationDocument, size_px: Size) -> tuple[Array, Array]:
    """Return the (3, 3) camera matrix, scaled to images of `size_px`, and the distortion."""
    if camera.has("cameraType") and _read_number(camera, "cameraType") != DEPTHAI_PINHOLE:
        raise camera.make_error("describes a fisheye lens, which fieldcam cannot rectify.")
    width, height = _read_sensor_size(camera)
    # A mode with another aspect ratio, such as 720p on an 800p sensor, is a centered crop.
    scale = max(size_px[0] / width, size_px[1] / height)
    kept = size_px[0] * size_px[1] / (scale**2 * width * height)
    if kept < MIN_CROP_FRACTION:
        raise camera.make_error(
            f"is for images of {width} x {height}, but these are {_format_size(size_px)}.",
            "Use uncropped images. If one image holds both sides, add --side-by-side.",
        )
    # Pixel centers are at integer coordinates.
    x, y = (np.array(size_px) - 1 - scale * np.array([width - 1, height - 1])) / 2
    resize = np.array([[scale, 0, x], [0, scale, y], [0, 0, 1]])
    return resize @ camera.matrix((3, 3), "intrinsicMatrix"), camera.numbers("distortionCoeff")


def _build_document(
    source: CalibrationDocument,
    size_px: Size,
    lenses: list[tuple[Array, Array]],
    rotation: Array,
    translation: Array,
    units: str,
) -> CalibrationDocument:
    arrays = {"image_size": np.array(size_px), "R": rotation, "T": translation}
    for number, (matrix, distortion) in enumerate(lenses, 1):
        arrays |= {f"M{number}": matrix, f"D{number}": distortion}
    entries = {name: to_strings(array) for name, array in arrays.items()}
    return CalibrationDocument(source.path, {**entries, "units": units})


def _read_number(document: CalibrationDocument, *names: str) -> float:
    return float(document.matrix((1,), *names)[0])


def _format_size(size_px: Size) -> str:
    return f"{size_px[0]} x {size_px[1]}"
