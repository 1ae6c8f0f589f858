"""A tree in a folder: on a stick, another disk, or one that the network brings."""

import errno
import os
import stat
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import chain, islice
from pathlib import Path, PurePath
from time import time

from fieldcam.disk.copying import SourceUnreadable, copy_through, link_or_copy
from fieldcam.disk.durable import (
    PARTS,
    fsync_folder,
    make_folder,
    storage_error,
    write_durably,
)
from fieldcam.errors import BadInput, StorageFull, TargetFull
from fieldcam.sync.at_once import placed
from fieldcam.sync.names import REFUSED_FOLDER
from fieldcam.sync.wholeness import is_whole

MAX_FILES = 5_000_000
"""The limit per remote. A season of ten crews has about 300,000 files."""

LEFT_OVER_S = 24 * 3600.0
"""The age at which a temporary file is abandoned, allowing for a wrong clock."""


class FolderTransport:
    """A transport to a folder, which verifies every copy by reading it back from disk."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder

    def list(self, *folders: str) -> dict[str, int]:
        """Return the size of each file under these folders."""
        found = chain.from_iterable(self._files(self.folder / each) for each in folders)
        return dict(islice(found, MAX_FILES))

    def put(self, root: Path, paths: Sequence[str]) -> Iterator[str]:
        """Copy files to the folder, yielding each path once it is verified."""
        with self._room():
            self._make_way(paths)
            yield from _each(_keep, root, self.folder, paths)

    def get(self, paths: Sequence[str], root: Path) -> Iterator[str]:
        """Copy files from the folder, yielding each path once it has arrived."""
        yield from _each(_take, self.folder, root, paths)

    def write(self, path: str, content: bytes) -> None:
        """Write one file, replacing any existing one."""
        _check_inside(self.folder, path)
        with self._room():
            write_durably(self.folder / path, content)

    def set_aside(self, path: str) -> None:
        """Move a corrupted file to the `refused` folder."""
        target = self.folder / REFUSED_FOLDER / path
        _check_inside(self.folder, f"{REFUSED_FOLDER}/{path}")
        try:
            make_folder(target.parent)
            (self.folder / path).replace(target)
        except OSError as error:
            raise storage_error(target, error) from error

    def _make_way(self, paths: Sequence[str]) -> None:
        """Quarantine folders where files belong and vice versa, as disk corruption leaves them."""
        above = {str(folder) for path in paths for folder in PurePath(path).parents[:-1]}
        for folder in sorted(above):
            if (self.folder / folder).is_file():
                self.set_aside(folder)
        for path in paths:
            if (self.folder / path).is_dir():
                self.set_aside(path)

    @contextmanager
    def _room(self) -> Iterator[None]:
        try:
            yield
        except StorageFull as error:
            raise TargetFull(
                f"{self.folder} is full.", "Free some space there and try again."
            ) from error

    def _files(self, top: Path) -> Iterator[tuple[str, int]]:
        for folder, folders, names in os.walk(top, followlinks=False):
            relative = Path(folder).relative_to(self.folder)
            # Links to folders are listed like other links and not followed.
            for name in (*names, *(each for each in folders if Path(folder, each).is_symlink())):
                if not name.startswith("."):
                    yield str(relative / name), plain_bytes(Path(folder, name))


def plain_bytes(path: Path) -> int:
    """Return the size of a regular file, or 0 for anything else."""
    with suppress(OSError):
        seen = path.lstat()
        if stat.S_ISREG(seen.st_mode):
            return seen.st_size
    return 0


def _keep(source: Path, target: Path) -> bool:
    """Copy a file if necessary, and return whether the target is intact."""
    if is_whole(target):
        return True
    with suppress(SourceUnreadable):
        copy_through(source, target)
        if is_whole(target):
            return True
        target.unlink()
        if is_whole(source):
            raise OSError(errno.EIO, "the data read back differs from the data written")
    return False


def _check_inside(folder: Path, path: str) -> None:
    """Raise InputError if a symbolic link leads out of the untrusted folder."""
    if not (folder / path).parent.resolve().is_relative_to(folder.resolve()):
        raise BadInput(
            f"{(folder / path).parent} is a link that points outside {folder}.", "Delete this link."
        )


def _take(source: Path, target: Path) -> bool:
    """Copy a regular file. Links are skipped because they can point anywhere."""
    if source.is_symlink() or not source.is_file():
        return False
    try:
        link_or_copy(source, target)
    except SourceUnreadable:
        return False
    return True


def _sweep(folder: Path) -> None:
    """Delete old temporary files. Recent ones may belong to another machine's running copy."""
    for cut in folder.glob(PARTS):
        with suppress(OSError):
            if time() - cut.stat().st_mtime > LEFT_OVER_S:
                cut.unlink()


def _each(
    place: Callable[[Path, Path], bool], source: Path, target: Path, paths: Sequence[str]
) -> Iterator[str]:
    """Transfer files and yield the paths that succeed, then sync their folders."""
    folders = {(target / path).parent for path in paths}
    try:
        for path in {path.rpartition("/")[0]: path for path in paths}.values():
            _check_inside(target, path)
        make_folder(*folders)
        for folder in folders:
            _sweep(folder)
        yield from placed(lambda path: place(source / path, target / path), paths)
        for folder in folders:
            fsync_folder(folder)
    except OSError as error:
        raise storage_error(target, error) from error
