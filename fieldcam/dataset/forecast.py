"""The forecast of a stored block, shared by the screens and the command line.

Loading results and tracking fruitlets take nearly all the time, at least 0.1 s per cluster. Each
cluster is therefore tracked separately and cached, also between runs in the user's cache folder. A
cache entry includes its input rows and is recomputed when they change.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import date
from functools import cache
from hashlib import sha256
from pathlib import Path

import msgspec
from sqlite_utils import Database

import fieldcam.tracking
from fieldcam._util.atomic import write_durably
from fieldcam._util.paths import UserFolder, get_user_folder
from fieldcam.errors import InputError, StorageError
from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumptions
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.report import Between, GrowthReport, compute_growth_report
from fieldcam.growth.warnings import WarningCode, warn_of
from fieldcam.store.clusters import (
    ClusterRows,
    load_block_rows,
    load_cluster_rows,
    load_records,
    track_records,
)
from fieldcam.store.merging import find_conflicts
from fieldcam.store.queries.blocks import (
    check_block_is_tagged,
    get_block_name,
    get_settings,
    get_tree_by_tag,
    get_trees,
    list_sprays,
)
from fieldcam.store.queries.captures import count_analyzed_differently
from fieldcam.store.queries.measurements import count_unanalyzed_clusters, count_undecided_clusters
from fieldcam.tracking.tracks import (
    Association,
    SizeRule,
    TrackedCluster,
    build_block_record,
    make_tracked_cluster,
)
from fieldcam.types import BlockRecord, EntryId


@dataclass(frozen=True, slots=True, eq=False)
class CachedCluster:
    """A cluster's input rows and its tracks."""

    rows: ClusterRows
    tracked: TrackedCluster


def track_clusters(
    database: Database,
    rows: Sequence[ClusterRows],
    before: Mapping[int, CachedCluster],
    method: Association = Association.GEOMETRY,
    size_rule: SizeRule | None = None,
) -> Iterator[CachedCluster]:
    """Yield each cluster's fruitlet tracks, computed lazily.

    `before` holds cached clusters by tag. An entry is reused if the cluster's rows have not
    changed.
    """
    for each in rows:
        known = before.get(each.tag_id)
        if known is not None and known.rows == each:
            yield known
            continue
        records = load_records(database, each)
        tracks = track_records(records, method, size_rule).tracks
        yield CachedCluster(each, make_tracked_cluster(each.tag_id, records.visits, tracks))


@dataclass(frozen=True, slots=True, eq=False)
class ForecastOutcome:
    """A block's growth report, or the reason why there is none."""

    growth: GrowthReport | None
    problem: str = ""


def forecast_block(
    database: Database,
    block: EntryId,
    before: Mapping[int, CachedCluster],
    today: date | None,
    on_progress: Callable[[CachedCluster, int, int], bool],
    assumptions: Assumptions = NO_ASSUMPTIONS,
) -> ForecastOutcome:
    """Track all clusters with the app's method and compute the block's report.

    `before` holds cached clusters by tag. `on_progress` receives each newly tracked cluster, the
    number done and the total, and returns False to cancel.
    """
    try:
        rows, known = load_block_rows(database, block), []
        for cluster in track_clusters(database, rows, before):
            known.append(cluster)
            is_new = cluster is not before.get(cluster.rows.tag_id)
            if is_new and not on_progress(cluster, len(known), len(rows)):
                return ForecastOutcome(None)
        return ForecastOutcome(
            build_block_report(database, block, known, today=today, assumptions=assumptions)
        )
    except InputError as error:
        return ForecastOutcome(None, str(error))


def build_block_report(
    database: Database,
    block: EntryId,
    known: Sequence[CachedCluster],
    between: Between = (None, None),
    today: date | None = None,
    assumptions: Assumptions = NO_ASSUMPTIONS,
) -> GrowthReport:
    """Compute the growth report of a block from its tracked clusters.

    `today` is the current date, or None for simulated data.

    Raises:
        InputError: If the block has no tags, the requested visits do not exist, or nothing grew
            between them.
    """
    check_block_is_tagged(database, block)
    record = load_block_record(database, block, known)
    plan, sprays = load_crop_plan(database, block), list_sprays(database, block)
    report = compute_growth_report(record, between, plan, sprays, today, assumptions)
    subjects = [each.subject for each in find_conflicts(database, block)]
    return replace(report, problems=(*warn_of(WarningCode.CONFLICTS, subjects), *report.problems))


def load_block_record(
    database: Database, block: EntryId, known: Sequence[CachedCluster]
) -> BlockRecord:
    """Build the growth model's input for a block."""
    return replace(
        build_block_record(get_block_name(database, block), (each.tracked for each in known)),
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


def forecast_block_cached(
    database: Database,
    block: EntryId,
    before: Mapping[int, CachedCluster],
    today: date | None,
    on_progress: Callable[[CachedCluster, int, int], bool],
    assumptions: Assumptions = NO_ASSUMPTIONS,
) -> ForecastOutcome:
    """Run `forecast_block` with the on-disk cache, and update the cache."""
    known = {**before, **load_cache(block)}
    new: dict[int, CachedCluster] = {}

    def collect(cluster: CachedCluster, done: int, clusters: int) -> bool:
        new[cluster.rows.tag_id] = cluster
        return on_progress(cluster, done, clusters)

    outcome = forecast_block(database, block, known, today, collect, assumptions)
    if new:
        save_cache(block, {**known, **new}.values())
    return outcome


def load_block_tracks(database: Database, block: EntryId) -> list[TrackedCluster]:
    """Return a block's tracked clusters by tag, using and updating the on-disk cache."""
    cached = load_cache(block)
    known = list(track_clusters(database, load_block_rows(database, block), cached))
    if known != list(cached.values()):
        save_cache(block, known)
    return [each.tracked for each in known]


def precompute_cluster(database: Database, block: EntryId, tag_id: int) -> None:
    """Track one cluster's fruitlets and cache them on disk to speed up later forecasts."""
    known = load_cache(block)
    rows = load_cluster_rows(database, block, tag_id)
    for cluster in track_clusters(database, [rows], known):
        if cluster is not known.get(tag_id):
            save_cache(block, {**known, tag_id: cluster}.values())


def load_cache(block: EntryId) -> Mapping[int, CachedCluster]:
    """Load a block's tracked clusters by tag from the on-disk cache.

    The result is empty if the cache is missing, unreadable or from another version of the tracking
    code.
    """
    file = _get_cache_path(block)
    try:
        content = b"" if file is None else file.read_bytes()
        known = msgspec.json.decode(content, type=tuple[CachedCluster, ...])
    except (OSError, msgspec.DecodeError):
        return {}
    return {each.rows.tag_id: each for each in known}


def save_cache(block: EntryId, known: Iterable[CachedCluster]) -> None:
    """Replace a block's cache, ignoring write errors, which only cost time."""
    if (file := _get_cache_path(block)) is not None:
        with suppress(StorageError):
            write_durably(file, msgspec.json.encode(tuple(known)))


def _get_cache_path(block: EntryId) -> Path | None:
    """Return a block's cache file for this version of the code, or None without a cache folder."""
    base = get_user_folder(UserFolder.CACHE)
    return (
        None
        if base is None
        else base / "fieldcam" / "growth" / _hash_tracking_source() / f"{block}.json"
    )


@cache
def _hash_tracking_source() -> str:
    """Hash the source of the tracking package, which changes even between releases."""
    (folder,) = fieldcam.tracking.__path__
    found = sha256()
    for file in sorted(Path(folder).rglob("*.py")):
        found.update(file.read_bytes())
    return found.hexdigest()[:16]
