"""`fieldcam office`: commands for the machine that collects the laptops' data."""

from __future__ import annotations

import argparse
import shlex
from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Any

from fieldcam._util.text import format_count
from fieldcam.cli.arguments import Parser, Subparsers, add_command, add_group, add_json, parse_name
from fieldcam.cli.console import emit, emit_either, emit_json, narrate
from fieldcam.cli.sync import format_open_matters, format_pull_result, retire_fingerprint
from fieldcam.errors import MissingExtraError

if TYPE_CHECKING:
    from fieldcam.store.store import StoreReader
    from fieldcam.sync.office import DeviceStatus


def _register_ingest(actions: Subparsers[Parser]) -> None:
    """Register the `office ingest`, `name`, `retire`, `status` and `resolve` commands."""
    parser = add_command(
        actions, "ingest", "import the data that the laptops have synced", _run_ingest
    )
    parser.add_argument("inbox", metavar="INBOX", help="the folder that the laptops sync to")
    parser = add_command(actions, "name", "name a device and accept its data", _run_name)
    parser.add_argument(
        "device", metavar="FINGERPRINT", help="as `fieldcam sync --status` shows it on the laptop"
    )
    parser.add_argument("name", type=parse_name, metavar="NAME", help="such as Crew 2")
    parser = add_command(actions, "retire", "stop trusting a lost laptop or office", _run_retire)
    parser.add_argument("device", metavar="FINGERPRINT", help="as `office status` shows it")
    parser = add_command(
        actions, "status", "show what arrived, what is missing and what conflicts", _run_status
    )
    add_json(parser)
    parser = add_command(actions, "resolve", "keep one side of a conflict", _run_resolve)
    parser.add_argument("record", metavar="ID", help="the ID that `office status` shows for it")


def resolve_office_database(arguments: argparse.Namespace) -> Path:
    """Return the path of the data folder's database, which need not exist yet."""
    from fieldcam.store.folder import find_database, resolve_data_path

    return find_database(resolve_data_path(arguments.data))


def _run_ingest(arguments: argparse.Namespace) -> None:
    """Run `fieldcam office ingest`: load the laptops' synced data into the database."""
    from fieldcam.store.tables import update_tables
    from fieldcam.sync.office import ingest_inbox, is_other_office, open_office
    from fieldcam.sync.remotes import normalize_existing_address, open_inbox

    database, inbox = (
        resolve_office_database(arguments),
        open_inbox(normalize_existing_address(arguments.inbox)),
    )
    with open_office(database, inbox) as store:
        if is_other_office(store, inbox):
            narrate(
                f"This inbox has receipts from another office, so {database} will act as a second"
                " office. If it replaces that one, run `fieldcam office retire` with the old"
                " fingerprint."
            )
        found = ingest_inbox(store, inbox)
        for line in (*format_pull_result(found), *format_open_matters(store)):
            narrate(line)
        update_tables(store)
    if found.receipt_error:
        narrate(
            "Could not write the receipts, so the laptops will get them later:"
            f" {found.receipt_error}"
        )
    _print_status(database, as_json=False)


def _run_name(arguments: argparse.Namespace) -> None:
    """Run `fieldcam office name`: name a device so that its data is ingested."""
    from fieldcam.store.signing import format_fingerprint
    from fieldcam.store.store import open_store
    from fieldcam.sync.office import name_device

    with open_store(resolve_office_database(arguments).parent) as store:
        device = name_device(store, arguments.device, arguments.name)
    emit(
        f"{format_fingerprint(device)} is now {arguments.name}. The next `fieldcam office ingest`"
        " will include its data.\nOn that laptop, run once:\n"
        f"  fieldcam sync --trust-office {format_fingerprint(store.identity.device)}"
    )


def _run_retire(arguments: argparse.Namespace) -> None:
    retire_fingerprint(resolve_office_database(arguments).parent, arguments.device)
    narrate("The laptops that trust this office learn it from the receipts of the next ingest.")


def _run_status(arguments: argparse.Namespace) -> None:
    _print_status(resolve_office_database(arguments), as_json=arguments.json)


def _print_status(path: Path, *, as_json: bool) -> None:
    """Print the office's fingerprint, each device's status and the conflicts."""
    from fieldcam.store.signing import format_fingerprint
    from fieldcam.store.store import open_read_only
    from fieldcam.sync.office import list_device_statuses

    with open_read_only(path.parent) as store:
        devices, conflicts = list_device_statuses(store), list(_iter_conflicts(store))
    own = format_fingerprint(store.own_devices[-1]) if store.own_devices else "not known yet"
    lines = [f"This office's fingerprint is {own}.", *_format_statuses(devices)]
    for conflict in conflicts:
        lines.append(f'Conflict in "{conflict["block"]}" about {conflict["subject"]}:')
        for claim in conflict["claims"]:
            device = f"{claim['name']} ({claim['device'][:8]})"
            lines.append(f"  {claim['id'][:8]}  {device}: {claim['value']}")
    if conflicts:
        lines.append("Run `fieldcam office resolve ID` with the ID of the side that is right.")
    statuses = [_status_to_dict(each) for each in devices]
    emit_either(as_json, {"fingerprint": own, "devices": statuses, "conflicts": conflicts}, lines)


def _iter_conflicts(store: StoreReader) -> Iterator[dict[str, Any]]:
    """Yield each conflict as JSON, with the ID, the device and the value of each side."""
    from fieldcam.sync.office import get_device_names

    names = dict.fromkeys(store.own_devices, "this machine") | get_device_names(store)
    for season in store.iter_seasons():
        for conflict in season.conflicts:
            claims = [
                {
                    "id": each.entry.id,
                    "device": each.entry.device,
                    "name": names.get(each.entry.device, "device"),
                    "value": each.event.describe(),
                }
                for each in conflict.claims
            ]
            yield {"block": season.block.label, "subject": conflict.subject, "claims": claims}


def _run_resolve(arguments: argparse.Namespace) -> None:
    """Run `fieldcam office resolve`: state one side of a conflict again, so that it counts."""
    from fieldcam.dataset.teamwork import resolve_conflict
    from fieldcam.store.tables import open_with_tables

    with open_with_tables(resolve_office_database(arguments).parent) as store:
        for conflict in resolve_conflict(store, arguments.record):
            emit(f"Resolved the conflict about {conflict.subject}.")


def _format_statuses(found: tuple[DeviceStatus, ...]) -> Iterator[str]:
    """Yield lines describing each laptop's synced data, or how to admit an unnamed one."""
    from fieldcam.store.signing import format_fingerprint

    if not found:
        yield "No device has synced yet."
    for each in found:
        fingerprint = format_fingerprint(each.device)
        if each.is_retired:
            yield f"{fingerprint} is retired. Its earlier data is kept, and newer data is ignored."
            continue
        if not each.name and each.earlier_name:
            yield f"{each.earlier_name} is paired with another office. To accept it here, run:"
            yield f"  fieldcam office name {fingerprint} {shlex.quote(each.earlier_name)}"
            continue
        if not each.name:
            yield "An unknown device has synced. If `fieldcam sync --status` on one of your laptops"
            yield "shows this fingerprint, run:"
            yield f"  fieldcam office name {fingerprint} NAME"
            continue
        seen = "nothing yet"
        if each.last_at is not None:
            seen = f"{format_count(each.captures, 'photo')}, last seen"
            seen += f" {each.last_at.astimezone():%d %b %Y %H:%M}"
        yield f"{each.name} ({fingerprint}): {seen}"
        if each.is_cloned:
            yield "  two machines have used its key; the work of both is kept"
        yield from (f"  missing: records {first} to {last}" for first, last in each.gaps)
        if each.missing:
            yield f"  missing: {format_count(each.missing, 'file')}"
        yield from (f"  rejected: {reason}" for reason in each.refused)


def _status_to_dict(status: DeviceStatus) -> dict[str, object]:
    from fieldcam.store.signing import format_fingerprint

    document, at = asdict(status), status.last_at
    document["fingerprint"] = format_fingerprint(status.device)
    document["last_at"] = None if at is None else at.isoformat()
    return document


def _register_authorize(actions: Subparsers[Parser]) -> None:
    """Register the `office authorize` command."""
    parser = add_command(
        actions,
        "authorize",
        "print the authorized_keys line that gives a laptop access",
        _run_authorize,
    )
    parser.add_argument(
        "key", type=Path, metavar="KEY", help="the laptop's public key, such as id_ed25519.pub"
    )
    parser.add_argument(
        "--inbox",
        type=Path,
        required=True,
        metavar="DIR",
        help="the only folder that the laptop may access",
    )


def _run_authorize(arguments: argparse.Namespace) -> None:
    """Print the SSH authorized_keys line that lets a laptop sync to the inbox folder."""
    from fieldcam.sync.office import NO_OVERWRITE, build_authorized_line

    emit(line := build_authorized_line(arguments.key, arguments.inbox))
    if NO_OVERWRITE not in line:
        narrate("With rsync older than 3.3, the key can overwrite files. Ingest would detect that.")
    narrate("Append this line to ~/.ssh/authorized_keys in the account that the laptops use.")


def _register_mirror(actions: Subparsers[Parser]) -> None:
    """Register the `office mirror` and `office datasette` commands."""
    parser = add_command(actions, "mirror", "copy the SQL tables to PostgreSQL", _run_mirror)
    parser.add_argument(
        "address", metavar="ADDRESS", help="such as postgresql://fieldcam@server/orchard"
    )
    add_json(parser)
    parser = add_command(
        actions, "datasette", "print Datasette metadata for the database", _run_datasette
    )


def _run_mirror(arguments: argparse.Namespace) -> None:
    """Run `fieldcam office mirror`: copy the tables of the changed blocks to PostgreSQL."""
    from fieldcam.store.store import open_store

    try:
        from fieldcam.store.postgres import SCHEMA, describe_server, update_mirror
    except ImportError as error:
        raise MissingExtraError.for_package("Mirroring", "psycopg[binary]") from error
    # Check this first, so that no other error can print a password.
    server = describe_server(arguments.address)
    with open_store(resolve_office_database(arguments).parent) as store:
        found = update_mirror(store, arguments.address)
    if arguments.json:
        emit_json(asdict(found))
    else:
        updated = format_count(found.blocks, "block")
        emit(f"{server} has {format_count(found.rows, 'row')}. Updated {updated}.")
        narrate(f"The tables are in the schema {SCHEMA}: SET search_path TO {SCHEMA};")


def _run_datasette(arguments: argparse.Namespace) -> None:
    """Print the Datasette metadata for browsing the office database."""
    from fieldcam.store.datasette import build_metadata

    path = resolve_office_database(arguments)
    emit(build_metadata(path.stem))
    narrate(
        f"Save this to a file such as questions.json, and run: datasette {path} --metadata"
        " questions.json"
    )


def register(commands: Subparsers[Parser]) -> None:
    """Register the `office` commands."""
    actions = add_group(commands, "office", "collect the data that several laptops sync")
    _register_ingest(actions)
    _register_authorize(actions)
    _register_mirror(actions)
