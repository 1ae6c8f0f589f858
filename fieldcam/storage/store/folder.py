"""The data folder: its location, marker file, lock, free space and stored files.

The location is `--data DIR`, else FIELDCAM_DATA, else the user's data folder. A marker file records
whether a folder holds simulated or real captures, so that they never mix.

Images, calibrations and analysis results are content-addressed files under `objects/`.
"""

import errno
import json
import os
import re
import shutil
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from hashlib import file_digest, sha256
from pathlib import Path

from fieldcam._util import system
from fieldcam._util.atomic import (
    make_folder,
    to_storage_error,
    translate_disk_errors,
    write_durably,
)
from fieldcam._util.paths import UserFolder, expand_user, find_existing_ancestor, get_user_folder
from fieldcam.errors import InputError, StorageError, StorageFullError
from fieldcam.storage.journal.entries import FORMAT
from fieldcam.storage.store.connection import make_version_error
from fieldcam.types import DataKind

CALIBRATION_SUFFIX = ".yml"
RESULT_SUFFIX = ".json"
"""Files with neither suffix are images."""

DATA_VARIABLE = "FIELDCAM_DATA"
MARKER_NAME = "fieldcam-data.json"
DATABASE_NAME = "fieldcam.db"
"""The default name. The marker can specify another."""
LOG_NAME = "journal.jsonl"
FIRST_JOURNAL_FORMAT = 2
SYNC_STATE_FOLDER = "sync"
LOCK_NAME = "in-use.lock"
NEEDED_BYTES = 64 << 20
"""The free space required to start a capture, enough for about ten with results."""
RESERVE_BYTES = 8 << 20
RESERVE_NAME = "reserve.bin"
_CLOUD_FOLDER = re.compile(
    r"(?i)(OneDrive|Dropbox|Google ?Drive|iCloud ?Drive|Nextcloud|ownCloud|pCloud ?Drive)"
    r"( ?[-(].*)?"
    r"|My Drive|Shared drives|Mobile Documents|CloudStorage|Box Sync|MEGAsync|Proton Drive|Seafile"
)


@dataclass(frozen=True, slots=True)
class Objects:
    """The content-addressed files of a data folder."""

    folder: Path
    """The data folder."""
    has_marker: bool = False
    """Whether the folder was opened by its marker file, so that it is gone if that is."""

    def save(self, content: bytes, suffix: str) -> Path:
        """Durably save content and return its path, rewriting an existing corrupted file."""
        if self.has_marker:
            check_present(self.folder)
        path = self.path(self.compute_name(content, suffix))
        if self.is_intact(path.name):
            # The earlier writer may have crashed before syncing the name.
            with translate_disk_errors(path):
                system.flush_entry(path)
                system.flush_folder(path.parent)
        else:
            write_durably(path, content)
        return path

    def compute_name(self, content: bytes, suffix: str) -> str:
        """Return the file name for this content."""
        return sha256(content).hexdigest() + suffix

    def path(self, name: str) -> Path:
        """Return the path for a file name."""
        return self.folder.joinpath("objects", name[:2], name)

    def iter_paths(self) -> Iterator[Path]:
        """Iterate over all objects, skipping temporary and unrelated files."""
        return map(self.path, self.iter_names())

    def iter_names(self) -> Iterator[str]:
        """Iterate over the names of `iter_paths`, which is several times faster."""
        for folder in self.folder.glob("objects/*"):
            with suppress(NotADirectoryError, PermissionError), os.scandir(folder) as files:
                yield from (f.name for f in files if f.name[:2] == folder.name and f.is_file())

    def is_intact(self, name: str) -> bool:
        """Return whether the file exists and matches its hash."""
        try:
            with self.path(name).open("rb") as stream:
                return file_digest(stream, "sha256").hexdigest() == name.partition(".")[0]
        except OSError:
            return False

    def is_corrupt(self, name: str) -> bool:
        """Return whether the file exists but does not match its hash."""
        return self.path(name).exists() and not self.is_intact(name)


@dataclass(frozen=True, slots=True)
class DataFolder:
    """A folder that fieldcam may write to."""

    path: Path
    kind: DataKind

    @property
    def objects(self) -> Objects:
        """Its content-addressed files."""
        return Objects(self.path, has_marker=True)


def find_database(path: Path) -> Path:
    """Return a data folder's database path, using any custom name in its marker file."""
    found = _read_marker(path / MARKER_NAME) or {}
    name = found.get("database", DATABASE_NAME)
    if not isinstance(name, str) or Path(name).name != name:
        raise StorageError(f"{path / MARKER_NAME} has an invalid database name.", _RECREATE_HINT)
    return path / name


def resolve_data_path(option: Path | None, kind: DataKind = DataKind.FIELD) -> Path:
    """Return the data folder's path as `find_data_path` does, without creating it.

    Raises:
        StorageError: If no path can be determined or the path is a file.
    """
    path = find_data_path(option, kind)
    if path is None:
        raise StorageError(
            "There is no home folder in which to store the data.",
            f"Specify a folder with --data or {DATA_VARIABLE}.",
        )
    return _require_folder(path)


def find_data_path(option: Path | None, kind: DataKind = DataKind.FIELD) -> Path | None:
    """Return the data folder's path from `--data`, the environment or the user's default.

    `option` is the value of `--data`. Without it, `kind` selects the field or the demo folder.
    Returns None if the user has no home folder.
    """
    if option is not None:
        return _resolve_folder(option)
    if variable := os.environ.get(DATA_VARIABLE):
        named = _resolve_folder(Path(variable))
        return named if kind is DataKind.FIELD else _require_folder(get_demo_path(named))
    name = "fieldcam" if kind is DataKind.FIELD else "fieldcam-demo"
    user = get_user_folder(UserFolder.DATA)
    return None if user is None else user / name


def get_demo_path(path: Path) -> Path:
    """Return the path of the demo folder that belongs to a data folder."""
    return path.parent / f"{path.name}-demo"


def open_data_folder(path: Path, kind: DataKind, database: str = DATABASE_NAME) -> DataFolder:
    """Open a data folder, creating it if necessary, and check that it holds this `kind`.

    `database` is the database file name, which applies only to a new folder.
    """
    found = read_data_kind(path)
    if found is None:
        check_not_in_cloud(path)
        if system.is_on_absent_drive(path):
            raise StorageError(
                f"{path} is on a drive that is not mounted.",
                "Plug in or mount the drive, or choose another folder with --data.",
            )
        check_ownership(path)
        _make_private(path)
        named = {} if database == DATABASE_NAME else {"database": database}
        content = json.dumps({"schema": FORMAT, "kind": kind, **named}).encode() + b"\n"
        write_durably(path / MARKER_NAME, content)
    elif found is not kind:
        raise StorageError(
            f"{path} holds {found} photos and cannot store {kind} ones.",
            "Choose another folder with --data.",
        )
    return DataFolder(path, kind)


def mark_current_format(path: Path) -> None:
    """Mark a data folder as this version's before writing to it, so that earlier ones refuse it.

    That is the whole upgrade. Nothing else is rewritten, so an interruption loses nothing.
    """
    marker = _read_marker(path / MARKER_NAME)
    if marker is not None and marker["schema"] != FORMAT:
        write_durably(path / MARKER_NAME, json.dumps(marker | {"schema": FORMAT}).encode() + b"\n")


def check_present(path: Path) -> None:
    """Raise StorageError if an open data folder is gone, so that none is written in its place."""
    with translate_disk_errors(path):
        (path / MARKER_NAME).stat()


def check_not_in_cloud(path: Path) -> None:
    """Raise StorageError if a path is inside the folder of a known cloud storage service.

    Such services copy a database and its log at different times, which corrupts the copies.
    """
    if service := next(filter(_CLOUD_FOLDER.fullmatch, path.resolve().parts), None):
        raise StorageError(
            f"{path} is inside {service}, whose syncing can corrupt a database.",
            "Keep the data folder elsewhere. It is safe to sync to a cloud folder, with"
            " `fieldcam sync FOLDER`.",
        )


def _make_private(path: Path) -> None:
    """Create a folder for this user only. An existing folder keeps its permissions."""
    with translate_disk_errors(path / MARKER_NAME):
        make_folder(path.parent)
        path.mkdir(mode=0o700, exist_ok=True)
        system.flush_folder(path.parent)


def open_existing_folder(path: Path) -> DataFolder:
    """Open an existing data folder of any kind."""
    check_marker(path)
    found = read_data_kind(path)
    if found is None:
        demo = get_demo_path(path)
        other = (
            f"The demo data is in {demo}. Select it"
            if any(demo.glob(MARKER_NAME))
            else "Choose another folder"
        )
        raise StorageError(f"There is no data folder at {path}.", f"{other} with --data.")
    check_readable(path, _list_object_folders(path))
    return DataFolder(path, found)


def _list_object_folders(folder: Path) -> list[Path]:
    """Return a data folder's `objects` folder and its subfolders, as far as they exist."""
    return [*folder.glob("objects"), *folder.glob("objects/??")]


def check_readable(folder: Path, parts: Iterable[Path]) -> None:
    """Raise StorageError if this user may not read some parts of a data folder.

    Their photos and results would otherwise pass for missing or corrupted.
    """
    for part in parts:
        if not system.is_readable(part):
            raise StorageError(f"You may not read {part}.", _CHOWN_HINT.format(folder))


def is_remote(path: Path) -> bool:
    """Return whether a folder is a backup or an inbox, which have logs instead of a database."""
    return (
        any(path.glob("journal/*/*.jsonl"))
        and read_data_kind(path) is None
        and not any(path.glob("*.db"))
    )


def check_not_remote(path: Path) -> None:
    """Raise StorageError for a backup or an inbox, which using it as a data folder would ruin."""
    if any(path.glob("log/*/*.jsonl")) and not is_remote(path):
        raise make_version_error(path, is_newer=False)
    if is_remote(path):
        raise StorageError(
            f"{path} is a backup or a sync folder, not a data folder.",
            f"To restore it, run `fieldcam --data NEW_FOLDER sync {path} --pull`.",
        )


def check_marker(path: Path) -> None:
    """Raise StorageError if a folder has images but no marker file."""
    check_not_remote(path)
    if not (path / "objects").is_dir() or read_data_kind(path) is not None:
        return
    database = " and a database" if any(path.glob("*.db")) else ""
    raise StorageError(
        f"{path} contains photos{database} but no {MARKER_NAME}, which records whether they"
        " are real or simulated.",
        "If you copied the folder, copy this file too. If it is lost, run `fieldcam"
        " recover` to recreate it.",
    )


def read_data_kind(path: Path) -> DataKind | None:
    """Return whether a data folder holds field or simulated data, or None without a marker."""
    content = _read_marker(path / MARKER_NAME)
    return None if content is None else DataKind(str(content["kind"]))


def _resolve_folder(named: Path) -> Path:
    """Return the absolute path of a data folder given as the folder or its database file."""
    try:
        path = Path(os.path.realpath(expand_user(named)))  # `resolve` varies with the version.
        # A database path refers to its folder.
        if path.is_file() and (path.parent / MARKER_NAME).is_file():
            return path.parent if find_database(path.parent) == path else _require_folder(path)
        return _require_folder(path)
    except OSError as error:
        if error.errno == errno.ELOOP:
            raise InputError(f"{named} is a symbolic link loop.") from error
        raise InputError(f"Cannot use {named}: {error.strerror}.") from error


def _require_folder(path: Path) -> Path:
    """Return the path, or raise StorageError if it or an ancestor is a file."""
    with suppress(PermissionError):  # Later reads and writes report this.
        existing = find_existing_ancestor(path)
        if not existing.is_dir():
            raise StorageError(
                f"{existing} is a file, not a folder.", "Specify a folder with --data."
            )
    return path


_RECREATE_HINT = "Delete it, then run `fieldcam recover` to recreate it."
_CHOWN_HINT = 'If it belongs to another user, run: sudo chown -R $USER: "{}"'


def _read_marker(marker: Path) -> dict[str, object] | None:
    """Parse the JSON marker file that identifies a data folder, or return None if absent."""
    try:
        content = json.loads(marker.read_bytes())
    except FileNotFoundError:
        return None
    except OSError as error:
        hint = _CHOWN_HINT.format(marker.parent) if isinstance(error, PermissionError) else ""
        raise StorageError(f"Cannot read {marker}: {error.strerror}.", hint) from error
    except (ValueError, RecursionError) as error:
        raise StorageError(f"Cannot read {marker}: {error}.", _RECREATE_HINT) from error
    if not isinstance(content, dict) or content.get("kind") not in tuple(DataKind):
        raise StorageError(f"{marker} does not specify a valid kind of data.", _RECREATE_HINT)
    if not isinstance(version := content.get("schema"), int):
        raise StorageError(f"{marker} does not specify a format.", _RECREATE_HINT)
    if not FIRST_JOURNAL_FORMAT <= version <= FORMAT:
        raise make_version_error(marker.parent, is_newer=version > FORMAT)
    return content


def check_ownership(folder: Path) -> None:
    """Raise StorageError unless this user can write to all of a data folder, and so can its owner.

    Root is refused in another user's folder, whose owner could not add to what root creates there.
    """
    if not folder.is_dir():
        return
    if system.is_root_in_user_folder(folder):
        raise StorageError(
            f"{folder} belongs to another user, who could not write to what root stores there.",
            "Run fieldcam as that user, without sudo. For camera access, see `fieldcam doctor`.",
        )
    for part in (*_list_object_folders(folder), *folder.glob(LOG_NAME)):
        if not system.is_writable(part):
            raise StorageError(
                f"You may not write to {part}, so photos could not be saved.",
                _CHOWN_HINT.format(folder),
            )


class FolderLock:
    """A shared lock on a data folder, which can be made exclusive for cleanup.

    The kernel releases it when the process dies.
    """

    def __init__(self, folder: Path) -> None:
        path = folder / LOCK_NAME
        if system.is_writable(folder):  # Otherwise the error below has the better remedy.
            check_ownership(folder)
        try:
            self._descriptor = system.open_descriptor(path, os.O_RDWR | os.O_CREAT)
        except OSError as error:
            if error.errno in (errno.EROFS, errno.EACCES, errno.EPERM):
                raise StorageError(
                    f"Cannot write {path}: {error.strerror}.",
                    "Check who owns the data folder, and make sure that its disk is not"
                    " read-only. `fieldcam forecast`, `evaluate` and `export`"
                    " work without write access.",
                ) from error
            raise to_storage_error(path, error) from error
        # An exclusive lock is held for seconds at most.
        system.lock_file(self._descriptor, exclusive=False)

    @contextmanager
    def try_exclusive(self) -> Iterator[bool]:
        """Try to hold the lock exclusively without waiting, and yield whether that succeeded.

        On exit the lock is held in shared mode.
        """
        try:
            yield system.lock_file(self._descriptor, exclusive=True)
        finally:
            system.lock_file(self._descriptor, exclusive=False)

    def close(self) -> None:
        """Release the lock. This is idempotent."""
        if self._descriptor >= 0:
            os.close(self._descriptor)
        self._descriptor = -1


class DiskSpace:
    """The free space of a data folder, with a reserve file for writing events on a full disk."""

    def __init__(
        self, folder: Path, needed: int = NEEDED_BYTES, reserve: int = RESERVE_BYTES
    ) -> None:
        self._folder = folder
        self._needed = needed
        self._reserve_bytes = reserve
        self._reserve = folder / RESERVE_NAME

    @property
    def free_bytes(self) -> int:
        """The space available to an unprivileged process."""
        return shutil.disk_usage(self._folder).free

    @property
    def reserve_bytes(self) -> int:
        """The size of the placeholder file that reserves emergency disk space, or 0 if absent."""
        try:
            return self._reserve.stat().st_size
        except OSError:
            return 0

    def captures_left(self, bytes_each: float) -> int:
        """Return how many more captures fit."""
        return max(0, int((self.free_bytes - self._needed) // bytes_each) + 1)

    def check(self) -> None:
        """Raise StorageFullError if there is too little space for a capture."""
        if (free := self.free_bytes) < self._needed or system.is_out_of_inodes(self._folder):
            raise StorageFullError(
                f"Only {free / 1e6:.0f} MB is free for {self._folder}.",
                "Free some space before taking the next photo.",
            )

    def ensure_reserve(self) -> bool:
        """Create the file that reserves emergency disk space, and return whether it exists.

        It is not created if the disk has too little room.
        """
        if self._reserve.exists():
            return True
        if self.free_bytes < self._needed + self._reserve_bytes:
            return False
        try:
            self._allocate()
        except FileExistsError:
            return True  # Another process created it.
        except OSError as error:
            with suppress(OSError):
                self._reserve.unlink(missing_ok=True)
            found = to_storage_error(self._reserve, error)
            if isinstance(found, StorageFullError):
                return False
            raise found from error
        return True

    def release(self) -> bool:
        """Free the emergency disk space by deleting its file; return whether there was one."""
        try:
            self._reserve.unlink()
        except OSError:
            return False
        return True

    def _allocate(self) -> None:
        """Create the file that reserves emergency disk space and allocate its blocks."""
        descriptor = system.open_descriptor(self._reserve, os.O_RDWR | os.O_CREAT | os.O_EXCL)
        try:
            system.allocate(descriptor, self._reserve_bytes)
            system.flush_file(descriptor)
        finally:
            os.close(descriptor)
