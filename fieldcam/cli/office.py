"""`fieldcam office`: commands for the machine that collects the laptops' data."""

from __future__ import annotations

import argparse
import shlex
from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING

from fieldcam._util.text import format_count
from fieldcam.cli.arguments import Parser, Subparsers, add_command, add_group, add_json, parse_name
from fieldcam.cli.console import emit, emit_either, emit_json, narrate
from fieldcam.cli.sync import format_pull_result, reconcile, retire_fingerprint
from fieldcam.errors import MissingExtraError

if TYPE_CHECKING:
    from sqlite_utils import Database

    from fieldcam.store.merging import Conflict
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
    from fieldcam.dataset.numbers import update_fruitlet_numbers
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
        for line in (*format_pull_result(found), *reconcile(store)):
            narrate(line)
        update_fruitlet_numbers(store)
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
    from fieldcam.store.merging import find_conflicts
    from fieldcam.store.queries.devices import get_local_device
    from fieldcam.store.read_only import open_database_read_only
    from fieldcam.store.signing import format_fingerprint
    from fieldcam.sync.office import list_device_statuses

    with open_database_read_only(path) as database:
        devices, conflicts = list_device_statuses(database, path.parent), find_conflicts(database)
        own = format_fingerprint(get_local_device(database))
        lines = [f"This office's fingerprint is {own}.", *_format_statuses(devices)]
        lines += _format_conflicts(database, conflicts)
    document = {
        "fingerprint": own,
        "devices": [_status_to_dict(each) for each in devices],
        "conflicts": [asdict(each) for each in conflicts],
    }
    emit_either(as_json, document, lines)


def _format_conflicts(database: Database, conflicts: tuple[Conflict, ...]) -> Iterator[str]:
    """Yield each conflict with the ID, the device and the value of each side."""
    from fieldcam.store.queries.blocks import list_blocks
    from fieldcam.store.queries.devices import get_device_names, get_own_devices

    names = dict.fromkeys(get_own_devices(database), "this machine") | get_device_names(database)
    blocks = {block.id: f' in "{block.name}"' for block in list_blocks(database)}
    for conflict in conflicts:
        yield f"Conflict{blocks.get(conflict.block or '', '')} about {conflict.subject}:"
        for claim in conflict.claims:
            device = f"{names.get(claim.device, 'device')} ({claim.device[:8]})"
            yield f"  {claim.id[:8]}  {device}: {claim.value}"
    if conflicts:
        yield "Run `fieldcam office resolve ID` with the ID of the side that is right."


def _run_resolve(arguments: argparse.Namespace) -> None:
    """Run `fieldcam office resolve`: keep one side of a conflict and revoke the others."""
    from fieldcam.dataset.numbers import open_numbered_store
    from fieldcam.dataset.teamwork import resolve_conflict

    with open_numbered_store(resolve_office_database(arguments).parent) as store:
        emit(f"Resolved the conflict about {resolve_conflict(store, arguments.record).subject}.")


def _format_statuses(found: tuple[DeviceStatus, ...]) -> Iterator[str]:
    """Yield lines describing each laptop's synced data, or how to admit an unnamed one."""
    from fieldcam.store.signing import format_fingerprint, has_key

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
        if not each.name and has_key(each.device):
            yield "An unknown device has synced. If `fieldcam sync --status` on one of your laptops"
            yield "shows this fingerprint, run:"
            yield f"  fieldcam office name {fingerprint} NAME"
            continue
        seen = "nothing yet"
        if each.rows.last_at is not None:
            seen = f"{format_count(each.rows.captures, 'photo')}, last seen"
            seen += f" {each.rows.last_at.astimezone():%d %b %Y %H:%M}"
        yield f"{each.name or 'A laptop of version 0.1.0'} ({fingerprint}): {seen}"
        yield from (f"  missing: records {first} to {last}" for first, last in each.gaps)
        if each.missing:
            yield f"  missing: {format_count(each.missing, 'image file')}"
        yield from (f"  rejected: {reason}" for reason in each.refused)


def _status_to_dict(status: DeviceStatus) -> dict[str, object]:
    from fieldcam.store.signing import format_fingerprint

    document, at = asdict(status), status.rows.last_at
    document["fingerprint"] = format_fingerprint(status.device)
    document["rows"]["last_at"] = None if at is None else at.isoformat()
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
    parser = add_command(actions, "mirror", "copy all new rows to PostgreSQL", _run_mirror)
    parser.add_argument(
        "address", metavar="ADDRESS", help="such as postgresql://fieldcam@server/orchard"
    )
    parser.add_argument(
        "--documents",
        action="store_true",
        help="also copy masks, point clouds and disparity, about 100 KB per photo",
    )
    add_json(parser)
    parser = add_command(
        actions, "datasette", "print Datasette metadata for the database", _run_datasette
    )


def _run_mirror(arguments: argparse.Namespace) -> None:
    """Run `fieldcam office mirror`: copy the new database rows to PostgreSQL."""
    from fieldcam.store.folder import open_existing_folder
    from fieldcam.store.read_only import open_database_read_only

    try:
        from fieldcam.store.postgres import SCHEMA, describe_server, update_mirror
    except ImportError as error:
        raise MissingExtraError.for_package("Mirroring", "psycopg[binary]") from error
    # Check this first, so that no other error can print a password.
    server = describe_server(arguments.address)
    path = resolve_office_database(arguments)
    kind = open_existing_folder(path.parent).kind
    with open_database_read_only(path) as source:
        found = update_mirror(source, kind, arguments.address, documents=arguments.documents)
    if arguments.json:
        emit_json({"rows": found.rows, "new": found.new})
    else:
        emit(f"{server} has {format_count(found.rows, 'row')}, {found.new:,} of them new.")
        narrate(f"The tables and views are in the schema {SCHEMA}: SET search_path TO {SCHEMA};")


def _run_datasette(arguments: argparse.Namespace) -> None:
    """Print the Datasette metadata for browsing the office database."""
    from fieldcam.store.queries.datasette import build_metadata

    path = resolve_office_database(arguments)
    emit(build_metadata(path.stem))
    narrate(
        f"Save this to a file such as questions.json, and run: datasette {path} --metadata"
        " questions.json --setting sql_time_limit_ms 20000"
    )


def register(commands: Subparsers[Parser]) -> None:
    """Register the `office` commands."""
    actions = add_group(commands, "office", "collect the data that several laptops sync")
    _register_ingest(actions)
    _register_authorize(actions)
    _register_mirror(actions)
