"""Integrity checks of the database and object files, and of their consistency.

A database that was copied without its write-ahead log after a crash lacks some or all of its rows.
This is detected before anything is written, because continuing would hide the loss permanently.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from datetime import datetime
from enum import StrEnum

from sqlite_utils import Database

from fieldcam.store.connection import fetch_rows, get_database_path, make_corruption_error
from fieldcam.store.elsewhere import read_offloaded_images
from fieldcam.store.objects import Objects
from fieldcam.values import EntryId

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
    """Fill in `belongs_to`, querying the database only if there are problems."""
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
    # Check only the pages. Row contents are verified by their checksums.
    database.execute("PRAGMA ignore_check_constraints=ON")
    try:
        answer = fetch_rows(database, f"PRAGMA {pragma}")
    finally:
        database.execute("PRAGMA ignore_check_constraints=OFF")
    if [list(row.values()) for row in answer] != [["ok"]]:
        raise make_corruption_error(get_database_path(database))
