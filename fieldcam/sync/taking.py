"""Pulling from a remote: first the new rows, then the files that they reference.

An office pulls from its inbox, and a laptop pulls what others pushed. Rows come first because an
image without a row would look like an orphan from a crash. Until its files arrive, a capture counts
as missing.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from shutil import rmtree
from tempfile import TemporaryDirectory

from sqlite_utils import Database

from fieldcam.disk.durable import PARTS, fsync_folder, make_folder, storage_error
from fieldcam.errors import BadInput, StorageBusy
from fieldcam.foreign.bounds import IMAGE, LOG
from fieldcam.foreign.files import read_foreign
from fieldcam.store.arrivals import Arrival, Arrived, RowBatch, add_rows
from fieldcam.store.elsewhere import images_elsewhere
from fieldcam.store.lock import FolderLock
from fieldcam.store.objects import Objects
from fieldcam.store.queries.devices import StoredObject, stored_objects, taken_logs
from fieldcam.store.sent_rows import ARRIVING
from fieldcam.store.store import Store
from fieldcam.sync.folder import plain_bytes
from fieldcam.sync.log_text import RowsRefused, header_of, parse_log
from fieldcam.sync.names import LOG_FOLDER, OBJECT_FOLDER, LogName, object_path
from fieldcam.sync.suspects import suspects
from fieldcam.sync.transport import Transport
from fieldcam.values import DataKind, EntryId

AT_ONCE = 20
"""The number of logs fetched together, which takes up to 60 MB."""
MAX_ASKED = 5
"""The number of logs read to detect a remote's kind of data."""
UNNAMED = "the office does not know this device"
NO_FILE = "it is a link or cannot be read"
MISNAMED = "its file name is invalid"
TOO_LARGE = "it is too large"


@dataclass(slots=True)
class Taken:
    """The outcome of one pull."""

    new: int = 0
    """The number of new rows."""
    devices: frozenset[EntryId] = frozenset()
    """The devices that have logs on the remote."""
    looked_into: dict[LogName, Arrived] = field(default_factory=dict)
    """The final outcome of each log that was read."""
    refused: dict[LogName, str] = field(default_factory=dict)
    """The reason for each rejected log."""
    strange: frozenset[str] = frozenset()
    """The paths of files with invalid names."""
    files: int = 0
    """The number of images downloaded."""
    damaged: set[str] = field(default_factory=set)
    """The objects that are corrupted on the remote."""
    unanswered: str = ""
    """The reason why an office could not write its receipts."""

    @property
    def contradicting(self) -> int:
        """The number of rows skipped because they conflict with existing ones."""
        return sum(each.rows[Arrival.CONTRADICTS] for each in self.looked_into.values())

    @property
    def partly(self) -> dict[LogName, str]:
        """A description of the skipped rows of each partly ingested log."""
        return {log: each.left_out for log, each in self.looked_into.items() if each.left_out}


def take(store: Store, transport: Transport, admits: Callable[[EntryId], bool]) -> Taken:
    """Pull everything new from the devices that `admits` accepts."""
    found = Taken()
    with _arriving(store) as folder:
        _take_rows(store, transport, _new_logs(store, transport, found, admits), folder, found)
        _take_files(store, transport, folder, found)
    return found


@contextmanager
def _arriving(store: Store) -> Iterator[Path]:
    """Lock and yield the staging folder, from which an interrupted transfer resumes."""
    folder = store.folder.path / ARRIVING
    make_folder(folder)
    lock = FolderLock(folder)
    try:
        with lock.alone() as alone:
            if not alone:
                raise StorageBusy(
                    f"Another fieldcam process is pulling into {store.folder.path}.",
                    "Wait until it finishes.",
                )
            for cut in folder.rglob(PARTS):
                cut.unlink()
            yield folder
            rmtree(folder / LOG_FOLDER, ignore_errors=True)
    finally:
        lock.close()


def kind_of_tree(transport: Transport) -> DataKind | None:
    """Return a remote's kind of data from its first readable log, or None if it has none."""
    names = sorted(filter(None, map(LogName.parse, transport.list(LOG_FOLDER))))
    with TemporaryDirectory() as name:
        for path in transport.get([log.path for log in names[:MAX_ASKED]], Path(name)):
            with suppress(RowsRefused, BadInput):
                return header_of(read_foreign(Path(name) / path, LOG)).data
    return None


def missing_objects(database: Database, data: Path) -> tuple[StoredObject, ...]:
    """Return the referenced files that are missing or known to be corrupted, once per row."""
    objects, doubted = Objects(data), suspects(data)

    def looks_whole(each: StoredObject) -> bool:
        return each.name not in doubted and 0 < plain_bytes(objects.path(each.name)) == each.bytes

    # The hash decides, because a row may have the wrong size for an intact file.
    return tuple(
        each
        for each in stored_objects(database)
        if not looks_whole(each) and not objects.is_intact(each.name)
    )


def _new_logs(
    store: Store, transport: Transport, found: Taken, admits: Callable[[EntryId], bool]
) -> list[LogName]:
    sizes = transport.list(LOG_FOLDER)
    paths = {path: LogName.parse(path) for path in sizes}
    found.strange = frozenset(path for path, name in paths.items() if name is None)
    names = sorted(filter(None, paths.values()))
    found.devices = frozenset(name.device for name in names)
    found.refused |= {name: TOO_LARGE for name in names if sizes[name.path] > LOG.most_bytes}
    found.refused |= {name: UNNAMED for name in names if not admits(name.device)}
    known = found.refused.keys() | set(map(LogName.parse, taken_logs(store.database)))
    return [name for name in names if name not in known]


def _take_rows(
    store: Store, transport: Transport, names: Sequence[LogName], folder: Path, found: Taken
) -> None:
    """Ingest each log as it arrives, then retry the deferred ones while there is progress."""
    waiting = []
    for first in range(0, len(names), AT_ONCE):
        asked = names[first : first + AT_ONCE]
        came = set(transport.get([name.path for name in asked], folder))
        found.refused |= {name: NO_FILE for name in asked if name.path not in came}
        waiting += _add(store, [name for name in asked if name.path in came], folder, found)
    before = -1
    while waiting and found.new > before:
        before = found.new
        waiting = _add(store, waiting, folder, found)


def _add(store: Store, names: Iterable[LogName], folder: Path, found: Taken) -> list[LogName]:
    """Ingest logs, and return those that have rows with missing references."""
    waiting = []
    for name in names:
        try:
            arrived = add_rows(store.database, _read(store, name, folder))
        except RowsRefused as refused:
            found.refused[name] = str(refused)
            continue
        found.new += arrived.rows[Arrival.NEW]
        found.looked_into[name] = arrived
        if arrived.rows[Arrival.AWAITED]:
            waiting.append(name)
        else:
            (folder / name.path).unlink()
    return waiting


def _read(store: Store, name: LogName, folder: Path) -> RowBatch:
    try:
        content = read_foreign(folder / name.path, LOG)
    except BadInput as error:
        raise RowsRefused(TOO_LARGE) from error
    return parse_log(name, content, store.folder.kind)


def _take_files(store: Store, transport: Transport, folder: Path, found: Taken) -> None:
    """Download objects and verify each before moving it, since stored files get confirmed."""
    arriving, data = Objects(folder), store.folder.path
    wanted = _whole_by_size(store, transport, found)
    folders = {(data / path).parent for path in wanted}
    try:
        make_folder(*folders)
        for path in transport.get(wanted, folder):
            name = path.rpartition("/")[2]
            if arriving.is_intact(name):
                (folder / path).replace(data / path)
                found.files += 1
            else:
                (folder / path).unlink()
                found.damaged.add(name)
        for each in folders:
            fsync_folder(each)
    except OSError as error:
        raise storage_error(Path(error.filename2 or data), error) from error


def _whole_by_size(store: Store, transport: Transport, found: Taken) -> list[str]:
    """Return the paths of the missing objects whose remote size matches their row.

    The others are corrupted or could fill the disk.
    """
    data, said = store.folder.path, dict[str, set[int]]()
    elsewhere = images_elsewhere(data)
    for each in missing_objects(store.database, data):
        if each.name not in elsewhere and each.bytes <= IMAGE.most_bytes:
            said.setdefault(object_path(each.name), set()).add(each.bytes)
    sizes = transport.list(OBJECT_FOLDER) if said else {}
    there = [path for path in said if path in sizes]
    whole = [path for path in there if sizes[path] in said[path]]
    found.damaged |= {path.rpartition("/")[2] for path in set(there).difference(whole)}
    return whole
