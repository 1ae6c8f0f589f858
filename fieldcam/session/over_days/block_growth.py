"""The forecast of a stored block, shared by the screens and the command line.

Loading results and tracking fruitlets take nearly all the time, at least 0.1 s per cluster. Each
cluster is therefore tracked separately and cached, also between runs in the user's cache folder. A
cache entry includes its input rows and is recomputed when they change.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date

from sqlite_utils import Database

from fieldcam.errors import InputError
from fieldcam.growth.by_sizes.outlook import UntaggedReport, compute_untagged_report
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.from_tracks import TrackedCluster, build_block_record, make_tracked_cluster
from fieldcam.growth.outlook import GrowthReport, compute_growth_report
from fieldcam.growth.places import Association
from fieldcam.growth.size_rule import SizeRule
from fieldcam.growth.warnings.block import capture_warnings
from fieldcam.session.over_days.growing import (
    ClusterRows,
    compute_tracks,
    load_block_rows,
    load_visits,
)
from fieldcam.session.over_days.walked_sizes import load_size_samples
from fieldcam.store.queries.blocks import (
    get_block_name,
    get_settings,
    get_tree_by_tag,
    get_trees,
    is_untagged_block,
    list_sprays,
)
from fieldcam.store.queries.counted import count_unanalyzed_clusters, count_undecided_clusters
from fieldcam.store.queries.recipes import count_analyzed_differently
from fieldcam.values import BlockRecord, EntryId

COMPARED = (Association.GEOMETRY, Association.SIZE_ORDER)
"""The app's association method, and the one that serves as a cross-check."""


@dataclass(frozen=True, slots=True, eq=False)
class CachedCluster:
    """A cluster's input rows and its tracks for each association method."""

    rows: ClusterRows
    tracked: Mapping[Association, TrackedCluster]


def track_clusters(
    database: Database,
    rows: Sequence[ClusterRows],
    before: Mapping[int, CachedCluster],
    methods: Sequence[Association] = COMPARED,
    size_rule: SizeRule | None = None,
) -> Iterator[CachedCluster]:
    """Yield each cluster's tracks lazily, reusing the entries in `before`, by tag, if current."""
    for each in rows:
        known = before.get(each.tag_id)
        if known is not None and known.rows == each:
            yield known
            continue
        visits = load_visits(database, each)
        tracks = {method: compute_tracks(each, visits, method, size_rule) for method in methods}
        yield CachedCluster(
            each,
            {
                method: make_tracked_cluster(each.tag_id, visits, found)
                for method, found in tracks.items()
            },
        )


@dataclass(frozen=True, slots=True, eq=False)
class ForecastOutcome:
    """A block's growth report, or the reason why there is none."""

    growth: GrowthReport | UntaggedReport | None
    """An `UntaggedReport` if the block has no tags."""
    problem: str = ""


def forecast_block(
    database: Database,
    block: EntryId,
    before: Mapping[int, CachedCluster],
    today: date | None,
    on_progress: Callable[[CachedCluster, int, int], bool],
) -> ForecastOutcome:
    """Track all clusters with the app's methods and compute the block's report.

    `before` holds cached clusters by tag. `on_progress` receives each newly tracked cluster, the
    number done and the total, and returns False to cancel.
    """
    try:
        if is_untagged_block(database, block):
            return ForecastOutcome(build_untagged_report(database, block, today=today))
        rows, known = load_block_rows(database, block), []
        for cluster in track_clusters(database, rows, before):
            known.append(cluster)
            is_new = cluster is not before.get(cluster.rows.tag_id)
            if is_new and not on_progress(cluster, len(known), len(rows)):
                return ForecastOutcome(None)
        return ForecastOutcome(build_block_report(database, block, known, today=today))
    except InputError as error:
        return ForecastOutcome(None, str(error))


def build_untagged_report(
    database: Database,
    block: EntryId,
    between: tuple[date | None, date | None] = (None, None),
    today: date | None = None,
) -> UntaggedReport:
    """Compute the report of an untagged block, raising InputError if its data is insufficient."""
    record = load_block_record(database, block, (), Association.GEOMETRY)
    samples, plan = load_size_samples(database, block), load_crop_plan(database, block)
    growth = compute_untagged_report(
        record.name, samples, between, plan, today, list_sprays(database, block)
    )
    return replace(growth, warnings=(*capture_warnings(record), *growth.warnings))


def build_block_report(
    database: Database,
    block: EntryId,
    known: Sequence[CachedCluster],
    method: Association = Association.GEOMETRY,
    between: tuple[date | None, date | None] = (None, None),
    today: date | None = None,
) -> GrowthReport:
    """Compute the growth report of a block from its tracked clusters.

    `today` is the current date, or None for simulated data.

    Raises:
        InputError: If the requested visits do not exist or nothing grew between them.
    """
    return compute_growth_report(
        load_block_record(database, block, known, method),
        load_block_record(database, block, known, Association.SIZE_ORDER),
        between,
        load_crop_plan(database, block),
        list_sprays(database, block),
        today,
    )


def load_block_record(
    database: Database, block: EntryId, known: Sequence[CachedCluster], method: Association
) -> BlockRecord:
    """Build the growth model's input for a block."""
    return replace(
        build_block_record(
            get_block_name(database, block), (each.tracked[method] for each in known)
        ),
        tree_of=get_tree_by_tag(database, block),
        unanalyzed=count_unanalyzed_clusters(database, block),
        undecided=count_undecided_clusters(database, block),
        analyzed_differently=count_analyzed_differently(database, block),
    )


def load_crop_plan(database: Database, block: EntryId) -> CropPlan | None:
    """Return the bloom count and target of the average tree, or None without a bloom count."""
    every = [get_settings(database, block, tree) for tree in get_trees(database, block)]
    common = get_settings(database, block)
    return CropPlan.from_trees(every or [common], common)
