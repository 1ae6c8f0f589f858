"""`fieldcam size` for one stereo pair, and `tags`, `segment` and `disparity` for its stages."""

from __future__ import annotations

import argparse
from pathlib import Path

import fieldcam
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
    parse_tag_id,
)
from fieldcam.cli.card_size import TAG_BLOCK_HELP, add_tag_size, resolve_tag_size
from fieldcam.cli.console import emit_either, format_table, narrate
from fieldcam.values import (
    AnalysisResult,
    Flag,
    Fruitlet,
)
from fieldcam.words import format_optional


def register_size(commands: Subparsers[Parser]) -> None:
    """Register the `size` command."""
    size = add_command(commands, "size", "measure the fruitlets in one stereo pair", _run_size)
    size.add_argument("left", type=Path, help="the left image")
    size.add_argument("right", type=Path, help="the right image")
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
        "--expect", type=parse_count, metavar="N", help="the number of fruitlets on the last visit"
    )
    add_method(size)
    add_stereo(size)
    add_networks(size)
    size.add_argument(
        "--whole-image", action="store_true", help="search the whole image, not only around the tag"
    )
    size.add_argument("--overlay", type=Path, metavar="PNG", help="write an image of the result")
    add_json(size)


def _run_size(arguments: argparse.Namespace) -> None:
    from fieldcam.exchange.images import check_png_target, write_png

    if arguments.overlay is not None:
        check_png_target(arguments.overlay)
    result = fieldcam.size(
        arguments.left,
        arguments.right,
        arguments.calibration,
        rectify=arguments.rectify,
        tag=arguments.tag,
        untagged=arguments.without_tag,
        expect=arguments.expect,
        method=arguments.method,
        stereo=arguments.stereo,
        whole_image=arguments.whole_image,
        tag_size_mm=resolve_tag_size(arguments),
        models=arguments.models,
        data=arguments.data,
    )
    if arguments.overlay is not None:
        write_png(arguments.overlay, result.overlay())
    if arguments.json:
        narrate(result.disclaimer)
    lines = (*format_result(result.analysis), "", result.disclaimer)
    emit_either(arguments.json, result.to_dict(), lines)


def format_result(result: AnalysisResult) -> list[str]:
    """Format a result as text."""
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


def _format_fruitlet(fruitlet: Fruitlet) -> list[str]:
    return [
        str(fruitlet.id),
        format_optional(fruitlet.diameter_mm, ".2f"),
        "" if fruitlet.sd_mm is None else f"{fruitlet.sd_mm:.2f}",
        f"{fruitlet.visible_fraction:.0%}",
        format_optional(fruitlet.range_mm, ".0f"),
        ", ".join(flag.label for flag in fruitlet.flags),
    ]
