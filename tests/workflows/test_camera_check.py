"""`doctor` and `camera probe` stream from the camera, and say what is wrong with it."""

import json
import subprocess
import sys
import zipfile
from dataclasses import replace
from pathlib import Path

import pytest
from support.emulated_camera.bus import UsbBus
from support.emulated_camera.models import BASLER_ACE
from support.emulated_camera.plugged_bus import find_unsupported_reason
from support.emulated_camera.shapes import Shape, make_emulated_rig
from support.emulated_rig import SCENE, SMALL
from support.emulated_uvc import MODULE, Camera, Format, VideoBus
from support.prerequisites import skip_unless_required

from fieldcam.ui.cli import doctor, main
from fieldcam.ui.cli.checks import Health, judge_camera
from fieldcam.workflows.camera_check import CameraCheck


def read_bundle(path: Path) -> dict[str, bytes]:
    with zipfile.ZipFile(path) as archive:
        return {name: archive.read(name) for name in archive.namelist()}


@pytest.mark.integration
def test_bundle_shows_why_a_modules_frames_are_refused(tmp_path: Path) -> None:
    if reason := find_unsupported_reason():
        skip_unless_required(reason)
    out = tmp_path / "probe.zip"
    with VideoBus() as bus:
        bus.plug(Camera(MODULE[2:3], damage=lambda sequence, content: content[:-2]))
        command = sys.executable, "-m", "fieldcam", "camera", "probe", "--image", "--out", str(out)
        subprocess.run(command, env=bus.environment, check=True)
    files = read_bundle(out)
    document = json.loads(files["probe.json"])
    (stream,) = (check for check in document["checks"] if check["name"] == "stream")
    assert stream["health"] == "bad" and "incomplete" in stream["text"]
    assert {"exposure", "gain", "frame length"} <= document["controls"].keys()
    assert b"IncompleteFrameError" in files["camera.log"]
    assert files["images/refused.bin"].startswith(b"\xff\xd8")


@pytest.mark.integration
def test_rig_is_good_only_with_the_right_polarity(usb_bus: UsbBus, tmp_path: Path) -> None:
    usb_bus.clock = UsbBus().clock  # The driver compares timestamps with the real time.
    make_emulated_rig(usb_bus, Shape.TWO_DEVICES, SCENE, replace(SMALL, model=BASLER_ACE)).plug()
    checks = [check for check in doctor.check_cameras(tmp_path) if check.name == "camera"]
    assert Health.GOOD not in {check.health for check in checks}
    assert any("follower_edge" in check.text for check in checks)

    (tmp_path / "camera.toml").write_text('follower_edge = "falling"')
    main(["--data", str(tmp_path), "camera", "probe", "--out", str(tmp_path / "probe.zip")])
    files = read_bundle(tmp_path / "probe.zip")
    health = {check["name"]: check["health"] for check in json.loads(files["probe.json"])["checks"]}
    assert {"stream", "photo", "loop"} <= health.keys() and "bad" not in health.values()
    assert b"FallingEdge" in files["trial.txt"] and b"falling" in files["camera.toml"]
    assert not any(name.startswith("images") for name in files)


@pytest.mark.parametrize(
    ("previews_per_s", "view_s", "keeps_up"),
    [(7.0, 1.0, True), (3.0, 1.0, False), (7.0, 3.0, False), (0.0, 1.0, False), (7.0, None, False)],
)
def test_computer_must_keep_up_with_previews_and_views(
    previews_per_s: float, view_s: float | None, keeps_up: bool
) -> None:
    (check,) = judge_camera(CameraCheck(previews_per_s=previews_per_s, view_s=view_s))
    assert (check.health is Health.GOOD) == keeps_up


@pytest.mark.integration
def test_probe_tries_the_camera_that_is_named() -> None:
    if reason := find_unsupported_reason():
        skip_unless_required(reason)
    with VideoBus() as bus:
        bus.plug(Camera(MODULE[2:3], serial="FIRST123"))
        bus.plug(Camera((Format(b"MJPG", 640, 240, 60),), serial="SECOND456"))
        command = sys.executable, "-m", "fieldcam", "camera", "probe", "--json", "--serial"
        output = subprocess.check_output([*command, "SECOND456"], env=bus.environment)
    assert "640" in json.loads(output)["controls"]["mode"]
