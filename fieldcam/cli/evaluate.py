"""`fieldcam evaluate`: a comparison of the camera's sizes with calipers."""

from __future__ import annotations

import argparse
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
from fieldcam.cli.common import choose_season, open_data, warn_about_gaps
from fieldcam.cli.console import emit_either, narrate
from fieldcam.growth.assumptions import Question

if TYPE_CHECKING:
    from fieldcam.evaluation.blocks import Comparison
    from fieldcam.spreadsheets.calipers import CaliperTable

HTML_REASON = "the report is an HTML page"
CSV_REASON = "the table is written as CSV"


def register(commands: Subparsers[Parser]) -> None:
    """Register the `evaluate` command."""
    parser = add_command(
        commands, "evaluate", "compare the camera's sizes with calipers", _run_evaluate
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
    parser.add_argument("--csv", type=Path, metavar="FILE", help="write the metrics as a table")
    parser.add_argument(
        "--report", type=Path, metavar="HTML", help="write an HTML report with a Bland-Altman plot"
    )
    add_json(parser)


def _run_evaluate(arguments: argparse.Namespace) -> None:
    """Run `fieldcam evaluate`: compare a block with a caliper table and print the agreement.

    The `--csv` and `--report` files are also written if requested.
    """
    from fieldcam.evaluation.blocks import compare_block
    from fieldcam.evaluation.documents import comparison_document
    from fieldcam.evaluation.text import format_comparison

    _check_targets(arguments)
    table = None if arguments.calipers is None else _read_table(arguments)
    with open_data(arguments.data) as store:
        season = choose_season(store, arguments.block)
    warn_about_gaps(season)
    found = compare_block(season, table)
    _write_files(arguments, found)
    emit_either(arguments.json, comparison_document(found), format_comparison(found))


def _read_table(arguments: argparse.Namespace) -> CaliperTable:
    """Read the table given with `--calipers`, which must hold named caliper sizes."""
    from fieldcam.evaluation.blocks import read_caliper_table
    from fieldcam.report.growth_text import unread_lines

    roles = dict(arguments.roles)
    table = read_caliper_table(arguments.calipers, arguments.block, roles, arguments.blank)
    for line in unread_lines(table.summary) if table.summary and table.summary.unread else ():
        narrate(line)
    return table


def _check_targets(arguments: argparse.Namespace) -> None:
    """Validate the `--csv` and `--report` output paths before any work is done."""
    from fieldcam._util.atomic import check_target

    if arguments.csv is not None:
        check_target(arguments.csv, ".csv", CSV_REASON)
    if arguments.report is not None:
        check_target(arguments.report, ".html", HTML_REASON)


def _write_files(arguments: argparse.Namespace, found: Comparison) -> None:
    from fieldcam._util.atomic import write_target
    from fieldcam.evaluation.documents import comparison_csv
    from fieldcam.evaluation.page import render_comparison_page

    if arguments.csv is not None:
        write_target(arguments.csv, comparison_csv(found).encode())
        narrate(f"Wrote {arguments.csv}.")
    if arguments.report is not None:
        write_target(arguments.report, render_comparison_page(found).encode())
        narrate(f"Wrote {arguments.report}.")
