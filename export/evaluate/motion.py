"""Compare the sizes from a moving camera in daylight with those from still views."""

import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from statistics import mean
from tempfile import TemporaryDirectory
from typing import Any

import fieldcam
from export.common import format_markdown_table
from export.data.record_walk import VARIETY
from export.simulator import BlockPlan, get_calibration
from export.simulator.cameras import CameraPreset
from export.simulator.passes import SimulatedPass
from fieldcam._util.command_line import Count, PositiveCount
from fieldcam.calibration.rig import format_rectified_calibration
from fieldcam.demo.truth import SAME_FRUITLET_PX

EXPOSURES_MS = (0, 8, 30)
VIEW_TIMES_S = (0.75, 2.0, 2.75, 3.625, 4.375, 5.125, 5.875, 6.625, 7.375)
"""The times at which the app takes the views of a simulated pass."""


def measure_errors_mm(filmed: SimulatedPass, records: Sequence[dict[str, Any]]) -> dict[int, float]:
    """Return the size error of each fruitlet that a scan has sized, by its true ID."""
    true_mm = {each.id: each.diameter_mm for each in filmed.scene.fruitlets if each.in_target}
    places = [filmed.locate_fruitlets_px(time_s) for time_s in VIEW_TIMES_S]
    errors_mm = {}
    for record in (each for each in records if each["diameter_mm"]):
        votes = Counter(
            fruitlet_id
            for center_px, located in zip(record["centers_px"], places, strict=True)
            for fruitlet_id, true_px in located.items()
            if center_px and math.dist(center_px, true_px) < SAME_FRUITLET_PX
        )
        for fruitlet_id, _ in votes.most_common(1):
            errors_mm[fruitlet_id] = record["diameter_mm"] - true_mm[fruitlet_id]
    return errors_mm


def compare_exposures(block: BlockPlan, calibration: Path) -> str:
    """Scan each cluster with each exposure, and return a table of the results."""
    errors_mm: dict[int, dict[tuple[int, int], float]] = {each: {} for each in EXPOSURES_MS}
    for index in range(len(block.clusters)):
        filmed = SimulatedPass.plan(block, index, 0)
        scans = {ms: fieldcam.Scan(calibration=calibration, day="2026-05-21") for ms in errors_mm}
        for time_s in VIEW_TIMES_S:
            views = filmed.render(time_s)
            for exposure_ms, scan in scans.items():
                scan.add(*filmed.develop(views, time_s, exposure_ms / 1000))
        for exposure_ms, scan in scans.items():
            found = measure_errors_mm(filmed, scan.to_records())
            errors_mm[exposure_ms] |= {(index, key): error for key, error in found.items()}
        print(f"Scanned cluster {index}.", flush=True)
    total = sum(len(cluster.fruitlets) for cluster in block.clusters)
    common = set.intersection(*map(set, errors_mm.values()))
    rows = (
        (
            f"{exposure_ms} ms" if exposure_ms else "still",
            f"{100 * len(errors) / total:.1f}",
            f"{mean(map(abs, errors.values())):.3f}",
            f"{mean(abs(errors[key]) for key in common):.3f}",
        )
        for exposure_ms, errors in errors_mm.items()
    )
    header = "exposure", f"sized of {total}, %", "MAE, mm", f"MAE of the same {len(common)}, mm"
    return format_markdown_table(header, *rows)


def evaluate_motion(
    *, seed: Count = 5, clusters: PositiveCount = 20, camera: CameraPreset = CameraPreset.ZED_MINI
) -> None:
    """Compare sizes from a moving camera with still ones.

    `python -m export evaluate-motion [--clusters N] [--camera NAME]` renders the nine views of a
    pass once, and develops them as still photos and with the blur of each exposure time. The loop
    is a full oval in seven seconds, with an unsteady aim. A rolling shutter is not modeled.

    Args:
        seed: The seed of the block.
        clusters: The number of clusters.
        camera: The simulated camera.
    """
    block = replace(BlockPlan.plan(seed, clusters, VARIETY), camera=camera)
    with TemporaryDirectory() as folder:
        calibration = Path(folder, "camera.yml")
        calibration.write_bytes(format_rectified_calibration(get_calibration(block)))
        print(compare_exposures(block, calibration))
