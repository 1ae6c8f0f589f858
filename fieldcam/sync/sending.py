"""Sends what a place does not have yet: the images first, then the rows that name them."""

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
"""Files of rows that are made while images are on their way: up to 40 MB."""


class SyncProgress(NamedTuple):
    """How many of the pictures that a place does not have yet have arrived."""

    pictures: int
    of: int
    """In the end those that did: a picture that is damaged here goes nowhere."""


class _Batch(NamedTuple):
    """Objects, and the rows that rest on them where these are not there yet."""

    objects: tuple[str, ...]
    pictures: int
    log: LogFile | None


def send(
    folder: DataFolder, database: Database, transport: Transport, target: str
) -> Iterator[SyncProgress]:
    """Bring a target up to date, and read back what an office said there.

    What was sent before a cut stays sent; calling it again goes on from there. What was sent
    earlier is looked for by name and size, and sent again where it lacks or differs.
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
                    batches.make_one()  # the other files are on their way meanwhile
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
                f"{target} is full: {needed:,.1f} MB of pictures are still to go there.",
                "Free some space there and sync again; what arrived stays.",
            ) from error
        finally:
            # Where even this is cut, the next sync looks at what lies there.
            note(data, memory, arrived=bool(there))


def _damaged(data: Path, transport: Transport, sent: set[str]) -> set[str]:
    """Names of objects that differ in size there: some places replace nothing that they have."""
    sizes = transport.list(OBJECT_FOLDER) if sent else {}
    return {path.rpartition("/")[2] for path in sent if sizes.get(path) != plain_bytes(data / path)}


def _whole(pictures: Iterable[StoredPicture], memory: TargetMemory) -> int:
    """How many lie there with their rows and both images."""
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
    """What has to be sent again, then what is new."""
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
