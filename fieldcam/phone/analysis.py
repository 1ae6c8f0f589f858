"""The analysis of a phone's pass, from its frames to an `AnalysisResult` for each of them.

The results are like those of a stereo camera, without a depth map. All sizes of a pass share its
scale, so a pass whose scale is uncertain gets no size at all, and its verdict says why.
"""

import math
from collections.abc import Sequence
from dataclasses import replace
from hashlib import sha256

import numpy as np

from fieldcam._util.cpu import detect_cpu_class
from fieldcam._version import __version__
from fieldcam.phone.adjustment import CORNERS, Adjustment, Fruit, Geometry, adjust
from fieldcam.phone.linking import FITTED_SD_MM, ROUGH_SD_MM, link_outlines
from fieldcam.phone.outlines import FruitOutline, OutlinedView, find_tag, outline_fruit, place_tag
from fieldcam.phone.passes import REMEDIES, guess_camera
from fieldcam.tracking.surveys import SURFACE_FRACTION, TYPICAL_DIAMETER_MM
from fieldcam.tracking.tracks import combine_views
from fieldcam.types import (
    AnalysisResult,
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
from fieldcam.types.results import JointFit
from fieldcam.vision.pipeline import Pipeline
from fieldcam.vision.stages import Stages, StageTimer

MIN_TAGGED_VIEWS = 3
MIN_LINKED_VIEWS = 3
"""Any two rays nearly meet, so it takes a third to show that they are of one fruit."""
MAX_SCALE_SD = 0.025
"""On renders, three quarters of the sizes with a larger relative ± were off by more than 3%."""
MAX_SD = 0.05
"""The largest relative ± of a size that is reported, including the errors of its outlines."""
STRETCHES = np.linspace(-0.3, 0.3, 31)
"""The natural logs of the vertical scale factors that `estimate_stretch` tries."""
MAX_STRETCH = 0.05
"""An image that is stretched by more gives wrong sizes. A rolling shutter causes less."""
CALM_SWING_MM = 3.0
"""If a card swings by less, an uncertain scale has another cause."""


def analyze_pass(
    pipeline: Pipeline, saved: SavedPass, images: Sequence[ImageU8], settings: Settings
) -> list[AnalysisResult]:
    """Size the fruit in the (H, W, 3) images of a pass, and return the result of each.

    Of the settings, only the tag's size matters.
    """
    stages = pipeline.stages
    timer = StageTimer()
    with timer.stage("total"):
        views = outline_views(stages, saved.frames, images, saved.tag_id, settings.tag_size_mm)
        has_fruit = any(view.outlines for view in views)
        fitted = fit_pass(views, settings.tag_size_mm) if has_fruit else None
    verdict = Verdict(Status.ACCEPT)
    if (flaw := judge_pass(views, fitted)) is not None:
        verdict = Verdict(Status.RETAKE, (Reason(flaw, REMEDIES[flaw]),))
        fitted = None
        views = [replace(view, outlines=()) for view in views]
    camera = fitted.geometry.camera if fitted else guess_camera(views[0].size_px)
    detections = _list_detections(views, fitted)
    results = []
    for index, view in enumerate(views):
        tag = view.tag and place_tag(
            view.tag, np.array(view.tag.corners_px), camera, settings.tag_size_mm
        )
        instances = [each.instance for each in view.outlines]
        result = AnalysisResult(
            tag=tag,
            tags_seen=() if tag is None else (tag.id,),
            fruitlets=stages.cluster(tag, instances, detections[index]),
            verdict=verdict,
            window=None,
            calibration=camera,
            settings=settings,
            expectation=Expectation(saved.tag_id, is_followed=True),
            timing_ms={"total": timer.timing_ms["total"] / len(views)},
            models=pipeline.models,
            software_version=__version__,
            processor=detect_cpu_class(),
            joint_fit=_describe_fit(fitted.geometry, index) if fitted else None,
        )
        results.append(result)
    return results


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
        views.append(OutlinedView(frame.time_s, frame.attitude_deg, size_px, tag, is_blurred))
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


def fit_pass(views: Sequence[OutlinedView], tag_size_mm: float) -> Adjustment | None:
    """Link and adjust a pass by turns, or return None if no fruit is in enough of its views."""
    geometry, fruit = link_outlines(views, Geometry.guess(views), [], ROUGH_SD_MM)
    fitted = None
    for ray_sd_mm in (ROUGH_SD_MM, FITTED_SD_MM, FITTED_SD_MM):
        geometry, fruit = link_outlines(views, geometry, fruit, ray_sd_mm)
        if not (linked := [each for each in fruit if len(each.refs) >= MIN_LINKED_VIEWS]):
            return None
        fitted = adjust(views, geometry, linked, tag_size_mm)
        geometry = fitted.geometry
    return fitted


def judge_pass(views: Sequence[OutlinedView], fitted: Adjustment | None) -> ReasonCode | None:
    """Return why a pass gives no sizes, or None if it does."""
    tagged = [view for view in views if view.tag is not None]
    if len(tagged) < MIN_TAGGED_VIEWS:
        return ReasonCode.TAG_HIDDEN
    if 2 * sum(view.is_blurred for view in tagged) > len(tagged):
        return ReasonCode.BLURRED
    # A cluster may have lost all its fruit. Good outlines that fit nothing are another matter, but
    # those that are unfit for a size may be of anything.
    views_with_fruit = sum(any(e.rough.diameter_mm for e in view.outlines) for view in views)
    if fitted is None:
        is_empty = 2 * views_with_fruit < len(views)
        return ReasonCode.NO_FRUITLETS if is_empty else ReasonCode.CARD_SWUNG
    tags = [view.tag for view in views if view.tag is not None]
    if abs(estimate_stretch(tags, fitted.geometry.camera)) > MAX_STRETCH:
        return ReasonCode.STRETCHED
    if fitted.scale_sds.min() <= MAX_SCALE_SD:
        return None
    if views_with_fruit < MIN_LINKED_VIEWS:
        return ReasonCode.NO_FRUITLETS
    _, swing_mm = fitted.geometry.swing_sd
    return ReasonCode.CARD_SWUNG if swing_mm > CALM_SWING_MM else ReasonCode.TOO_LITTLE_MOVEMENT


def estimate_stretch(tags: Sequence[TagPose], camera: Calibration) -> float:
    """Return the log of the vertical stretch under which tags look most like squares.

    A tilt also shortens a tag, but it makes the far edge smaller too, which a stretch does not.
    """
    middle_px = np.array([camera.cx_px, camera.cy_px])
    misses_px = np.zeros((len(STRETCHES), len(tags)))
    for row, stretch in enumerate(STRETCHES):
        for column, tag in enumerate(tags):
            corners_px = middle_px + (tag.corners_px - middle_px) / (1, math.exp(stretch))
            posed = place_tag(tag, corners_px, camera, 1.0)
            if posed.rotation is not None:
                square = CORNERS @ np.array(posed.rotation).T + posed.translation_mm
                misses_px[row, column] = np.linalg.norm(camera.project(square) - corners_px)
    return float(STRETCHES[misses_px.sum(axis=1).argmin()])


def measure_fruit(
    views: Sequence[OutlinedView], geometry: Geometry, fruit: Fruit, scale_sd: float
) -> Sighting:
    """Return a fruit's size from all of its good outlines, unless that is too uncertain."""
    sizes = []
    for ref in fruit.refs:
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
    if size.diameter_mm is None or size.sd_mm is None:
        return size
    sd_mm = math.hypot(size.sd_mm, scale_sd * size.diameter_mm)
    if scale_sd > MAX_SCALE_SD or sd_mm > MAX_SD * size.diameter_mm:
        return Sighting(Presence.SEEN)
    return replace(size, sd_mm=sd_mm)


def _list_detections(
    views: Sequence[OutlinedView], fitted: Adjustment | None
) -> list[list[Detection]]:
    """Return the detections of each view. Those that are linked have a depth, and most a size."""
    found = [[_make_detection(k, each) for k, each in enumerate(view.outlines)] for view in views]
    if fitted is None:
        return found
    for link, (fruit, scale_sd) in enumerate(zip(fitted.fruit, fitted.scale_sds, strict=True)):
        size = measure_fruit(views, fitted.geometry, fruit, float(scale_sd))
        for view, outline in fruit.refs:
            flags = views[view].outlines[outline].rough.flags
            if not flags and size.diameter_mm is None:
                flags = (Flag.UNCERTAIN,)
            own = Sighting(Presence.SEEN) if flags else size
            # As with stereo, the range is that of the visible surface.
            center_mm = fitted.geometry.to_camera(view, fruit.center_mm)
            bulge_mm = SURFACE_FRACTION * (own.diameter_mm or TYPICAL_DIAMETER_MM) / 2
            x, y, z = (center_mm * (1 - bulge_mm / center_mm[2])).tolist()
            found[view][outline] = replace(
                found[view][outline],
                diameter_mm=own.diameter_mm,
                sd_mm=own.sd_mm,
                range_mm=z,
                centroid_mm=(x, y, z),
                flags=flags,
                link=link,
            )
    return found


def _make_detection(index: int, outline: FruitOutline) -> Detection:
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
        flags=(Flag.NO_DEPTH,),
        mask=outline.instance.visible,
        outline=outline.rough.outline,
        cluster=None,
        centroid_mm=None,
        cloud_mm=np.zeros((0, 3), np.float32),
        appearance=outline.instance.appearance,
    )


def _describe_fit(geometry: Geometry, view: int) -> JointFit:
    # The same pass may be fitted again, on another machine or with other networks.
    key = sha256(geometry.rotations.round(3).tobytes()).hexdigest()[:16]
    x, y, z = geometry.translations_mm[view].tolist()
    return JointFit(
        key, tuple((a, b, c) for a, b, c in geometry.rotations[view].tolist()), (x, y, z)
    )
