"""`fieldcam camera probe` reports everything that a camera returns or refuses."""

import io
import json
import zipfile
from pathlib import Path
from typing import Any

import pytest
import support.emulated_camera.camera
import usb.core
from hypothesis import given
from hypothesis import strategies as st
from support.emulated_camera.bootstrap import EIRM, MANIFEST, SBRM, SIRM
from support.emulated_camera.bus import UsbBus
from support.emulated_camera.control import ControlChannel, Reply
from support.emulated_camera.faults import ALWAYS, Fault
from support.emulated_camera.protocol import Status
from support.emulated_camera.registers import AddressSpace, RegisterAccessError
from support.emulated_camera.scenes import gradients
from support.emulated_camera.sensor import Sensor
from support.emulated_camera.shapes import (
    LEFT_SERIAL,
    RIGHT_SERIAL,
    EmulatedRig,
    Shape,
    make_emulated_rig,
)

from fieldcam.camera.usb3vision.descriptors import split_descriptors
from fieldcam.camera.usb3vision.probe import libusb_version, read_blocks
from fieldcam.camera.usb3vision.pyusb_transport import UDEV_RULE
from fieldcam.errors import CameraRefusedError, ExitCode
from fieldcam.ui.cli import main
from fieldcam.workflows import camera_check

pytestmark = pytest.mark.integration
Capture = pytest.CaptureFixture[str]


@pytest.fixture(autouse=True)
def without_trial(monkeypatch: pytest.MonkeyPatch) -> None:
    """Leave out the seconds of streaming, which test_camera_check.py covers."""
    monkeypatch.setattr(camera_check, "check_camera", lambda *_: camera_check.CameraCheck())


def run(capsys: Capture, *phrase: object) -> tuple[int, str, str]:
    code = main(["camera", "probe", *map(str, phrase)])
    printed = capsys.readouterr()
    return code, printed.out, printed.err


def run_probe(capsys: Capture, *phrase: object) -> dict[str, Any]:
    code, out, _ = run(capsys, "--json", *phrase)
    assert code == ExitCode.OK
    found: dict[str, Any] = json.loads(out)
    return found


def test_probe_reports_all_camera_details(capsys: Capture, stereo_cameras: EmulatedRig) -> None:
    found = run_probe(capsys)
    assert [camera["serial"] for camera in found["cameras"]] == [LEFT_SERIAL, RIGHT_SERIAL]
    left = found["cameras"][0]
    registers = {(each["block"], each["name"]): each for each in left["registers"]}
    assert {block for block, _ in registers} == {"ABRM", "SBRM", "SIRM", "EIRM"}
    assert not [each for each in left["registers"] if each["problem"] or not each["content"]]
    sbrm = registers["ABRM", "SBRM address"]
    assert int.from_bytes(bytes.fromhex(sbrm["content"]), "little") == SBRM
    assert registers["SIRM", "required payload size"]["address"] == SIRM + 8
    assert left["manifest"][0]["schema_version"] == [1, 1]
    assert {"ExposureTime", "TriggerSource"} <= {each["name"] for each in left["features"]}
    assert left["problems"] == []


def test_text_output_matches_json(capsys: Capture, stereo_cameras: EmulatedRig) -> None:
    code, out, err = run(capsys, "--serial", RIGHT_SERIAL)
    assert code == ExitCode.OK
    assert f"serial number                        {RIGHT_SERIAL}" in out
    assert "= 500 us (20 to 200000)" in out
    assert f"serial number                        {LEFT_SERIAL}" not in out
    assert "Querying the camera on USB port 2-2." in err


def test_no_camera_is_no_error(capsys: Capture, usb_bus: UsbBus) -> None:
    found = run_probe(capsys)
    assert found["cameras"] == found["uvc"] == []


@pytest.mark.parametrize("refused", [0x004, 0x1CC, 0x1F0, SBRM, SBRM + 0x40, SIRM, EIRM, MANIFEST])
def test_refused_requests_do_not_hide_other_details(
    capsys: Capture, stereo_cameras: EmulatedRig, monkeypatch: pytest.MonkeyPatch, refused: int
) -> None:
    read = AddressSpace.read

    def refusing(space: AddressSpace, address: int, count: int) -> bytes:
        if address <= refused < address + count:
            raise RegisterAccessError(Status.ACCESS_DENIED)
        return read(space, address, count)

    monkeypatch.setattr(AddressSpace, "read", refusing)
    (camera,) = run_probe(capsys, "--serial", LEFT_SERIAL)["cameras"]
    refusals = [each["problem"] for each in camera["registers"] if each["problem"]]
    assert all("access denied" in problem for problem in [*refusals, *camera["problems"]])
    assert len(refusals) == (refused != MANIFEST)
    assert {each["block"] for each in camera["registers"]} >= {"ABRM", "SBRM", "SIRM", "EIRM"}
    assert run(capsys)[0] == ExitCode.OK


def test_unresponsive_camera_does_not_hide_the_other(
    capsys: Capture, stereo_cameras: EmulatedRig
) -> None:
    stereo_cameras.cameras[0].faults.arm(Fault.NO_ACK, ALWAYS)
    found = run_probe(capsys)
    assert found["cameras"][0]["registers"] == []
    assert "did not respond after" in found["cameras"][0]["problems"][0]
    assert len(found["cameras"][1]["features"]) > 50


@pytest.mark.parametrize("commands", [0, 1, 7, 30, 60, 110])
def test_unplugged_camera_keeps_partial_report(
    capsys: Capture,
    stereo_cameras: EmulatedRig,
    monkeypatch: pytest.MonkeyPatch,
    commands: int,
) -> None:
    answer, asked = ControlChannel.answer, iter(range(10_000))

    def pulled(channel: ControlChannel, data: bytes) -> list[Reply]:
        if next(asked) == commands:
            stereo_cameras.unplug()
        return answer(channel, data)

    monkeypatch.setattr(ControlChannel, "answer", pulled)
    (camera,) = run_probe(capsys, "--serial", LEFT_SERIAL)["cameras"]
    assert camera["problems"][0].startswith("The camera was disconnected.")
    reported = len(camera["registers"]), len(camera["features"])
    assert reported[0] == min(commands, 46) and (reported[1] > 0) == (commands == 110)


def test_busy_camera_is_reported(capsys: Capture, stereo_cameras: EmulatedRig) -> None:
    stereo_cameras.cameras[0].faults.arm(Fault.IN_USE, ALWAYS)
    left, right = run_probe(capsys)["cameras"]
    assert "is using the camera" in left["problems"][0] and right["problems"] == []


def test_forbidden_camera_is_reported_with_udev_rule(capsys: Capture, usb_bus: UsbBus) -> None:
    rig = make_emulated_rig(usb_bus, Shape.SIDE_BY_SIDE, gradients(64, 48), Sensor(width_px=64))
    usb_bus.plug(rig.cameras[0], permitted=False)
    code, out, _ = run(capsys)
    assert code == ExitCode.OK
    assert UDEV_RULE in out


@pytest.mark.parametrize("xml", [b"<a", b"", b"<a/>"])
def test_invalid_feature_file_is_bundled_unchanged(
    capsys: Capture, usb_bus: UsbBus, monkeypatch: pytest.MonkeyPatch, tmp_path: Path, xml: bytes
) -> None:
    monkeypatch.setattr(support.emulated_camera.camera, "description", lambda *_: xml)
    make_emulated_rig(usb_bus, Shape.SIDE_BY_SIDE, gradients(64, 48), Sensor(width_px=64)).plug()
    (camera,) = run_probe(capsys, "--out", tmp_path / "b.zip")["cameras"]
    assert len(camera["registers"]) == 46 and len(camera["problems"]) == 1
    with zipfile.ZipFile(tmp_path / "b.zip") as archive:
        kept = [archive.read(name) for name in archive.namelist() if name.endswith(".xml")]
    assert kept == [xml] * bool(xml)


def test_bundle_has_files_needed_to_write_driver(
    capsys: Capture, stereo_cameras: EmulatedRig, tmp_path: Path
) -> None:
    code, out, err = run(capsys, "--out", tmp_path / "bundle.zip")
    assert code == ExitCode.OK and "README.txt" in err and LEFT_SERIAL in out
    with zipfile.ZipFile(tmp_path / "bundle.zip") as archive:
        files = {name: archive.read(name) for name in archive.namelist()}
    assert b"<RegisterDescription" in files["cameras/2-1/description.xml"]
    assert b"ExposureTime" in files["cameras/2-2/features.txt"]
    assert b"SBRM address" in files["cameras/2-1/registers.txt"]
    assert b"usbmon" in files["README.txt"] and b"kernel Linux" in files["versions.txt"]
    assert len(json.loads(files["probe.json"])["cameras"]) == 2


@pytest.mark.parametrize("name", ["bundle.tar", "missing/bundle.zip", "folder.zip", "old.zip"])
def test_unwritable_bundle_is_rejected_before_probing(
    capsys: Capture, stereo_cameras: EmulatedRig, tmp_path: Path, name: str
) -> None:
    (tmp_path / "folder.zip").mkdir()
    (tmp_path / "old.zip").write_bytes(b"of another head")
    code, out, err = run(capsys, "--out", tmp_path / name)
    assert (code, out) == (ExitCode.BAD_INPUT, "") and str(tmp_path) in err
    assert (tmp_path / "old.zip").read_bytes() == b"of another head"


def test_unknown_serial_number_is_reported(capsys: Capture, stereo_cameras: EmulatedRig) -> None:
    code, out, err = run(capsys, "--serial", "X-9")
    assert (code, out) == (ExitCode.DEVICE, "") and "Camera X-9 is not attached" in err


def test_missing_libusb_gives_one_line_error(
    capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    def find(**_: object) -> None:
        raise usb.core.NoBackendError("No backend available")

    monkeypatch.setattr(usb.core, "find", find)
    code, out, err = run(capsys)
    assert (code, out) == (ExitCode.DEVICE, "") and "libusb" in err


def test_the_version_of_libusb_has_three_parts() -> None:
    assert libusb_version() == "" or len(libusb_version().split(".")) == 3


@given(raw=st.binary(max_size=80))
def test_fuzz_any_descriptors_are_split_without_loss(raw: bytes) -> None:
    assert b"".join(split_descriptors(raw)) == raw


@given(data=st.data())
def test_fuzz_arbitrary_register_values_and_errors_are_handled(data: st.DataObject) -> None:
    class Anything:
        def read(self, address: int, length: int) -> bytes:
            if data.draw(st.booleans()):
                raise CameraRefusedError("No.")
            return data.draw(st.binary(min_size=length, max_size=length))

        def write(self, address: int, data: bytes) -> None:
            raise AssertionError

    found = list(read_blocks(Anything()))
    assert [each.block for each in found[:20]] == ["ABRM"] * 20
    assert all(each.text is not None and bool(each.content) != bool(each.problem) for each in found)


def test_a_bundle_needs_no_camera(capsys: Capture, usb_bus: UsbBus, tmp_path: Path) -> None:
    assert run(capsys, "--out", tmp_path / "empty.zip")[0] == ExitCode.OK
    with zipfile.ZipFile(io.BytesIO((tmp_path / "empty.zip").read_bytes())) as archive:
        assert archive.namelist() == [
            "README.txt",
            "versions.txt",
            "probe.json",
            "trial.txt",
            "camera.log",
        ]
