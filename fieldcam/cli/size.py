"""`fieldcam size` for one stereo pair, and `tags`, `segment` and `disparity` for its stages."""

from __future__ import annotations

import argparse
import math
from functools import partial
from io import BytesIO
from pathlib import Path
from typing import TYPE_CHECKING, Any

import fieldcam
from fieldcam._util.text import format_count, format_optional, format_table
from fieldcam.cli.arguments import (
    Parser,
    Subparsers,
    add_block,
    add_command,
    add_json,
    add_method,
    add_networks,
    add_stereo,
    parse_count,
    parse_positive_count,
    parse_tag_id,
)
from fieldcam.cli.common import (
    TAG_BLOCK_HELP,
    add_tag_size,
    load_verified_models,
    open_raft,
    open_segmenter,
    resolve_tag_size,
)
from fieldcam.cli.console import emit, emit_either, emit_json, narrate
from fieldcam.errors import InputError
from fieldcam.io.output import round_all, round_optional
from fieldcam.types import (
    AnalysisResult,
    Detection,
    Flag,
    FloatMap,
    Instance,
    Matcher,
    StereoPair,
    TagPose,
)

if TYPE_CHECKING:
    from fieldcam.types import Calibration, ImageU8
    from fieldcam.vision.stereo import StereoMatcher

PIXEL_DIGITS = 2
"""A hundredth of a pixel, which is finer than any measurement."""


def register_size(commands: Subparsers[Parser]) -> None:
    """Register the `size` command."""
    size = add_command(commands, "size", "measure the fruitlets in one stereo pair", _run_size)
    size.add_argument("left", type=Path, help="the left image, or a side-by-side frame")
    size.add_argument("right", type=Path, nargs="?", help="the right image")
    size.add_argument(
        "--side-by-side",
        action="store_true",
        help="the one image holds both sides, as the camera sent it",
    )
    size.add_argument(
        "--calibration",
        type=Path,
        required=True,
        metavar="FILE",
        help="the camera's calibration; see --rectify",
    )
    size.add_argument("--rectify", action="store_true", help="rectify the images first")
    which = size.add_mutually_exclusive_group()
    which.add_argument("--tag", type=parse_tag_id, metavar="ID", help="the expected tag")
    which.add_argument(
        "--without-tag",
        action="store_true",
        help="measure the cluster in the center, which has no tag",
    )
    add_tag_size(size)
    add_block(size, TAG_BLOCK_HELP)
    size.add_argument(
        "--expect", type=parse_count, metavar="N", help="the number of fruitlets to expect"
    )
    add_method(size)
    add_stereo(size)
    add_networks(size)
    size.add_argument(
        "--whole-image", action="store_true", help="search the whole image, not only around the tag"
    )
    size.add_argument(
        "--point",
        type=partial(_parse_position, example="720,540"),
        action="append",
        default=[],
        metavar="X,Y",
        help="also measure the fruit at this pixel of the rectified left image; can be repeated",
    )
    size.add_argument(
        "--span",
        type=partial(_parse_position, example="700,540,735,545"),
        action="append",
        default=[],
        metavar="X1,Y1,X2,Y2",
        help="also measure the fruit whose two edges are at these pixels, from stereo depth alone;"
        " can be repeated",
    )
    size.add_argument("--overlay", type=Path, metavar="PNG", help="write an image of the result")
    add_json(size)


def _parse_position(text: str, example: str) -> tuple[float, ...]:
    """Parse as many comma-separated numbers as the `example` has."""
    try:
        numbers = tuple(map(float, text.split(",")))
    except ValueError:
        numbers = ()
    if len(numbers) != len(example.split(",")) or not math.isfinite(sum(numbers)):
        raise argparse.ArgumentTypeError(f"{text!r} is not a pixel position such as {example}")
    return numbers


def _run_size(arguments: argparse.Namespace) -> None:
    """Run `fieldcam size`: measure one stereo pair and print the verdict and sizes.

    An annotated image is also written if `--overlay` is given.
    """
    from fieldcam.io.images import check_png_target, write_png

    if arguments.overlay is not None:
        check_png_target(arguments.overlay)
    result = fieldcam.size(
        arguments.left,
        arguments.right,
        arguments.calibration,
        side_by_side=arguments.side_by_side,
        rectify=arguments.rectify,
        tag=arguments.tag,
        untagged=arguments.without_tag,
        expect=arguments.expect,
        method=arguments.method,
        stereo=arguments.stereo,
        whole_image=arguments.whole_image,
        points=arguments.point,
        spans=arguments.span,
        tag_size_mm=resolve_tag_size(arguments),
        models=arguments.models,
        data=arguments.data,
    )
    if arguments.overlay is not None:
        write_png(arguments.overlay, result.overlay())
    if arguments.json:
        narrate(result.disclaimer)
    at_points = zip(result.points_px, result.fruitlets_at_points, strict=True)
    refused = [f"No fruit was found at {x:g},{y:g}." for (x, y), each in at_points if each is None]
    lines = (*format_result(result.analysis), *refused, "", result.disclaimer)
    emit_either(arguments.json, result.to_dict(), lines)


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


def register_stages(commands: Subparsers[Parser]) -> None:
    """Register the `tags`, `segment` and `disparity` commands."""
    tags = add_command(commands, "tags", "detect the AprilTags in an image", _run_tags)
    tags.add_argument("image", type=Path, help="a PNG, JPEG, TIFF, PGM or PPM file")
    tags.add_argument(
        "--calibration", type=Path, metavar="FILE", help="a calibration, to compute their range"
    )
    add_tag_size(tags)
    add_block(tags, TAG_BLOCK_HELP)
    add_json(tags)

    segment = add_command(commands, "segment", "segment the fruitlets in an image", _run_segment)
    segment.add_argument("image", type=Path, help="a PNG, JPEG, TIFF, PGM or PPM file")
    add_json(segment)

    disparity = add_command(
        commands, "disparity", "compute the disparity of a rectified pair", _run_disparity
    )
    disparity.add_argument("left", type=Path, help="the rectified left image")
    disparity.add_argument("right", type=Path, help="the rectified right image")
    disparity.add_argument("out", type=Path, metavar="OUT.npy", help="float32, NaN where unknown")
    add_stereo(disparity)
    disparity.add_argument(
        "--max-disparity", type=parse_positive_count, metavar="N", help="the search limit in pixels"
    )
    add_json(disparity)


def _run_tags(arguments: argparse.Namespace) -> None:
    """Run `fieldcam tags`: print the AprilTags detected in an image."""
    from fieldcam.io.images import read_image
    from fieldcam.vision.tags import detect_other_family, detect_tags

    image = read_image(arguments.image)
    calibration = _load_calibration(image, arguments.calibration)
    tags = detect_tags(image, calibration, resolve_tag_size(arguments))
    if arguments.json:
        emit_json({"tags": [_tag_to_dict(tag) for tag in tags]})
        return
    other = "" if tags else detect_other_family(image)
    narrate(
        f"{format_count(len(tags), 'tag')} found."
        + (f" The image has a tag of the family {other}." if other else "")
    )
    rows = [["tag", "center x", "center y", "range mm"]]
    rows += [
        [str(t.id), *(f"{v:.1f}" for v in t.center_px), format_optional(t.range_mm, ".1f")]
        for t in tags
    ]
    for line in format_table(rows, ">>>>") if tags else ():
        emit(line)


def _run_segment(arguments: argparse.Namespace) -> None:
    """Run `fieldcam segment`: print the fruitlets that the network finds in an image."""
    from fieldcam.io.images import read_image

    models = load_verified_models(arguments.data)
    instances = open_segmenter(models).segment(read_image(arguments.image)).instances
    narrate(models.notice)
    if arguments.json:
        emit_json({"instances": [_instance_to_dict(instance) for instance in instances]})
        return
    narrate(f"{format_count(len(instances), 'fruitlet')} found.")
    rows = [["score", "area px", "x0", "y0", "x1", "y1"]]
    rows += [
        [f"{i.score:.2f}", str(i.visible.area_px), *(f"{v:.1f}" for v in i.box_px)]
        for i in instances
    ]
    for line in format_table(rows, ">>>>>>") if instances else ():
        emit(line)


def _run_disparity(arguments: argparse.Namespace) -> None:
    """Run `fieldcam disparity`: compute and output a stereo pair's disparity map."""
    from fieldcam.io.images import read_pair
    from fieldcam.vision.stereo import default_max_disparity, match_whole

    pair = StereoPair(*read_pair(arguments.left, arguments.right))
    width_px = pair.size_px[0]
    bound = arguments.max_disparity or default_max_disparity(width_px)
    if bound > max(width_px, default_max_disparity(width_px)):
        raise InputError(f"--max-disparity {bound} exceeds the image width of {width_px} px.")
    matcher = _open_matcher(arguments)
    disparity = match_whole(pair, matcher, bound).disparity_px
    _save_disparity(arguments.out, disparity)
    known = _compute_known_fraction(disparity)
    if arguments.json:
        emit_json({"out": str(arguments.out), "max_disparity": bound, "known_fraction": known})
    else:
        narrate(f"{arguments.out}: {known:.0%} of the pixels have a disparity of at most {bound}.")


def _open_matcher(arguments: argparse.Namespace) -> StereoMatcher:
    """Return the stereo matcher chosen by `--stereo`.

    For RAFT-Stereo, this verifies and loads the network and prints its notice to stderr.
    """
    from fieldcam.vision.stereo import SgbmMatcher

    if arguments.stereo is Matcher.SGBM:
        return SgbmMatcher()
    models = load_verified_models(arguments.data)
    narrate(models.notice)
    return open_raft(models)


def _load_calibration(image: ImageU8, path: Path | None) -> Calibration | None:
    """Load the rectified calibration and check that it fits the image; None if no path."""
    from fieldcam.calibration.formats.readers import load_rectified
    from fieldcam.io.images import check_matches_calibration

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
