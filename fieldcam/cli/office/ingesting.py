"""`fieldcam office ingest`, `name` and `status`: what came, of whom, and what is missing."""

from __future__ import annotations

import argparse
from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING

from fieldcam.cli.arguments import Parser, Subparsers, add_command, add_json, name
from fieldcam.cli.console import emit, emit_json, narrate
from fieldcam.cli.syncing import taken_lines
from fieldcam.words import number_of

if TYPE_CHECKING:
    from fieldcam.sync.office import DeviceStanding


def register(actions: Subparsers[Parser]) -> None:
    """Register the `office ingest`, `name` and `status` commands."""
    parser = add_command(actions, "ingest", "ingest what the laptops have synced", _ingest)
    parser.add_argument("inbox", metavar="INBOX", help="the folder that they sync to")
    add_database(parser)
    parser = add_command(actions, "name", "name a device and admit its data", _name)
    parser.add_argument("device", metavar="DEVICE", help="the first characters of its ID")
    parser.add_argument("name", type=name, metavar="NAME", help="such as Crew 2")
    add_database(parser)
    parser = add_command(
        actions, "status", "show what arrived from each device and what is missing", _status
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


def office_database(arguments: argparse.Namespace) -> Path:
    """Return the database path from `--db` or the data folder. It need not exist yet."""
    from fieldcam.store.folder import data_path, database_in

    if arguments.db is None or arguments.db.is_dir():
        return database_in(data_path(arguments.db or arguments.data))
    return Path(arguments.db.absolute())


def _ingest(arguments: argparse.Namespace) -> None:
    from fieldcam.sync.office import ingest, is_second, open_office
    from fieldcam.sync.targets import existing_name, open_inbox

    database, inbox = office_database(arguments), open_inbox(existing_name(arguments.inbox))
    with open_office(database, inbox) as store:
        if is_second(store, inbox):
            narrate(
                f"This inbox has receipts from another office, so {database} is a second office."
            )
        found = ingest(store, inbox)
    for line in taken_lines(found):
        narrate(line)
    if found.unanswered:
        narrate(
            f"Could not write the receipts, so the laptops will get them later: {found.unanswered}"
        )
    emit("\n".join(_lines(_standings(database))))


def _name(arguments: argparse.Namespace) -> None:
    from fieldcam.store.store import open_store
    from fieldcam.sync.office import name_device

    with open_store(office_database(arguments).parent) as store:
        device = name_device(store, arguments.device, arguments.name)
    emit(
        f"{device} is now {arguments.name}. The next `fieldcam office ingest` will include its"
        " data."
    )


def _status(arguments: argparse.Namespace) -> None:
    found = _standings(office_database(arguments))
    if arguments.json:
        emit_json({"devices": [_entry(each) for each in found]})
    else:
        emit("\n".join(_lines(found)))


def _standings(database: Path) -> tuple[DeviceStanding, ...]:
    from fieldcam.store.read_only import reading_rows
    from fieldcam.sync.office import device_standings

    with reading_rows(database) as opened:
        return device_standings(opened, database.parent)


def _lines(found: tuple[DeviceStanding, ...]) -> Iterator[str]:
    if not found:
        yield "No device has synced yet."
    for each in found:
        if not each.name:
            key = each.device[:8]
            yield f"{key}: unknown device; admit it with `fieldcam office name {key} NAME`"
            continue
        seen = "nothing yet"
        if each.rows.last_at is not None:
            seen = f"{number_of(each.rows.pictures, 'photo')}, last record on"
            seen += f" {each.rows.last_at.astimezone():%d %b %Y %H:%M}"
        yield f"{each.name} ({each.device[:8]}): {seen}"
        yield from (f"  missing: records {first} to {last}" for first, last in each.gaps)
        if each.missing:
            yield f"  missing: {number_of(each.missing, 'image file')}"
        yield from (f"  rejected: {why}" for why in each.refused)


def _entry(standing: DeviceStanding) -> dict[str, object]:
    document, at = asdict(standing), standing.rows.last_at
    document["rows"]["last_at"] = None if at is None else at.isoformat()
    return document
