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
    Grown,
    KnownCluster,
    grown_block,
    known_clusters,
)
from fieldcam.session.over_days.growing import cluster_rows
from fieldcam.user_folders import UserFolder, user_folder
from fieldcam.values import EntryId


def grown_again(
    database: Database,
    block: EntryId,
    before: Mapping[int, KnownCluster],
    today: date | None,
    heard: Callable[[KnownCluster, int, int], bool],
) -> Grown:
    """Run `forecast_block` with the on-disk cache, and update the cache."""
    known = {**before, **remembered(block)}
    new: dict[int, KnownCluster] = {}

    def hear(cluster: KnownCluster, done: int, clusters: int) -> bool:
        new[cluster.rows.tag_id] = cluster
        return heard(cluster, done, clusters)

    grown = grown_block(database, block, known, today, hear)
    if new:
        remember(block, {**known, **new}.values())
    return grown


def follow_and_remember(database: Database, block: EntryId, tag_id: int) -> None:
    """Track one cluster in advance and add it to the cache."""
    known = remembered(block)
    rows = cluster_rows(database, block, tag_id)
    for cluster in known_clusters(database, [rows], known):
        if cluster is not known.get(tag_id):
            remember(block, {**known, tag_id: cluster}.values())


def remembered(block: EntryId) -> Mapping[int, KnownCluster]:
    """Load a block's cached clusters by tag. A cache from other code is not used."""
    file = _file(block)
    try:
        content = b"" if file is None else file.read_bytes()
        known = msgspec.json.decode(content, type=tuple[KnownCluster, ...])
    except (OSError, msgspec.DecodeError):
        return {}
    return {each.rows.tag_id: each for each in known}


def remember(block: EntryId, known: Iterable[KnownCluster]) -> None:
    """Replace a block's cache, ignoring write errors, which only cost time."""
    if (file := _file(block)) is not None:
        with suppress(StorageError):
            write_durably(file, msgspec.json.encode(tuple(known)))


def _file(block: EntryId) -> Path | None:
    """Return a block's cache file for this version of the code, or None without a cache folder."""
    base = user_folder(UserFolder.CACHE)
    return None if base is None else base / "fieldcam" / "growth" / _sources() / f"{block}.json"


@cache
def _sources() -> str:
    """Hash the source of the growth package, which changes even between releases."""
    (folder,) = fieldcam.growth.__path__
    found = sha256()
    for file in sorted(Path(folder).rglob("*.py")):
        found.update(file.read_bytes())
    return found.hexdigest()[:16]
