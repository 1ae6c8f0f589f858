"""A made-up season of one block: what grew there, and what happened to it."""

from __future__ import annotations

from dataclasses import dataclass, replace

import numpy as np

from fieldcam.simulator.plan import BlockPlan, ClusterPlan, FruitletPlan, Variety
from fieldcam.values import GeoPoint, Position

SEED = 13
TREES, PER_TREE = 10, 5
DAYS = (0, 4, 8)
"""The days of the demo season's visits."""
SPRAY_DAYS = (-8, -1)
FROST_DAY = 5.0
"""The frost occurs during the night before this day."""
LOW_TREES = 3
"""The number of trees at the end of the row that are in a frost pocket."""
GATE = GeoPoint(42.2531, -72.3601)
PER_ROW, STEP_M, BETWEEN_ROWS_M = 5, 14.0, 20.0
"""The tagged trees per row, their spacing, and the distance between sampled rows."""
GPS_ERROR_M = 1.5
_KILLED_FRACTION = 0.6
_VARIETY = Variety(mean_diameter_mm=6.6, persist_fraction=0.36, elongation=1.08)


@dataclass(frozen=True, slots=True)
class LostTag:
    """A tag that was missing on the last visit, and its replacement."""

    cluster_index: int
    new_tag_id: int


LOST_TAG = LostTag(17, 90)
FROST_CHECKED_CLUSTERS = (36, 42, 45)
"""The clusters on the low trees whose fruitlets were cut open after the frost."""
UNDECIDED = TREES * PER_TREE - 1
"""The index of the cluster at which the last visit was interrupted. It has lost a fruitlet."""


def plan_demo_block() -> BlockPlan:
    """Return the demo season's block, which is always the same."""
    block = BlockPlan.plan(SEED, TREES * PER_TREE, _VARIETY)
    low = (TREES - LOW_TREES) * PER_TREE
    clusters = [_apply_frost(each) if at >= low else each for at, each in enumerate(block.clusters)]
    clusters[UNDECIDED] = _drop_smallest(block.clusters[UNDECIDED])
    return replace(block, clusters=tuple(clusters))


def simulate_position(cluster_index: int, visit: int) -> Position:
    """Return a simulated GPS position whose error is correlated within a visit."""
    row, along = divmod(cluster_index // PER_TREE, PER_ROW)
    drift, own = (np.random.default_rng([SEED, visit, *of]) for of in ((), (cluster_index,)))
    errors = GPS_ERROR_M * drift.standard_normal(2) + 0.5 * own.standard_normal(2)
    at = GATE.translate(BETWEEN_ROWS_M * row + errors[0], STEP_M * along + errors[1])
    return Position(at.latitude_deg, at.longitude_deg, accuracy_m=2.5, age_s=0.4)


def _apply_frost(plan: ClusterPlan) -> ClusterPlan:
    """Apply frost damage, sparing the cluster's largest fruitlet."""
    rng = np.random.default_rng([plan.seed, 9])
    largest = max(plan.fruitlets, key=lambda each: each.diameter_mm(FROST_DAY))

    def after_frost(each: FruitletPlan) -> FruitletPlan:
        if each is largest or rng.random() > _KILLED_FRACTION:
            return each
        falls = min(each.falls_on_day, FROST_DAY + rng.uniform(0.5, 2.5))
        return replace(each, persists=False, falls_on_day=falls)

    return replace(plan, fruitlets=tuple(map(after_frost, plan.fruitlets)))


def _drop_smallest(plan: ClusterPlan) -> ClusterPlan:
    """Make only the smallest fruitlet fall, between the last two visits."""
    smallest = min(plan.fruitlets, key=lambda each: each.first_diameter_mm)

    def falls(each: FruitletPlan) -> float:
        return (DAYS[1] + DAYS[2]) / 2 if each is smallest else np.inf

    fruitlets = (replace(each, falls_on_day=falls(each)) for each in plan.fruitlets)
    return replace(plan, fruitlets=tuple(fruitlets))
