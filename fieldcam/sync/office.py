"""The office: a data folder that collects what several laptops push to its inbox.

It ingests rows only from devices that have been named, and writes a receipt for each device.
"""

import re
import shlex
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from socket import gethostname

from msgspec.structs import replace
from sqlite_utils import Database

from fieldcam._util.limits import PUBLIC_KEY, read_untrusted
from fieldcam.errors import InputError, RemoteError, StorageError
from fieldcam.io.atomic import write_durably
from fieldcam.store.folder import find_database, open_data_folder, read_data_kind
from fieldcam.store.ingest import derive_clone_ids
from fieldcam.store.queries.devices import (
    DeviceRows,
    get_device_names,
    get_ingested_logs,
    get_last_seqs,
    get_local_device,
    summarize_device,
)
from fieldcam.store.rows.orchard import DeviceName
from fieldcam.store.store import Store, open_store
from fieldcam.sync.layout import RECEIPT_FOLDER, LogName, ReceiptName, SeqRanges, get_object_path
from fieldcam.sync.logs import CORRUPT_LOG
from fieldcam.sync.pull import (
    MISNAMED,
    UNNAMED,
    PullResult,
    detect_data_kind,
    find_missing_objects,
    pull_remote,
)
from fieldcam.sync.remotes import (
    check_not_data_folder,
    ensure_remote_id,
    get_office_path,
    read_remote_id,
)
from fieldcam.sync.state import Receipt, dump_receipt, read_receipt
from fieldcam.sync.transport import FolderTransport, Inbox
from fieldcam.types import DataKind, EntryId

ARRIVED_BEFORE_NAMING = (
    "data that arrived before the device was named; run `fieldcam office ingest` on that inbox"
)
RRSYNC = "/usr/bin/rrsync"
"""Ships with rsync on Debian and Ubuntu, and rejects any path outside its folder."""
_RRSYNC_OPTIONS = ("-munge", "-no-del", "-no-overwrite", "-no-lock")
"""Disable links, forbid deleting and overwriting, and allow concurrent laptops."""
_KEY = re.compile(
    r"(?P<kind>(?:ssh|sk-ssh|ecdsa|sk-ecdsa)-[\w@.-]+) (?P<key>[A-Za-z0-9+/]{40,}={0,2})"
    r"(?: (?P<comment>[^\n]*))?\n?",
    re.ASCII,
)


@dataclass(frozen=True, slots=True)
class DeviceStatus:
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
    check_not_data_folder(inbox)
    kind = read_data_kind(folder)
    if kind is None:
        if isinstance(inbox, FolderTransport) and folder.resolve() == inbox.folder.resolve():
            raise InputError(f"{folder} is the inbox.", "Give a separate folder as --data.")
        kind = detect_data_kind(inbox) or DataKind.FIELD
        open_data_folder(folder, kind, database.name)
    if find_database(folder) != database:
        raise InputError(
            f"{folder} already holds the database {find_database(folder).name}.",
            "Use a separate folder for each office.",
        )
    with open_store(folder, kind) as store:
        yield store


def ingest_inbox(store: Store, inbox: Inbox) -> PullResult:
    """Ingest the new files in an inbox and write a receipt for each device.

    A read-only inbox is not an error. Its receipts are written on a later run.
    """
    # A laptop that is also the office admits itself.
    known = frozenset({*get_device_names(store.database), store.identity.device})
    # Forwarded rows of a cloned disk carry the clone's derived ID.
    admitted = known.union(*map(derive_clone_ids, known))
    result = pull_remote(store, inbox, admitted.__contains__)
    office = ensure_remote_id(FolderTransport(store.folder.path))
    folder = get_office_path(inbox, store.folder.path)
    receipts = {
        ReceiptName(office, device).path: dump_receipt(replace(receipt, folder=folder))
        for device, receipt in _build_receipts(store, result, admitted).items()
    }
    for path, content in receipts.items():
        write_durably(store.folder.path / path, content)
    damaged = [log.path for log, reason in result.refused.items() if reason == CORRUPT_LOG]
    try:
        for path in (*damaged, *map(get_object_path, result.corrupt)):
            inbox.quarantine(path)
        for path, content in receipts.items():
            inbox.write(path, content)
    except (StorageError, RemoteError) as error:
        result.receipt_error = error.message
    return result


def is_other_office(store: Store, inbox: Inbox) -> bool:
    """Return whether only other offices have receipts in an inbox, which suggests a typo."""
    names = map(ReceiptName.parse, inbox.list(RECEIPT_FOLDER))
    offices = {name.office for name in names if name}
    return bool(offices) and read_remote_id(FolderTransport(store.folder.path)) not in offices


def name_device(store: Store, prefix: str, name: str) -> EntryId:
    """Name and admit the device whose ID has this prefix, among those seen in an inbox."""
    if not prefix.strip():
        raise InputError(
            "No device ID was given.", "Run `fieldcam office status` to list the devices."
        )
    seen = [
        device for device in read_office_receipts(store.folder.path) if device.startswith(prefix)
    ]
    if len(seen) != 1:
        raise InputError(
            f"{'No device' if not seen else 'More than one device'} at this office has an"
            f" ID that starts with {prefix!r}.",
            "Run `fieldcam office status` to list the devices.",
        )
    for device, known in get_device_names(store.database).items():
        if known.casefold() == name.casefold() and device != seen[0]:
            raise InputError(
                f"Device {device[:8]} is already named {known}.", "Choose another name."
            )
    store.append(DeviceName(seen[0], name))
    return seen[0]


def list_device_statuses(database: Database, data: Path) -> tuple[DeviceStatus, ...]:
    """Return the status of every device that has pushed something or was named."""
    names, receipts = get_device_names(database), read_office_receipts(data)
    if (own := get_local_device(database)) in receipts:
        names.setdefault(own, "this machine")
    present = get_last_seqs(database).keys() | receipts.keys()
    copies = {
        copy: f"{name}, machine {number}"
        for device, name in names.items()
        for number, copy in enumerate(derive_clone_ids(device), 2)
        if copy in present
    }
    names |= copies
    # Rejected logs are reported with their reason and not as gaps.
    refused = (path for receipt in receipts.values() for path in receipt.refused)
    numbers = SeqRanges.from_logs({*get_ingested_logs(database), *refused})
    missing = {(each.device, each.name) for each in find_missing_objects(database, data)}
    missed = Counter(device for device, _ in missing)
    return tuple(
        DeviceStatus(
            device=device,
            name=names.get(device, ""),
            rows=summarize_device(database, device),
            # A clone continues the sequence numbers of its original.
            gaps=() if device in copies else numbers.find_gaps(device),
            missing=missed[device],
            refused=_list_reasons(receipts.get(device, Receipt()), named=device in names),
        )
        for device in sorted({*names, *receipts}, key=lambda each: (names.get(each, ""), each))
    )


def _list_reasons(receipt: Receipt, *, named: bool) -> tuple[str, ...]:
    """Return the distinct reasons why a device's logs were rejected, sorted.

    If the device is `named` by now, the reason "unnamed" is reworded to say that the logs arrived
    earlier.
    """
    reasons = receipt.refused.values()
    return tuple(
        sorted(
            {ARRIVED_BEFORE_NAMING if named and reason == UNNAMED else reason for reason in reasons}
        )
    )


def read_office_receipts(data: Path) -> dict[EntryId, Receipt]:
    """Return the office's latest receipt for each device. Other folders have none."""
    return {
        path.stem: read_receipt(path) for path in sorted(data.glob(f"{RECEIPT_FOLDER}/*/*.json"))
    }


def _build_receipts(
    store: Store, result: PullResult, admitted: frozenset[EntryId]
) -> dict[EntryId, Receipt]:
    """Build the office's acknowledgment of ingested and rejected logs for each device."""
    refused: dict[EntryId, dict[str, str]] = {device: {} for device in result.devices}
    for log, reason in {**result.refused, **result.partial}.items():
        refused[log.device][log.path] = reason
    for path in result.misnamed:
        if (of_device := refused.get(path.split("/")[1])) is not None:
            of_device[path] = MISNAMED
    # Do not confirm rows that a laptop pulled without admitting their device.
    logs = [log for log in map(LogName.parse, get_ingested_logs(store.database)) if log]
    taken = [log for log in logs if log.device in admitted]
    missing = find_missing_objects(store.database, store.folder.path)
    names = frozenset(each.name for each in missing)
    return {
        device: Receipt(
            office=gethostname(),
            written_at=datetime.now(UTC),
            taken=frozenset(log.path for log in taken if log.device == device),
            missing=names,
            refused=refused[device],
        )
        for device in result.devices
    }


def build_authorized_line(key: Path, inbox: Path) -> str:
    """Build the authorized_keys line that restricts a public key to rsync in the inbox.

    Raises:
        InputError: If the file is not one public key, or the inbox path cannot be quoted.
    """
    text = read_untrusted(key, PUBLIC_KEY).decode(errors="replace")
    if "PRIVATE KEY" in text:
        raise InputError(
            f"{key} is a private key, which must stay on its laptop.", f"Use {key}.pub instead."
        )
    found = _KEY.fullmatch(text)
    if found is None:
        raise InputError(
            f"{key} is not an SSH public key.", "Create one with `ssh-keygen -t ed25519`."
        )
    folder = str(inbox.absolute())
    if '"' in folder or "\\" in folder or not folder.isprintable():
        raise InputError(
            f"The path {inbox} cannot be used in authorized_keys.",
            "Choose one without quotes, backslashes or control characters.",
        )
    command = shlex.join([RRSYNC, *_RRSYNC_OPTIONS, folder])
    comment = "".join(c for c in found["comment"] or "" if c.isprintable())
    return f'restrict,command="{command}" {found["kind"]} {found["key"]} {comment}'.rstrip()
