"""Choosing a stored block and assembling its forecast, for the API and the command line."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from datetime import date

from fieldcam.errors import BadInput
from fieldcam.growth.by_sizes.outlook import SizeOutlook
from fieldcam.growth.outlook import Outlook
from fieldcam.growth.places import Association
from fieldcam.growth.size_rule import SizeRule
from fieldcam.growth.trees import TreeForecast
from fieldcam.growth.warnings.warning import Warning
from fieldcam.session.over_days.block_growth import (
    COMPARED,
    KnownCluster,
    block_outlook,
    known_clusters,
    untagged_outlook,
)
from fieldcam.session.over_days.growing import block_rows
from fieldcam.session.over_days.tree_map import tree_map
from fieldcam.store.queries.blocks import is_without_tags
from fieldcam.store.read_only import ReadOnlyStore
from fieldcam.store.seals import damage_sentence
from fieldcam.values import DataKind, EntryId

Progress = Callable[[Iterable[KnownCluster], int], Iterable[KnownCluster]]
"""Passes the clusters through while showing progress; the second argument is their number."""


@dataclass(frozen=True, slots=True, eq=False)
class BlockForecast:
    """A growth report, with everything else that its text, JSON and HTML forms show."""

    report: Outlook | SizeOutlook
    notes: tuple[str, ...]
    """The assumptions that were made, one sentence each."""
    simulated: bool = False
    trees: tuple[TreeForecast, ...] = ()
    thumbnails: Mapping[int, bytes] | None = None
    """A JPEG of each cluster by its tag, if they were requested."""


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
        BadInput: If there is no forecast for these visits, or if `method` or `size_rule` is given
            for an untagged block.
    """
    database, simulated = store.database, store.folder.kind is DataKind.SIMULATED
    today = None if simulated else date.today()
    notes = ("The captures are simulated.",) if simulated else ()
    if is_without_tags(database, block):
        if method is not None or size_rule is not None:
            raise BadInput(
                "This block has no tags, so its fruitlets are not tracked.",
                "Leave out --associate and --same-day.",
            )
        return BlockForecast(untagged_outlook(database, block, between, today), notes, simulated)
    method = method or Association.GEOMETRY
    rows, methods = block_rows(database, block), tuple(dict.fromkeys((method, *COMPARED)))
    tracking = known_clusters(database, rows, {}, methods, size_rule)
    clusters = tuple(tracking if progress is None else progress(tracking, len(rows)))
    report = block_outlook(database, block, clusters, method, between, today)
    if store.damaged:
        remedy = "Run `fieldcam recover` to analyze their captures again."
        warning = Warning("damaged_readings", f"{damage_sentence(store.damaged)} {remedy}")
        report = replace(report, warnings=(warning, *report.warnings))
    thumbnails = None
    if with_thumbnails:
        from fieldcam.session.over_days.cluster_pictures import cluster_pictures  # Loads OpenCV.

        tracked = ((each, each.tracked[method]) for each in clusters)
        thumbnails = cluster_pictures(database, tracked, report.found.end.days[-1])
    trees = tree_map(database, block, report.found, today)
    return BlockForecast(report, notes, simulated, trees, thumbnails)
