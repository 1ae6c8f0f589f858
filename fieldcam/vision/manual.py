"""Measuring a fruit that the operator points at, or whose two edges the operator marks."""

import math
from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from fieldcam.errors import InputError
from fieldcam.types import (
    Calibration,
    Detection,
    DisparityWindow,
    Ellipse,
    Flag,
    Instance,
    Mask,
    Region,
    TagPose,
)
from fieldcam.types.results import PointPx, SpanPx, get_center_px
from fieldcam.vision.clustering import compute_cloud
from fieldcam.vision.search import AnalysisTask
from fieldcam.vision.segmentation import MAX_COVERED
from fieldcam.vision.sizing import SizedOutline, Surface, size_span
from fieldcam.vision.stages import Parameters, Stages, make_fruitlet

MIN_SPAN_PX = 12.0
"""A shorter span has too few pixels for its depth."""
SPAN_DEPTH_FRACTION = 0.7
"""The central part of a span that gives its depth. The rim may show the background."""


def measure_manually(
    stages: Stages,
    task: AnalysisTask,
    tag: TagPose | None,
    known: DisparityWindow,
    fruitlets: Sequence[Detection],
    at_px: PointPx | SpanPx,
) -> Detection | None:
    """Implement `Pipeline.measure_at`, given a pair's `known` disparity and its fruitlets."""
    matcher = stages.matchers[task.settings.stereo]
    if len(at_px) == 4:
        window = task.compute_local_disparity(matcher, tag, known, at_px)
        return _measure_span(at_px, window, task.calibration, stages.parameters)
    detected = next((fruitlet for fruitlet in fruitlets if fruitlet.mask.covers(at_px)), None)
    if detected is not None and detected.diameter_mm is not None:
        return _as_manual(detected)
    new = stages.segmenter.outline_at(task.pair.left, at_px, task.estimate_px_per_mm(tag))
    if new is None or (detected is not None and not _is_mostly_inside(detected, new)):
        return detected and _as_manual(detected)
    window = task.compute_local_disparity(matcher, tag, known, at_px)
    # The other fruitlets show which part of the new outline is occluded.
    others = [
        Instance(
            fruitlet.box_px,
            fruitlet.score,
            fruitlet.mask,
            fruitlet.mask.window.astype(np.float32),
            None,
        )
        for fruitlet in fruitlets
        if fruitlet.mask.area_px and not _is_mostly_inside(fruitlet, new)
    ]
    return _as_manual(stages.measure(task, [new, *others], window)[0])


def insert_manual(fruitlets: Sequence[Detection], manual: Detection) -> tuple[Detection, ...]:
    """Put a manual fruitlet in place of the one at its center, or else after the others."""
    is_same = (
        fruitlet.mask is manual.mask or fruitlet.mask.covers(manual.center_px)
        for fruitlet in fruitlets
    )
    index = next((k for k, same in enumerate(is_same) if same), len(fruitlets))
    return (*fruitlets[:index], replace(manual, id=index), *fruitlets[index + 1 :])


def check_position(at_px: PointPx | SpanPx, size_px: tuple[int, int]) -> None:
    """Raise InputError if a point or span is outside an image of this width and height."""
    width, height = size_px
    for x, y in (at_px[:2], at_px[-2:]):
        if not (0 <= x <= width - 1 and 0 <= y <= height - 1):
            raise InputError(
                f"The point {x:g},{y:g} is outside the image of {width} x {height} pixels.",
                "Give x and y in pixels from the top left corner of the left image.",
            )


def _measure_span(
    span_px: SpanPx, window: DisparityWindow, calibration: Calibration, parameters: Parameters
) -> Detection:
    """Build the fruitlet between two marked edges, or raise InputError if it has no size."""
    x, y = get_center_px(span_px)
    width_px = math.dist(span_px[:2], span_px[2:])
    if width_px < MIN_SPAN_PX:
        raise InputError(
            f"The two edges are only {width_px:.0f} px apart.",
            "Mark opposite edges of the fruitlet.",
        )
    region = Region.around([(x, y)], width_px / 2 + 1).intersect(window.region)
    rows, columns = np.mgrid[region.slices]
    radii = np.hypot(columns - x, rows - y) / (width_px / 2)
    mask, inner = (Mask(region.x0, region.y0, radii <= limit) for limit in (1, SPAN_DEPTH_FRACTION))
    surface = Surface.from_mask(inner, window)
    size = size_span(span_px, surface, calibration)
    cloud = compute_cloud(mask, window, calibration, parameters.clouds)
    if size is None or cloud.centroid_mm is None:
        raise InputError(
            "There is no reliable depth between these edges.",
            f"Both cameras must see the fruitlet at {x:.0f},{y:.0f}. Check the marks, or retake the"
            " photo.",
        )
    if not parameters.sizing.min_diameter_mm <= size[0] <= parameters.sizing.max_diameter_mm:
        raise InputError(
            f"The two edges are {size[0]:.1f} mm apart.", "Mark opposite edges of one fruitlet."
        )
    box_px = (x - width_px / 2, y - width_px / 2, x + width_px / 2, y + width_px / 2)
    instance = Instance(box_px, 1.0, mask, mask.window.astype(np.float32), None)
    sized = SizedOutline(
        *size, Ellipse((x, y), width_px, width_px, 0.0), surface.median_px, 1.0, ()
    )
    return _as_manual(make_fruitlet(0, instance, cloud, sized, calibration))


def _as_manual(fruitlet: Detection) -> Detection:
    flags = tuple(dict.fromkeys((*fruitlet.flags, Flag.MANUAL)))
    cluster = fruitlet.cluster if fruitlet.in_target else None
    return replace(fruitlet, in_target=True, cluster=cluster, flags=flags)


def _is_mostly_inside(fruitlet: Detection, outlined: Instance) -> bool:
    """Return whether a detection is the same fruit as a new outline, or a part of it."""
    return fruitlet.mask.count_overlap_px(outlined.visible) > MAX_COVERED * fruitlet.mask.area_px
