"""The tags of the data folder's other blocks, which a walk must not add to its own unasked.

Two blocks may use the same tag numbers, so only the operator knows whose tag is in view.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from datetime import date
from typing import Self

from fieldcam.errors import InputError
from fieldcam.season.commands.blocks import is_out_of_season
from fieldcam.storage.journal.season import Block, Season
from fieldcam.storage.store.overviews import Overview, load_overview
from fieldcam.storage.store.store import Store


@dataclass(frozen=True, slots=True)
class ForeignTag:
    """A tag that other blocks have."""

    tag_id: int
    blocks: tuple[Block, ...]
    """The most recently visited one is first."""
    is_shared: bool = False
    """Whether the open block has it too."""


class ForeignTagError(InputError):
    """The operator must first say which block a tag belongs to."""

    def __init__(self, tag: ForeignTag) -> None:
        super().__init__(f"Tag {tag.tag_id} belongs to block {tag.blocks[0].label}.")
        self.tag = tag


@dataclass(frozen=True, slots=True)
class OtherBlocks:
    """The other blocks whose tags may hang in the orchard."""

    routes: Mapping[Block, frozenset[int]] = field(default_factory=dict)
    """The tags of each block, with the most recently visited block first."""
    asks_about_shared: bool = False
    """Whether the tags that the open block has too need an answer, as before a walk's first."""
    overviews: tuple[Overview, ...] = ()

    @classmethod
    def load(cls, store: Store, own: Block | None, day: date) -> Self:
        """Load the routes of the blocks that are in season on `day`, apart from `own`."""
        routes = {}
        overviews = []
        for block in store.list_recent_blocks():
            # A season of the southern hemisphere spans two years.
            is_old = 0 < block.season < day.year - 1
            if (own and block.id == own.id) or is_old:
                continue
            overview = load_overview(store, block)
            if not is_out_of_season(day, overview.days):
                routes[block] = frozenset(overview.route)
                overviews.append(overview)
        return cls(routes, overviews=tuple(overviews))

    def list_tags(self, own: Season) -> frozenset[int]:
        """Return the tags that `find_tag` finds."""
        tags = frozenset[int]().union(*self.routes.values())
        return tags if self.asks_about_shared else tags.difference(own.route)

    def find_tag(self, tag_id: int | None, own: Season | None) -> ForeignTag | None:
        """Return a tag with its blocks, or None if it can be taken for the open block's."""
        blocks = tuple(block for block, tags in self.routes.items() if tag_id in tags)
        is_shared = own is not None and tag_id in own.route
        if tag_id is None or not blocks or (is_shared and not self.asks_about_shared):
            return None
        return ForeignTag(tag_id, blocks, is_shared)

    def exclude_owners(self, tag_ids: Collection[int]) -> Self:
        """Return the blocks still to ask about once some tags are known to be the open one's.

        A block that reuses one number reuses many, so one answer covers all of its tags.
        """
        routes = {block: tags for block, tags in self.routes.items() if tags.isdisjoint(tag_ids)}
        return replace(self, routes=routes, asks_about_shared=not tag_ids)
