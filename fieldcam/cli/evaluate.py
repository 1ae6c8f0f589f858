"""`fieldcam evaluate`: a comparison of the camera's sizes and forecasts with calipers."""

from __future__ import annotations

import argparse
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from fieldcam.cli.arguments import (
    Parser,
    Subparsers,
    add_block,
    add_command,
    add_json,
    add_question,
    add_roles,
)
from fieldcam.cli.common import choose_season, load_verified_models, open_data, warn_about_gaps
from fieldcam.cli.console import emit_either, narrate, show_progress
from fieldcam.errors import InputError
from fieldcam.growth.assumptions import Assumptions, Question

if TYPE_CHECKING:
    from fieldcam.evaluation.blocks import Reanalyzer
    from fieldcam.evaluation.clusters import NamedCluster
    from fieldcam.evaluation.scores import Evaluation
    from fieldcam.spreadsheets.calipers import CaliperTable
    from fieldcam.store.seasons import StoredSeason

HTML_REASON = "the report is an HTML page"
CSV_REASON = "the table is written as CSV"


def register(commands: Subparsers[Parser]) -> None:
    """Register the `evaluate` command."""
    parser = add_command(
        commands, "evaluate", "compare sizes and forecasts with calipers", _run_evaluate
    )
    add_block(parser, "the block", required=True)
    parser.add_argument(
        "--calipers",
        type=Path,
        metavar="FILE",
        help="a caliper table or workbook (default: the sizes entered in the app)",
    )
    add_question(parser, Question.BLANK)
    add_roles(parser)
    parser.add_argument(
        "--sgbm",
        action="store_true",
        help="also reanalyze every photo with SGBM stereo, about 1 s each",
    )
    parser.add_argument("--csv", type=Path, metavar="FILE", help="write the metrics as a table")
    parser.add_argument(
        "--report", type=Path, metavar="HTML", help="write an HTML report with tables and plots"
    )
    add_json(parser)


def _run_evaluate(arguments: argparse.Namespace) -> None:
    """Run `fieldcam evaluate`: compare a block with a caliper table and print the scores.

    The `--csv` and `--report` files are also written if requested.
    """
    from fieldcam.evaluation.blocks import evaluate_block
    from fieldcam.evaluation.documents import evaluation_report
    from fieldcam.evaluation.text import format_evaluation

    _check_targets(arguments)
    table = None if arguments.calipers is None else _read_table(arguments)
    with open_data(arguments.data) as store:
        season = choose_season(store, arguments.block)
    warn_about_gaps(season)
    by_sgbm = _make_sgbm_reanalyzer(arguments.data, season) if arguments.sgbm else None
    found = evaluate_block(season, table, by_sgbm)
    _write_files(arguments, found)
    emit_either(arguments.json, evaluation_report(found), format_evaluation(found))


def _read_table(arguments: argparse.Namespace) -> CaliperTable:
    """Read the table given with `--calipers`, which must hold named caliper sizes."""
    from fieldcam.report.growth_text import unread_lines
    from fieldcam.spreadsheets.calipers import read_calipers
    from fieldcam.types import SizeSource

    answers = frozenset([Question.BLANK.answers[arguments.blank]] if arguments.blank else ())
    table = read_calipers(
        arguments.calipers,
        block=arguments.block,
        roles=dict(arguments.roles),
        assumptions=Assumptions(answers),
    )
    if not table.observed.table.is_numbered:
        raise InputError(
            f"{arguments.calipers.name} has no fruit names. Camera and caliper sizes are"
            " matched by name, never by size.",
            "Fill in the `fruit` column.",
        )
    if table.record.source is SizeSource.CAMERA:
        raise InputError(
            f"{arguments.calipers.name} contains sizes measured by the camera, from"
            " `fieldcam export wide`.",
            "Specify a table of caliper sizes.",
        )
    for line in unread_lines(table.summary) if table.summary and table.summary.unread else ():
        narrate(line)
    return table


def _make_sgbm_reanalyzer(data: Path | None, season: StoredSeason) -> Reanalyzer:
    """Return a function that reanalyzes clusters with the SGBM stereo matcher."""
    from fieldcam.evaluation.reanalysis import reanalyze_clusters
    from fieldcam.types import Matcher, Settings
    from fieldcam.vision.pipeline import Pipeline

    pipeline = Pipeline.from_models(load_verified_models(data))

    def reanalyze(clusters: Iterable[NamedCluster], count: int) -> Iterator[NamedCluster]:
        found = reanalyze_clusters(season, clusters, pipeline, Settings(stereo=Matcher.SGBM))
        return show_progress(found, count, "cluster")

    return reanalyze


def _check_targets(arguments: argparse.Namespace) -> None:
    """Validate the `--csv` and `--report` output paths before any work is done."""
    from fieldcam._util.atomic import check_target

    if arguments.csv is not None:
        check_target(arguments.csv, ".csv", CSV_REASON)
    if arguments.report is not None:
        check_target(arguments.report, ".html", HTML_REASON)


def _write_files(arguments: argparse.Namespace, found: Evaluation) -> None:
    from fieldcam._util.atomic import write_target
    from fieldcam.evaluation.documents import evaluation_csv
    from fieldcam.evaluation.page import render_evaluation_page

    if arguments.csv is not None:
        write_target(arguments.csv, evaluation_csv(found).encode())
        narrate(f"Wrote {arguments.csv}.")
    if arguments.report is not None:
        write_target(arguments.report, render_evaluation_page([found]).encode())
        narrate(f"Wrote {arguments.report}.")
