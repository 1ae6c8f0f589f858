"""`fieldcam office mirror` and `datasette`: the gathered rows, to be asked with SQL."""

from __future__ import annotations

import argparse

from fieldcam.cli.arguments import Parser, Subparsers, add_command, add_json
from fieldcam.cli.console import emit, emit_json, narrate
from fieldcam.cli.office.ingesting import add_database, resolve_office_database
from fieldcam.errors import MissingExtraError
from fieldcam.words import format_count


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
    add_database(parser)
    add_json(parser)
    parser = add_command(
        actions, "datasette", "print Datasette metadata for the database", _run_datasette
    )
    add_database(parser)


def _run_mirror(arguments: argparse.Namespace) -> None:
    from fieldcam.store.folder import open_existing_folder
    from fieldcam.store.read_only import open_database_read_only

    try:
        from fieldcam.store.mirror.sending import SCHEMA, describe_server, update_mirror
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
    from fieldcam.store.queries.datasette import build_metadata

    path = resolve_office_database(arguments)
    emit(build_metadata(path.stem))
    narrate(
        f"Save this to a file such as questions.json, and run: datasette {path} --metadata"
        " questions.json --setting sql_time_limit_ms 20000"
    )
