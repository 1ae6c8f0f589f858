"""Backup of all images and rows to a folder, verified by reading every file back."""

from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from sqlite_utils import Database

from fieldcam._util.text import format_count
from fieldcam.errors import CorruptDatabaseError
from fieldcam.store.folder import DataFolder, read_offloaded_images
from fieldcam.store.recovery.integrity import get_owner_labels, get_referenced_files
from fieldcam.sync.layout import LOG_FOLDER, get_object_path, is_intact
from fieldcam.sync.push import push_folder
from fieldcam.sync.remotes import load_remote_state
from fieldcam.sync.transport import FolderTransport


class MissingFromBackup(NamedTuple):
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
    load_remote_state(folder.path, str(target), transport)
    for path in transport.list(LOG_FOLDER):
        if not is_intact(target / path):
            transport.quarantine(path)
    for _ in push_folder(folder, database, transport, str(target)):
        pass
    gone = _find_unavailable(folder, target)
    paths = [get_object_path(name) for name in get_referenced_files(database) if name not in gone]
    left = set(paths)
    for verified, path in enumerate(transport.put(folder.path, paths), 1):
        left.remove(path)
        yield verified, len(paths)
    offloaded = set(map(get_object_path, read_offloaded_images(folder.path)))
    for path in [path for path in left & offloaded if not (folder.path / path).exists()]:
        transport.quarantine(path)  # A device with an intact copy can then push it again.
        left.remove(path)
        paths.remove(path)
    yield len(paths) - len(left), len(paths)
    if left:
        raise CorruptDatabaseError(
            f"{format_count(len(left), 'file')} could not be copied.",
            "Run `fieldcam verify` to list the missing or changed files.",
        )


def find_missing_from_backup(
    folder: DataFolder, database: Database, target: Path
) -> tuple[MissingFromBackup, ...]:
    """Return the offloaded images that the backup does not have."""
    gone = _find_unavailable(folder, target)
    rows, labels = (
        (get_referenced_files(database), get_owner_labels(database)) if gone else ({}, {})
    )
    return tuple(
        MissingFromBackup(
            belongs_to=labels.get(rows.get(name), "no photo"),
            held_at=tuple(place for place in remotes if place != str(target)),
            was_there=str(target) in remotes,
        )
        for name, remotes in read_offloaded_images(folder.path).items()
        if name in gone
    )


def _find_unavailable(folder: DataFolder, target: Path) -> frozenset[str]:
    """Return the images moved to a remote that are neither local nor in the backup."""
    return frozenset(
        name
        for name in read_offloaded_images(folder.path)
        if not any((place / get_object_path(name)).exists() for place in (folder.path, target))
    )
