"""Helpers shared by commands: opening the data folder, blocks, networks and the tag size."""

from __future__ import annotations

from typing import TYPE_CHECKING

from fieldcam.cli.console import narrate

if TYPE_CHECKING:
    from sqlite_utils import Database

    from fieldcam.values import BlockSummary


def choose_block(database: Database, wanted: str | None, visits: int = 0) -> BlockSummary:
    """Return the named block, or else the newest one with at least `visits` visits.

    If no block has that many, the newest is used. An automatic choice is reported on stderr.

    Raises:
        InputError: If no block or several blocks match.
    """
    from fieldcam.store.queries.blocks import choose_block, list_blocks

    chosen = choose_block(database, wanted, visits)
    if wanted is None and (count := len(list_blocks(database))) > 1:
        narrate(f'Using "{chosen.name}", one of {count} blocks. Choose another with --block.')
    return chosen
