"""Render passes around clusters of young fruit on two days, as a person would take them.

Each view is `CLUSTER_dayDAY_YAW` with the endings `_left.png`, `_right.png` and `.json`, which is
its ground truth. The operator's height, approach and roll vary, and every other cluster is crowded.
Between views, the spur sways, leaves move and the card swings.
"""

from dataclasses import replace
from itertools import product
from pathlib import Path

import msgspec

from export.simulator import BlockPlan, Variety, render_capture
from export.simulator.cameras import PASS_YAWS_DEG, CameraPreset
from export.simulator.capture import Stance
from fieldcam._util.atomic import write_durably
from fieldcam.io.images import encode_png
from fieldcam.types.serialization import dump_json

DAYS = (0, 4)
MAX_CLUSTERS = 100
YOUNG_FRUIT = Variety(7.2, 0.4, 1.08)
SHARP_MM = 105.0
"""A distance from the aiming point that includes the close neighbors."""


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


def get_stem(folder: Path, cluster: int, day: int, yaw_deg: int) -> Path:
    """Return the path of a view's files without their endings."""
    return folder / f"{cluster:02d}_day{day}_{yaw_deg:+03d}"


def render_cluster(folder: Path, block: BlockPlan, cluster: int) -> None:
    """Write the views of a cluster that the folder does not have yet, each before its truth."""
    for day, (view, yaw_deg) in product(DAYS, enumerate(PASS_YAWS_DEG)):
        if (stem := get_stem(folder, cluster, day, yaw_deg)).with_suffix(".json").exists():
            continue
        stance = Stance.draw(block, cluster, day)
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
