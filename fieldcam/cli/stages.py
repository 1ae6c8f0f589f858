"""`fieldcam tags`, `fieldcam segment`, `fieldcam disparity`: one stage alone, on any image."""

from __future__ import annotations

import argparse
from io import BytesIO
from pathlib import Path
from typing import TYPE_CHECKING, Any

from fieldcam.cli.arguments import (
    Parser,
    Subparsers,
    add_block,
    add_command,
    add_json,
    add_stereo,
    parse_positive_count,
)
from fieldcam.cli.card_size import TAG_BLOCK_HELP, add_tag_size, resolve_tag_size
from fieldcam.cli.console import emit, emit_json, format_table, narrate
from fieldcam.cli.networks import load_verified_models, open_raft, open_segmenter
from fieldcam.errors import InputError
from fieldcam.exchange.documents import round_all, round_optional
from fieldcam.values import FloatMap, Instance, Matcher, StereoPair, TagPose
from fieldcam.words import format_count, format_optional

if TYPE_CHECKING:
    from fieldcam.values import Calibration, ImageU8
    from fieldcam.vision.stereo.matching import StereoMatcher

PIXEL_DIGITS = 2
"""A hundredth of a pixel, which is finer than any measurement."""


def register_stages(commands: Subparsers[Parser]) -> None:
    """Register the `tags`, `segment` and `disparity` commands."""
    tags = add_command(commands, "tags", "detect the AprilTags in an image", _run_tags)
    tags.add_argument("image", type=Path, help="8-bit PNG, JPEG, PGM or PPM")
    tags.add_argument(
        "--calibration", type=Path, metavar="FILE", help="a calibration, to compute their range"
    )
    add_tag_size(tags)
    add_block(tags, TAG_BLOCK_HELP)
    add_json(tags)

    segment = add_command(commands, "segment", "segment the fruitlets in an image", _run_segment)
    segment.add_argument("image", type=Path, help="8-bit PNG, JPEG, PGM or PPM")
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
    from fieldcam.exchange.images import read_image
    from fieldcam.vision.tags.detection import detect_tags
    from fieldcam.vision.tags.other_families import detect_other_family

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
    from fieldcam.exchange.images import read_image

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
    from fieldcam.exchange.images import read_pair
    from fieldcam.vision.stereo.matching import default_max_disparity, match_whole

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
        emit_json({"out": str(arguments.out), "max_disparity": bound, "known_share": known})
    else:
        narrate(f"{arguments.out}: {known:.0%} of the pixels have a disparity of at most {bound}.")


def _open_matcher(arguments: argparse.Namespace) -> StereoMatcher:
    from fieldcam.vision.stereo.sgbm import SgbmMatcher

    if arguments.stereo is Matcher.SGBM:
        return SgbmMatcher()
    models = load_verified_models(arguments.data)
    narrate(models.notice)
    return open_raft(models)


def _load_calibration(image: ImageU8, path: Path | None) -> Calibration | None:
    from fieldcam.calibration.formats.readers import load_rectified
    from fieldcam.exchange.images import check_matches_calibration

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
    from fieldcam.vision.sizing.outline import trace_pixel_outline

    return {
        "box_px": round_all(instance.box_px, PIXEL_DIGITS),
        "score": round(float(instance.score), 4),
        "area_px": instance.visible.area_px,
        "outline_px": trace_pixel_outline(instance.visible).tolist(),
    }


def _save_disparity(path: Path, disparity: FloatMap) -> None:
    import numpy as np

    from fieldcam.disk.targets import write_target

    written = BytesIO()
    np.save(written, disparity)
    write_target(path, written.getvalue())


def _compute_known_fraction(disparity: FloatMap) -> float:
    import numpy as np

    return float(np.isfinite(disparity).mean())
