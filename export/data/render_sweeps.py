"""Render clusters of young fruit from five angles on two days, to evaluate scans.

`python -m export render-sweeps FOLDER --seed N` writes `camera.yml` and, for each view,
`CLUSTER_dayDAY_YAW` with the endings `_left.png`, `_right.png` and `.json`. The JSON file is the
ground truth. Between views, the spur sways, leaves move and the card swings. An interrupted run
resumes where it stopped.
"""

import argparse
import json
from dataclasses import replace
from itertools import product
from pathlib import Path

from export.common import run_command
from export.simulator import BlockPlan, Variety, get_calibration, render_capture
from export.simulator.cameras import SCAN_YAWS_DEG, CameraPreset
from fieldcam._util.atomic import write_durably
from fieldcam.calibration.rig import format_rectified_calibration
from fieldcam.io.images import encode_png

DAYS = (0, 4)
YOUNG_FRUIT = Variety(7.2, 0.4, 1.08)


def get_stem(folder: Path, cluster: int, day: int, yaw_deg: int) -> Path:
    """Return the path of a view's files without their endings."""
    return folder / f"{cluster:02d}_day{day}_{yaw_deg:+03d}"


def write_view(
    stem: Path, block: BlockPlan, cluster: int, day: int, yaw_deg: int, sharp_mm: float | None
) -> None:
    """Render one view and write its images, and then its ground truth."""
    view = SCAN_YAWS_DEG.index(yaw_deg)
    shot = render_capture(block, cluster, day, view, yaw_deg=yaw_deg, sharp_mm=sharp_mm)
    write_durably(Path(f"{stem}_left.png"), encode_png(shot.raw.left))
    write_durably(Path(f"{stem}_right.png"), encode_png(shot.raw.right))
    fruitlets = [
        {
            "id": each.id,
            "in_target": each.in_target,
            "diameter_mm": each.diameter_mm,
            "center_px": each.center_px,
            "width_px": each.diameter_mm * shot.calibration.px_per_mm(each.range_mm),
        }
        for each in shot.truth.fruitlets
    ]
    present = [each.id for each in block.clusters[cluster].fruitlets if each.is_present(day)]
    truth = json.dumps({"present": present, "fruitlets": fruitlets})
    write_durably(stem.with_suffix(".json"), truth.encode())


def render_sweeps(folder: Path, block: BlockPlan, sharp_mm: float | None = None) -> None:
    """Write the calibration and all views of a block that the folder does not have yet."""
    write_durably(folder / "camera.yml", format_rectified_calibration(get_calibration(block)))
    for cluster, day, yaw_deg in product(range(len(block.clusters)), DAYS, SCAN_YAWS_DEG):
        stem = get_stem(folder, cluster, day, yaw_deg)
        if not stem.with_suffix(".json").exists():
            write_view(stem, block, cluster, day, yaw_deg, sharp_mm)
            print(stem.name, flush=True)


def main() -> int:
    """Render the sweeps that the command line describes."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("folder", type=Path)
    parser.add_argument("--seed", type=int, required=True)
    parser.add_argument("--clusters", type=int, default=40)
    parser.add_argument(
        "--camera", type=CameraPreset, choices=list(CameraPreset), default=CameraPreset.FLASH_RIG
    )
    parser.add_argument(
        "--crowded",
        action="store_true",
        help="put neighboring spurs 60 to 90 mm away, and the tag on any side",
    )
    parser.add_argument(
        "--sharp-mm",
        type=float,
        help="save time by rendering at full resolution only this near the cluster, such as 85",
    )
    arguments = parser.parse_args()
    block = BlockPlan.plan(arguments.seed, arguments.clusters, YOUNG_FRUIT)
    block = replace(block.crowd() if arguments.crowded else block, camera=arguments.camera)
    return run_command(lambda: render_sweeps(arguments.folder, block, arguments.sharp_mm))
