"""Backup of all images and rows to a folder, verified by reading every file back."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from sqlite_utils import Database

from fieldcam._util.limits import LOG, read_untrusted
from fieldcam._util.text import format_count
from fieldcam.errors import CorruptDatabaseError, InputError
from fieldcam.store.folder import DataFolder, read_offloaded_images
from fieldcam.store.ingest import Trust, find_row_signer
from fieldcam.store.log_rows import is_valid_row
from fieldcam.store.queries.devices import get_needed_rows
from fieldcam.store.recovery.integrity import (
    FileFault,
    FileProblem,
    get_owner_labels,
    get_referenced_files,
)
from fieldcam.store.recovery.verify import ProgressWrapper, VerifyReport
from fieldcam.sync.layout import (
    LOG_FOLDER,
    OBJECT_FOLDER,
    LogName,
    SeqRanges,
    get_object_path,
    is_intact,
)
from fieldcam.sync.logs import InvalidLogError, drop_superseded, parse_log
from fieldcam.sync.pull import detect_data_kind
from fieldcam.sync.push import push_folder
from fieldcam.sync.remotes import load_remote_state
from fieldcam.sync.transport import FolderTransport
from fieldcam.types import DataKind, EntryId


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
        CorruptDatabaseError: At the end, if some files are also corrupted locally, or if a
            restore would reject some rows.
    """
    transport = FolderTransport(target)
    load_remote_state(folder.path, str(target), transport)
    for path in transport.list(LOG_FOLDER):
        if LogName.parse(path) and not is_intact(target / path):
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
    if lost := get_needed_rows(database) - _read_logs(transport).rows:
        raise CorruptDatabaseError(
            f"{format_count(len(lost), 'record')} could not be restored from {target}.",
            "Run `fieldcam verify` to check this data folder.",
        )


@dataclass(slots=True)
class _LogContents:
    """What a restore would read from a folder's logs."""

    rows: set[EntryId] = field(default_factory=set)
    objects: set[str] = field(default_factory=set)
    messages: list[str] = field(default_factory=list)


def verify_backup(target: Path, progress: ProgressWrapper = iter) -> VerifyReport:
    """Check the logs, signatures and images of a backup or an inbox, without changing it.

    Only the data folder can tell whether the newest logs are missing.
    """
    transport = FolderTransport(target)
    found, listed = _read_logs(transport), transport.list(OBJECT_FOLDER)
    problems = [
        FileProblem(
            None,
            path.name,
            FileFault.CHANGED if get_object_path(path.name) in listed else FileFault.MISSING,
            "a photo",
        )
        for path in progress([target / get_object_path(name) for name in sorted(found.objects)])
        if not is_intact(path)
    ]
    return VerifyReport(len(found.objects), len(found.rows), tuple(problems), tuple(found.messages))


def _read_logs(transport: FolderTransport) -> _LogContents:
    """Read all logs with the parser and the checks that a pull uses, trusting every signer."""
    found, trust = _LogContents(), Trust(lambda signer: True)
    names = sorted(filter(None, map(LogName.parse, transport.list(LOG_FOLDER))))
    kind = detect_data_kind(transport) or DataKind.FIELD
    refused = {}
    for name in names:
        try:
            rows = parse_log(name, read_untrusted(transport.folder / name.path, LOG), kind).rows
        except (InvalidLogError, InputError) as error:
            refused[name] = str(error)
            continue
        valid = [
            row
            for row in rows
            if not trust.check(name.device, row, find_row_signer(name.device, row))
            and is_valid_row(name.device, row)
        ]
        found.rows.update(row.id for row in valid)
        found.objects.update(each for row in valid for each in row.objects)
        if invalid := len(rows) - len(valid):
            found.messages.append(
                f"{name.path} has {format_count(invalid, 'invalid or forged record')}."
            )
    numbers = SeqRanges.from_logs(name.path for name in names)
    for device in numbers.ranges:
        for first, last in numbers.find_gaps(device):
            found.messages.append(f"Records {first} to {last} of device {device[:8]} are missing.")
    for name, why in drop_superseded(refused, names).items():
        found.messages.append(f"{name.path} cannot be restored: {why}.")
    return found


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
