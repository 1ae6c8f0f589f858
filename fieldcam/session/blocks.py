"""Block configuration for imports: the planned route, the season and the tag size."""

from collections.abc import Collection, Iterable, Mapping
from datetime import date
from functools import partial

from sqlite_utils import Database

from fieldcam._util.text import format_count, normalize_name
from fieldcam.errors import InputError
from fieldcam.growth.visits import MAX_SEASON
from fieldcam.session.errors import SetupConfirmationError
from fieldcam.store.queries.blocks import (
    find_block,
    get_cluster_entries,
    get_tag_size_mm,
    get_tree_members,
    get_tree_settings,
    get_trees,
    list_visits,
)
from fieldcam.store.queries.calipers import list_caliper_entries
from fieldcam.store.queries.history import list_captured_tags
from fieldcam.store.rows.annotations import Undo
from fieldcam.store.rows.base import Draft, new_id
from fieldcam.store.rows.orchard import Block, BlockSetting, Cluster, Route, Tree, TreeRename
from fieldcam.store.store import Store
from fieldcam.types import TAG_SIZE_MM, EntryId, PlannedRoute, Setting

MAX_LISTED_TREES = 6


def import_route(store: Store, block: EntryId, route: PlannedRoute, confirmed: bool = False) -> str:
    """Store a route and remove the block's trees and tags that are not on it.

    Tags that were measured stay in the block, and so do their trees. The bloom count and girth of a
    removed tree move to the new tree that replaces it, if there is one. One undo reverts the whole
    import.

    Args:
        store: The open data folder.
        block: The block that the route belongs to.
        route: The tags and their trees, in walking order.
        confirmed: Whether to remove trees that have their own bloom count or girth.

    Returns:
        A summary for the user.

    Raises:
        SetupConfirmationError: If such trees would be removed and `confirmed` is false.
    """
    return store.transact(_write_route, store, block, route, confirmed)


def _write_route(store: Store, block: EntryId, route: PlannedRoute, confirmed: bool) -> str:
    """Write the rows for `import_route` within its transaction and return the summary."""
    database = store.database
    label_of_tag = {stop.tag_id: stop.tree for stop in route.stops}
    labels = dict.fromkeys(label_of_tag.values())
    existing = {tree: normalize_name(label) for tree, label in get_trees(database, block).items()}
    tree_ids = {label: tree for tree, label in existing.items()}
    new = {label: new_id() for label in labels if label not in tree_ids}
    tree_ids |= new

    clusters = get_cluster_entries(database, block)
    tree_of_tag = {cluster.tag_id: cluster.tree for cluster in clusters.values()}
    calipered = (each.tag_id for each in list_caliper_entries(database, block))
    kept_tags = {*list_captured_tags(database, block), *calipered} - label_of_tag.keys()
    kept_trees = {tree_of_tag.get(tag_id) for tag_id in kept_tags}
    removed = {
        tree: label
        for tree, label in existing.items()
        if label not in labels and tree not in kept_trees
    }
    predecessors = _match_renamed_trees(removed, new, tree_of_tag, label_of_tag)
    effects = _describe_effect_on_settings(database, removed, predecessors)
    if effects and not confirmed:
        warning = f"This route replaces {_format_trees(removed.values())}."
        raise SetupConfirmationError(
            " ".join([warning, *effects]),
            partial(import_route, store, block, route, confirmed=True),
        )

    block_tags = kept_tags | label_of_tag.keys()
    dropped = [entry for entry, cluster in clusters.items() if cluster.tag_id not in block_tags]
    # Undo reverts the rows of one append together.
    store.append(
        *(Draft(Tree(block, label), tree) for label, tree in new.items()),
        *(TreeRename(tree, new[label]) for label, tree in predecessors.items()),
        *(Undo(each) for tree in removed for each in get_tree_members(database, tree)),
        *map(Undo, dropped),
        *(Cluster(block, tag_id, tree_ids[label]) for tag_id, label in label_of_tag.items()),
        Route(block, tuple(label_of_tag)),
    )

    size = f"{format_count(len(label_of_tag), 'tag')} in {format_count(len(labels), 'tree')}"
    summary = [f"The route has {size}.", *route.notes]
    if removed:
        summary += [f"Removed {_format_trees(removed.values())}.", *effects]
    if kept_tags:
        summary.append(
            f"Kept {format_count(len(kept_tags), 'measured tag')} that the route does not list."
        )
    return " ".join(summary)


def _match_renamed_trees(
    removed: Mapping[EntryId, str],
    new_labels: Collection[str],
    old_tree_of_tag: Mapping[int, EntryId | None],
    new_label_of_tag: Mapping[int, str],
) -> dict[str, EntryId]:
    """Return the removed tree that each new tree replaces, by the new tree's label.

    A new tree replaces the one removed tree that its tags come from. Trees that were only
    numbered in Setup have no tags; if the route names none of them, they are paired in order.
    """
    is_all_new = len(new_labels) == len(set(new_label_of_tag.values()))
    if is_all_new and removed.keys().isdisjoint(old_tree_of_tag.values()):
        return dict(zip(new_labels, removed, strict=False))
    pairs = {
        (label, tree)
        for tag_id, label in new_label_of_tag.items()
        if (tree := old_tree_of_tag.get(tag_id)) is not None
    }
    labels, origins = [label for label, _ in pairs], [tree for _, tree in pairs]
    return {
        label: tree
        for label, tree in pairs
        if label in new_labels
        and tree in removed
        and labels.count(label) == origins.count(tree) == 1
    }


def _describe_effect_on_settings(
    database: Database, removed: Mapping[EntryId, str], predecessors: Mapping[str, EntryId]
) -> list[str]:
    """Describe which removed trees' settings move to a new tree and which are left unused.

    `removed` maps tree IDs to labels. `predecessors` maps each new label to the ID of the tree that
    it replaces.
    """
    successors = {tree: label for label, tree in predecessors.items()}
    measured = [tree for tree in removed if get_tree_settings(database, tree)]
    moved = [f"{removed[tree]} to {successors[tree]}" for tree in measured if tree in successors]
    unused = [removed[tree] for tree in measured if tree not in successors]
    messages = []
    if moved:
        messages.append(f"Bloom counts and girths are carried over from {_format_trees(moved)}.")
    if unused:
        messages.append(
            f"The bloom counts and girths of {_format_trees(unused)} are no longer used."
        )
    return messages


def _format_trees(labels: Iterable[str]) -> str:
    """Format tree labels as in "trees 1, 2 and 5 more", truncating a long list."""
    names = list(labels)
    unlisted = len(names) - MAX_LISTED_TREES
    more = f" and {unlisted} more" if unlisted > 0 else ""
    return f"{'tree' if len(names) == 1 else 'trees'} {', '.join(names[:MAX_LISTED_TREES])}{more}"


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
