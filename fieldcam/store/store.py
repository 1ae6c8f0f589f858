"""A data folder and its database, opened for writing.

Images are made durable first and then referenced in one transaction, so no crash can lose a capture
once `save` returns. Threads may share a store. Each gets its own connection, so reads for the
screen never wait for writes.
"""

import threading
from collections.abc import Callable, Sequence
from dataclasses import replace
from datetime import date
from pathlib import Path
from typing import ParamSpec, Self, TypeVar
from weakref import WeakSet, finalize

from sqlite_utils import Database

from fieldcam._util.text import normalize_name
from fieldcam.errors import StorageError, StorageFullError
from fieldcam.store.captures import (
    build_sidecar,
    check_data_kind,
    dump_sidecar,
    get_camera_metadata,
    save_images,
)
from fieldcam.store.connection import connect, fetch_rows, write_transaction
from fieldcam.store.folder import (
    CALIBRATION_SUFFIX,
    SIDECAR_SUFFIX,
    DataFolder,
    DiskSpace,
    FolderLock,
    Objects,
    check_marker,
    find_database,
    locate_capture,
    open_data_folder,
    open_existing_folder,
)
from fieldcam.store.journal import Clock, Identity, append, identify
from fieldcam.store.queries.blocks import find_block
from fieldcam.store.queries.captures import has_calibration
from fieldcam.store.recovery.integrity import check_rows
from fieldcam.store.rows.annotations import Undo
from fieldcam.store.rows.base import (
    Draft,
    Moment,
    Row,
    new_id,
    now,
    select_block_members,
    to_columns,
)
from fieldcam.store.rows.orchard import Block, Operator, Tree
from fieldcam.store.rows.walk import (
    Capture,
    CapturePosition,
    Event,
    EventKind,
    ObjectFile,
    ObjectRole,
    Visit,
)
from fieldcam.store.schema import migrate
from fieldcam.types import DataKind, EntryId, Position, RawPair, SavedCapture, SideBySideFrame

_Params = ParamSpec("_Params")
_Result = TypeVar("_Result")


class Store:
    """A writable data folder, created by `open_store`."""

    def __init__(
        self,
        folder: DataFolder,
        lock: FolderLock,
        space: DiskSpace,
        clock: Clock = now,
        destination: Path | None = None,
    ) -> None:
        """Open the database. `destination` has the keys and photos, if it will be moved there."""
        self.folder = folder
        self.lock = lock
        self.space = space
        self.objects = Objects(destination or folder.path)
        self.database_path = find_database(folder.path)
        self.operator: EntryId | None = None
        """The author of new rows, or None if unknown."""
        self._clock = clock
        self._local = threading.local()
        # SQLite sleeps and retries when the database is locked. Threads of one store wait on this
        # lock instead, which wakes them immediately.
        self._write_lock = threading.RLock()
        self._open: WeakSet[Database] = WeakSet()
        try:
            migrate(self.database, self.database_path)
        except StorageFullError:
            # Even reading needs space, for the WAL index.
            if not space.release():
                raise
            migrate(self.database, self.database_path)
        self.identity: Identity = self._with_reserve(
            lambda: identify(self.database, destination or folder.path, clock)
        )

    @property
    def database(self) -> Database:
        """The calling thread's connection."""
        found: Database | None = getattr(self._local, "database", None)
        if found is None:
            found = self._local.database = connect(self.database_path)
            self._open.add(found)
            # SQLite keeps all of a database's files open while any connection is open, so close the
            # connection as soon as its thread ends.
            finalize(found, found.conn.close)
        return found

    def append(self, *entries: Row | Draft, why: str | None = None) -> tuple[EntryId, ...]:
        """Durably write rows in one transaction and return their IDs.

        `why` is an optional reason stored with the rows. If the disk is full, the file that
        reserves emergency space is deleted and the write is retried.
        """
        return self.transact(
            lambda: append(
                self.database,
                self.identity.key,
                *entries,
                who=self.operator,
                why=why,
                clock=self._clock,
            )
        )

    def transact(
        self, action: Callable[_Params, _Result], *args: _Params.args, **kwargs: _Params.kwargs
    ) -> _Result:
        """Call `action` with the given arguments in one transaction and return its result.

        This needs only one disk sync. If the disk is full, the file that reserves emergency space
        is deleted and the action runs again.
        """

        def run() -> _Result:
            with self._write_lock, write_transaction(self.database):
                return action(*args, **kwargs)

        return self._with_reserve(run)

    def undo(self, entry: EntryId, why: str | None = None) -> EntryId:
        """Revoke a row, such as a decision, mark or note, and return the undo row's ID.

        `why` is an optional reason stored with the undo.
        """
        return self.append(Undo(entry), why=why)[0]

    def save(
        self,
        raw: RawPair | SideBySideFrame,
        *,
        visit: EntryId | None = None,
        tag_expected: int | None = None,
        view: int = 1,
        retake_of: EntryId | None = None,
        shutter: Moment | None = None,
        tree: EntryId | None = None,
        calibration: str | None = None,
        position: Position | None = None,
        followed_by: Callable[[], Sequence[Row]] = tuple,
    ) -> SavedCapture:
        """Durably save a raw pair with the time, tree and position of the shutter press.

        `calibration` is a name from `save_calibration` if the pair has its own calibration.
        `followed_by` is called under the write lock and returns rows to append after the capture.
        """
        metadata = get_camera_metadata(raw)
        check_data_kind(self.folder, metadata["simulated"])
        self.space.check()
        left, right = save_images(self.objects, raw)
        capture = Capture(
            visit=visit,
            tag_expected=tag_expected,
            view=view,
            retake_of=retake_of,
            left_file=left.name,
            right_file=right.name,
            left_bytes=left.stat().st_size,
            right_bytes=right.stat().st_size,
            calibration=calibration,
            **metadata,
        )
        return self.add_capture(capture, shutter, tree, position, followed_by)

    def save_calibration(self, content: bytes) -> str:
        """Durably save a calibration with its row, and return the object name."""
        name = self.objects.save(content, CALIBRATION_SUFFIX).name
        self.transact(
            self._register_calibration, ObjectFile(name, len(content), ObjectRole.CALIBRATION)
        )
        return name

    def add_capture(
        self,
        capture: Capture,
        shutter: Moment | None = None,
        tree: EntryId | None = None,
        position: Position | None = None,
        followed_by: Callable[[], Sequence[Row]] = tuple,
    ) -> SavedCapture:
        """Register a capture whose images are already saved, and return its file paths.

        A sidecar file, from which the row can be recovered, is written before the database row. See
        `save` for the other arguments.
        """
        check_data_kind(self.folder, capture.simulated)
        draft = Draft(capture, new_id())
        sidecar = replace(
            build_sidecar(self.database, draft.id, capture, shutter), position=position
        )
        self._with_reserve(lambda: self.objects.save(dump_sidecar(sidecar), SIDECAR_SUFFIX))
        event = Event(EventKind.SHUTTER, capture.visit, draft.id, capture.tag_expected, tree)
        shots = () if shutter is None else (Draft(event, new_id(), shutter),)
        where = () if position is None else (CapturePosition.from_position(draft.id, position),)
        self.transact(lambda: self.append(draft, *shots, *where, *followed_by()))
        return locate_capture(self.database_path, {"id": draft.id, **to_columns(capture)})

    def sign_in(self, name: str) -> EntryId:
        """Attribute subsequent rows to this operator."""
        name = normalize_name(name)
        self.operator = self._get_or_create(Operator(name), "normalize_name(name) = ?", name)
        return self.operator

    def ensure_block(self, block: Block) -> EntryId:
        """Return the ID of the block that `find_block` matches, creating it if necessary."""
        block = replace(block, name=normalize_name(block.name))
        if not block.name:
            raise StorageError("A block needs a name.")

        def look_up_or_append() -> EntryId:
            known = find_block(self.database, block.name)
            return self.append(block)[0] if known is None else known.id

        return self.transact(look_up_or_append)

    def ensure_tree(self, block: EntryId, label: str) -> EntryId:
        """Return the ID of the tree with this label, creating it if necessary."""
        label, where = (
            normalize_name(label),
            f"block IN {select_block_members('?')} AND normalize_name(label) = ?",
        )
        return self._get_or_create(Tree(block, label), where, block, label)

    def ensure_visit(self, block: EntryId, day: date) -> EntryId:
        """Return the ID of the block's visit on this day, creating it if necessary."""
        where = "id IN (SELECT id FROM current_visit WHERE block = ? AND day = ?)"
        return self._get_or_create(Visit(block, day), where, block, day.isoformat())

    def close(self) -> None:
        """Close all connections. This is idempotent."""
        for database in tuple(self._open):
            database.close()
        self._local = threading.local()
        self.lock.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _get_or_create(self, row: Row, where: str, *parameters: str) -> EntryId:
        """Look up or insert a row under one lock, so that two processes create it only once."""
        sql = (
            f"SELECT id FROM {row.table} JOIN active_entry USING (id)"
            f" WHERE {where} ORDER BY logical_time, id LIMIT 1"
        )

        def look_up_or_append() -> EntryId:
            found = fetch_rows(self.database, sql, *parameters)
            return found[0]["id"] if found else self.append(row)[0]

        return self.transact(look_up_or_append)

    def _register_calibration(self, row: ObjectFile) -> None:
        """Append a calibration's row unless another thread already did."""
        if not has_calibration(self.database, row.file):
            self.append(row)

    def _with_reserve(self, action: Callable[[], _Result]) -> _Result:
        """Run an action; if the disk is full, free the reserved emergency space and retry once.

        There is no retry inside an open transaction.
        """
        inside = self.database.conn.in_transaction
        try:
            return action()
        except StorageFullError:
            # An enclosing transaction cannot be resumed.
            if inside or not self.space.release():
                raise
            return action()


def open_store(
    path: Path, kind: DataKind | None = None, clock: Clock = now, space: DiskSpace | None = None
) -> Store:
    """Open a data folder for writing.

    With `kind`, a missing folder is created. Without it, the folder must exist and may be of any
    kind.

    Raises:
        MissingRowsError: If the database does not match the images. Nothing is written.
    """
    check_marker(path)
    check_rows(path)
    return open_unchecked(path, kind, clock, space)


def open_unchecked(
    path: Path, kind: DataKind | None = None, clock: Clock = now, space: DiskSpace | None = None
) -> Store:
    """Open a data folder like `open_store`, without checking for images that have no row."""
    folder = open_existing_folder(path) if kind is None else open_data_folder(path, kind)
    lock = FolderLock(path)
    space = space or DiskSpace(path)
    try:
        store = Store(folder, lock, space, clock)
    except BaseException:
        lock.close()
        raise
    space.ensure_reserve()
    return store
