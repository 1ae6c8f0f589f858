"""The tags of the data folder's other blocks, which a walk must not add to its own unasked.

Two blocks may use the same tag numbers, so only the operator knows whose tag is in view.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import date
from typing import Self

from fieldcam.errors import InputError
from fieldcam.season.commands.blocks import is_out_of_season
from fieldcam.storage.journal.season import Block, Season
from fieldcam.storage.store.store import Store
from fieldcam.storage.store.tables import load_route


@dataclass(frozen=True, slots=True)
class ForeignTag:
    """A tag that the open block lacks, and another block that has it."""

    tag_id: int
    block: Block


class ForeignTagError(InputError):
    """The operator must first say which block a tag belongs to."""

    def __init__(self, tag: ForeignTag) -> None:
        super().__init__(f"Tag {tag.tag_id} belongs to block {tag.block.label}.")
        self.tag = tag


@dataclass(frozen=True, slots=True)
class OtherBlocks:
    """The other blocks whose tags may hang in the orchard."""

    routes: Mapping[Block, frozenset[int]] = field(default_factory=dict)
    """The tags of each block, with the most recently visited block first."""

    @classmethod
    def load(cls, store: Store, own: Block | None, day: date) -> Self:
        """Load the routes of the blocks that are in season on `day`, apart from `own`."""
        routes = {}
        for block in store.list_recent_blocks():
            # A season of the southern hemisphere spans two years.
            is_old = 0 < block.season < day.year - 1
            if (own and block.id == own.id) or is_old:
                continue
            tags, visit_days = load_route(store, block)
            if not is_out_of_season(day, visit_days):
                routes[block] = frozenset(tags)
        return cls(routes)

    def list_tags(self, own: Season) -> frozenset[int]:
        """Return the tags of these blocks that are not on the route of the open block."""
        return frozenset[int]().union(*self.routes.values()).difference(own.route)

    def find_tag(self, tag_id: int | None, own: Season | None) -> ForeignTag | None:
        """Return a tag with its block, or None if the open block has it or no block does."""
        for block, tags in self.routes.items():
            if tag_id in tags and (own is None or tag_id not in own.route):
                return ForeignTag(tag_id, block)
        return None

    def exclude_owners(self, tag_id: int) -> Self:
        """Return a copy without the blocks that have a tag."""
        routes = {block: tags for block, tags in self.routes.items() if tag_id not in tags}
        return replace(self, routes=routes)
