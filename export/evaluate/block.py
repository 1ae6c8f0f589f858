"""Reproduce the paper's tables and plots on a stored block that was also measured with calipers.

`fieldcam evaluate` gives the bias and the limits of agreement. This command adds the size errors,
the accuracy of each association method, the forecasts and the time per cluster.
"""

import argparse
import json
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

from export.common import run_command
from export.evaluate.paper.blocks import Reanalyzer, evaluate_block
from export.evaluate.paper.documents import evaluation_csv, evaluation_report
from export.evaluate.paper.page import render_evaluation_page
from export.evaluate.paper.reanalysis import reanalyze_clusters
from export.evaluate.paper.text import format_evaluation
from fieldcam._util.atomic import check_target, write_target
from fieldcam._util.text import sanitize
from fieldcam.dataset.forecast import check_records, load_clusters
from fieldcam.evaluation.blocks import read_caliper_table
from fieldcam.evaluation.clusters import NamedCluster
from fieldcam.growth.assumptions import Question
from fieldcam.report.growth_text import unread_lines
from fieldcam.report.growth_warnings import format_warnings
from fieldcam.store.folder import find_data_path, resolve_data_path
from fieldcam.store.seasons import StoredSeason
from fieldcam.store.store import open_read_only
from fieldcam.types import Matcher, Settings
from fieldcam.vision.model_registry import find_models, verify_model
from fieldcam.vision.pipeline import Pipeline


def evaluate(arguments: argparse.Namespace) -> None:
    """Score a stored block, write the requested files and print the tables."""
    if arguments.csv is not None:
        check_target(arguments.csv, ".csv", "the table is written as CSV")
    if arguments.report is not None:
        check_target(arguments.report, ".html", "the report is an HTML page")
    table = None
    if arguments.calipers is not None:
        roles = dict(arguments.roles)
        table = read_caliper_table(arguments.calipers, arguments.block, roles, arguments.blank)
        if table.summary and table.summary.unread:
            _narrate(*unread_lines(table.summary))
    with open_read_only(resolve_data_path(arguments.data)) as store:
        season = store.choose_season(arguments.block)
    _narrate(*format_warnings(check_records(season, load_clusters(season))))

    by_sgbm = _make_sgbm_reanalyzer(arguments.data, season) if arguments.sgbm else None
    found = evaluate_block(season, table, by_sgbm)
    if arguments.csv is not None:
        write_target(arguments.csv, evaluation_csv(found).encode())
        _narrate(f"Wrote {arguments.csv}.")
    if arguments.report is not None:
        write_target(arguments.report, render_evaluation_page([found]).encode())
        _narrate(f"Wrote {arguments.report}.")
    if arguments.json:
        print(json.dumps(evaluation_report(found), indent=2, allow_nan=False))
    else:
        print("\n".join(map(sanitize, format_evaluation(found))))


def _make_sgbm_reanalyzer(data: Path | None, season: StoredSeason) -> Reanalyzer:
    """Return a function that reanalyzes clusters with the SGBM stereo matcher."""
    models = find_models(find_data_path(data))
    for model in models.files:
        verify_model(model)
    pipeline = Pipeline.from_models(models)

    def reanalyze(clusters: Iterable[NamedCluster], count: int) -> Iterator[NamedCluster]:
        found = reanalyze_clusters(season, clusters, pipeline, Settings(stereo=Matcher.SGBM))
        for done, cluster in enumerate(found, start=1):
            _narrate(f"Reanalyzed cluster {done} of {count}.")
            yield cluster

    return reanalyze


def _narrate(*lines: str) -> None:
    for line in lines:
        print(sanitize(line), file=sys.stderr)


def _parse_role(text: str) -> tuple[str, str]:
    part, _, role = text.rpartition("=")
    if not (part.strip() and role.strip()):
        raise argparse.ArgumentTypeError(f"{text!r} is not PART=ROLE")
    return part, role


def main() -> int:
    """Run the command and return its exit status."""
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--block", required=True, metavar="NAME", help="the block")
    add("--data", type=Path, metavar="DIR", help="the data folder")
    add("--calipers", type=Path, metavar="FILE", help="a table (default: the app's caliper sizes)")
    add("--blank", choices=list(Question.BLANK.answers), help="what an empty cell means")
    add(
        "--role",
        dest="roles",
        type=_parse_role,
        action="append",
        default=[],
        metavar="PART=ROLE",
        help='what a part of the table is, as in "column B=cluster" (can be repeated)',
    )
    add("--sgbm", action="store_true", help="also reanalyze every photo with SGBM, about 1 s each")
    add("--csv", type=Path, metavar="FILE", help="write the metrics as a table")
    add("--report", type=Path, metavar="HTML", help="write an HTML report with tables and plots")
    add("--json", action="store_true", help="print one JSON document")
    arguments = parser.parse_args()
    return run_command(lambda: evaluate(arguments))
