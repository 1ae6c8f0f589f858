"""`fieldcam growth`: growth rates and predicted fruit set."""

from __future__ import annotations

import argparse
from datetime import date
from pathlib import Path

import fieldcam
from fieldcam.cli.arguments import (
    Parser,
    Subparsers,
    add_block,
    add_command,
    add_json,
    add_question,
    add_roles,
    parse_day,
    parse_positive_number,
    warn_if_implausible,
)
from fieldcam.cli.common import announce_default_block
from fieldcam.cli.console import emit_either, narrate, show_progress
from fieldcam.errors import InputError
from fieldcam.growth.assumptions import Question
from fieldcam.tracking.tracks import Association, SizeRule

_METHOD = Association.GEOMETRY
HTML_REASON = "the report is an HTML page"


def register(commands: Subparsers[Parser]) -> None:
    """Register the `growth` command."""
    parser = add_command(
        commands, "growth", "predict fruit set and recommend whether to thin again", _run_growth
    )
    add_block(parser, "a stored block (default: the newest with two visits), or a table's group")
    parser.add_argument(
        "--calipers", type=Path, metavar="CSV", help="use a caliper table or workbook instead"
    )
    parser.add_argument(
        "--dates",
        type=_parse_dates,
        default=(),
        metavar="D1,D2,...",
        help="the visit dates, if the table only numbers its visits",
    )
    add_roles(parser)
    parser.add_argument(
        "--ignore-unread",
        action="store_true",
        help="confirm that the table's unread text and formats don't matter",
    )
    parser.add_argument(
        "--associate",
        type=Association,
        choices=list(Association),
        help=f"how fruitlets are matched between photos (default: {_METHOD})",
    )
    parser.add_argument(
        "--same-day",
        type=SizeRule,
        choices=list(SizeRule),
        help="how to combine a fruitlet's sizes in the photos of one day (default:"
        f" {_METHOD.size_rule}, or {Association.PAPER.size_rule} with --associate paper)",
    )
    parser.add_argument(
        "--from", dest="start", type=parse_day, metavar="DATE", help="the earlier of the two visits"
    )
    parser.add_argument(
        "--to",
        dest="end",
        type=parse_day,
        metavar="DATE",
        help="the later visit (default: the newest)",
    )
    parser.add_argument(
        "--baseline",
        type=parse_day,
        metavar="DATE",
        help="the visit whose clusters are counted (default: the first that was not cut short)",
    )
    _add_crop_options(parser)
    answers = parser.add_argument_group("answers about the data (default: the most plausible one)")
    for question in Question:
        add_question(answers, question)
    parser.add_argument("--report", type=Path, metavar="HTML", help="write a printable HTML report")
    parser.add_argument(
        "--details",
        action="store_true",
        help="also show the counts, the clusters and the warnings in full",
    )
    add_json(parser)


def _add_crop_options(parser: Parser) -> None:
    """Add the bloom count, crop load target and trunk options used with `--calipers`."""
    crop = parser.add_argument_group(
        "options for --calipers (a stored block uses the values from Setup)"
    )
    crop.add_argument(
        "--bloom-clusters",
        type=parse_positive_number,
        metavar="N",
        help="mean flower clusters per tree",
    )
    crop.add_argument(
        "--target", type=parse_positive_number, metavar="N", help="target crop load in fruit/tree"
    )
    crop.add_argument(
        "--trunk", metavar="GIRTH", help="mean trunk girth, as '12.6 cm', or diameter, as 'd 4 cm'"
    )
    crop.add_argument(
        "--per-cm2",
        type=parse_positive_number,
        metavar="N",
        help="target fruit per cm2 of trunk cross-section",
    )
    crop.add_argument(
        "--sprayed",
        type=parse_day,
        action="append",
        default=[],
        metavar="DATE",
        help="the date of a thinning spray (can be repeated)",
    )


def _run_growth(arguments: argparse.Namespace) -> None:
    """Run `fieldcam growth`: print the fruit set forecast of a block or caliper table.

    An HTML page is also written if `--report` is given.
    """
    from fieldcam._util.atomic import check_target, write_target
    from fieldcam.cli.growth_text import format_growth

    if arguments.report is not None:
        check_target(arguments.report, ".html", HTML_REASON)
    compute = _forecast_stored if arguments.calipers is None else _forecast_table
    forecast = compute(arguments)
    if arguments.report is not None:
        write_target(arguments.report, forecast.to_html().encode())
        narrate(f"Wrote {arguments.report}.")
    lines = format_growth(forecast.details, arguments.details)
    emit_either(arguments.json, forecast.to_dict(), lines)


def _forecast_table(arguments: argparse.Namespace) -> fieldcam.Forecast:
    """Compute the fruit set forecast from the caliper table given with `--calipers`."""
    from fieldcam.types.trunks import parse_girth_mm

    _reject_capture_options(arguments)
    girth_mm = None if arguments.trunk is None else parse_girth_mm(arguments.trunk)
    _warn_about_implausible_options(arguments, girth_mm)
    calipers = fieldcam.read_calipers(
        arguments.calipers,
        block=arguments.block,
        dates=arguments.dates,
        roles=dict(arguments.roles),
        ignore_unread=arguments.ignore_unread,
    )
    forecast = calipers.forecast(
        bloom_clusters=arguments.bloom_clusters,
        target=arguments.target,
        start=arguments.start,
        end=arguments.end,
        baseline=arguments.baseline,
        answers=_get_answers(arguments),
        sprayed=arguments.sprayed,
        trunk_girth_mm=girth_mm,
        per_cm2=arguments.per_cm2,
    )
    if arguments.per_cm2 is not None and arguments.target is not None:
        narrate("--per-cm2 was ignored, because --target takes precedence.")
    return forecast


def _forecast_stored(arguments: argparse.Namespace) -> fieldcam.Forecast:
    """Compute the fruit set forecast from a block's photos in the data folder."""
    _reject_table_options(arguments)
    with fieldcam.open(arguments.data) as data:
        block = data.block(arguments.block)
        if arguments.block is None:
            announce_default_block(block.name, len(data.blocks))
        return block.forecast(
            start=arguments.start,
            end=arguments.end,
            baseline=arguments.baseline,
            answers=_get_answers(arguments),
            associate=arguments.associate,
            same_day=arguments.same_day,
            photos=arguments.report is not None,
            progress=lambda clusters, total: show_progress(clusters, total, "cluster"),
        )


def _get_answers(arguments: argparse.Namespace) -> dict[str, str]:
    return {question: answer for question in Question if (answer := getattr(arguments, question))}


def _reject_table_options(arguments: argparse.Namespace) -> None:
    """Raise InputError if an option that requires `--calipers` was given without it.

    A stored block takes these values from its Setup screen instead.
    """
    given = {
        "--dates": arguments.dates,
        "--role": arguments.roles,
        "--ignore-unread": arguments.ignore_unread,
        "--blank": arguments.blank,
        "--skipped": arguments.skipped,
        "--bloom-clusters": arguments.bloom_clusters,
        "--target": arguments.target,
        "--trunk": arguments.trunk,
        "--per-cm2": arguments.per_cm2,
        "--sprayed": arguments.sprayed,
    }
    for option, value in given.items():
        if value:
            raise InputError(
                f"{option} requires --calipers.",
                "For a stored block, enter it in the app's Setup.",
            )


def _reject_capture_options(arguments: argparse.Namespace) -> None:
    """Raise InputError if `--associate` or `--same-day` was given with `--calipers`.

    These options match fruitlets between photos, whereas a table has named fruit with one size per
    day.
    """
    given = {"--associate": arguments.associate, "--same-day": arguments.same_day}
    for option, value in given.items():
        if value is not None:
            raise InputError(
                f"{option} applies to stored photos and cannot be used with --calipers.",
                f"Leave out {option}, or leave out --calipers to forecast from photos.",
            )


def _warn_about_implausible_options(arguments: argparse.Namespace, girth_mm: float | None) -> None:
    """Warn on stderr about each bloom count, crop target or girth that is implausible."""
    from fieldcam.types import Setting
    from fieldcam.types.plausibility import SETTING_RANGES

    given = {
        Setting.BLOOM_CLUSTERS_PER_TREE: arguments.bloom_clusters,
        Setting.TARGET_FRUIT_PER_TREE: arguments.target,
        Setting.TARGET_FRUIT_PER_CM2: arguments.per_cm2,
        Setting.TRUNK_GIRTH_MM: girth_mm,
    }
    for setting, value in given.items():
        if value is not None:
            warn_if_implausible(value, SETTING_RANGES[setting])


def _parse_dates(text: str) -> tuple[date, ...]:
    return tuple(parse_day(part.strip()) for part in text.split(","))
