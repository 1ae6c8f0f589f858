"""The rendered blocks on which passes are evaluated, and the truth about one of their views.

The fruit is young, and is visited on two days. Every other cluster is crowded.
"""

from dataclasses import replace

import msgspec

from export.simulator import BlockPlan, Variety
from export.simulator.cameras import CameraPreset
from export.simulator.truth import Truth
from fieldcam.types import Calibration

DAYS = (0, 4)
MAX_CLUSTERS = 100
YOUNG_FRUIT = Variety(7.2, 0.4, 1.08)


class ShownFruitlet(msgspec.Struct, frozen=True):
    """The truth about a fruitlet in one view."""

    id: int
    in_target: bool
    diameter_mm: float
    center_px: tuple[float, float]
    width_px: float
    visible_fraction: float


class ViewTruth(msgspec.Struct, frozen=True):
    """The truth about a view, which may not show all of the cluster."""

    fruitlets: list[ShownFruitlet]


def plan_block(seed: int, camera: CameraPreset) -> BlockPlan:
    """Return the block of a seed. Its first clusters do not depend on how many are used."""
    return replace(BlockPlan.plan(seed, MAX_CLUSTERS, YOUNG_FRUIT).crowd(every=2), camera=camera)


def is_windy(cluster: int) -> bool:
    """Return whether a cluster is in wind. Half of each kind are crowded."""
    return cluster % 4 >= 2


def describe_view(truth: Truth, calibration: Calibration) -> ViewTruth:
    """Return the part of a rendered pair's truth that the scores need."""
    shown = [
        ShownFruitlet(
            fruitlet.id,
            fruitlet.in_target,
            fruitlet.diameter_mm,
            fruitlet.center_px,
            fruitlet.diameter_mm * calibration.px_per_mm(fruitlet.range_mm),
            fruitlet.visible_fraction,
        )
        for fruitlet in truth.fruitlets
    ]
    return ViewTruth(shown)
