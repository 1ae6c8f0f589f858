"""Backup of all images and entries to a folder, verified by reading every file back."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from fieldcam._util.limits import LOG, read_untrusted
from fieldcam._util.text import format_count
from fieldcam.errors import CorruptDatabaseError, InputError
from fieldcam.storage.journal.events import Analyzed
from fieldcam.storage.store.recovery import FileFault, FileProblem, ProgressWrapper, VerifyReport
from fieldcam.storage.store.store import StoreReader
from fieldcam.storage.sync.layout import (
    LOG_FOLDER,
    OBJECT_FOLDER,
    LogName,
    SeqRanges,
    get_object_path,
    is_intact,
)
from fieldcam.storage.sync.logs import InvalidLogError, detect_data_kind, parse_log
from fieldcam.storage.sync.push import push_folder
from fieldcam.storage.sync.remotes import load_remote_state
from fieldcam.storage.sync.transport import FolderTransport
from fieldcam.types import DataKind, EntryId


def back_up(store: StoreReader, target: Path) -> Iterator[tuple[int, int]]:
    """Back up a data folder, yielding the numbers of verified files and of all files.

    Unlike a sync, this also verifies files copied earlier and replaces corrupted ones.

    Raises:
        CorruptDatabaseError: At the end, if some files are also corrupted locally, or if a
            restore would reject some entries.
    """
    transport = FolderTransport(target)
    load_remote_state(store.folder.path, str(target), transport)
    detect_data_kind(transport, str(target))  # This refuses a backup of format 1.
    for path in transport.list(LOG_FOLDER):
        if LogName.parse(path) and not is_intact(target / path):
            transport.quarantine(path)
    for _ in push_folder(store, transport, str(target)):
        pass
    paths = list(dict.fromkeys(get_object_path(file.name) for file in store.journal.list_files()))
    left = set(paths)
    for verified, path in enumerate(transport.put(store.folder.path, paths), 1):
        left.remove(path)
        yield verified, len(paths)
    yield len(paths) - len(left), len(paths)
    if left:
        raise CorruptDatabaseError(
            f"{format_count(len(left), 'file')} could not be copied.",
            "Run `fieldcam verify` to list the missing or changed files.",
        )
    if lost := store.journal.list_ids() - _read_logs(transport).entries:
        raise CorruptDatabaseError(
            f"{format_count(len(lost), 'record')} could not be restored from {target}.",
            "Run `fieldcam verify` to check this data folder.",
        )


@dataclass(slots=True)
class _LogContents:
    """What a restore would read from a folder's logs."""

    entries: set[EntryId] = field(default_factory=set)
    objects: set[str] = field(default_factory=set)
    messages: list[str] = field(default_factory=list)


def verify_backup(target: Path, progress: ProgressWrapper = iter) -> VerifyReport:
    """Check the logs, signatures and images of a backup or an inbox, without changing it.

    Only the data folder can tell whether the newest logs are missing.
    """
    transport = FolderTransport(target)
    found = _read_logs(transport)
    listed = transport.list(OBJECT_FOLDER)
    problems = [
        FileProblem(
            path.name,
            FileFault.CHANGED if get_object_path(path.name) in listed else FileFault.MISSING,
            "a photo",
        )
        for path in progress([target / get_object_path(name) for name in sorted(found.objects)])
        if not is_intact(path)
    ]
    return VerifyReport(
        len(found.objects), len(found.entries), tuple(problems), tuple(found.messages)
    )


def _read_logs(transport: FolderTransport) -> _LogContents:
    """Read all logs with the parser and the checks that a pull uses, trusting every signer."""
    found = _LogContents()
    replaced = set[str | None]()
    names = sorted(filter(None, map(LogName.parse, transport.list(LOG_FOLDER))))
    kind = detect_data_kind(transport, str(transport.folder)) or DataKind.FIELD
    for name in names:
        try:
            log = parse_log(name, read_untrusted(transport.folder / name.path, LOG), kind)
        except (InvalidLogError, InputError) as error:
            found.messages.append(f"{name.path} cannot be restored: {error}.")
            continue
        stated = [event for verified in log.entries for event in verified.entry.events]
        found.entries.update(verified.entry.id for verified in log.entries)
        found.objects.update(file.name for event in stated for file in event.files)
        replaced.update(event.replaces for event in stated if isinstance(event, Analyzed))
        if log.skipped:
            found.messages.append(f"{name.path} has {log.skipped}.")
    found.objects -= replaced
    numbers = SeqRanges.from_logs(name.path for name in names)
    for device in numbers.ranges:
        for first, last in numbers.find_gaps(device):
            found.messages.append(f"Records {first} to {last} of device {device[:8]} are missing.")
    return found
