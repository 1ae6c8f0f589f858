"""No size that the verdict distrusts looks like a good one, in text, JSON or Python."""

import json
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from support.cli import Capture, run
from support.factories.evidence import make_fruitlet
from support.factories.results import make_analysis_result

import fieldcam
from fieldcam.formats.images import write_png
from fieldcam.types import Flag, Reason, ReasonCode, Status, Verdict
from fieldcam.vision.calibration.rig import format_rectified_calibration
from fieldcam.vision.self_test import SAMPLE_CAMERA, load_sample_pair


@pytest.mark.parametrize(
    ("status", "code", "sizes_mm"),
    [
        (Status.RETAKE, ReasonCode.BLURRED, [None, None]),
        (Status.RETAKE, ReasonCode.NO_TAG, [None, 9.0]),
        (Status.CONFIRM, ReasonCode.CALIBRATION_DRIFT, [None, None]),
        (Status.CONFIRM, ReasonCode.OTHER_CAMERA, [None, None]),
        (Status.CONFIRM, ReasonCode.FEWER_THAN_BEFORE, [9.0, 9.0]),
    ],
)
def test_verdict_decides_which_sizes_are_given(
    status: Status, code: ReasonCode, sizes_mm: list[float | None]
) -> None:
    fruitlets = make_fruitlet(), replace(make_fruitlet(), id=1, flags=(Flag.MANUAL,))
    verdict = Verdict(status, (Reason(code, ""),))
    analysis = replace(make_analysis_result(), fruitlets=fruitlets, verdict=verdict)
    result = fieldcam.SizeResult(analysis, np.zeros((9, 9, 3), np.uint8), "")
    assert [fruit.diameter_mm for fruit in result.fruitlets] == sizes_mm
    assert f"{sizes_mm.count(9.0)} of 2 sized" in repr(result)
    for record, size_mm in zip(result.to_records(), sizes_mm, strict=True):
        assert record["diameter_mm"] == size_mm
        assert record["unreliable_mm"] == (None if size_mm else 9.0)
        assert ("unreliable" in record["flags"]) == (size_mm is None)


@pytest.mark.integration
def test_command_prints_no_size_of_a_wrong_baseline(tmp_path: Path, capsys: Capture) -> None:
    pair = load_sample_pair()
    left, right, file = tmp_path / "left.png", tmp_path / "right.png", tmp_path / "camera.yml"
    write_png(left, pair.left)
    write_png(right, pair.right)
    camera = replace(SAMPLE_CAMERA, baseline_mm=0.95 * SAMPLE_CAMERA.baseline_mm)
    file.write_bytes(format_rectified_calibration(camera))
    command = "size", left, right, "--calibration", file, "--data", tmp_path / "data"
    fruitlets = json.loads(run(capsys, *command, "--json")[1])["fruitlets"]
    assert {(fruit["diameter_mm"], fruit["sd_mm"]) for fruit in fruitlets} == {(None, None)}
    hidden_mm = [k["unreliable_mm"] for k in fruitlets if k["in_target"] and k["unreliable_mm"]]
    text = run(capsys, *command)[1]
    assert "Recalibrate" in text and text.count("unreliable") == len(hidden_mm) > 0
    assert not any(f"{size_mm:.2f}" in text.split() for size_mm in hidden_mm)
