"""Backup of all images and rows to a folder, verified by reading every file back."""

from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from sqlite_utils import Database

from fieldcam.errors import StorageDamaged
from fieldcam.store.elsewhere import images_elsewhere
from fieldcam.store.folder import DataFolder
from fieldcam.store.recovery.integrity import named_files, owners
from fieldcam.sync.folder import FolderTransport
from fieldcam.sync.names import LOG_FOLDER, object_path
from fieldcam.sync.places import memory_of
from fieldcam.sync.sending import send
from fieldcam.sync.wholeness import is_whole
from fieldcam.words import number_of


class NotCopied(NamedTuple):
    """An offloaded image that the backup lacks."""

    belongs_to: str
    """A label for the operator, such as the capture's tag and day."""
    held_at: tuple[str, ...]
    """The other remotes that held it when it was offloaded."""
    was_there: bool
    """Whether the backup was one of the remotes that held it."""


def back_up(folder: DataFolder, database: Database, target: Path) -> Iterator[tuple[int, int]]:
    """Back up a data folder, yielding the numbers of verified files and of all files.

    Unlike a sync, this also verifies files copied earlier and replaces corrupted ones.

    Raises:
        CorruptDatabaseError: At the end, if some files are also corrupted locally.
    """
    transport = FolderTransport(target)
    memory_of(folder.path, str(target), transport)
    for path in transport.list(LOG_FOLDER):
        if not is_whole(target / path):
            transport.set_aside(path)
    for _ in send(folder, database, transport, str(target)):
        pass
    gone = _let_go(folder, target)
    paths = [object_path(name) for name in named_files(database) if name not in gone]
    left = set(paths)
    for whole, path in enumerate(transport.put(folder.path, paths), 1):
        left.remove(path)
        yield whole, len(paths)
    elsewhere = set(map(object_path, images_elsewhere(folder.path)))
    for path in [path for path in left & elsewhere if not (folder.path / path).exists()]:
        transport.set_aside(path)  # A device with an intact copy can then push it again.
        left.remove(path)
        paths.remove(path)
    yield len(paths) - len(left), len(paths)
    if left:
        raise StorageDamaged(
            f"{number_of(len(left), 'file')} could not be copied.",
            "Run `fieldcam verify` to list the missing or changed files.",
        )


def not_in_copy(folder: DataFolder, database: Database, target: Path) -> tuple[NotCopied, ...]:
    """Return the offloaded images that the backup does not have."""
    gone = _let_go(folder, target)
    rows, belong = (named_files(database), owners(database)) if gone else ({}, {})
    return tuple(
        NotCopied(
            belongs_to=belong.get(rows.get(name), "no photo"),
            held_at=tuple(place for place in places if place != str(target)),
            was_there=str(target) in places,
        )
        for name, places in images_elsewhere(folder.path).items()
        if name in gone
    )


def _let_go(folder: DataFolder, target: Path) -> frozenset[str]:
    return frozenset(
        name
        for name in images_elsewhere(folder.path)
        if not any((place / object_path(name)).exists() for place in (folder.path, target))
    )
