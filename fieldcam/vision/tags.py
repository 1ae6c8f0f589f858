"""AprilTag (tag36h11) detection, subpixel corner refinement and pose estimation.

The library's edge refinement is disabled because it lost 3 of 47 tags in photographs. Without it,
the detector fits lines to whole-pixel edges, so each side of an upright tag can be off by half a
pixel, or up to 1% of its range. This module therefore refines the corners of tags that are as large
as those in the working range.
"""

import math
from collections.abc import Iterable
from dataclasses import dataclass, replace
from functools import lru_cache
from statistics import median
from typing import Protocol

import cv2
import numpy as np

from fieldcam.types import TAG_SIZE_MM, Calibration, FloatMap, Floats, ImageU8, Region, TagPose
from fieldcam.vision.apriltag import Detection, SharedDetector
from fieldcam.vision.calibration.boards import count_markers
from fieldcam.vision.calibration.rectification import as_gray

REACH_PX = 3.0
"""The search distance on either side of a coarse edge."""
MIN_TAG_SIDE_PX = 16 * REACH_PX
"""In smaller tags, the search would cover more than half of the border, which is 1/8 of the side.
"""
STEP_PX = 0.25
PASSES = 2
"""The second pass uses a centered window, which removes the bias of the first."""
MARGIN = 0.12
"""The fraction skipped at each end of an edge, where the adjacent edges distort the gradient."""
REFIT_PASSES = 3
EDGE_SD_PX = 0.5
MIN_FITTED_EDGES = 0.75
MIN_EDGE_CONTRAST = 0.15
"""The contrast of an edge in a shadow, relative to the others. One with less is covered."""
FAMILY = "tag36h11"
HALF_PIXEL = 0.5
"""The library puts the first pixel's center at (0.5, 0.5), and fieldcam at (0, 0)."""
LOWEST_DECISION_MARGIN = 4.0
"""In gray levels. Real tags exceed it down to a contrast of 10 gray levels."""
MIN_IMAGE_SIDE_PX = 10
"""A tag is ten cells wide. The library's C code crashes on images of one or two pixels."""
OTHER_APRILTAG_FAMILIES = ("tag25h9", "tagStandard41h12", "tagCircle21h7")
"""These gave no false positives in 50 orchard photos. tag16h5 is omitted because leaves trigger it.
"""
IGNORED_FAMILIES = ("tag36h11", "tag16h5", "ArUco 4x4")
"""The supported family, and those with so few cells that leaves trigger them."""
ARUCO_SCALE = 0.5
"""The scale for ArUco detection. A tag in range is still 40 px wide, and detection is 4x faster."""
MIN_ARUCO_SIDE_PX = 25
"""The minimum side in the downscaled image. Smaller detections are usually false."""
CELLS = 8
"""The number of cells along the black square's side, including the border."""
MIN_CROP_PX = 32
_LEVELS = np.arange(256)
SHADOW_CURVES = np.clip([np.sqrt(255 * _LEVELS), 2 * _LEVELS, 4 * _LEVELS], 0, 255).astype(np.uint8)
"""(3, 256) tone curves that brighten shadows, for a tag that is partly in the sun.

The library separates black from white halfway between the local extremes. Where a leaf's shadow
crosses the tag, shaded white falls below that threshold and the tag's outline breaks.
"""
COMMON_SHADOW_CURVE = np.clip(3 * _LEVELS, 0, 255).astype(np.uint8)
"""(256,) the one curve that finds the most of those tags. It is tried on every image."""
LARGE_IMAGE_PX = 720
"""In an image with longer sides, a tag at the working range is found at quarter resolution."""
ALIGNMENT_PX = 8
"""The library thresholds in tiles. A crop on their grid gives the corners that the whole would."""


@dataclass(frozen=True, slots=True)
class TagHint:
    """What is known about the tag that matters in an image, which saves most of the search."""

    id: int | None = None
    """None if any tag will do."""
    region: Region | None = None
    """Where it is worth a thorough search. None is everywhere."""
    is_alone: bool = False
    """Whether the rest of the image needs no search if the tag is in its region."""


def is_refinable(corners_px: Floats) -> bool:
    """Return whether a tag with these (4, 2) corners is large enough to refine."""
    sides_px = np.linalg.norm(corners_px - np.roll(corners_px, 1, axis=0), axis=1)
    return bool(sides_px.min() >= MIN_TAG_SIDE_PX)


def refine_corners(gray: ImageU8, corners_px: Floats) -> Floats:
    """Refine (4, 2) corners by intersecting subpixel edge lines in an (H, W) image.

    The corners are returned unchanged if the tag is small or its edges cannot be traced, such as at
    the image border.
    """
    if not is_refinable(corners_px):
        return corners_px
    patch, origin = _crop_around(gray, corners_px, 2 * REACH_PX)
    refined = corners_px - origin
    for _ in range(PASSES):
        lines = [_fit_edge(patch, refined[i], refined[(i + 1) % 4]) for i in range(4)]
        crossings = np.array([np.cross(lines[i - 1], lines[i]) for i in range(4)])
        if not (np.isfinite(crossings).all() and (crossings[:, 2] != 0).all()):
            return corners_px
        refined = crossings[:, :2] / crossings[:, 2:]
    moved_px = np.linalg.norm(refined + origin - corners_px, axis=1)
    return refined + origin if moved_px.max() < REACH_PX else corners_px


def _crop_around(gray: ImageU8, corners_px: Floats, margin_px: float) -> tuple[FloatMap, Floats]:
    reach = int(margin_px) + 1
    x0, y0 = np.maximum(np.floor(corners_px.min(axis=0)).astype(int) - reach, 0)
    x1, y1 = np.ceil(corners_px.max(axis=0)).astype(int) + reach
    return gray[y0:y1, x0:x1].astype(np.float32), np.array([x0, y0], np.float64)


def _fit_edge(patch: FloatMap, start: Floats, end: Floats) -> Floats:
    """Fit a (3,) homogeneous line to a black-to-white edge, or return NaN if there is none."""
    length_px = float(np.linalg.norm(end - start))
    along = (end - start) / length_px
    outward = np.array([-along[1], along[0]])
    fractions = np.linspace(MARGIN, 1 - MARGIN, max(8, int(length_px)))
    offsets_px = np.arange(-REACH_PX, REACH_PX + STEP_PX, STEP_PX)
    bases = start + fractions[:, None] * (end - start)
    points = bases[:, None, :] + offsets_px[:, None] * outward
    rise = np.diff(_sample(patch, points), axis=1).clip(min=0)
    strength = rise.sum(axis=1)
    with np.errstate(invalid="ignore"):
        edge_px = (rise * (offsets_px[:-1] + STEP_PX / 2)).sum(axis=1) / strength
    return _fit_line(bases + edge_px[:, None] * outward, strength)


def _sample(patch: FloatMap, points: Floats) -> Floats:
    """Interpolate an image bilinearly at a grid of (..., 2) x, y points."""
    columns, rows = (np.ascontiguousarray(points[..., i], np.float32) for i in range(2))
    sampled = cv2.remap(patch, columns, rows, cv2.INTER_LINEAR)
    return np.asarray(sampled, np.float64)


def _fit_line(points: Floats, strength: Floats) -> Floats:
    """Fit a line to the strong edge points, discarding the worst 20%."""
    # On so few values, NumPy's median and quantile take ten times as long as sorting.
    clear = strength > median(strength.tolist()) / 2
    if clear.sum() < 4:
        return np.full(3, np.nan)
    line = _total_least_squares(points[clear])
    distances = np.abs(points[clear] @ line[:2] + line[2])
    limit = np.sort(distances)[int(0.8 * (len(distances) - 1))]
    return _total_least_squares(points[clear][distances <= limit])


def _total_least_squares(points: Floats) -> Floats:
    """Fit a line to (N, 2) points; return (a, b, c) of ax + by + c = 0 with a unit normal."""
    center = points.mean(axis=0)
    normal = np.linalg.svd(points - center, full_matrices=False)[2][1]
    return np.array([normal[0], normal[1], -normal @ center])


def refit_corners(gray: ImageU8, tag: TagPose) -> Floats | None:
    """Fit a tag's (4, 2) corners to all edges of its pattern in an (H, W) image.

    White glows into black, so the outline of the black square alone is too small, by up to 2.5% in
    real photos. The inner edges face both ways, which separates that glow from the tag's size.

    Returns:
        The corners, or None if too few edges are where they should be, as on a bent or hidden card.
    """
    edges, normals = _list_cell_edges(tag.id)
    square = CELLS / 2 * np.array([(-1, 1), (1, 1), (1, -1), (-1, -1)], np.float32)
    corners_px = np.array(tag.corners_px, np.float32)
    across = np.linspace(-0.45, 0.45, 37)
    for _ in range(REFIT_PASSES):
        to_image = cv2.getPerspectiveTransform(square, corners_px)
        lines_px = cv2.perspectiveTransform(
            edges[:, None] + across[:, None] * normals[:, None], to_image
        )
        cell_px = float(np.ptp(corners_px, axis=0).max() / CELLS)
        patch, origin = _crop_around(gray, corners_px, cell_px)
        profiles = _sample(patch, lines_px - origin)
        contrasts = profiles[:, -9:].mean(axis=1) - profiles[:, :9].mean(axis=1)
        is_edge = contrasts > MIN_EDGE_CONTRAST * np.percentile(contrasts, 75)
        rise = np.diff(profiles, axis=1).clip(min=0) ** 2 + 1e-9
        cell_px = np.linalg.norm(lines_px[:, -1] - lines_px[:, 0], axis=1) / np.ptp(across)
        offsets_px = cell_px * (rise @ (across[1:] + across[:-1]) / 2) / rise.sum(axis=1)
        # An edge's offset is linear in a small homography of the pattern, and in the glow.
        points = np.column_stack([edges / CELLS, np.ones(len(edges))])
        outward = (normals * edges).sum(axis=1, keepdims=True)
        design = np.hstack(
            [normals[:, :1] * points, normals[:, 1:] * points, outward * points[:, :2]]
        )
        design = np.column_stack([cell_px[:, None] * design, np.ones(len(edges))])
        weights = is_edge.astype(np.float64)
        for _ in range(5):
            change = np.linalg.lstsq(design * weights[:, None], offsets_px * weights)[0]
            misses_px = design @ change - offsets_px
            weights = is_edge / np.hypot(1, misses_px / EDGE_SD_PX)
        scaled = np.column_stack([square / CELLS, np.ones(4)])
        moved = (
            square
            + scaled @ change[:6].reshape(2, 3).T
            + square * (scaled[:, :2] @ change[6:8])[:, None]
        )
        corners_px = cv2.perspectiveTransform(moved[None], to_image)[0].astype(np.float32)
    is_fitted = is_edge & (np.abs(misses_px) < np.maximum(2 * EDGE_SD_PX, cell_px / 15))
    return corners_px.astype(np.float64) if is_fitted.mean() >= MIN_FITTED_EDGES else None


@lru_cache(maxsize=8)
def _list_cell_edges(tag_id: int) -> tuple[Floats, Floats]:
    """Return (N, 2) points on a tag's edges, in cells from its center, and normals toward white."""
    is_white = np.pad(render_tag_cells(tag_id) > 0, 1, constant_values=True).astype(int)
    points = []
    normals = []
    for axis, normal in ((1, np.array([1.0, 0.0])), (0, np.array([0.0, 1.0]))):
        steps = np.diff(is_white, axis=axis)
        for row, column in np.argwhere(steps):
            middle = np.array([column, row]) - (CELLS + 1) / 2 + normal / 2
            for along in (-0.2, 0.2):
                points.append(middle + along * normal[::-1])
                normals.append(steps[row, column] * normal)
    return np.array(points), np.array(normals)


@lru_cache
def _shared_detector(decimation: float) -> SharedDetector:
    return SharedDetector(FAMILY, decimation)


def _detect_clear(gray: ImageU8, decimation: float) -> list[Detection]:
    candidates = _shared_detector(decimation).detect(gray)
    return [
        detection for detection in candidates if detection.decision_margin >= LOWEST_DECISION_MARGIN
    ]


def _search(gray: ImageU8) -> list[Detection]:
    """Detect the evenly lit and the partly shaded tags, and try harder if there are none.

    Half resolution is five times faster than full, but is not precise enough for small tags.
    """
    found = _detect_clear(gray, 2.0)
    if not found or not all(is_refinable(detection.corners) for detection in found):
        found = _detect_clear(gray, 1.0)
    for shaded in _detect_clear(np.asarray(cv2.LUT(gray, COMMON_SHADOW_CURVE), np.uint8), 2.0):
        if _is_new(shaded, found):
            found.append(shaded)
    lifted = (np.asarray(cv2.LUT(gray, curve), np.uint8) for curve in SHADOW_CURVES)
    return found or next(filter(None, (_detect_clear(variant, 2.0) for variant in lifted)), [])


def _search_by_hint(gray: ImageU8, hint: TagHint) -> list[Detection]:
    """Search the image coarsely, and thoroughly only around what that finds or fails to find."""
    found = _search_region(gray, hint.region) if hint.is_alone else []
    if any(detection.tag_id == hint.id for detection in found):
        return found
    decimation = 4.0 if min(gray.shape) >= LARGE_IMAGE_PX else 2.0
    lifted = np.asarray(cv2.LUT(gray, COMMON_SHADOW_CURVE), np.uint8)
    for coarse in (*_detect_clear(gray, decimation), *_detect_clear(lifted, decimation)):
        if _is_new(coarse, found):
            side_px = float(np.ptp(coarse.corners, axis=0).max())
            around = Region.around(coarse.corners.tolist(), side_px / 2)
            found += [
                detection for detection in _search_region(gray, around) if _is_new(detection, found)
            ]
    is_missing = not any(hint.id in (None, detection.tag_id) for detection in found)
    if is_missing and not hint.is_alone:
        found += [
            detection
            for detection in _search_region(gray, hint.region)
            if _is_new(detection, found)
        ]
    return found


def _search_region(gray: ImageU8, region: Region | None) -> list[Detection]:
    whole = Region.whole(gray.shape[1], gray.shape[0])
    inside = (region or whole).intersect(whole)
    if min(inside.width, inside.height) < MIN_IMAGE_SIDE_PX:
        return []
    x0, y0 = (start_px // ALIGNMENT_PX * ALIGNMENT_PX for start_px in (inside.x0, inside.y0))
    found = _search(np.ascontiguousarray(gray[y0 : inside.y1, x0 : inside.x1]))
    origin = np.array([x0, y0])
    return [replace(tag, center=tag.center + origin, corners=tag.corners + origin) for tag in found]


def _is_new(detection: Detection, found: Iterable[Detection]) -> bool:
    reach_px = math.dist(detection.center, detection.corners[0]) / 2
    return all(math.dist(detection.center, fruitlet.center) > reach_px for fruitlet in found)


def detect_tags(
    image: ImageU8,
    calibration: Calibration | None = None,
    tag_size_mm: float = TAG_SIZE_MM,
    hint: TagHint | None = None,
) -> tuple[TagPose, ...]:
    """Detect all tags in an (H, W, 3) or (H, W) image, including duplicates.

    Without a calibration, the tags have no pose. With a `hint`, other tags than the one that it is
    about may be missed if they are small or shaded.
    """
    if min(image.shape[:2]) < MIN_IMAGE_SIDE_PX:
        return ()
    gray = np.ascontiguousarray(as_gray(image))
    found = _search(gray) if hint is None else _search_by_hint(gray, hint)
    return tuple(_make_tag_pose(detection, gray, calibration, tag_size_mm) for detection in found)


def choose_tag(
    tags: Iterable[TagPose], expected_id: int | None, size_px: tuple[int, int]
) -> TagPose | None:
    """Return the expected tag, or else the one nearest the image center.

    `size_px` is the image's width and height.
    """
    center = np.array([(side - 1) / 2 for side in size_px])

    def rank(tag: TagPose) -> tuple[bool, float]:
        distance_px = np.linalg.norm(np.array(tag.center_px) - center)
        return tag.id != expected_id, float(distance_px)

    return min(tags, key=rank, default=None)


def _make_tag_pose(
    detection: Detection, gray: ImageU8, calibration: Calibration | None, tag_size_mm: float
) -> TagPose:
    """Refine a detection's corners and, given a calibration, estimate the tag's 3D pose."""
    corners = refine_corners(gray, detection.corners - HALF_PIXEL)
    center = _intersect_diagonals(corners)
    pose = None if calibration is None else solve_tag_pose(corners, calibration, tag_size_mm)
    translation, rotation = pose or (None, None)
    return TagPose(
        id=int(detection.tag_id),
        center_px=(float(center[0]), float(center[1])),
        corners_px=tuple((float(x), float(y)) for x, y in corners),
        translation_mm=translation,
        rotation=rotation,
        decision_margin=float(detection.decision_margin),
    )


def _intersect_diagonals(corners: Floats) -> Floats:
    """Return the (2,) intersection of the diagonals, which is the tag's projected center."""
    first, second = corners[2] - corners[0], corners[3] - corners[1]
    fraction = np.linalg.solve(np.column_stack((first, -second)), corners[1] - corners[0])[0]
    return np.asarray(corners[0] + fraction * first)


Pose = tuple[tuple[float, float, float], tuple[tuple[float, float, float], ...]]


def solve_tag_pose(corners: Floats, calibration: Calibration, tag_size_mm: float) -> Pose | None:
    """Estimate a tag's translation in mm and rotation from its four corners, or None.

    Of the two poses that fit a square, the better one is used. The tag frame is x right, y down and
    z away from the viewer. It matches the camera frame for an upright tag seen head-on.
    """
    half = tag_size_mm / 2
    square_mm = np.array([(-half, half, 0), (half, half, 0), (half, -half, 0), (-half, -half, 0)])
    focal = calibration.focal_px
    camera_matrix = np.array(
        [(focal, 0, calibration.cx_px), (0, focal, calibration.cy_px), (0, 0, 1)]
    )
    count, rotations, translations, _errors = cv2.solvePnPGeneric(
        square_mm, corners, camera_matrix, None, flags=cv2.SOLVEPNP_IPPE_SQUARE
    )
    if not count:
        return None
    x, y, z = (float(value) for value in np.ravel(translations[0]))
    rotation = np.asarray(cv2.Rodrigues(rotations[0])[0], np.float64)
    if not (np.isfinite([x, y, z]).all() and np.isfinite(rotation).all() and z > 0):
        return None
    rows = tuple((float(row[0]), float(row[1]), float(row[2])) for row in rotation)
    return (x, y, z), rows


def detect_other_family(image: ImageU8) -> str:
    """Identify an unsupported tag in an (H, W, 3) or (H, W) image.

    Returns:
        The family, such as `tag25h9` or `ArUco 6x6`, or an empty string if there is none.
    """
    if min(image.shape[:2]) < MIN_IMAGE_SIDE_PX:
        return ""
    whole = np.ascontiguousarray(as_gray(image))
    clear = [
        detection.family
        for detection in _other_family_detector().detect(whole)
        if detection.decision_margin >= LOWEST_DECISION_MARGIN
    ]
    return clear[0] if clear else _detect_aruco_family(whole)


def _detect_aruco_family(gray: ImageU8) -> str:
    """Return the most common ArUco marker family in an image, or "" if there is none."""
    small = cv2.resize(gray, None, fx=ARUCO_SCALE, fy=ARUCO_SCALE, interpolation=cv2.INTER_AREA)
    counts = count_markers(np.asarray(small, np.uint8), MIN_ARUCO_SIDE_PX)
    seen = {name: count for name, count in counts.items() if count and name not in IGNORED_FAMILIES}
    return max(seen, key=lambda name: seen[name], default="")


@lru_cache(maxsize=1)
def _other_family_detector() -> SharedDetector:
    first, *others = OTHER_APRILTAG_FAMILIES
    return SharedDetector(first, others=others)


def render_tag_cells(tag_id: int) -> ImageU8:
    """Return an upright tag's (8, 8) pattern, with 0 for black and 255 for white."""
    family = cv2.aruco.getPredefinedDictionary(cv2.aruco.DICT_APRILTAG_36h11)
    # OpenCV draws the family upside down.
    return np.rot90(np.asarray(cv2.aruco.generateImageMarker(family, tag_id, CELLS), np.uint8), 2)


class TagReader(Protocol):
    """A function that detects the tags in an image."""

    def __call__(
        self,
        image: ImageU8,
        calibration: Calibration | None = None,
        tag_size_mm: float = TAG_SIZE_MM,
        hint: TagHint | None = None,
    ) -> tuple[TagPose, ...]:
        """Detect the tags in an image."""


def find_in_right(
    read_tags: TagReader, right: ImageU8, tag: TagPose | None, calibration: Calibration
) -> TagPose | None:
    """Find a left-image tag in the (H, W, 3) right image, without computing its pose.

    The expected region is searched first, and then the whole image, with care along the tag's rows.
    """
    if tag is None:
        return None
    everywhere = Region.whole(right.shape[1], right.shape[0])
    expected = predict_right_region(tag, calibration, everywhere)
    found: list[TagPose] = []
    rows = None
    if expected is not None:
        in_crop = read_tags(np.ascontiguousarray(right[expected.slices]), None)
        found = [
            _to_image_coordinates(candidate, expected)
            for candidate in in_crop
            if candidate.id == tag.id
        ]
        rows = replace(everywhere, y0=expected.y0, y1=expected.y1)
    found = found or [
        candidate
        for candidate in read_tags(right, hint=TagHint(tag.id, rows))
        if candidate.id == tag.id
    ]
    return choose_tag(found, tag.id, (everywhere.width, everywhere.height))


def predict_right_region(tag: TagPose, calibration: Calibration, image: Region) -> Region | None:
    """Return the tag's expected region in the right image, with a margin of one tag width."""
    if tag.range_mm is None:
        return None
    columns = [x for x, _ in tag.corners_px]
    rows = [y for _, y in tag.corners_px]
    margin = max(max(columns) - min(columns), max(rows) - min(rows))
    shift = calibration.disparity_px(tag.range_mm)
    region = Region(
        math.floor(min(columns) - shift - margin),
        math.floor(min(rows) - margin),
        math.ceil(max(columns) - shift + margin),
        math.ceil(max(rows) + margin),
    ).intersect(image)
    large_enough = min(region.width, region.height) >= MIN_CROP_PX
    return region if large_enough else None


def _to_image_coordinates(tag: TagPose, region: Region) -> TagPose:
    x, y = tag.center_px
    return replace(
        tag,
        center_px=(x + region.x0, y + region.y0),
        corners_px=tuple((cx + region.x0, cy + region.y0) for cx, cy in tag.corners_px),
    )
