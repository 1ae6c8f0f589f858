"""The clusters that a visit left without an outcome, although they may have lost their fruit.

They are not missing at random. The scan of a stripped cluster is empty or shows a neighbor, and
people walk past a cluster that has nothing to measure. Leaving them out overstates the crop load.
"""

from collections.abc import Iterable
from dataclasses import replace
from datetime import date

from fieldcam.growth.assumptions import Assumption, Assumptions, Choice
from fieldcam.growth.visits import BlockVisit
from fieldcam.types import BlockRecord, Presence, Sighting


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
