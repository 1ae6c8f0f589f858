"""`fieldcam evaluate`: a comparison of the camera's sizes and forecasts with calipers."""

from __future__ import annotations

import argparse
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from fieldcam.cli.arguments import Parser, Subparsers, add_blank, add_block, add_command, add_json
from fieldcam.cli.console import emit_either, narrate
from fieldcam.cli.looking import looked_at
from fieldcam.cli.networks import checked_models
from fieldcam.cli.over_days.stored_block import stored_block
from fieldcam.cli.progress import progress
from fieldcam.errors import BadInput

if TYPE_CHECKING:
    from sqlite_utils import Database

    from fieldcam.growth.evaluation.evaluating import Evaluation
    from fieldcam.growth.evaluation.named import NamedCluster
    from fieldcam.session.over_days.beside_calipers import ReadAgain

WHY_HTML = "the report is an HTML page"
WHY_CSV = "the table is written as CSV"


def register(commands: Subparsers[Parser]) -> None:
    """Register the `evaluate` command."""
    parser = add_command(
        commands, "evaluate", "compare sizes and forecasts with calipers", _evaluate
    )
    add_block(parser, "the block", required=True)
    parser.add_argument(
        "--calipers", type=Path, required=True, metavar="FILE", help="a caliper table or workbook"
    )
    add_blank(parser)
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


def _evaluate(arguments: argparse.Namespace) -> None:
    from fieldcam.cli.over_days.evaluation_words import evaluation_lines
    from fieldcam.exchange.calipers.caliper_tables import read_calipers
    from fieldcam.report.documents.evaluation_report import evaluation_report
    from fieldcam.session.over_days.beside_calipers import evaluated
    from fieldcam.values import SizeSource

    _check_targets(arguments)
    table = read_calipers(arguments.calipers, block=arguments.block, blank=arguments.blank)
    if not table.named:
        raise BadInput(
            f"{arguments.calipers.name} has no fruit names. Camera and caliper sizes are"
            " matched by name, never by size.",
            "Fill in the `fruit` column.",
        )
    if table.record.source is SizeSource.CAMERA:
        raise BadInput(
            f"{arguments.calipers.name} contains camera sizes from `fieldcam export wide`.",
            "Specify a table of caliper sizes.",
        )
    with looked_at(arguments.data) as store:
        block = stored_block(store.database, arguments.block)
        by_sgbm = _sgbm(arguments.data, store.database) if arguments.sgbm else None
        found = evaluated(store, block, table, by_sgbm)
    _write(arguments, found)
    emit_either(arguments.json, evaluation_report(found), evaluation_lines(found))


def _sgbm(data: Path | None, database: Database) -> ReadAgain:
    from fieldcam.session.over_days.rereading import read_again
    from fieldcam.values import Matcher, Settings
    from fieldcam.vision.pipeline import Pipeline

    pipeline = Pipeline.from_models(checked_models(data))

    def again(clusters: Iterable[NamedCluster], count: int) -> Iterator[NamedCluster]:
        found = read_again(database, clusters, pipeline, Settings(stereo=Matcher.SGBM))
        return progress(found, count, "cluster")

    return again


def _check_targets(arguments: argparse.Namespace) -> None:
    from fieldcam.disk.targets import check_target

    if arguments.csv is not None:
        check_target(arguments.csv, ".csv", WHY_CSV)
    if arguments.report is not None:
        check_target(arguments.report, ".html", WHY_HTML)


def _write(arguments: argparse.Namespace, found: Evaluation) -> None:
    from fieldcam.disk.targets import write_target
    from fieldcam.report.documents.evaluation_report import evaluation_csv
    from fieldcam.report.evaluation_page import evaluation_page

    if arguments.csv is not None:
        write_target(arguments.csv, evaluation_csv(found).encode())
        narrate(f"Wrote {arguments.csv}.")
    if arguments.report is not None:
        write_target(arguments.report, evaluation_page([found]).encode())
        narrate(f"Wrote {arguments.report}.")
