"""Pulling from a remote: first the new entries, then the files that they refer to.

An office pulls from its inbox, and a laptop pulls what others pushed. Entries are stored in any
order, because the fold waits for whatever has not arrived. Until then, a file counts as missing.
"""

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from shutil import rmtree

from fieldcam._util import system
from fieldcam._util.atomic import (
    TEMP_FILE_GLOB,
    UNPLUGGED_HINT,
    make_folder,
    to_storage_error,
    translate_disk_errors,
    write_durably,
)
from fieldcam._util.limits import IMAGE, LOG, read_untrusted
from fieldcam._util.text import format_count
from fieldcam.errors import InputError, RemoteError, StorageBusyError, StorageError
from fieldcam.storage.journal.entries import Entry
from fieldcam.storage.journal.events import DeviceNamed, DeviceRetired
from fieldcam.storage.store.folder import SYNC_STATE_FOLDER, FolderLock, Objects, check_present
from fieldcam.storage.store.journal import NeededFile, is_image
from fieldcam.storage.store.recovery import FileFault, FileProblem
from fieldcam.storage.store.signing import format_fingerprint
from fieldcam.storage.store.store import Store, StoreReader
from fieldcam.storage.sync.layout import LOG_FOLDER, LogName, get_object_path
from fieldcam.storage.sync.logs import InvalidLogError, ParsedLog, parse_log
from fieldcam.storage.sync.state import read_kept_logs
from fieldcam.storage.sync.transport import Transport, find_objects, get_regular_file_size
from fieldcam.storage.sync.trust import find_retirements
from fieldcam.storage.sync.verification import record_verified
from fieldcam.types import EntryId

STAGING_FOLDER = f"{SYNC_STATE_FOLDER}/arriving"
"""The folder for pulled files until they are verified. It remains afterward."""
_SUSPECTS_FILE = f"{SYNC_STATE_FOLDER}/suspects.txt"
NOT_ADMITTED = "this device has not been admitted"
RETIRED = "this device was retired"
ZERO_TAIL = bytes(4096)
"""Some programs give a file its full size before they copy it, so it ends in zeros meanwhile."""
NO_FILE = "it is a link or cannot be read"
TOO_LARGE = "it is too large"
HAS_PHOTOS = "it or an earlier one has photos"

Admits = Callable[[EntryId], bool]
"""Tells whether a data folder accepts a device's entries."""


def record_suspects(data: Path, problems: Iterable[FileProblem]) -> None:
    """Record the files that `fieldcam verify` found changed, replacing the earlier list.

    An office hashes files on arrival and afterward checks only their sizes, because hashing a
    season takes minutes. Suspect files are hashed every time, so that they are no longer confirmed
    and are fetched again. Write errors are ignored, since a read-only folder issues no receipts.
    """
    changed = [problem.name for problem in problems if problem.fault is FileFault.CHANGED]
    if changed and (data / STAGING_FOLDER).is_dir():
        with suppress(StorageError):
            write_durably(data / _SUSPECTS_FILE, "\n".join(changed).encode(errors="replace"))


def read_suspects(data: Path) -> frozenset[str]:
    """Return the names of the files that verification recorded as damaged.

    Some may have been repaired since.
    """
    try:
        return frozenset((data / _SUSPECTS_FILE).read_text("utf-8", "replace").split())
    except OSError:
        return frozenset()


@dataclass(slots=True)
class PullResult:
    """The outcome of one pull."""

    new: int = 0
    """The number of new records, counted as the laptop counts them."""
    devices: frozenset[EntryId] = frozenset()
    """The devices that have logs on the remote."""
    partial: dict[LogName, str] = field(default_factory=dict)
    """A description of the skipped entries of each log that was only partly stored."""
    refused: dict[LogName, str] = field(default_factory=dict)
    """The reason for each rejected log."""
    files: int = 0
    """The number of files downloaded."""
    corrupt: set[str] = field(default_factory=set)
    """The objects that are corrupted on the remote."""
    incomplete: set[str] = field(default_factory=set)
    """The objects that may still be arriving on the remote."""
    unreadable: set[str] = field(default_factory=set)
    """The paths of the files that the remote listed, but did not deliver."""
    receipt_error: str = ""
    """The reason why an office could not write its receipts."""

    def check_readable(self) -> None:
        """Raise RemoteError if the remote did not deliver all of its files."""
        if self.unreadable:
            raise RemoteError(
                f"{format_count(len(self.unreadable), 'file')} on the remote could not be read,"
                f" such as {min(self.unreadable)}. The others were stored.",
                f"Check their permissions. {UNPLUGGED_HINT}",
            )


def pull_remote(
    store: Store, transport: Transport, admits: Admits, *, takes_photos: bool = True
) -> PullResult:
    """Fetch the admitted devices' new entries and their files from a remote into the store.

    Without `takes_photos`, a device's logs are refused from the first one with a photo on.
    """
    result = PullResult()
    with _open_staging(store) as folder:
        known = len(store.journal.list_records())
        _pull_entries(store, transport, admits, takes_photos, folder, result)
        result.new = len(store.journal.list_records()) - known
        _pull_objects(store, transport, folder, result)
    return result


@contextmanager
def _open_staging(store: Store) -> Iterator[Path]:
    """Lock and yield the staging folder, from which an interrupted transfer resumes."""
    folder = store.folder.path / STAGING_FOLDER
    check_present(store.folder.path)
    make_folder(folder)
    lock = FolderLock(folder)
    try:
        with lock.try_exclusive() as acquired:
            if not acquired:
                raise StorageBusyError(
                    f"Another fieldcam process is pulling into {store.folder.path}.",
                    "Wait until it finishes.",
                )
            for temp_file in folder.rglob(TEMP_FILE_GLOB):
                temp_file.unlink()
            yield folder
            rmtree(folder / LOG_FOLDER, ignore_errors=True)
            with translate_disk_errors(folder):
                system.flush_folder(folder)  # FAT would keep an entry whose space is free.
    finally:
        lock.close()


def find_missing_objects(store: StoreReader) -> tuple[NeededFile, ...]:
    """Return the referenced files that are missing or known to be corrupted, once per entry."""
    objects = store.objects
    suspect_names = read_suspects(store.folder.path)

    @cache
    def is_present(name: str, size: int) -> bool:
        # The hash decides, because an entry may have the wrong size for an intact file.
        has_size = 0 < get_regular_file_size(objects.path(name)) == size
        return (has_size and name not in suspect_names) or objects.is_intact(name)

    stored = store.journal.list_files()
    return tuple(file for file in stored if not is_present(file.name, file.bytes))


def _pull_entries(
    store: Store,
    transport: Transport,
    admits: Admits,
    takes_photos: bool,
    folder: Path,
    result: PullResult,
) -> None:
    """Store the valid entries of each new log, and note the refused logs in `result`."""
    sizes = transport.list(LOG_FOLDER)
    names = sorted(filter(None, map(LogName.parse, sizes)))
    result.devices = frozenset(name.device for name in names)
    result.refused |= {name: TOO_LARGE for name in names if sizes[name.path] > LOG.max_bytes}
    ingested = store.journal.list_ingested_logs()
    wanted = _WantedEntries(store)
    for name in names:
        if wanted.select(name) and admits(name.device):
            continue
        if not wanted.is_retired(name.device):
            result.refused[name] = NOT_ADMITTED
        elif name.path not in ingested:
            result.refused[name] = RETIRED
    names = [name for name in names if name not in result.refused and name.path not in ingested]
    fetched = set(transport.get([name.path for name in names], folder))
    result.unreadable |= {name.path for name in names if sizes[name.path]} - fetched
    result.refused |= {name: NO_FILE for name in names if name.path not in fetched}
    names = [name for name in names if name.path in fetched]
    # A retirement may arrive together with the stolen laptop's later entries.
    wanted = _WantedEntries(store, _iter_device_entries(store, names, folder))
    stopped = set[EntryId]()
    for name in names:
        try:
            log = _read_log(store, name, folder)
        except InvalidLogError as refused:
            result.refused[name] = str(refused)
            continue
        if not takes_photos and (name.device in stopped or _has_photo(log)):
            stopped.add(name.device)
            result.refused[name] = HAS_PHOTOS
            continue
        seqs = wanted.select(name)
        entries = [verified for verified in log.entries if verified.entry.seq in seqs]
        if len(entries) < len(log.entries):
            result.refused[name] = RETIRED
        elif log.skipped:
            result.partial[name] = log.skipped
        is_whole = name not in result.refused and not log.skipped
        store.ingest(entries, name.path if is_whole else "")


def _has_photo(log: ParsedLog) -> bool:
    stated = (event for verified in log.entries for event in verified.entry.events)
    return any(is_image(file.name) for event in stated for file in event.files)


class _WantedEntries:
    """All entries, except that a retired device's must be from before its retirement."""

    def __init__(self, store: Store, arriving: Iterable[Entry] = ()) -> None:
        self._retirements = find_retirements(store, arriving)
        self._kept_logs = read_kept_logs(store.folder.path)
        self._devices = store.journal.list_devices()

    def is_retired(self, device: EntryId) -> bool:
        """Return whether a device is retired."""
        return format_fingerprint(device) in self._retirements

    def select(self, log: LogName) -> range:
        """Return the sequence numbers of the entries that are wanted from a log."""
        retirement = self._retirements.get(format_fingerprint(log.device))
        if retirement is None or log.path in self._kept_logs:
            return range(log.first, log.last + 1)
        # A thief could sign other entries under the numbers that are already here.
        stored = self._devices[log.device].last_seq if log.device in self._devices else 0
        return range(max(log.first, stored + 1), min(log.last, retirement.last_seq) + 1)


def _iter_device_entries(store: Store, names: Iterable[LogName], folder: Path) -> Iterator[Entry]:
    """Yield the entries of the downloaded logs that may name or retire a device."""
    for name in names:
        with suppress(InvalidLogError, InputError):
            content = read_untrusted(folder / name.path, LOG)
            if any(kind.__name__.encode() in content for kind in (DeviceNamed, DeviceRetired)):
                log = parse_log(name, content, store.folder.kind)
                yield from (verified.entry for verified in log.entries)


def _read_log(store: Store, name: LogName, folder: Path) -> ParsedLog:
    """Read and parse a log downloaded to `folder`, or raise InvalidLogError."""
    try:
        content = read_untrusted(folder / name.path, LOG)
    except InputError as error:
        raise InvalidLogError(TOO_LARGE) from error
    return parse_log(name, content, store.folder.kind)


def _pull_objects(store: Store, transport: Transport, folder: Path, result: PullResult) -> None:
    """Download missing files to the staging `folder`, moving in those whose hash matches.

    Each is verified first because the office's receipts confirm whatever is stored.
    """
    staged = Objects(folder)
    data = store.folder.path
    wanted = _select_by_size(store, transport, result)
    folders = {(data / path).parent for path in wanted}
    check_present(data)
    result.unreadable.update(wanted)
    intact = []
    try:
        make_folder(*folders)
        for path in transport.get(wanted, folder):
            result.unreadable.remove(path)
            name = path.rpartition("/")[2]
            if staged.is_intact(name):
                system.rename(folder / path, data / path)
                intact.append(path)
            else:
                is_partial = (folder / path).read_bytes().endswith(ZERO_TAIL)
                (result.incomplete if is_partial else result.corrupt).add(name)
                (folder / path).unlink()
        for parent in folders:
            system.flush_folder(parent)
    except OSError as error:
        raise to_storage_error(Path(error.filename2 or data), error) from error
    result.files = len(intact)
    record_verified(data, transport, intact)


def _select_by_size(store: Store, transport: Transport, result: PullResult) -> list[str]:
    """Return the paths of the missing objects whose remote size matches their entry.

    The others are incomplete, corrupted or could fill the disk.
    """
    expected_sizes = dict[str, set[int]]()
    for file in find_missing_objects(store):
        if file.bytes <= IMAGE.max_bytes:
            expected_sizes.setdefault(get_object_path(file.name), set()).add(file.bytes)
    sizes = find_objects(transport, expected_sizes)
    available = [path for path in expected_sizes if path in sizes]
    matching = [path for path in available if sizes[path] in expected_sizes[path]]
    for path in set(available).difference(matching):
        is_partial = sizes[path] < max(expected_sizes[path])
        (result.incomplete if is_partial else result.corrupt).add(path.rpartition("/")[2])
    return matching
