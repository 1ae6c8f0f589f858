"""Simulated blocks whose trees differ in their fruit set."""

from dataclasses import dataclass, replace

import numpy as np

from fieldcam.types import (
    BlockRecord,
    ClusterCount,
    FruitletRecord,
    Presence,
    Sighting,
    SizeSource,
)
from support.factories.blocks import day_date
from support.factories.list_errors import ListErrors, add_list_errors

SET_PCT, FRUITLETS, BLOOM_CLUSTERS = 40, 5, 70
FRUIT_PER_TREE = BLOOM_CLUSTERS * FRUITLETS * SET_PCT / 100
DAYS = 4


@dataclass(frozen=True, slots=True)
class Design:
    """How a block with a true set of `SET_PCT` is sampled."""

    trees: int = 5
    clusters_per_tree: int = 14
    tree_sd_pct: float = 6.0
    has_tree_column: bool = True
    source: SizeSource = SizeSource.CALIPERS
    unlisted: float = 0.0
    """The fraction of the fruitlets that a camera misses on each visit."""
    counted: int = 0
    """The number of random clusters that a person counts on the later visit."""


def sample_block(design: Design, seed: int) -> BlockRecord:
    """Simulate two visits, on which each fruitlet clearly grows or stalls."""
    rng = np.random.default_rng([seed, 43])
    first, last = day_date(0), day_date(DAYS)
    chances = rng.normal(SET_PCT, design.tree_sd_pct, design.trees) / 100
    tags = range(design.trees * design.clusters_per_tree)
    tree_of = {tag: tag // design.clusters_per_tree for tag in tags}
    fruitlets = []
    for tag in tags:
        for number in range(1, FRUITLETS + 1):
            start_mm = rng.normal(7.0, 0.6)
            persists = rng.random() < chances[tree_of[tag]]
            rate = rng.normal(0.8, 0.08) if persists else max(rng.normal(0.12, 0.06), 0.0)
            sizes_mm = {first: start_mm, last: start_mm + DAYS * rate}
            seen = {day: Sighting(Presence.SIZED, round(mm, 1)) for day, mm in sizes_mm.items()}
            fruitlets.append(FruitletRecord(tag, str(number), seen))
    visited = dict.fromkeys((first, last), frozenset(tags))
    block = BlockRecord("trees", design.source, (first, last), visited, tuple(fruitlets))
    if design.has_tree_column:
        block = replace(block, tree_of={tag: str(tree) for tag, tree in tree_of.items()})
    if not design.source.is_camera:
        return block
    errors = ListErrors((design.unlisted,) * 3, unlisted_again=0.55, miss_called_fallen=0.25)
    counted = rng.permutation(tags)[: design.counted].tolist()
    counts = {(tag, last): ClusterCount(FRUITLETS, is_chosen=True) for tag in counted}
    return replace(add_list_errors(block, errors, seed), counts=counts)
