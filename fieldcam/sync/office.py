"""The office: a data folder that collects what several laptops push to its inbox.

It ingests rows only from devices that have been named, and writes a receipt for each device.
"""

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from socket import gethostname

from msgspec.structs import replace
from sqlite_utils import Database

from fieldcam.disk.durable import write_durably
from fieldcam.errors import BadInput, RemoteError, StorageError
from fieldcam.store.arrivals import copies_of
from fieldcam.store.folder import database_in, kind_of, open_data_folder
from fieldcam.store.queries.devices import (
    DeviceRows,
    device_names,
    device_rows,
    last_numbers,
    taken_logs,
    this_device,
)
from fieldcam.store.rows.orchard import DeviceName
from fieldcam.store.store import Store, open_store
from fieldcam.sync.folder import FolderTransport
from fieldcam.sync.log_text import DAMAGED
from fieldcam.sync.names import RECEIPT_FOLDER, LogName, ReceiptName, RowNumbers, object_path
from fieldcam.sync.places import check_tree, marked_place, place_of, way_between
from fieldcam.sync.receipts import Receipt, dump_receipt, read_receipt
from fieldcam.sync.taking import MISNAMED, UNNAMED, Taken, kind_of_tree, missing_objects, take
from fieldcam.sync.transport import Inbox
from fieldcam.values import DataKind, EntryId

NAMED_SINCE = "data that arrived before it was named; run `fieldcam office ingest` on that inbox"


@dataclass(frozen=True, slots=True)
class DeviceStanding:
    """The status of one laptop at the office."""

    device: EntryId
    name: str
    """The name given by the office. The rows of an unnamed device are not ingested."""
    rows: DeviceRows
    gaps: tuple[tuple[int, int], ...]
    """The ranges of missing sequence numbers."""
    missing: int
    """The number of missing image files."""
    refused: tuple[str, ...]


@contextmanager
def open_office(database: Path, inbox: Inbox) -> Iterator[Store]:
    """Open the office's data folder, creating it for the inbox's kind of data if necessary."""
    folder = database.parent
    check_tree(inbox)
    kind = kind_of(folder)
    if kind is None:
        if isinstance(inbox, FolderTransport) and folder.resolve() == inbox.folder.resolve():
            raise BadInput(f"{folder} is the inbox.", "Put the database in a separate folder.")
        kind = kind_of_tree(inbox) or DataKind.FIELD
        open_data_folder(folder, kind, database.name)
    if database_in(folder) != database:
        raise BadInput(
            f"{folder} already holds the database {database_in(folder).name}.",
            "Use a separate folder for each office.",
        )
    with open_store(folder, kind) as store:
        yield store


def ingest(store: Store, inbox: Inbox) -> Taken:
    """Ingest the new files in an inbox and write a receipt for each device.

    A read-only inbox is not an error. Its receipts are written on a later run.
    """
    # A laptop that is also the office admits itself.
    known = frozenset({*device_names(store.database), store.identity.device})
    # Forwarded rows of a cloned disk carry the clone's derived ID.
    admitted = known.union(*map(copies_of, known))
    found = take(store, inbox, admitted.__contains__)
    office = marked_place(FolderTransport(store.folder.path))
    folder = way_between(inbox, store.folder.path)
    answers = {
        ReceiptName(office, device).path: dump_receipt(replace(receipt, folder=folder))
        for device, receipt in _receipts(store, found, admitted).items()
    }
    for path, content in answers.items():
        write_durably(store.folder.path / path, content)
    damaged = [log.path for log, why in found.refused.items() if why == DAMAGED]
    try:
        for path in (*damaged, *map(object_path, found.damaged)):
            inbox.set_aside(path)
        for path, content in answers.items():
            inbox.write(path, content)
    except (StorageError, RemoteError) as error:
        found.unanswered = error.message
    return found


def is_second(store: Store, inbox: Inbox) -> bool:
    """Return whether only other offices have receipts in an inbox, which suggests a typo."""
    names = map(ReceiptName.parse, inbox.list(RECEIPT_FOLDER))
    offices = {name.office for name in names if name}
    return bool(offices) and place_of(FolderTransport(store.folder.path)) not in offices


def name_device(store: Store, beginning: str, name: str) -> EntryId:
    """Name and admit the device whose ID has this prefix, among those seen in an inbox."""
    if not beginning.strip():
        raise BadInput(
            "No device ID was given.", "Run `fieldcam office status` to list the devices."
        )
    seen = [device for device in answers_of(store.folder.path) if device.startswith(beginning)]
    if len(seen) != 1:
        raise BadInput(
            f"{'No device' if not seen else 'More than one device'} at this office has an"
            f" ID that starts with {beginning!r}.",
            "Run `fieldcam office status` to list the devices.",
        )
    for device, known in device_names(store.database).items():
        if known.casefold() == name.casefold() and device != seen[0]:
            raise BadInput(f"Device {device[:8]} is already named {known}.", "Choose another name.")
    store.append(DeviceName(seen[0], name))
    return seen[0]


def device_standings(database: Database, data: Path) -> tuple[DeviceStanding, ...]:
    """Return the status of every device that has pushed something or was named."""
    names, answers = device_names(database), answers_of(data)
    if (own := this_device(database)) in answers:
        names.setdefault(own, "this machine")
    there = last_numbers(database).keys() | answers.keys()
    copies = {
        copy: f"{name}, machine {number}"
        for device, name in names.items()
        for number, copy in enumerate(copies_of(device), 2)
        if copy in there
    }
    names |= copies
    # Rejected logs are reported with their reason and not as gaps.
    refused = (path for receipt in answers.values() for path in receipt.refused)
    numbers = RowNumbers.of({*taken_logs(database), *refused})
    missing = {(each.device, each.name) for each in missing_objects(database, data)}
    missed = Counter(device for device, _ in missing)
    return tuple(
        DeviceStanding(
            device=device,
            name=names.get(device, ""),
            rows=device_rows(database, device),
            # A clone continues the sequence numbers of its original.
            gaps=() if device in copies else numbers.gaps(device),
            missing=missed[device],
            refused=_reasons(answers.get(device, Receipt()), named=device in names),
        )
        for device in sorted({*names, *answers}, key=lambda each: (names.get(each, ""), each))
    )


def _reasons(receipt: Receipt, *, named: bool) -> tuple[str, ...]:
    said = receipt.refused.values()
    return tuple(sorted({NAMED_SINCE if named and why == UNNAMED else why for why in said}))


def answers_of(data: Path) -> dict[EntryId, Receipt]:
    """Return the office's latest receipt for each device. Other folders have none."""
    return {
        path.stem: read_receipt(path) for path in sorted(data.glob(f"{RECEIPT_FOLDER}/*/*.json"))
    }


def _receipts(store: Store, found: Taken, admitted: frozenset[EntryId]) -> dict[EntryId, Receipt]:
    """Build a receipt for each device that has logs in the inbox."""
    refused: dict[EntryId, dict[str, str]] = {device: {} for device in found.devices}
    for log, why in {**found.refused, **found.partly}.items():
        refused[log.device][log.path] = why
    for path in found.strange:
        if (of_device := refused.get(path.split("/")[1])) is not None:
            of_device[path] = MISNAMED
    # Do not confirm rows that a laptop pulled without admitting their device.
    logs = [log for log in map(LogName.parse, taken_logs(store.database)) if log]
    taken = [log for log in logs if log.device in admitted]
    missing = missing_objects(store.database, store.folder.path)
    names = frozenset(each.name for each in missing)
    return {
        device: Receipt(
            office=gethostname(),
            written_at=datetime.now(UTC),
            taken=frozenset(log.path for log in taken if log.device == device),
            missing=names,
            refused=refused[device],
        )
        for device in found.devices
    }
