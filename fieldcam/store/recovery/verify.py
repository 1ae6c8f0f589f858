"""Read-only verification of all stored files and rows.

Files are listed before rows are read, so that a capture being saved is not reported as an orphan.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import dropwhile
from pathlib import Path

from sqlite_utils import Database

from fieldcam._util.text import format_count
from fieldcam.errors import CorruptDatabaseError, MissingRowsError
from fieldcam.store.captures import Sidecar, find_corrupt_results, load_sidecar
from fieldcam.store.connection import fetch_rows
from fieldcam.store.folder import (
    SIDECAR_SUFFIX,
    Objects,
    find_database,
    open_existing_folder,
    read_offloaded_images,
)
from fieldcam.store.journal import find_corrupt_rows
from fieldcam.store.recovery.integrity import (
    FileFault,
    FileProblem,
    add_owner_labels,
    check_rows,
    full_check,
    get_owner_labels,
    get_referenced_files,
)
from fieldcam.store.rows.base import EntryReason, from_columns
from fieldcam.store.rows.registry import KIND_BY_TABLE
from fieldcam.store.rows.walk import Capture
from fieldcam.store.temp_copy import lacks_index, open_pristine

ProgressWrapper = Callable[[Sequence[Path]], Iterable[Path]]
"""A wrapper that iterates over files and may show progress."""


@dataclass(frozen=True, slots=True)
class VerifyReport:
    """The counts and findings of a verification."""

    files: int
    rows: int
    """The number of rows, or 0 if the database could not be read."""
    problems: tuple[FileProblem, ...]
    messages: tuple[str, ...]
    """One message per problem in the database, its rows or its results."""
    offloaded: int = 0
    """The number of offloaded images."""

    @property
    def is_ok(self) -> bool:
        """Whether no problems were found."""
        return not self.problems and not self.messages


def verify_folder(path: Path, progress: ProgressWrapper = iter) -> VerifyReport:
    """Hash every file of a data folder and compare the files with the database.

    Raises:
        StorageError: If there is no data folder that this version can read.
    """
    open_existing_folder(path)
    objects = Objects(path)
    files = sorted(file for file in path.glob("objects/**/*") if _is_permanent(file))
    intact = {
        file.name
        for file in progress(files)
        if file == objects.path(file.name) and objects.is_intact(file.name)
    }
    try:
        if not lacks_index(find_database(path)):
            check_rows(path)
        with open_pristine(find_database(path)) as database:
            full_check(database)
            (entries,) = fetch_rows(database, "SELECT count(*) AS n FROM entry")
            sidecars = dict(_iter_sidecars(objects, intact))
            problems = (
                *_check_objects(database, objects, files, intact),
                *_check_sidecars(database, sidecars),
            )
            messages = (*_check_tables(database), *_check_captures(database, sidecars.values()))
            return VerifyReport(
                len(files),
                entries["n"],
                add_owner_labels(database, problems),
                tuple(messages),
                len(read_offloaded_images(path).keys() - {file.name for file in files}),
            )
    except (MissingRowsError, CorruptDatabaseError) as error:
        broken = (file.name for file in files if file.name not in intact)
        corrupt = tuple(FileProblem(None, name, FileFault.CHANGED) for name in broken)
        return VerifyReport(len(files), 0, corrupt, (str(error),))


def _is_permanent(file: Path) -> bool:
    """Return whether a path is a file and not a temporary one."""
    return file.is_file() and not file.name.startswith(".")


def _check_objects(
    database: Database, objects: Objects, files: Sequence[Path], intact: set[str]
) -> Iterator[FileProblem]:
    """Yield a problem for each stored file that is missing, corrupted or unreferenced.

    `intact` holds the names of the files whose hashes match.
    """
    named, offloaded = get_referenced_files(database), read_offloaded_images(objects.folder)
    for name, entry in named.items():
        if not objects.path(name).exists() and name not in offloaded:
            yield FileProblem(entry, name, FileFault.MISSING)
    for file in files:
        is_known = file.name in named or file.suffix == SIDECAR_SUFFIX
        if file != objects.path(file.name) or not is_known:
            yield FileProblem(None, file.name, FileFault.EXTRA)
        elif file.name not in intact:
            yield FileProblem(named.get(file.name), file.name, FileFault.CHANGED)


def _iter_sidecars(objects: Objects, intact: set[str]) -> Iterator[tuple[str, Sidecar]]:
    for name in sorted(name for name in intact if name.endswith(SIDECAR_SUFFIX)):
        with suppress(ValueError):  # Written by a newer version.
            yield name, load_sidecar(objects.path(name).read_bytes())


def _check_sidecars(database: Database, sidecars: Mapping[str, Sidecar]) -> Iterator[FileProblem]:
    """Yield sidecars without a capture, and local captures without a sidecar.

    Captures that predate the first sidecar or were adopted as orphans need none.
    """
    captures = fetch_rows(
        database,
        "SELECT capture.id, entry.device IN (SELECT device FROM local_device) AND reason IS NOT"
        " ? AS due FROM capture JOIN entry USING (id) ORDER BY logical_time",
        EntryReason.ADOPTED,
    )
    known = {row["id"] for row in captures}
    covered = {each.id for each in sidecars.values()}
    for name, each in sidecars.items():
        if each.id not in known:
            yield FileProblem(None, name, FileFault.EXTRA)
    for row in dropwhile(lambda row: row["id"] not in covered, captures):
        if row["due"] and row["id"] not in covered:
            yield FileProblem(row["id"], f"sidecar ({SIDECAR_SUFFIX})", FileFault.MISSING)


def _check_tables(database: Database) -> Iterator[str]:
    """Yield a message for each table that is missing rows and each corrupted row."""
    for table in KIND_BY_TABLE:
        sql = (
            f"SELECT count(*) AS n FROM entry WHERE kind = ? AND id NOT IN (SELECT id FROM {table})"
        )
        (lost,) = fetch_rows(database, sql, table)
        if lost["n"]:
            yield f"The table {table} is missing {format_count(lost['n'], 'row')}."
    for entry in find_corrupt_rows(database):
        yield f"Record {entry['id']} in the table {entry['kind']} does not match its checksum."
    for result in find_corrupt_results(database):
        yield f"The result for {result.label} is corrupted."


def _check_captures(database: Database, sidecars: Iterable[Sidecar]) -> Iterator[str]:
    """Yield a message if capture rows differ from their sidecar files.

    The visit and retake links are not compared, because a rebuild may change them.
    """
    written = {each.id: replace(each.capture, visit=None, retake_of=None) for each in sidecars}
    changed = []
    for row in fetch_rows(database, "SELECT * FROM capture"):
        found = replace(from_columns(Capture, row), visit=None, retake_of=None)
        if written.get(row["id"], found) != found:
            changed.append(row["id"])
    named = get_owner_labels(database) if changed else {}
    yield from (f"The record for {named[key]} is corrupted." for key in changed)
