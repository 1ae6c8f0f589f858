"""The grower's bloom count and target, and the crop load (fruit per tree) to compare with it."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from statistics import mean, median_low
from typing import Self

from fieldcam.growth.assumptions import Assumption, Assumptions, Choice
from fieldcam.growth.bootstrap import Interval
from fieldcam.types import BlockRecord, Setting

UNUSUAL_FACTOR = 3.0
"""A tree that differs from the median tree by this factor may have a mistyped value."""

TreeSettings = Mapping[Setting, float]


@dataclass(frozen=True, slots=True)
class CropPlan:
    """The grower's bloom count and target, for the average tree."""

    bloom_clusters: float
    """Flower clusters per tree: all of them, not only the tagged ones."""
    target_fruit: float | None = None
    trunk_cm2: float | None = None
    """Trunk cross-sectional area (TCSA)."""
    unusual: Mapping[Setting, Sequence[float]] = field(default_factory=dict)
    """The values that went into the averages although they are far from the other trees'."""
    typical: CropPlan | None = None
    """The same plan with each unusual value replaced by the median; None if there is none."""

    @classmethod
    def from_trees(cls, trees: Sequence[TreeSettings], wanted: TreeSettings) -> Self | None:
        """Average some trees into a plan, or return None if none has a bloom count.

        Args:
            trees: The bloom count and trunk girth of each tree, where known.
            wanted: The target. A target per tree takes precedence over one per cm² TCSA.
        """
        plan = cls._average(trees, wanted)
        unusual = find_unusual_values(trees)
        if plan is None or not unusual:
            return plan
        typical = [dict(tree) for tree in trees]
        for setting, values in unusual.items():
            usual = median_low(filter(None, _get_values(trees, setting)))
            for tree in (tree for tree in typical if tree.get(setting) in values):
                tree[setting] = usual
        return replace(plan, unusual=unusual, typical=cls._average(typical, wanted))

    @classmethod
    def _average(cls, trees: Sequence[TreeSettings], wanted: TreeSettings) -> Self | None:
        bloom = _get_values(trees, Setting.BLOOM_CLUSTERS_PER_TREE)
        if not any(bloom):
            return None
        girths_mm = _get_values(trees, Setting.TRUNK_GIRTH_MM)
        area = mean(map(trunk_cm2, girths_mm)) if girths_mm else None
        target = wanted.get(Setting.TARGET_FRUIT_PER_TREE)
        density = wanted.get(Setting.TARGET_FRUIT_PER_CM2)
        if target is None and density is not None and area is not None:
            target = round(density * area)
        return cls(mean(bloom), target, area)


def plan_crop(block: BlockRecord, common: TreeSettings) -> CropPlan | None:
    """Return the plan of a block's average tree. A tree's own settings override `common`."""
    trees = [{**common, **tree.settings} for tree in block.trees.values()]
    return CropPlan.from_trees(trees or [common], common)


def plan_trees(block: BlockRecord, common: TreeSettings) -> dict[str, CropPlan]:
    """Return the plan of each tree that has a bloom count, by its label."""
    plans = {}
    for label, tree in block.trees.items():
        settings = {**common, **tree.settings}
        if (plan := CropPlan.from_trees([settings], settings)) is not None:
            plans[label] = plan
    return plans


def choose_plan(plan: CropPlan | None, assumptions: Assumptions) -> tuple[CropPlan | None, Choice]:
    """Return the plan with or without its unusual values, and that choice."""
    count = sum(map(len, plan.unusual.values())) if plan else 0
    choice = assumptions.choose([Assumption.ODD_TREES_KEEP, Assumption.ODD_TREES_MEDIAN], count)
    is_replaced = choice.chosen is Assumption.ODD_TREES_MEDIAN
    return (plan.typical if is_replaced and plan and plan.typical else plan), choice


def find_unusual_values(trees: Sequence[TreeSettings]) -> dict[Setting, list[float]]:
    """Return the bloom counts and trunk girths that are far from the median tree's."""
    unusual = {}
    for setting in (Setting.BLOOM_CLUSTERS_PER_TREE, Setting.TRUNK_GIRTH_MM):
        values = sorted(filter(None, _get_values(trees, setting)))
        usual = median_low(values) if values else 0
        # Few flowers are normal for a tree in its off year.
        lowest = 0 if setting is Setting.BLOOM_CLUSTERS_PER_TREE else usual / UNUSUAL_FACTOR
        if far := [value for value in values if not lowest < value <= UNUSUAL_FACTOR * usual]:
            unusual[setting] = far
    return unusual


def _get_values(trees: Sequence[TreeSettings], setting: Setting) -> list[float]:
    return [tree[setting] for tree in trees if setting in tree]


def trunk_cm2(girth_mm: float) -> float:
    """Return the cross-sectional area of a round trunk with this circumference."""
    return girth_mm**2 / (4 * math.pi) / 100


@dataclass(frozen=True, slots=True)
class CropForecast:
    """The predicted crop load, in fruit per tree."""

    plan: CropPlan
    fruit: float
    """The best estimate, which the grower reads."""
    published_fruit: float
    """The published model's figure, with its bias, for comparison with the spreadsheets."""
    interval90_fruit: Interval | None = None
    """The 90% confidence interval; None if the forecast rests on one cluster."""

    def with_interval(self, interval: Interval) -> Self:
        """Return this forecast with an interval that is widened to contain both figures.

        Its limits are whole fruit, so that the printed figures decide the advice.
        """
        values = [round(value, 6) for value in (*interval, self.fruit, self.published_fruit)]
        return replace(self, interval90_fruit=(math.floor(min(values)), math.ceil(max(values))))
