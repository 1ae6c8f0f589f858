"""`fieldcam office`: commands for the machine that collects the laptops' data."""

from __future__ import annotations

import argparse
from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING

from fieldcam._util.text import format_count
from fieldcam.cli.arguments import Parser, Subparsers, add_command, add_group, add_json, parse_name
from fieldcam.cli.console import emit, emit_json, narrate
from fieldcam.cli.sync import format_pull_result
from fieldcam.errors import MissingExtraError

if TYPE_CHECKING:
    from fieldcam.sync.office import DeviceStatus


def _register_ingest(actions: Subparsers[Parser]) -> None:
    """Register the `office ingest`, `name` and `status` commands."""
    parser = add_command(
        actions, "ingest", "import the data that the laptops have synced", _run_ingest
    )
    parser.add_argument("inbox", metavar="INBOX", help="the folder that the laptops sync to")
    parser = add_command(actions, "name", "name a device and accept its data", _run_name)
    parser.add_argument("device", metavar="DEVICE", help="the first characters of its ID")
    parser.add_argument("name", type=parse_name, metavar="NAME", help="such as Crew 2")
    parser = add_command(
        actions, "status", "show what arrived from each device and what is missing", _run_status
    )
    add_json(parser)


def resolve_office_database(arguments: argparse.Namespace) -> Path:
    """Return the path of the data folder's database, which need not exist yet."""
    from fieldcam.store.folder import find_database, resolve_data_path

    return find_database(resolve_data_path(arguments.data))


def _run_ingest(arguments: argparse.Namespace) -> None:
    """Run `fieldcam office ingest`: load the laptops' synced data into the database."""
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
                " office."
            )
        found = ingest_inbox(store, inbox)
    for line in format_pull_result(found):
        narrate(line)
    if found.receipt_error:
        narrate(
            "Could not write the receipts, so the laptops will get them later:"
            f" {found.receipt_error}"
        )
    emit("\n".join(_format_statuses(_load_statuses(database))))


def _run_name(arguments: argparse.Namespace) -> None:
    """Run `fieldcam office name`: name a device so that its data is ingested."""
    from fieldcam.store.store import open_store
    from fieldcam.sync.office import name_device

    with open_store(resolve_office_database(arguments).parent) as store:
        device = name_device(store, arguments.device, arguments.name)
    emit(
        f"{device} is now {arguments.name}. The next `fieldcam office ingest` will include its"
        " data."
    )


def _run_status(arguments: argparse.Namespace) -> None:
    """Run `fieldcam office status`: print what each laptop has synced, as text or JSON."""
    found = _load_statuses(resolve_office_database(arguments))
    if arguments.json:
        emit_json({"devices": [_status_to_dict(each) for each in found]})
    else:
        emit("\n".join(_format_statuses(found)))


def _load_statuses(database: Path) -> tuple[DeviceStatus, ...]:
    """Open the office database read-only and return each laptop's sync status."""
    from fieldcam.store.read_only import open_database_read_only
    from fieldcam.sync.office import list_device_statuses

    with open_database_read_only(database) as opened:
        return list_device_statuses(opened, database.parent)


def _format_statuses(found: tuple[DeviceStatus, ...]) -> Iterator[str]:
    """Yield lines describing each laptop's synced data, or how to admit an unnamed one."""
    if not found:
        yield "No device has synced yet."
    for each in found:
        if not each.name:
            key = each.device[:8]
            yield (
                f"{key} is an unknown device. Run `fieldcam office name {key} NAME` to accept its"
                " data."
            )
            continue
        seen = "nothing yet"
        if each.rows.last_at is not None:
            seen = f"{format_count(each.rows.captures, 'photo')}, last record on"
            seen += f" {each.rows.last_at.astimezone():%d %b %Y %H:%M}"
        yield f"{each.name} ({each.device[:8]}): {seen}"
        yield from (f"  missing: records {first} to {last}" for first, last in each.gaps)
        if each.missing:
            yield f"  missing: {format_count(each.missing, 'image file')}"
        yield from (f"  rejected: {reason}" for reason in each.refused)


def _status_to_dict(status: DeviceStatus) -> dict[str, object]:
    """Convert one laptop's sync status to a JSON object."""
    document, at = asdict(status), status.rows.last_at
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
    from fieldcam.sync.office import build_authorized_line

    emit(build_authorized_line(arguments.key, arguments.inbox))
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
        raise MissingExtraError(
            "Mirroring requires the `mirror` extra.",
            "Install it with `pip install 'fieldcam[mirror]'`.",
        ) from error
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
