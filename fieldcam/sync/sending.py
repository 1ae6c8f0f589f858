"""Pushing to a remote: first the images, then the rows that reference them."""

from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from msgspec.structs import replace
from sqlite_utils import Database

from fieldcam.disk.durable import storage_error
from fieldcam.errors import TargetFull
from fieldcam.store.folder import DataFolder
from fieldcam.store.queries.devices import (
    StoredPicture,
    last_numbers,
    stored_objects,
    stored_pictures,
)
from fieldcam.sync.at_once import Ahead
from fieldcam.sync.folder import plain_bytes
from fieldcam.sync.log_text import LogFile
from fieldcam.sync.looking import look_at, note
from fieldcam.sync.memory import TargetMemory
from fieldcam.sync.names import OBJECT_FOLDER, object_path
from fieldcam.sync.outgoing import logs_beside
from fieldcam.sync.places import check_still_there, marked_place, shares_disk
from fieldcam.sync.transport import Transport
from fieldcam.values import DataKind

AHEAD = 16
"""The number of logs prepared while images upload, which takes up to 40 MB."""


class SyncProgress(NamedTuple):
    """The number of captures pushed, out of those that the remote lacked."""

    pictures: int
    of: int
    """The total. The last update excludes captures that are corrupted locally."""


class _Batch(NamedTuple):
    """Objects to push, with the log that references them unless it was pushed before."""

    objects: tuple[str, ...]
    pictures: int
    log: LogFile | None


def send(
    folder: DataFolder, database: Database, transport: Transport, target: str
) -> Iterator[SyncProgress]:
    """Update a remote and read its receipts, yielding progress.

    An interrupted push resumes on the next call. Files pushed earlier are checked by name and size,
    and pushed again if they are missing or differ.
    """
    data = folder.path
    with TemporaryDirectory() as name:
        memory = look_at(data, database, transport, target)
        pictures = stored_pictures(database)
        before, done, there = _whole(pictures, memory), 0, set[str]()
        total = len(pictures) - before
        try:
            place = marked_place(transport)
            memory = replace(memory, place=place, shares_disk=shares_disk(data, target))
            yield SyncProgress(0, total)
            batches = Ahead(_batches(database, folder.kind, memory, pictures), AHEAD)
            for batch in batches:
                check_still_there(target, place, transport)
                new = [path for path in map(object_path, batch.objects) if path not in there]
                for count, path in enumerate(transport.put(data, new), 1):
                    there.add(path)
                    batches.make_one()  # Other files upload in the meantime.
                    yield SyncProgress(done + batch.pictures * count // len(new), total)
                if batch.log is not None:
                    check_still_there(target, place, transport)
                    _send_log(transport, batch.log, Path(name))
                    memory = replace(memory, sent=memory.sent | {batch.log.name.path})
                memory = replace(
                    memory, lacking=_not_in(there, memory.lacking.union(batch.objects))
                )
                done += batch.pictures
            memory = replace(memory, lacking=memory.lacking | _damaged(data, transport, there))
            arrived = _whole(pictures, memory) - before
            yield SyncProgress(arrived, arrived)
        except TargetFull as error:
            needed = _bytes_to_come(database, memory, there) / 1e6
            raise TargetFull(
                f"{target} is full, and {needed:,.1f} MB of photos remain to be synced.",
                "Free some space there and sync again. The files already copied are kept.",
            ) from error
        finally:
            # If this is interrupted too, the next sync lists the remote.
            note(data, memory, arrived=bool(there))


def _damaged(data: Path, transport: Transport, sent: set[str]) -> set[str]:
    """Return the objects whose remote size differs. Some remotes never overwrite a file."""
    sizes = transport.list(OBJECT_FOLDER) if sent else {}
    return {path.rpartition("/")[2] for path in sent if sizes.get(path) != plain_bytes(data / path)}


def _whole(pictures: Iterable[StoredPicture], memory: TargetMemory) -> int:
    """Count the captures whose row and both images are on the remote."""
    sent = memory.rows
    return sum(
        (each.device, each.seq) in sent and memory.lacking.isdisjoint(each.files)
        for each in pictures
    )


def _bytes_to_come(database: Database, memory: TargetMemory, there: set[str]) -> int:
    sent = memory.rows
    left = {
        each.name: each.bytes
        for each in stored_objects(database)
        if (each.device, each.seq) not in sent or each.name in memory.lacking
    }
    return sum(size for name, size in left.items() if object_path(name) not in there)


def _batches(
    database: Database, kind: DataKind, memory: TargetMemory, pictures: Sequence[StoredPicture]
) -> Iterator[_Batch]:
    """Yield the objects that must be pushed again, then the new logs."""
    if memory.lacking:
        whole = replace(memory, lacking=frozenset())
        again = _whole(pictures, whole) - _whole(pictures, memory)
        yield _Batch(tuple(memory.lacking), again, None)
    sent = memory.rows
    for device in last_numbers(database):
        for log in logs_beside(database, kind, device, sent):
            yield _Batch(log.objects, log.pictures, log)


def _not_in(there: set[str], names: Iterable[str]) -> frozenset[str]:
    return frozenset(name for name in names if object_path(name) not in there)


def _send_log(transport: Transport, log: LogFile, staging: Path) -> None:
    file = staging / log.name.path
    try:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(log.content)
    except OSError as error:
        raise storage_error(file, error) from error
    list(transport.put(staging, [log.name.path]))
    file.unlink()
