"""`fieldcam sync`: pushing captures and annotations to a remote, and pulling from one."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import asdict
from functools import cache, partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from cyclopts import Parameter

from fieldcam._util.command_line import Json, Switch, parse_with
from fieldcam._util.text import format_count
from fieldcam.errors import FieldcamError, InputError, RemoteUnreachableError
from fieldcam.ui.cli.console import ask, emit, emit_json, is_interactive, narrate, open_progress
from fieldcam.ui.cli.options import DataFolder

if TYPE_CHECKING:
    from fieldcam.storage.store.store import Store, StoreReader
    from fieldcam.storage.sync.layout import LogName
    from fieldcam.storage.sync.pull import PullResult
    from fieldcam.storage.sync.status import SyncStatus
    from fieldcam.types import EntryId


Fingerprint = Annotated[str, Parameter(metavar="FINGERPRINT")]


def sync(
    target: str | None = None,
    /,
    *,
    status: Switch = False,
    pull: Switch = False,
    forget: Switch = False,
    trust_office: Fingerprint | None = None,
    retire: Fingerprint | None = None,
    trust: Annotated[Sequence[str], parse_with(str, "FINGERPRINT", repeated=True)] = (),
    as_json: Json = False,
    data: DataFolder = None,
) -> None:
    """Copy photos to a remote, and fetch the office's corrections.

    Args:
        target: A drive, a folder, `HOST:DIR` or `s3://BUCKET/DIR` (default: all known remotes).
        status: Show the sync status without syncing.
        pull: Fetch everything instead, including other laptops' photos.
        forget: Stop syncing to TARGET; its files are kept.
        trust_office: Accept this office's receipts and corrections from now on; `office status`
            shows its fingerprint.
        retire: Accept no more receipts or data from this lost office or laptop.
        trust: With `--pull`, accept this device's data without asking. Can be repeated.
    """
    from fieldcam.storage.store.folder import (
        open_existing_folder,
        read_data_kind,
        resolve_data_path,
    )
    from fieldcam.storage.store.signing import parse_fingerprint
    from fieldcam.storage.sync import state
    from fieldcam.storage.sync.drives import locate_remotes, resolve_drive
    from fieldcam.storage.sync.remotes import normalize_address

    data = resolve_data_path(data)
    fingerprints = frozenset(map(parse_fingerprint, trust))
    if trust and not pull:
        raise InputError("--trust needs --pull.", "To trust an office, use --trust-office.")
    if trust_office is not None:
        state.trust_office(open_existing_folder(data).path, parse_fingerprint(trust_office))
    if retire is not None:
        retire_fingerprint(data, retire)
    if forget:
        _forget(data, target)
    elif pull and not status:
        _pull_folders(data, target, partial(_pull, data, fingerprints=fingerprints))
    elif not status:
        push = partial(_push, data, report=narrate if as_json else emit)
        if target is None:
            _sync_all(push, *locate_remotes(data))
        else:
            push(normalize_address(resolve_drive(data, normalize_address(target))))
    if target is None and not status and read_data_kind(data) is None:
        return  # A timer may run before the first walk.
    if as_json:
        emit_json(_status_to_dict(_load_status(data)))
    elif status or pull or not state.list_remotes(data):
        emit("\n".join(format_status(_load_status(data))))


def retire_fingerprint(data: Path, fingerprint: str) -> None:
    """Retire a device, and say what that means."""
    from fieldcam.storage.store.store import open_store
    from fieldcam.storage.sync.office import retire_device

    with open_store(data) as store:
        laptops = retire_device(store, fingerprint)
    narrate(f"Retired {fingerprint}. The data that it has already sent is kept.")
    if laptops:
        narrate(f"This office now accepts its laptops: {', '.join(laptops)}.")
        narrate(f"On each, run once: {_format_trust_command(store)}")


def _format_trust_command(store: Store) -> str:
    from fieldcam.storage.store.signing import format_fingerprint

    return f"fieldcam sync --trust-office {format_fingerprint(store.identity.device)}"


def _explain_restored_offices(store: Store) -> Iterator[str]:
    """Yield how a folder that was restored from an office's backup takes that office's place."""
    from fieldcam.storage.journal.events import DeviceNamed
    from fieldcam.storage.store.signing import format_fingerprint
    from fieldcam.storage.sync.state import read_trusted_offices

    offices = (
        statement.entry.device for statement in store.load_catalog().facts.select(DeviceNamed)
    )
    known = {format_fingerprint(store.identity.device), *read_trusted_offices(store.folder.path)}
    for office in sorted(set(map(format_fingerprint, offices)) - known):
        yield "This includes an office's data. If this folder replaces that office, pair it again:"
        yield f"  here, to take over its laptops: fieldcam office retire {office}"
        yield f"  on each laptop: {_format_trust_command(store)}"


def _forget(data: Path, target: str | None) -> None:
    """Remove the remote `target` from the data folder's list of known sync remotes."""
    from fieldcam.storage.sync.remotes import normalize_address
    from fieldcam.storage.sync.state import forget_remote, list_remotes

    known = "Run `fieldcam sync --status` to list the known remotes."
    if target is None:
        raise InputError("--forget needs a TARGET.", known)
    name = target if target in list_remotes(data) else normalize_address(target)
    if name not in list_remotes(data):
        raise InputError(f"{name} is not a known remote.", known)
    forget_remote(data, name)
    narrate(f"Forgot {name}. Nothing was deleted there.")


def _pull_folders(data: Path, target: str | None, pull: Callable[[str], None]) -> None:
    """Pull from a remote, or from all sync folders of a drive, and name any that are left there."""
    from fieldcam.storage.sync.drives import find_inboxes, is_sync_folder, locate_remotes
    from fieldcam.storage.sync.remotes import normalize_address, normalize_existing_address

    absent: list[str] = []
    if target is None:
        present, absent = locate_remotes(data)
    else:
        address = normalize_address(target)
        is_one_folder = is_sync_folder(Path(address)) and not os.path.ismount(address)
        folders = [] if is_one_folder else find_inboxes(data, address)
        present = list(map(str, folders)) or [normalize_existing_address(target)]
    beside = {str(folder) for remote in present for folder in find_inboxes(data, remote)}
    for folder in sorted(beside.difference(present)):
        narrate(f"Skipped {folder}, which is another sync folder. To pull it too, name it.")
    if target is not None and len(present) == 1:
        pull(present[0])  # That an only remote is unreachable is an error.
    else:
        _sync_all(pull, present, absent)


def _sync_all(
    exchange: Callable[[str], None], present: Sequence[str], absent: Sequence[str]
) -> None:
    """Call `exchange` (push or pull) for each present remote, continuing after errors.

    An unreachable remote is reported on stderr but does not count as an error.
    """
    from fieldcam.storage.sync.drives import explain_absence

    if not (present or absent):
        narrate("No remote is set up yet. Run `fieldcam sync TARGET` first.")
    failures = []
    for target in (*present, *absent):
        try:
            if target in absent:
                raise explain_absence(target)
            exchange(target)
        except RemoteUnreachableError as error:
            narrate(f"{target.removesuffix(':')}: {error}")
        except FieldcamError as error:
            narrate(f"Syncing with {target} failed.")
            failures.append(error)
    for other in failures[1:]:
        narrate(str(other))
    if failures:
        raise failures[0]


def _push(data: Path, target: str, report: Callable[[str], None]) -> None:
    """Send the data folder's new records and photos to the remote `target`, and `report` that."""
    from fieldcam.storage.store.store import open_store
    from fieldcam.workflows.syncing import format_sync_result, sync_to_remote

    with open_store(data) as store, ExitStack() as progress:

        def pair(question: str) -> bool:
            progress.close()  # The bar would hide what is typed.
            return ask_to_pair(question)

        result = sync_to_remote(store, target, progress.enter_context(open_progress("photo")), pair)
    report("\n".join(format_sync_result(result)))


def ask_to_pair(question: str) -> bool:
    """Ask a pairing question. Without a terminal, the answer is no."""
    return is_interactive() and ask(f"{question} [y/N]").lower() in ("y", "yes")


def _pull(data: Path, target: str, fingerprints: frozenset[str]) -> None:
    """Fetch records and photos from a remote. The `fingerprints` are those of --trust."""
    from fieldcam.storage.store.folder import find_data_path, get_demo_path, read_data_kind
    from fieldcam.storage.store.signing import format_fingerprint
    from fieldcam.storage.store.tables import open_with_tables
    from fieldcam.storage.sync.logs import detect_data_kind
    from fieldcam.storage.sync.pull import NOT_ADMITTED, pull_remote
    from fieldcam.storage.sync.push import refresh_remote_state
    from fieldcam.storage.sync.remotes import load_remote_state, open_remote
    from fieldcam.storage.sync.state import read_trusted_offices
    from fieldcam.types import DataKind

    transport = open_remote(target)
    load_remote_state(data, target, transport)
    remote_kind = detect_data_kind(transport, target)
    kind = read_data_kind(data) or remote_kind or DataKind.FIELD
    if kind is DataKind.SIMULATED and data == find_data_path(None):
        raise InputError(
            f"The photos on the remote are simulated, but {data} is for real photos.",
            f"Use another folder: `fieldcam --data {get_demo_path(data)} sync {target} --pull`.",
        )
    with open_with_tables(data, kind) as store:
        admits = _make_admission(store, fingerprints)
        known = store.journal.list_devices().keys()
        # The receipts say which devices were retired, and after the pull, what is confirmed.
        if read_trusted_offices(data):
            refresh_remote_state(store, transport, target)
        found = pull_remote(store, transport, admits)
        refresh_remote_state(store, transport, target)
        has_new_device = store.journal.list_devices().keys() != known
        restored = _explain_restored_offices(store) if has_new_device else ()
        narrate(f"From {target.removesuffix(':')}:")
        for line in (*format_pull_result(found), *format_open_matters(store), *restored):
            narrate(line)
    found.check_readable()
    unknown = {
        format_fingerprint(log.device) for log, why in found.refused.items() if why == NOT_ADMITTED
    }
    if unknown and not is_interactive():
        options = " ".join(f"--trust {fingerprint}" for fingerprint in sorted(unknown))
        raise InputError(
            f"The data of {format_count(len(unknown), 'unknown device')} was not pulled.",
            "Compare each fingerprint with `fieldcam sync --status` on that device, and add"
            f" {options}.",
        )


def _make_admission(store: Store, fingerprints: frozenset[str]) -> Callable[[EntryId], bool]:
    """Return a predicate for trusted devices, which asks the user once about each new one."""
    from fieldcam.storage.store.signing import format_fingerprint
    from fieldcam.storage.sync.state import load_all_states, read_trusted_offices
    from fieldcam.storage.sync.trust import get_admitted_devices

    data = store.folder.path
    # After a recovery, only the sync state remembers this folder's earlier identity.
    pushed = (path.split("/")[1] for state in load_all_states(data) for path in state.sent)
    devices = *store.journal.list_devices(), *get_admitted_devices(store), *pushed
    known = {*map(format_fingerprint, devices), *fingerprints, *read_trusted_offices(data)}

    @cache
    def is_trusted(device: EntryId) -> bool:
        fingerprint = format_fingerprint(device)
        question = f"Is {fingerprint} the fingerprint of one of your laptops or of your office?"
        return fingerprint in known or ask_to_pair(question)

    return is_trusted


def format_open_matters(store: StoreReader) -> Iterator[str]:
    """Yield what needs attention after entries have arrived."""
    from fieldcam.ui.cli.blocks import format_likely_duplicates

    if missing := store.journal.count_missing():
        yield f"Warning: {format_count(missing, 'record')} missing. Sync the laptops again."
    yield from format_likely_duplicates(store.load_catalog())


def _load_status(data: Path) -> SyncStatus:
    """Open the data folder read-only and return how much of it has been synced."""
    from fieldcam.storage.store.store import open_read_only
    from fieldcam.storage.sync.status import compute_sync_status

    with open_read_only(data) as store:
        return compute_sync_status(store)


def format_status(status: SyncStatus) -> Iterator[str]:
    """Format the overall sync status, followed by each remote's."""
    from fieldcam.workflows.syncing import iter_remote_problems

    photos_kept = f"{status.confirmed:,} confirmed by an office"
    records_kept = f"{status.records_confirmed:,} confirmed"
    if status.is_office:
        photos_kept = f"{status.received:,} received from laptops"
        records_kept = f"{status.records_received:,} received"
    yield (
        f"{format_count(status.captures, 'photo')}: {photos_kept},"
        f" {status.waiting:,} only on this disk."
    )
    yield (
        f"{format_count(status.records, 'record')}, such as caliper sizes: {records_kept},"
        f" {status.records_waiting:,} only on this disk."
    )
    if status.is_office and all(remote.shares_disk for remote in status.targets):
        yield "This office has no backup. Run `fieldcam backup` with a folder on another disk."
    if status.absent:
        photos = format_count(status.absent, "photo")
        yield f"{photos} arrived without images, and no known remote has them."
    yield f"This machine's fingerprint is {status.fingerprint}."
    for earlier in status.earlier_fingerprints:
        yield f"Before it was copied or restored, it was {earlier}."
    seen = set[str]()
    for remote in status.targets:
        other = " (another drive)" if remote.target in seen else ""
        seen.add(remote.target)
        at = remote.reached_at
        reached = (
            "never reached" if at is None else f"last reached {at.astimezone():%d %b %Y %H:%M}"
        )
        yield f"{remote.target.removesuffix(':')}{other}: {reached}"
        sent = f"{remote.confirmed:,} confirmed, {remote.sent:,} sent"
        yield f"  photos: {sent}, {remote.waiting:,} waiting"
        if remote.records_waiting:
            yield f"  {format_count(remote.records_waiting, 'record')} waiting"
        if remote.shares_disk:
            yield "  on the same disk as the data folder or in memory, so it is not a backup"
        yield from (f"  {line}" for line in iter_remote_problems(remote))


def format_pull_result(found: PullResult) -> Iterator[str]:
    """Format the outcome of a pull."""
    yield f"Received {format_count(found.new, 'record')} and {format_count(found.files, 'file')}."
    if not found.devices:
        yield "No laptop has synced there. Is this the folder that the laptops sync to?"
    if found.corrupt:
        images = format_count(len(found.corrupt), "file")
        yield f"{images} arrived corrupted. On a machine that has an intact copy, run"
        yield "`fieldcam backup` to that folder, or `fieldcam sync` to another remote."
    for (device, reason), logs in _group_rejected(found.refused).items():
        rows = f"log entries {logs[0].first} to {logs[-1].last}"
        yield f"Skipped from device {device[:8]}: {rows}; {reason}."
    for log, which in found.partial.items():
        yield f"Skipped from device {log.device[:8]}: {which}."
    if found.incomplete:
        yield f"{format_count(len(found.incomplete), 'file')} incomplete; the next run will retry."


def _group_rejected(refused: Mapping[LogName, str]) -> dict[tuple[str, str], list[LogName]]:
    """Group rejected logs by device and reason, so that each group takes one line."""
    found: dict[tuple[str, str], list[LogName]] = {}
    for log, reason in sorted(refused.items()):
        found.setdefault((log.device, reason), []).append(log)
    return found


def _status_to_dict(status: SyncStatus) -> dict[str, object]:
    document = asdict(status)
    for target in document["targets"]:
        at = target["reached_at"]
        target["reached_at"] = None if at is None else at.isoformat()
    return document
