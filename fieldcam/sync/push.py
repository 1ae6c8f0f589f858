"""Pushing to a remote: first the images, then the rows that reference them."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from msgspec.structs import replace
from sqlite_utils import Database

from fieldcam._util.atomic import to_storage_error
from fieldcam.errors import TargetFullError
from fieldcam.store.folder import DataFolder
from fieldcam.store.ingest import find_forked_devices
from fieldcam.store.journal import get_last_seqs
from fieldcam.store.queries.devices import (
    StoredCapture,
    get_ingested_logs,
    get_local_device,
    get_own_devices,
    list_stored_captures,
    list_stored_objects,
)
from fieldcam.store.signing import format_fingerprint, has_key
from fieldcam.sync.layout import (
    LOG_FOLDER,
    OBJECT_FOLDER,
    RECEIPT_FOLDER,
    ReceiptName,
    SeqRanges,
    get_object_path,
)
from fieldcam.sync.logs import LogFile, iter_unsent_logs
from fieldcam.sync.remotes import (
    check_still_connected,
    ensure_remote_id,
    is_on_same_disk,
    load_remote_state,
)
from fieldcam.sync.state import (
    Receipt,
    RemoteState,
    is_known,
    read_receipt,
    read_trusted_offices,
    record_receipts,
    save_state,
)
from fieldcam.sync.transport import Prefetcher, Transport, get_regular_file_size
from fieldcam.types import DataKind

MAX_RECEIPTS = 1000
"""The limit over all offices and devices. A crew with one office has about ten."""
PREFETCH_LOGS = 16
"""The number of logs prepared while images upload, which takes up to 40 MB."""


def refresh_remote_state(
    data: Path, database: Database, transport: Transport, target: str
) -> RemoteState:
    """Update a remote's saved state from its file listing and receipts.

    Raises:
        RemoteUnreachableError: If it is not the folder that was synced to before.
    """
    state = load_remote_state(data, target, transport)
    listing = transport.list(LOG_FOLDER, OBJECT_FOLDER, RECEIPT_FOLDER)
    # If two machines share a key, a pulled log may have the numbers of rows that were never pushed.
    own, ambiguous = (
        get_own_devices(database),
        find_forked_devices(database) | {get_local_device(database)},
    )
    pulled = (path for path in get_ingested_logs(database) if path.split("/")[1] not in ambiguous)
    # A pulled log was verified a moment ago. The unsigned logs of version 0.1.0 are sent again.
    expected = {
        path: listing.get(path) for path in pulled if has_key(path.split("/")[1])
    } | state.log_bytes
    log_bytes = {
        path: size for path, size in expected.items() if size and listing.get(path) == size
    }
    # Receipts that this folder wrote as an office confirm nothing.
    devices, trusted = get_last_seqs(database), read_trusted_offices(data)
    names = [
        name
        for name in map(
            ReceiptName.parse, sorted(each for each in listing if each.startswith(RECEIPT_FOLDER))
        )
        if name and name.office not in own and name.device in devices
    ]
    wanted = [name for name in names if format_fingerprint(name.office) in trusted]
    receipts = _fetch_receipts(transport, wanted[:MAX_RECEIPTS])
    record_receipts(data, state.receipts)  # Version 0.2.0 remembered them only there.
    record_receipts(data, receipts)
    state = replace(
        state,
        reached_at=datetime.now(UTC),
        shares_disk=is_on_same_disk(data, target),
        sent=frozenset(log_bytes),
        log_bytes=log_bytes,
        lacking=_find_lacking(database, listing, SeqRanges.from_logs(log_bytes)),
        receipts=receipts,
        unknown_offices=frozenset(name.office for name in names) - {name.office for name in wanted},
    )
    save_if_used(data, state, arrived=False)
    return state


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


def _find_lacking(database: Database, sizes: Mapping[str, int], sent: SeqRanges) -> frozenset[str]:
    """Return the files that pushed rows reference but the remote lacks at the right size.

    `sizes` holds the remote's file sizes by path, and `sent` the sequence numbers of the pushed
    rows.
    """
    if not sent.ranges:
        return frozenset()
    return frozenset(
        each.name
        for each in list_stored_objects(database)
        if (each.device, each.seq) in sent and sizes.get(get_object_path(each.name)) != each.bytes
    )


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


def push_folder(
    folder: DataFolder, database: Database, transport: Transport, target: str
) -> Iterator[PushProgress]:
    """Update a remote and read its receipts, yielding progress.

    An interrupted push resumes on the next call. Files pushed earlier are checked by name and size,
    and pushed again if they are missing or differ.
    """
    data = folder.path
    with TemporaryDirectory() as name:
        state = refresh_remote_state(data, database, transport, target)
        captures = list_stored_captures(database)
        before, done, uploaded = _count_complete(captures, state), 0, set[str]()
        total, has_logs = len(captures) - before, False
        try:
            remote_id = ensure_remote_id(transport)
            state = replace(state, place=remote_id, shares_disk=is_on_same_disk(data, target))
            yield PushProgress(0, total)
            batches = Prefetcher(
                _iter_batches(database, folder.kind, state, captures), PREFETCH_LOGS
            )
            for batch in batches:
                check_still_connected(target, remote_id, transport)
                new = [path for path in map(get_object_path, batch.objects) if path not in uploaded]
                for count, path in enumerate(transport.put(data, new), 1):
                    uploaded.add(path)
                    batches.prefetch()  # Other files upload in the meantime.
                    yield PushProgress(done + batch.captures * count // len(new), total)
                if batch.log is not None:
                    check_still_connected(target, remote_id, transport)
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
            arrived = _count_complete(captures, state) - before
            yield PushProgress(arrived, arrived)
        except TargetFullError as error:
            needed = _count_remaining_bytes(database, state, uploaded) / 1e6
            raise TargetFullError(
                f"{target} is full, and {needed:,.1f} MB of photos remain to be synced.",
                "Free some space there and sync again. The files already copied are kept.",
            ) from error
        finally:
            # If this is interrupted too, the next sync lists the remote.
            save_if_used(data, state, arrived=bool(uploaded))


def _find_size_mismatches(data: Path, transport: Transport, sent: set[str]) -> set[str]:
    """Return the objects whose remote size differs. Some remotes never overwrite a file."""
    sizes = transport.list(OBJECT_FOLDER) if sent else {}
    return {
        path.rpartition("/")[2]
        for path in sent
        if sizes.get(path) != get_regular_file_size(data / path)
    }


def _count_complete(captures: Iterable[StoredCapture], state: RemoteState) -> int:
    """Count the captures whose row and both images are on the remote."""
    sent = state.rows
    return sum(
        (each.device, each.seq) in sent and state.lacking.isdisjoint(each.files)
        for each in captures
    )


def _count_remaining_bytes(database: Database, state: RemoteState, uploaded: set[str]) -> int:
    """Return the size of the files still to be pushed, excluding the `uploaded` paths."""
    sent = state.rows
    left = {
        each.name: each.bytes
        for each in list_stored_objects(database)
        if (each.device, each.seq) not in sent or each.name in state.lacking
    }
    return sum(size for name, size in left.items() if get_object_path(name) not in uploaded)


def _iter_batches(
    database: Database, kind: DataKind, state: RemoteState, captures: Sequence[StoredCapture]
) -> Iterator[_Batch]:
    """Yield the objects that must be pushed again, then the new logs."""
    if state.lacking:
        whole = replace(state, lacking=frozenset())
        again = _count_complete(captures, whole) - _count_complete(captures, state)
        yield _Batch(tuple(state.lacking), again, None)
    sent = state.rows
    for device in get_last_seqs(database):
        for log in iter_unsent_logs(database, kind, device, sent):
            yield _Batch(log.objects, log.captures, log)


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
