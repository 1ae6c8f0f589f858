"""The copying of a data folder of format 1 into a new one. The old folder is only read."""

import json
import shutil
import sqlite3
from collections.abc import Iterable
from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory

from sqlite_utils import Database

from fieldcam._util.atomic import translate_disk_errors, write_durably
from fieldcam.errors import InputError, StorageError
from fieldcam.storage.journal.events import StoredFile
from fieldcam.storage.journal.old_formats import format1
from fieldcam.storage.store.captures import save_file
from fieldcam.storage.store.connection import get_wal_path
from fieldcam.storage.store.folder import DATABASE_NAME, MARKER_NAME, Objects
from fieldcam.storage.store.store import open_store
from fieldcam.storage.store.tables import update_tables
from fieldcam.types import DataKind

_CAMERA_FILES = "calibrations/*/*", "camera.toml"


def carry_folder(old: Path, new: Path) -> format1.Conversion:
    """Copy a folder of format 1 into a new one, and return what was carried and what was not.

    All entries are written in one transaction, so an interrupted copy can simply be repeated.

    Raises:
        InputError: If `old` is not of format 1, or `new` is inside it or already has blocks.
        StorageError: If either cannot be read or written.
    """
    if new.resolve().is_relative_to(old.resolve()):
        raise InputError("The old folder must stay untouched.", "Choose a new one beside it.")
    kind, database = _read_marker(old)
    rows = _read_views(database)
    with open_store(new, kind) as store:
        if store.load_catalog().blocks:
            raise InputError(f"{new} already has blocks.", "Choose a folder that does not exist.")
        columns = "left_file", "right_file", "calibration"
        names = {row[column] for row in rows["current_capture"] for column in columns}
        files = _copy_files(Objects(old), store.objects, filter(None, names))
        for path in (path for pattern in _CAMERA_FILES for path in old.glob(pattern)):
            with translate_disk_errors(path):
                write_durably(new / path.relative_to(old), path.read_bytes())

        def convert() -> format1.Conversion:
            conversion = format1.Conversion(rows, store.append, files)
            conversion.run()
            return conversion

        conversion = store.transact(convert)
        update_tables(store)
    conversion.lost["custom networks"] = len(list(old.glob("models/*.onnx")))
    return conversion


def _read_marker(old: Path) -> tuple[DataKind, Path]:
    """Return an old folder's kind of data and its database."""
    try:
        marker = json.loads((old / MARKER_NAME).read_bytes())
        is_format_1 = marker["schema"] == 1
        found = DataKind(marker["kind"]), old / marker.get("database", DATABASE_NAME)
    except (OSError, ValueError, KeyError, TypeError, RecursionError) as error:
        raise InputError(
            f"{old} is not a data folder, because it has no valid {MARKER_NAME}.",
            "Restore a backup or an inbox of fieldcam 0.4.0 with that version first.",
        ) from error
    if not is_format_1:
        raise InputError(f"{old} is not of fieldcam 0.4.0.", "Later folders need no upgrade.")
    return found


def _read_views(database: Path) -> dict[str, list[format1.Row]]:
    """Read the views from a copy of a database, because opening it can change its files."""
    with TemporaryDirectory() as folder:
        with translate_disk_errors(database):
            copy = shutil.copy(database, folder)
            if get_wal_path(database).exists():
                shutil.copy(get_wal_path(database), folder)
        try:
            with closing(Database(copy)) as opened:
                rows = {view: list(opened.query(f"SELECT * FROM {view}")) for view in format1.VIEWS}
        except sqlite3.Error as error:
            raise StorageError(
                f"Cannot read {database}: {error}.", "Run `fieldcam recover` of 0.4.0 on it first."
            ) from error
    return {view: sorted(rows[view], key=lambda row: row.get("logical_time", 0)) for view in rows}


def _copy_files(old: Objects, new: Objects, names: Iterable[str]) -> dict[str, StoredFile]:
    files = {}
    for name in filter(old.is_intact, names):
        with translate_disk_errors(old.path(name)):
            content = old.path(name).read_bytes()
        files[name] = save_file(new, content, Path(name).suffix)
    return files
