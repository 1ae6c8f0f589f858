"""Simulated blocks with the problems that field data has, and their true crop loads."""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, replace
from datetime import date
from enum import StrEnum
from pathlib import Path

import numpy as np

from export.simulator.plan import BlockPlan, FruitletPlan, Variety
from fieldcam.formats.spreadsheets.blanks import StatedBlock
from fieldcam.formats.spreadsheets.calipers import read_calipers
from fieldcam.types import BlockRecord, ClusterCount, FruitletRecord, Presence, Sighting, SizeSource
from fieldcam.types.fruitlets import CLUSTERS_TO_COUNT
from support.factories.blocks import Measuring, hanging, measured_block
from support.factories.list_errors import DAYLIGHT

BLOOM_CLUSTERS = 100
PER_TREE = 7


class Problem(StrEnum):
    CLEAN = "clean"
    OVERTHINNED = "overthinned"
    SKIPPED = "skipped clusters"
    EMPTY = "empty clusters"
    SHORT_FIRST_VISIT = "short first visit"
    UNNUMBERED = "unnumbered, overlooked"
    TYPOS = "typos"
    COLD = "cold week"


@dataclass(frozen=True, slots=True)
class MessyBlock:
    stated: StatedBlock
    true_fruit_per_tree: float
    """The growth model's result for all trees, if sizes were exact and growers were known."""

    @property
    def measured(self) -> BlockRecord:
        return self.stated.read().block


def simulate_block(
    problem: Problem, source: SizeSource, seed: int, folder: Path, clusters: int = 70
) -> MessyBlock:
    """Simulate a block. Caliper sizes go through a table in `folder`, with blanks for drops.

    With a camera, the operator counts as many clusters as the app asks for.
    """
    rng = np.random.default_rng([seed, 40])
    variety, gap = Variety.draw(rng), int(rng.integers(3, 6))
    days: tuple[int, ...] = (0, 3, 3 + gap)
    if problem is Problem.UNNUMBERED:
        days, variety = (0, 3, 7, 10, 14, 17, 21), replace(variety, mean_diameter_mm=6.5)
    warmth = rng.uniform(0.4, 0.6) if problem is Problem.COLD else rng.uniform(0.8, 1.1)
    spared = {Problem.OVERTHINNED: rng.uniform(0.02, 0.15), Problem.UNNUMBERED: 0.45}
    bearing = rng.uniform(0.6, 0.85) if problem is Problem.EMPTY else 1.0
    change = _make_season(problem, warmth, spared.get(problem, 1.0), rng)
    plan = BlockPlan.plan(seed, clusters, variety)
    changed = (
        replace(each, fruitlets=tuple(map(change, each.fruitlets)) if has_fruit else ())
        for each, has_fruit in zip(plan.clusters, rng.random(clusters) < bearing, strict=True)
    )
    measuring = Measuring(source, days)
    if source is SizeSource.CAMERA:
        measuring = replace(measuring, own_sds=True, errors=DAYLIGHT)
    planned = replace(plan, clusters=tuple(changed))
    block = measured_block(planned, measuring, seed)
    tags = sorted(block.visited[block.visits[0]])
    block = replace(block, tree_of={tag: str(k // PER_TREE + 1) for k, tag in enumerate(tags)})
    block = _spoil(block, problem, rng)
    if source.is_camera:
        on_tree = Counter(each.tag_id for each in hanging(planned, days[-1]))
        last = block.visits[-1]
        chosen = rng.permutation(sorted(block.visited[last]))[:CLUSTERS_TO_COUNT].tolist()
        counts = {(tag, last): ClusterCount(on_tree[tag], is_chosen=True) for tag in chosen}
        block = replace(block, counts=counts)
    stated = StatedBlock(block)
    if source is SizeSource.CALIPERS:
        path = folder / f"{seed}.csv"
        path.write_text(format_table(block, is_numbered=problem is not Problem.UNNUMBERED))
        stated = read_calipers(path).stated
    return MessyBlock(
        stated, compute_true_crop(variety, clusters, spared.get(problem, 1.0) * bearing)
    )


def compute_true_crop(variety: Variety, clusters: int, kept: float = 1.0) -> float:
    """Return the fruit/tree by exact sizes, if a fraction of the growing fruitlets is `kept`."""
    # A cluster has five fruitlets on average, and its king persists more often.
    growers = (5 * variety.persist_fraction + 0.04) * kept
    return BLOOM_CLUSTERS * growers * _find_fast_fraction(growers * clusters)


def _find_fast_fraction(growers: float) -> float:
    """Return the fraction of so many growing fruitlets that exact sizes put above the cutoff."""
    rates = np.sort(np.random.default_rng(0).normal(0.8, 0.17, 10_000).clip(0.3, 1.2))
    reference = rates[-round(len(rates) * min(20 / growers, 1.0)) :].mean()
    return float((rates > reference / 2).mean())


def _make_season(
    problem: Problem, warmth: float, spared: float, rng: np.random.Generator
) -> Callable[[FruitletPlan], FruitletPlan]:
    """Return the function that scales a fruitlet's growth, or stops it unless it is `spared`."""
    stalled_mm_per_day = rng.uniform(0.0, 0.07)

    def change(each: FruitletPlan) -> FruitletPlan:
        if each.persists and rng.random() > spared:
            each = replace(each, persists=False, late_rate_mm_per_day=abs(rng.normal(0.08, 0.08)))
        rate = warmth * (each.late_rate_mm_per_day + stalled_mm_per_day * (not each.persists))
        if problem is Problem.UNNUMBERED and not each.persists:
            # Over three weeks, the stalled fruitlets shrivel and most of them fall.
            falls_on_day = min(each.falls_on_day, rng.uniform(6, 26))
            each, rate = replace(each, falls_on_day=falls_on_day), rng.uniform(-0.12, 0.1)
        return replace(each, late_rate_mm_per_day=rate)

    return change


def _spoil(block: BlockRecord, problem: Problem, rng: np.random.Generator) -> BlockRecord:
    """Add the crew's mistakes."""
    tags, last = sorted(block.tree_of), block.visits[-1]
    if problem is Problem.SHORT_FIRST_VISIT:
        return _skip(block, block.visits[0], set(tags[rng.integers(3, len(tags) // 2) :]))
    if problem is Problem.SKIPPED:
        count = round(rng.uniform(0.1, 0.3) * len(tags))
        order = rng.permutation(tags).tolist() if rng.random() < 0.5 else tags
        return _skip(block, last, set(order[-count:]))
    if problem not in (Problem.TYPOS, Problem.UNNUMBERED):
        return block
    is_camera, fraction = block.source is SizeSource.CAMERA, rng.uniform(0.01, 0.03)

    def spoil(seen: Sighting) -> Sighting:
        if (mm := seen.diameter_mm) is None:
            return seen
        if problem is Problem.UNNUMBERED:
            is_overlooked = rng.random() < 2 * fraction
            return Sighting(Presence.NOT_SEEN) if is_overlooked else seen
        if rng.random() > fraction:
            return seen
        slips = [mm * 0.7, mm * 1.3] if is_camera else [mm % 10, mm + 10, mm - 2, mm + 2, mm + 3]
        return replace(seen, diameter_mm=max(float(rng.choice(slips)), 1.0))

    fruitlets = [
        replace(each, sightings={day: spoil(seen) for day, seen in each.seen_on})
        for each in block.fruitlets
    ]
    if is_camera and problem is Problem.UNNUMBERED:
        _swap_matches(fruitlets, last, rng)
    return replace(block, fruitlets=tuple(fruitlets))


def _swap_matches(fruitlets: list[FruitletRecord], day: date, rng: np.random.Generator) -> None:
    """Confuse some neighbors in a cluster on one day, half of them with a low confidence."""
    for k in np.flatnonzero(rng.random(len(fruitlets) - 1) < 0.05).tolist():
        pair = fruitlets[k : k + 2]
        if pair[0].tag_id == pair[1].tag_id and all(day in each.sightings for each in pair):
            confidence = float(rng.choice([0.6, 1.0]))
            seen = [replace(each.sightings[day], confidence=confidence) for each in pair]
            for n, each in enumerate(pair):
                fruitlets[k + n] = replace(each, sightings={**each.sightings, day: seen[1 - n]})


def _skip(block: BlockRecord, day: date, tags: set[int]) -> BlockRecord:
    fruitlets = (
        replace(each, sightings={on: seen for on, seen in each.seen_on if on != day})
        if each.tag_id in tags
        else each
        for each in block.fruitlets
    )
    visited = {**block.visited, day: block.visited[day] - tags}
    return replace(block, visited=visited, fruitlets=tuple(fruitlets))


def format_table(block: BlockRecord, is_numbered: bool = True) -> str:
    """Write a block as a grower would: blanks for missing sizes, and 0 for an empty cluster."""

    def format_size(fruitlet: FruitletRecord, day: date) -> str:
        seen = fruitlet.sightings.get(day)
        return "" if seen is None or seen.diameter_mm is None else f"{seen.diameter_mm:.1f}"

    if not is_numbered:
        rows = (
            f"{day},{block.tree_of[each.tag_id]},{each.tag_id},{size}"
            for each in block.fruitlets
            for day in block.visits
            if (size := format_size(each, day))
        )
        return "\n".join(["date,tree,cluster,diameter_mm", *rows, ""])
    lines = [",".join(["tree,cluster,fruit", *map(str, block.visits)])]
    for each in block.fruitlets:
        sizes = (format_size(each, day) for day in block.visits)
        lines.append(
            ",".join([block.tree_of[each.tag_id], str(each.tag_id), each.fruitlet, *sizes])
        )
    for tag in sorted(block.tree_of.keys() - {each.tag_id for each in block.fruitlets}):
        lines.append(",".join([block.tree_of[tag], str(tag), "1", *"0" * len(block.visits)]))
    return "\n".join([*lines, ""])
