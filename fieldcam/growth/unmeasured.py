"""The clusters that a visit left without an outcome, although they may have lost their fruit.

They are not missing at random. The scan of a stripped cluster is empty or shows a neighbor, and
people walk past a cluster that has nothing to measure. Leaving them out overstates the crop load.
"""

from collections.abc import Iterable
from dataclasses import replace
from datetime import date

from fieldcam.growth.assumptions import Assumption, Assumptions, Choice
from fieldcam.growth.drops import find_skipped_trees, list_losses, was_hanging
from fieldcam.growth.visits import BlockVisit, group_visits
from fieldcam.types import BlockRecord, FruitletRecord, Presence, Sighting


def interpret_empty_scans(
    block: BlockRecord, assumptions: Assumptions
) -> tuple[BlockRecord, Choice]:
    """Leave a block's empty and ambiguous scans out or add them as bare, and return that choice."""
    plausible = [Assumption.EMPTY_SCANS_FAILED, Assumption.EMPTY_SCANS_BARE]
    choice = assumptions.choose(plausible, len({tag_id for tag_id, _ in block.empty_scans}))
    is_bare = choice.chosen is Assumption.EMPTY_SCANS_BARE
    return _add_bare_scans(block, block.empty_scans) if is_bare else block, choice


def interpret_skipped_clusters(
    block: BlockRecord, tags: Iterable[int], end: BlockVisit, assumptions: Assumptions
) -> tuple[BlockRecord, Choice]:
    """Leave the passed-over clusters out or add them as bare, and return that choice."""
    scans = [(tag_id, end.first) for tag_id in tags]
    choice = assumptions.choose([Assumption.SKIPPED_ALL, Assumption.SKIPPED_NONE], len(scans))
    is_bare = scans and choice.chosen is Assumption.SKIPPED_NONE
    return _add_bare_scans(block, scans) if is_bare else block, choice


def find_passed_over(block: BlockRecord, baseline: BlockVisit, end: BlockVisit) -> list[int]:
    """Return the clusters with fruit that a visit left out although it measured those around them.

    A tree that was left out whole was not reached. Without trees, the tags' order is the route.
    """
    bearing = set()
    settled = {tag_id for tag_id, day in block.empty_scans if day >= end.first}
    for fruitlet in block.fruitlets:
        for day, seen in fruitlet.seen_on[-1:]:
            if seen.presence is not Presence.FALLEN:
                bearing.add(fruitlet.tag_id)
            if day >= end.first and seen.is_present:
                settled.add(fruitlet.tag_id)
    reached_trees = {block.tree_of.get(tag_id) for tag_id in end.clusters}
    first, last = min(end.clusters, default=0), max(end.clusters, default=0)

    def is_reached(tag_id: int) -> bool:
        tree = block.tree_of.get(tag_id)
        return first < tag_id < last if tree is None else tree in reached_trees

    return sorted(filter(is_reached, (bearing & baseline.clusters) - end.clusters - settled))


def _add_bare_scans(block: BlockRecord, scans: Iterable[tuple[int, date]]) -> BlockRecord:
    visited = dict(block.visited)
    falls: dict[int, dict[date, Sighting]] = {}
    for tag_id, day in sorted(scans):
        visited[day] = visited.get(day, frozenset()) | {tag_id}
        falls.setdefault(tag_id, {})[day] = Sighting(Presence.FALLEN)
    fruitlets = tuple(
        replace(fruitlet, sightings={**fruitlet.sightings, **falls.get(fruitlet.tag_id, {})})
        for fruitlet in block.fruitlets
    )
    return replace(block, visits=tuple(sorted(visited)), visited=visited, fruitlets=fruitlets)


def exclude_bare_trees(
    block: BlockRecord, assumptions: Assumptions
) -> tuple[BlockRecord, list[str], Choice]:
    """Treat trees that alone lost every fruitlet at once as skipped, unless the user denies that.

    Frost can strip a tree, but so does a 0 in each cell of a tree that is still to be measured.

    Returns:
        The block without those losses, the names of the trees that were excluded, and the choice.
    """
    since: dict[int, date] = {}
    for visit in group_visits(block):
        clusters = visit.clusters.difference(since)
        judged = (fruitlet for fruitlet in block.fruitlets if fruitlet.tag_id in clusters)
        hanging = [fruitlet for fruitlet in judged if was_hanging(fruitlet, visit)]
        left = {fruitlet.tag_id for fruitlet in hanging if not _has_fallen(fruitlet, visit)}
        if left and (emptied := {fruitlet.tag_id for fruitlet in hanging} - left):
            tags = find_skipped_trees(list_losses(hanging, visit), emptied, block.tree_of)
            since |= {tag: visit.get_day(tag) for tag in tags}
    trees = sorted({block.tree_of[tag] for tag in since})
    if Assumption.SKIPPED_NONE in assumptions.answers:  # That answer covers these losses too.
        trees = []
    if block.source.is_camera:  # A person has called each of those clusters bare.
        trees = []
    skipped = Assumption.BARE_TREES_SKIPPED
    choice = assumptions.choose([skipped, Assumption.BARE_TREES_FALLEN], len(trees))
    if not trees or choice.chosen is not skipped:
        return block, [], choice

    def is_kept(tag: int, day: date) -> bool:
        return day < since.get(tag, date.max)

    visited = {
        day: frozenset(tag for tag in tags if is_kept(tag, day))
        for day, tags in block.visited.items()
    }
    fruitlets = tuple(
        replace(
            fruitlet,
            sightings={day: s for day, s in fruitlet.seen_on if is_kept(fruitlet.tag_id, day)},
        )
        for fruitlet in block.fruitlets
    )
    return replace(block, visited=visited, fruitlets=fruitlets), trees, choice


def _has_fallen(fruitlet: FruitletRecord, visit: BlockVisit) -> bool:
    seen = visit.sighting(fruitlet)
    return seen is not None and seen[1].presence is Presence.FALLEN
