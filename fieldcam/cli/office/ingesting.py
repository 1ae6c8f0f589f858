"""`fieldcam office ingest`, `name` and `status`: what came, of whom, and what is missing."""

from __future__ import annotations

import argparse
from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING

from fieldcam.cli.arguments import Parser, Subparsers, add_command, add_json, parse_name
from fieldcam.cli.console import emit, emit_json, narrate
from fieldcam.cli.syncing import format_pull_result
from fieldcam.words import format_count

if TYPE_CHECKING:
    from fieldcam.sync.office import DeviceStatus


def _register_ingest(actions: Subparsers[Parser]) -> None:
    """Register the `office ingest`, `name` and `status` commands."""
    parser = add_command(actions, "ingest", "ingest what the laptops have synced", _run_ingest)
    parser.add_argument("inbox", metavar="INBOX", help="the folder that they sync to")
    add_database(parser)
    parser = add_command(actions, "name", "name a device and admit its data", _run_name)
    parser.add_argument("device", metavar="DEVICE", help="the first characters of its ID")
    parser.add_argument("name", type=parse_name, metavar="NAME", help="such as Crew 2")
    add_database(parser)
    parser = add_command(
        actions, "status", "show what arrived from each device and what is missing", _run_status
    )
    add_database(parser)
    add_json(parser)


def add_database(parser: Parser) -> None:
    """Add `--db`, which `resolve_office_database` reads."""
    parser.add_argument(
        "--db",
        type=Path,
        metavar="PATH",
        help="the office's database, next to which photos are stored (default: the data folder's)",
    )


def resolve_office_database(arguments: argparse.Namespace) -> Path:
    """Return the database path from `--db` or the data folder. It need not exist yet."""
    from fieldcam.store.folder import find_database, resolve_data_path

    if arguments.db is None or arguments.db.is_dir():
        return find_database(resolve_data_path(arguments.db or arguments.data))
    return Path(arguments.db.absolute())


def _run_ingest(arguments: argparse.Namespace) -> None:
    from fieldcam.sync.office import ingest_inbox, is_other_office, open_office
    from fieldcam.sync.targets import normalize_existing_address, open_inbox

    database, inbox = (
        resolve_office_database(arguments),
        open_inbox(normalize_existing_address(arguments.inbox)),
    )
    with open_office(database, inbox) as store:
        if is_other_office(store, inbox):
            narrate(
                f"This inbox has receipts from another office, so {database} is a second office."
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
    from fieldcam.store.store import open_store
    from fieldcam.sync.office import name_device

    with open_store(resolve_office_database(arguments).parent) as store:
        device = name_device(store, arguments.device, arguments.name)
    emit(
        f"{device} is now {arguments.name}. The next `fieldcam office ingest` will include its"
        " data."
    )


def _run_status(arguments: argparse.Namespace) -> None:
    found = _load_statuses(resolve_office_database(arguments))
    if arguments.json:
        emit_json({"devices": [_status_to_dict(each) for each in found]})
    else:
        emit("\n".join(_format_statuses(found)))


def _load_statuses(database: Path) -> tuple[DeviceStatus, ...]:
    from fieldcam.store.read_only import open_database_read_only
    from fieldcam.sync.office import list_device_statuses

    with open_database_read_only(database) as opened:
        return list_device_statuses(opened, database.parent)


def _format_statuses(found: tuple[DeviceStatus, ...]) -> Iterator[str]:
    if not found:
        yield "No device has synced yet."
    for each in found:
        if not each.name:
            key = each.device[:8]
            yield f"{key}: unknown device; admit it with `fieldcam office name {key} NAME`"
            continue
        seen = "nothing yet"
        if each.rows.last_at is not None:
            seen = f"{format_count(each.rows.pictures, 'photo')}, last record on"
            seen += f" {each.rows.last_at.astimezone():%d %b %Y %H:%M}"
        yield f"{each.name} ({each.device[:8]}): {seen}"
        yield from (f"  missing: records {first} to {last}" for first, last in each.gaps)
        if each.missing:
            yield f"  missing: {format_count(each.missing, 'image file')}"
        yield from (f"  rejected: {reason}" for reason in each.refused)


def _status_to_dict(status: DeviceStatus) -> dict[str, object]:
    document, at = asdict(status), status.rows.last_at
    document["rows"]["last_at"] = None if at is None else at.isoformat()
    return document
