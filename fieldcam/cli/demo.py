"""`fieldcam demo`: a walk along a simulated row.

In a terminal it runs the app. Otherwise it walks without a screen and prints the measured and true
sizes.
"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING, Any

from fieldcam._util.text import format_optional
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
from fieldcam.types import Status
from fieldcam.types.cameras import CameraPreset

if TYPE_CHECKING:
    from fieldcam.report.scoring import Scored, ScoredCapture
    from fieldcam.simulator import BlockPlan

SIMULATED_NOTICE = "This orchard is simulated. All photos are rendered, and none shows real fruit."

NO_SCREEN_NOTICE = (
    "Running without a screen because stdin or stderr is not a terminal, or TERM is not supported."
)


@dataclass(frozen=True, slots=True)
class _Stop:
    """One capture of the walk."""

    tag_id: int
    day: int
    scored: ScoredCapture
    duration_ms: float
    """The time from saving the capture to having the result."""


def register(commands: Subparsers[Parser]) -> None:
    """Register the `demo` command."""
    demo = add_command(
        commands, "demo", "walk a simulated row and compare with the true sizes", _run_demo
    )
    demo.add_argument("--headless", action="store_true", help="run without a screen")
    demo.add_argument(
        "--clusters", type=parse_positive_count, default=4, metavar="N", help="clusters in the row"
    )
    demo.add_argument("--days", type=_parse_days, default=(0, 2, 4), metavar="0,2,4", help="when")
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
    """Walk a simulated row without the app and print measured against true sizes."""
    from fieldcam.camera.simulated import plan_block
    from fieldcam.report.scoring import summarize_scores

    models = load_verified_models(arguments.data)
    block = plan_block(arguments.seed, arguments.clusters, arguments.camera)
    if sys.stdout.isatty() and not (arguments.headless or arguments.json):
        emit(NO_SCREEN_NOTICE)
    narrate(SIMULATED_NOTICE)
    stops = []
    for stop in _walk(arguments, block):
        stops.append(stop)
        if not arguments.json:
            emit("\n".join(_format_stop(stop)) + "\n")
    undecided = [stop for stop in stops if stop.scored.result.verdict.status is Status.CONFIRM]
    figures = {
        "stored": len(block.clusters) * len(arguments.days),
        "undecided": len(undecided),
        **summarize_scores(stop.scored for stop in stops),
    }
    document = {
        "simulated": True,
        "note": models.notice,
        "captures": [_stop_to_dict(stop) for stop in stops],
        "summary": figures,
    }
    lines = (*_format_summary(figures), "", SIMULATED_NOTICE, models.notice)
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


def _walk(arguments: argparse.Namespace, block: BlockPlan) -> Iterator[_Stop]:
    """Walk a simulated block and yield each capture scored against the true sizes."""
    from fieldcam.dataset.numbers import open_numbered_store
    from fieldcam.report.scoring import score_capture
    from fieldcam.session.simulation import walk_row
    from fieldcam.store.folder import resolve_data_path
    from fieldcam.types import DataKind

    path, networks = (
        resolve_data_path(arguments.data, DataKind.SIMULATED),
        resolve_data_path(arguments.data),
    )
    with open_numbered_store(path, DataKind.SIMULATED) as store:
        for analyzed in walk_row(store, block, arguments.days, networks, narrate):
            truth = analyzed.capture.truth
            scored = score_capture(analyzed.result, truth)
            yield _Stop(truth.tag_id, analyzed.capture.day, scored, analyzed.duration_ms)


def _format_stop(stop: _Stop) -> list[str]:
    """Format one simulated capture as its verdict and a table of sizes and errors."""
    verdict = stop.scored.result.verdict
    lines = [
        f"Tag {stop.tag_id}, day {stop.day}: {verdict.status.upper()}"
        f"  ({stop.duration_ms / 1000:.2f} s)"
    ]
    lines += [f"  {reason.text}" for reason in verdict.reasons]
    rows = [["fruitlet", "size mm", "true mm", "error mm", "visible", ""]]
    rows += [_format_row(scored) for scored in stop.scored.fruitlets]
    return [*lines, *(f"  {line}" for line in format_table(rows, ">>>>><"))]


def _format_row(scored: Scored) -> list[str]:
    """Return the table cells that compare one fruitlet's measured and true size."""
    measured, truth, error = scored.detection, scored.truth, scored.error_mm
    is_non_target = truth is None or not truth.in_target
    size = None if measured is None else measured.diameter_mm
    return [
        "-" if truth is None or is_non_target else str(truth.id),
        format_optional(size, ".2f"),
        "-" if truth is None else f"{truth.diameter_mm:.2f}",
        format_optional(error, "+.2f"),
        "-" if truth is None else f"{truth.visible_fraction:.0%}",
        "not in this cluster" if is_non_target else _format_note(scored),
    ]


def _format_note(scored: Scored) -> str:
    """Return a fruitlet's flag labels, or "not found" if it was not detected."""
    if scored.detection is None:
        return "not found"
    return ", ".join(flag.label for flag in scored.detection.flags)


def _stop_to_dict(stop: _Stop) -> dict[str, Any]:
    """Convert one scored simulated capture to a JSON object."""
    verdict = stop.scored.result.verdict
    return {
        "tag": stop.tag_id,
        "day": stop.day,
        "status": verdict.status,
        "reasons": [reason.code for reason in verdict.reasons],
        "analysis_ms": round(stop.duration_ms, 1),
        "fruitlets": [_fruitlet_to_dict(scored) for scored in stop.scored.fruitlets],
    }


def _fruitlet_to_dict(scored: Scored) -> dict[str, Any]:
    """Convert one fruitlet's measured and true values to a JSON object."""
    measured, truth = scored.detection, scored.truth
    return {
        "in_target": truth is not None and truth.in_target,
        "found": measured is not None,
        "diameter_mm": None if measured is None else measured.diameter_mm,
        "flags": [] if measured is None else list(measured.flags),
        "true_id": None if truth is None else truth.id,
        "true_diameter_mm": None if truth is None else truth.diameter_mm,
        "true_visible_fraction": None if truth is None else truth.visible_fraction,
    }


def _format_summary(figures: Mapping[str, Any]) -> list[str]:
    """Format the demo's overall capture counts and size accuracy as lines of text."""
    mean, bias = (
        format_optional(figures["mae_mm"], ".2f", " mm"),
        format_optional(figures["bias_mm"], "+.2f", " mm"),
    )
    seen, all_shown = figures["sized_fraction_well_visible"], figures["sized_fraction_all"]
    return [
        f"captures: {figures['stored']} stored, {figures['captures']} analyzed,"
        f" {figures['retakes']} to retake, {figures['undecided']} undecided; sizes:"
        f" {figures['sizes']}",
        f"error: mean {mean}, bias {bias}, 95% within"
        f" {format_optional(figures['p95_mm'], '.2f', ' mm')}",
        f"sized: {format_optional(seen, '.1%')} of the fruitlets at least 60% visible,"
        f" {format_optional(all_shown, '.1%')} of all in view",
        f"false positives: {format_optional(figures['non_target_fraction'], '.1%')}",
    ]


def _parse_days(text: str) -> tuple[int, ...]:
    """Parse a comma-separated list of strictly increasing days."""
    days = tuple(parse_count(day.strip()) for day in text.split(","))
    if list(days) != sorted(set(days)):
        raise argparse.ArgumentTypeError(f"{text!r}: days must increase")
    return days
