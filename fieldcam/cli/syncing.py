"""`fieldcam sync`: pushing captures and annotations to a remote, and pulling from one."""

from __future__ import annotations

import argparse
from collections.abc import Callable, Iterator, Mapping
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING

from fieldcam.cli.arguments import Parser, Subparsers, add_command, add_json
from fieldcam.cli.console import emit, emit_json, narrate
from fieldcam.cli.progress import follow
from fieldcam.errors import BadInput, FieldcamError, RemoteUnreachable
from fieldcam.words import number_of

if TYPE_CHECKING:
    from fieldcam.sync.names import LogName
    from fieldcam.sync.standing import HomeStanding, TargetStanding
    from fieldcam.sync.taking import Taken


def register(commands: Subparsers[Parser]) -> None:
    """Register the `sync` command."""
    about = "push captures to a remote, or pull from one"
    parser = add_command(commands, "sync", about, _sync)
    add_json(parser)
    parser.add_argument(
        "target",
        nargs="?",
        metavar="TARGET",
        help="a folder, HOST:DIR over SSH, or s3://BUCKET/DIR (default: all known remotes)",
    )
    parser.add_argument(
        "--status", action="store_true", help="show the sync status without syncing"
    )
    parser.add_argument(
        "--pull", action="store_true", help="pull what other laptops and the office pushed there"
    )
    parser.add_argument(
        "--forget", action="store_true", help="stop syncing to TARGET; its files are kept"
    )


def _sync(arguments: argparse.Namespace) -> None:
    from fieldcam.store.folder import data_path, kind_of
    from fieldcam.sync.targets import existing_name, full_name

    data = data_path(arguments.data)
    exchange, named = (_pull, existing_name) if arguments.pull else (_send, full_name)
    if arguments.forget:
        _forget(data, arguments.target)
    elif arguments.target is not None and not arguments.status:
        exchange(data, named(arguments.target))
    elif not arguments.status:
        _with_each_known(exchange, data)
    if arguments.target is None and not arguments.status and kind_of(data) is None:
        return  # A timer may run before the first walk.
    standing = _standing(data)
    if arguments.json:
        emit_json(_document(standing))
    else:
        emit("\n".join(standing_lines(standing)))


def _forget(data: Path, target: str | None) -> None:
    from fieldcam.sync.memory import forget, known_targets
    from fieldcam.sync.targets import full_name

    known = "Run `fieldcam sync --status` to list the known remotes."
    if target is None:
        raise BadInput("--forget needs a TARGET.", known)
    name = target if target in known_targets(data) else full_name(target)
    if name not in known_targets(data):
        raise BadInput(f"{name} is not a known remote.", known)
    forget(data, name)
    narrate(f"Forgot {name}. Nothing was deleted there.")


def _with_each_known(exchange: Callable[[Path, str], None], data: Path) -> None:
    """Sync with all known remotes, continuing after errors. Unreachable ones are not errors."""
    from fieldcam.sync.memory import known_targets

    targets = known_targets(data)
    if not targets:
        narrate("No remote is set up yet. Run `fieldcam sync TARGET` first.")
    failures = []
    for target in targets:
        try:
            exchange(data, target)
        except RemoteUnreachable as error:
            narrate(f"{target.removesuffix(':')}: {error}")
        except FieldcamError as error:
            narrate(f"Syncing with {target} failed.")
            failures.append(error)
    for other in failures[1:]:
        narrate(str(other))
    if failures:
        raise failures[0]


def _send(data: Path, target: str) -> None:
    from fieldcam.store.store import open_store
    from fieldcam.sync.places import memory_of
    from fieldcam.sync.sending import send
    from fieldcam.sync.targets import open_target

    transport = open_target(target)
    with open_store(data) as store:
        sent = follow(send(store.folder, store.database, transport, target), "picture")
    lacks = memory_of(data, target, transport).lacking
    which = "all photos that are intact here" if lacks else "all photos"
    place = target.removesuffix(":")
    narrate(f"{place} has {which} (checked by name and size); {sent:,} new.")
    if Path(target).is_dir():
        narrate("The new files were verified. It is safe to unplug the drive.")
        narrate(f"Run `fieldcam backup {target}` to verify all files there.")


def _pull(data: Path, target: str) -> None:
    from fieldcam.store.folder import data_path_if_any, demo_beside, kind_of
    from fieldcam.store.store import open_store
    from fieldcam.sync.looking import look_at
    from fieldcam.sync.places import memory_of
    from fieldcam.sync.taking import kind_of_tree, take
    from fieldcam.sync.targets import open_target
    from fieldcam.values import DataKind

    transport = open_target(target)
    memory_of(data, target, transport)
    kind = kind_of(data) or kind_of_tree(transport) or DataKind.FIELD
    if kind is DataKind.SIMULATED and data == data_path_if_any(None):
        raise BadInput(
            f"The photos on the remote are simulated, but {data} is for real ones.",
            f"Use another folder: `fieldcam --data {demo_beside(data)} sync {target} --pull`.",
        )
    with open_store(data, kind) as store:
        found = take(store, transport, lambda device: True)
        look_at(store.folder.path, store.database, transport, target)
    for line in taken_lines(found):
        narrate(line)


def _standing(data: Path) -> HomeStanding:
    from fieldcam.store.folder import database_in, known_data_folder
    from fieldcam.store.read_only import reading_rows
    from fieldcam.sync.standing import home_standing

    folder = known_data_folder(data)
    with reading_rows(database_in(folder.path)) as database:
        return home_standing(database, folder.path)


def standing_lines(standing: HomeStanding) -> Iterator[str]:
    """Format the overall sync status, followed by each remote's."""
    yield (
        f"{number_of(standing.pictures, 'photo')}: {standing.confirmed:,} confirmed by an"
        f" office, {standing.waiting:,} only on this disk."
    )
    if standing.absent:
        pictures = number_of(standing.absent, "picture")
        yield f"{pictures} arrived without images, and no known remote has them."
    yield f"This machine is device {standing.device[:8]}."
    told = set[str]()
    for each in standing.targets:
        other = " (another drive)" if each.target in told else ""
        told.add(each.target)
        yield f"{each.target.removesuffix(':')}{other}: {_reached(each)}"
        yield f"  {each.confirmed:,} confirmed, {each.sent:,} sent, {each.waiting:,} waiting"
        if each.shares_disk:
            yield "  on the same disk as the data folder, so it is not a backup"
        yield from (f"  rejected: {why}" for why in each.refused)
        if each.lacking:
            files = number_of(each.lacking, "image file")
            yield f"  {files} missing or corrupted there: the next sync sends those that are"
            yield "  intact here, and `fieldcam verify` lists the others"
        if each.let_go:
            files = number_of(each.let_go, "image file")
            yield f"  {files} missing there: stored at the office and no longer here"


def _reached(target: TargetStanding) -> str:
    at = target.reached_at
    return "never reached" if at is None else f"last reached {at.astimezone():%d %b %Y %H:%M}"


def taken_lines(found: Taken) -> Iterator[str]:
    """Format the outcome of a pull."""
    yield f"Received {number_of(found.new, 'record')} and {number_of(found.files, 'image')}."
    if not found.devices:
        yield "No laptop has synced there. Is this the folder that they sync to?"
    if found.contradicting:
        rows = number_of(found.contradicting, "row")
        yield f"Skipped {rows} because of conflicts with existing ones."
    if found.damaged:
        images = number_of(len(found.damaged), "image")
        yield f"{images} arrived corrupted. On a machine that has an intact copy, run"
        yield "`fieldcam backup` to that folder, or `fieldcam sync` to another remote."
    for (device, why), logs in _together(found.refused).items():
        rows = f"records {logs[0].first} to {logs[-1].last}"
        yield f"Skipped from device {device[:8]}: {rows}; {why}."
    for log, which in found.partly.items():
        yield f"Skipped from device {log.device[:8]}: {which}."
    if found.strange:
        yield f"Ignored {number_of(len(found.strange), 'file')} from another program."


def _together(refused: Mapping[LogName, str]) -> dict[tuple[str, str], list[LogName]]:
    """Group rejected logs by device and reason, so that each group takes one line."""
    found: dict[tuple[str, str], list[LogName]] = {}
    for log, why in sorted(refused.items()):
        found.setdefault((log.device, why), []).append(log)
    return found


def _document(standing: HomeStanding) -> dict[str, object]:
    document = asdict(standing)
    for target in document["targets"]:
        at = target["reached_at"]
        target["reached_at"] = None if at is None else at.isoformat()
    return document
