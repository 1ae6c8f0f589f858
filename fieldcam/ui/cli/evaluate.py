"""`fieldcam evaluate`: a comparison of the camera's sizes with calipers."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from fieldcam._util.command_line import Json, Roles
from fieldcam.growth.assumptions import Question
from fieldcam.ui.cli.common import choose_season, open_data, warn_about_gaps
from fieldcam.ui.cli.console import emit_either, narrate
from fieldcam.ui.cli.options import DataFolder, Name, answer_to

if TYPE_CHECKING:
    from fieldcam.formats.spreadsheets.calipers import CaliperTable
    from fieldcam.storage.store.seasons import StoredSeason
    from fieldcam.workflows.evaluation.comparison import CaliperComparison

HTML_REASON = "the report is an HTML page"
CSV_REASON = "the table is written as CSV"


def evaluate(
    *,
    block: Name,
    calipers: Path | None = None,
    blank: Annotated[str | None, answer_to(Question.BLANK)] = None,
    role: Roles = (),
    csv: Path | None = None,
    report: Path | None = None,
    as_json: Json = False,
    data: DataFolder = None,
) -> None:
    """Compare the camera's forecast, counts and sizes with calipers.

    Args:
        block: The block.
        calipers: A caliper table or workbook (default: the sizes entered in the app).
        csv: Write the metrics as a table.
        report: Write an HTML report with plots and the photos of the worst clusters.
    """
    from fieldcam.workflows.evaluation.comparison import compare_block
    from fieldcam.workflows.evaluation.documents import comparison_document
    from fieldcam.workflows.evaluation.text import format_comparison

    _check_targets(csv, report)
    table = None if calipers is None else _read_table(calipers, block, blank, role)
    with open_data(data) as store:
        season = choose_season(store, block)
    warn_about_gaps(season)
    found = compare_block(season, table)
    _write_files(csv, report, found, season)
    emit_either(as_json, comparison_document(found), format_comparison(found))


def _read_table(calipers: Path, block: str, blank: str | None, roles: Roles) -> CaliperTable:
    """Read the table given with `--calipers`, and say what was not read of it."""
    from fieldcam.report.growth_text import unread_lines
    from fieldcam.workflows.evaluation.calipers import read_caliper_table

    table = read_caliper_table(calipers, block, dict(roles), blank)
    if table.summary and table.summary.unread:
        for line in unread_lines(table.summary):
            narrate(line)
    return table


def _check_targets(csv: Path | None, report: Path | None) -> None:
    """Validate the `--csv` and `--report` output paths before any work is done."""
    from fieldcam._util.atomic import check_target

    if csv is not None:
        check_target(csv, ".csv", CSV_REASON)
    if report is not None:
        check_target(report, ".html", HTML_REASON)


def _write_files(
    csv: Path | None, report: Path | None, found: CaliperComparison, season: StoredSeason
) -> None:
    from fieldcam._util.atomic import write_target
    from fieldcam.workflows.evaluation.documents import comparison_csv
    from fieldcam.workflows.evaluation.page import render_comparison_page, render_worst_clusters

    if csv is not None:
        write_target(csv, comparison_csv(found).encode())
        narrate(f"Wrote {csv}.")
    if report is not None:
        page = render_comparison_page(found, render_worst_clusters(found, season))
        write_target(report, page.encode())
        narrate(f"Wrote {report}.")
