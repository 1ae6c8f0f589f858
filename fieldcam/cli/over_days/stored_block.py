"""The block that a command names."""

from __future__ import annotations

from typing import TYPE_CHECKING

from fieldcam.cli.console import narrate
from fieldcam.errors import BadInput

if TYPE_CHECKING:
    from sqlite_utils import Database

    from fieldcam.values import BlockSummary


def stored_block(database: Database, wanted: str | None, visits: int = 0) -> BlockSummary:
    """The one that `block_named` finds, or the newest that was walked so many times.

    Where none was, the newest; which one was chosen is told on standard error. Raises BadInput
    where there is none, or several have the name.
    """
    from fieldcam.store.queries.blocks import block_named, blocks, newest_blocks

    found = {block.id: block for block in blocks(database)}
    if wanted is None:
        newest = [found[key] for key in newest_blocks(database) if key in found]
        walked = (block for block in newest if _walked(database, block) >= visits)
        chosen = next(walked, next(iter(newest), None))
        if chosen and len(newest) > 1:
            narrate(f'Of {len(newest)} blocks this is "{chosen.name}"; --block names another.')
    else:
        chosen = block_named(database, wanted)
    if chosen is None:
        known = ", ".join(f'"{each.name}"' for each in found.values()) or "none"
        which = "" if wanted is None else f' "{wanted}"'
        raise BadInput(f"There is no block{which} in the data folder.", f"Blocks: {known}.")
    return chosen


def _walked(database: Database, block: BlockSummary) -> int:
    """How many visits have an accepted picture."""
    from fieldcam.store.queries.blocks import visits

    return sum(visit.accepted > 0 for visit in visits(database, block.id))
