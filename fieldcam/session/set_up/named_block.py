"""What holds of a block that is given by its name, and may be new."""

from collections.abc import Iterable
from datetime import date

from sqlite_utils import Database

from fieldcam.errors import InputError
from fieldcam.growth.warnings.dates import MAX_SEASON
from fieldcam.store.queries.blocks import find_block, get_tag_size_mm, list_visits
from fieldcam.store.rows.orchard import Block, BlockSetting
from fieldcam.store.store import Store
from fieldcam.values import TAG_SIZE_MM, Setting


def get_visit_days(database: Database, name: str) -> set[date]:
    """Return the dates of a named block's visits. A new block has none."""
    block = find_block(database, name)
    return {visit.day for visit in list_visits(database, block.id)} if block else set()


def check_season(database: Database, name: str, days: Iterable[date]) -> None:
    """Raise InputError if one of the days is outside the named block's season."""
    known = get_visit_days(database, name)
    for day in sorted(days) if known else ():
        if min(abs(day - walked) for walked in known) > MAX_SEASON:
            last = max(known)
            raise InputError(
                f"{day} is outside the season of block {name}, which was last walked on"
                f" {last}. A block covers one season.",
                f'Use a separate name for the other season, such as --block "{name}'
                f' {day.year + (day.year == last.year)}".',
            )


def find_tag_size_mm(database: Database, name: str) -> float:
    """Return a named block's tag size, or the default for a new block."""
    block = find_block(database, name)
    return TAG_SIZE_MM if block is None else get_tag_size_mm(database, block.id)


def set_tag_size(store: Store, block: Block, size_mm: float) -> None:
    """Set a block's tag size, creating the block if necessary."""
    key = store.ensure_block(block)
    if size_mm != get_tag_size_mm(store.database, key):
        store.append(BlockSetting(key, Setting.TAG_SIZE_MM, size_mm))
