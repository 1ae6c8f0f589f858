"""The verdict on a capture: ACCEPT, CONFIRM or RETAKE, with its reasons.

`judge` runs independent checks, each of which yields findings. The verdict is the most severe one.

Thresholds come from photographs and from good pairs degraded in image space. They never come from
the simulator's faults, which are used to evaluate the verdict.

A retake cannot fix calibration drift, but drift makes all sizes unreliable. A small drift therefore
gives CONFIRM, and a large one stops the walk with RETAKE.

The verdict is only about the photo's quality. Whether a cluster's fruitlets are all there is for
its scan to decide. The result only points out the traces of a missed fruitlet: a faint detection,
a detection that could not be sized, or a fruitlet outside every cluster.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from statistics import median

import numpy as np

from fieldcam.types import (
    Calibration,
    Detection,
    Flag,
    Reason,
    ReasonCode,
    Region,
    Status,
    TagPose,
    Verdict,
)
from fieldcam.types.results import PointPx
from fieldcam.vision.backbone import USUAL_PX_PER_MM
from fieldcam.vision.calibration.drift import (
    DRIFT_SIZE,
    TagMatch,
    compute_excess_size_error,
    compute_shared_size_error,
    compute_tag_size_error,
    remove_size_bias,
    row_disagreement_px,
    tag_disparity_px,
)
from fieldcam.vision.quality import MIN_FOUND, PatchMatches, PhotoEvidence, Quality

# Fruit that may have been missed.
REACH_MM = 45.0
"""The maximum distance of a missed fruitlet from the center of the target's fruitlets."""
DEPTH_REACH_MM = 35.0
MAX_UNSIZED_FRACTION = 0.5
AROUND_PX = 4

# The alignment of the two images.
DRIFT_ROWS_PX, BAD_DRIFT_ROWS_PX = 1.2, 2.0
BAD_DRIFT_SIZE = 0.03
"""The size error above which, like `BAD_DRIFT_ROWS_PX`, a result is unreliable.

Above `DRIFT_ROWS_PX` or `DRIFT_SIZE`, it only needs approval.
"""
MOVED_SIZE = 0.015
"""Together with a row offset, this size error means that the rig moved between the two images."""
MISPAIRED_ROWS_PX = 8.0
"""A quarter of a degree. A mount that shifted more than this would have come off."""
MISPAIRED_SIZE = 0.08
MIN_MATCHES = 6
ALIGNED_ROWS_PX, MIN_ALIGNED, MIN_ALIGNED_FRACTION = 1.0, 2, 0.15
"""The images belong together if this many of the near matches are on the same row."""
NEAR_FACTOR = 1.5
"""A match is near within this multiple of the working range. Motion hardly shifts the others."""
SWAPPED_FRACTION = 0.7
MISPAIRED_SPREAD_PX = 4.0

# The exposure and the blur.
MIN_FRUIT_BRIGHTNESS = 30.0
"""The gray level below which noise spoils the outlines. In real flash photos, fruit has 72 to 183.
"""
MIN_WHITE_LEVEL = 50.0
"""Applies if no fruitlet was detected."""
MIN_RIGHT_WHITE_RATIO = 0.5
MAX_CLIPPED = 0.1
MAX_CLIPPED_AROUND = 0.3
"""Applies if no fruitlet was detected."""
MAX_TAG_BLUR_PX = 2.1
"""The limit at `USUAL_PX_PER_MM`. A closer cluster tolerates more pixels."""
MAX_EDGE_BLUR_PX = 2.2

# The cluster in the image.
MIN_DEPTH = 0.4
BORDER_MM = 5.0
"""A fruitlet closer to the border may have neighbors outside the image."""
TAG_BORDER_MM, EMPTY_TAG_BORDER_MM = 20.0, 45.0
"""The tag center's minimum distance from the border. The second applies if no fruitlet was sized.
"""
CLUSTER_MM = 65.0
"""The maximum distance of a fruitlet from its tag's center."""


@dataclass(frozen=True, slots=True)
class Finding:
    """One problem of a capture, and the verdict that it alone would give."""

    status: Status
    reason: Reason


def retake(code: ReasonCode, text: str) -> Finding:
    """Return a finding that requires a new capture."""
    return Finding(Status.RETAKE, Reason(code, text))


def warn(code: ReasonCode, text: str) -> Finding:
    """Return a finding that gives the verdict CONFIRM."""
    return Finding(Status.CONFIRM, Reason(code, text))


NO_DEPTH = retake(
    ReasonCode.NO_DEPTH, "No depth was measured. Wipe both lenses and retake the photo."
)
SWAPPED = retake(
    ReasonCode.SWAPPED_CAMERAS,
    "The left and right cameras are swapped. Check the file names or camera.toml, or recalibrate.",
)
OTHER_CAMERA = warn(
    ReasonCode.OTHER_CAMERA, "The calibration is for another camera. Run `fieldcam calibrate`."
)
ALREADY_RECTIFIED = warn(
    ReasonCode.ALREADY_RECTIFIED,
    "The images look rectified already and were used as they are. This calibration is for raw"
    " frames, so record those, or use the calibration of the rectified images.",
)
DRIFT_TEXT = "The cameras have shifted. Recalibrate with `fieldcam calibrate`."


def judge(evidence: PhotoEvidence) -> Verdict:
    """Compute the verdict on a capture, with every reason that applies.

    There are two exceptions. Calibration drift cannot be measured in a badly exposed or blurred
    image, which is a RETAKE in any case. And missing depth is not reported if the camera's setup
    explains it, because its remedy would not help.

    Args:
        evidence: The measurements of one stereo pair.

    Returns:
        The most severe status. Causes are listed before their consequences.
    """
    torn = list(_judge_completeness(evidence))
    light = list(_judge_image_quality(evidence))
    findings = [*torn, *light]
    stereo = _judge_stereo(evidence, degraded=bool(light))
    if stereo is not None:
        findings.append(stereo)
    if evidence.other_camera:
        findings.append(OTHER_CAMERA)
    if evidence.was_rectified:
        findings.append(ALREADY_RECTIFIED)
    if evidence.expectation.untagged:
        findings += _judge_untagged(evidence)
    else:
        findings += _judge_tag(evidence, degraded=bool(torn or light))
        findings += _judge_fruit(evidence)

    is_mispaired = stereo is not None and stereo.reason.code is ReasonCode.MISPAIRED
    if stereo == SWAPPED or (is_mispaired and _is_synchronized(evidence)):
        findings = [finding for finding in findings if finding != NO_DEPTH]

    if not findings:
        return Verdict(Status.ACCEPT)
    needs_retake = any(finding.status is Status.RETAKE for finding in findings)
    reasons = tuple(finding.reason for finding in findings)
    return Verdict(Status.RETAKE if needs_retake else Status.CONFIRM, reasons)


def judge_range(subject: str, range_mm: float, calibration: Calibration) -> Iterator[Finding]:
    """Check that an object, named by `subject`, is at a range where sizing works."""
    working = calibration.working_range
    distance = f"The {subject} is {range_mm / 10:.0f} cm away."
    if range_mm < working.near_mm:
        yield retake(ReasonCode.TOO_NEAR, f"{distance} Step back to {working.label}.")
    elif range_mm > working.far_mm:
        yield retake(ReasonCode.TOO_FAR, f"{distance} Move closer, to {working.label}.")


def find_uncertain_spots(evidence: PhotoEvidence) -> tuple[PointPx, ...]:
    """Return the (x, y) centers, in pixels, of possibly unmeasured fruit of the target cluster."""
    target = evidence.target
    if not target:
        return ()
    faint = [
        position
        for position in evidence.faint_px
        if _is_near_target(position, _range_at(evidence, position), evidence)
    ]
    unsized = [fruitlet.center_px for fruitlet in _find_unsized(target)]
    apart = [
        fruitlet.center_px
        for fruitlet in evidence.fruitlets
        if not fruitlet.in_target
        and _is_near_target(fruitlet.center_px, fruitlet.range_mm, evidence)
    ]
    return (*faint, *unsized, *apart)


def lacks_only_depth(fruitlet: Detection) -> bool:
    """Return whether a fruitlet has a good outline but no depth, unlike a distant leaf."""
    return Flag.NO_DEPTH in fruitlet.flags and Flag.BAD_OUTLINE not in fruitlet.flags


def _find_unsized(target: Sequence[Detection]) -> list[Detection]:
    """Return the target's fruitlets whose missing size suggests a detection problem.

    These are the ones with a bad outline, or all unsized ones if their fraction exceeds
    `MAX_UNSIZED_FRACTION`.
    """
    without = [f for f in target if f.diameter_mm is None]
    if len(without) > MAX_UNSIZED_FRACTION * len(target):
        return without
    return [f for f in without if Flag.BAD_OUTLINE in f.flags]


def _range_at(evidence: PhotoEvidence, position: PointPx) -> float | None:
    """Return the median range around an image position, or None if it is unknown."""
    column, row = round(position[0]), round(position[1])
    near = evidence.window.crop_to(Region(column, row, column + 1, row + 1).expand(AROUND_PX))
    known = near[np.isfinite(near)]
    return evidence.calibration.range_mm(float(np.median(known))) if known.size else None


def _is_near_target(position: PointPx, range_mm: float | None, evidence: PhotoEvidence) -> bool:
    """Return whether an object at an image position could belong to the target cluster."""
    target = evidence.target
    center = np.median([f.center_px for f in target], axis=0)
    cluster_mm = _cluster_range_mm(target, evidence.tag)
    if cluster_mm is None:
        return True
    gap_px = float(np.hypot(*(np.array(position) - center)))
    if gap_px > REACH_MM * evidence.calibration.px_per_mm(cluster_mm):
        return False
    return range_mm is None or abs(range_mm - cluster_mm) < DEPTH_REACH_MM


def _cluster_range_mm(target: tuple[Detection, ...], tag: TagPose | None) -> float | None:
    ranges = [f.range_mm for f in target if f.range_mm is not None]
    if ranges:
        return float(np.median(ranges))
    return None if tag is None else tag.range_mm


def _judge_stereo(evidence: PhotoEvidence, degraded: bool) -> Finding | None:
    """Check that the images are in order, synchronized and consistent with the calibration.

    The tag decides if both images show it. Otherwise, a disparity that fits clears the pair, and
    matched patches decide the rest. `degraded` images are too poor for patch matching, and their
    light bleed and blur can shift the tag's corners as a calibration drift would.
    """
    if evidence.tag is None or evidence.right_tag is None:
        if degraded or evidence.is_disparity_confirmed:
            return None
        return _judge_stereo_by_patches(evidence)
    match = (evidence.tag, evidence.right_tag)
    if tag_disparity_px(match) < 0:
        return SWAPPED
    if (evidence.tag.range_mm or 0.0) not in evidence.calibration.working_range:
        return None
    finding = _judge_stereo_by_tag(evidence, match)
    if finding is not None and degraded and finding.reason.code is ReasonCode.CALIBRATION_DRIFT:
        return None
    return finding


def _is_synchronized(evidence: PhotoEvidence) -> bool:
    """Return whether both images are halves of one intact frame, and so of the same moment."""
    return evidence.is_one_frame and not evidence.torn


def _explain_mismatch(evidence: PhotoEvidence) -> str:
    """Return the likely reason why the two images do not fit each other, with its remedy."""
    if _is_synchronized(evidence):
        return (
            "The two images do not fit the calibration. Use this camera's own file, or recalibrate."
        )
    return "The left and right images are out of sync. Retake the photo."


def _judge_stereo_by_tag(evidence: PhotoEvidence, match: TagMatch) -> Finding | None:
    """Check for calibration drift or mismatched images, from the tag in both."""
    # A leaf or a shadow on the tag's border moves its corners, although the scene is aligned.
    rows_px = 0.0 if evidence.is_disparity_confirmed else row_disagreement_px(match)
    size_error = compute_shared_size_error(
        match, evidence.calibration, evidence.tag_size_mm, evidence.bleed_corrected_tag_mm
    )
    excess_size_error = compute_excess_size_error(size_error)
    is_resized = excess_size_error > MOVED_SIZE
    has_moved = is_resized or evidence.quality.matches.has_vertical_parallax
    is_far_off = rows_px > MISPAIRED_ROWS_PX or excess_size_error > MISPAIRED_SIZE
    hint = ""
    if rows_px <= DRIFT_ROWS_PX and evidence.tag_size_error is not None:
        # The tag may only be misprinted.
        hint = _format_tag_size_hint(evidence.tag_size_error, evidence.tag_size_mm)
    if is_far_off or (rows_px > DRIFT_ROWS_PX and has_moved):
        return retake(ReasonCode.MISPAIRED, hint + _explain_mismatch(evidence))
    # The bleed is only an estimate, so the corners as they were found must show the drift too.
    raw_error = compute_tag_size_error(match, evidence.calibration, evidence.tag_size_mm)
    is_plain = compute_excess_size_error(raw_error) > DRIFT_SIZE
    if rows_px > BAD_DRIFT_ROWS_PX or (excess_size_error > BAD_DRIFT_SIZE and is_plain):
        return retake(ReasonCode.CALIBRATION_DRIFT, hint + DRIFT_TEXT)
    if rows_px > DRIFT_ROWS_PX or excess_size_error > DRIFT_SIZE:
        return warn(ReasonCode.CALIBRATION_DRIFT, hint + DRIFT_TEXT)
    return None


def _format_tag_size_hint(size_error: float, printed_mm: float) -> str:
    """Suggest that the printed tag may have a different size than the configured one."""
    measured_mm = printed_mm * (1 + remove_size_bias(size_error))
    return (
        f"The tag measures {measured_mm:.1f} mm but is set to {printed_mm:g} mm. If its printed"
        " size differs, correct it in Setup. Otherwise: "
    )


def _judge_stereo_by_patches(evidence: PhotoEvidence) -> Finding | None:
    """Check for swapped, mismatched or misaligned images, from matched patches."""
    matches = evidence.quality.matches
    camera = evidence.calibration
    # Close up, leaves look so different to the two cameras that most patches match wrongly or not
    # at all. A few that match on their own row, at the cluster's distance, cannot be chance.
    near = matches.shifts_px[:, 0] > camera.disparity_px(NEAR_FACTOR * camera.working_range.far_mm)
    aligned = np.abs(matches.shifts_px[near, 1]) < ALIGNED_ROWS_PX
    if aligned.sum() >= max(MIN_ALIGNED, MIN_ALIGNED_FRACTION * len(aligned)):
        return None

    mismatch = retake(ReasonCode.MISPAIRED, _explain_mismatch(evidence))
    if (code := judge_pairing(matches)) is not None:
        return SWAPPED if code is ReasonCode.SWAPPED_CAMERAS else mismatch
    if matches.searched < MIN_MATCHES or matches.rows_px is None or matches.rows_spread_px is None:
        return None
    rows_px = abs(matches.rows_px)
    if rows_px > MISPAIRED_ROWS_PX or matches.rows_spread_px > MISPAIRED_SPREAD_PX:
        return mismatch
    if rows_px > BAD_DRIFT_ROWS_PX and matches.has_vertical_parallax:
        return mismatch
    if rows_px > BAD_DRIFT_ROWS_PX:
        return retake(ReasonCode.CALIBRATION_DRIFT, DRIFT_TEXT)
    if rows_px > DRIFT_ROWS_PX:
        return warn(ReasonCode.CALIBRATION_DRIFT, DRIFT_TEXT)
    return None


def judge_pairing(matches: PatchMatches) -> ReasonCode | None:
    """Check an unrectified pair for swapped or unsynchronized images.

    Returns:
        SWAPPED_CAMERAS, MISPAIRED, or None if the pair is fine or has too little texture.
    """
    if matches.searched < MIN_MATCHES:
        return None
    if matches.matched_fraction < MIN_FOUND:
        return ReasonCode.MISPAIRED
    return ReasonCode.SWAPPED_CAMERAS if matches.swapped_fraction > SWAPPED_FRACTION else None


def _judge_completeness(evidence: PhotoEvidence) -> Iterator[Finding]:
    """Yield a retake finding if an image is torn or lost data in transfer."""
    if evidence.torn:
        subject = f"The {evidence.torn[0]} image is"
        if len(evidence.torn) > 1:
            subject = "Both images are"
        yield retake(ReasonCode.TORN, f"{subject} torn or incomplete. Retake the photo.")


def _judge_image_quality(evidence: PhotoEvidence) -> Iterator[Finding]:
    """Yield retake findings for an image that is too dark, overexposed or blurred."""
    quality = evidence.quality
    if _is_too_dark(quality):
        what = "photo" if quality.white_level < MIN_WHITE_LEVEL else "fruit"
        remedy = "Move closer or check the flash" if evidence.has_flash else "It needs more light"
        yield retake(ReasonCode.TOO_DARK, f"The {what} is too dark. {remedy}.")
    elif quality.right_white_ratio < MIN_RIGHT_WHITE_RATIO:
        parts = "lens and flash" if evidence.has_flash else "lens"
        yield retake(ReasonCode.TOO_DARK, f"The right image is too dark. Check its {parts}.")
    max_clipped = MAX_CLIPPED_AROUND if quality.fruit_brightness is None else MAX_CLIPPED
    if quality.clipped_fraction > max_clipped:
        remedy = "Lower the exposure" if evidence.has_flash else "Shade the cluster"
        yield retake(ReasonCode.OVEREXPOSED, f"The photo is overexposed. {remedy}.")
    if _is_blurred(evidence):
        yield retake(ReasonCode.BLURRED, "The photo is blurred. Hold still and wipe the lens.")


def _is_too_dark(quality: Quality) -> bool:
    """Return whether the fruit, or the image if no fruit was found, is too dark."""
    if quality.fruit_brightness is not None:
        return quality.fruit_brightness < MIN_FRUIT_BRIGHTNESS
    return quality.white_level < MIN_WHITE_LEVEL


def _is_blurred(evidence: PhotoEvidence) -> bool:
    """Return whether the blur, measured in millimeters on the tag, is too large for sizing."""
    quality = evidence.quality
    tag = evidence.tag
    if quality.tag_blur_px is not None:
        range_mm = None if tag is None else tag.range_mm
        px_per_mm = 0.0 if range_mm is None else evidence.calibration.px_per_mm(range_mm)
        return quality.tag_blur_px > MAX_TAG_BLUR_PX * max(1.0, px_per_mm / USUAL_PX_PER_MM)
    return quality.edge_blur_px is not None and quality.edge_blur_px > MAX_EDGE_BLUR_PX


def _judge_tag(evidence: PhotoEvidence, degraded: bool) -> Iterator[Finding]:
    """Check the tag. `degraded` means that the image is too poor to detect one."""
    tag = evidence.tag
    expected = evidence.expectation.tag_id
    if tag is None:
        yield retake(ReasonCode.NO_TAG, _explain_missing_tag(evidence, degraded))
        return
    if expected is not None and tag.id != expected:
        yield retake(ReasonCode.WRONG_TAG, f"Found tag {tag.id} but expected {expected}.")
    ids = [t.id for t in evidence.tags_seen]
    if ids.count(tag.id) > 1 or (expected is None and len(set(ids)) > 1):
        yield warn(
            ReasonCode.SEVERAL_TAGS, f"Several tags are in view. Is tag {tag.id} the right one?"
        )
    if tag.range_mm is not None:
        yield from judge_range("tag", tag.range_mm, evidence.calibration)


def _explain_missing_tag(evidence: PhotoEvidence, degraded: bool) -> str:
    """Return a message that names the likely reason why no tag was detected."""
    if degraded:
        return "No tag was detected in the photo."
    if evidence.other_family:
        return (
            f"Found a {evidence.other_family} tag, but only tag36h11 is supported. Print new tags."
        )
    return "No tag found. Aim at the tag, turn it toward you, and move leaves away."


def _judge_fruit(evidence: PhotoEvidence) -> Iterator[Finding]:
    """Check that the tagged cluster is in the image and has depth."""
    tag = evidence.tag
    target = evidence.target
    if tag is None:
        return
    if _is_at_border(evidence, tag):
        yield retake(
            ReasonCode.CUT_BY_BORDER, "The cluster is cut off at the edge. Aim at its center."
        )
    elif not target:
        yield _explain_empty_target(evidence, tag)
    nearby = (f for f in evidence.fruitlets if f.in_target or _is_near_tag(evidence, f, tag))
    without_depth = sum(map(lacks_only_depth, nearby))
    if target and without_depth >= len(target):
        yield NO_DEPTH


def _judge_untagged(evidence: PhotoEvidence) -> Iterator[Finding]:
    """Check that the central cluster is present, complete and in range."""
    target = evidence.target
    if not target:
        lost = any(Flag.NO_DEPTH in f.flags for f in evidence.fruitlets)
        text = "No fruitlets were found. Aim at the center of a cluster."
        yield NO_DEPTH if lost else retake(ReasonCode.NO_FRUITLETS, text)
        return
    ranges_mm = [f.range_mm for f in target if f.range_mm is not None]
    if ranges_mm:
        yield from judge_range("cluster", median(ranges_mm), evidence.calibration)
    if any(Flag.CUT_BY_BORDER in f.flags for f in target):
        text = "The cluster is cut off at the edge. Aim at its center."
        yield retake(ReasonCode.CUT_BY_BORDER, text)
    elif all(f.diameter_mm is None for f in target):
        yield retake(ReasonCode.NO_FRUITLETS, "No fruitlet could be sized. Try another angle.")


def _explain_empty_target(evidence: PhotoEvidence, tag: TagPose) -> Finding:
    """Return the finding for a tag without fruitlets: either no depth or none found."""
    near = any(_is_near_tag(evidence, f, tag) for f in evidence.fruitlets)
    if near and evidence.quality.depth_fraction < MIN_DEPTH:
        return NO_DEPTH
    return retake(ReasonCode.NO_FRUITLETS, "No fruitlets were found. Aim at the tag's cluster.")


def _is_at_border(evidence: PhotoEvidence, tag: TagPose) -> bool:
    """Return whether the tagged cluster touches the border of either image."""
    if tag.range_mm is None:
        return False
    px_per_mm = evidence.calibration.px_per_mm(tag.range_mm)
    x, y = tag.center_px
    sized = any(f.diameter_mm is not None for f in evidence.target)
    tag_border_mm = TAG_BORDER_MM if sized else EMPTY_TAG_BORDER_MM
    if _border_gap_px(evidence, tag, (x, y, x, y)) < tag_border_mm * px_per_mm:
        return True
    # Fruit that only the left camera sees has no depth, so it joins no cluster. One such detection
    # may be a stray, and does not outweigh a cluster that is in full view.
    nearby = (f for f in evidence.fruitlets if f.in_target or _is_near_tag(evidence, f, tag))
    cut = [f for f in nearby if _border_gap_px(evidence, tag, f.box_px) < BORDER_MM * px_per_mm]
    is_stray = len(cut) == 1 and sized and not cut[0].in_target
    return bool(cut) and not is_stray


def _is_near_tag(evidence: PhotoEvidence, fruitlet: Detection, tag: TagPose) -> bool:
    """Return whether a fruitlet could belong to the tag's cluster, ignoring its depth."""
    if tag.range_mm is None:
        return True
    u, v = fruitlet.center_px
    x, y = tag.center_px
    reach_px = CLUSTER_MM * evidence.calibration.px_per_mm(tag.range_mm)
    return (u - x) ** 2 + (v - y) ** 2 < reach_px**2


def _border_gap_px(
    evidence: PhotoEvidence, tag: TagPose, box_px: tuple[float, float, float, float]
) -> float:
    """Return the distance from a box at the tag's range to the nearest border of either image."""
    camera = evidence.calibration
    shift = 0.0 if tag.range_mm is None else camera.disparity_px(tag.range_mm)
    x0, y0, x1, y1 = box_px
    return min(x0 - shift, y0, camera.width_px - 1 - x1, camera.height_px - 1 - y1)
