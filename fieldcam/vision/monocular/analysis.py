"""The analysis of a phone's pass, from its frames to its one result.

All sizes of a pass share its cameras and its scale, so a pass that fits badly or whose scale is
uncertain gets no size at all, and its verdict says why.
"""

import math
from collections.abc import Sequence
from dataclasses import replace

import numpy as np
from threadpoolctl import threadpool_limits

from fieldcam._util.cpu import detect_cpu_class
from fieldcam._version import __version__
from fieldcam.tracking.tracks import combine_views
from fieldcam.types import (
    Calibration,
    Detection,
    Expectation,
    Flag,
    ImageU8,
    Presence,
    Reason,
    ReasonCode,
    Settings,
    Sighting,
    Status,
    TagPose,
    Verdict,
)
from fieldcam.types.images import PassFrame, SavedPass
from fieldcam.types.pass_results import OutlineRef, PassFruit, PassResult, PassView
from fieldcam.vision.monocular.adjustment import CORNERS, Adjustment, FittedSphere, PassGeometry
from fieldcam.vision.monocular.linking import MIN_LINKED_VIEWS, fit_pass
from fieldcam.vision.monocular.outlines import (
    FruitOutline,
    OutlinedView,
    estimate_tag_pose,
    find_tag,
    outline_fruit,
)
from fieldcam.vision.monocular.template_tracking import track_outlines
from fieldcam.vision.monocular.view_selection import REMEDIES, guess_camera
from fieldcam.vision.pipeline import Pipeline
from fieldcam.vision.stages import Stages, StageTimer

MIN_TAGGED_VIEWS = 3
MAX_SCALE_SD = 0.025
"""On renders, three quarters of the sizes with a larger relative sd were off by more than 3%."""
MAX_SD = 0.05
"""The largest relative sd of a size that is reported, including the errors of its outlines."""
MAX_FRUIT_RESIDUAL_SD = 2.0
"""A fruit with a larger RMS reprojection error is mismatched or has moved, and gets no size."""
MAX_PASS_RESIDUAL_SD = 0.9
"""The median outline of a good fit misses by half of its generous standard deviation.

In fits that had mixed up a bunch of grapes, it missed by more than all of it.
"""
STRETCHES = np.linspace(-0.3, 0.3, 31)
"""The natural logs of the vertical scale factors that `estimate_stretch` tries."""
MAX_STRETCH = 0.05
"""An image that is stretched by more gives wrong sizes. A rolling shutter causes less."""
CALM_SWING_MM = 3.0
"""If a card swings by less, an uncertain scale has another cause."""


def analyze_pass(
    pipeline: Pipeline,
    saved: SavedPass,
    images: Sequence[ImageU8],
    video_frames: Sequence[ImageU8],
    settings: Settings,
) -> PassResult:
    """Size the fruit of a pass.

    Args:
        pipeline: The networks.
        saved: The pass.
        images: The (H, W, 3) RGB image of each of its views.
        video_frames: The small frames of its loop, or none if they were not kept.
        settings: Of these, only the tag's size matters.
    """
    stages = pipeline.stages
    tag_size_mm = settings.tag_size_mm
    timer = StageTimer()
    # With a second thread on a busy computer, the adjustment took twenty times as long.
    with timer.stage("total"), threadpool_limits(1, "blas"):
        views = outline_views(stages, saved.frames, images, saved.tag_id, tag_size_mm)
        tracks = track_outlines(views, video_frames)
        fitted = fit_pass(views, tracks, tag_size_mm) if tracks else None
    verdict = Verdict(Status.ACCEPT)
    if (flaw := find_pass_flaw(views, fitted)) is not None:
        verdict = Verdict(Status.RETAKE, (Reason(flaw, REMEDIES[flaw]),))
        fitted = None
        views = [replace(view, outlines=()) for view in views]

    camera = fitted.geometry.camera if fitted else guess_camera(views[0].size_px)
    fruit = (
        tuple(measure_fruit(views, fitted.geometry, sphere) for sphere in fitted.fruit)
        if fitted
        else ()
    )
    fruit_of = {ref: pass_fruit for pass_fruit in fruit for ref in pass_fruit.track}
    described = []
    for index, view in enumerate(views):
        tag = view.tag and estimate_tag_pose(
            view.tag, np.array(view.tag.corners_px), camera, tag_size_mm
        )
        outlines = tuple(
            _to_detection(k, outline, fruit_of.get(OutlineRef(index, k)))
            for k, outline in enumerate(view.outlines)
        )
        pose = fitted.geometry.get_pose(index) if fitted else None
        described.append(PassView(tag, outlines, pose))
    result = PassResult(
        tuple(described),
        fruit,
        verdict,
        camera,
        settings,
        Expectation(saved.tag_id, is_followed=True),
        timer.timing_ms,
        pipeline.models,
        __version__,
        detect_cpu_class(),
        pipeline.get_providers(has_raft=False),
    )
    return _mark_clusters(stages, views, images, result)


def outline_views(
    stages: Stages,
    frames: Sequence[PassFrame],
    images: Sequence[ImageU8],
    tag_id: int | None,
    tag_size_mm: float,
) -> list[OutlinedView]:
    """Find the tag in each (H, W, 3) image of a pass, and the fruit if enough have the tag."""
    views = []
    for frame, image in zip(frames, images, strict=True):
        size_px = image.shape[1], image.shape[0]
        tag, is_blurred = find_tag(stages, image, tag_id, tag_size_mm)
        view = OutlinedView(frame.time_s, frame.attitude_deg, size_px, tag, is_blurred)
        views.append(replace(view, loop_frame=frame.loop_frame))
    ranges_mm = {
        k: view.tag.range_mm for k, view in enumerate(views) if view.tag and view.tag.range_mm
    }
    if len(ranges_mm) < MIN_TAGGED_VIEWS:
        return views
    camera = guess_camera(views[0].size_px)
    scales = camera.focal_px / np.interp(
        range(len(views)), list(ranges_mm), list(ranges_mm.values())
    )
    return [
        replace(view, outlines=outline_fruit(stages, image, view.tag, float(px_per_mm)))
        for view, image, px_per_mm in zip(views, images, scales, strict=True)
    ]


def find_pass_flaw(views: Sequence[OutlinedView], fitted: Adjustment | None) -> ReasonCode | None:
    """Return why a pass gives no sizes, or None if it does."""
    tagged = [view for view in views if view.tag is not None]
    if len(tagged) < MIN_TAGGED_VIEWS:
        return ReasonCode.TAG_HIDDEN
    if 2 * sum(view.is_blurred for view in tagged) > len(tagged):
        return ReasonCode.BLURRED
    # A cluster may have lost all its fruit. Good outlines that fit nothing are another matter, but
    # those that are unfit for a size may be of anything.
    views_with_fruit = sum(
        any(outline.rough.diameter_mm for outline in view.outlines) for view in views
    )
    if fitted is None:
        is_empty = 2 * views_with_fruit < len(views)
        return ReasonCode.NO_FRUITLETS if is_empty else ReasonCode.BAD_FIT
    if views_with_fruit < MIN_LINKED_VIEWS:
        return ReasonCode.NO_FRUITLETS
    tags = [view.tag for view in views if view.tag is not None]
    if abs(estimate_stretch(tags, fitted.geometry.camera)) > MAX_STRETCH:
        return ReasonCode.STRETCHED
    if min(sphere.scale_sd for sphere in fitted.fruit) > MAX_SCALE_SD:
        _, swing_mm = fitted.geometry.swing_sd
        return ReasonCode.CARD_SWUNG if swing_mm > CALM_SWING_MM else ReasonCode.TOO_LITTLE_MOVEMENT
    if (
        np.median(np.concatenate([sphere.residuals_sd for sphere in fitted.fruit]))
        > MAX_PASS_RESIDUAL_SD
    ):
        return ReasonCode.BAD_FIT
    return None


def estimate_stretch(tags: Sequence[TagPose], camera: Calibration) -> float:
    """Return the log of the vertical stretch under which tags look most like squares.

    A tilt also shortens a tag, but it makes the far edge smaller too, which a stretch does not.
    """
    center_px = np.array([camera.cx_px, camera.cy_px])
    errors_px = np.zeros((len(STRETCHES), len(tags)))
    for row, stretch in enumerate(STRETCHES):
        for column, tag in enumerate(tags):
            corners_px = center_px + (tag.corners_px - center_px) / (1, math.exp(stretch))
            posed = estimate_tag_pose(tag, corners_px, camera, 1.0)
            if posed.rotation is not None:
                square = CORNERS @ np.array(posed.rotation).T + posed.translation_mm
                errors_px[row, column] = np.linalg.norm(camera.project(square) - corners_px)
    return float(STRETCHES[errors_px.sum(axis=1).argmin()])


def measure_fruit(
    views: Sequence[OutlinedView], geometry: PassGeometry, fruit: FittedSphere
) -> PassFruit:
    """Compute a fruit's diameter from its outlines, unless the fit is poor or too uncertain."""
    sizes = []
    for ref in fruit.track:
        outline = views[ref.view].outlines[ref.outline]
        if outline.rough.diameter_mm is not None and not views[ref.view].is_blurred:
            distance_mm = float(np.linalg.norm(geometry.to_camera(ref.view, fruit.center_mm)))
            diameter_mm = (
                outline.measure_width_px(geometry.camera) * distance_mm / geometry.camera.focal_px
            )
            sizes.append(
                Sighting(Presence.SIZED, diameter_mm, sd_mm=outline.width_sd * diameter_mm)
            )
    size = combine_views(sizes)
    x, y, z = fruit.center_mm.tolist()
    unsized = PassFruit(fruit.track, (x, y, z), None, None)
    is_sphere = math.sqrt(np.mean(fruit.residuals_sd**2)) <= MAX_FRUIT_RESIDUAL_SD
    if size.diameter_mm is None or size.sd_mm is None or not is_sphere:
        return unsized
    sd_mm = math.hypot(size.sd_mm, fruit.scale_sd * size.diameter_mm)
    if fruit.scale_sd > MAX_SCALE_SD or sd_mm > MAX_SD * size.diameter_mm:
        return unsized
    return replace(unsized, diameter_mm=size.diameter_mm, sd_mm=sd_mm)


def _to_detection(index: int, outline: FruitOutline, fruit: PassFruit | None) -> Detection:
    """Convert an outline to a `Detection`, with a flag if its fruit has no size."""
    flags = outline.rough.flags
    if fruit is None:
        flags = (Flag.NO_DEPTH,)
    elif fruit.diameter_mm is None and not flags:
        flags = (Flag.UNCERTAIN,)
    return Detection(
        id=index,
        in_target=False,
        diameter_mm=None,
        center_px=outline.center_px,
        box_px=outline.instance.box_px,
        score=outline.instance.score,
        disparity_px=None,
        range_mm=None,
        visible_fraction=outline.rough.visible_fraction,
        flags=flags,
        mask=outline.instance.visible,
        outline=outline.rough.outline,
        cluster=None,
        centroid_mm=None,
        cloud_mm=np.zeros((0, 3), np.float32),
        appearance=outline.instance.appearance,
    )


def _mark_clusters(
    stages: Stages, views: Sequence[OutlinedView], images: Sequence[ImageU8], result: PassResult
) -> PassResult:
    """Return a result whose outlines have clusters and spurs, as those of a stereo view do."""
    marked = []
    parts = zip(views, images, result.views, result.view_results, strict=True)
    for view, image, stored, shown in parts:
        instances = [outline.instance for outline in view.outlines]
        clustered = stages.cluster(shown.tag, instances, shown.fruitlets)
        clustered = stages.follow_stalks(image, clustered, shown.calibration, shown.tag)
        outlines = tuple(
            replace(
                detection,
                cluster=fruitlet.cluster,
                in_target=fruitlet.in_target,
                spur=fruitlet.spur,
            )
            for detection, fruitlet in zip(stored.outlines, clustered, strict=True)
        )
        marked.append(replace(stored, outlines=outlines))
    return replace(result, views=tuple(marked))
