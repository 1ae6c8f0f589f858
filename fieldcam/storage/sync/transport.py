"""The transport interface, and its implementation for local and mounted folders."""

import errno
import fnmatch
import os
import stat
from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import contextmanager, suppress
from functools import cache
from itertools import chain, islice
from pathlib import Path, PurePath
from time import time
from typing import Protocol
from uuid import uuid4

from fieldcam._util import system
from fieldcam._util.atomic import (
    TEMP_FILE_GLOB,
    UNPLUGGED_HINT,
    SourceReadError,
    copy_durably,
    make_folder,
    to_storage_error,
    translate_disk_errors,
    write_durably,
)
from fieldcam._util.paths import find_existing_ancestor
from fieldcam.errors import (
    InputError,
    RemoteUnreachableError,
    StorageError,
    StorageFullError,
    TargetFullError,
)
from fieldcam.storage.sync.layout import (
    OBJECT_FOLDER,
    REFUSED_FOLDER,
    REMOTE_ID_NAME,
    is_intact,
    read_folder_id,
)

PARALLEL_TRANSFERS = 4
MAX_FILES = 5_000_000
"""The limit per remote. A season of ten crews has about 300,000 files."""
STALE_TEMP_FILE_S = 24 * 3600.0
"""The age at which a temporary or incomplete file is abandoned, allowing for a wrong clock."""


class Transport(Protocol):
    """Access to the file tree on a remote.

    Paths follow `layout` and are relative both to the remote and to `root`. All methods raise a
    FieldcamError if the remote is unreachable or full.
    """

    def list(self, *folders: str) -> dict[str, int]:
        """Return the size of each file under these folders, which need not exist.

        Anything other than a regular file has size 0.
        """
        ...

    def put(self, root: Path, paths: Sequence[str]) -> Iterator[str]:
        """Upload files, yielding each path once when it is intact on the remote.

        Existing files are kept, and files that are corrupted locally are skipped.
        """
        ...

    def get(self, paths: Sequence[str], root: Path) -> Iterator[str]:
        """Download files, yielding each path when it has arrived.

        Missing files are skipped. The caller must verify the content.
        """
        ...


class Inbox(Transport, Protocol):
    """A remote to which an office can write receipts."""

    def write(self, path: str, content: bytes) -> None:
        """Write one file, replacing any existing one."""
        ...

    def quarantine(self, path: str) -> None:
        """Move a corrupted file out of the way, so that it can be pushed again."""
        ...

    def is_settled(self, path: str) -> bool:
        """Return whether it is safe to assume that nobody is still writing a file."""
        ...


def transfer_in_parallel(transfer: Callable[[str], bool], paths: Sequence[str]) -> Iterator[str]:
    """Run `transfer` on paths in parallel, yielding those that succeed as they finish."""
    with ThreadPoolExecutor(PARALLEL_TRANSFERS) as pool:
        running = {pool.submit(transfer, path): path for path in paths}
        try:
            yield from (running[done] for done in as_completed(running) if done.result())
        finally:
            pool.shutdown(cancel_futures=True)


class Prefetcher[Item](Iterator[Item]):
    """An iterator whose items can be computed in advance during idle time."""

    def __init__(self, items: Iterator[Item], capacity: int) -> None:
        self._items = items
        self._capacity = capacity
        self._buffer: deque[Item] = deque()

    def __next__(self) -> Item:
        return self._buffer.popleft() if self._buffer else next(self._items)

    def prefetch(self) -> None:
        """Compute one item in advance, unless the buffer is full or no items are left."""
        if len(self._buffer) < self._capacity:
            self._buffer.extend(islice(self._items, 1))


class FolderTransport:
    """A transport to a folder, which verifies every copy by reading it back from disk.

    An unplugged drive may leave an empty mount point on the local disk. The transport therefore
    makes sure that it still has the folder that it began with, before each write and after reading.
    """

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.remote_id = read_folder_id(folder)
        """The folder's ID, which is empty until a laptop has pushed to it."""
        self._volume = _identify_volume(folder)
        self._tidied: set[Path] = set()
        """The folders whose temporary files were removed. Each may have thousands of photos."""

    def ensure_id(self) -> None:
        """Give the folder an ID unless it has one, creating the folder if necessary."""
        self._check_connected()
        if not read_folder_id(self.folder):
            self.write(REMOTE_ID_NAME, f"{uuid4()}\n".encode())
        self.remote_id = read_folder_id(self.folder)

    def list(self, *folders: str) -> dict[str, int]:
        """Return the size of each file under these folders."""
        with self._access():
            found = chain.from_iterable(self._iter_files(folder) for folder in folders)
            return dict(islice(found, MAX_FILES))

    def find(self, paths: Iterable[str]) -> dict[str, int]:
        """Return what `list` would say about some paths, without reading the whole folder."""

        @cache
        def is_linked(folder: str) -> bool:
            parents = PurePath(folder), PurePath(folder).parent
            return any((self.folder / parent).is_symlink() for parent in parents)

        sizes = {}
        with self._access():
            for path in paths:
                with suppress(OSError):
                    status = os.lstat(f"{self.folder}/{path}")
                    if not is_linked(path.rpartition("/")[0]):
                        sizes[path] = status.st_size if stat.S_ISREG(status.st_mode) else 0
        return sizes

    def put(self, root: Path, paths: Sequence[str]) -> Iterator[str]:
        """Copy files to the folder, yielding each path once it is verified."""

        def copy(source: Path, target: Path) -> bool:
            self._check_connected()
            if _copy_verified(source, target):
                return True
            if os.path.lexists(target):  # By its name and size, it would pass for a good copy.
                self.quarantine(target.relative_to(self.folder).as_posix())
            return False

        with self._access():
            self._clear_obstacles(paths)
            yield from self._transfer_all(copy, root, self.folder, paths)

    def get(self, paths: Sequence[str], root: Path) -> Iterator[str]:
        """Copy files from the folder, yielding each path once it has arrived."""
        yield from self._transfer_all(_copy_regular_file, self.folder, root, paths)
        self._check_connected()

    def write(self, path: str, content: bytes) -> None:
        """Write one file, replacing any existing one."""
        with self._access():
            _check_inside(self.folder, path)
            write_durably(self.folder / path, content)

    def quarantine(self, path: str) -> None:
        """Move a corrupted file to the `refused` folder."""
        target = self.folder / REFUSED_FOLDER / path
        with self._access(), translate_disk_errors(target):
            for relative in (path, f"{REFUSED_FOLDER}/{path}"):
                _check_inside(self.folder, relative)
            with suppress(FileNotFoundError):  # Another office has moved it.
                make_folder(target.parent)
                system.rename(self.folder / path, target)

    def is_settled(self, path: str) -> bool:
        """Return whether a file has been left alone for long enough to rule out a running copy."""
        with suppress(OSError):
            return time() - (self.folder / path).lstat().st_mtime > STALE_TEMP_FILE_S
        return False

    def _transfer_all(
        self,
        transfer: Callable[[Path, Path], bool],
        source: Path,
        target: Path,
        paths: Sequence[str],
    ) -> Iterator[str]:
        """Call `transfer` on each relative path in parallel, yielding those that succeed.

        Files go from the folder `source` to the folder `target`. The target folders are flushed to
        disk at the end.
        """
        folders = {(target / path).parent for path in paths}
        try:
            for path in {path.rpartition("/")[0]: path for path in paths}.values():
                _check_inside(target, path)
            make_folder(*folders)
            for folder in folders - self._tidied:
                _remove_stale_temp_files(folder)
            self._tidied |= folders
            yield from transfer_in_parallel(
                lambda path: transfer(source / path, target / path), paths
            )
            for folder in folders:
                system.flush_folder(folder)
        except OSError as error:
            raise to_storage_error(target, error) from error

    def _clear_obstacles(self, paths: Sequence[str]) -> None:
        """Quarantine any folder where a file belongs, and any file where a folder belongs.

        Disk corruption can leave these in the way of `paths`. A file at the top is the user's.
        """
        above = {folder.as_posix() for path in paths for folder in PurePath(path).parents[:-2]}
        for folder in sorted(above):
            if (self.folder / folder).is_file():
                self.quarantine(folder)
        for path in paths:
            if (self.folder / path).is_dir():
                self.quarantine(path)

    def _check_connected(self) -> None:
        """Raise RemoteUnreachableError if the drive was unplugged, or swapped for another."""
        has_other_id = self.remote_id and read_folder_id(self.folder) != self.remote_id
        if has_other_id or _identify_volume(self.folder) != self._volume:
            raise RemoteUnreachableError(
                f"{self.folder} was disconnected during the sync.",
                "Plug it in and try again. The files already copied are kept.",
            )

    @contextmanager
    def _access(self) -> Iterator[None]:
        """Check the connection before and after a step, and report a full disk as the folder's."""
        self._check_connected()
        try:
            yield
        except StorageFullError as error:
            raise TargetFullError(
                f"{self.folder} is full.", "Free some space there and try again."
            ) from error
        except StorageError:
            self._check_connected()
            raise
        self._check_connected()

    def _iter_files(self, top: str) -> Iterator[tuple[str, int]]:
        """Yield the relative path and size of each entry at the depth where fieldcam keeps files.

        Symbolic links are not followed and have size 0.
        """
        try:
            folders = _scan_folder(self.folder / top)
        except OSError as error:
            message = f"Cannot read {self.folder}: {error.strerror}."
            raise StorageError(message, UNPLUGGED_HINT) from error
        for folder in folders:
            with suppress(OSError):  # The other files of a damaged backup can still be restored.
                for file in _scan_folder(self.folder / top / folder.name):
                    if not file.name.startswith("."):
                        yield f"{top}/{folder.name}/{file.name}", get_regular_file_size(file)


def find_objects(transport: Transport, paths: Collection[str]) -> dict[str, int]:
    """Return the size of each of these objects that a remote has, and perhaps those of others.

    A drive may hold ten farms, so it is asked for each file. A server is quicker to list them all.
    """
    if isinstance(transport, FolderTransport):
        return transport.find(paths)
    return transport.list(OBJECT_FOLDER) if paths else {}


def _identify_volume(folder: Path) -> int | None:
    """Return the number of the volume on which a folder is or would be, or None if it has none."""
    with suppress(OSError):
        return find_existing_ancestor(folder).stat().st_dev
    return None


def _scan_folder(folder: Path) -> list[os.DirEntry[str]]:
    """Return a folder's entries, or none if it is missing, forbidden, a link or not a folder."""
    with suppress(FileNotFoundError, NotADirectoryError, PermissionError):
        if not folder.is_symlink():
            with os.scandir(folder) as entries:
                return list(entries)
    return []


def get_regular_file_size(path: Path | os.DirEntry[str]) -> int:
    """Return the size of a regular file, or 0 for anything else."""
    with suppress(OSError):
        status = os.lstat(path)
        if stat.S_ISREG(status.st_mode):
            return status.st_size
    return 0


def _copy_verified(source: Path, target: Path) -> bool:
    if is_intact(target):
        system.flush_entry(target)  # The sync that copied it may have been killed.
        return True
    with suppress(SourceReadError):
        copy_durably(source, target)
        if is_intact(target):
            return True
        target.unlink()
        if is_intact(source):
            raise OSError(errno.EIO, "the data read back differs from the data written")
    return False


def _check_inside(folder: Path, path: str) -> None:
    """Raise InputError if a symbolic link leads out of the untrusted folder."""
    if not (folder / path).parent.resolve().is_relative_to(folder.resolve()):
        raise InputError(
            f"{(folder / path).parent} is a link that points outside {folder}.", "Delete this link."
        )


def _copy_regular_file(source: Path, target: Path) -> bool:
    """Copy a regular file. Links are skipped because they can point anywhere."""
    try:
        if not stat.S_ISREG(source.lstat().st_mode):
            return False
    except OSError:
        return False
    try:
        copy_durably(source, target)  # A hard link would let a write in the inbox change our copy.
    except SourceReadError:
        return False
    return True


def _remove_stale_temp_files(folder: Path) -> None:
    """Delete old temporary files. Recent ones may belong to another machine's running copy."""
    # A glob takes several times as long on a full drive.
    for name in fnmatch.filter(os.listdir(folder), TEMP_FILE_GLOB):  # noqa: PTH208
        temp_file = folder / name
        with suppress(OSError):
            if time() - temp_file.stat().st_mtime > STALE_TEMP_FILE_S:
                temp_file.unlink()
