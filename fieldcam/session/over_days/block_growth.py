"""The forecast of a stored block, shared by the screens and the command line.

Loading results and tracking fruitlets take nearly all the time, at least 0.1 s per cluster. Each
cluster is therefore tracked separately and cached, also between runs in the user's cache folder. A
cache entry includes its input rows and is recomputed when they change.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date

from sqlite_utils import Database

from fieldcam.errors import BadInput
from fieldcam.growth.by_sizes.outlook import SizeOutlook, size_outlook
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.from_tracks import TrackedCluster, camera_record, tracked_cluster
from fieldcam.growth.outlook import Outlook, outlook
from fieldcam.growth.places import Association
from fieldcam.growth.size_rule import SizeRule
from fieldcam.growth.warnings.block import picture_warnings
from fieldcam.session.over_days.growing import ClusterRows, block_rows, tracks_of, visits_read
from fieldcam.session.over_days.walked_sizes import walked_sizes
from fieldcam.store.queries.blocks import (
    block_name,
    is_without_tags,
    settings,
    sprays,
    tree_of_tags,
    trees,
)
from fieldcam.store.queries.counted import undecided_clusters, unread_clusters
from fieldcam.store.queries.recipes import read_otherwise
from fieldcam.values import BlockRecord, EntryId

COMPARED = (Association.GEOMETRY, Association.SIZE_ORDER)
"""The app's association method, and the one that serves as a cross-check."""


@dataclass(frozen=True, slots=True, eq=False)
class KnownCluster:
    """A cluster's input rows and its tracks for each association method."""

    rows: ClusterRows
    tracked: Mapping[Association, TrackedCluster]


def known_clusters(
    database: Database,
    rows: Sequence[ClusterRows],
    before: Mapping[int, KnownCluster],
    methods: Sequence[Association] = COMPARED,
    size_rule: SizeRule | None = None,
) -> Iterator[KnownCluster]:
    """Yield each cluster's tracks lazily, reusing the entries in `before`, by tag, if current."""
    for each in rows:
        known = before.get(each.tag_id)
        if known is not None and known.rows == each:
            yield known
            continue
        visits = visits_read(database, each)
        tracks = {method: tracks_of(each, visits, method, size_rule) for method in methods}
        yield KnownCluster(
            each,
            {
                method: tracked_cluster(each.tag_id, visits, found)
                for method, found in tracks.items()
            },
        )


@dataclass(frozen=True, slots=True, eq=False)
class Grown:
    """A block's growth report, or the reason why there is none."""

    growth: Outlook | SizeOutlook | None
    """An `UntaggedReport` if the block has no tags."""
    problem: str = ""


def grown_block(
    database: Database,
    block: EntryId,
    before: Mapping[int, KnownCluster],
    today: date | None,
    heard: Callable[[KnownCluster, int, int], bool],
) -> Grown:
    """Track all clusters with the app's methods and compute the block's report.

    `before` holds cached clusters by tag. `on_progress` receives each newly tracked cluster, the
    number done and the total, and returns False to cancel.
    """
    try:
        if is_without_tags(database, block):
            return Grown(untagged_outlook(database, block, today=today))
        rows, known = block_rows(database, block), []
        for cluster in known_clusters(database, rows, before):
            known.append(cluster)
            is_new = cluster is not before.get(cluster.rows.tag_id)
            if is_new and not heard(cluster, len(known), len(rows)):
                return Grown(None)
        return Grown(block_outlook(database, block, known, today=today))
    except BadInput as error:
        return Grown(None, str(error))


def untagged_outlook(
    database: Database,
    block: EntryId,
    between: tuple[date | None, date | None] = (None, None),
    today: date | None = None,
) -> SizeOutlook:
    """Compute the report of an untagged block, raising InputError if its data is insufficient."""
    record = block_record(database, block, (), Association.GEOMETRY)
    samples, plan = walked_sizes(database, block), crop_plan(database, block)
    growth = size_outlook(record.name, samples, between, plan, today, sprays(database, block))
    return replace(growth, warnings=(*picture_warnings(record), *growth.warnings))


def block_outlook(
    database: Database,
    block: EntryId,
    known: Sequence[KnownCluster],
    method: Association = Association.GEOMETRY,
    between: tuple[date | None, date | None] = (None, None),
    today: date | None = None,
) -> Outlook:
    """Compute the growth report of a block from its tracked clusters.

    `today` is the current date, or None for simulated data.

    Raises:
        InputError: If the requested visits do not exist or nothing grew between them.
    """
    return outlook(
        block_record(database, block, known, method),
        block_record(database, block, known, Association.SIZE_ORDER),
        between,
        crop_plan(database, block),
        sprays(database, block),
        today,
    )


def block_record(
    database: Database, block: EntryId, known: Sequence[KnownCluster], method: Association
) -> BlockRecord:
    """Build the growth model's input for a block."""
    return replace(
        camera_record(block_name(database, block), (each.tracked[method] for each in known)),
        tree_of=tree_of_tags(database, block),
        unread=unread_clusters(database, block),
        undecided=undecided_clusters(database, block),
        read_otherwise=read_otherwise(database, block),
    )


def crop_plan(database: Database, block: EntryId) -> CropPlan | None:
    """Return the bloom count and target of the average tree, or None without a bloom count."""
    every = [settings(database, block, tree) for tree in trees(database, block)]
    common = settings(database, block)
    return CropPlan.of(every or [common], common)
