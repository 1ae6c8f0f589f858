"""The checks of a data folder: at startup, in the background and in full; and its repair.

Opening a store already completes the log and the database from each other. All that is left to
repair is a database with corrupted pages or rows, which is set aside and built again from the log.
"""

from collections import Counter
from collections.abc import Callable, Container, Iterable, Iterator, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from datetime import timedelta
from enum import StrEnum
from itertools import count
from pathlib import Path

from fieldcam._util import system
from fieldcam._util.atomic import TEMP_FILE_GLOB, translate_disk_errors
from fieldcam._util.text import format_count
from fieldcam.errors import (
    CorruptDatabaseError,
    MissingImagesError,
    MissingRowsError,
    StorageBusyError,
    StorageError,
    StorageFullError,
)
from fieldcam.storage.journal import events
from fieldcam.storage.journal.entries import InvalidEntryError
from fieldcam.storage.store import journal
from fieldcam.storage.store.connection import (
    check_pages,
    connect_read_only,
    get_wal_index_path,
    get_wal_path,
)
from fieldcam.storage.store.folder import (
    LOG_NAME,
    DataFolder,
    DiskSpace,
    FolderLock,
    Objects,
    check_not_remote,
    check_readable,
    find_database,
    open_data_folder,
    open_existing_folder,
    read_data_kind,
)
from fieldcam.storage.store.journal import Journal, Reconciled, is_image
from fieldcam.storage.store.store import (
    Clock,
    Store,
    StoreReader,
    check_journal_exists,
    now,
    open_read_only,
)
from fieldcam.storage.store.tables import mark_tables_stale
from fieldcam.types import DataKind, EntryId

NEWEST = 10
"""The number of recent captures that are hashed at startup. A crash affects only the last ones."""
MAX_LOST = 2
"""The number of recent captures that may lack their files without stopping the app."""
CLOCK_TOLERANCE = timedelta(minutes=2)
MAX_NAMED = 5
PULL_HINT = "`fieldcam sync --pull` restores those that were synced."
CLOUD_HINT = "A cloud drive causes this, so keep the data folder outside of one."
RESTORE_HINT = "Restore them from a copy of this data folder. The measured sizes are kept."

ProgressWrapper = Callable[[Sequence[Path]], Iterable[Path]]
"""A wrapper that iterates over files and may show progress."""


class FileFault(StrEnum):
    """The kind of problem with a file."""

    MISSING = "missing"
    CHANGED = "changed"
    """The content does not match the hash."""


@dataclass(frozen=True, slots=True)
class FileProblem:
    """A file that is not what its entry says."""

    name: str
    fault: FileFault
    belongs_to: str = "no photo"
    """A label for the operator, such as a capture's tag and day."""


def check_file(store: StoreReader, name: str, entry: EntryId) -> FileProblem | None:
    """Hash a file that an entry needs, and return its problem if it has one."""
    if store.objects.is_intact(name):
        return None
    fault = FileFault.CHANGED if store.objects.path(name).exists() else FileFault.MISSING
    with suppress(StorageError, KeyError):  # Its block or capture may not have arrived.
        found = store.journal.find(entry)
        first = found.events[0] if found else None
        key = first.capture if isinstance(first, events.CaptureEvent) else entry
        return FileProblem(name, fault, store.load_capture(key).name)
    return FileProblem(name, fault, "a photo")


def format_file_problems(problems: Sequence[FileProblem]) -> Iterator[str]:
    """Yield a message for the corrupted files, and one for the missing ones."""
    for fault, heading in ((FileFault.CHANGED, "Corrupted"), (FileFault.MISSING, "Missing")):
        if found := [problem for problem in problems if problem.fault is fault]:
            owners = list(dict.fromkeys(problem.belongs_to for problem in found))
            more = f" and {len(owners) - MAX_NAMED} more" if len(owners) > MAX_NAMED else ""
            named = "; ".join(owners[:MAX_NAMED])
            yield f"{heading} files: {len(found)} ({named}{more}). {RESTORE_HINT}"


def check_images(path: Path) -> None:
    """Raise MissingImagesError if most of a folder's own newest images are missing.

    This happens while a folder is being copied and the journal arrives first.
    """
    if read_data_kind(path) is None:
        return
    with open_read_only(path) as store:
        newest = store.journal.read_newest(events.Captured, NEWEST)
        images = [
            entry.events[0].files[0].name for entry in newest if entry.device in store.own_devices
        ]
        lost = sum(not store.objects.path(name).exists() for name in images)
    if lost > max(MAX_LOST, len(images) // 2):
        raise MissingImagesError(
            f"Images are missing for {lost} of the newest {format_count(len(images), 'photo')}"
            f" in {path}. Is the folder still being copied?",
            "Wait until the copy is complete. Nothing will be written until then.",
        )


def run_startup_check(store: Store, clock: Clock = now) -> list[str]:
    """Clean up after a crash, check the newest files, and return the messages for the operator.

    The older files and the database's pages are checked in the background, during the walk.
    """
    messages = [*_format_reconciled(store.reconciled), *_format_unmerged(store)]
    with store.lock.try_exclusive() as is_alone, translate_disk_errors(store.folder.path):
        if is_alone:
            for path in store.folder.path.glob(f"objects/*/{TEMP_FILE_GLOB}"):
                path.unlink(missing_ok=True)
    newest = store.journal.read_newest(events.Captured, NEWEST)
    files = {file.name: entry.id for entry in newest for file in entry.events[0].files}
    found = (check_file(store, name, entry) for name, entry in files.items())
    messages += format_file_problems(list(filter(None, found)))
    if store.identity.change is not None:
        messages.append(store.identity.change.message)
    times = [entry.moment.at for entry in (*newest, *store.load_catalog().entries)]
    if (behind := max(times) - clock().at) > CLOCK_TOLERANCE:
        messages.append(
            f"The clock is {behind.total_seconds() / 3600:.1f} h behind the time of the newest"
            " photo. Set the clock before the walk."
        )
    if not is_alone:
        messages.append("Another fieldcam process has this data folder open.")
    try:
        store.space.check()
    except StorageFullError as full:
        return [*messages, str(full)]
    return messages if store.space.ensure_reserve() else [*messages, "The disk is nearly full."]


def _format_reconciled(found: Reconciled) -> Iterator[str]:
    if found.into_database:
        yield f"Records restored to the database from {LOG_NAME}: {found.into_database:,}."
    if found.into_log:
        yield f"Records restored to {LOG_NAME} from the database: {found.into_log:,}."
    if found.damaged_lines:
        yield (
            f"Lines of {LOG_NAME} that are cut off or damaged: {found.damaged_lines:,}. If the"
            f" database was lost too, so are their records and any later ones. {PULL_HINT}"
        )


def _format_unmerged(store: StoreReader) -> Iterator[str]:
    for path, unmerged in Counter(path for path, _ in store.list_unmerged()).items():
        yield (
            f"{path.name} has {format_count(unmerged, 'record')} that {LOG_NAME} lacks. Run"
            f" `fieldcam recover` to merge them. {CLOUD_HINT}"
        )


@dataclass(frozen=True, slots=True)
class VerifyReport:
    """The counts and findings of a verification."""

    files: int
    entries: int
    """0 if the database could not be read."""
    problems: tuple[FileProblem, ...]
    messages: tuple[str, ...]
    """One message for each problem with the journal."""
    notes: tuple[str, ...] = ()
    """The traces of crashes and repairs, which cost nothing."""

    @property
    def is_ok(self) -> bool:
        """Whether no problems were found."""
        return not self.problems and not self.messages


def verify_folder(path: Path, progress: ProgressWrapper = iter) -> VerifyReport:
    """Verify every file, entry and signature of a data folder, without changing it.

    Raises:
        StorageError: If there is no data folder that this version can read.
    """
    objects = open_existing_folder(path).objects
    file = find_database(path)
    # Files are listed first, so that one that is being saved does not appear to be left over.
    present = sorted(objects.iter_paths())
    broken = {file.name for file in progress(present) if not objects.is_intact(file.name)}
    check_readable(path, map(objects.path, broken))
    try:
        messages = _check_database(file) if file.is_file() else [f"{file.name} is missing."]
        with open_read_only(path) as store:
            needed = {file.name: file.entry for file in store.journal.list_files()}
            suspects = broken | (needed.keys() - {file.name for file in present})
            found = [
                check_file(store, name, needed[name]) for name in sorted(suspects & needed.keys())
            ]
            ids = store.journal.list_ids()
            logged, damaged = _check_log(path / LOG_NAME)
            absent = store.journal.count_missing() + store.count_lost_pushes()
            messages += _format_unmerged(store)
    except (MissingRowsError, CorruptDatabaseError) as error:
        corrupt = tuple(FileProblem(name, FileFault.CHANGED) for name in sorted(broken))
        return VerifyReport(len(present), 0, corrupt, (str(error),))
    if lacking := len(ids - logged):
        messages.append(f"{LOG_NAME} lacks {format_count(lacking, 'record')} of the database.")
    if absent:
        messages.append(f"Records that never arrived or were lost: {absent:,}. {PULL_HINT}")
    notes = [
        *_format_reconciled(Reconciled(damaged_lines=damaged)),
        *_format_spare(present, needed),
    ]
    return VerifyReport(
        len(present), len(ids), tuple(filter(None, found)), tuple(messages), tuple(notes)
    )


def _format_spare(present: Iterable[Path], needed: Container[str]) -> Iterator[str]:
    spare = [path for path in present if path.name not in needed and is_image(path.name)]
    if spare:
        yield (
            f"Images that belong to no photo: {len(spare)}. An interrupted save leaves one or two."
            f" If there are more, records were lost. {PULL_HINT}"
        )


def _check_database(file: Path) -> list[str]:
    """Return a message for each corrupted entry, or raise CorruptDatabaseError for a bad page."""
    with closing(connect_read_only(file)) as database:
        check_pages(database, is_thorough=True)
        if not journal.has_schema(database):
            return [f"{file.name} is empty."]
        journal.check_schema(database)
        index = Journal(database)
        corrupt = index.iter_corrupt_ids()
        lost = index.count_lost_rows()
        messages = [f"Record {key} in {file.name} does not match its checksum." for key in corrupt]
        if lost:
            messages.append(f"{file.name} has lost {format_count(lost, 'record')}.")
        return messages


def _check_log(log: Path) -> tuple[set[EntryId], int]:
    """Return the IDs of the log's intact entries, and how many of its lines are damaged."""
    logged = set()
    damaged = 0
    for signed in journal.iter_log(log):
        with suppress(InvalidEntryError):
            if signed is not None:
                logged.add(signed.verify().id)
                continue
        damaged += 1
    return logged, damaged


def recover(path: Path) -> list[str]:
    """Rebuild whichever of the database, the log and the marker is damaged; return the messages.

    Raises:
        StorageBusyError: If another fieldcam process has the folder open.
        StorageError: If there is nothing to recover.
    """
    kind = read_data_kind(path) or _infer_data_kind(path)
    with suppress(MissingRowsError):  # Recovery then starts an empty journal, to pull into.
        check_journal_exists(DataFolder(path, kind))
    with closing(FolderLock(path)) as lock, lock.try_exclusive() as is_alone:
        if not is_alone:
            raise StorageBusyError(
                f"Another fieldcam process has {path} open.", "Close it, then recover the folder."
            )
        had_database = find_database(path).is_file()
        old = _set_aside_if_corrupt(find_database(path))
    with Store(open_data_folder(path, kind), DiskSpace(path)) as store:
        messages = [] if old is None else [f"The old database was saved as {old.name}."]
        with (
            suppress(CorruptDatabaseError),
            closing(connect_read_only(old or store.database_path)) as source,
        ):
            if salvaged := store.ingest(journal.iter_intact_entries(source) if old else ()):
                messages.append(f"Records that only the old database had: {salvaged:,}.")
        if store.reconciled == Reconciled():
            store.reconciled = store.reconcile()
        if merged := store.ingest(verified for _, verified in store.list_unmerged()):
            messages.append(f"Records from another version of {LOG_NAME}: {merged:,}. {CLOUD_HINT}")
        is_intact = not (messages or store.reconciled.into_database or store.reconciled.into_log)
        if is_intact and had_database:
            messages.append("The database is intact.")
        messages += run_startup_check(store)
        if absent := store.journal.count_missing() + store.count_lost_pushes():
            messages.append(f"Records that are still missing: {absent:,}. {PULL_HINT}")
        needed = {file.name for file in store.journal.list_files()}
        messages += _format_spare(store.objects.iter_paths(), needed)
        mark_tables_stale(store)
        found = (check_file(store, file.name, file.entry) for file in store.journal.list_files())
        for problem in dict.fromkeys(filter(None, found)):
            messages.append(f"{problem.name} ({problem.belongs_to}) is {problem.fault}.")
    return messages


def _infer_data_kind(path: Path) -> DataKind:
    """Infer the kind of a folder that has no marker from its captures."""
    check_not_remote(path)
    with suppress(CorruptDatabaseError, StorageFullError):
        if find_database(path).is_file():
            connect_read_only(find_database(path)).close()  # This refuses a format that is unknown.
    if next(Objects(path).iter_paths(), None) is None and not (path / LOG_NAME).exists():
        raise StorageError(
            f"There is no data folder at {path}.", "Choose another folder with --data."
        )
    for signed in filter(None, journal.iter_log(path / LOG_NAME)):
        with suppress(InvalidEntryError):
            for event in signed.verify().events:
                if isinstance(event, events.Captured):
                    return DataKind.SIMULATED if event.exposure.simulated else DataKind.FIELD
    return DataKind.FIELD


def _set_aside_if_corrupt(file: Path) -> Path | None:
    """Rename a corrupted database with its write-ahead log, and return its new path."""
    with suppress(CorruptDatabaseError):
        if not journal.get_log_bytes(file) or not _check_database(file):
            return None
    names = (file.with_name(f"{file.name}.old-{number}") for number in count(1))
    old = next(path for path in names if not path.exists())
    with translate_disk_errors(old):
        # The WAL goes first, because SQLite would apply it to the new file.
        if get_wal_path(file).exists():
            system.rename(get_wal_path(file), get_wal_path(old))
        get_wal_index_path(file).unlink(missing_ok=True)
        system.rename(file, old)
        system.flush_folder(file.parent)
    return old
