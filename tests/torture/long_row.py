"""A data folder with one long row, and a camera that never runs out of images."""

import secrets
from pathlib import Path

from support.walks.live import ScriptedCamera
from support.walks.stored import FIRST_DAY, raw_pair

from fieldcam.storage.journal.events import BlockCreated, TagAssigned, TreeListed
from fieldcam.storage.store.folder import DiskSpace
from fieldcam.storage.store.store import Store, open_store
from fieldcam.types import DataKind, EntryId, RawPair

TAGS = tuple(range(10, 80))
SHAPE = (90, 120)
SMALL_RESERVE = 1 << 16


class QuickCamera(ScriptedCamera):
    """A camera that returns small, unique images."""

    def capture(self, deadline_s: float, at_s: float | None = None) -> RawPair:
        return raw_pair(secrets.randbits(64), SHAPE)


def open_folder(folder: Path) -> Store:
    """Open a store with no free-space check, so that writes really hit a full disk."""
    return open_store(folder, DataKind.FIELD, space=DiskSpace(folder, 0, SMALL_RESERVE))


def open_row(folder: Path) -> tuple[Store, EntryId]:
    """Return the store and its current visit, creating both if needed."""
    store = open_folder(folder)
    block = store.ensure_block(BlockCreated("North", "Home", "Gala", 2026))
    visit = store.ensure_visit(block, FIRST_DAY)
    if not store.load_season(block).route:
        store.append(TreeListed(block, "1"), *(TagAssigned(block, tag_id, "1") for tag_id in TAGS))
    return store, visit
