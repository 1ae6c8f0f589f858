"""Pairs in a left and a right folder, with a calibration that has only P1 and P2."""

import json
from pathlib import Path

import av
import cv2
import numpy as np
import pytest
from support.cli import Capture, run

from fieldcam.errors import CalibrationError, ExitCode
from fieldcam.ui.demo.block import CALIBRATION, VISITS
from fieldcam.vision.calibration.formats.readers import load_rectified
from fieldcam.vision.tags import detect_tags

CAMERA = load_rectified(CALIBRATION)


def write_projections(path: Path, right_shift_px: float = 0.0) -> Path:
    focal_px = CAMERA.focal_px
    left = np.array([[focal_px, 0, CAMERA.cx_px, 0], [0, focal_px, CAMERA.cy_px, 0], [0, 0, 1, 0]])
    right = left.copy()
    right[0, 2:] += right_shift_px, -focal_px * CAMERA.baseline_mm / 1000
    file = cv2.FileStorage(str(path), cv2.FILE_STORAGE_WRITE)
    file.write("P1", left)
    file.write("P2", right)
    file.release()
    return path


def write_pair(folder: Path, pattern: str, has_tag: bool = True) -> Path:
    """Write a frame of the demo, which shows tag 8."""
    with av.open(VISITS[0].video) as video:
        frame = next(frame for index, frame in enumerate(video.decode(video=0)) if index == 12)
    for side, half in zip(
        ("left", "right"), np.hsplit(frame.to_ndarray(format="bgr24"), 2), strict=True
    ):
        image = np.array(half, np.uint8)
        for tag in () if has_tag else detect_tags(image):
            cv2.fillPoly(image, [np.array(tag.corners_px, np.int32)], (215, 215, 215))
        path = folder / pattern.format(side)
        path.parent.mkdir(parents=True, exist_ok=True)
        cv2.imwrite(str(path), image)
    write_projections(folder / "calibration.yml")
    return folder


def test_projections_alone_are_a_calibration(tmp_path: Path) -> None:
    loaded = load_rectified(write_projections(tmp_path / "good.yml"), CAMERA.size_px)
    assert loaded.baseline_mm == pytest.approx(CAMERA.baseline_mm)
    with pytest.raises(CalibrationError, match="principal point"):
        load_rectified(write_projections(tmp_path / "bad.yml", 30), CAMERA.size_px)


@pytest.mark.integration
def test_left_and_right_folders_lead_to_a_report(tmp_path: Path, capsys: Capture) -> None:
    folder = write_pair(tmp_path / "pairs", "{}/0001.png")
    options = "--block", "A", "--data", tmp_path / "data"
    code, _, err = run(capsys, "import", folder, *options)
    assert code == ExitCode.BAD_INPUT and "--date" in err
    assert run(capsys, "import", folder, "--date", "2026-05-21", *options)[0] == ExitCode.OK
    table, report = tmp_path / "calipers.csv", tmp_path / "trial.html"
    table.write_text("date,tag,fl1,fl2,fl3,fl4\n2026-05-21,8,8.3,11.3,8.3,8.4\n")
    _, out, _ = run(capsys, "evaluate", "--calipers", table, "--report", report, "--json", *options)
    sizes = json.loads(out)["sizes"]
    assert sizes["pairs"] >= 3 and abs(sizes["bias_mm"]) < 0.3
    assert "<img" in report.read_text()
    assert run(capsys, "import", folder, "--withdraw", *options)[0] == ExitCode.OK


@pytest.mark.integration
@pytest.mark.parametrize("pattern", ["2026-05-21/{}/1.png", "2026-05-21/8_1_{}.png"])
def test_pairs_without_a_tag_name_the_remedy(tmp_path: Path, capsys: Capture, pattern: str) -> None:
    folder = write_pair(tmp_path / "pairs", pattern, has_tag=False)
    code, _, err = run(capsys, "import", folder, "--block", "A", "--data", tmp_path / "data")
    assert code == ExitCode.BAD_INPUT and "size --without-tag" in err.splitlines()[-1]
