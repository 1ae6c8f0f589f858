"""The verdict on a capture: ACCEPT, CONFIRM or RETAKE, with its reasons.

Thresholds come from photographs and from good pairs degraded in image space (see `python -m
export.tune_verdict`). They never come from the simulator's faults, which are used to evaluate the
verdict.

A retake cannot fix calibration drift, but drift makes all sizes unreliable. A small drift therefore
gives CONFIRM, and a large one stops the walk with RETAKE.

A missed fruitlet leaves traces: a faint detection, a detection that could not be sized, or a
fruitlet outside every cluster. A few are normal. Many of them suggest out-of-distribution fruit and
a count that looks plausible but is wrong.
"""

from collections.abc import Iterable, Iterator, Sequence
from statistics import median

from fieldcam.values import Flag, Fruitlet, ReasonCode, Status, TagPose, Verdict
from fieldcam.vision.judging.doubt import (
    PointPx,
    judge_cluster,
    judge_missed_fruit,
    lacks_only_depth,
)
from fieldcam.vision.judging.evidence import Evidence, Quality
from fieldcam.vision.judging.eyes import judge_stereo
from fieldcam.vision.judging.findings import NO_DEPTH, Finding, confirm, judge_range, retake
from fieldcam.words import format_count

MIN_FRUIT_BRIGHTNESS = 50.0
MIN_WHITE_LEVEL = 50.0
"""Applies if no fruitlet was detected."""
MIN_RIGHT_WHITE_RATIO = 0.5
MAX_CLIPPED = 0.1
MAX_CLIPPED_AROUND = 0.3
"""Applies if no fruitlet was detected."""
MAX_TAG_BLUR_PX = 2.1
MAX_EDGE_BLUR_PX = 2.2

MIN_DEPTH = 0.4
BORDER_MM = 5.0
"""A fruitlet closer to the border may have neighbors outside the image."""
TAG_BORDER_MM, EMPTY_TAG_BORDER_MM = 20.0, 45.0
"""The tag center's minimum distance from the border. The second applies if no fruitlet was sized.
"""
CLUSTER_MM = 65.0
"""The maximum distance of a fruitlet from its tag's center."""
OTHER_CAMERA = confirm(
    ReasonCode.OTHER_CAMERA, "The calibration is for another camera: run `fieldcam calibrate`."
)


def judge(evidence: Evidence, unsure_px: Sequence[PointPx]) -> Verdict:
    """Compute the verdict on a capture, with every reason that applies.

    No finding hides another. The exception is the stereo alignment, which cannot be measured in a
    badly exposed or blurred image; such an image is a RETAKE in any case.

    Args:
        evidence: The measurements of one stereo pair.
        unsure_px: Possibly unmeasured fruit, as returned by `find_uncertain_spots`.

    Returns:
        The most severe status. Causes are listed before their consequences, so the fruitlet count
        comes last.
    """
    torn, light = list(_judge_completeness(evidence)), list(_judge_image_quality(evidence.quality))
    findings = [*torn, *light, *judge_stereo(evidence, degraded=bool(light))]
    if evidence.other_camera:
        findings.append(OTHER_CAMERA)
    if evidence.expectation.untagged:
        findings += _judge_untagged(evidence)
    else:
        findings += [*_judge_tag(evidence, degraded=bool(torn or light)), *_judge_fruit(evidence)]
    findings += [*judge_cluster(evidence), *judge_missed_fruit(evidence, unsure_px)]
    if evidence.target:
        findings += judge_count(len(evidence.target), evidence.expectation.fruitlets)
    return combine_findings(findings)


def combine_findings(findings: Iterable[Finding]) -> Verdict:
    """Combine findings into a verdict that has the most severe status and all reasons."""
    found = tuple(findings)
    statuses = {status for status, _ in found}
    worst = (s for s in (Status.RETAKE, Status.CONFIRM) if s in statuses)
    return Verdict(next(worst, Status.ACCEPT), tuple(reason for _, reason in found))


def _judge_completeness(evidence: Evidence) -> Iterator[Finding]:
    if evidence.torn:
        subject = f"The {evidence.torn[0]} image is"
        if len(evidence.torn) > 1:
            subject = "Both images are"
        yield retake(ReasonCode.TORN, f"{subject} incomplete (corrupted file): retake the photo.")


def _judge_image_quality(quality: Quality) -> Iterator[Finding]:
    if _is_too_dark(quality):
        what = "picture" if quality.white_level < MIN_WHITE_LEVEL else "fruit"
        yield retake(
            ReasonCode.TOO_DARK,
            f"The {'photo' if what == 'picture' else what} is too dark: move closer or check"
            " the flash.",
        )
    elif quality.right_white_ratio < MIN_RIGHT_WHITE_RATIO:
        yield retake(ReasonCode.TOO_DARK, "The right image is too dark: check its lens and flash.")
    if quality.clipped_fraction > _get_clipping_limit(quality):
        yield retake(ReasonCode.OVEREXPOSED, "The photo is overexposed: lower the exposure.")
    if _is_blurred(quality):
        yield retake(ReasonCode.BLURRED, "The photo is blurred: hold still and wipe the lens.")


def _is_too_dark(quality: Quality) -> bool:
    if quality.fruit_brightness is not None:
        return quality.fruit_brightness < MIN_FRUIT_BRIGHTNESS
    return quality.white_level < MIN_WHITE_LEVEL


def _get_clipping_limit(quality: Quality) -> float:
    return MAX_CLIPPED_AROUND if quality.fruit_brightness is None else MAX_CLIPPED


def _is_blurred(quality: Quality) -> bool:
    if quality.tag_blur_px is not None:
        return quality.tag_blur_px > MAX_TAG_BLUR_PX
    return quality.edge_blur_px is not None and quality.edge_blur_px > MAX_EDGE_BLUR_PX


def _judge_tag(evidence: Evidence, degraded: bool) -> Iterator[Finding]:
    """Check the tag. `degraded` means that the image is too poor to detect one."""
    tag, expected = evidence.tag, evidence.expectation.tag_id
    if tag is None:
        yield retake(ReasonCode.NO_TAG, _explain_missing_tag(evidence, degraded))
        return
    if expected is not None and tag.id != expected:
        yield retake(
            ReasonCode.WRONG_TAG, f"Found tag {tag.id} but expected {expected}: go to that one."
        )
    ids = [t.id for t in evidence.tags_seen]
    if ids.count(tag.id) > 1 or (expected is None and len(set(ids)) > 1):
        yield confirm(
            ReasonCode.SEVERAL_TAGS, f"Several tags are in view. Is tag {tag.id} the right one?"
        )
    if tag.range_mm is not None:
        yield from judge_range("tag", tag.range_mm, evidence.calibration)


def _explain_missing_tag(evidence: Evidence, degraded: bool) -> str:
    """Return a message that names the likely reason why no tag was detected."""
    if degraded:
        return "No tag could be detected in it."
    if evidence.other_family:
        return f"Found a {evidence.other_family} tag, but only tag36h11 works: print new tags."
    return "No tag found: aim at it, turn it to the camera, clear leaves."


def _judge_fruit(evidence: Evidence) -> Iterator[Finding]:
    """Check that the tagged cluster is in the image and has depth."""
    tag, target = evidence.tag, evidence.target
    if tag is None:
        return
    if _is_at_border(evidence, tag):
        yield retake(
            ReasonCode.CUT_BY_BORDER, "The cluster is cut off at the edge: aim at its center."
        )
    elif not target:
        yield _explain_empty_target(evidence, tag)
    if target and _count_without_depth(evidence, tag) >= len(target):
        yield NO_DEPTH


def judge_count(found: int, before: int | None) -> Iterator[Finding]:
    """Ask the operator about a fruitlet count that differs from the last visit's.

    Args:
        found: Fruitlets of the target cluster in this capture.
        before: Fruitlets on the last visit, or None if unknown.
    """
    if before is None:
        return
    counts = f"{format_count(found, 'fruitlet')}, last visit {before}"
    if found < before:
        yield confirm(ReasonCode.FEWER_THAN_BEFORE, f"{counts}: dropped, or hidden by a leaf?")
    elif found > before:
        yield confirm(
            ReasonCode.MORE_THAN_BEFORE, f"{counts}: hidden then, or from another cluster?"
        )


def _judge_untagged(evidence: Evidence) -> Iterator[Finding]:
    """Check that the central cluster is present, complete and in range."""
    target = evidence.target
    if not target:
        lost = any(Flag.NO_DEPTH in f.flags for f in evidence.fruitlets)
        text = "No fruitlets were found: aim at the center of a cluster."
        yield NO_DEPTH if lost else retake(ReasonCode.NO_FRUITLETS, text)
        return
    ranges_mm = [f.range_mm for f in target if f.range_mm is not None]
    if ranges_mm:
        yield from judge_range("cluster", median(ranges_mm), evidence.calibration)
    if any(Flag.CUT_BY_BORDER in f.flags for f in target):
        text = "The cluster is cut off at the edge: aim at its center."
        yield retake(ReasonCode.CUT_BY_BORDER, text)
    elif all(f.diameter_mm is None for f in target):
        yield retake(ReasonCode.NO_FRUITLETS, "No fruitlet could be sized: try another angle.")


def _explain_empty_target(evidence: Evidence, tag: TagPose) -> Finding:
    near = any(_is_near_tag(evidence, f, tag) for f in evidence.fruitlets)
    if near and evidence.quality.depth_fraction < MIN_DEPTH:
        return NO_DEPTH
    return retake(ReasonCode.NO_FRUITLETS, "No fruitlets were found: aim at the tag's cluster.")


def _is_at_border(evidence: Evidence, tag: TagPose) -> bool:
    """Return whether the tagged cluster touches the border of either image."""
    if tag.range_mm is None:
        return False
    px_per_mm = evidence.calibration.px_per_mm(tag.range_mm)
    x, y = tag.center_px
    sized = any(f.diameter_mm is not None for f in evidence.target)
    tag_border_mm = TAG_BORDER_MM if sized else EMPTY_TAG_BORDER_MM
    if _border_gap_px(evidence, tag, (x, y, x, y)) < tag_border_mm * px_per_mm:
        return True
    nearby = (f for f in evidence.fruitlets if f.in_target or _is_near_tag(evidence, f, tag))
    return any(_border_gap_px(evidence, tag, f.box_px) < BORDER_MM * px_per_mm for f in nearby)


def _count_without_depth(evidence: Evidence, tag: TagPose) -> int:
    """Count the fruitlets near the tag that lack depth and so cannot be clustered."""
    nearby = (f for f in evidence.fruitlets if f.in_target or _is_near_tag(evidence, f, tag))
    return sum(map(lacks_only_depth, nearby))


def _is_near_tag(evidence: Evidence, fruitlet: Fruitlet, tag: TagPose) -> bool:
    """Return whether a fruitlet could belong to the tag's cluster, ignoring its depth."""
    if tag.range_mm is None:
        return True
    (u, v), (x, y) = fruitlet.center_px, tag.center_px
    reach_px = CLUSTER_MM * evidence.calibration.px_per_mm(tag.range_mm)
    return (u - x) ** 2 + (v - y) ** 2 < reach_px**2


def _border_gap_px(
    evidence: Evidence, tag: TagPose, box_px: tuple[float, float, float, float]
) -> float:
    """Return the distance from a box at the tag's range to the nearest border of either image."""
    camera = evidence.calibration
    shift = 0.0 if tag.range_mm is None else camera.disparity_px(tag.range_mm)
    x0, y0, x1, y1 = box_px
    return min(x0 - shift, y0, camera.width_px - 1 - x1, camera.height_px - 1 - y1)
