"""`fieldcam demo`: a walk along a simulated row.

In a terminal it runs the app. Otherwise it walks without a screen and prints a few scans and
the recommendation.
"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING, Any

from fieldcam._util.text import format_count, format_optional
from fieldcam.cli.arguments import (
    Parser,
    Subparsers,
    add_command,
    add_json,
    parse_count,
    parse_positive_count,
)
from fieldcam.cli.common import load_verified_models
from fieldcam.cli.console import emit, emit_either, format_table, is_terminal, narrate
from fieldcam.cli.launcher import launch
from fieldcam.errors import InputError
from fieldcam.types import DataKind, FruitletRef, Presence
from fieldcam.types.cameras import CameraPreset

if TYPE_CHECKING:
    from fieldcam.report.scoring import ScoredCapture
    from fieldcam.session.simulation import RowScan

SIMULATED_NOTICE = "This orchard is simulated. All photos are rendered, and none shows real fruit."

NO_SCREEN_NOTICE = (
    "Running without a screen because stdin or stderr is not a terminal, or TERM is not supported."
)


def register(commands: Subparsers[Parser]) -> None:
    """Register the `demo` command."""
    demo = add_command(
        commands, "demo", "walk a simulated row and compare with the true sizes", _run_demo
    )
    demo.add_argument("--headless", action="store_true", help="run without a screen")
    demo.add_argument(
        "--clusters", type=parse_positive_count, default=40, metavar="N", help="clusters in the row"
    )
    demo.add_argument(
        "--scanned",
        type=parse_positive_count,
        default=2,
        metavar="N",
        help="clusters to render and scan without a screen; the others are sketched",
    )
    demo.add_argument(
        "--days", type=_parse_days, default=(0, 4), metavar="0,4", help="the days of the visits"
    )
    demo.add_argument(
        "--seed", type=parse_count, default=1, metavar="N", help="the orchard's random seed"
    )
    demo.add_argument(
        "--camera",
        type=CameraPreset,
        choices=list(CameraPreset),
        default=CameraPreset.FLASH_RIG,
        help="the camera to simulate; all but the first work in daylight (default: %(default)s)",
    )
    demo.add_argument(
        "--replay", type=Path, metavar="DIR", help="replay a folder of captures in the app instead"
    )
    demo.add_argument(
        "--season",
        action="store_true",
        help="use a simulated block with three visits, the last unfinished",
    )
    demo.epilog = (
        "The demo uses a separate data folder: the one given with --data, or FIELDCAM_DATA with"
        " -demo appended, or else fieldcam-demo in the user's data folder."
    )
    add_json(demo)


def _run_demo(arguments: argparse.Namespace) -> None:
    """Run `fieldcam demo` as a replay, a whole season or a walk along a simulated row."""
    if arguments.camera is not CameraPreset.FLASH_RIG and (arguments.replay or arguments.season):
        raise InputError("--camera cannot be combined with --replay or --season.")
    if arguments.replay is not None:
        _run_replay(arguments)
    elif arguments.season:
        _run_season(arguments)
    elif _is_interactive(arguments):
        _run_in_app(arguments)
    else:
        _run_headless(arguments)


def _run_in_app(arguments: argparse.Namespace) -> None:
    """Open the terminal app on a simulated row of clusters."""
    from fieldcam.tui.demo import run_simulated_row

    load_verified_models(arguments.data)
    chosen = (arguments.data, arguments.seed, arguments.clusters, arguments.days, arguments.camera)
    launch(partial(run_simulated_row, *chosen))


def _run_headless(arguments: argparse.Namespace) -> None:
    """Scan a few clusters without the app, and print their sizes and the row's recommendation."""
    from fieldcam.camera.simulated import describe_block, plan_block
    from fieldcam.dataset.demo_season import sketch_rest
    from fieldcam.dataset.forecast import forecast_block
    from fieldcam.dataset.numbers import open_numbered_store
    from fieldcam.report.growth_text import format_recommendation
    from fieldcam.report.scoring import score_capture, summarize_scores
    from fieldcam.session.simulation import OPERATOR, ensure_tagged_block, walk_row
    from fieldcam.store.folder import resolve_data_path

    models, days = load_verified_models(arguments.data), arguments.days
    plan = plan_block(arguments.seed, arguments.clusters, arguments.camera)
    if sys.stdout.isatty() and not (arguments.headless or arguments.json):
        emit(NO_SCREEN_NOTICE)
    narrate(SIMULATED_NOTICE)
    path, scans = resolve_data_path(arguments.data, DataKind.SIMULATED), []
    with open_numbered_store(path, DataKind.SIMULATED) as store:
        store.sign_in(OPERATOR)
        block = ensure_tagged_block(store, plan.seed, describe_block(plan), days, ", headless")
        scanned = replace(plan, clusters=plan.clusters[: arguments.scanned])
        for scan in walk_row(
            store, block, scanned, days, resolve_data_path(arguments.data), narrate
        ):
            scans.append((scan, [score_capture(each.result, each.truth) for each in scan.views]))
            if not arguments.json:
                emit("\n".join(_format_scan(_scan_to_dict(*scans[-1]))) + "\n")
        sketch_rest(path, block, lambda: plan, days)
        outcome = forecast_block(store.database, block, {}, None, lambda *_: True)
    growth, sketched = outcome.growth, len(plan.clusters) - len(scanned.clusters)
    advice = outcome.problem if growth is None else format_recommendation(growth, False)
    figures = summarize_scores(each for _, scored in scans for each in scored)
    document = {
        "simulated": True,
        "note": models.notice,
        "scans": [_scan_to_dict(*each) for each in scans],
        "summary": figures,
        "recommendation": {
            "code": growth.recommendation.code if growth else "none",
            "text": advice,
        },
    }
    basis = f"With {format_count(sketched, 'more cluster')} of simulated sizes:" if sketched else ""
    lines = (*_format_summary(figures), "", basis, advice, "", SIMULATED_NOTICE, models.notice)
    emit_either(arguments.json, document, lines)


def _is_interactive(arguments: argparse.Namespace) -> bool:
    """Return whether to open the app: a terminal and neither `--headless` nor `--json`."""
    return not (arguments.headless or arguments.json) and is_terminal()


def _run_replay(arguments: argparse.Namespace) -> None:
    """Open the terminal app on the recorded captures in the `--replay` folder."""
    from fieldcam.io.capture_folders import read_capture_folder
    from fieldcam.tui.demo import run_replay

    read_capture_folder(arguments.replay)
    if not _is_interactive(arguments):
        raise InputError(
            "--replay needs a terminal.",
            ("Use `fieldcam import` to analyze a folder without the app."),
        )
    load_verified_models(arguments.data)
    launch(partial(run_replay, arguments.data, arguments.replay))


def _run_season(arguments: argparse.Namespace) -> None:
    """Prepare the simulated demo season, and open it in the app if run interactively."""
    from fieldcam.tui.demo import ensure_season, get_season_folder, run_season

    if _is_interactive(arguments):
        load_verified_models(arguments.data)
        launch(partial(run_season, arguments.data))
        return
    path = get_season_folder(arguments.data)
    ensure_season(path)
    line = (
        f"The season is in {path}. For its forecast, run: fieldcam --data {quote(str(path))} growth"
    )
    emit_either(arguments.json, {"simulated": True, "data": str(path)}, [line])


def _scan_to_dict(scan: RowScan, scored: Sequence[ScoredCapture]) -> dict[str, Any]:
    """Convert a scan's fruitlet list to a JSON object, with the true sizes."""
    true_mm = {
        FruitletRef(view.result_id, each.detection.id): each.truth.diameter_mm
        for view, capture in zip(scan.views, scored, strict=True)
        for each in capture.fruitlets
        if each.detection is not None and each.truth is not None
    }
    fruitlets = [
        {
            "number": each.number,
            "state": each.presence,
            "diameter_mm": each.diameter_mm,
            "true_diameter_mm": next(filter(None, map(true_mm.get, each.refs)), None),
            "rate_mm_per_day": each.rate_mm_per_day,
        }
        for each in scan.fruitlets.fruitlets
    ]
    return {
        "tag": scan.tag_id,
        "day": scan.day,
        "next_step": scan.fruitlets.next_step,
        "analysis_ms": [round(view.duration_ms, 1) for view in scan.views],
        "fruitlets": fruitlets,
    }


def _format_scan(scan: Mapping[str, Any]) -> list[str]:
    """Format the result of `_scan_to_dict` as a heading and a table."""
    rows = [["fruitlet", "size mm", "true mm", "mm/day", ""]]
    rows += [
        [
            str(each["number"]),
            format_optional(each["diameter_mm"], ".2f"),
            format_optional(each["true_diameter_mm"], ".2f"),
            format_optional(each["rate_mm_per_day"], "+.2f"),
            "" if each["state"] is Presence.SIZED else each["state"].replace("_", " "),
        ]
        for each in scan["fruitlets"]
    ]
    views = format_count(len(scan["analysis_ms"]), "view")
    heading = f"Tag {scan['tag']}, day {scan['day']}: {scan['next_step'].upper()} after {views}"
    return [heading, *(f"  {line}" for line in format_table(rows, ">>>><"))]


def _format_summary(figures: Mapping[str, Any]) -> list[str]:
    """Format the accuracy of the single photos as lines of text."""
    mean = format_optional(figures["mae_mm"], ".2f", " mm")
    bias = format_optional(figures["bias_mm"], "+.2f", " mm")
    photos = format_count(figures["captures"], "photo")
    return [f"{photos} gave {figures['sizes']} sizes. Mean error {mean}, bias {bias}."]


def _parse_days(text: str) -> tuple[int, ...]:
    """Parse a comma-separated list of strictly increasing days."""
    days = tuple(parse_count(day.strip()) for day in text.split(","))
    if list(days) != sorted(set(days)):
        raise argparse.ArgumentTypeError(f"{text!r}: days must increase")
    return days
