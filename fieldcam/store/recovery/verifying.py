"""Read-only verification of all stored files and rows.

Files are listed before rows are read, so that a capture being saved is not reported as an orphan.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import dropwhile
from pathlib import Path

from sqlite_utils import Database

from fieldcam.errors import RowsLost, StorageDamaged
from fieldcam.store.connection import rows
from fieldcam.store.elsewhere import images_elsewhere
from fieldcam.store.facts import CaptureFacts, load_facts
from fieldcam.store.folder import database_in, known_data_folder
from fieldcam.store.objects import FACTS_SUFFIX, Objects
from fieldcam.store.private_copy import lacks_index, untouched
from fieldcam.store.recovery.integrity import (
    FileFault,
    FileProblem,
    full_check,
    named_files,
    owners,
    with_owners,
)
from fieldcam.store.recovery.lost_rows import check_rows
from fieldcam.store.rows.kinds import KIND_OF
from fieldcam.store.rows.row import EntryReason, from_columns
from fieldcam.store.rows.walk import Capture
from fieldcam.store.seals import damaged_readings
from fieldcam.words import number_of

Shown = Callable[[Sequence[Path]], Iterable[Path]]
"""A wrapper that iterates over files and may show progress."""


@dataclass(frozen=True, slots=True)
class Verified:
    """The counts and findings of a verification."""

    files: int
    rows: int
    """The number of rows, or 0 if the database could not be read."""
    problems: tuple[FileProblem, ...]
    sentences: tuple[str, ...]
    """One message per problem in the database, its rows or its results."""
    elsewhere: int = 0
    """The number of offloaded images."""

    @property
    def is_sound(self) -> bool:
        """Whether no problems were found."""
        return not self.problems and not self.sentences


def verify(path: Path, shown: Shown = iter) -> Verified:
    """Hash every file of a data folder and compare the files with the database.

    Raises:
        StorageError: If there is no data folder that this version can read.
    """
    known_data_folder(path)
    objects = Objects(path)
    files = sorted(file for file in path.glob("objects/**/*") if _is_kept(file))
    intact = {file.name for file in shown(files) if _is_intact(objects, file)}
    try:
        if not lacks_index(database_in(path)):
            check_rows(path)
        with untouched(database_in(path)) as database:
            full_check(database)
            (entries,) = rows(database, "SELECT count(*) AS n FROM entry")
            facts = dict(_facts(objects, intact))
            problems = (*_of_files(database, objects, files, intact), *_of_facts(database, facts))
            sentences = (*_of_rows(database), *_of_captures(database, facts.values()))
            return Verified(
                len(files),
                entries["n"],
                with_owners(database, problems),
                tuple(sentences),
                len(images_elsewhere(path).keys() - {file.name for file in files}),
            )
    except (RowsLost, StorageDamaged) as error:
        broken = (file.name for file in files if file.name not in intact)
        alone = tuple(FileProblem(None, name, FileFault.CHANGED) for name in broken)
        return Verified(len(files), 0, alone, (str(error),))


def _is_kept(file: Path) -> bool:
    """Return whether a path is a file and not a temporary one."""
    return file.is_file() and not file.name.startswith(".")


def _is_intact(objects: Objects, file: Path) -> bool:
    return file == objects.path(file.name) and objects.is_intact(file.name)


def _of_files(
    database: Database, objects: Objects, files: Sequence[Path], intact: set[str]
) -> Iterator[FileProblem]:
    named, elsewhere = named_files(database), images_elsewhere(objects.folder)
    for name, entry in named.items():
        if not objects.path(name).exists() and name not in elsewhere:
            yield FileProblem(entry, name, FileFault.MISSING)
    for file in files:
        is_known = file.name in named or file.suffix == FACTS_SUFFIX
        if file != objects.path(file.name) or not is_known:
            yield FileProblem(None, file.name, FileFault.EXTRA)
        elif file.name not in intact:
            yield FileProblem(named.get(file.name), file.name, FileFault.CHANGED)


def _facts(objects: Objects, intact: set[str]) -> Iterator[tuple[str, CaptureFacts]]:
    """Yield each intact sidecar with its file name."""
    for name in sorted(name for name in intact if name.endswith(FACTS_SUFFIX)):
        with suppress(ValueError):  # Written by a newer version.
            yield name, load_facts(objects.path(name).read_bytes())


def _of_facts(database: Database, facts: Mapping[str, CaptureFacts]) -> Iterator[FileProblem]:
    """Yield sidecars without a capture, and local captures without a sidecar.

    Captures that predate the first sidecar or were adopted as orphans need none.
    """
    captures = rows(
        database,
        "SELECT capture.id, entry.device IN (SELECT device FROM local_device) AND reason IS NOT"
        " ? AS due FROM capture JOIN entry USING (id) ORDER BY logical_time",
        EntryReason.ADOPTED,
    )
    known = {row["id"] for row in captures}
    told = {each.id for each in facts.values()}
    for name, each in facts.items():
        if each.id not in known:
            yield FileProblem(None, name, FileFault.EXTRA)
    for row in dropwhile(lambda row: row["id"] not in told, captures):
        if row["due"] and row["id"] not in told:
            yield FileProblem(row["id"], f"sidecar ({FACTS_SUFFIX})", FileFault.MISSING)


def _of_rows(database: Database) -> Iterator[str]:
    for table in KIND_OF:
        sql = (
            f"SELECT count(*) AS n FROM entry WHERE kind = ? AND id NOT IN (SELECT id FROM {table})"
        )
        (lost,) = rows(database, sql, table)
        if lost["n"]:
            yield f"The table {table} is missing {number_of(lost['n'], 'row')}."
    for reading in damaged_readings(database):
        yield f"The result for {reading.picture} is corrupted."


def _of_captures(database: Database, facts: Iterable[CaptureFacts]) -> Iterator[str]:
    """Compare capture rows with their sidecars, except for links that a rebuild may change."""
    written = {each.id: replace(each.capture, visit=None, retake_of=None) for each in facts}
    changed = []
    for row in rows(database, "SELECT * FROM capture"):
        found = replace(from_columns(Capture, row), visit=None, retake_of=None)
        if written.get(row["id"], found) != found:
            changed.append(row["id"])
    named = owners(database) if changed else {}
    yield from (f"The record for {named[key]} is corrupted." for key in changed)
