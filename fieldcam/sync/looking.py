"""What lies at a place now of what a data folder sent there, and what offices say of it."""

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path
from tempfile import TemporaryDirectory

from msgspec.structs import replace
from sqlite_utils import Database

from fieldcam.store.arrivals import copied_devices
from fieldcam.store.queries.devices import last_numbers, stored_objects, taken_logs
from fieldcam.sync.folder import FolderTransport
from fieldcam.sync.memory import TargetMemory, is_known, remember
from fieldcam.sync.names import (
    LOG_FOLDER,
    OBJECT_FOLDER,
    RECEIPT_FOLDER,
    ReceiptName,
    RowNumbers,
    object_path,
)
from fieldcam.sync.places import memory_of, place_of, shares_disk
from fieldcam.sync.receipts import Receipt, read_receipt
from fieldcam.sync.transport import Transport

MAX_RECEIPTS = 1000
"""The limit over all offices and devices. A crew with one office has about ten."""


def look_at(data: Path, database: Database, transport: Transport, target: str) -> TargetMemory:
    """Update a remote's saved state from its file listing and receipts.

    Raises:
        RemoteUnreachableError: If it is not the folder that was synced to before.
    """
    memory = memory_of(data, target, transport)
    there = transport.list(LOG_FOLDER, OBJECT_FOLDER, RECEIPT_FOLDER)
    taken, copied = taken_logs(database), copied_devices(database)
    # A clone's row may share its number with a local row that was never pushed.
    of_copies = {path for path in taken - memory.sent if path.split("/")[1] in copied}
    sent = frozenset(path for path in memory.sent | taken - of_copies if there.get(path))
    # Receipts that this folder wrote as an office confirm nothing.
    own, devices = place_of(FolderTransport(data)), last_numbers(database)
    receipts = [
        name.path
        for name in map(ReceiptName.parse, sorted(there))
        if name and name.office != own and name.device in devices
    ]
    memory = replace(
        memory,
        reached_at=datetime.now(UTC),
        shares_disk=shares_disk(data, target),
        sent=sent,
        of_copies=frozenset(path for path in of_copies if there.get(path)),
        lacking=_lacking(database, there, RowNumbers.of(sent)),
        receipts=_fetched(transport, receipts[:MAX_RECEIPTS]),
    )
    note(data, memory, arrived=False)
    return memory


def _fetched(transport: Transport, receipts: Sequence[str]) -> dict[str, Receipt]:
    with TemporaryDirectory() as name:
        folder = Path(name)
        return {path: read_receipt(folder / path) for path in transport.get(receipts, folder)}


def note(data: Path, memory: TargetMemory, *, arrived: bool) -> None:
    """Save a remote's state, unless it never received anything and may be a typo."""
    if arrived or memory.sent or memory.of_copies or is_known(data, memory.target, memory.place):
        remember(data, memory)


def _lacking(database: Database, sizes: Mapping[str, int], sent: RowNumbers) -> frozenset[str]:
    """Return the objects that these rows reference and that are missing or differ in size."""
    if not sent.ranges:
        return frozenset()
    return frozenset(
        each.name
        for each in stored_objects(database)
        if (each.device, each.seq) in sent and sizes.get(object_path(each.name)) != each.bytes
    )
