"""The office: a data folder that collects what several laptops push to its inbox.

It ingests only entries that were signed by devices which it has admitted by naming them, and it
writes a signed receipt for each device.
"""

import errno
import re
import shlex
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from itertools import starmap
from pathlib import Path

from msgspec.structs import replace

from fieldcam._util.atomic import write_durably
from fieldcam._util.limits import PUBLIC_KEY, read_untrusted
from fieldcam._util.text import decode_text
from fieldcam.errors import InputError, StorageError, StorageFullError
from fieldcam.storage.journal import events
from fieldcam.storage.store.folder import (
    check_present,
    find_database,
    open_data_folder,
    read_data_kind,
)
from fieldcam.storage.store.signing import format_fingerprint, parse_fingerprint
from fieldcam.storage.store.store import Store, StoreReader, open_store
from fieldcam.storage.sync.layout import (
    LOG_FOLDER,
    RECEIPT_FOLDER,
    LogName,
    ReceiptName,
    SeqRanges,
    get_object_path,
)
from fieldcam.storage.sync.logs import CORRUPT_LOG, INCOMPLETE_LOG, detect_data_kind
from fieldcam.storage.sync.pull import NOT_ADMITTED, PullResult, find_missing_objects, pull_remote
from fieldcam.storage.sync.remotes import check_not_data_folder
from fieldcam.storage.sync.state import (
    Receipt,
    distrust_office,
    dump_receipt,
    load_all_states,
    load_newest_receipts,
    read_office_receipts,
    read_retired,
    read_trusted_offices,
    reinstate,
)
from fieldcam.storage.sync.transport import FolderTransport, Inbox
from fieldcam.storage.sync.trust import find_retirements, get_admitted_devices
from fieldcam.types import DataKind, EntryId

ARRIVED_BEFORE_NAMING = (
    "data that arrived before the device was named; run `fieldcam office ingest` on that inbox"
)
RRSYNC = "/usr/bin/rrsync"
"""Ships with rsync on Debian and Ubuntu, and rejects any path outside its folder."""
_RRSYNC_OPTIONS = ("-munge", "-no-del", "-no-lock")
"""Disable links, forbid deleting, and allow concurrent laptops."""
NO_OVERWRITE = "-no-overwrite"
"""The option that forbids overwriting, which rrsync has had since version 3.3.0."""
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
    """The name given by the office. The entries of an unnamed device are not ingested."""
    captures: int
    last_at: datetime | None
    """The time of its last entry, by its own clock."""
    gaps: tuple[tuple[int, int], ...]
    """The ranges of missing sequence numbers."""
    missing: int
    """The number of missing image files."""
    refused: tuple[str, ...]
    is_retired: bool = False
    is_cloned: bool = False
    """Whether two machines have used its key, as after copying a whole disk."""
    earlier_name: str = ""
    """The name that another office gave it, such as the one whose backup this folder is."""


@contextmanager
def open_office(database: Path, inbox: Inbox) -> Iterator[Store]:
    """Open the office's data folder, creating it for the inbox's kind of data if necessary."""
    folder = database.parent
    check_not_data_folder(inbox)
    inbox_kind = detect_data_kind(inbox, "The inbox")
    kind = read_data_kind(folder)
    if kind is None:
        if isinstance(inbox, FolderTransport) and folder.resolve() == inbox.folder.resolve():
            raise InputError(f"{folder} is the inbox.", "Give a separate folder as --data.")
        kind = inbox_kind or DataKind.FIELD
        open_data_folder(folder, kind, database.name)
    if find_database(folder) != database:
        raise InputError(
            f"{folder} already holds the database {find_database(folder).name}.",
            "Use a separate folder for each office.",
        )
    with open_store(folder, kind) as store:
        yield store


def get_device_names(store: StoreReader) -> dict[EntryId, str]:
    """Return the latest name that any office has given to each device."""
    return {
        event.device: event.name for event in store.load_catalog().facts.all(events.DeviceNamed)
    }


def ingest_inbox(store: Store, inbox: Inbox) -> PullResult:
    """Ingest the new files in an inbox and write a receipt for each device.

    A read-only or full folder is not an error. Its receipts are written on a later run.

    Raises:
        FieldcamError: If the inbox fails or is disconnected. What has arrived is kept.
    """
    _record_retirements(store)
    # A laptop that is also the office admits itself.
    admitted = get_admitted_devices(store)
    result = pull_remote(store, inbox, admitted.__contains__)
    data = store.folder.path
    key = store.identity.key
    earlier = (
        receipt.written_at for receipt in read_office_receipts(data).values() if receipt.written_at
    )
    # The laptops act on this list, so it must not pass on what any of them has merely stated.
    retired = frozenset(
        fingerprint
        for fingerprint, retirement in find_retirements(store).items()
        if retirement.author in (None, *store.own_devices)
    )
    header = Receipt(
        retired=retired,
        kept=frozenset(
            path
            for path in store.journal.list_ingested_logs()
            if format_fingerprint(path.split("/")[1]) in retired
        ),
        written_at=max(
            [datetime.now(UTC), *(issued_at + timedelta(microseconds=1) for issued_at in earlier)]
        ),
    )
    receipts = {}
    check_present(data)
    for device, receipt in _build_receipts(store, header, result, admitted).items():
        name = ReceiptName(key.device, device)
        receipts[name.path] = dump_receipt(name, receipt, key)
        write_durably(data / name.path, receipts[name.path])
    damaged = [log.path for log, reason in result.refused.items() if reason == CORRUPT_LOG]
    partial = [log.path for log, reason in result.refused.items() if reason == INCOMPLETE_LOG]
    damaged += filter(inbox.is_settled, (*partial, *map(get_object_path, result.incomplete)))
    # A restored office may lack what it confirmed under its earlier identity.
    gone = {
        *header.retired,
        *map(format_fingerprint, store.own_devices[:-1]),
    }
    try:
        names = filter(None, map(ReceiptName.parse, inbox.list(RECEIPT_FOLDER)))
        void = [name.path for name in names if format_fingerprint(name.office) in gone]
        for path in (*damaged, *void, *map(get_object_path, result.corrupt)):
            inbox.quarantine(path)
        for path, content in receipts.items():
            inbox.write(path, content)
    except StorageError as error:
        if not _is_read_only_or_full(error):
            raise
        result.receipt_error = error.message
    result.check_readable()
    return result


def _record_retirements(store: Store) -> None:
    """Move into the journal, and so into backups, the retirements that it lacks."""
    data = store.folder.path
    reported = (receipt.retired for receipt in load_newest_receipts(data).values())
    for fingerprint in sorted(read_retired(data).difference(*reported)):
        store.append(_build_retirement(store, fingerprint))
        distrust_office(data, fingerprint)
        reinstate(data, fingerprint)


def _build_retirement(store: Store, fingerprint: str) -> events.DeviceRetired:
    devices = store.journal.list_devices().items()
    last_seqs = {format_fingerprint(device): summary.last_seq for device, summary in devices}
    return events.DeviceRetired(fingerprint, last_seqs.get(fingerprint, 0))


def _is_read_only_or_full(error: StorageError) -> bool:
    cause = error.__cause__
    is_read_only = isinstance(cause, OSError) and cause.errno == errno.EROFS
    return is_read_only or isinstance(cause, PermissionError | StorageFullError)


def is_other_office(store: StoreReader, inbox: Inbox) -> bool:
    """Return whether only other offices have receipts in an inbox, which suggests a typo."""
    names = map(ReceiptName.parse, inbox.list(RECEIPT_FOLDER))
    retired = find_retirements(store)
    offices = {n.office for n in names if n and format_fingerprint(n.office) not in retired}
    return bool(offices) and offices.isdisjoint(store.own_devices)


def list_unknown_devices(store: Store, inbox: Inbox) -> list[EntryId]:
    """Return the devices with logs in an inbox that the office has neither admitted nor retired."""
    logs = filter(None, map(LogName.parse, inbox.list(LOG_FOLDER)))
    devices = {log.device for log in logs} - get_admitted_devices(store)
    retired = find_retirements(store)
    return sorted(device for device in devices if format_fingerprint(device) not in retired)


def admit_device(store: Store, device: EntryId) -> None:
    """Admit a device under the name that another office gave it, or else under a number."""
    names = get_device_names(store)
    store.append(events.DeviceNamed(device, names.get(device, f"Laptop {len(names) + 1}")))


def name_device(store: Store, typed: str, name: str) -> EntryId:
    """Name and admit the device with this fingerprint, among those seen in an inbox."""
    fingerprint = parse_fingerprint(typed)
    seen = read_office_receipts(store.folder.path)
    known = *seen, *store.journal.list_devices().keys() - set(store.own_devices)
    device = next((key for key in known if format_fingerprint(key) == fingerprint), None)
    if device is None:
        raise InputError(
            f"No device with the fingerprint {fingerprint} has synced to this office.",
            "Check it on the laptop with `fieldcam sync --status`, and ingest its data first.",
        )
    store.append(events.DeviceNamed(device, name))
    reinstate(store.folder.path, fingerprint)
    return device


def retire_device(store: Store, typed: str) -> list[str]:
    """Accept nothing more from a laptop or an office, and keep what it has already sent.

    If a retired office's data is in this folder, its laptops are admitted under their names, and
    the devices that it had retired stay retired.

    Returns:
        Those names.

    Raises:
        InputError: If the fingerprint is invalid, unknown or this folder's own.
    """
    data = store.folder.path
    fingerprint = parse_fingerprint(typed)
    if fingerprint == format_fingerprint(store.identity.device):
        raise InputError(f"{fingerprint} is this machine.", "Retire it on another one.")
    namings = store.load_catalog().facts.select(events.DeviceNamed)
    admitted = get_admitted_devices(store)
    retirements = find_retirements(store)
    offices = (office for state in load_all_states(data) for office in state.unknown_offices)
    known = *store.journal.list_devices(), *admitted, *read_office_receipts(data), *offices
    if fingerprint not in {
        *map(format_fingerprint, known),
        *read_trusted_offices(data),
        *retirements,
    }:
        raise InputError(
            f"This machine knows no device with the fingerprint {fingerprint}.",
            "`fieldcam office status` lists the laptops.",
        )
    adopted = {
        statement.event.device: statement.event.name
        for statement in namings
        if format_fingerprint(statement.entry.device) == fingerprint
        and statement.event.device not in admitted
        and format_fingerprint(statement.event.device) not in {fingerprint, *retirements}
    }
    inherited = (
        events.DeviceRetired(other, retirement.last_seq)
        for other, retirement in retirements.items()
        if retirement.author and format_fingerprint(retirement.author) == fingerprint
    )
    named = starmap(events.DeviceNamed, adopted.items())
    store.append(_build_retirement(store, fingerprint), *inherited, *named)
    distrust_office(data, fingerprint)
    return list(adopted.values())


def list_device_statuses(store: StoreReader) -> tuple[DeviceStatus, ...]:
    """Return the status of every device that has pushed something or was named."""
    data = store.folder.path
    journal = store.journal
    receipts = read_office_receipts(data)
    known = journal.list_devices()
    names = dict.fromkeys(receipts.keys() & set(store.own_devices), "this machine")
    admitted = get_admitted_devices(store)
    retired = find_retirements(store)
    given = get_device_names(store)
    names |= {key: name for key, name in given.items() if key in admitted}
    # Rejected logs are reported with their reason and not as gaps.
    refused = (path for receipt in receipts.values() for path in receipt.refused)
    numbers = SeqRanges.from_logs({*journal.list_ingested_logs(), *refused})
    missing = {(file.device, file.name) for file in find_missing_objects(store)}
    missed = Counter(device for device, _ in missing)
    return tuple(
        DeviceStatus(
            device=device,
            name=names.get(device, ""),
            captures=journal.count_captures(device),
            last_at=journal.find_last_time(device),
            is_cloned=device in known and known[device].is_cloned,
            gaps=numbers.find_gaps(device),
            missing=missed[device],
            refused=_list_reasons(receipts.get(device, Receipt()), is_admitted=device in names),
            is_retired=format_fingerprint(device) in retired,
            earlier_name="" if device in names else given.get(device, ""),
        )
        for device in sorted(
            {*names, *receipts}, key=lambda device: (names.get(device, ""), device)
        )
    )


def _list_reasons(receipt: Receipt, *, is_admitted: bool) -> tuple[str, ...]:
    """Return the distinct reasons why a device's logs were rejected, sorted.

    A device that the office has admitted since then needs no admission, but another ingest.
    """
    reasons = set(receipt.refused.values())
    if is_admitted and NOT_ADMITTED in reasons:
        reasons.remove(NOT_ADMITTED)
        reasons.add(ARRIVED_BEFORE_NAMING)
    return tuple(sorted(reasons))


def _build_receipts(
    store: Store, header: Receipt, result: PullResult, admitted: frozenset[EntryId]
) -> dict[EntryId, Receipt]:
    """Add the ingested and the rejected logs of each device to the fields of `header`."""
    refused: dict[EntryId, dict[str, str]] = {device: {} for device in result.devices}
    for log, reason in {**result.refused, **result.partial}.items():
        refused[log.device][log.path] = reason
    # Do not confirm entries that a laptop pulled without admitting their device.
    logs = [log for log in map(LogName.parse, store.journal.list_ingested_logs()) if log]
    taken = [log for log in logs if log.device in admitted]
    missing = frozenset(file.name for file in find_missing_objects(store))
    return {
        device: replace(
            header,
            taken=frozenset(log.path for log in taken if log.device == device),
            missing=missing,
            refused=refused[device],
        )
        for device in result.devices
    }


def build_authorized_line(key: Path, inbox: Path) -> str:
    """Build the authorized_keys line that restricts a public key to rsync in the inbox.

    Raises:
        InputError: If the file is not one public key, or the inbox path cannot be quoted.
    """
    text = decode_text(read_untrusted(key, PUBLIC_KEY))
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
    options = list(_RRSYNC_OPTIONS)
    with suppress(OSError):
        if NO_OVERWRITE.encode() in Path(RRSYNC).read_bytes():
            options.append(NO_OVERWRITE)
    command = shlex.join([RRSYNC, *options, folder])
    comment = "".join(c for c in found["comment"] or "" if c.isprintable())
    return f'restrict,command="{command}" {found["kind"]} {found["key"]} {comment}'.rstrip()
