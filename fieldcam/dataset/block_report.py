"""Choosing a stored block and assembling its forecast, for the API, commands and app."""

import re
from collections.abc import Callable, Iterable
from contextlib import closing
from dataclasses import replace
from datetime import date
from pathlib import Path

from fieldcam.dataset.clusters import load_block_rows
from fieldcam.dataset.forecast import (
    COMPARED,
    CachedCluster,
    build_block_report,
    build_untagged_report,
    track_clusters,
)
from fieldcam.errors import InputError
from fieldcam.growth.tracks import Association, SizeRule
from fieldcam.growth.warnings import CorruptRecords, CorruptResults, MissingRecords
from fieldcam.io.atomic import write_durably
from fieldcam.report.block_forecast import BlockForecast
from fieldcam.store.captures import format_corrupt_results
from fieldcam.store.queries.blocks import is_untagged_block
from fieldcam.store.queries.captures import list_accuracy_checks
from fieldcam.store.queries.devices import count_missing_rows
from fieldcam.store.read_only import ReadOnlyStore, open_read_only
from fieldcam.types import DataKind, EntryId

REPORTS_FOLDER = "reports"
Progress = Callable[[Iterable[CachedCluster], int], Iterable[CachedCluster]]
"""Passes the clusters through while showing progress; the second argument is their number."""


def forecast_stored_block(
    store: ReadOnlyStore,
    block: EntryId,
    between: tuple[date | None, date | None],
    method: Association | None,
    size_rule: SizeRule | None,
    *,
    with_thumbnails: bool = False,
    progress: Progress | None = None,
) -> BlockForecast:
    """Track the fruitlets of a stored block and compute its forecast.

    Args:
        store: The open data folder.
        block: The block's ID.
        between: A day of each of the two visits, or None for the default.
        method: How to match fruitlets between captures; by default, by geometry.
        size_rule: Which of two sizes on one day counts; by default, the method's own rule.
        with_thumbnails: Whether to render a small photo of each cluster.
        progress: Shows the progress of tracking, which takes nearly all the time.

    Raises:
        InputError: If there is no forecast for these visits, or if `method` or `size_rule` is given
            for an untagged block.
    """
    # This loads SciPy, which the app must not do at startup.
    from fieldcam.dataset.trees import forecast_trees

    database, simulated = store.database, store.folder.kind is DataKind.SIMULATED
    today = None if simulated else date.today()
    notes = (
        *(["The captures are simulated."] if simulated else []),
        *(
            f"Camera accuracy check: {each.label}."
            for each in list_accuracy_checks(database, block)
        ),
    )
    if is_untagged_block(database, block):
        if method is not None or size_rule is not None:
            raise InputError(
                "This block has no tags, so its fruitlets are not tracked.",
                "Leave out --associate and --same-day.",
            )
        return BlockForecast(
            build_untagged_report(database, block, between, today), notes, simulated
        )
    method = method or Association.GEOMETRY
    rows, methods = load_block_rows(database, block), tuple(dict.fromkeys((method, *COMPARED)))
    tracking = track_clusters(database, rows, {}, methods, size_rule)
    clusters = tuple(tracking if progress is None else progress(tracking, len(rows)))
    report = build_block_report(database, block, clusters, method, between, today)
    if store.corrupt:
        warning = CorruptResults(format_corrupt_results(store.corrupt))
        report = replace(report, warnings=(warning, *report.warnings))
    if records := store.count_corrupt_rows():
        report = replace(report, warnings=(CorruptRecords(records), *report.warnings))
    if records := count_missing_rows(database):
        report = replace(report, warnings=(MissingRecords(records), *report.warnings))
    thumbnails = None
    if with_thumbnails:
        from fieldcam.dataset.images import render_thumbnails

        tracked = ((each, each.tracked[method]) for each in clusters)
        thumbnails = render_thumbnails(database, tracked, report.forecast.end.days[-1])
    trees = forecast_trees(database, block, report.forecast, today)
    return BlockForecast(report, notes, simulated, trees, thumbnails)


def write_block_report(folder: Path, block: EntryId) -> Path:
    """Write a block's HTML report to `reports/BLOCK-DATE.html` in its data folder.

    The date is that of the last visit. A report with the same name is replaced.

    Raises:
        InputError: If the block has no forecast yet, or the `report` extra is not installed.
        StorageError: If the file cannot be written.
    """
    from fieldcam.report.growth_page import render_forecast_page

    with closing(open_read_only(folder)) as store:
        forecast = forecast_stored_block(
            store, block, (None, None), None, None, with_thumbnails=True
        )
    name = re.sub(r"[^\w-]+", "-", forecast.block_name).strip("-")[:60]
    path = (
        folder
        / REPORTS_FOLDER
        / f"{name}-{forecast.report.recommendation.evidence.last_visit}.html"
    )
    write_durably(path, render_forecast_page(forecast).encode())
    return path
