"""Pushing to a remote: first the files, then the entries that refer to them."""

from collections.abc import Collection, Generator, Iterable, Iterator, Sequence
from datetime import UTC, datetime
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from msgspec.structs import replace

from fieldcam._util.atomic import to_storage_error
from fieldcam.errors import TargetFullError
from fieldcam.storage.store.journal import Journal
from fieldcam.storage.store.signing import format_fingerprint
from fieldcam.storage.store.store import StoreReader
from fieldcam.storage.sync.layout import (
    LOG_FOLDER,
    RECEIPT_FOLDER,
    LogName,
    ReceiptName,
    SeqRanges,
    get_object_path,
    is_intact,
)
from fieldcam.storage.sync.logs import LogFile, detect_data_kind, iter_unsent_logs
from fieldcam.storage.sync.remotes import (
    get_remote_id,
    is_on_same_disk,
    load_remote_state,
)
from fieldcam.storage.sync.state import (
    Receipt,
    RemoteState,
    is_known,
    read_receipt,
    read_trusted_offices,
    record_receipts,
    save_state,
)
from fieldcam.storage.sync.transport import (
    FolderTransport,
    Prefetcher,
    Transport,
    find_objects,
    get_regular_file_size,
)
from fieldcam.storage.sync.verification import find_unverified, record_verified
from fieldcam.types import DataKind, EntryId

MAX_RECEIPTS = 1000
"""The limit over all offices and devices. A crew with one office has about ten."""
PREFETCH_LOGS = 16
"""The number of logs prepared while images upload."""


class StoredCapture(NamedTuple):
    """A capture's entry and the names of its files: its images, its calibration and its loop."""

    id: EntryId
    device: EntryId
    seq: int
    files: frozenset[str]

    def is_in(self, entries: SeqRanges, lacking: frozenset[str]) -> bool:
        """Return whether it is whole in a copy with some entries, which lacks some files."""
        return (self.device, self.seq) in entries and lacking.isdisjoint(self.files)


def list_stored_captures(journal: Journal) -> list[StoredCapture]:
    """Return the captures of all blocks, without reading their entries."""
    return [
        StoredCapture(entry, device, seq, frozenset(names))
        for entry, device, seq, names in journal.group_files_of_captures()
    ]


def refresh_remote_state(
    store: StoreReader, transport: Transport, target: str
) -> tuple[RemoteState, Collection[str]]:
    """Update a remote's saved state, and return it with the objects that its entries need.

    Raises:
        RemoteUnreachableError: If it is not the folder that was synced to before.
    """
    data = store.folder.path
    own = store.own_devices
    devices = store.journal.list_devices()
    state = load_remote_state(data, target, transport)
    listing = transport.list(LOG_FOLDER, RECEIPT_FOLDER)
    if listing.keys().isdisjoint(state.log_bytes):
        detect_data_kind(transport, target)  # This refuses a remote of format 1.
    # If two machines share a key, a pulled log may have the numbers of unsent entries.
    ambiguous = {*own[-1:], *(key for key, device in devices.items() if device.is_cloned)}
    pulled = (p for p in store.journal.list_ingested_logs() if p.split("/")[1] not in ambiguous)
    expected = {path: listing.get(path) for path in pulled} | state.log_bytes
    log_bytes = {
        path: size for path, size in expected.items() if size and listing.get(path) == size
    }
    if isinstance(transport, FolderTransport):  # Logs are small enough to be read every time.
        intact = filter(lambda path: is_intact(transport.folder / path), log_bytes)
        log_bytes = {path: log_bytes[path] for path in intact}
    # Receipts that this folder wrote as an office confirm nothing.
    trusted = read_trusted_offices(data)
    names = [
        name
        for name in map(
            ReceiptName.parse, sorted(path for path in listing if path.startswith(RECEIPT_FOLDER))
        )
        if name and name.office not in own and name.device in devices
    ]
    wanted = [name for name in names if format_fingerprint(name.office) in trusted]
    receipts = _fetch_receipts(transport, wanted[:MAX_RECEIPTS])
    record_receipts(data, receipts)
    needed = _list_sent_files(store.journal, SeqRanges.from_logs(log_bytes))
    sizes = find_objects(transport, needed)
    state = replace(
        state,
        reached_at=datetime.now(UTC),
        shares_disk=is_on_same_disk(data, target),
        sent=frozenset(log_bytes),
        log_bytes=log_bytes,
        lacking=_to_names(path for path, size in needed.items() if sizes.get(path) != size),
        receipts=receipts,
        unknown_offices=frozenset(name.office for name in names) - {name.office for name in wanted},
    )
    save_if_used(data, state, arrived=False)
    return state, needed


def _fetch_receipts(transport: Transport, names: Sequence[ReceiptName]) -> dict[str, Receipt]:
    """Download and verify receipts, keyed by path."""
    with TemporaryDirectory() as folder:
        fetched = set(transport.get([name.path for name in names], Path(folder)))
        return {n.path: read_receipt(Path(folder), n) for n in names if n.path in fetched}


def save_if_used(data: Path, state: RemoteState, *, arrived: bool) -> None:
    """Save a remote's state, unless it never received anything and may be a typo.

    `arrived` says whether anything reached the remote during this push.
    """
    if arrived or state.sent or is_known(data, state.target, state.place):
        save_state(data, state)


def _list_sent_files(journal: Journal, sent: SeqRanges) -> dict[str, int]:
    """Return the size of each file that the `sent` entries need, by its path on a remote."""
    sizes: dict[str, int] = {}
    for device, ranges in sent.ranges.items():
        for first, last in ranges:
            sizes |= journal.list_sizes(device, first, last)
    return {get_object_path(name): size for name, size in sizes.items()}


def _to_names(paths: Iterable[str]) -> frozenset[str]:
    return frozenset(path.rpartition("/")[2] for path in paths)


class PushProgress(NamedTuple):
    """The number of captures pushed, out of those that the remote lacked."""

    done: int
    total: int
    """The total. The last update excludes captures that are corrupted locally."""


class _Batch(NamedTuple):
    """Objects to push, with the log that references them unless it was pushed before."""

    objects: tuple[str, ...]
    captures: int
    log: LogFile | None


def push_folder(store: StoreReader, transport: Transport, target: str) -> Generator[PushProgress]:
    """Update a remote and read its receipts, yielding progress.

    An interrupted push resumes on the next call. Files pushed earlier are pushed again if they are
    missing or differ. Entries that are stored meanwhile go with all of their files, or else wait.
    """
    data = store.folder.path
    journal = store.journal
    with TemporaryDirectory() as name:
        state, needed = refresh_remote_state(store, transport, target)
        # An unverified object counts as lacking, so that it is read or replaced.
        unverified = _to_names(find_unverified(data, transport, needed))
        state = replace(state, lacking=state.lacking | unverified)
        captures = _list_waiting(journal, state)
        done = 0
        uploaded = set[str]()
        total = len(captures)
        has_logs = False
        try:
            if isinstance(transport, FolderTransport):
                transport.ensure_id()
            remote_id = get_remote_id(transport)
            state = replace(state, place=remote_id, shares_disk=is_on_same_disk(data, target))
            yield PushProgress(0, total)
            batches = Prefetcher(
                _iter_batches(journal, store.folder.kind, state, captures), PREFETCH_LOGS
            )
            for batch in batches:
                new = [path for path in map(get_object_path, batch.objects) if path not in uploaded]
                for count, path in enumerate(transport.put(data, new), 1):
                    uploaded.add(path)
                    batches.prefetch()  # Other files upload in the meantime.
                    yield PushProgress(done + batch.captures * count // len(new), total)
                if batch.log is not None:
                    _push_log(transport, batch.log, Path(name))
                    log_bytes = state.log_bytes | {batch.log.name.path: len(batch.log.content)}
                    state = replace(state, sent=frozenset(log_bytes), log_bytes=log_bytes)
                    has_logs = True
                lacking = frozenset(
                    name
                    for name in state.lacking.union(batch.objects)
                    if get_object_path(name) not in uploaded
                )
                state = replace(state, lacking=lacking)
                done += batch.captures
            state = replace(
                state, lacking=state.lacking | _find_size_mismatches(data, transport, uploaded)
            )
            if has_logs:  # A remote that never overwrites may have kept a truncated log.
                sizes = transport.list(LOG_FOLDER)
                state = replace(
                    state,
                    sent=frozenset(p for p, n in state.log_bytes.items() if sizes.get(p) == n),
                )
            if has_logs and isinstance(transport, FolderTransport):
                _quarantine_replaced_logs(transport, state)
            arrived = _count_complete(captures, state)
            yield PushProgress(arrived, arrived)
        except TargetFullError as error:
            needed_mb = _count_remaining_bytes(journal, state, uploaded) / 1e6
            raise TargetFullError(
                f"{target} is full, and {needed_mb:,.1f} MB of photos remain to be synced.",
                "Free some space there and sync again. The files already copied are kept.",
            ) from error
        finally:
            # If this is interrupted too, the next sync lists the remote.
            save_if_used(data, state, arrived=bool(uploaded))
            record_verified(data, transport, uploaded)


def _quarantine_replaced_logs(transport: FolderTransport, state: RemoteState) -> None:
    """Move broken logs away once their entries have been sent again under other names."""
    sent = state.seqs
    for log in filter(None, map(LogName.parse, transport.list(LOG_FOLDER).keys() - state.sent)):
        is_replaced = (log.device, log.first) in sent and (log.device, log.last) in sent
        if is_replaced and not is_intact(transport.folder / log.path):
            transport.quarantine(log.path)


def _find_size_mismatches(data: Path, transport: Transport, sent: set[str]) -> frozenset[str]:
    """Return the objects whose remote size differs. Some remotes never overwrite a file."""
    sizes = find_objects(transport, sent)
    return _to_names(path for path in sent if sizes.get(path) != get_regular_file_size(data / path))


def _list_waiting(journal: Journal, state: RemoteState) -> list[StoredCapture]:
    """Return the captures whose entry or files the remote lacks."""
    sent = state.seqs
    whole = {key: ((0, device.last_seq),) for key, device in journal.list_devices().items()}
    if sent.ranges == whole and not state.lacking:
        return []  # The timer's usual case must not read every capture.
    captures = list_stored_captures(journal)
    return [capture for capture in captures if not capture.is_in(sent, state.lacking)]


def _count_complete(captures: Iterable[StoredCapture], state: RemoteState) -> int:
    """Count the captures whose entry and files are all on the remote."""
    sent = state.seqs
    return sum(capture.is_in(sent, state.lacking) for capture in captures)


def _count_remaining_bytes(journal: Journal, state: RemoteState, uploaded: set[str]) -> int:
    """Return the size of the files still to be pushed, excluding the `uploaded` paths."""
    sent = state.seqs
    left = {
        file.name: file.bytes
        for file in journal.list_files()
        if (file.device, file.seq) not in sent or file.name in state.lacking
    }
    return sum(size for name, size in left.items() if get_object_path(name) not in uploaded)


def _iter_batches(
    journal: Journal, kind: DataKind, state: RemoteState, captures: Sequence[StoredCapture]
) -> Iterator[_Batch]:
    """Yield the objects that must be pushed again, then the new logs."""
    if state.lacking:
        again = _count_complete(captures, replace(state, lacking=frozenset()))
        yield _Batch(tuple(state.lacking), again, None)
    replaced = journal.list_replaced_files()
    for log in iter_unsent_logs(journal, kind, state.sent):
        objects = tuple(name for name in log.objects if name not in replaced)
        yield _Batch(objects, log.captures, log)


def _push_log(transport: Transport, log: LogFile, staging: Path) -> None:
    """Upload one log file by way of a temporary copy in the `staging` folder."""
    file = staging / log.name.path
    try:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(log.content)
    except OSError as error:
        raise to_storage_error(file, error) from error
    list(transport.put(staging, [log.name.path]))
    file.unlink()
