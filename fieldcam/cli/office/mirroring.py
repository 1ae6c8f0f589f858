"""`fieldcam office mirror` and `datasette`: the gathered rows, to be asked with SQL."""

from __future__ import annotations

import argparse

from fieldcam.cli.arguments import Parser, Subparsers, add_command, add_json
from fieldcam.cli.console import emit, emit_json, narrate
from fieldcam.cli.office.ingesting import add_database, office_database
from fieldcam.errors import ExtraMissing
from fieldcam.words import number_of


def register(actions: Subparsers[Parser]) -> None:
    """Register the `office mirror` and `office datasette` commands."""
    parser = add_command(actions, "mirror", "copy all new rows to PostgreSQL", _mirror)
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
        actions, "datasette", "print Datasette metadata for the database", _datasette
    )
    add_database(parser)


def _mirror(arguments: argparse.Namespace) -> None:
    from fieldcam.store.folder import known_data_folder
    from fieldcam.store.read_only import reading_rows

    try:
        from fieldcam.store.mirror.sending import SCHEMA, mirror, place_of
    except ImportError as error:
        raise ExtraMissing(
            "Mirroring requires the `mirror` extra.",
            "Install it with `pip install 'fieldcam[mirror]'`.",
        ) from error
    # Check this first, so that no other error can print a password.
    place = place_of(arguments.address)
    path = office_database(arguments)
    kind = known_data_folder(path.parent).kind
    with reading_rows(path) as source:
        found = mirror(source, kind, arguments.address, documents=arguments.documents)
    if arguments.json:
        emit_json({"rows": found.rows, "new": found.new})
    else:
        emit(f"{place} has {number_of(found.rows, 'row')}, {found.new:,} of them new.")
        narrate(f"The tables and views are in the schema {SCHEMA}: SET search_path TO {SCHEMA};")


def _datasette(arguments: argparse.Namespace) -> None:
    from fieldcam.store.queries.datasette import metadata

    path = office_database(arguments)
    emit(metadata(path.stem))
    narrate(
        f"Save this to a file such as questions.json, and run: datasette {path} --metadata"
        " questions.json --setting sql_time_limit_ms 20000"
    )
