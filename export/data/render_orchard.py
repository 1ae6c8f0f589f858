"""Render full stereo pairs of the simulated orchard with their ground truth."""

import json
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

import cv2
import numpy as np

from export.simulator import (
    BlockPlan,
    SimulatedCapture,
    TrueFruitlet,
    render_capture,
)
from export.simulator.capture import (
    develop_capture,
    frame_cluster,
    render_both_sides,
    switch_to_daylight,
)
from export.simulator.render import Renderer
from fieldcam._util.atomic import write_durably
from fieldcam.types import ImageU8
from fieldcam.vision.calibration.rig import format_rectified_calibration

DAYS = (0.0, 2.0, 4.0)
PAIRS = Path("export/.cache/pairs-2")
"""The cache of rendered pairs. Its number changes with the simulator, so no old pair is reused."""
TUNING, VALIDATION = PAIRS / "tuning", PAIRS / "validation"
DAYLIGHT_TUNING, DAYLIGHT_VALIDATION = PAIRS / "tuning-daylight", PAIRS / "validation-daylight"
STANDARD_SETS = {
    TUNING: (6_000_001, 8, 6, False),
    VALIDATION: (7_000_001, 7, 9, False),
    DAYLIGHT_TUNING: (6_100_001, 8, 6, True),
    DAYLIGHT_VALIDATION: (7_100_001, 7, 9, True),
}
"""The (seed, blocks, clusters, daylight) of the tuning and validation sets, rendered on demand.

Seeds from 6,000,000 up are for tuning, and those from 7,000,000 up for published results.
"""


@dataclass(frozen=True, slots=True)
class RenderJob:
    """The parameters of one capture to render."""

    seed: int
    clusters: int
    index: int
    day: float
    daylight: bool = False
    """Whether to use no flash, and the sensor of a cheap USB camera."""

    @property
    def name(self) -> str:
        """The name of the capture's folder."""
        return f"{self.seed}_{self.index:02d}_day{self.day:g}"

    def render(self) -> SimulatedCapture:
        """Render the capture."""
        block = BlockPlan.plan(self.seed, self.clusters)
        if not self.daylight:
            return render_capture(block, self.index, self.day)
        framed = frame_cluster(block, self.index, self.day, 0)
        shot = switch_to_daylight(framed.shot, np.random.default_rng([self.seed, self.index, 78]))
        renderer = Renderer(
            framed.renderer.scene, shot.pose, framed.renderer.calibration, shot.light
        )
        views = render_both_sides(replace(framed, shot=shot, renderer=renderer))
        return develop_capture(views)


def generate_season_jobs(
    seed: int, blocks: int, clusters: int, daylight: bool = False
) -> Iterator[RenderJob]:
    """Yield one job per cluster of each block, cycling through the days."""
    for block in range(blocks):
        for index in range(clusters):
            day = DAYS[(block + index) % len(DAYS)]
            yield RenderJob(seed + block, clusters, index, day, daylight=daylight)


def write_capture(job: RenderJob, folder: Path) -> None:
    """Render one capture into `folder` unless it already exists."""
    if (folder / "truth.json").exists():
        return
    folder.mkdir(parents=True, exist_ok=True)
    rendered = job.render()
    _write_image(folder / "left.png", rendered.raw.left)
    _write_image(folder / "right.png", rendered.raw.right)
    (folder / "calibration.yml").write_bytes(format_rectified_calibration(rendered.calibration))
    # This file marks the folder as complete, so it is written last.
    write_durably(folder / "truth.json", json.dumps(_truth_to_dict(job, rendered)).encode())


def iter_pair_folders(folder: Path) -> Iterator[Path]:
    """Yield the pair folders in `folder`, rendering missing ones of the standard sets."""
    if folder not in STANDARD_SETS:
        yield from sorted(path.parent for path in folder.glob("*/truth.json"))
        return
    for job in generate_season_jobs(*STANDARD_SETS[folder]):
        write_capture(job, folder / job.name)
        yield folder / job.name


def _truth_to_dict(job: RenderJob, rendered: SimulatedCapture) -> dict[str, object]:
    return {
        "tag": rendered.truth.tag_id,
        "tag_range_mm": rendered.truth.tag_center_mm[2],
        "fruitlets": [_fruitlet_to_dict(f) for f in rendered.truth.fruitlets],
    }


def _fruitlet_to_dict(fruitlet: TrueFruitlet) -> dict[str, object]:
    return {
        "id": fruitlet.id,
        "in_target": fruitlet.in_target,
        "diameter_mm": fruitlet.diameter_mm,
        "visible_fraction": fruitlet.visible_fraction,
        "center_px": fruitlet.center_px,
        "box_px": fruitlet.box_px,
        "edges_px": fruitlet.edges_px,
        "range_mm": fruitlet.range_mm,
        "visible_px": fruitlet.visible.area_px,
    }


def _write_image(path: Path, image: ImageU8) -> None:
    if not cv2.imwrite(str(path), cv2.cvtColor(image, cv2.COLOR_RGB2BGR)):
        raise OSError(f"cannot write {path}")
