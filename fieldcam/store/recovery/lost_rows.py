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

from fieldcam.errors import ImagesLost, RowsLost, StorageError
from fieldcam.store.connection import connect_untouched, log_of, rows
from fieldcam.store.elsewhere import images_elsewhere
from fieldcam.store.facts import all_facts
from fieldcam.store.folder import database_in
from fieldcam.store.objects import CALIBRATION_SUFFIX, FACTS_SUFFIX, Objects
from fieldcam.store.private_copy import untouched
from fieldcam.words import number_of

MAX_LEFT = 4
"""The number of orphaned images that crashes can plausibly leave: two pairs."""
IMAGES_OF = "SELECT left_file AS name FROM capture UNION SELECT right_file FROM capture"


MAX_LOST = 2
"""The number of recent captures that may lack their files without raising an error."""
_NEWEST = (
    "SELECT left_file FROM capture JOIN entry USING (id)"
    " WHERE device IN (SELECT device FROM local_device) ORDER BY logical_time DESC LIMIT 10"
)


def check_rows(path: Path) -> None:
    """Raise MissingRowsError if many images in a data folder have no row.

    If the WAL is present, the database is complete and any orphans come from crashes.
    """
    objects, file = Objects(path), database_in(path)
    check_file(file)
    images = {found.name for found in objects.names() if _is_image(found)}
    images |= images_elsewhere(path).keys()
    # SQLite cannot open a database with a WAL on a read-only disk. A copy is used later.
    if not images or (_has_log(file) and not os.access(path, os.W_OK)):
        return
    known = _known(file)
    if known is not None and _has_log(file):
        return
    few = 0 if known is None else MAX_LEFT
    lost = images if known is None else images - known
    if known is not None and len(lost) > few:
        lost = _of_pairs(objects, lost)
    if len(lost) <= few or not _more_intact(objects, lost, few):
        return
    raise RowsLost(_seen(path, file, len(lost), len(images)), _HINT)


def check_images(path: Path) -> None:
    """Raise MissingImagesError if most of this machine's newest images are missing.

    This happens while a folder is being copied and the database arrives first.
    """
    file, objects = database_in(path), Objects(path)
    if not file.is_file():
        return
    with untouched(file) as database:
        newest = [objects.path(row["left_file"]) for row in rows(database, _NEWEST)]
    elsewhere = images_elsewhere(path)
    lost = sum(not image.exists() and image.name not in elsewhere for image in newest)
    if lost > max(MAX_LOST, len(newest) // 2):
        raise ImagesLost(
            f"Images are missing for {lost} of the newest {number_of(len(newest), 'photo')}"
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


def _seen(path: Path, file: Path, lost: int, images: int) -> str:
    pictures = number_of((images + 1) // 2, "picture")
    log = log_of(file).name
    if not file.is_file():
        return (
            f"{path} contains {number_of((images + 1) // 2, 'photo')} but no database. Are"
            f" {file.name} and {log} missing?"
        )
    which = "any" if lost == images else str((lost + 1) // 2)
    seen = f"{path} contains {pictures}, but {file.name} has no record of {which} of them."
    return f"{seen} Was there a {log} next to it that was not copied?"


def _has_log(file: Path) -> bool:
    try:
        return log_of(file).stat().st_size > 0
    except OSError:
        return False


def _is_image(path: Path) -> bool:
    return path.suffix not in (CALIBRATION_SUFFIX, FACTS_SUFFIX)


def _of_pairs(objects: Objects, names: set[str]) -> set[str]:
    """Return the images that a sidecar references or that have the same size as another.

    Single images are leftovers from a full disk.
    """
    named = {
        name
        for facts in all_facts(objects)
        for name in (facts.capture.left_file, facts.capture.right_file)
    }
    elsewhere = images_elsewhere(objects.folder).keys()
    sizes = {name: objects.path(name).stat().st_size for name in names - elsewhere}
    alike = Counter(sizes.values())
    return {n for n in names if n in named or n in elsewhere or alike[sizes[n]] > 1}


def _more_intact(objects: Objects, names: set[str], few: int) -> bool:
    """Return whether more than `few` images are intact. Startup ignores corrupted ones."""
    elsewhere = images_elsewhere(objects.folder)
    whole = (name for name in sorted(names) if name in elsewhere or objects.is_intact(name))
    return len(list(islice(whole, few + 1))) > few


def _known(file: Path) -> set[str] | None:
    """Return the referenced images, or None if the database has no tables."""
    if not file.is_file():
        return None
    with closing(connect_untouched(file)) as database:
        tables = set(database.table_names())
        if "capture" not in tables:
            # Another application's database is rejected later with its own error.
            return None if not tables else set(_all_images(file))
        return {row["name"] for row in _named(database)}


def _named(database: Database) -> Iterator[dict[str, str]]:
    yield from rows(database, f"{IMAGES_OF} UNION SELECT file FROM object_file")


def _all_images(file: Path) -> Iterator[str]:
    return (path.name for path in Objects(file.parent).names())
