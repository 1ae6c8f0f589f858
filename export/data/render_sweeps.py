"""Render passes around clusters of young fruit on two days, as a person would take them.

Each view is `CLUSTER_dayDAY_viewN` with the endings `_left.png`, `_right.png` and `.json`, which is
its ground truth. The operator's height, approach and roll vary, and every other cluster is crowded.
Between views, the spur sways, leaves move and the card swings.
"""

import math
from dataclasses import replace
from enum import StrEnum
from itertools import product
from pathlib import Path

import msgspec

from export.simulator import BlockPlan, Variety, render_capture
from export.simulator.cameras import PASS_YAWS_DEG, CameraPreset
from export.simulator.capture import Stance
from fieldcam._util.atomic import write_durably
from fieldcam.storage.formats.images import encode_png
from fieldcam.types.serialization import dump_json

DAYS = (0, 4)
MAX_CLUSTERS = 100
YOUNG_FRUIT = Variety(7.2, 0.4, 1.08)
SHARP_MM = 105.0
"""A distance from the aiming point that includes the close neighbors."""
OVAL_YAW_DEG, OVAL_RISE_DEG, OVAL_VIEWS = 55, 30, 8


class PassShape(StrEnum):
    """The camera's path around a cluster."""

    LOOP = "loop"
    """One view from the front, and eight on an oval around it."""
    ARC = "arc"
    """Five views from one side to the other."""

    @property
    def directions_deg(self) -> list[tuple[float, float]]:
        """The yaw and the rise of each view, relative to the operator's stance."""
        if self is PassShape.ARC:
            return [(yaw_deg, 0) for yaw_deg in PASS_YAWS_DEG]
        turns = (2 * math.pi * k / OVAL_VIEWS for k in range(OVAL_VIEWS))
        oval = [(-OVAL_YAW_DEG * math.cos(each), OVAL_RISE_DEG * math.sin(each)) for each in turns]
        return [(0, 0), *oval]

    def order_views(self, cluster: int, day: int) -> list[int]:
        """Return the views' indices in the order in which they are taken.

        Both directions occur, and half of the clusters are passed the other way later.
        """
        views = range(len(self.directions_deg))
        is_turned = bool(cluster & (2 if day else 4))
        if self is PassShape.ARC:
            return sorted(views, reverse=not is_turned)
        return [0, *sorted(views[1:], reverse=is_turned)]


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


def get_stem(folder: Path, cluster: int, day: int, view: int) -> Path:
    """Return the path of a view's files without their endings."""
    return folder / f"{cluster:02d}_day{day}_view{view}"


def render_cluster(folder: Path, block: BlockPlan, shape: PassShape, cluster: int) -> None:
    """Write the views of a cluster that the folder does not have yet."""
    for day, view in product(DAYS, range(len(shape.directions_deg))):
        render_view(folder, block, shape, cluster, day, view)


def render_view(
    folder: Path, block: BlockPlan, shape: PassShape, cluster: int, day: int, view: int
) -> Path:
    """Write one view unless the folder has it, and return its path as from `get_stem`."""
    stem = get_stem(folder, cluster, day, view)
    if stem.with_suffix(".json").exists():
        return stem
    yaw_deg, rise_deg = shape.directions_deg[view]
    stance = Stance.draw(block, cluster, day)
    stance = replace(stance, pitch_deg=stance.pitch_deg + rise_deg)
    shot = render_capture(
        block, cluster, day, view, yaw_deg=yaw_deg, stance=stance, sharp_mm=SHARP_MM
    )
    write_durably(Path(f"{stem}_left.png"), encode_png(shot.raw.left))
    write_durably(Path(f"{stem}_right.png"), encode_png(shot.raw.right))
    shown = [
        ShownFruitlet(
            each.id,
            each.in_target,
            each.diameter_mm,
            each.center_px,
            each.diameter_mm * shot.calibration.px_per_mm(each.range_mm),
            each.visible_fraction,
        )
        for each in shot.truth.fruitlets
    ]
    write_durably(stem.with_suffix(".json"), dump_json(ViewTruth(shown)))
    return stem
