"""The steps of docs/how-to/choose-a-camera.md on an emulated module whose views are swapped."""

import json
import os
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
from support.balls import render_balls
from support.calibration_boards import Lens, Rig, photograph, printed_checkerboard, random_poses
from support.emulated_camera.plugged_bus import find_unsupported_reason
from support.emulated_uvc import Camera, Format, VideoBus
from support.prerequisites import skip_unless_required

import fieldcam
from fieldcam.io.images import write_png
from fieldcam.simulator import BlockPlan, render_capture
from fieldcam.types import Calibration, ImageU8
from fieldcam.types.images import as_rgb

pytestmark = pytest.mark.integration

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


def test_from_plugging_in_to_a_measured_cluster(tmp_path: Path) -> None:
    if reason := find_unsupported_reason():
        skip_unless_required(reason)
    cluster, data = render_capture(BlockPlan.plan(4, 1), 0, 0), tmp_path / "data"
    truth = cluster.calibration
    camera = Camera((Format(b"MJPG", 2 * truth.width_px, truth.height_px, 30),))
    write_boards(tmp_path / "board", truth)
    with VideoBus() as bus:
        tests = str(Path(__file__).parents[1])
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

        camera.show(join_swapped(cluster.raw.left, cluster.raw.right))
        assert run(sys.executable, "-m", "benchmarks.uvc_walk", 1, data).startswith("accept")
        checks = json.loads(run(*FIELDCAM, "doctor", "--json"))["checks"]
        health = {each["name"]: each["health"] for each in checks}
        assert [health[name] for name in ("calibration", "accuracy", "camera")] == ["good"] * 3
        run(*FIELDCAM, "verify")

    with fieldcam.open(data) as folder:
        rows = [each for each in folder.block("Bench").to_records() if each["in_target"]]
    sizes = [each["diameter_mm"] for each in rows if each["diameter_mm"]]
    true_sizes = np.array([each.diameter_mm for each in cluster.truth.target])
    assert len(sizes) >= 3 and all(np.abs(true_sizes - size).min() < 0.5 for size in sizes)
