"""An open data folder: reading its seasons, and appending events to its journal.

Files are made durable first, then the log's line, then the database's row. No crash can therefore
lose a capture or a correction once the call that stores it has returned. Threads may share a store,
and reading never waits for a write.
"""

import os
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from datetime import date, datetime
from functools import cached_property
from pathlib import Path
from socket import gethostname
from time import sleep
from typing import Self

from msgspec.structs import replace
from sqlite_utils import Database

from fieldcam._util import system
from fieldcam._util.text import escape_surrogates, normalize_name
from fieldcam._version import __version__
from fieldcam.errors import InputError, MissingRowsError, StorageError, StorageFullError
from fieldcam.storage.journal import events
from fieldcam.storage.journal.entries import Entry, Header, Moment, decode_entry, encode_entry
from fieldcam.storage.journal.fold import fold, fold_catalog
from fieldcam.storage.journal.season import Block, Capture, Catalog
from fieldcam.storage.store import journal
from fieldcam.storage.store.captures import check_data_kind, get_exposure, save_file, save_images
from fieldcam.storage.store.connection import (
    connect,
    connect_in_memory,
    connect_read_only,
    write_transaction,
)
from fieldcam.storage.store.folder import (
    CALIBRATION_SUFFIX,
    LOG_NAME,
    RESULT_SUFFIX,
    DataFolder,
    DiskSpace,
    FolderLock,
    check_marker,
    check_present,
    find_database,
    mark_current_format,
    open_data_folder,
    open_existing_folder,
)
from fieldcam.storage.store.identity import find_last_pushed, identify, read_own_devices
from fieldcam.storage.store.journal import Journal, Reconciled, VerifiedEntry
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.signing import SignedEntry
from fieldcam.types import DataKind, EntryId, RawPair, SavedCapture, SideBySideFrame
from fieldcam.types.serialization import EncodedResult

READER_TIMEOUT_S = 1.0
"""Short, so that a screen can report the wait instead of freezing."""
COMMIT_WAITS_S = (0.02, 0.1, 0.3)
"""The pauses after which a reader stops expecting a writer to finish its commit."""

Clock = Callable[[], Moment]


def now() -> Moment:
    """Return the current local time, with the boot ID and the time since boot."""
    return Moment(datetime.now().astimezone(), system.read_boot_id(), system.get_uptime_ns())


class StoreReader:
    """A data folder that is open for reading, possibly while the app is writing to it."""

    def __init__(self, folder: DataFolder, database: Database, space: DiskSpace) -> None:
        self.folder = folder
        self.objects = folder.objects
        self.space = space
        self.journal = Journal(database)
        self.own_devices = read_own_devices(folder.path)
        """The identities that the folder has had. The current one is last."""
        self._latest: tuple[object, StoredSeason] | None = None
        self._unmerged: list[tuple[Path, VerifiedEntry]] | None = None

    def list_pending(self) -> list[Entry]:
        """Return the entries of the calling thread's open transaction."""
        return []

    def load_catalog(self) -> Catalog:
        """Return the list of blocks, and all else that is about the folder as a whole."""
        return fold_catalog([*self.journal.read(None)[0], *self.list_pending()])

    def load_season(self, block: EntryId) -> StoredSeason:
        """Return the season of a block, or of the one that it has been merged into.

        No other block's entries are read. While nothing changes, the same object is returned.

        Raises:
            StorageError: If there is no such block.
        """
        pending = self.list_pending()
        latest = self._latest
        key = block, self.journal.version, [entry.id for entry in pending]
        if latest is not None and latest[0] == key:
            return latest[1]
        if (found := self.load_catalog().get_block(block)) is None:
            raise StorageError(f"There is no block {block} in {self.folder.path}.")
        parts = [self.journal.read(member) for member in (None, *found.members)]
        season = fold([*(entry for entries, _ in parts for entry in entries), *pending], block)
        corrupt = sum(count for _, count in parts)
        missing = self.journal.count_missing()
        is_cut = self.journal.was_cut(found.members) or bool(
            self.count_lost_pushes() or self.list_unmerged()
        )
        stored = StoredSeason.from_season(season, self.folder, corrupt, missing, is_cut)
        self._latest = key, stored
        return stored

    def count_lost_pushes(self) -> int:
        """Count the newest entries of this folder that it has synced, but no longer has."""
        devices = self.journal.list_devices()
        lost = 0
        for device, pushed in self._last_pushed.items():
            lost += max(pushed - (devices[device].last_seq if device in devices else 0), 0)
        return lost

    def list_unmerged(self) -> list[tuple[Path, VerifiedEntry]]:
        """Return the entries that only another version of the log has, each with that file."""
        if self._unmerged is None:  # The files are read only once.
            self._unmerged = list(journal.iter_log_copies(self.folder.path / LOG_NAME))
        self._unmerged = [
            (path, verified)
            for path, verified in self._unmerged
            if not self.journal.find(verified.entry.id)
        ]
        return self._unmerged

    @cached_property
    def _last_pushed(self) -> dict[EntryId, int]:
        return {device: find_last_pushed(self.folder.path, device) for device in self.own_devices}

    def iter_seasons(self) -> Iterator[StoredSeason]:
        """Yield the season of every block, in order of their names."""
        return (self.load_season(block.id) for block in self.load_catalog().blocks)

    def find_block_of(self, key: EntryId) -> EntryId | None:
        """Return the ID of the block that a visit, a capture or any other entry is part of."""
        pending = (entry for entry in self.list_pending() if entry.id == key)
        if (entry := next(pending, None) or self.journal.find(key)) is None:
            raise StorageError(f"There is no record {key} in {self.folder.path}.")
        return entry.block

    def load_capture(self, key: EntryId) -> Capture:
        """Return a capture of any block, even a withdrawn one, or raise StorageError."""
        season = self.load_season(self.find_block_of(key) or "")
        return season.captures.get(key) or season.withdrawn[key]

    def list_recent_blocks(self) -> list[Block]:
        """Return the blocks, the most recently created or visited first. Imports count too."""

        def get_time(block: Block) -> int:
            return max(map(self.journal.get_last_visit_time, block.members))

        return sorted(self.load_catalog().blocks, key=get_time, reverse=True)

    def choose_season(self, name: str | None, min_visits: int = 0) -> StoredSeason:
        """Return the named block's season, or else the newest, preferring one with enough visits.

        Raises:
            InputError: If there is no such block, or several have the name.
        """
        catalog = self.load_catalog()
        blocks = self.list_recent_blocks() if name is None else [catalog.find_block(name)]
        if not blocks or blocks[0] is None:
            names = ", ".join(f'"{block.label}"' for block in catalog.blocks) or "none"
            which = "" if name is None else f' "{name}"'
            raise InputError(f"There is no block{which} in the data folder.", f"Blocks: {names}.")
        for season in (self.load_season(block.id) for block in blocks if block):
            if sum(visit.scanned > 0 for visit in season.visits.values()) >= min_visits:
                return season
        return self.load_season(blocks[0].id)

    def close(self) -> None:
        """Close the database. This is idempotent."""
        self.journal.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Store(StoreReader):
    """A writable data folder, created by `open_store`."""

    def __init__(self, folder: DataFolder, space: DiskSpace, clock: Clock = now) -> None:
        """Open the folder, and bring its log and its database into agreement."""
        self.operator = ""
        """The name of the person who makes the new entries, or empty if that is unknown."""
        self.reconciled = Reconciled()
        """What had to be repaired on opening."""
        self.database_path = find_database(folder.path)
        self._log = folder.path / LOG_NAME
        self.space = space
        self._clock = clock
        # SQLite sleeps and retries when the database is locked. Threads of one store wait on this
        # lock instead, which wakes them immediately.
        self._write_lock = threading.RLock()
        self._pending: dict[int, list[VerifiedEntry]] = {}
        """The entries of the open transaction, under the ID of its thread."""
        with ExitStack() as opened:
            self.lock = FolderLock(folder.path)
            opened.callback(self.lock.close)
            self._with_reserve(lambda: mark_current_format(folder.path))
            # Even reading needs space, for SQLite's WAL index.
            self.database = self._with_reserve(self._connect)
            """The connection for writing, which may be used only within `transact`."""
            opened.callback(self.database.close)
            super().__init__(folder, connect_read_only(self.database_path), space)
            opened.callback(self.journal.close)
            self.transact(lambda: None)
            self.identity = self.transact(
                lambda: identify(folder.path, self.journal.list_devices())
            )
            self.own_devices = read_own_devices(folder.path)
            self.transact(self._add_device)
            self._close = opened.pop_all().close

    def _connect(self) -> Database:
        database = connect(self.database_path)
        try:
            with write_transaction(database):
                journal.create_schema(database)
        except BaseException:
            database.close()
            raise
        return database

    def _add_device(self) -> None:
        if self.identity.device not in self.journal.list_devices():
            change = self.identity.change
            added = events.DeviceAdded(gethostname(), __version__)
            self.append(added, why=change.value if change else "")

    def close(self) -> None:
        """Close the database and release the folder. This is idempotent."""
        with self._write_lock:
            self._close()

    def list_pending(self) -> list[Entry]:
        """Return what the calling thread's open transaction has appended so far."""
        return [verified.entry for verified in self._pending.get(threading.get_ident(), ())]

    def transact[**Params, Result](
        self, action: Callable[Params, Result], *args: Params.args, **kwargs: Params.kwargs
    ) -> Result:
        """Call `action`, store all that it appends or else nothing, and return its result.

        No other thread or process writes meanwhile. If the disk is full, the file that reserves
        emergency space is deleted and the action runs again.
        """
        if threading.get_ident() in self._pending:
            return action(*args, **kwargs)

        def run() -> Result:
            with self._write_lock, self._open_transaction():
                return action(*args, **kwargs)

        return self._with_reserve(run)

    @contextmanager
    def _open_transaction(self) -> Iterator[None]:
        check_present(self.folder.path)
        while True:
            with write_transaction(self.database):
                if not journal.is_reconciled(self.database, self._log):
                    # A crash left a line in the log, which readers must see before the action runs.
                    self.reconciled = journal.reconcile(self.database, self._log)
                    continue
                pending = self._pending[threading.get_ident()] = []
                try:
                    yield
                finally:
                    self._pending.clear()
                self._commit(pending)
                return

    def _commit(self, pending: list[VerifiedEntry]) -> None:
        log_bytes = journal.get_log_bytes(self._log)
        try:
            journal.store_entries(self.database, self._log, pending)
            self.database.execute("COMMIT")
        except Exception:
            # The caller hears that nothing was saved, so the lines must not count later.
            with suppress(OSError):
                os.truncate(self._log, log_bytes)
            raise

    def _with_reserve[Result](self, action: Callable[[], Result]) -> Result:
        """Run an action; if the disk is full, free the reserved emergency space and retry once."""
        try:
            return action()
        except StorageFullError:
            if not self.space.release():
                raise
            return action()

    def append(
        self, first: events.Event, *more: events.Event, why: str = "", at: Moment | None = None
    ) -> EntryId:
        """Durably write one command's events as an entry, and return its ID.

        Args:
            first: The event that says what the command was. The entry joins its block.
            *more: The command's other events.
            why: The reason, if one was given.
            at: The time, if it is not now.

        Raises:
            InputError: If a value is one that no other machine would accept.
        """
        return self.transact(self._append, (first, *more), why, at or self._clock())

    def _append(self, stated: tuple[events.Event, ...], why: str, at: Moment) -> EntryId:
        first = stated[0]
        pending = self.list_pending()
        device = self.identity.device
        is_about_block = first.parent is None or isinstance(first, events.BlockEvent)
        devices = self.journal.list_devices()
        seen = {key: device.last_seq for key, device in devices.items()}
        times = [device.logical_time for device in devices.values()]
        times += (entry.logical_time for entry in pending)
        header = Header(
            device=device,
            seq=seen.pop(device, 0) + sum(entry.device == device for entry in pending) + 1,
            logical_time=max(times, default=0) + 1,
            moment=at,
            seen=seen,
            block=first.parent if is_about_block else self.find_block_of(first.parent or ""),
            operator=self.operator,
            reason=escape_surrogates(why),
        )
        try:
            entry = decode_entry(content := encode_entry(header, stated))
        except ValueError as error:
            raise InputError(f"This cannot be stored: {error}.", "Check the value.") from error
        signed = SignedEntry.sign(content, self.identity.key)
        self._pending[threading.get_ident()].append(VerifiedEntry(signed, entry))
        return entry.id

    def ingest(self, entries: Iterable[VerifiedEntry], log: str = "") -> int:
        """Store the entries that are new, and return their number.

        `log` is the path of the sync log that they complete, which then need not be read again.
        """
        distinct = {verified.entry.id: verified for verified in entries}

        def add() -> int:
            new = [verified for key, verified in distinct.items() if self.journal.find(key) is None]
            self._pending[threading.get_ident()] += new
            if any(verified.entry.device in self.own_devices for verified in new):
                journal.forget_cut(self.database)
            if log:
                self.database.execute("INSERT OR IGNORE INTO ingested_logs VALUES (?)", [log])
            return len(new)

        return self.transact(add)

    def reconcile(self) -> Reconciled:
        """Compare every line of the log with the database, and complete both."""
        return self.transact(journal.reconcile, self.database, self._log)

    def save(
        self,
        raw: RawPair | SideBySideFrame,
        visit: EntryId,
        *,
        tag_expected: int | None = None,
        view: int = 1,
        retake_of: EntryId | None = None,
        pass_id: int | None = None,
        is_followed: bool = False,
        tree: str | None = None,
        requested_at: int | None = None,
        calibration: events.StoredFile | None = None,
        shutter: Moment | None = None,
    ) -> SavedCapture:
        """Durably save a raw pair. `shutter` is its time, and `Captured` describes the rest."""
        check_data_kind(self.folder, raw.simulated)
        check_present(self.folder.path)
        self.space.check()
        left, right = save_images(self.objects, raw)
        taken = events.Captured(
            visit, left, right, get_exposure(raw), tag_expected, view, retake_of
        )
        taken = replace(taken, tree=tree, requested_at=requested_at)
        taken = replace(taken, pass_id=pass_id, is_followed=is_followed)
        return self.add_capture(replace(taken, calibration=calibration), shutter)

    def add_capture(self, taken: events.Captured, shutter: Moment | None = None) -> SavedCapture:
        """Record a capture whose files are already saved, and return their paths."""
        check_data_kind(self.folder, taken.exposure.simulated)
        key = self.append(taken, at=shutter)
        season = self.load_season(self.find_block_of(key) or "")
        return season.locate_files(season.captures[key])

    def save_calibration(self, content: bytes) -> events.StoredFile:
        """Durably save a calibration, for captures to refer to."""
        return save_file(self.objects, content, CALIBRATION_SUFFIX)

    def save_result(
        self,
        capture: EntryId,
        encoded: EncodedResult,
        duration_ms: float,
        is_comparison: bool = False,
        correction: str | None = None,
    ) -> events.Analyzed:
        """Durably save a capture's new result, and return its event, which describes the rest.

        The result of a phone's pass is recorded for all of its views at once.
        """
        captures = [self.load_capture(capture)]
        if encoded.whole_pass is not None:
            season = self.load_season(self.find_block_of(capture) or "")
            captures = season.list_analyzed_with(captures[0])
        if len(captures) != len(encoded.view_results):
            raise StorageError("A loop changed while it was analyzed.", "Run the command again.")
        file = self._with_reserve(lambda: save_file(self.objects, encoded.content, RESULT_SUFFIX))
        stated = []
        for index, result in enumerate(encoded.view_results):
            before = captures[index].result
            is_repair = before and not (is_comparison or self.objects.is_intact(before.file.name))
            analyzed = events.Analyzed(
                captures[index].id,
                file,
                status=result.verdict.status,
                reasons=tuple(reason.code.value for reason in result.verdict.reasons),
                tag_read=None if result.tag is None else result.tag.id,
                models=result.models,
                method=result.settings.method,
                stereo=result.settings.stereo,
                software_version=result.software_version,
                duration_ms=round(duration_ms, 1),
                is_comparison=is_comparison,
                replaces=before.file.name if before and is_repair else None,
                correction=correction,
                pass_view=index if encoded.whole_pass else None,
            )
            stated.append(analyzed)
        self.append(*stated)
        return next(result for result in stated if result.capture == capture)

    def preview(self, block: EntryId, *stated: events.Event) -> StoredSeason:
        """Return a block's season as it would be after a command's events, and store nothing."""

        def append_and_forget() -> StoredSeason:
            self.append(*stated)
            season = self.load_season(block)
            self._pending[threading.get_ident()].pop()
            return season

        return self.transact(append_and_forget)

    def save_lists(
        self,
        season: StoredSeason,
        tag_ids: Iterable[int] | None = None,
        is_canceled: Callable[[], bool] = bool,
    ) -> None:
        """Store the lists that the tracker proposes for a season's clusters, or for some of them.

        The season may be outdated by now, because a list counts only while its basis is current.
        """
        if tag_ids is None:
            tag_ids = season.clusters
        for tag_id in tag_ids:
            if is_canceled():
                return
            lists = season.load_lists(tag_id)
            if lists.unsaved and not lists.unreadable:
                self.append(*lists.unsaved)

    def ensure_block(self, block: events.BlockCreated) -> EntryId:
        """Return the ID of the block that has this name, creating it if necessary."""

        def find_or_append() -> EntryId:
            found = self.load_catalog().find_block(block.name)
            return (
                found.id if found else self.append(replace(block, name=normalize_name(block.name)))
            )

        return self.transact(find_or_append)

    def ensure_visit(self, block: EntryId, day: date) -> EntryId:
        """Return the ID of the block's visit on this day, creating it if necessary."""

        def find_or_append() -> EntryId:
            found = self.load_season(block).visits.get(day)
            return found.ids[0] if found else self.append(events.VisitStarted(block, day))

        return self.transact(find_or_append)


def open_store(
    path: Path, kind: DataKind | None = None, clock: Clock = now, space: DiskSpace | None = None
) -> Store:
    """Open a data folder for writing. A lost database is rebuilt from the log, and the reverse.

    With `kind`, a missing folder is created. Without it, the folder must exist and may be of any
    kind.

    Raises:
        MissingRowsError: If it has images but no journal. Nothing is written.
        StorageError: If it is not a data folder of this version, or cannot be written.
    """
    check_marker(path)
    folder = open_existing_folder(path) if kind is None else open_data_folder(path, kind)
    check_journal_exists(folder)
    store = Store(folder, space or DiskSpace(path), clock)
    store.space.ensure_reserve()
    return store


def open_read_only(path: Path) -> StoreReader:
    """Open a data folder without changing it, raising StorageError if this version cannot read it.

    If the database is missing or behind the log, the log is read into memory instead.
    """
    check_journal_exists(folder := open_existing_folder(path))
    file = find_database(path)
    log = path / LOG_NAME
    database = None
    with ExitStack() as opened:
        # On a full or read-only disk, SQLite cannot open a file that still has a write-ahead log.
        with suppress(StorageFullError if os.access(path, os.W_OK) else StorageError):
            database = (
                opened.enter_context(connect_read_only(file, READER_TIMEOUT_S))
                if file.exists()
                else None
            )
        if database and journal.has_schema(database):
            for wait_s in COMMIT_WAITS_S:
                if database and journal.is_reconciled(database, log):
                    opened.pop_all()
                    return StoreReader(folder, database, DiskSpace(path))
                sleep(wait_s)
        with write_transaction(copy := connect_in_memory()):
            journal.create_schema(copy)
            journal.copy_entries(database, copy)
            journal.reconcile(copy, log, may_write_log=False)
    return StoreReader(folder, copy, DiskSpace(path))


def check_journal_exists(folder: DataFolder) -> None:
    """Raise MissingRowsError if a folder has images, but neither a log nor a database."""
    file = find_database(folder.path)
    if file.is_dir():
        raise StorageError(
            f"{file} is a folder, but it should be the database file.",
            "Move this folder elsewhere.",
        )
    has_journal = journal.get_log_bytes(folder.path / LOG_NAME) or journal.get_log_bytes(file)
    if not has_journal and any(folder.objects.iter_paths()):
        raise MissingRowsError(
            f"{folder.path} contains photos, but neither {LOG_NAME} nor {file.name}.",
            "If you copied the folder, copy these files too. If they are lost, run `fieldcam"
            " recover`, and then pull from a backup. Nothing is written until then.",
        )
