"""`fieldcam camera list` and `camera features` with emulated cameras."""

import json
import os
import subprocess
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import pytest
import support.emulated_camera.camera
import usb.core
from support.emulated_camera.bus import UsbBus
from support.emulated_camera.control import ControlChannel, Reply
from support.emulated_camera.descriptors import Speed
from support.emulated_camera.faults import ALWAYS, Fault
from support.emulated_camera.plugged_bus import PluggedBus
from support.emulated_camera.scenes import gradients
from support.emulated_camera.sensor import Sensor
from support.emulated_camera.shapes import (
    LEFT_SERIAL,
    RIGHT_SERIAL,
    EmulatedRig,
    Shape,
    make_emulated_rig,
)
from support.genicam import HEAD

from fieldcam.camera.usb3vision import pyusb_transport
from fieldcam.camera.usb3vision.pyusb_transport import UDEV_RULE
from fieldcam.errors import ExitCode
from fieldcam.ui.cli import doctor, main
from fieldcam.ui.cli.camera.features import format_features
from fieldcam.workflows import camera_check

HERE = Path(__file__).parents[2]
Capture = pytest.CaptureFixture[str]


def run(capsys: Capture, *phrase: object) -> tuple[int, str, str]:
    code = main(["camera", *map(str, phrase)])
    printed = capsys.readouterr()
    return code, printed.out, printed.err


def list_cameras_json(capsys: Capture) -> list[dict[str, Any]]:
    code, out, _ = run(capsys, "list", "--json")
    assert code == ExitCode.OK
    found: list[dict[str, Any]] = json.loads(out)["cameras"]
    return found


def test_cameras_are_listed_with_their_ports(capsys: Capture, stereo_cameras: EmulatedRig) -> None:
    left, right = list_cameras_json(capsys)
    assert (left["serial"], right["serial"]) == (LEFT_SERIAL, RIGHT_SERIAL)
    assert (left["port"], left["usb3"], left["power_ma"]) == ("2-1", True, 896)
    assert left["error"] is None and left["guid"] != right["guid"]
    _, out, _ = run(capsys, "list")
    assert f"Flash Cam 1440 {LEFT_SERIAL}\n" in out and "896 mA" in out and "slow" not in out


def test_usb_2_port_gives_warning(capsys: Capture, stereo_cameras: EmulatedRig) -> None:
    stereo_cameras.plug(Speed.HIGH)
    assert [(c["usb3"], c["power_ma"]) for c in list_cameras_json(capsys)] == [(False, 500)] * 2
    assert "slow" in run(capsys, "list")[1]


def test_no_camera_is_an_empty_list(capsys: Capture, usb_bus: UsbBus) -> None:
    assert list_cameras_json(capsys) == []
    code, out, err = run(capsys, "list")
    assert (code, out.strip()) == (ExitCode.OK, "No stereo camera is attached.")
    assert "camera probe" in err


def test_a_forbidden_camera_is_listed_with_the_udev_rule(capsys: Capture, usb_bus: UsbBus) -> None:
    rig = make_emulated_rig(usb_bus, Shape.SIDE_BY_SIDE, gradients(64, 48), Sensor(width_px=64))
    usb_bus.plug(rig.cameras[0], permitted=False)
    (camera,) = list_cameras_json(capsys)
    assert camera["serial"] == "" and UDEV_RULE in camera["error"]["hint"]
    assert UDEV_RULE in run(capsys, "list")[1]
    for choice in ((), ("--serial", LEFT_SERIAL)):
        code, _, err = run(capsys, "features", *choice)
        assert code == ExitCode.DEVICE and UDEV_RULE in err


def test_process_holding_camera_is_named(
    capsys: Capture, stereo_cameras: EmulatedRig, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(pyusb_transport, "find_holder", lambda *_: "viewer (process 20)")
    assert [camera["held_by"] for camera in list_cameras_json(capsys)] == [
        "viewer (process 20)"
    ] * 2
    assert "by viewer (process 20)" in run(capsys, "list")[1]


def test_terminal_escape_codes_are_not_printed(capsys: Capture, usb_bus: UsbBus) -> None:
    rig = make_emulated_rig(usb_bus, Shape.TWO_DEVICES, gradients(64, 48), Sensor(width_px=64))
    object.__setattr__(rig.cameras[0].identity, "model", "\x1b[31mRed")
    rig.plug()
    assert "?[31mRed" in run(capsys, "list")[1]


@pytest.mark.integration
def test_features_show_values_read_from_the_camera(
    capsys: Capture, stereo_cameras: EmulatedRig
) -> None:
    stereo_cameras.cameras[1].settings.register("ExposureTime").real = 321.5
    code, out, _ = run(capsys, "features", "--serial", RIGHT_SERIAL, "--json")
    features = {feature["name"]: feature for feature in json.loads(out)["features"]}
    assert code == ExitCode.OK
    assert features["DeviceSerialNumber"]["value"] == RIGHT_SERIAL
    exposure = features["ExposureTime"]
    assert (exposure["value"], exposure["unit"], exposure["access"]) == (321.5, "us", "RW")
    assert features["OffsetX"]["max"] == 64 - 8
    assert (features["ChunkGain"]["access"], "value" in features["ChunkGain"]) == ("NA", False)
    _, out, _ = run(capsys, "features", "--serial", RIGHT_SERIAL)
    assert "= 321.5 us (20 to 200000)" in out and "Off, On = Off" in out


def test_long_values_are_wrapped_in_terminal() -> None:
    entries: list[dict[str, Any]] = [
        {"name": "A", "depth": 0, "type": "category", "access": "RO"},
        {
            "name": "B",
            "depth": 1,
            "type": "string",
            "access": "RO",
            "value": "word " * 9 + "x" * 50,
        },
    ]
    narrow, wide = format_features(entries, width=60), format_features(entries)
    assert max(map(len, narrow)) <= 60 and len(wide) == 3 and len(narrow) > 4
    assert "".join(narrow[2:]).replace(" ", "") == wide[2].replace(" ", "")
    assert {len(line) - len(line.lstrip()) for line in narrow[3:]} == {wide[0].index("values")}


@pytest.mark.integration
@pytest.mark.parametrize("bits", [b"\xff" * 8, b"\0\0\0\0\0\0\xf0\x7f"])
def test_non_finite_value_is_omitted(
    capsys: Capture, stereo_cameras: EmulatedRig, bits: bytes
) -> None:
    stereo_cameras.cameras[0].settings.register("ExposureTime").data[:] = bits
    code, out, _ = run(capsys, "features", "--serial", LEFT_SERIAL, "--json")
    (value,) = [f["value"] for f in json.loads(out)["features"] if f["name"] == "ExposureTime"]
    assert (code, value) == (ExitCode.OK, None)


@pytest.mark.parametrize(
    ("choice", "code", "phrase"),
    [
        ((), ExitCode.BAD_INPUT, f"{LEFT_SERIAL}, {RIGHT_SERIAL}"),
        (("--serial", "X-9"), ExitCode.DEVICE, "Camera X-9 is not attached"),
        (("--serial", LEFT_SERIAL, "--xml", "a.xml"), ExitCode.BAD_INPUT, "Mutually exclusive"),
    ],
)
def test_camera_must_be_specified_unambiguously(
    capsys: Capture,
    stereo_cameras: EmulatedRig,
    choice: tuple[str, ...],
    code: ExitCode,
    phrase: str,
) -> None:
    found, _, err = run(capsys, "features", *choice)
    assert found == code and phrase in err


def test_features_command_reports_a_missing_camera(capsys: Capture, usb_bus: UsbBus) -> None:
    code, out, err = run(capsys, "features")
    assert (code, out) == (ExitCode.DEVICE, "") and "No USB3 Vision camera" in err


@pytest.mark.parametrize("xml", [b"<a", b"<a/>", b""])
def test_invalid_feature_file_is_reported_as_a_camera_error(
    capsys: Capture, usb_bus: UsbBus, monkeypatch: pytest.MonkeyPatch, xml: bytes
) -> None:
    monkeypatch.setattr(support.emulated_camera.camera, "description", lambda *_: xml)
    make_emulated_rig(usb_bus, Shape.SIDE_BY_SIDE, gradients(64, 48), Sensor(width_px=64)).plug()
    code, out, err = run(capsys, "features")
    assert (code, out) == (ExitCode.DEVICE, "") and "Ask the manufacturer" in err


@pytest.mark.parametrize(
    ("spoil", "phrase"),
    [
        (lambda rig: rig.cameras[0].faults.arm(Fault.IN_USE, ALWAYS), "is using the camera"),
        (lambda rig: rig.cameras[0].faults.arm(Fault.NO_ACK, ALWAYS), "did not respond after"),
    ],
)
def test_features_of_failing_camera_give_one_line_error(
    capsys: Capture, stereo_cameras: EmulatedRig, spoil: Callable[[EmulatedRig], None], phrase: str
) -> None:
    spoil(stereo_cameras)
    code, out, err = run(capsys, "features", "--serial", LEFT_SERIAL)
    assert (code, out) == (ExitCode.DEVICE, "") and phrase in err


def test_camera_unplugged_while_read_is_reported(
    capsys: Capture, stereo_cameras: EmulatedRig, monkeypatch: pytest.MonkeyPatch
) -> None:
    answer, asked = ControlChannel.answer, iter(range(1000))

    def pulled(channel: ControlChannel, data: bytes) -> list[Reply]:
        if next(asked) == 60:
            stereo_cameras.unplug()
        return answer(channel, data)

    monkeypatch.setattr(ControlChannel, "answer", pulled)
    code, out, err = run(capsys, "features", "--serial", LEFT_SERIAL)
    assert (code, out) == (ExitCode.DEVICE, "") and "The camera was disconnected" in err


def run_camera_checks() -> list[tuple[str, str]]:
    """Return the health and text of the doctor's camera checks."""
    return [(check.health, check.text) for check in doctor.check_cameras()]


def test_doctor_checks_each_camera(usb_bus: UsbBus, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(camera_check, "check_camera", lambda data: camera_check.CameraCheck())
    ((health, text),) = run_camera_checks()
    assert health == "warning" and "none attached" in text
    rig = make_emulated_rig(usb_bus, Shape.TWO_DEVICES, gradients(64, 48), Sensor(width_px=64))
    left, right = rig.cameras
    usb_bus.plug(left)
    usb_bus.plug(right, permitted=False)
    (_, good), (_, bad) = sorted(run_camera_checks(), reverse=True)
    assert f"{LEFT_SERIAL}: USB 3" in good and UDEV_RULE in bad
    rig.plug(Speed.HIGH)
    assert [health for health, _ in run_camera_checks()] == ["warning"] * 2


def test_doctor_reports_missing_libusb(monkeypatch: pytest.MonkeyPatch) -> None:
    def find(**_: object) -> None:
        raise usb.core.NoBackendError("No backend available")

    monkeypatch.setattr(usb.core, "find", find)
    ((health, text),) = run_camera_checks()
    assert health == "warning" and "libusb-1.0-0" in text


def test_missing_libusb_gives_installation_instructions(
    capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    def find(**_: object) -> None:
        raise usb.core.NoBackendError("No backend available")

    monkeypatch.setattr(usb.core, "find", find)
    for action in ("list", "features"):
        code, out, err = run(capsys, action)
        assert (code, out) == (ExitCode.DEVICE, "") and "libusb-1.0-0" in err


@pytest.mark.integration
def test_unencodable_character_is_replaced(tmp_path: Path) -> None:
    rig = HEAD.replace("Made", "Made µ")
    exposure = '<Float Name="Exposure"><Value>1.5</Value><Unit>µs</Unit></Float>'
    root = '<Category Name="Root"><pFeature>Exposure</pFeature></Category>'
    (tmp_path / "a.xml").write_text(f"{rig}{root}{exposure}</RegisterDescription>", "utf-8")
    command = [sys.executable, "-m", "fieldcam", "camera", "features", "--xml", "a.xml"]
    environment = os.environ | {"PYTHONIOENCODING": "ascii", "PYTHONPATH": str(HERE.parent)}
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True)
    assert done.returncode == ExitCode.OK and b"= 1.5 ?s" in done.stdout


@pytest.mark.integration
def test_the_installed_command_lists_over_libusb(served_bus: PluggedBus) -> None:
    rig = make_emulated_rig(
        served_bus.bus, Shape.TWO_DEVICES, gradients(64, 48), Sensor(width_px=64)
    )
    rig.plug()
    ask = partial(subprocess.run, env=served_bus.environment, capture_output=True, text=True)
    command = [sys.executable, "-m", "fieldcam", "camera"]
    done = ask([*command, "list", "--json"])
    assert [c["serial"] for c in json.loads(done.stdout)["cameras"]] == [LEFT_SERIAL, RIGHT_SERIAL]
    done = ask([*command, "features", "--serial", LEFT_SERIAL])
    assert done.returncode == ExitCode.OK and f"= {LEFT_SERIAL}" in done.stdout
