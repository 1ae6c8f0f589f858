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

from fieldcam.cli.arguments import Parser, Subparsers, add_command, add_json, count, positive_count
from fieldcam.cli.console import at_a_terminal, emit, emit_either, narrate, table
from fieldcam.cli.launcher import launch
from fieldcam.cli.networks import checked_models
from fieldcam.errors import BadInput
from fieldcam.values import Status
from fieldcam.words import or_dash

if TYPE_CHECKING:
    from fieldcam.report.scoring import Scored, ScoredCapture
    from fieldcam.simulator import BlockPlan

SIMULATED = "Simulated orchard: all photos are rendered, and none shows real fruit."

NO_SCREEN = (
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
        commands, "demo", "walk a simulated row and compare with the true sizes", _demo
    )
    demo.add_argument("--headless", action="store_true", help="run without a screen")
    demo.add_argument(
        "--clusters", type=positive_count, default=4, metavar="N", help="clusters in the row"
    )
    demo.add_argument("--days", type=_days, default=(0, 2, 4), metavar="0,2,4", help="when")
    demo.add_argument(
        "--seed", type=count, default=1, metavar="N", help="the orchard's random seed"
    )
    demo.add_argument(
        "--replay", type=Path, metavar="DIR", help="replay a folder of captures in the app instead"
    )
    demo.add_argument(
        "--season",
        action="store_true",
        help="use a simulated block with three visits, the last unfinished",
    )
    demo.add_argument(
        "--without-tags", action="store_true", help="ignore the tags (with --headless)"
    )
    demo.epilog = (
        "The demo uses a separate data folder: --data if given, else FIELDCAM_DATA with"
        " -demo appended, else fieldcam-demo in the user's data folder."
    )
    add_json(demo)


def _demo(arguments: argparse.Namespace) -> None:
    if arguments.replay is not None:
        _replay(arguments)
    elif arguments.season:
        _season(arguments)
    elif arguments.without_tags and not (arguments.headless or arguments.json):
        raise BadInput(
            "--without-tags requires --headless.",
            "In the app, mark a block as untagged in Set-up (E).",
        )
    elif _in_the_app(arguments):
        _row_on_screen(arguments)
    else:
        _row_beside_truth(arguments)


def _row_on_screen(arguments: argparse.Namespace) -> None:
    from fieldcam.app.simulated import walk_simulated_row

    checked_models(arguments.data)
    chosen = (arguments.data, arguments.seed, arguments.clusters, arguments.days)
    launch(partial(walk_simulated_row, *chosen))


def _row_beside_truth(arguments: argparse.Namespace) -> None:
    from fieldcam.camera.simulated import plan_block
    from fieldcam.report.scoring import summary

    models = checked_models(arguments.data)
    block = plan_block(arguments.seed, arguments.clusters)
    if sys.stdout.isatty() and not (arguments.headless or arguments.json):
        emit(NO_SCREEN)
    narrate(SIMULATED)
    stops = []
    for stop in _walk(arguments, block):
        stops.append(stop)
        if not arguments.json:
            emit("\n".join(_stop_lines(stop)) + "\n")
    asking = [stop for stop in stops if stop.scored.reading.verdict.status is Status.CONFIRM]
    figures = {
        "stored": len(block.clusters) * len(arguments.days),
        "undecided": len(asking),
        **summary(stop.scored for stop in stops),
    }
    document = {
        "simulated": True,
        "note": models.honesty,
        "captures": [_stop_entry(stop) for stop in stops],
        "summary": figures,
    }
    lines = (*_summary_lines(figures), "", SIMULATED, models.honesty)
    emit_either(arguments.json, document, lines)


def _in_the_app(arguments: argparse.Namespace) -> bool:
    return not (arguments.headless or arguments.json) and at_a_terminal()


def _replay(arguments: argparse.Namespace) -> None:
    from fieldcam.app.replayed import walk_recorded_folder
    from fieldcam.exchange.capture_folder import read_capture_folder

    read_capture_folder(arguments.replay)
    if not _in_the_app(arguments):
        raise BadInput(
            "--replay needs a terminal.", "Use `fieldcam import` to analyze a folder without one."
        )
    checked_models(arguments.data)
    launch(partial(walk_recorded_folder, arguments.data, arguments.replay))


def _season(arguments: argparse.Namespace) -> None:
    from fieldcam.app.season import keep_season, season_folder, walk_season

    if arguments.without_tags:
        raise BadInput(
            "--season cannot be combined with --without-tags, because its clusters are tagged."
        )
    if _in_the_app(arguments):
        checked_models(arguments.data)
        launch(partial(walk_season, arguments.data))
        return
    path = season_folder(arguments.data)
    keep_season(path)
    line = (
        f"The season is in {path}. For its forecast, run: fieldcam --data {quote(str(path))} growth"
    )
    emit_either(arguments.json, {"simulated": True, "data": str(path)}, [line])


def _walk(arguments: argparse.Namespace, block: BlockPlan) -> Iterator[_Stop]:
    """Yield each analyzed capture with its score."""
    from fieldcam.app.headless import walk_row
    from fieldcam.report.scoring import score_capture
    from fieldcam.store.folder import data_path
    from fieldcam.store.store import open_store
    from fieldcam.values import DataKind

    path, networks = data_path(arguments.data, DataKind.SIMULATED), data_path(arguments.data)
    with open_store(path, DataKind.SIMULATED) as store:
        walked = (block, arguments.days, networks, narrate, arguments.without_tags)
        for read in walk_row(store, *walked):
            truth = read.picture.truth
            scored = score_capture(read.reading, truth)
            yield _Stop(truth.tag_id, read.picture.day, scored, read.duration_ms)


def _stop_lines(stop: _Stop) -> list[str]:
    verdict = stop.scored.reading.verdict
    lines = [
        f"Tag {stop.tag_id}, day {stop.day}: {verdict.status.upper()}"
        f"  ({stop.duration_ms / 1000:.2f} s)"
    ]
    lines += [f"  {reason.text}" for reason in verdict.reasons]
    rows = [["fruitlet", "size mm", "true mm", "error mm", "visible", ""]]
    rows += [_row(scored) for scored in stop.scored.fruitlets]
    return [*lines, *(f"  {line}" for line in table(rows, ">>>>><"))]


def _row(scored: Scored) -> list[str]:
    reading, truth, error = scored.reading, scored.truth, scored.error_mm
    foreign = truth is None or not truth.in_target
    size = None if reading is None else reading.diameter_mm
    return [
        "-" if truth is None or foreign else str(truth.id),
        or_dash(size, ".2f"),
        "-" if truth is None else f"{truth.diameter_mm:.2f}",
        or_dash(error, "+.2f"),
        "-" if truth is None else f"{truth.visible_fraction:.0%}",
        "not in this cluster" if foreign else _note(scored),
    ]


def _note(scored: Scored) -> str:
    if scored.reading is None:
        return "not found"
    return ", ".join(flag.told for flag in scored.reading.flags)


def _stop_entry(stop: _Stop) -> dict[str, Any]:
    verdict = stop.scored.reading.verdict
    return {
        "tag": stop.tag_id,
        "day": stop.day,
        "status": verdict.status,
        "reasons": [reason.code for reason in verdict.reasons],
        "analysis_ms": round(stop.duration_ms, 1),
        "fruitlets": [_fruitlet_entry(scored) for scored in stop.scored.fruitlets],
    }


def _fruitlet_entry(scored: Scored) -> dict[str, Any]:
    reading, truth = scored.reading, scored.truth
    return {
        "in_target": truth is not None and truth.in_target,
        "found": reading is not None,
        "diameter_mm": None if reading is None else reading.diameter_mm,
        "flags": [] if reading is None else list(reading.flags),
        "true_id": None if truth is None else truth.id,
        "true_diameter_mm": None if truth is None else truth.diameter_mm,
        "true_visible_fraction": None if truth is None else truth.visible_fraction,
    }


def _summary_lines(figures: Mapping[str, Any]) -> list[str]:
    mean, bias = (
        or_dash(figures["mae_mm"], ".2f", " mm"),
        or_dash(figures["bias_mm"], "+.2f", " mm"),
    )
    seen, all_shown = figures["sized_share_well_visible"], figures["sized_share_all"]
    return [
        f"captures: {figures['stored']} stored, {figures['captures']} analyzed,"
        f" {figures['retakes']} to retake, {figures['undecided']} undecided; sizes:"
        f" {figures['sizes']}",
        f"error: mean {mean}, bias {bias}, 95% within {or_dash(figures['p95_mm'], '.2f', ' mm')}",
        f"sized: {or_dash(seen, '.1%')} of the fruitlets at least 60% visible,"
        f" {or_dash(all_shown, '.1%')} of all in view",
        f"false positives: {or_dash(figures['foreign_share'], '.1%')}",
    ]


def _days(text: str) -> tuple[int, ...]:
    """Parse a comma-separated list of strictly increasing days."""
    days = tuple(count(day.strip()) for day in text.split(","))
    if list(days) != sorted(set(days)):
        raise argparse.ArgumentTypeError(f"{text!r}: days must increase")
    return days
