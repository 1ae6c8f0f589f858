"""What lies at a place now of what a data folder sent there, and what offices say of it."""

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path
from tempfile import TemporaryDirectory

from msgspec.structs import replace
from sqlite_utils import Database

from fieldcam.store.arrivals import find_cloned_devices
from fieldcam.store.queries.devices import get_ingested_logs, get_last_seqs, list_stored_objects
from fieldcam.sync.folder import FolderTransport
from fieldcam.sync.memory import RemoteState, is_known, save_state
from fieldcam.sync.names import (
    LOG_FOLDER,
    OBJECT_FOLDER,
    RECEIPT_FOLDER,
    ReceiptName,
    SeqRanges,
    get_object_path,
)
from fieldcam.sync.places import is_on_same_disk, load_remote_state, read_remote_id
from fieldcam.sync.receipts import Receipt, read_receipt
from fieldcam.sync.transport import Transport

MAX_RECEIPTS = 1000
"""The limit over all offices and devices. A crew with one office has about ten."""


def refresh_remote_state(
    data: Path, database: Database, transport: Transport, target: str
) -> RemoteState:
    """Update a remote's saved state from its file listing and receipts.

    Raises:
        RemoteUnreachableError: If it is not the folder that was synced to before.
    """
    state = load_remote_state(data, target, transport)
    listing = transport.list(LOG_FOLDER, OBJECT_FOLDER, RECEIPT_FOLDER)
    taken, copied = get_ingested_logs(database), find_cloned_devices(database)
    # A clone's row may share its number with a local row that was never pushed.
    of_copies = {path for path in taken - state.sent if path.split("/")[1] in copied}
    sent = frozenset(path for path in state.sent | taken - of_copies if listing.get(path))
    # Receipts that this folder wrote as an office confirm nothing.
    own, devices = read_remote_id(FolderTransport(data)), get_last_seqs(database)
    receipts = [
        name.path
        for name in map(ReceiptName.parse, sorted(listing))
        if name and name.office != own and name.device in devices
    ]
    state = replace(
        state,
        reached_at=datetime.now(UTC),
        shares_disk=is_on_same_disk(data, target),
        sent=sent,
        of_copies=frozenset(path for path in of_copies if listing.get(path)),
        lacking=_find_lacking(database, listing, SeqRanges.from_logs(sent)),
        receipts=_fetch_receipts(transport, receipts[:MAX_RECEIPTS]),
    )
    save_if_used(data, state, arrived=False)
    return state


def _fetch_receipts(transport: Transport, receipts: Sequence[str]) -> dict[str, Receipt]:
    with TemporaryDirectory() as name:
        folder = Path(name)
        return {path: read_receipt(folder / path) for path in transport.get(receipts, folder)}


def save_if_used(data: Path, state: RemoteState, *, arrived: bool) -> None:
    """Save a remote's state, unless it never received anything and may be a typo."""
    if arrived or state.sent or state.of_copies or is_known(data, state.target, state.place):
        save_state(data, state)


def _find_lacking(database: Database, sizes: Mapping[str, int], sent: SeqRanges) -> frozenset[str]:
    """Return the objects that these rows reference and that are missing or differ in size."""
    if not sent.ranges:
        return frozenset()
    return frozenset(
        each.name
        for each in list_stored_objects(database)
        if (each.device, each.seq) in sent and sizes.get(get_object_path(each.name)) != each.bytes
    )
