"""A laptop's two-way sync and an office's ingest, each with its side of the pairing.

The command line, the app and the demo all use these functions, and differ only in how they show
progress and ask the pairing question.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from functools import partial
from itertools import count
from pathlib import Path

from fieldcam._util import system
from fieldcam._util.atomic import UNPLUGGED_HINT
from fieldcam._util.text import escape_surrogates, format_count
from fieldcam.errors import RemoteError, RemoteUnreachableError, StorageError
from fieldcam.storage.store.folder import find_database, read_data_kind
from fieldcam.storage.store.signing import format_fingerprint
from fieldcam.storage.store.store import StoreReader, open_read_only
from fieldcam.storage.store.tables import update_tables
from fieldcam.storage.sync import office
from fieldcam.storage.sync.corrections import Corrections, pull_corrections
from fieldcam.storage.sync.drives import (
    find_format_1_folders,
    find_inboxes,
    find_sync_folders,
    is_known_folder,
    is_sync_folder,
)
from fieldcam.storage.sync.pull import PullResult
from fieldcam.storage.sync.push import push_folder, refresh_remote_state
from fieldcam.storage.sync.remotes import (
    get_remote_id,
    is_on_same_disk,
    load_remote_state,
    normalize_address,
    normalize_existing_address,
    open_inbox,
    open_remote,
)
from fieldcam.storage.sync.state import trust_office
from fieldcam.storage.sync.status import RemoteStatus, SyncStatus, Unsynced, compute_sync_status
from fieldcam.storage.sync.transport import FolderTransport

DRIVE_FOLDER = "fieldcam-sync"
"""The folder that a drive gets unless it has a sync folder."""
READ_ONLY = "is read-only. Check its lock switch, or plug it in again."
Ask = Callable[[str], bool]
"""Answers a pairing question. Only a person who has compared the fingerprint may say yes."""


@dataclass(frozen=True, slots=True)
class Drive:
    """A drive that is plugged in."""

    name: str
    folder: Path
    """The folder on it to sync to, which need not exist."""
    is_known: bool = False
    """Whether this data folder has synced to it before."""
    problem: str = ""
    """Why it cannot be used, as the rest of a sentence that begins with its name."""


@dataclass(frozen=True, slots=True)
class SyncResult:
    """The status after a sync to one remote."""

    status: SyncStatus
    remote: RemoteStatus
    corrections: Corrections = Corrections()  # noqa: RUF009 (it is immutable)

    @property
    def is_confirmed(self) -> bool:
        """Whether trusted offices have confirmed all photos and records."""
        status = self.status
        has_photos = status.confirmed == status.captures
        return has_photos and 0 < status.records == status.records_confirmed


def find_drives(data: Path) -> list[Drive]:
    """Return the drives that are plugged in, except the one with the data folder.

    Those that were used before come first, and those that cannot be used last.
    """
    drives = (_inspect_drive(data, root) for root in system.list_media_drives())
    return sorted(filter(None, drives), key=lambda drive: (bool(drive.problem), not drive.is_known))


def _inspect_drive(data: Path, root: Path) -> Drive | None:
    name = escape_surrogates(root.name or root.drive)
    try:
        next(root.iterdir(), None)  # A failing drive raises here.
        if is_on_same_disk(data, str(root)):
            return None
        folders = find_sync_folders(data, root)
    except OSError as error:
        return Drive(name, root, problem=f"cannot be read: {error.strerror}. {UNPLUGGED_HINT}")
    # A folder of that name may hold simulated data.
    names = (DRIVE_FOLDER if number == 1 else f"{DRIVE_FOLDER}-{number}" for number in count(1))
    free = (root / name for name in names if not is_sync_folder(root / name))
    folder = folders[0] if folders else next(free)
    is_writable = system.is_writable(folder if folders else root)
    is_known = any(is_known_folder(data, folder) for folder in folders)
    return Drive(name, folder, is_known, "" if is_writable else READ_ONLY)


def sync_to_remote(
    store: StoreReader, target: str, on_progress: Callable[[int, int], None], ask: Ask
) -> SyncResult:
    """Push a data folder to a remote, and fetch the offices' receipts and corrections there.

    Args:
        store: The data folder.
        target: The remote's normalized address.
        on_progress: Receives the number of photos copied and the number to copy. It may raise to
            cancel the sync. The next one continues after the files that have arrived.
        ask: Is asked whether to trust each unknown office that has left a receipt.

    Raises:
        FieldcamError: If the remote is unreachable, full or unsuitable.
    """
    data = store.folder.path
    transport = open_remote(target)

    def push() -> None:
        with closing(push_folder(store, transport, target)) as steps:
            for step in steps:
                if step.total:
                    on_progress(step.done, step.total)

    # The photos go first, so that no fault in what comes back can hold them up.
    push()
    corrections = pull_corrections(store, transport)
    if corrections.has_arrived:
        push()  # A corrected list may have made this folder store later ones anew.
    state = load_remote_state(data, target, transport)
    if state.sent != state.log_bytes.keys():
        raise RemoteError(
            f"{target} keeps an incomplete log and does not allow replacing it.",
            "Sync again after the office's next ingest, which removes it within a day.",
        )
    result = _load_result(store, target, state.place, corrections)
    for fingerprint in result.remote.unknown_offices:
        if ask(format_office_question(fingerprint)):
            result = accept_office(store, result, fingerprint)
    return result


def format_office_question(fingerprint: str) -> str:
    """Return a laptop's pairing question."""
    return (
        f"An office has left a receipt. Its fingerprint is\n\n  {fingerprint}\n\n"
        "Does `fieldcam office status` at your office show the same?"
    )


def accept_office(store: StoreReader, result: SyncResult, fingerprint: str) -> SyncResult:
    """Trust an office, and fetch its receipts and corrections without writing to the remote.

    If the drive has been unplugged since the sync that gave `result`, the next one fetches them.
    """
    trust_office(store.folder.path, fingerprint)
    remote = result.remote
    corrections = result.corrections
    with suppress(RemoteUnreachableError, StorageError):
        transport = open_remote(remote.target)
        if get_remote_id(transport) == remote.place:
            corrections = corrections.join(pull_corrections(store, transport))
            refresh_remote_state(store, transport, remote.target)
    return _load_result(store, remote.target, remote.place, corrections)


def _load_result(
    store: StoreReader, target: str, remote_id: str, corrections: Corrections
) -> SyncResult:
    status = compute_sync_status(store)
    for remote in status.targets:
        if (remote.target, remote.place) == (target, remote_id):
            return SyncResult(status, remote, corrections)
    raise RemoteError(f"{target} has received nothing.", "Check the address, and sync again.")


def format_sync_result(result: SyncResult, max_changes: int | None = None) -> list[str]:
    """Return two lines, on the remote and on the office, and more for problems and changes."""
    status = result.status
    remote = result.remote
    content = format_count(status.records - remote.records_waiting, "record")
    if status.captures:
        photos = format_count(remote.sent + remote.confirmed, "photo")
        content = f"{photos} and {content}"
    copied = f"{remote.target.removesuffix(':')} now has {content}."
    if left := Unsynced(remote.waiting, remote.records_waiting).label:
        copied += f" It still lacks {left}."
    if remote.shares_disk and not result.is_confirmed:
        copied += " It is on this computer, so it is not a backup."
    elif remote.place and not remote.shares_disk:
        copied += " It is safe to unplug the drive."
    fingerprint = f"This laptop's fingerprint is {status.fingerprint}."
    if status.is_office and not status.records_confirmed:
        confirmed = (
            "Laptops get the corrections with their next sync. This office's fingerprint is"
            f" {status.fingerprint}."
        )
    elif result.is_confirmed:
        confirmed = "The office has confirmed all of them."
    elif status.records_confirmed:
        confirmed = f"The office has confirmed the earlier ones. {fingerprint}"
    else:
        confirmed = f"No office has confirmed them yet with `fieldcam office ingest`. {fingerprint}"
    problems = *result.corrections.problems, *iter_remote_problems(remote)
    changes = _format_changes(result.corrections.changes, max_changes)
    return [copied, confirmed, *problems, *changes]


def _format_changes(changes: Sequence[str], max_changes: int | None) -> Iterator[str]:
    if changes:
        yield f"Received {format_count(len(changes), 'change')} from the office:"
    listed = changes[:max_changes]
    yield from (f"  {change}" for change in listed)
    if others := len(changes) - len(listed):
        yield f"  and {others:,} more"


def iter_remote_problems(remote: RemoteStatus) -> Iterator[str]:
    """Yield a line for each problem of a remote that needs a person."""
    for reason in remote.refused:
        yield f"The office rejected data from {reason}."
    for fingerprint in remote.unknown_offices:
        yield (
            "An unknown office's receipt was ignored. If `fieldcam office status` shows this"
            " fingerprint, sync again and say yes, or run:"
            f" fieldcam sync --trust-office {fingerprint}"
        )
    if remote.lacking:
        yield (
            f"{format_count(remote.lacking, 'file')} missing or corrupted on the remote. The next"
            " sync resends the files that are intact here, and `fieldcam verify` lists the others."
        )


def list_inboxes(data: Path, text: str, warn: Callable[[str], None]) -> list[str]:
    """Return the addresses to ingest for what a user typed, which may be a whole drive.

    `warn` receives a line on each further folder there that is not read.

    Raises:
        FieldcamError: If the address is invalid, or nothing is there.
    """
    address = normalize_address(text)
    folders = find_inboxes(data, address)
    for folder in find_format_1_folders(address):
        if folder not in folders:
            warn(f"Skipped {folder}, which is of fieldcam 0.4.0. Upgrade that laptop's data.")
    if not folders:
        return [normalize_existing_address(text)]
    foreign = set[Path]()
    if read_data_kind(data) is not None:
        with open_read_only(data) as store:
            is_foreign = partial(office.is_other_office, store)
            foreign = {folder for folder in folders if is_foreign(FolderTransport(folder))}
    # A restored office is new to its own inbox, which is then the only one or the named one.
    inboxes = [folder for folder in folders if folder not in foreign or str(folder) == address]
    inboxes = inboxes or folders[:1]
    for folder in sorted(foreign.difference(inboxes)):
        warn(f"Skipped {folder}, which another office reads. To ingest it too, name it.")
    return list(map(str, inboxes))


def ingest_at_office(
    data: Path, address: str, ask: Ask, warn: Callable[[str], None] = lambda text: None
) -> PullResult:
    """Ingest an inbox into an office's data folder, and leave receipts in the inbox.

    Args:
        data: The office's data folder, which is created if necessary.
        address: The inbox's normalized address.
        ask: Is asked whether to accept each unknown laptop. Its data is ingested in the same run.
        warn: Receives a warning before the first question.
    """
    inbox = open_inbox(address)
    with office.open_office(find_database(data), inbox) as store:
        if office.is_other_office(store, inbox):
            warn(
                f"This inbox has receipts from another office, so {data} will act as a second"
                " office. If it replaces that one, run `fieldcam office retire` with the old"
                " fingerprint."
            )
        for device in office.list_unknown_devices(store, inbox):
            question = (
                f"A new laptop has synced. Its fingerprint is\n\n  {format_fingerprint(device)}\n\n"
                "Does one of your laptops show the same after a sync?"
            )
            if ask(question):
                office.admit_device(store, device)
        try:
            return office.ingest_inbox(store, inbox)
        finally:
            update_tables(store)
