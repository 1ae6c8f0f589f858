"""Choosing a stored block and assembling its forecast, for the API, commands and app."""

import re
from collections.abc import Callable, Iterable
from contextlib import closing
from dataclasses import replace
from datetime import date
from pathlib import Path

from fieldcam._util.atomic import write_durably
from fieldcam._util.paths import get_documents_folder
from fieldcam.dataset.forecast import CachedCluster, build_block_report, track_clusters
from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumptions
from fieldcam.growth.warnings import WarningCode, warn_of, warn_of_count
from fieldcam.report.block_forecast import BlockForecast
from fieldcam.store.captures import format_corrupt_results
from fieldcam.store.clusters import load_block_rows
from fieldcam.store.queries.captures import list_accuracy_checks
from fieldcam.store.queries.devices import count_missing_rows
from fieldcam.store.read_only import ReadOnlyStore, open_read_only
from fieldcam.tracking.tracks import Association, SizeRule
from fieldcam.types import DataKind, EntryId

Progress = Callable[[Iterable[CachedCluster], int], Iterable[CachedCluster]]
"""Passes the clusters through while showing progress; the second argument is their number."""


def forecast_stored_block(
    store: ReadOnlyStore,
    block: EntryId,
    between: tuple[date | None, date | None],
    method: Association | None,
    size_rule: SizeRule | None,
    *,
    assumptions: Assumptions = NO_ASSUMPTIONS,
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
        assumptions: The user's answers to what the measurements leave open.
        with_thumbnails: Whether to render a small photo of each cluster.
        progress: Shows the progress of tracking, which takes nearly all the time.

    Raises:
        InputError: If there is no forecast for these visits.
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
    rows = load_block_rows(database, block)
    tracking = track_clusters(database, rows, {}, method or Association.GEOMETRY, size_rule)
    clusters = tuple(progress(tracking, len(rows)) if progress and rows else tracking)
    report = build_block_report(database, block, clusters, between, today, assumptions)
    corrupt = [format_corrupt_results(store.corrupt)] if store.corrupt else []
    problems = (
        *warn_of(WarningCode.CORRUPT_RESULTS, corrupt),
        *warn_of_count(WarningCode.CORRUPT_RECORDS, store.count_corrupt_rows()),
        *warn_of_count(WarningCode.MISSING_RECORDS, count_missing_rows(database)),
    )
    report = replace(report, problems=(*problems, *report.problems))
    thumbnails = None
    if with_thumbnails:
        from fieldcam.dataset.images import render_thumbnails

        tracked = ((each, each.tracked) for each in clusters)
        thumbnails = render_thumbnails(database, tracked, report.forecast.end.days[-1])
    trees = forecast_trees(database, block, report.forecast)
    return BlockForecast(report, notes, simulated, trees, thumbnails)


def write_block_report(
    folder: Path, block: EntryId, assumptions: Assumptions = NO_ASSUMPTIONS
) -> Path:
    """Write a block's HTML report to the user's documents, and return its path.

    Raises:
        InputError: If the block has no forecast yet.
        StorageError: If the file cannot be written.
    """
    with closing(open_read_only(folder)) as store:
        forecast = forecast_stored_block(
            store, block, (None, None), None, None, assumptions=assumptions, with_thumbnails=True
        )
    return write_report(get_documents_folder(), forecast.block_name, forecast)


def write_report(folder: Path, name: str, forecast: BlockForecast) -> Path:
    """Write or replace a file such as "Gala fruit set 2026-05-26.html", or raise StorageError.

    The date is that of the last visit. `folder` should not be hidden, because a browser that is
    installed as a snap cannot read hidden folders.
    """
    from fieldcam.report.growth_page import render_forecast_page

    words = [" ".join(re.findall(r"[\w-]+", name))[:60], "simulated" * forecast.simulated]
    last_visit = forecast.report.recommendation.evidence.visits[1]
    path = folder / " ".join(filter(None, [*words, f"fruit set {last_visit}.html"]))
    write_durably(path, render_forecast_page(forecast).encode())
    return path
