"""Block configuration for imports: the planned route, the season and the tag size."""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping
from datetime import date
from functools import partial
from pathlib import Path

from fieldcam._util.paths import is_present
from fieldcam._util.text import format_count, normalize_name
from fieldcam.errors import InputError
from fieldcam.growth.visits import MAX_SEASON
from fieldcam.season.commands.errors import SetupApprovalError
from fieldcam.season.commands.route_text import format_labels
from fieldcam.storage.journal import events
from fieldcam.storage.journal.season import Season
from fieldcam.storage.store.folder import LOG_NAME
from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.storage.store.store import Store, StoreReader, open_read_only
from fieldcam.types import TAG_SIZE_MM, EntryId, PlannedRoute, Tree

MAX_TAG_SIZE_ERROR = 0.1
"""Printers shrink pages by less."""


def import_route(
    store: Store, block: EntryId, route: PlannedRoute, is_approved: bool = False
) -> str:
    """Store a route and remove the block's trees and tags that are not on it.

    Tags that were measured stay in the block, and so do their trees. The bloom count and girth of a
    removed tree move to the new tree that replaces it, if there is one. One undo reverts the whole
    import.

    Args:
        store: The open data folder.
        block: The block that the route belongs to.
        route: The tags and their trees, in walking order.
        is_approved: Whether to remove trees that have their own bloom count or girth.

    Returns:
        A summary for the user.

    Raises:
        SetupApprovalError: If such trees would be removed and `is_approved` is false.
    """
    return store.transact(_write_route, store, block, route, is_approved)


def _write_route(store: Store, block: EntryId, route: PlannedRoute, is_approved: bool) -> str:
    """Replace a block's trees and tags with those of `route`, and return a summary.

    This runs inside the transaction of `import_route`. Tags that the route does not list are
    removed unless they were measured, and so are trees unless they have such a tag. Removing a tree
    that has settings of its own raises SetupApprovalError unless `is_approved` is true.
    """
    season = store.load_season(block)
    label_of_tag = {stop.tag_id: normalize_name(stop.tree) for stop in route.stops}
    route_trees = dict.fromkeys(label_of_tag.values())
    new_trees = [label for label in route_trees if label not in season.trees]
    kept_tags = _find_measured_tags(season).difference(label_of_tag)
    kept_trees = {season.tree_of.get(tag_id) for tag_id in kept_tags}
    removed = [
        label for label in season.trees if label not in route_trees and label not in kept_trees
    ]
    successors = _match_renamed_trees(removed, new_trees, season.tree_of, label_of_tag)
    effects = _describe_effect_on_settings(season, removed, successors)
    if effects and not is_approved:
        warning = f"This route replaces {format_labels('tree', removed)}."
        raise SetupApprovalError(
            " ".join([warning, *effects]),
            partial(import_route, store, block, route, is_approved=True),
        )

    dropped_tags = [
        tag for tag in season.tree_of if tag not in kept_tags and tag not in label_of_tag
    ]
    is_trial = any(tree.treatment or tree.replicate or tree.plot for tree in route.trees.values())
    described: list[events.Event] = []
    for label, tree in route.trees.items():
        described += _describe_tree(block, label, tree, is_trial)
    store.append(
        events.RoutePlanned(block, tuple(label_of_tag)),
        *(events.TreeListed(block, label) for label in new_trees),
        *(
            events.TreeListed(block, label, is_removed=True, successor=successors.get(label))
            for label in removed
        ),
        *(events.TagAssigned(block, tag_id, is_removed=True) for tag_id in dropped_tags),
        *(events.TagAssigned(block, tag_id, label) for tag_id, label in label_of_tag.items()),
        *described,
    )

    size = f"{format_count(len(label_of_tag), 'tag')} in {format_count(len(route_trees), 'tree')}"
    summary = [f"The route has {size}.", *route.notes]
    if any(treatments := Counter(tree.treatment for tree in route.trees.values())):
        counts = (f"{name or 'no treatment'} {count}" for name, count in treatments.items())
        summary.insert(1, f"Trees by treatment: {', '.join(counts)}.")
    if removed:
        summary += [f"Removed {format_labels('tree', removed)}.", *effects]
    if kept_tags:
        summary.append(
            f"Kept {format_count(len(kept_tags), 'measured tag')} that the route does not list."
            " Measured lists stay in the forecast, unless you skip them."
        )
    return " ".join(summary)


def _describe_tree(
    block: EntryId, label: str, tree: Tree, is_trial: bool
) -> Iterator[events.Event]:
    """Yield the events that state a tree's settings, and in a trial its treatment and replicate."""
    if is_trial:
        name = "" if tree.name == label else tree.name
        yield events.TreeTreated(block, label, tree.treatment, tree.replicate, name, tree.plot)
    for setting, value in tree.settings.items():
        yield events.SettingChanged(block, setting, value, label)


def _find_measured_tags(season: Season) -> set[int]:
    """Return the tags that have a photo or a caliper entry on any visit."""
    return {
        tag_id
        for tag_id, cluster in season.clusters.items()
        if any(scan.captures or scan.caliper_sheet for scan in cluster.scans.values())
    }


def _match_renamed_trees(
    removed: Collection[str],
    new_labels: Collection[str],
    old_tree_of_tag: Mapping[int, str | None],
    new_label_of_tag: Mapping[int, str],
) -> dict[str, str]:
    """Return the label of the new tree that replaces each removed one, if any does.

    A new tree replaces the one removed tree that its tags come from. Trees that were only numbered
    in Setup have no tags; if the route names none of them, they are paired in order.

    Args:
        removed: The labels of the trees that the route removes.
        new_labels: The labels of the trees that it adds.
        old_tree_of_tag: Each tag's tree before the import, which is None if unknown.
        new_label_of_tag: Each tag's tree on the route.
    """
    has_only_new_trees = len(new_labels) == len(set(new_label_of_tag.values()))
    removes_only_untagged_trees = set(removed).isdisjoint(old_tree_of_tag.values())
    if has_only_new_trees and removes_only_untagged_trees:
        return dict(zip(removed, new_labels, strict=False))
    moves = set()
    for tag_id, new in new_label_of_tag.items():
        if (old := old_tree_of_tag.get(tag_id)) is not None:
            moves.add((old, new))
    origins = [old for old, _ in moves]
    destinations = [new for _, new in moves]
    successors = {}
    for old, new in moves:
        is_one_to_one = origins.count(old) == 1 and destinations.count(new) == 1
        if is_one_to_one and old in removed and new in new_labels:
            successors[old] = new
    return successors


def _describe_effect_on_settings(
    season: Season, removed: Iterable[str], successors: Mapping[str, str]
) -> list[str]:
    """Describe which removed trees' settings move to a new tree and which are left unused.

    `successors` maps a removed tree's label to that of the tree that replaces it. The list is empty
    if no removed tree has settings of its own.
    """
    measured = [tree for tree in removed if season.settings.get(tree)]
    moved = [f"{tree} to {successors[tree]}" for tree in measured if tree in successors]
    unused = [tree for tree in measured if tree not in successors]
    messages = []
    if moved:
        messages.append(
            f"Bloom counts and girths are carried over from {format_labels('tree', moved)}."
        )
    if unused:
        messages.append(
            f"The bloom counts and girths of {format_labels('tree', unused)} are no longer used."
        )
    return messages


def find_season(store: StoreReader, name: str) -> StoredSeason | None:
    """Return the season of the block with a name, or None if it is new."""
    block = store.load_catalog().find_block(name)
    return None if block is None else store.load_season(block.id)


def check_season(store: StoreReader, name: str, days: Iterable[date]) -> None:
    """Raise InputError if any of `days` is more than a season from all of a block's visits."""
    season = find_season(store, name)
    visit_days = set(season.visits) if season else set()
    for day in sorted(days):
        if is_out_of_season(day, visit_days):
            last = max(visit_days)
            # Suggest a block name with a year that differs from that of this block's visits.
            other_year = day.year + 1 if day.year == last.year else day.year
            raise InputError(
                f"{day} is outside the season of block {name}, which was last walked on"
                f" {last}. A block covers one season.",
                f'Use a separate name for the other season, such as --block "{name}'
                f' {other_year}". If {last} is wrong, correct that'
                " visit's date in Setup, or import its video again with --replace and --date.",
            )


def is_out_of_season(day: date, visit_days: Collection[date]) -> bool:
    """Return whether a day is more than a season from all visits. Without any, it is not."""
    return bool(visit_days) and all(abs(day - visit_day) > MAX_SEASON for visit_day in visit_days)


def find_measured_tag_size_mm(season: Season | None) -> float | None:
    """Return a block's tag size if an import still in effect has asked for it, or else None."""
    if season is None:
        return None
    taken = (capture.taken for capture in season.captures.values())
    return (
        season.tag_size_mm if any(event.is_phone or event.tag_size_mm for event in taken) else None
    )


def load_block(data: Path, name: str) -> Season | None:
    """Return the season of a named block, or None if it is new. The data folder may be new too."""
    if not is_present(data / LOG_NAME):
        return None
    with open_read_only(data) as store:
        return find_season(store, name)


def check_tag_size_change(size_mm: float, season: Season | None) -> str:
    """Return the question about a measured tag size that is far from the expected one, or ""."""
    expected_mm = season.tag_size_mm if season else TAG_SIZE_MM
    if abs(size_mm / expected_mm - 1) <= MAX_TAG_SIZE_ERROR:
        return ""
    border_mm, card_mm = (cells / 8 * expected_mm for cells in (10, 12))
    return (
        f"Is the black square really {size_mm:g} mm wide? {expected_mm:g} mm is expected. With its"
        f" white border, it would be {border_mm:.1f} mm, and the whole card is {card_mm:.1f} mm."
    )
