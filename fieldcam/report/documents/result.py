"""The JSON document of `fieldcam size --json`, which other people's scripts rely on."""

from collections.abc import Sequence

from msgspec import to_builtins

from fieldcam.formats.output import Json, round_all, round_optional
from fieldcam.types import AnalysisResult, Detection, TagPose
from fieldcam.types.results import PointPx, SpanPx, find_manual_fruitlet


def result_document(
    result: AnalysisResult, points_px: Sequence[PointPx] = (), spans_px: Sequence[SpanPx] = ()
) -> Json:
    """Return an analysis result as JSON, rounded to meaningful precision.

    Pixel coordinates refer to the rectified left image. If `points_px` were measured, the key
    `points` gives the ID of the fruitlet at each, or null if there is no fruit. The key `spans`
    does the same for `spans_px`.
    """
    manual = {
        "points": [_manual_report(result, "point_px", point_px) for point_px in points_px],
        "spans": [_manual_report(result, "span_px", span_px) for span_px in spans_px],
    }
    return {
        "tag": None if result.tag is None else _tag_report(result.tag),
        "verdict": to_builtins(result.verdict),
        "fruitlets": [_fruitlet_report(fruitlet) for fruitlet in result.fruitlets],
        "timing_ms": {stage: round(float(ms), 1) for stage, ms in result.timing_ms.items()},
        "models": dict(result.models),
        "providers": dict(result.providers),
    } | {key: reports for key, reports in manual.items() if reports}


def _manual_report(result: AnalysisResult, key: str, at_px: PointPx | SpanPx) -> Json:
    fruitlet = find_manual_fruitlet(result.fruitlets, at_px)
    return {key: list(at_px), "fruitlet": None if fruitlet is None else fruitlet.id}


def _tag_report(tag: TagPose) -> Json:
    """Convert a detected tag's ID, image center and distance to JSON."""
    return {
        "id": tag.id,
        "center_px": round_all(tag.center_px, 2),
        "range_mm": round_optional(tag.range_mm, 1),
    }


def _fruitlet_report(fruitlet: Detection) -> Json:
    """Convert a detected fruitlet's size, position and quality measures to JSON."""
    return {
        "id": fruitlet.id,
        "in_target": fruitlet.in_target,
        "diameter_mm": round_optional(fruitlet.diameter_mm, 3),
        "sd_mm": round_optional(fruitlet.sd_mm, 3),
        "center_px": round_all(fruitlet.center_px, 2),
        "box_px": round_all(fruitlet.box_px, 1),
        "score": round(float(fruitlet.score), 4),
        "disparity_px": round_optional(fruitlet.disparity_px, 2),
        "range_mm": round_optional(fruitlet.range_mm, 1),
        "visible_fraction": round(float(fruitlet.visible_fraction), 3),
        "flags": [flag.value for flag in fruitlet.flags],
    }
