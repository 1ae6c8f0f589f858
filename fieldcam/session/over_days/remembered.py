"""What came of following a block's clusters, kept in the user's cache from one start to the next.

Following takes a tenth of a second and more for each cluster. What is kept says what it was made
of, so that whoever reads it sees which clusters have changed since.
"""

from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from datetime import date
from functools import cache
from hashlib import sha256
from pathlib import Path

import msgspec
from sqlite_utils import Database

import fieldcam.growth
from fieldcam.disk.durable import write_durably
from fieldcam.errors import StorageError
from fieldcam.session.over_days.block_growth import (
    CachedCluster,
    ForecastOutcome,
    forecast_block,
    track_clusters,
)
from fieldcam.session.over_days.growing import load_cluster_rows
from fieldcam.user_folders import UserFolder, get_user_folder
from fieldcam.values import EntryId


def forecast_block_cached(
    database: Database,
    block: EntryId,
    before: Mapping[int, CachedCluster],
    today: date | None,
    on_progress: Callable[[CachedCluster, int, int], bool],
) -> ForecastOutcome:
    """Run `forecast_block` with the on-disk cache, and update the cache."""
    known = {**before, **load_cache(block)}
    new: dict[int, CachedCluster] = {}

    def collect(cluster: CachedCluster, done: int, clusters: int) -> bool:
        new[cluster.rows.tag_id] = cluster
        return on_progress(cluster, done, clusters)

    outcome = forecast_block(database, block, known, today, collect)
    if new:
        save_cache(block, {**known, **new}.values())
    return outcome


def precompute_cluster(database: Database, block: EntryId, tag_id: int) -> None:
    """Track one cluster in advance and add it to the cache."""
    known = load_cache(block)
    rows = load_cluster_rows(database, block, tag_id)
    for cluster in track_clusters(database, [rows], known):
        if cluster is not known.get(tag_id):
            save_cache(block, {**known, tag_id: cluster}.values())


def load_cache(block: EntryId) -> Mapping[int, CachedCluster]:
    """Load a block's cached clusters by tag. A cache from other code is not used."""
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
        else base / "fieldcam" / "growth" / _hash_growth_source() / f"{block}.json"
    )


@cache
def _hash_growth_source() -> str:
    """Hash the source of the growth package, which changes even between releases."""
    (folder,) = fieldcam.growth.__path__
    found = sha256()
    for file in sorted(Path(folder).rglob("*.py")):
        found.update(file.read_bytes())
    return found.hexdigest()[:16]
