"""`fieldcam office`: commands for the machine that collects the laptops' data."""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

from cyclopts import Parameter

from fieldcam._util.command_line import Json, create_group
from fieldcam._util.text import format_count
from fieldcam.errors import MissingExtraError
from fieldcam.ui.cli.console import emit, emit_either, emit_json, narrate
from fieldcam.ui.cli.options import DataFolder, Name
from fieldcam.ui.cli.sync import (
    ask_to_pair,
    format_open_matters,
    format_pull_result,
    retire_fingerprint,
)

if TYPE_CHECKING:
    from fieldcam.storage.store.store import StoreReader
    from fieldcam.storage.sync.office import DeviceStatus


app = create_group("office", "Collect the data that several laptops sync.")


def resolve_office_database(data: Path | None) -> Path:
    """Return the path of the data folder's database, which need not exist yet."""
    from fieldcam.storage.store.folder import find_database, resolve_data_path

    return find_database(resolve_data_path(data))


@app.command
def ingest(inbox: str, /, *, data: DataFolder = None) -> None:
    """Import the data that the laptops have synced.

    In a terminal, it asks whether to accept each new laptop. Scripts use `office name`.

    Args:
        inbox: The drive or the folder that the laptops sync to.
    """
    from fieldcam.storage.store.store import open_read_only
    from fieldcam.workflows.syncing import ingest_at_office, list_inboxes

    database = resolve_office_database(data)
    for address in list_inboxes(database.parent, inbox, narrate):
        narrate(f"Ingesting {address}")
        found = ingest_at_office(database.parent, address, ask_to_pair, narrate)
        for line in format_pull_result(found):
            narrate(line)
        if found.receipt_error:
            narrate(
                "Could not write the receipts, so the laptops will get them later:"
                f" {found.receipt_error}"
            )
    with open_read_only(database.parent) as store:
        for line in format_open_matters(store):
            narrate(line)
    _print_status(database, as_json=False)


@app.command(name="name")
def admit(fingerprint: str, name: Name, /, *, data: DataFolder = None) -> None:
    """Name a device and accept its data.

    Args:
        fingerprint: As `fieldcam sync --status` shows it on the laptop.
        name: Such as "Crew 2".
    """
    from fieldcam.storage.store.signing import format_fingerprint
    from fieldcam.storage.store.store import open_store
    from fieldcam.storage.sync.office import name_device

    with open_store(resolve_office_database(data).parent) as store:
        device = name_device(store, fingerprint, name)
    emit(
        f"{format_fingerprint(device)} is now {name}. The next `fieldcam office ingest`"
        " will include its data.\nThat laptop's next sync asks about this office. A script runs:\n"
        f"  fieldcam sync --trust-office {format_fingerprint(store.identity.device)}"
    )


@app.command
def retire(fingerprint: str, /, *, data: DataFolder = None) -> None:
    """Stop trusting a lost laptop or office.

    Args:
        fingerprint: As `office status` shows it.
    """
    retire_fingerprint(resolve_office_database(data).parent, fingerprint)
    narrate("The laptops that trust this office learn it from the receipts of the next ingest.")


@app.command(name="status")
def show_status(*, as_json: Json = False, data: DataFolder = None) -> None:
    """Show what arrived, what is missing and what conflicts."""
    _print_status(resolve_office_database(data), as_json=as_json)


def _print_status(path: Path, *, as_json: bool) -> None:
    """Print the office's fingerprint, each device's status and the conflicts."""
    from fieldcam.storage.store.signing import format_fingerprint
    from fieldcam.storage.store.store import open_read_only
    from fieldcam.storage.sync.office import list_device_statuses

    with open_read_only(path.parent) as store:
        devices = list_device_statuses(store)
        conflicts = list(_iter_conflicts(store))
    own = format_fingerprint(store.own_devices[-1]) if store.own_devices else "not known yet"
    lines = [f"This office's fingerprint is {own}.", *_format_statuses(devices)]
    for conflict in conflicts:
        lines.append(f'Conflict in "{conflict["block"]}" about {conflict["subject"]}:')
        for claim in conflict["claims"]:
            device = f"{claim['name']} ({claim['device'][:8]})"
            lines.append(f"  {claim['id'][:8]}  {device}: {claim['value']}")
        lines[-1] += " (in use)"
    if conflicts:
        lines.append("Run `fieldcam office resolve ID` with the ID of the side that is right.")
    if any(conflict["subject"].startswith("the tree of tag") for conflict in conflicts):
        lines.append(
            "If two crews gave one tag to two clusters, their sizes are mixed, and one crew's may"
            " hide the other's. `fieldcam block split` separates the crews' work if each created"
            " the block. Otherwise, give one cluster a new tag, and measure both again. If the tags"
            " are from tables that fieldcam 0.12.0 imported, import those tables again instead."
        )
    statuses = [_status_to_dict(status) for status in devices]
    emit_either(as_json, {"fingerprint": own, "devices": statuses, "conflicts": conflicts}, lines)


def _iter_conflicts(store: StoreReader) -> Iterator[dict[str, Any]]:
    """Yield each conflict as JSON, with the ID, the device and the value of each side."""
    from fieldcam.storage.sync.office import get_device_names

    names = dict.fromkeys(store.own_devices, "this machine") | get_device_names(store)
    for season in store.iter_seasons():
        for conflict in season.conflicts:
            claims = [
                {
                    "id": statement.entry.id,
                    "device": statement.entry.device,
                    "name": names.get(statement.entry.device, "device"),
                    "value": statement.event.describe(),
                }
                for statement in conflict.claims
            ]
            yield {"block": season.block.label, "subject": conflict.subject, "claims": claims}


@app.command
def resolve(record: Annotated[str, Parameter(name="ID")], /, *, data: DataFolder = None) -> None:
    """Keep one side of a conflict.

    Args:
        record: The ID that `office status` shows for it.
    """
    from fieldcam.season.commands.teamwork import resolve_conflict
    from fieldcam.storage.store.tables import open_with_tables

    with open_with_tables(resolve_office_database(data).parent) as store:
        for conflict in resolve_conflict(store, record):
            emit(f"Resolved the conflict about {conflict.subject}.")


def _format_statuses(found: tuple[DeviceStatus, ...]) -> Iterator[str]:
    """Yield lines describing each laptop's synced data, or how to admit an unnamed one."""
    from fieldcam.storage.store.signing import format_fingerprint

    if not found:
        yield "No device has synced yet."
    for status in found:
        fingerprint = format_fingerprint(status.device)
        if status.is_retired:
            yield f"{fingerprint} is retired. Its earlier data is kept, and newer data is ignored."
            continue
        if not status.name and status.earlier_name:
            yield f"{status.earlier_name} is paired with another office. To accept it here, run:"
            yield f"  fieldcam office name {fingerprint} {shlex.quote(status.earlier_name)}"
            continue
        if not status.name:
            yield "An unknown device has synced. If `fieldcam sync --status` on one of your laptops"
            yield "shows this fingerprint, run:"
            yield f"  fieldcam office name {fingerprint} NAME"
            continue
        seen = "nothing yet"
        if status.last_at is not None:
            seen = f"{format_count(status.captures, 'photo')}, last seen"
            seen += f" {status.last_at.astimezone():%d %b %Y %H:%M}"
        yield f"{status.name} ({fingerprint}): {seen}"
        if status.is_cloned:
            yield "  two machines have used its key; the work of both is kept"
        yield from (f"  missing: log entries {first} to {last}" for first, last in status.gaps)
        if status.missing:
            yield f"  missing: {format_count(status.missing, 'file')}"
        yield from (f"  rejected: {reason}" for reason in status.refused)


def _status_to_dict(status: DeviceStatus) -> dict[str, object]:
    from fieldcam.storage.store.signing import format_fingerprint

    document = asdict(status)
    at = status.last_at
    document["fingerprint"] = format_fingerprint(status.device)
    document["last_at"] = None if at is None else at.isoformat()
    return document


@app.command
def authorize(key: Path, /, *, inbox: Path) -> None:
    """Print the authorized_keys line that gives a laptop access.

    Args:
        key: The laptop's public key, such as id_ed25519.pub.
        inbox: The only folder that the laptop may access.
    """
    from fieldcam.storage.sync.office import NO_OVERWRITE, build_authorized_line

    emit(line := build_authorized_line(key, inbox))
    if NO_OVERWRITE not in line:
        narrate("With rsync older than 3.3, the key can overwrite files. Ingest would detect that.")
    narrate("Append this line to ~/.ssh/authorized_keys in the account that the laptops use.")


@app.command
def mirror(address: str, /, *, as_json: Json = False, data: DataFolder = None) -> None:
    """Copy the SQL tables to PostgreSQL.

    Args:
        address: Such as `postgresql://fieldcam@server/orchard`.
    """
    from fieldcam.storage.store.store import open_store

    try:
        from fieldcam.storage.store.postgres import SCHEMA, describe_server, update_mirror
    except ImportError as error:
        raise MissingExtraError.for_package("Mirroring", "psycopg[binary]") from error
    # Check this first, so that no other error can print a password.
    server = describe_server(address)
    with open_store(resolve_office_database(data).parent) as store:
        found = update_mirror(store, address)
    if as_json:
        emit_json(asdict(found))
    else:
        updated = format_count(found.blocks, "block")
        emit(f"{server} has {format_count(found.rows, 'row')}. Updated {updated}.")
        narrate(f"The tables are in the schema {SCHEMA}: SET search_path TO {SCHEMA};")


@app.command
def datasette(*, data: DataFolder = None) -> None:
    """Print Datasette metadata for the database."""
    from fieldcam.storage.store.datasette import build_metadata

    path = resolve_office_database(data)
    emit(build_metadata(path.stem))
    narrate(
        f"Save this to a file such as questions.json, and run: datasette {path} --metadata"
        " questions.json"
    )
