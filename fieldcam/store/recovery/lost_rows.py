"""Whether a folder's database is the one of its pictures, found out before anything is written.

A database that was copied without its write-ahead log after a crash lacks its last rows,
or all of them; going on with it would hide them for good.
"""

import os
from collections import Counter
from collections.abc import Iterator
from contextlib import closing
from itertools import islice
from pathlib import Path

from sqlite_utils import Database

from fieldcam.errors import MissingImagesError, MissingRowsError, StorageError
from fieldcam.store.connection import connect_pristine, fetch_rows, get_wal_path
from fieldcam.store.elsewhere import read_offloaded_images
from fieldcam.store.facts import iter_sidecars
from fieldcam.store.folder import find_database
from fieldcam.store.objects import CALIBRATION_SUFFIX, SIDECAR_SUFFIX, Objects
from fieldcam.store.private_copy import open_pristine
from fieldcam.words import format_count

MAX_ORPHANS = 4
"""The number of orphaned images that crashes can plausibly leave: two pairs."""
IMAGE_NAMES_SQL = "SELECT left_file AS name FROM capture UNION SELECT right_file FROM capture"


MAX_LOST = 2
"""The number of recent captures that may lack their files without raising an error."""
_NEWEST_IMAGES_SQL = (
    "SELECT left_file FROM capture JOIN entry USING (id)"
    " WHERE device IN (SELECT device FROM local_device) ORDER BY logical_time DESC LIMIT 10"
)


def check_rows(path: Path) -> None:
    """Raise MissingRowsError if many images in a data folder have no row.

    If the WAL is present, the database is complete and any orphans come from crashes.
    """
    objects, file = Objects(path), find_database(path)
    check_file(file)
    images = {found.name for found in objects.iter_paths() if _is_image(found)}
    images |= read_offloaded_images(path).keys()
    # SQLite cannot open a database with a WAL on a read-only disk. A copy is used later.
    if not images or (_has_wal(file) and not os.access(path, os.W_OK)):
        return
    known = _read_referenced_images(file)
    if known is not None and _has_wal(file):
        return
    few = 0 if known is None else MAX_ORPHANS
    lost = images if known is None else images - known
    if known is not None and len(lost) > few:
        lost = _filter_paired(objects, lost)
    if len(lost) <= few or not _has_more_intact(objects, lost, few):
        return
    raise MissingRowsError(_format_missing_rows(path, file, len(lost), len(images)), _HINT)


def check_images(path: Path) -> None:
    """Raise MissingImagesError if most of this machine's newest images are missing.

    This happens while a folder is being copied and the database arrives first.
    """
    file, objects = find_database(path), Objects(path)
    if not file.is_file():
        return
    with open_pristine(file) as database:
        newest = [
            objects.path(row["left_file"]) for row in fetch_rows(database, _NEWEST_IMAGES_SQL)
        ]
    offloaded = read_offloaded_images(path)
    lost = sum(not image.exists() and image.name not in offloaded for image in newest)
    if lost > max(MAX_LOST, len(newest) // 2):
        raise MissingImagesError(
            f"Images are missing for {lost} of the newest {format_count(len(newest), 'photo')}"
            f" in {path}. Is the folder still being copied?",
            "Wait until the copy is complete. Nothing is written until then.",
        )


def check_file(database: Path) -> None:
    """Raise StorageError if the database path is a folder."""
    if database.is_dir():
        raise StorageError(
            f"{database} is a folder, but it should be the database file.",
            "Move this folder away. If the database is lost, run `fieldcam recover` to"
            " rebuild it from the photos.",
        )


_HINT = (
    "If you copied the folder, copy these files too. If they are lost, run `fieldcam"
    " recover` to rebuild the records from the photos. Nothing is written until then."
)


def _format_missing_rows(path: Path, file: Path, lost: int, images: int) -> str:
    photos = format_count((images + 1) // 2, "picture")
    log = get_wal_path(file).name
    if not file.is_file():
        return (
            f"{path} contains {format_count((images + 1) // 2, 'photo')} but no database. Are"
            f" {file.name} and {log} missing?"
        )
    which = "any" if lost == images else str((lost + 1) // 2)
    seen = f"{path} contains {photos}, but {file.name} has no record of {which} of them."
    return f"{seen} Was there a {log} next to it that was not copied?"


def _has_wal(file: Path) -> bool:
    try:
        return get_wal_path(file).stat().st_size > 0
    except OSError:
        return False


def _is_image(path: Path) -> bool:
    return path.suffix not in (CALIBRATION_SUFFIX, SIDECAR_SUFFIX)


def _filter_paired(objects: Objects, names: set[str]) -> set[str]:
    """Return the images that a sidecar references or that have the same size as another.

    Single images are leftovers from a full disk.
    """
    named = {
        name
        for sidecar in iter_sidecars(objects)
        for name in (sidecar.capture.left_file, sidecar.capture.right_file)
    }
    offloaded = read_offloaded_images(objects.folder).keys()
    sizes = {name: objects.path(name).stat().st_size for name in names - offloaded}
    alike = Counter(sizes.values())
    return {n for n in names if n in named or n in offloaded or alike[sizes[n]] > 1}


def _has_more_intact(objects: Objects, names: set[str], few: int) -> bool:
    """Return whether more than `few` images are intact. Startup ignores corrupted ones."""
    offloaded = read_offloaded_images(objects.folder)
    whole = (name for name in sorted(names) if name in offloaded or objects.is_intact(name))
    return len(list(islice(whole, few + 1))) > few


def _read_referenced_images(file: Path) -> set[str] | None:
    """Return the referenced images, or None if the database has no tables."""
    if not file.is_file():
        return None
    with closing(connect_pristine(file)) as database:
        tables = set(database.table_names())
        if "capture" not in tables:
            # Another application's database is rejected later with its own error.
            return None if not tables else set(_iter_all_images(file))
        return {row["name"] for row in _iter_referenced(database)}


def _iter_referenced(database: Database) -> Iterator[dict[str, str]]:
    yield from fetch_rows(database, f"{IMAGE_NAMES_SQL} UNION SELECT file FROM object_file")


def _iter_all_images(file: Path) -> Iterator[str]:
    return (path.name for path in Objects(file.parent).iter_paths())
