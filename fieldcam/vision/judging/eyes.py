"""Whether left and right belong together: eyes in order, of one moment, as calibrated.

A drift cannot be cured by another picture, but nothing measured with it can be
trusted: a small one asks for a look, a large one stops the walk (RETAKE).
"""

from collections.abc import Iterator

from fieldcam.calibration.drift import (
    DRIFT_SIZE,
    TagMatch,
    compute_excess_size_error,
    remove_size_bias,
    row_disagreement_px,
    tag_disparity_px,
)
from fieldcam.values import FARTHEST_MM, NEAREST_MM, ReasonCode, TagPose
from fieldcam.vision.judging.evidence import Evidence
from fieldcam.vision.judging.eye_matches import PatchMatches
from fieldcam.vision.judging.findings import Finding, confirm, retake

DRIFT_ROWS_PX, BAD_DRIFT_ROWS_PX = 1.2, 2.0
BAD_DRIFT_SIZE = 0.03
"""The size error above which, like `BAD_DRIFT_ROWS_PX`, a result is unreliable.

Above `DRIFT_ROWS_PX` or `DRIFT_SIZE`, it only needs confirmation.
"""
MOVED_SIZE = 0.015
"""Together with a row offset, this size error means that the rig moved between the two images."""
MISPAIRED_ROWS_PX = 8.0
"""A quarter of a degree. A mount that shifted more than this would have come off."""
MISPAIRED_SIZE = 0.08
MIN_MATCHES = 6
MIN_FOUND = 0.4
"""If a smaller fraction of patches is matched, the two images show different scenes."""
SWAPPED_FRACTION = 0.7
MISPAIRED_SPREAD_PX = 4.0

SWAPPED = retake(
    ReasonCode.SWAPPED_CAMERAS,
    "Left and right are swapped: check the cables and the names (USB camera: camera.toml).",
)
MISPAIRED = retake(ReasonCode.MISPAIRED, "The left and right images are out of sync: retake.")
DRIFT_TEXT = "The cameras have shifted: recalibrate with `fieldcam calibrate`."


def judge_stereo(evidence: Evidence, degraded: bool) -> Iterator[Finding]:
    """Check that the images are in order, synchronized and consistent with the calibration.

    If the images are `degraded`, they are too poor for patch matching.
    """
    if evidence.tag is not None and evidence.right_tag is not None:
        match = (evidence.tag, evidence.right_tag)
        if tag_disparity_px(match) < 0:
            yield SWAPPED
        elif _is_in_range(evidence.tag):
            # Light bleed and blur alone can shift the tag's corners.
            found = _judge_stereo_by_tag(evidence, match)
            yield from (f for f in found if f[1].code is ReasonCode.MISPAIRED or not degraded)
    elif not degraded:
        yield from _judge_stereo_by_patches(evidence)


def _is_in_range(tag: TagPose) -> bool:
    """Return whether the tag is in the range where its corners are accurate enough."""
    return tag.range_mm is not None and NEAREST_MM <= tag.range_mm <= FARTHEST_MM


def _judge_stereo_by_tag(evidence: Evidence, match: TagMatch) -> Iterator[Finding]:
    rows_px = row_disagreement_px(match)
    error = evidence.tag_size_error
    size = compute_excess_size_error(error)
    resized = error is None or abs(remove_size_bias(error)) > MOVED_SIZE
    moved = resized or evidence.quality.matches.has_vertical_parallax
    far_off = rows_px > MISPAIRED_ROWS_PX or size > MISPAIRED_SIZE
    card = ""
    if rows_px <= DRIFT_ROWS_PX and error is not None:
        card = _format_tag_size_hint(error, evidence.tag_size_mm)
    if far_off or (rows_px > DRIFT_ROWS_PX and moved):
        yield retake(ReasonCode.MISPAIRED, card + MISPAIRED[1].text)
    elif rows_px > BAD_DRIFT_ROWS_PX or size > BAD_DRIFT_SIZE:
        yield retake(ReasonCode.CALIBRATION_DRIFT, card + DRIFT_TEXT)
    elif rows_px > DRIFT_ROWS_PX or size > DRIFT_SIZE:
        yield confirm(ReasonCode.CALIBRATION_DRIFT, card + DRIFT_TEXT)


def _format_tag_size_hint(size_error: float, printed_mm: float) -> str:
    """Suggest that the printed tag may have a different size than the configured one."""
    measured_mm = printed_mm * (1 + remove_size_bias(size_error))
    return (
        f"The tag measures {measured_mm:.1f} mm but is set to {printed_mm:g} mm. If its"
        " printed size differs, correct it in Set-up. Otherwise: "
    )


def _judge_stereo_by_patches(evidence: Evidence) -> Iterator[Finding]:
    matches = evidence.quality.matches
    if (out_of_order := judge_pairing(matches)) is not None:
        yield out_of_order
    elif (
        matches.searched < MIN_MATCHES or matches.rows_px is None or matches.rows_spread_px is None
    ):
        return
    elif abs(matches.rows_px) > MISPAIRED_ROWS_PX or matches.rows_spread_px > MISPAIRED_SPREAD_PX:
        yield MISPAIRED
    elif abs(matches.rows_px) > BAD_DRIFT_ROWS_PX:
        nearer = matches.has_vertical_parallax
        yield MISPAIRED if nearer else retake(ReasonCode.CALIBRATION_DRIFT, DRIFT_TEXT)
    elif abs(matches.rows_px) > DRIFT_ROWS_PX:
        yield confirm(ReasonCode.CALIBRATION_DRIFT, DRIFT_TEXT)


def judge_pairing(matches: PatchMatches) -> Finding | None:
    """Check an unrectified pair for swapped or unsynchronized images.

    Returns:
        `SWAPPED`, `MISPAIRED`, or None if the pair is fine or has too little texture.
    """
    if matches.searched < MIN_MATCHES:
        return None
    if matches.matched_fraction < MIN_FOUND:
        return MISPAIRED
    return SWAPPED if matches.swapped_fraction > SWAPPED_FRACTION else None
