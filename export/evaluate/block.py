"""Reproduce the paper's tables and plots on a stored block that was also measured with calipers."""

import json
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Annotated

from cyclopts import Parameter

from export.evaluate.paper.blocks import Reanalyzer, evaluate_block
from export.evaluate.paper.clusters import NamedCluster
from export.evaluate.paper.documents import evaluation_csv, evaluation_report
from export.evaluate.paper.page import render_evaluation_page
from export.evaluate.paper.reanalysis import reanalyze_clusters
from export.evaluate.paper.text import format_evaluation
from fieldcam._util.atomic import check_target, write_target
from fieldcam._util.command_line import Json, Roles, Switch
from fieldcam._util.text import sanitize
from fieldcam.growth.assumptions import Question
from fieldcam.report.growth_text import unread_lines
from fieldcam.report.growth_warnings import format_warnings
from fieldcam.season.queries.forecast import check_records, load_clusters
from fieldcam.storage.store.folder import find_data_path, resolve_data_path
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.store import open_read_only
from fieldcam.types import Matcher, Settings
from fieldcam.vision.model_registry import find_models, verify_model
from fieldcam.vision.pipeline import Pipeline
from fieldcam.workflows.evaluation.calipers import read_caliper_table


def evaluate(
    *,
    block: str,
    data: Path | None = None,
    calipers: Path | None = None,
    blank: Annotated[str | None, Parameter(choices=tuple(Question.BLANK.answers))] = None,
    role: Roles = (),
    sgbm: Switch = False,
    csv: Path | None = None,
    report: Path | None = None,
    as_json: Json = False,
) -> None:
    """Reproduce the paper's tables on a stored block.

    `fieldcam evaluate` gives the bias and the limits of agreement. This command adds the size
    errors, the accuracy of each association method, the forecasts and the time per cluster.

    Args:
        block: The block.
        data: The data folder.
        calipers: A caliper table (default: the app's caliper sizes).
        blank: What an empty cell means.
        sgbm: Also reanalyze every photo with SGBM, about 1 s each.
        csv: Write the metrics as a table.
        report: Write an HTML report with tables and plots.
    """
    if csv is not None:
        check_target(csv, ".csv", "the table is written as CSV")
    if report is not None:
        check_target(report, ".html", "the report is an HTML page")
    table = None
    if calipers is not None:
        roles = dict(role)
        table = read_caliper_table(calipers, block, roles, blank)
        if table.summary and table.summary.unread:
            _narrate(*unread_lines(table.summary))
    with open_read_only(resolve_data_path(data)) as store:
        season = store.choose_season(block)
    _narrate(*format_warnings(check_records(season, load_clusters(season))))

    by_sgbm = _make_sgbm_reanalyzer(data, season) if sgbm else None
    found = evaluate_block(season, table, by_sgbm)
    if csv is not None:
        write_target(csv, evaluation_csv(found).encode())
        _narrate(f"Wrote {csv}.")
    if report is not None:
        write_target(report, render_evaluation_page([found]).encode())
        _narrate(f"Wrote {report}.")
    if as_json:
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
