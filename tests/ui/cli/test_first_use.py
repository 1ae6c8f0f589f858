"""The steps of docs/how-to/choose-a-camera.md on an emulated module whose views are swapped."""

import json
import os
import subprocess
import sys
from itertools import product
from pathlib import Path

import numpy as np
import pytest
from support.balls import render_balls
from support.calibration_boards import Lens, Rig, photograph, printed_checkerboard, random_poses
from support.emulated_camera.plugged_bus import find_unsupported_reason
from support.emulated_uvc import Camera, Format, VideoBus
from support.prerequisites import skip_unless_required
from support.uvc_walk import TAG_ID

from export.simulator import BlockPlan, render_capture
from export.simulator.capture import SimulatedCapture
from export.simulator.scoring import match_to_truth
from export.simulator.truth import TrueFruitlet
from fieldcam.storage.formats.images import write_png
from fieldcam.storage.store.store import open_read_only
from fieldcam.types import Calibration, ImageU8
from fieldcam.types.fruitlet_lists import ListedFruitlet
from fieldcam.types.images import as_rgb

pytestmark = pytest.mark.integration

SEEDS, DAYS = (4, 5), 4
SIZE_MM, RATE_MM_PER_DAY = 0.6, 0.15
FIELDCAM = (sys.executable, "-m", "fieldcam")


def join_swapped(left: ImageU8, right: ImageU8) -> ImageU8:
    return as_rgb(np.hstack([right, left]))


def write_boards(folder: Path, camera: Calibration) -> None:
    lens = Lens(camera.focal_px, camera.focal_px, camera.cx_px, camera.cy_px, (0.0,) * 5)
    rig = Rig(lens, lens, np.eye(3), np.array([-camera.baseline_mm, 0, 0]), camera.size_px)
    rng, board = np.random.default_rng(1), printed_checkerboard(9, 6, 20)
    folder.mkdir()
    for n, pose in enumerate(random_poses(rng, rig, board, 10)):
        write_png(folder / f"{n}.png", join_swapped(*photograph(rig, board, pose, rng)))


def pair_with_truth(
    data: Path, seed: int, day: int, capture: SimulatedCapture
) -> list[tuple[ListedFruitlet, TrueFruitlet]]:
    """Return each sized row of a visit with the cluster's true fruitlet at its position."""
    with open_read_only(data) as store:
        season = store.choose_season(str(seed))
    listed = season.load_list(TAG_ID, list(season.visits)[day // DAYS])
    result = season.load_view(season.captures[listed.used[0]]).result
    at = {found.id: true for found, true in match_to_truth(result.fruitlets, capture.truth.target)}
    rows = [(row, at[row.refs[0].detection]) for row in listed.fruitlets if row.diameter_mm]
    pairs = [(row, true) for row, true in rows if true is not None]
    assert pairs and len(pairs) == len(rows)
    return pairs


def test_from_plugging_in_to_a_measured_cluster(tmp_path: Path) -> None:
    if reason := find_unsupported_reason():
        skip_unless_required(reason)
    captures = {
        (seed, day): render_capture(BlockPlan.plan(seed, 1), 0, day)
        for seed, day in product(SEEDS, (0, DAYS))
    }
    truth, data = captures[SEEDS[0], 0].calibration, tmp_path / "data"
    camera = Camera((Format(b"MJPG", 2 * truth.width_px, truth.height_px, 30),))
    write_boards(tmp_path / "board", truth)
    with VideoBus() as bus:
        tests = str(Path(__file__).parents[2])
        environment = {**bus.environment, "FIELDCAM_DATA": str(data), "PYTHONPATH": tests}

        def run(*argv: object) -> str:
            return subprocess.check_output([*map(str, argv)], env=environment, text=True)

        bus.plug(camera)
        assert camera.name in run(*FIELDCAM, "camera", "list")
        run(*FIELDCAM, "calibrate", tmp_path / "board", "--side-by-side")

        command = [*FIELDCAM, "check-accuracy", "--diameter-mm", "25", "--json"]
        pipe = subprocess.PIPE
        with subprocess.Popen(
            command, env=environment, stdin=pipe, stdout=pipe, stderr=pipe, text=True
        ) as check:
            assert check.stdin and check.stderr
            for n, range_mm in enumerate((380, 450, 520)):
                balls = render_balls(truth, 25, range_mm, seed=n)
                camera.show(join_swapped(balls.left, balls.right))
                os.write(check.stdin.fileno(), b"\n")
                assert any(line.startswith("Photo") for line in check.stderr)
            assert json.loads(check.communicate("q\n")[0])["outcome"] == "pass"

        for (seed, day), capture in captures.items():
            camera.show(join_swapped(capture.raw.left, capture.raw.right))
            run(sys.executable, "-m", "support.uvc_walk", data, seed, DAYS - day)
        checks = json.loads(run(*FIELDCAM, "doctor", "--json"))["checks"]
        health = {each["name"]: each["health"] for each in checks}
        assert [health[name] for name in ("calibration", "accuracy", "camera")] == ["good"] * 3
        run(*FIELDCAM, "verify")

    are_right = []
    for seed in SEEDS:
        first, second = (pair_with_truth(data, seed, day, captures[seed, day]) for day in (0, DAYS))
        for row, true in (*first, *second):
            limit_mm = max(SIZE_MM, 2 * (row.sd_mm or 0))
            assert row.diameter_mm == pytest.approx(true.diameter_mm, abs=limit_mm)
        before_mm = {each.id: each.diameter_mm for each in captures[seed, 0].truth.target}
        for row, true in second:
            if row.rate_mm_per_day is not None:
                rate = (true.diameter_mm - before_mm[true.id]) / DAYS
                are_right.append(abs(row.rate_mm_per_day - rate) < RATE_MM_PER_DAY)
    # With one photo per visit, the tracker confuses two fruitlets of seed 5's crowded cluster.
    assert are_right.count(True) >= 4 and are_right.count(False) <= 1
