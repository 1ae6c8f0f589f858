"""Integrity checks of the database and object files, and of their consistency.

A database that was copied without its write-ahead log after a crash lacks some or all of its rows.
This is detected before anything is written, because continuing would hide the loss permanently.
"""

import os
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import closing
from dataclasses import dataclass, replace
from datetime import datetime
from enum import StrEnum
from itertools import islice
from pathlib import Path

from sqlite_utils import Database

from fieldcam._util.text import format_count
from fieldcam.errors import MissingImagesError, MissingRowsError, StorageError
from fieldcam.store.captures import iter_sidecars
from fieldcam.store.connection import (
    connect_pristine,
    fetch_rows,
    get_database_path,
    get_wal_path,
    make_corruption_error,
)
from fieldcam.store.folder import (
    CALIBRATION_SUFFIX,
    SIDECAR_SUFFIX,
    Objects,
    find_database,
    read_offloaded_images,
)
from fieldcam.store.temp_copy import open_pristine
from fieldcam.types import EntryId

NEWEST = 10
"""The number of recent captures hashed at startup. A crash can affect only the last ones."""
_FILES = (
    "SELECT capture.id, left_file AS name, left_bytes AS bytes, logical_time"
    " FROM capture JOIN entry USING (id)"
    " UNION ALL SELECT capture.id, right_file, right_bytes, logical_time"
    " FROM capture JOIN entry USING (id)"
    " UNION ALL SELECT object_file.id, file, bytes, logical_time FROM object_file JOIN entry"
    " USING (id) ORDER BY logical_time DESC"
)
MAX_ORPHANS = 4
"""The number of orphaned images that crashes can plausibly leave: two pairs."""
IMAGE_NAMES_SQL = "SELECT left_file AS name FROM capture UNION SELECT right_file FROM capture"
MAX_LOST = 2
"""The number of recent captures that may lack their files without raising an error."""
_NEWEST_IMAGES_SQL = (
    "SELECT left_file FROM capture JOIN entry USING (id)"
    " WHERE device IN (SELECT device FROM local_device) ORDER BY logical_time DESC LIMIT 10"
)


class FileFault(StrEnum):
    """The kind of problem with a file."""

    MISSING = "missing"
    CHANGED = "changed"
    """The content does not match the hash."""
    EXTRA = "extra"
    """No row references the file."""


@dataclass(frozen=True, slots=True)
class FileProblem:
    """A file that does not match its row."""

    entry: EntryId | None
    """The ID of the capture or object row, or None if no row references the file."""
    name: str
    fault: FileFault
    belongs_to: str = "no photo"
    """A label for the operator, such as a capture's tag and day."""


def quick_check(database: Database) -> None:
    """Raise CorruptDatabaseError if a database page is corrupted."""
    _pragma_check(database, "quick_check(1)")


def full_check(database: Database) -> None:
    """Check all pages, indexes and foreign keys. This is slow on a large database."""
    _pragma_check(database, "integrity_check(1)")
    if fetch_rows(database, "PRAGMA foreign_key_check"):
        raise make_corruption_error(get_database_path(database))


def check_files(database: Database, objects: Objects) -> tuple[FileProblem, ...]:
    """Check the presence and size of all files, and the hashes of the newest.

    None of the file checks report offloaded images.
    """
    files = fetch_rows(database, _FILES)
    newest = {file["id"] for file in files[: 2 * NEWEST]}
    return add_owner_labels(database, _iter_problems(objects, files, hashed=newest))


def rehash(database: Database, objects: Objects) -> tuple[FileProblem, ...]:
    """Verify the hash of every file. Takes about 2 s per 1,000 pairs on a fast disk."""
    files = fetch_rows(database, _FILES)
    hashed = {file["id"] for file in files}
    return add_owner_labels(database, _iter_problems(objects, files, hashed))


def rehash_old(database: Database, objects: Objects) -> Iterator[FileProblem | None]:
    """Verify the files that `check_files` does not hash, yielding None for each intact one.

    Newer files come first, so that recent corruption is found early.
    """
    for file in fetch_rows(database, _FILES)[2 * NEWEST :]:
        found = add_owner_labels(database, _iter_problems(objects, [file], hashed={file["id"]}))
        yield next(iter(found), None)


def get_referenced_files(database: Database) -> dict[str, EntryId]:
    """Return each referenced file's name with the ID of a row that references it."""
    return {str(file["name"]): str(file["id"]) for file in fetch_rows(database, _FILES)}


def _iter_problems(
    objects: Objects, files: Iterable[dict[str, object]], hashed: set[object]
) -> Iterator[FileProblem]:
    """Yield a problem for each file that is missing or has the wrong size or hash.

    Only the files of the row IDs in `hashed` are hashed. Images that were moved to a remote do not
    count as missing.
    """
    for file in files:
        entry, name = str(file["id"]), str(file["name"])
        try:
            size = objects.path(name).stat().st_size
        except OSError:
            if name not in read_offloaded_images(objects.folder):
                yield FileProblem(entry, name, FileFault.MISSING)
            continue
        if size != file["bytes"] or (entry in hashed and not objects.is_intact(name)):
            yield FileProblem(entry, name, FileFault.CHANGED)


def add_owner_labels(
    database: Database, problems: Iterable[FileProblem]
) -> tuple[FileProblem, ...]:
    """Return file problems with `belongs_to` set to a label such as "tag 9 on 19 May 2026".

    The database is queried only if there are problems.
    """
    found = tuple(problems)
    known = get_owner_labels(database) if found else {}
    return tuple(replace(each, belongs_to=known.get(each.entry, each.belongs_to)) for each in found)


def get_owner_labels(database: Database) -> dict[EntryId | None, str]:
    """Return a label for each row that references files."""
    sql = "SELECT id, role FROM object_file"
    others = {row["id"]: f"a {row['role'].replace('_', ' ')}" for row in fetch_rows(database, sql)}
    sql = (
        "SELECT capture.id, capture.tag_id, coalesce(visit.day, capture.taken_at) AS day"
        " FROM current_capture AS capture LEFT JOIN current_visit AS visit ON visit.id ="
        " capture.visit"
    )
    return others | {
        row["id"]: _format_capture_label(row["tag_id"], row["day"])
        for row in fetch_rows(database, sql)
    }


def _format_capture_label(tag_id: int | None, day: str) -> str:
    what = "a photo" if tag_id is None else f"tag {tag_id}"
    return f"{what} on {datetime.fromisoformat(day):%d %b %Y}"


def _pragma_check(database: Database, pragma: str) -> None:
    """Run a SQLite integrity pragma, raising CorruptDatabaseError unless it reports ok."""
    # Check only the pages. Row contents are verified by their checksums.
    database.execute("PRAGMA ignore_check_constraints=ON")
    try:
        answer = fetch_rows(database, f"PRAGMA {pragma}")
    finally:
        database.execute("PRAGMA ignore_check_constraints=OFF")
    if [list(row.values()) for row in answer] != [["ok"]]:
        raise make_corruption_error(get_database_path(database))


def check_rows(path: Path) -> None:
    """Raise MissingRowsError if many images in a data folder have no database row.

    If the write-ahead log is present, the database is complete and any unreferenced images come
    from crashes.
    """
    objects, file = Objects(path), find_database(path)
    check_file(file)
    images = {
        found.name
        for found in objects.iter_paths()
        if found.suffix not in (CALIBRATION_SUFFIX, SIDECAR_SUFFIX)
    }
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
            "Wait until the copy is complete. Nothing will be written until then.",
        )


def check_file(database: Path) -> None:
    """Raise StorageError if the database path is a folder."""
    if database.is_dir():
        raise StorageError(
            f"{database} is a folder, but it should be the database file.",
            "Move this folder elsewhere. If the database is lost, run `fieldcam recover` to"
            " rebuild it from the photos.",
        )


_HINT = (
    "If you copied the folder, copy these files too. If they are lost, run `fieldcam"
    " recover` to rebuild the records from the photos. Nothing is written until then."
)


def _format_missing_rows(path: Path, file: Path, lost: int, images: int) -> str:
    """Describe a data folder in which `lost` of its `images` have no database row."""
    photos = format_count((images + 1) // 2, "photo")
    log = get_wal_path(file).name
    if not file.is_file():
        return (
            f"{path} contains {format_count((images + 1) // 2, 'photo')} but no database. Are"
            f" {file.name} and {log} missing?"
        )
    which = "any" if lost == images else str((lost + 1) // 2)
    seen = f"{path} contains {photos}, but {file.name} has no record of {which} of them."
    return f"{seen} Was a {log} file left behind when the database was copied?"


def _has_wal(file: Path) -> bool:
    """Return whether a database file has a nonempty write-ahead log."""
    try:
        return get_wal_path(file).stat().st_size > 0
    except OSError:
        return False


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
    if not file.is_file():
        return None
    with closing(connect_pristine(file)) as database:
        tables = set(database.table_names())
        if "capture" not in tables:
            # Another application's database is rejected later with its own error.
            return {path.name for path in Objects(file.parent).iter_paths()} if tables else None
        referenced = fetch_rows(database, f"{IMAGE_NAMES_SQL} UNION SELECT file FROM object_file")
        return {row["name"] for row in referenced}
