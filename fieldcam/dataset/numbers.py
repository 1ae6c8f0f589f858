"""The tracked fruitlet numbers that the `measurements` view shows.

SQL cannot track fruitlets, so the numbers are kept in a derived table. The store empties that table
whenever a new row could change them, so they are never out of date. Each command that adds such
rows fills it again when it ends.
"""

import logging
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from fieldcam.dataset.forecast import load_block_tracks
from fieldcam.errors import FieldcamError
from fieldcam.store.journal import get_change_token
from fieldcam.store.merging import has_fruitlet_numbers, insert_fruitlet_numbers
from fieldcam.store.queries.blocks import list_blocks
from fieldcam.store.store import Store, open_store
from fieldcam.tracking.tracks import get_numbers
from fieldcam.types import DataKind, FruitletRef


def update_fruitlet_numbers(store: Store) -> None:
    """Track all blocks and store their fruitlets' numbers, unless those are current.

    A failure is only logged, because it leaves the numbers unknown and loses nothing.
    """
    database, numbers = store.database, dict[FruitletRef, int]()

    def insert_unless_changed(token: tuple[int, ...]) -> None:
        if get_change_token(database) == token:
            insert_fruitlet_numbers(database, numbers)

    try:
        if has_fruitlet_numbers(database):
            return
        token = get_change_token(database)
        for block in list_blocks(database):
            for cluster in load_block_tracks(database, block.id):
                numbers |= get_numbers(cluster.tracks)
        if numbers:
            store.transact(insert_unless_changed, token)
    except FieldcamError as error:
        logging.getLogger(__name__).warning("The fruitlets were not numbered: %s", error)


@contextmanager
def open_numbered_store(path: Path, kind: DataKind | None = None) -> Iterator[Store]:
    """Open a data folder like `open_store`, and update its fruitlet numbers before closing it."""
    with open_store(path, kind) as store:
        yield store
        update_fruitlet_numbers(store)
