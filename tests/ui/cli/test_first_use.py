"""The steps of docs/how-to/set-up-a-camera.md on an emulated module whose views are swapped."""

import json
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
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
from fieldcam.storage.store.store import open_read_only
from fieldcam.types import Calibration, ImageU8
from fieldcam.types.fruitlet_lists import ListedFruitlet
from fieldcam.types.images import as_rgb
from fieldcam.vision.calibration.boards import BoardView
from fieldcam.vision.calibration.coverage import BoardGuide

pytestmark = pytest.mark.integration

SEEDS, DAYS = (4, 5), 4
SIZE_MM, RATE_MM_PER_DAY = 0.6, 0.15
MAX_ROUNDS = 3
"""A pose is shown again, because the camera may have seen it move."""
GUIDE = Path(__file__).parents[3] / "docs/how-to/set-up-a-camera.md"
FIELDCAM = (sys.executable, "-m", "fieldcam")


def join_swapped(left: ImageU8, right: ImageU8) -> ImageU8:
    return as_rgb(np.hstack([right, left]))


def hold_board(camera: Calibration) -> Iterator[tuple[ImageU8, ImageU8]]:
    """Yield photos of the poses that a person would choose who follows the instructions.

    They cover everything twice, because a board at the very edge is not always detected.
    """
    lens = Lens(camera.focal_px, camera.focal_px, camera.cx_px, camera.cy_px, (0.0,) * 5)
    rig = Rig(lens, lens, np.eye(3), np.array([-camera.baseline_mm, 0, 0]), camera.size_px)
    rng, board = np.random.default_rng(1), printed_checkerboard(9, 6, 20)
    corners_mm = 20 * np.array([(x, y, 0) for y in range(1, 6) for x in range(1, 9)], np.float32)
    poses = random_poses(rng, rig, board, 5000)
    for guide in BoardGuide(camera.size_px, 16), BoardGuide(camera.size_px, 0):
        while not guide.done:
            pose = next(poses)
            left_px, right_px = (
                lens.project(corners_mm @ own.rotation.T + own.place_mm).astype(np.float32)
                for own in (pose, rig.right_pose(pose))
            )
            if guide.consider(BoardView("", corners_mm, right_px, left_px)).keep:
                yield photograph(rig, board, pose, rng)


def answer_calibration(
    process: subprocess.Popen[str], camera: Camera, frames: list[ImageU8]
) -> None:
    """Show the next pose whenever the command has judged one, until it has enough."""
    assert process.stderr
    for frame, line in zip(frames * MAX_ROUNDS, process.stderr, strict=False):
        if "enough photos" in line:
            return
        camera.show(frame)
    raise AssertionError(f"The poses do not complete the calibration: {process.stderr.readline()}")


def answer_accuracy_check(
    process: subprocess.Popen[str], camera: Camera, truth: Calibration
) -> None:
    assert process.stdin and process.stderr
    for n, range_mm in enumerate((380, 450, 520)):
        balls = render_balls(truth, 25, range_mm, seed=n)
        camera.show(join_swapped(balls.left, balls.right))
        os.write(process.stdin.fileno(), b"\n")
        assert any(line.startswith("Photo") for line in process.stderr)


def list_guide_commands() -> list[str]:
    """Return the arguments of each command under "First use", for a shell."""
    section = GUIDE.read_text().partition("## First use")[2].partition("\n## ")[0]
    commands = re.findall(r"^ +fieldcam (.*)", section, re.MULTILINE)
    return [command.replace("CALIBRATION", "data/calibrations/0001-*") for command in commands]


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


@pytest.mark.timeout(900)
def test_from_plugging_in_to_a_measured_cluster(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    if reason := find_unsupported_reason():
        skip_unless_required(reason)
    captures = {
        (seed, day): render_capture(BlockPlan.plan(seed, 1), 0, day)
        for seed, day in product(SEEDS, (0, DAYS))
    }
    truth, data = captures[SEEDS[0], 0].calibration, tmp_path / "data"
    camera = Camera((Format(b"MJPG", 2 * truth.width_px, truth.height_px, 30),))
    boards = [join_swapped(*photo) for photo in hold_board(truth)]
    for frame in boards:  # This makes each change of the pose immediate.
        camera.encode(frame, camera.formats[0])
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[2]))
    with VideoBus() as bus:
        environment = {**bus.environment, "FIELDCAM_DATA": str(data)}

        def run(*argv: object) -> str:
            return subprocess.check_output([*map(str, argv)], env=environment, text=True)

        bus.plug(camera)
        cluster = captures[SEEDS[0], 0]
        for command in list_guide_commands():
            camera.show(join_swapped(cluster.raw.left, cluster.raw.right))
            pipe = subprocess.PIPE
            with subprocess.Popen(
                f"exec {shlex.join(FIELDCAM)} {command} --json", shell=True, cwd=tmp_path,
                env=environment, stdin=pipe, stdout=pipe, stderr=pipe, text=True,
            ) as process:  # fmt: skip
                try:
                    if "--camera" in command:
                        answer_calibration(process, camera, boards)
                    elif "check-accuracy" in command:
                        answer_accuracy_check(process, camera, truth)
                    output, messages = process.communicate()
                finally:
                    process.kill()
            assert process.returncode == 0, messages
        listed = [fruit for fruit in json.loads(output)["fruitlets"] if fruit["in_target"]]
        sizes_mm = np.array([fruit["diameter_mm"] for fruit in listed if fruit["diameter_mm"]])
        true_mm = [fruit.diameter_mm for fruit in cluster.truth.target]
        assert len(sizes_mm) >= 3  # One photo does not give every fruitlet.
        assert np.abs(sizes_mm[:, None] - true_mm).min(axis=1).max() < SIZE_MM

        for (seed, day), capture in captures.items():
            camera.show(join_swapped(capture.raw.left, capture.raw.right))
            run(sys.executable, "-m", "support.uvc_walk", data, seed, DAYS - day)
        checks = json.loads(run(*FIELDCAM, "doctor", "--json"))["checks"]
        health = {check["name"]: check["health"] for check in checks}
        assert [health[name] for name in ("calibration", "accuracy", "camera")] == ["good"] * 3
        run(*FIELDCAM, "verify")

    are_right = []
    for seed in SEEDS:
        first, second = (pair_with_truth(data, seed, day, captures[seed, day]) for day in (0, DAYS))
        for row, true in (*first, *second):
            limit_mm = min(max(SIZE_MM, 2 * (row.sd_mm or 0)), 1.0)
            assert row.diameter_mm == pytest.approx(true.diameter_mm, abs=limit_mm)
        before_mm = {each.id: each.diameter_mm for each in captures[seed, 0].truth.target}
        for row, true in second:
            if row.rate_mm_per_day is not None:
                rate = (true.diameter_mm - before_mm[true.id]) / DAYS
                are_right.append(abs(row.rate_mm_per_day - rate) < RATE_MM_PER_DAY)
    # With one photo per visit, the tracker confuses two fruitlets of seed 5's crowded cluster.
    assert are_right.count(True) >= 4 and are_right.count(False) <= 1
