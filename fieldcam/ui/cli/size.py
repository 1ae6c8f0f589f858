"""`fieldcam size` for one stereo pair, and `tags`, `segment` and `disparity` for its stages."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import replace
from io import BytesIO
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

from cyclopts import Parameter

import fieldcam
from fieldcam._util.command_line import (
    Count,
    Json,
    PositiveCount,
    PositiveNumber,
    Switch,
    make_exclusive,
    parse_with,
)
from fieldcam._util.text import format_count, format_optional, format_table
from fieldcam.errors import InputError
from fieldcam.formats.output import round_all, round_optional
from fieldcam.types import (
    AnalysisResult,
    Detection,
    Flag,
    FloatMap,
    Instance,
    Matcher,
    Method,
    StereoPair,
    TagPose,
)
from fieldcam.types.images import MIN_PX_PER_MM
from fieldcam.ui.cli.common import load_verified_models, open_raft, open_segmenter, resolve_tag_size
from fieldcam.ui.cli.console import emit, emit_either, emit_json, narrate
from fieldcam.ui.cli.options import (
    DataFolder,
    ModelFolder,
    Name,
    SizingMethod,
    Stereo,
    TagId,
    TagSize,
)

if TYPE_CHECKING:
    from fieldcam.types import Calibration, ImageU8
    from fieldcam.vision.stereo import StereoMatcher

MAX_FRUIT_MM = 35
"""The detector misses fruit that looks wider."""
PIXEL_DIGITS = 2
"""A hundredth of a pixel, which is finer than any measurement."""


def _parse_point(text: str) -> tuple[float, float]:
    x, y = _parse_position(text, "720,540")
    return x, y


def _parse_span(text: str) -> tuple[float, float, float, float]:
    x1, y1, x2, y2 = _parse_position(text, "700,540,735,545")
    return x1, y1, x2, y2


def _parse_position(text: str, example: str) -> tuple[float, ...]:
    """Parse as many comma-separated numbers as the `example` has."""
    try:
        numbers = tuple(map(float, text.split(",")))
    except ValueError:
        numbers = ()
    if len(numbers) != len(example.split(",")) or not math.isfinite(sum(numbers)):
        raise ValueError(f"{text!r} is not a pixel position such as {example}")
    return numbers


Points = Annotated[Sequence[tuple[float, float]], parse_with(_parse_point, "X,Y", repeated=True)]
Spans = Annotated[
    Sequence[tuple[float, float, float, float]],
    parse_with(_parse_span, "X1,Y1,X2,Y2", repeated=True),
]
TagBlock = Annotated[Name | None, Parameter(help="A stored block whose tag size to use.")]
_WHICH_CLUSTER = make_exclusive()


def size(
    left: Path,
    right: Path | None = None,
    /,
    *,
    calibration: Path,
    side_by_side: Switch = False,
    rectify: Switch = False,
    tag: Annotated[TagId | None, _WHICH_CLUSTER] = None,
    without_tag: Annotated[Switch, _WHICH_CLUSTER] = False,
    tag_size_mm: TagSize = None,
    block: TagBlock = None,
    expect: Count | None = None,
    method: SizingMethod = Method.DEFAULT,
    stereo: Stereo = Matcher.RAFT,
    models: ModelFolder = None,
    whole_image: Switch = False,
    point: Points = (),
    span: Spans = (),
    overlay: Path | None = None,
    as_json: Json = False,
    data: DataFolder = None,
) -> None:
    """Measure the fruitlets in one stereo pair.

    Args:
        left: The left image, or a side-by-side frame, of at most 25 megapixels.
        right: The right image.
        calibration: The camera's calibration; see `--rectify`.
        side_by_side: The one image holds both sides, as the camera sent it.
        rectify: Rectify the images first.
        tag: The expected tag.
        without_tag: Measure the cluster in the center, which has no tag.
        expect: The number of fruitlets to expect.
        whole_image: Search the whole image, not only around the tag.
        point: Also measure the fruit at this pixel of the rectified left image. Can be repeated.
        span: Also measure the fruit whose two edges are at these pixels, from stereo depth alone.
            Can be repeated.
        overlay: Write a PNG image of the result.
    """
    from fieldcam.formats.images import check_png_target, write_png

    if overlay is not None:
        check_png_target(overlay)
    result = fieldcam.size(
        left,
        right,
        calibration,
        side_by_side=side_by_side,
        rectify=rectify,
        tag=tag,
        untagged=without_tag,
        expect=expect,
        method=method,
        stereo=stereo,
        whole_image=whole_image,
        points=point,
        spans=span,
        tag_size_mm=resolve_tag_size(tag_size_mm, block, data),
        models=models,
        data=data,
    )
    if overlay is not None:
        write_png(overlay, result.overlay())
    if as_json:
        narrate(result.disclaimer)
    at_points = zip(result.points_px, result.fruitlets_at_points, strict=True)
    refused = [
        f"No fruit was found at {x:g},{y:g}."
        for (x, y), detection in at_points
        if detection is None
    ]
    lines = (
        *format_result(replace(result.analysis, fruitlets=result.fruitlets)),
        *refused,
        "",
        result.disclaimer,
    )
    emit_either(as_json, result.to_dict(), lines)


def format_result(result: AnalysisResult) -> list[str]:
    """Format an analysis result as lines: the verdict, its reasons and a fruitlet table."""
    tag = result.tag
    where = "no tag" if tag is None else f"tag {tag.id}"
    if tag is not None and tag.range_mm is not None:
        where += f" at {tag.range_mm:.0f} mm"
    lines = [f"{result.verdict.status.upper()}  {where}"]
    lines += [f"  {reason.text}" for reason in result.verdict.reasons]
    if result.target:
        rows = [["fruitlet", "diameter mm", "±", "visible", "range mm", "note"]]
        rows += [_format_fruitlet(fruitlet) for fruitlet in result.target]
        lines += ["", *format_table(rows, ">>>>><")]
    others = [f for f in result.fruitlets if not f.in_target]
    lost = sum(Flag.NO_DEPTH in f.flags for f in others)
    if len(others) > lost:
        lines.append(f"{len(others) - lost} more outside the tagged cluster.")
    if lost:
        lines.append(f"{lost} more without depth, whose cluster is unknown.")
    return lines


def _format_fruitlet(fruitlet: Detection) -> list[str]:
    """Return a fruitlet's cells: ID, diameter, its SD, visible fraction, range and flags."""
    return [
        str(fruitlet.id),
        format_optional(fruitlet.diameter_mm, ".2f"),
        "" if fruitlet.sd_mm is None else f"{fruitlet.sd_mm:.2f}",
        f"{fruitlet.visible_fraction:.0%}",
        format_optional(fruitlet.range_mm, ".0f"),
        ", ".join(flag.label for flag in fruitlet.flags),
    ]


def list_tags(
    image: Path,
    /,
    *,
    calibration: Path | None = None,
    tag_size_mm: TagSize = None,
    block: TagBlock = None,
    as_json: Json = False,
    data: DataFolder = None,
) -> None:
    """Detect the AprilTags in an image.

    Args:
        image: A PNG, JPEG, TIFF, PGM or PPM file of at most 25 megapixels.
        calibration: A calibration, to compute their range.
    """
    from fieldcam.formats.images import read_image
    from fieldcam.vision.tags import detect_other_family, detect_tags

    pixels = read_image(image)
    camera = _load_calibration(pixels, calibration)
    tags = detect_tags(pixels, camera, resolve_tag_size(tag_size_mm, block, data))
    if as_json:
        emit_json({"tags": [_tag_to_dict(tag) for tag in tags]})
        return
    other = "" if tags else detect_other_family(pixels)
    narrate(
        f"{format_count(len(tags), 'tag')} found."
        + (f" The image has a tag of the family {other}." if other else "")
    )
    rows = [["tag", "center x", "center y", "range mm"]]
    rows += [
        [str(t.id), *(f"{v:.1f}" for v in t.center_px), format_optional(t.range_mm, ".1f")]
        for t in tags
    ]
    if tags:
        for line in format_table(rows, ">>>>"):
            emit(line)


def segment(
    image: Path,
    /,
    *,
    px_per_mm: PositiveNumber | None = None,
    as_json: Json = False,
    data: DataFolder = None,
) -> None:
    """Segment the fruitlets in an image.

    The bundled network finds at most 100, so crop a photo that shows more.

    Args:
        image: A PNG, JPEG, TIFF, PGM or PPM file of at most 25 megapixels.
        px_per_mm: The image's scale at the fruit. The default is that of the paper's camera.
    """
    from fieldcam.formats.images import read_image
    from fieldcam.vision.backbone import USUAL_PX_PER_MM

    scale = px_per_mm or USUAL_PX_PER_MM
    if scale < MIN_PX_PER_MM:
        raise InputError(
            f"{scale:g} px/mm is too coarse.", f"Take a photo with at least {MIN_PX_PER_MM} px/mm."
        )
    models = load_verified_models(data)
    instances = open_segmenter(models).segment(read_image(image), px_per_mm=scale).instances
    narrate(
        f"At {scale:g} px/mm, fruit of up to about {MAX_FRUIT_MM * scale:.0f} px is found."
        " --px-per-mm sets another scale."
    )
    narrate(models.notice)
    if as_json:
        emit_json({"instances": [_instance_to_dict(instance) for instance in instances]})
        return
    narrate(f"{format_count(len(instances), 'fruitlet')} found.")
    rows = [["score", "area px", "x0", "y0", "x1", "y1"]]
    rows += [
        [f"{i.score:.2f}", str(i.visible.area_px), *(f"{v:.1f}" for v in i.box_px)]
        for i in instances
    ]
    if instances:
        for line in format_table(rows, ">>>>>>"):
            emit(line)


def compute_disparity(
    left: Path,
    right: Path,
    out: Path,
    /,
    *,
    stereo: Stereo = Matcher.RAFT,
    max_disparity: PositiveCount | None = None,
    as_json: Json = False,
    data: DataFolder = None,
) -> None:
    """Compute the disparity of a rectified pair.

    Args:
        left: The rectified left image, of at most 25 megapixels.
        right: The rectified right image.
        out: The .npy file to write: float32, NaN where unknown.
        max_disparity: The search limit in pixels.
    """
    from fieldcam.formats.images import read_pair
    from fieldcam.vision.stereo import default_max_disparity, match_whole

    pair = StereoPair(*read_pair(left, right))
    width_px = pair.size_px[0]
    bound = max_disparity or default_max_disparity(width_px)
    if bound > max(width_px, default_max_disparity(width_px)):
        raise InputError(f"--max-disparity {bound} exceeds the image width of {width_px} px.")
    matcher = _open_matcher(stereo, data)
    disparity = match_whole(pair, matcher, bound).disparity_px
    _save_disparity(out, disparity)
    known = _compute_known_fraction(disparity)
    if as_json:
        emit_json({"out": str(out), "max_disparity": bound, "known_fraction": known})
    else:
        narrate(f"{out}: {known:.0%} of the pixels have a disparity of at most {bound}.")


def _open_matcher(stereo: Matcher, data: Path | None) -> StereoMatcher:
    """Return the stereo matcher chosen by `--stereo`.

    For RAFT-Stereo, this verifies and loads the network and prints its notice to stderr.
    """
    from fieldcam.vision.stereo import SgbmMatcher

    if stereo is Matcher.SGBM:
        return SgbmMatcher()
    models = load_verified_models(data)
    narrate(models.notice)
    return open_raft(models)


def _load_calibration(image: ImageU8, path: Path | None) -> Calibration | None:
    """Load the rectified calibration and check that it fits the image; None if no path."""
    from fieldcam.formats.images import check_matches_calibration
    from fieldcam.vision.calibration.formats.readers import load_rectified

    if path is None:
        return None
    calibration = load_rectified(path, (image.shape[1], image.shape[0]))
    check_matches_calibration(calibration, image)
    return calibration


def _tag_to_dict(tag: TagPose) -> dict[str, Any]:
    return {
        "id": tag.id,
        "center_px": round_all(tag.center_px, PIXEL_DIGITS),
        "corners_px": [round_all(corner, PIXEL_DIGITS) for corner in tag.corners_px],
        "range_mm": round_optional(tag.range_mm, 1),
    }


def _instance_to_dict(instance: Instance) -> dict[str, Any]:
    """Convert a segmented fruitlet's box, score, area and outline to a JSON object."""
    from fieldcam.vision.outline import trace_pixel_outline

    return {
        "box_px": round_all(instance.box_px, PIXEL_DIGITS),
        "score": round(float(instance.score), 4),
        "area_px": instance.visible.area_px,
        "outline_px": trace_pixel_outline(instance.visible).tolist(),
    }


def _save_disparity(path: Path, disparity: FloatMap) -> None:
    """Write a disparity map to a file in NumPy's .npy format."""
    import numpy as np

    from fieldcam._util.atomic import write_target

    written = BytesIO()
    np.save(written, disparity)
    write_target(path, written.getvalue())


def _compute_known_fraction(disparity: FloatMap) -> float:
    import numpy as np

    return float(np.isfinite(disparity).mean())
