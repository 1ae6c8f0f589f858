"""The block that a command names."""

from __future__ import annotations

from typing import TYPE_CHECKING

from fieldcam.cli.console import narrate

if TYPE_CHECKING:
    from sqlite_utils import Database

    from fieldcam.values import BlockSummary


def stored_block(database: Database, wanted: str | None, visits: int = 0) -> BlockSummary:
    """The one that `block_named` finds, or the newest that was walked so many times.

    Where none was, the newest; which one was chosen is told on standard error. Raises BadInput
    where there is none, or several have the name.
    """
    from fieldcam.store.queries.blocks import blocks, choose_block

    chosen = choose_block(database, wanted, visits)
    if wanted is None and (count := len(blocks(database))) > 1:
        narrate(f'Using "{chosen.name}", one of {count} blocks. Choose another with --block.')
    return chosen
