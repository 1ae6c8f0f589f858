"""`fieldcam route`: the order in which a block is walked."""

from __future__ import annotations

import argparse
from datetime import date
from pathlib import Path

from fieldcam.cli.arguments import Parser, Subparsers, add_block, add_command, add_group
from fieldcam.cli.console import emit
from fieldcam.errors import InputError


def register_route(commands: Subparsers[Parser]) -> None:
    """Register the `route` command."""
    actions = add_group(commands, "route", "manage the order in which a block is walked", "command")
    parser = add_command(
        actions, "import", "import a planned route from a table", _run_route_import
    )
    parser.add_argument(
        "file", type=Path, help="a table with the columns tree and tag, in walking order"
    )
    add_block(parser, "the block, which is created if it is new", required=True)
    parser.add_argument(
        "--replace-trees",
        action="store_true",
        help="remove trees that are not on the route even if they have a bloom count or girth",
    )


def _run_route_import(arguments: argparse.Namespace) -> None:
    from fieldcam.exchange.route_table import read_route
    from fieldcam.session.doubt import SetupConfirmationError
    from fieldcam.session.set_up.named_block import check_season
    from fieldcam.session.set_up.planning import import_route
    from fieldcam.store.folder import resolve_data_path
    from fieldcam.store.rows.orchard import Block
    from fieldcam.store.store import open_store
    from fieldcam.values import DataKind

    route = read_route(arguments.file)
    with open_store(resolve_data_path(arguments.data), DataKind.FIELD) as store:
        check_season(store.database, arguments.block, [date.today()])
        block = store.ensure_block(Block(arguments.block))
        try:
            summary = import_route(store, block, route, confirmed=arguments.replace_trees)
        except SetupConfirmationError as pending:
            raise InputError(
                f"Nothing was imported. {pending}",
                "Use the block's tree names in the route, or add --replace-trees.",
            ) from None
        emit(f"Block {arguments.block}: {summary}")
