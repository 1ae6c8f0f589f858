"""Fast synthetic images and results that need neither ray tracing nor networks.

Positions match the rendered orchard, and sizes have the camera's typical errors. Fruitlets are
painted as spheres with a stalk and a calyx, with depth and object IDs for occlusion. A hundred
sketches take seconds, so a test can store a whole season.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache

import cv2
import numpy as np

from export.simulator.capture import compute_camera_pose, get_calibration, make_raw_pair
from export.simulator.materials import tag_image
from export.simulator.meshes import F32, I32
from export.simulator.plan import BlockPlan, FruitletPlan
from export.simulator.render import CameraPose
from export.simulator.scene import SceneFruitlet, lay_out_cluster
from fieldcam.types import (
    TAG_SIZE_MM,
    AnalysisResult,
    Calibration,
    Detection,
    DisparityWindow,
    Ellipse,
    Expectation,
    Flag,
    Floats,
    ImageU8,
    Mask,
    Points,
    RawPair,
    Region,
    Settings,
    Status,
    TagPose,
    Verdict,
)
from fieldcam.types.serialization import dump_json
from support.factories.blocks import sample_reported_sds_mm

NO_BALL = -1
BACKGROUND_MM = 650.0
"""The depth of the background."""
_LEAVES = 60
_LEAF_MM = (14.0, 45.0)
_CARD_CELLS = 10
"""The width of the printed tag in cells, including its white border."""
DOWNSAMPLE = 4
"""The downsampling factor of a sketch relative to the camera."""
MIN_DETECTED_FRACTION, MIN_SIZED_FRACTION = 0.12, 0.45
"""The visible fractions needed for a fruitlet to be detected and to be sized."""
MAX_VIEWS = 6
_CLOUD_POINTS = 60


_SKIN, _LEAF, _DARK = (np.array(rgb, np.float32) for rgb in ((150, 172, 124), (58, 92, 40), 14))
_STALK, _SEPAL, _ANTHER = (110, 132, 80), (150, 160, 140), (205, 120, 70)


@dataclass(frozen=True, slots=True, eq=False)
class Ball:
    """A fruitlet as a sphere in the camera frame."""

    center_mm: F32
    diameter_mm: float
    strokes: tuple[tuple[F32, float, tuple[int, int, int]], ...] = ()
    """The stalk and calyx as lines: an (N, 3) path from the center, a width in mm and a color."""


@dataclass(frozen=True, slots=True, eq=False)
class PaintedView:
    """One camera's painted image, with (h, w) depth and sphere indices."""

    image: ImageU8
    """(h, w, 3)"""
    depth_mm: F32
    ball: I32
    """The index of the visible sphere, or `NO_BALL`."""


def paint(
    balls: Sequence[Ball], corners_mm: Floats, tag_id: int, camera: Calibration, seed: int
) -> PaintedView:
    """Paint spheres and a tag, given in the camera frame, over leaves drawn from `seed`.

    The tag's four corners run clockwise from the upper left.
    """
    shape = camera.height_px, camera.width_px
    canvas = _paint_leaves(camera, seed).copy()
    depth = np.full(shape, BACKGROUND_MM, np.float32)
    seen = np.full(shape, NO_BALL, np.int32)
    _paint_card(canvas, depth, camera, corners_mm, tag_id)
    for ball in balls:
        for path_mm, width_mm, color in ball.strokes:
            path = np.rint(16 * camera.project(ball.center_mm + path_mm)).astype(np.int32)
            width = max(round(width_mm * camera.px_per_mm(float(ball.center_mm[2]))), 1)
            cv2.polylines(canvas, [path], False, color, width, shift=4)
    for index, ball in enumerate(balls):
        _paint_ball(canvas, depth, seen, camera, index, ball)
    return PaintedView(np.clip(canvas, 0, 255).astype(np.uint8), depth, seen)


@lru_cache(maxsize=1)
def _paint_leaves(camera: Calibration, seed: int) -> F32:
    """Paint the (h, w, 3) background, which is distant enough for both cameras to share."""
    rng = np.random.default_rng(seed)
    canvas = np.empty((camera.height_px, camera.width_px, 3), np.float32)
    canvas[:] = _DARK
    px_per_mm = camera.px_per_mm(BACKGROUND_MM)
    for _ in range(_LEAVES):
        center = rng.uniform((0, 0), camera.size_px)
        length = rng.uniform(*_LEAF_MM) * px_per_mm
        color = _LEAF * rng.uniform(0.35, 1.0)
        box = (center.tolist(), (length * 2, length), float(rng.uniform(0, 180)))
        cv2.ellipse(canvas, box, color.tolist(), -1, cv2.LINE_AA)
    return canvas


def _paint_card(
    canvas: F32, depth: F32, camera: Calibration, corners_mm: Floats, tag_id: int
) -> None:
    """Paint the tag with these (4, 3) corners into the color and depth maps in place."""
    printed = tag_image(tag_id)
    side = printed.shape[0]
    of_print = np.array([[0, 0], [side, 0], [side, side], [0, side]], np.float32) - 0.5
    onto = cv2.getPerspectiveTransform(of_print, camera.project(corners_mm).astype(np.float32))
    size = camera.size_px
    ink = cv2.warpPerspective(printed, onto, size, flags=cv2.INTER_AREA)
    card = cv2.warpPerspective(np.ones_like(printed), onto, size)
    canvas *= 1 - card[..., None]
    canvas += (225 * ink * card + 12)[..., None] * card[..., None]
    depth[card > 0.5] = float(corners_mm[:, 2].mean())


def _paint_ball(
    canvas: F32, depth: F32, seen: I32, camera: Calibration, index: int, ball: Ball
) -> None:
    """Paint a fruitlet as a sphere, updating the color, depth and index maps in place."""
    x, y = camera.project(ball.center_mm)
    range_mm = float(ball.center_mm[2])
    radius_mm = ball.diameter_mm / 2
    radius = radius_mm * camera.px_per_mm(range_mm)
    rows = slice(max(0, int(y - radius)), max(0, int(y + radius) + 2))
    columns = slice(max(0, int(x - radius)), max(0, int(x + radius) + 2))
    part = depth[rows, columns]
    v, u = np.mgrid[rows, columns][:, : part.shape[0], : part.shape[1]]
    across = (u - x) / radius
    down = (v - y) / radius
    facing = np.sqrt(np.clip(1 - across**2 - down**2, 0, None)).astype(np.float32)
    front = range_mm - radius_mm * facing
    nearer = (facing > 0) & (front < part)
    part[nearer] = front[nearer]
    seen[rows, columns][nearer] = index
    light = 0.3 + 0.7 * facing + 0.15 * (facing > 0.97)
    canvas[rows, columns][nearer] = (light[..., None] * _SKIN)[nearer]


def card_corners_mm(center_mm: F32, rotation: F32) -> Floats:
    """Return the tag's (4, 3) corners with its white border, clockwise from the upper left."""
    half = TAG_SIZE_MM * _CARD_CELLS / 8 / 2
    corners = np.array([[-1, -1, 0], [1, -1, 0], [1, 1, 0], [-1, 1, 0]], np.float32) * half
    return np.asarray(corners @ rotation.T + center_mm)


@dataclass(frozen=True, slots=True, eq=False)
class ClusterSketch:
    """A sketched capture of a cluster with its synthetic result."""

    raw: RawPair
    content: bytes
    """The serialized result."""
    fruit: tuple[FruitletPlan, ...]
    """The true fruitlet of each detection, by detection ID."""


@dataclass(frozen=True, slots=True)
class SketchedVisit:
    """The day and tag of a sketched capture."""

    day: int
    tag_id: int


def sketch_visits(
    block: BlockPlan, cluster_index: int, visits: Sequence[SketchedVisit]
) -> Iterator[ClusterSketch]:
    """Yield a quick drawing and simulated analysis of a cluster for each visit.

    The results are deterministic and in date order.
    """
    return (_sketch_visit(block, cluster_index, visit) for visit in visits)


def downsample_calibration(camera: Calibration) -> Calibration:
    """Return the calibration for images that are `DOWNSAMPLE` times smaller."""
    return Calibration(
        camera.width_px // DOWNSAMPLE,
        camera.height_px // DOWNSAMPLE,
        camera.focal_px / DOWNSAMPLE,
        (camera.cx_px + 0.5) / DOWNSAMPLE - 0.5,
        (camera.cy_px + 0.5) / DOWNSAMPLE - 0.5,
        camera.baseline_mm,
    )


def _sketch_visit(block: BlockPlan, cluster_index: int, visit: SketchedVisit) -> ClusterSketch:
    plan = block.clusters[cluster_index]
    camera = get_calibration(block)
    hung = lay_out_cluster(plan, visit.day)
    small = downsample_calibration(camera)
    views = []
    # Like an operator, look from another side if a fruitlet is hidden.
    for view in range(MAX_VIEWS):
        pose = compute_camera_pose(plan, hung.tag_center_mm, visit.day, view, camera)
        balls = [_make_ball(each, pose) for each in hung.fruitlets]
        tag_mm = pose.apply(hung.tag_center_mm)
        tag_rotation = pose.rotation @ hung.tag_rotation
        corners = card_corners_mm(tag_mm, tag_rotation)
        left = paint(balls, corners, visit.tag_id, small, plan.seed)
        fractions = (
            (left.ball == k).sum() / _whole_px(ball, small) for k, ball in enumerate(balls)
        )
        views.append((min(fractions, default=1.0), balls, tag_mm, tag_rotation, corners, left))
        if views[-1][0] >= MIN_SIZED_FRACTION:
            break
    _, balls, tag_mm, tag_rotation, corners, left = max(views, key=lambda each: each[0])
    aside = np.array([camera.baseline_mm, 0, 0], np.float32)
    others = [replace(ball, center_mm=ball.center_mm - aside) for ball in balls]
    right = paint(others, corners - aside, visit.tag_id, small, plan.seed)
    rng = np.random.default_rng([plan.seed, 8, visit.day])
    detected = _detect_balls(balls, left, small, rng)
    fruitlets = tuple(detected.values())
    whole = Region.whole(*small.size_px)
    window = DisparityWindow(whole, small.disparity_px(left.depth_mm).astype(np.float32))
    result = AnalysisResult(
        tag=_make_tag_pose(visit.tag_id, tag_mm, tag_rotation, small),
        tags_seen=(visit.tag_id,),
        fruitlets=fruitlets,
        verdict=Verdict(Status.ACCEPT),
        window=window,
        calibration=small,
        settings=Settings(),
        expectation=Expectation(visit.tag_id),
    )
    raw = make_raw_pair((left.image, right.image), visit.day, cluster_index, 0)
    fruit = tuple(plan.fruitlets[hung.fruitlets[index].id] for index in detected)
    return ClusterSketch(raw, dump_json(result), fruit)


def _make_ball(fruitlet: SceneFruitlet, pose: CameraPose) -> Ball:
    """Reduce a fruitlet to a sphere, with strokes for its stalk, neck, sepals and stamens."""
    anatomy = fruitlet.anatomy
    axis = pose.rotation @ fruitlet.axis
    top = axis * anatomy.top_mm
    across = np.cross(axis, (0, 0, 1))
    lean = anatomy.sepal_lean_rad + anatomy.sepal_curl_rad / 2
    tips = (
        top + anatomy.sepal_mm * (axis * np.cos(lean) + side * across * np.sin(lean))
        for side in (-1, 1)
    )
    spur = pose.rotation @ -fruitlet.center_mm
    strokes = (
        ([spur, -axis * anatomy.base_mm, 0 * axis], 2 * anatomy.stalk_radius_mm, _STALK),
        ([top, top + 0.6 * anatomy.sepal_mm * axis], anatomy.neck_radius_mm, _ANTHER),
        ([0 * axis, top - axis * anatomy.neck_radius_mm], 1.6 * anatomy.neck_radius_mm, _SEPAL),
        ([next(tips), top, next(tips)], 1.0, _SEPAL),
    )
    arrays = tuple(
        (np.array(path, np.float32), width_mm, color) for path, width_mm, color in strokes
    )
    return Ball(pose.apply(fruitlet.center_mm), fruitlet.diameter_mm, arrays)


def _detect_balls(
    balls: Sequence[Ball], seen: PaintedView, camera: Calibration, rng: np.random.Generator
) -> dict[int, Detection]:
    """Simulate detection and sizing of the sufficiently visible spheres, keyed by index.

    The IDs are shuffled so that they do not reveal identity.
    """
    sds = sample_reported_sds_mm(rng, len(balls))
    errors = rng.normal(0.0, sds)
    found: dict[int, Detection] = {}
    for index in rng.permutation(len(balls)):
        pixels = seen.ball == index
        ball = balls[index]
        fraction = min(1.0, float(pixels.sum() / _whole_px(ball, camera)))
        if fraction >= MIN_DETECTED_FRACTION:
            size = ball.diameter_mm + float(errors[index]), float(sds[index])
            mask = Mask(0, 0, pixels).tight
            found[int(index)] = _make_fruitlet(len(found), ball, mask, fraction, size, camera)
    return found


def _whole_px(ball: Ball, camera: Calibration) -> float:
    """Return the area in pixels that a sphere would cover if nothing occluded it."""
    return float(np.pi / 4 * (ball.diameter_mm * camera.px_per_mm(float(ball.center_mm[2]))) ** 2)


def _make_fruitlet(
    number: int, ball: Ball, mask: Mask, fraction: float, size: tuple[float, float],
    camera: Calibration,
) -> Detection:  # fmt: skip
    """Build the simulated detection of a sphere, with a size only if enough is visible.

    `fraction` is its visible fraction, and `size` its measured diameter and standard deviation in
    mm.
    """
    sized = fraction >= MIN_SIZED_FRACTION
    x, y = camera.project(ball.center_mm).tolist()
    radius = ball.diameter_mm / 2
    surface_mm = float(ball.center_mm[2]) - 0.7 * radius
    side = ball.diameter_mm * camera.px_per_mm(float(ball.center_mm[2]))
    region = mask.region
    return Detection(
        id=number,
        in_target=True,
        diameter_mm=round(size[0], 2) if sized else None,
        sd_mm=round(size[1], 2) if sized else None,
        center_px=(x, y),
        box_px=(region.x0, region.y0, region.x1, region.y1),
        score=0.95,
        disparity_px=camera.disparity_px(surface_mm),
        range_mm=surface_mm,
        visible_fraction=fraction,
        flags=() if sized else (Flag.HIDDEN,),
        mask=mask,
        outline=Ellipse((x, y), side, side, 0.0),
        cluster=0,
        centroid_mm=(float(ball.center_mm[0]), float(ball.center_mm[1]), surface_mm),
        cloud_mm=_sample_surface(ball.center_mm, radius),
    )


def _sample_surface(center_mm: F32, radius_mm: float) -> Points:
    """Return evenly spread points on the hemisphere that faces the camera."""
    step = np.arange(_CLOUD_POINTS)
    z = -(step + 0.5) / _CLOUD_POINTS
    around = step * np.pi * (3 - np.sqrt(5))
    level = np.sqrt(1 - z**2)
    unit = np.stack([level * np.cos(around), level * np.sin(around), z], axis=1)
    return (center_mm + radius_mm * unit).astype(np.float32)


def _make_tag_pose(tag_id: int, center_mm: F32, rotation: F32, camera: Calibration) -> TagPose:
    """Build the detection of a tag from its true 3D center and (3, 3) rotation."""
    corners = camera.project(card_corners_mm(center_mm, rotation * 0.8))
    x, y = camera.project(center_mm).tolist()
    return TagPose(
        tag_id,
        (x, y),
        tuple((float(u), float(v)) for u, v in corners[::-1]),
        (float(center_mm[0]), float(center_mm[1]), float(center_mm[2])),
        tuple((float(a), float(b), float(c)) for a, b, c in rotation),
        60.0,
    )
