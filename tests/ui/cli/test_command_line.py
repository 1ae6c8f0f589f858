"""The commands' output follows the command-line contract."""

import json
import subprocess
import sys
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import cv2
import numpy as np
import pytest
from support.cli import Capture, assert_one_line_error, run
from support.factories.results import made_fruitlet, make_analysis_result
from support.fake_pipeline import FakePipeline

from fieldcam.errors import ExitCode
from fieldcam.formats.images import read_image
from fieldcam.storage.journal.entries import Moment
from fieldcam.types import (
    Expectation,
    Flag,
    Matcher,
    Method,
    Reason,
    ReasonCode,
    Settings,
    Status,
    Verdict,
)
from fieldcam.ui.cli import doctor
from fieldcam.ui.cli.checks import Health
from fieldcam.vision.model_registry import BUNDLED_NETWORKS_NOTICE, find_models
from fieldcam.vision.self_test import SAMPLE_TAG_ID

pytestmark = pytest.mark.usefixtures("own_folders")


@pytest.fixture
def pipeline(pipeline: FakePipeline) -> FakePipeline:
    """A pipeline that flags one of two fruitlets and also detects another cluster."""
    reasons = (Reason(ReasonCode.FEWER_THAN_BEFORE, "2 fruitlets where 3 were counted."),)
    result = make_analysis_result(
        [
            made_fruitlet(0, (300.0, 200.0), 9.13),
            made_fruitlet(1, (330.0, 210.0), None, flags=(Flag.HIDDEN,)),
            made_fruitlet(2, (500.0, 100.0), 7.0, in_target=False, cluster=1),
        ],
        Verdict(Status.CONFIRM, reasons),
    )
    pipeline.answer = lambda expectation: result
    return pipeline


def test_size_json_follows_contract(
    capsys: Capture, pair: tuple[Path, Path, Path], data: Path, pipeline: FakePipeline
) -> None:
    left, right, calibration = pair
    code, out, _ = run(
        capsys, "size", left, right, "--calibration", calibration, "--data", data, "--json"
    )
    document = json.loads(out)
    assert code == ExitCode.OK
    assert list(document) == ["tag", "verdict", "fruitlets", "timing_ms", "models", "providers"]
    assert document["tag"]["id"] == 17
    assert document["verdict"]["reasons"][0]["code"] == "fewer_than_before"
    sizes = [(f["diameter_mm"], f["in_target"], f["flags"]) for f in document["fruitlets"]]
    assert sizes == [(9.13, True, []), (None, True, ["hidden"]), (7.0, False, [])]


def test_size_passes_options_to_pipeline(
    capsys: Capture, pair: tuple[Path, Path, Path], data: Path, pipeline: FakePipeline
) -> None:
    left, right, calibration = pair
    options = ["--tag", 17, "--expect", 3, "--method", "paper", "--stereo", "sgbm"]
    options += ["--whole-image", "--tag-size-mm", 30.5]
    code, _, _ = run(
        capsys, "--data", data, "size", left, right, "--calibration", calibration, *options
    )
    assert code == ExitCode.OK
    (asked,) = pipeline.asked
    assert asked.expectation == Expectation(17, 3)
    assert asked.settings == Settings(Method.PAPER, Matcher.SGBM, True, 30.5)


def test_size_text_names_training_data(
    capsys: Capture, pair: tuple[Path, Path, Path], data: Path, pipeline: FakePipeline
) -> None:
    left, right, calibration = pair
    code, out, _ = run(capsys, "size", left, right, "--calibration", calibration, "--data", data)
    assert code == ExitCode.OK
    assert out.startswith("CONFIRM  tag 17 at 440 mm")
    assert "9.13" in out and "hidden" in out and "1 more outside" in out
    assert "trained" in out or "Sizes are measured with custom networks" in out


@pytest.mark.integration
def test_size_writes_the_overlay(
    capsys: Capture,
    tmp_path: Path,
    pair: tuple[Path, Path, Path],
    data: Path,
    pipeline: FakePipeline,
) -> None:
    left, right, calibration = pair
    image = tmp_path / "overlay.png"
    run(
        capsys, "size", left, right, "--calibration", calibration, "--data", data,
        "--overlay", image,
    )  # fmt: skip
    assert read_image(image).shape == (1080, 1440, 3)
    code, out, err = run(
        capsys, "size", left, right, "--calibration", calibration, "--data", data,
        "--overlay", tmp_path / "nowhere" / "overlay.png",
    )  # fmt: skip
    assert_one_line_error(code, out, err, ExitCode.BAD_INPUT)


def test_tags_gives_corners_and_range(capsys: Capture, pair: tuple[Path, Path, Path]) -> None:
    left, _, calibration = pair
    code, out, _ = run(capsys, "tags", left, "--json")
    (tag,) = json.loads(out)["tags"]
    assert code == ExitCode.OK
    assert tag["id"] == 17 and tag["range_mm"] is None
    assert np.array(tag["corners_px"]).shape == (4, 2)
    _, out, _ = run(capsys, "tags", left, "--json", "--calibration", calibration)
    # The tag's side is 64 px, so a 27.95 mm tag is 27.95 * 760 / 64 mm away.
    assert json.loads(out)["tags"][0]["range_mm"] == pytest.approx(332, abs=4)
    code, out, _ = run(capsys, "tags", left)
    assert code == ExitCode.OK and "17" in out


def test_image_without_tag_gives_empty_list(capsys: Capture, tmp_path: Path) -> None:
    cv2.imwrite(str(tmp_path / "black.png"), np.zeros((60, 80, 3), np.uint8))
    code, out, _ = run(capsys, "tags", tmp_path / "black.png", "--json")
    assert code == ExitCode.OK
    assert json.loads(out) == {"tags": []}


def test_disparity_writes_requested_output(capsys: Capture, tmp_path: Path) -> None:
    rng = np.random.default_rng(0)
    wall = cv2.GaussianBlur(rng.integers(0, 256, (96, 240, 3)).astype(np.uint8), (0, 0), 1.5)
    cv2.imwrite(str(tmp_path / "l.png"), wall[:, :200])
    cv2.imwrite(str(tmp_path / "r.png"), wall[:, 12:212])
    out_file = tmp_path / "disparity"
    code, out, _ = run(
        capsys, "disparity", tmp_path / "l.png", tmp_path / "r.png", out_file,
        "--stereo", "sgbm", "--max-disparity", 32,
    )  # fmt: skip
    disparity = np.load(out_file)
    assert code == ExitCode.OK and out == ""
    assert disparity.dtype == np.float32 and disparity.shape == (96, 200)
    assert np.nanmedian(disparity) == pytest.approx(12, abs=0.2)
    assert np.isfinite(disparity[:, 60:180]).mean() > 0.9


@pytest.mark.integration
def test_models_list_verify_and_add(capsys: Capture, tmp_path: Path, data: Path) -> None:
    _, out, _ = run(capsys, "models", "list", "--json", "--data", data)
    assert [m["role"] for m in json.loads(out)["models"]] == ["segmentation", "stereo"]
    code, out, _ = run(capsys, "models", "verify", "--json", "--data", data)
    assert code == ExitCode.OK and json.loads(out)["ok"] is True
    better = tmp_path / "better.onnx"
    better.write_bytes(find_models().stereo.path.read_bytes())
    (tmp_path / "better.onnx.json").write_text(json.dumps(dict(find_models().stereo.metadata)))
    code, out, _ = run(capsys, "models", "add", "stereo", better, "--json", "--data", data)
    assert code == ExitCode.OK
    _, listed, _ = run(capsys, "models", "list", "--json", "--data", data)
    assert json.loads(out) in json.loads(listed)["models"]


@pytest.mark.integration
def test_doctor_fails_if_the_sample_tag_is_misread(
    capsys: Capture, data: Path, pipeline: FakePipeline
) -> None:
    _, out, _ = run(capsys, "doctor", "--json", "--data", data)
    health = {check["name"]: check["health"] for check in json.loads(out)["checks"]}
    assert health["self-test"] == "bad"


@pytest.mark.integration
def test_doctor_reports_each_check(capsys: Capture, data: Path, pipeline: FakePipeline) -> None:
    result = pipeline.answer(Expectation())
    assert result.tag is not None
    sample = replace(result, tag=replace(result.tag, id=SAMPLE_TAG_ID))
    pipeline.answer = lambda expectation: sample
    code, out, _ = run(capsys, "doctor", "--json", "--data", data)
    checks: dict[str, Any] = {c["name"]: c for c in json.loads(out)["checks"]}
    assert code == ExitCode.OK
    assert {"machine", "data folder", "disk", "networks", "self-test", "camera"} <= set(checks)
    assert checks["self-test"]["health"] in ("good", "warning")
    (data / "models/net.onnx").write_bytes(b"another network")
    _, out, _ = run(capsys, "doctor", "--json", "--data", data)
    assert json.loads(out)["ok"] is False


def test_doctor_warns_about_stopped_clock(monkeypatch: pytest.MonkeyPatch) -> None:
    assert doctor.check_clock().health is Health.GOOD
    flat = Moment(datetime(2000, 1, 1, 9, tzinfo=UTC), "boot", 1)
    monkeypatch.setattr("fieldcam.storage.store.store.now", lambda: flat)
    found = doctor.check_clock()
    assert found.health is Health.WARNING and "before this version" in found.text


def test_doctor_test_pair_has_tag_in_both_images() -> None:
    from fieldcam.vision.self_test import CAMERA, RANGE_MM, TAG_ID, make_synthetic_pair
    from fieldcam.vision.tags import detect_tags

    drawn = make_synthetic_pair()
    left, right = (detect_tags(side, CAMERA) for side in (drawn.left, drawn.right))
    assert [t.id for t in left] == [t.id for t in right] == [TAG_ID]
    assert left[0].range_mm == pytest.approx(RANGE_MM, rel=0.01)
    shift = left[0].center_px[0] - right[0].center_px[0]
    assert shift == pytest.approx(CAMERA.disparity_px(RANGE_MM), abs=1)


@pytest.mark.integration
def test_the_installed_command_gives_its_exit_status() -> None:
    command = [sys.executable, "-c", "from fieldcam.ui.cli import entry_point; entry_point()"]
    done = subprocess.run([*command, "tags", "missing.png"], capture_output=True, text=True)
    assert done.returncode == ExitCode.BAD_INPUT
    assert done.stderr == "fieldcam: The image missing.png does not exist.\n"


def test_network_notice_says_that_real_fruitlets_are_untested() -> None:
    assert "not yet been checked against calipers" in BUNDLED_NETWORKS_NOTICE


def test_doctor_refuses_a_folder_of_an_old_version(tmp_path: Path) -> None:
    (tmp_path / "fieldcam-data.json").write_text('{"kind": "field"}')
    assert doctor.check_data_folder(tmp_path).health is Health.BAD
