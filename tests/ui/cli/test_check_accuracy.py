"""`fieldcam check-accuracy` on rendered balls, with the shipped networks."""

import json
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from support.balls import render_balls
from support.cli import Capture, assert_one_line_error, run

from fieldcam.errors import ExitCode
from fieldcam.formats.images import read_image, write_png
from fieldcam.types import Calibration
from fieldcam.ui.cli.checks import Health
from fieldcam.ui.cli.doctor import check_accuracy
from fieldcam.vision.calibration.rig import format_rectified_calibration

pytestmark = pytest.mark.integration

CAMERA = Calibration(640, 416, 1000, 320, 208, 20)


def install(capsys: Capture, data: Path, camera: Calibration) -> None:
    (path := data.with_suffix(".yml")).write_bytes(format_rectified_calibration(camera))
    assert run(capsys, "--data", data, "calibrate", path)[0] == ExitCode.OK


def test_a_wrong_baseline_fails_and_the_result_stays_with_its_calibration(
    capsys: Capture, tmp_path: Path
) -> None:
    data = tmp_path / "data"
    for n, range_mm in enumerate((300, 330, 360)):
        pair = render_balls(CAMERA, 25, range_mm, seed=n)
        write_png(tmp_path / f"{n}.png", np.hstack([pair.left, pair.right]))
    command = "--data", data, "check-accuracy", tmp_path, "--side-by-side", "--diameter-mm", 25
    assert_one_line_error(*run(capsys, *command), ExitCode.BAD_INPUT)
    install(capsys, data, replace(CAMERA, baseline_mm=21))
    code, out, _ = run(capsys, *command, "--json")
    result = json.loads(out)
    assert (code, result["outcome"], result["count"]) == (ExitCode.CHECK_FAILED, "fail", 12)
    assert result["bias_pct"] == pytest.approx(5, abs=1) and result["sd_pct"] < 1
    assert read_image(Path(result["plot"])).std() > 0
    for n in (1, 2):
        (tmp_path / f"{n}.png").unlink()
    assert json.loads(run(capsys, *command, "--json")[1])["outcome"] == "inconclusive"
    assert check_accuracy(data).health is Health.BAD
    install(capsys, data, CAMERA)
    assert check_accuracy(data).health is Health.WARNING


def test_a_large_ball_is_measured_and_one_photo_is_inconclusive(
    capsys: Capture, tmp_path: Path
) -> None:
    pair = render_balls(CAMERA, 46, 360, seed=0, count=1, color=(220, 220, 220))
    write_png(tmp_path / "a_left.png", pair.left)
    write_png(tmp_path / "a_right.png", pair.right)
    (path := tmp_path / "camera.yml").write_bytes(format_rectified_calibration(CAMERA))
    options = "--diameter-mm", 46, "--calibration", path, "--json"
    result = json.loads(run(capsys, "check-accuracy", tmp_path, *options)[1])
    assert (result["outcome"], result["count"], result["sd_pct"]) == ("inconclusive", 1, None)
    assert result["bias_pct"] == pytest.approx(0, abs=3)
