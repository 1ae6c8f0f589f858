"""`fieldcam camera grab` saves pairs from any stereo rig in a layout that `import` reads."""

import json
import subprocess
import sys
from collections import deque
from collections.abc import Callable
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Self

import cv2
import numpy as np
import pytest
from support.emulated_camera.plugged_bus import PluggedBus
from support.emulated_camera.scenes import gradients
from support.emulated_camera.sensor import Sensor
from support.emulated_camera.shapes import LEFT_SERIAL, RIGHT_SERIAL, Shape, make_emulated_rig

from fieldcam._util.atomic import write_durably
from fieldcam.camera import discovery
from fieldcam.errors import (
    CameraUnpluggedError,
    CaptureTimeoutError,
    DeviceError,
    ExitCode,
    StorageFullError,
)
from fieldcam.formats.capture_folders import read_capture_folder
from fieldcam.formats.images import read_pair
from fieldcam.types import Calibration, ImageU8, PixelFormat, Preview, RawPair
from fieldcam.ui.cli import main

Capture = pytest.CaptureFixture[str]
NOON = datetime(2026, 5, 3, 12, tzinfo=UTC)


def make_raw_pair(ordinal: int, left: int = 60, right: int = 50) -> RawPair:
    """Return a pair in which green is brighter than red and blue."""
    mosaic = np.tile(np.array([[0, 1], [1, 0]], np.uint8) * 40, (8, 12))
    return RawPair(
        left=mosaic + np.uint8(left),
        right=mosaic + np.uint8(right),
        pixel_format=PixelFormat.BAYER_RG8,
        taken_at=NOON,
        left_timestamp_ns=1_000 + ordinal,
        right_timestamp_ns=2_000 + ordinal,
        left_serial="L-1",
        right_serial="R-2",
        trigger_ordinal=ordinal,
    )


class ScriptedRig:
    """A stereo rig that returns the given pairs or raises the given errors."""

    serials = ("L-1", "R-2")
    calibration: Calibration | None = None
    notes = ("R-2 is in a USB 2 port.",)

    def __init__(self, *outcomes: RawPair | DeviceError) -> None:
        self._outcomes = deque(outcomes)
        self.closed = False

    def capture(self, deadline_s: float, at_s: float | None = None) -> RawPair:
        assert deadline_s > 0
        outcome = self._outcomes.popleft()
        if isinstance(outcome, DeviceError):
            raise outcome
        return outcome

    def preview(self, deadline_s: float) -> Preview | None:
        raise AssertionError

    def check_connected(self) -> None:
        """It is always there."""

    def watch_shutter(self, pressed: Callable[[], None]) -> None:
        raise AssertionError

    def close(self) -> None:
        self.closed = True

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


Plug = Callable[..., ScriptedRig]


@pytest.fixture
def plug(monkeypatch: pytest.MonkeyPatch) -> Plug:
    def plug(*outcomes: RawPair | DeviceError) -> ScriptedRig:
        rig = ScriptedRig(*outcomes)
        monkeypatch.setattr(discovery, "open_camera", lambda data: rig)
        return rig

    return plug


def run(capsys: Capture, *phrase: object) -> tuple[int, str, str]:
    code = main(["camera", "grab", *map(str, phrase)])
    printed = capsys.readouterr()
    return code, printed.out, printed.err


def test_pairs_are_written_as_import_reads_them(
    capsys: Capture, tmp_path: Path, plug: Plug
) -> None:
    rig = plug(make_raw_pair(1), make_raw_pair(2, left=255 - 40))
    out = tmp_path / "new" / "captures"
    code, printed, _ = run(capsys, out, "--count", 2, "--tag", 17, "--json")
    document = json.loads(printed)
    captures = read_capture_folder(out).captures
    assert code == ExitCode.OK and rig.closed
    assert [(c.tag_id, c.view, c.day.isoformat()) for c in captures] == [
        (17, 1, "2026-05-03"),
        (17, 2, "2026-05-03"),
    ]
    assert [pair["left"] for pair in document["pairs"]] == [str(c.left) for c in captures]
    assert document["serials"] == {"left": "L-1", "right": "R-2"}
    assert (document["size_px"], document["pixel_format"]) == ([24, 16], "bayer_rg8")
    light = document["pairs"][1]["light"]
    assert light["left"] == {"mean": 235.0, "clipped_fraction": 0.5}
    assert light["right"] == {"mean": 70.0, "clipped_fraction": 0.0}
    left, right = read_pair(captures[0].left, captures[0].right)
    assert left[8, 12].tolist() == [60, 100, 60] and right[8, 12].tolist() == [50, 90, 50]


def test_view_numbers_continue_from_existing_files(
    capsys: Capture, tmp_path: Path, plug: Plug
) -> None:
    for tag in (17, 17, 3):
        plug(make_raw_pair(1))
        assert run(capsys, tmp_path, "--tag", tag)[0] == ExitCode.OK
    found = [(c.tag_id, c.view) for c in read_capture_folder(tmp_path).captures]
    assert found == [(3, 1), (17, 1), (17, 2)]


def test_text_output_shows_brightness_and_timing(
    capsys: Capture, tmp_path: Path, plug: Plug
) -> None:
    plug(make_raw_pair(1))
    code, out, err = run(capsys, tmp_path)
    assert code == ExitCode.OK
    assert "left L-1, right R-2: 24 x 16 pixels each" in out
    assert out.splitlines()[-1].split()[0] == "2026-05-03/0_1_left.png"
    assert "80.0" in out and "70.0" in out and "calibration.yml" in err
    assert "R-2 is in a USB 2 port.\n" in err
    assert max(map(len, out.splitlines())) <= 80


@pytest.mark.parametrize("form", [(), ("--json",)])
def test_pairs_saved_before_unplugging_are_reported(
    capsys: Capture, tmp_path: Path, plug: Plug, form: tuple[str, ...]
) -> None:
    rig = plug(
        make_raw_pair(1), CameraUnpluggedError("The camera was disconnected.", "Check its cable.")
    )
    code, out, err = run(capsys, tmp_path, "--count", 5, *form)
    assert code == ExitCode.DEVICE and rig.closed
    assert "0_1_left.png" in out and "The camera was disconnected." in err
    assert len(read_capture_folder(tmp_path).captures) == 1
    if form:
        assert json.loads(out)["problem"] == "The camera was disconnected."


def test_failed_capture_writes_no_files(capsys: Capture, tmp_path: Path, plug: Plug) -> None:
    plug(CaptureTimeoutError("The camera sent no image within 5 s."))
    code, out, err = run(capsys, tmp_path / "out")
    assert (code, out) == (ExitCode.DEVICE, "") and "no image" in err
    assert list(tmp_path.iterdir()) == []


SCENE = np.random.default_rng(3).integers(0, 255, (60, 100), np.uint8)
WIDE = np.asarray(cv2.resize(SCENE, (640, 384), interpolation=cv2.INTER_CUBIC), np.uint8)
"""Random gray blobs, a few pixels wide."""
NEAR, FAR = WIDE[:, 80:560], WIDE[:, 160:]


@pytest.mark.parametrize(
    ("left", "right", "sides", "phrase"),
    [
        (NEAR, FAR, None, ""),
        (FAR, NEAR, "swapped_eyes", "image, so the cameras are swapped"),
        (WIDE[:, :320], WIDE[:, 320:], "mispaired", "check `layout`"),
        (np.full_like(NEAR, 90), np.full_like(NEAR, 90), None, ""),
    ],
    ids=["in order", "swapped", "halves of one image", "nothing to be seen"],
)
def test_left_and_right_are_inferred_from_images(
    capsys: Capture, tmp_path: Path, plug: Plug,
    left: ImageU8, right: ImageU8, sides: str | None, phrase: str,
) -> None:  # fmt: skip
    pair = replace(make_raw_pair(1), left=left, right=right, pixel_format=PixelFormat.MONO8)
    plug(pair, pair)
    code, printed, output = run(capsys, tmp_path, "--count", 2, "--json")
    assert code == ExitCode.OK
    assert [each["pairing_problem"] for each in json.loads(printed)["pairs"]] == [sides, sides]
    assert output.count("camera.toml") == (sides is not None) and phrase in output


def test_rig_with_other_serials_is_rejected(capsys: Capture, tmp_path: Path, plug: Plug) -> None:
    rig = plug(make_raw_pair(1))
    code, _, err = run(capsys, tmp_path, "--serial", "L-9")
    assert code == ExitCode.DEVICE and "L-1 and R-2, not L-9" in err and rig.closed
    assert run(capsys, tmp_path, "--serial", "R-2")[0] == ExitCode.OK


def test_rig_uses_settings_of_data_folder(
    capsys: Capture, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked = []

    def open_camera(data: Path) -> ScriptedRig:
        asked.append(data)
        return ScriptedRig(make_raw_pair(1))

    monkeypatch.setattr(discovery, "open_camera", open_camera)
    run(capsys, tmp_path / "out", "--data", tmp_path / "data")
    assert asked == [tmp_path / "data"]


@pytest.mark.parametrize("name", ["file", "file/below", "x" * 300])
def test_unwritable_folder_is_reported_before_flash(
    capsys: Capture, tmp_path: Path, plug: Plug, name: str
) -> None:
    (tmp_path / "file").write_text("")
    rig = plug(make_raw_pair(1))
    code, _, err = run(capsys, tmp_path / name)
    assert code == ExitCode.BAD_INPUT and "Cannot write to" in err
    assert not rig.closed


def test_full_disk_leaves_no_half_pair(
    capsys: Capture, tmp_path: Path, plug: Plug, monkeypatch: pytest.MonkeyPatch
) -> None:
    write = write_durably

    def until_full(path: Path, content: bytes) -> None:
        if "right" in path.name:
            raise StorageFullError(f"No room is left to write {path}.")
        write(path, content)

    monkeypatch.setattr("fieldcam.camera.grab.write_durably", until_full)
    plug(make_raw_pair(1))
    code, out, err = run(capsys, tmp_path)
    assert (code, out) == (ExitCode.STORAGE, "") and "No room" in err
    assert [path for path in tmp_path.rglob("*") if path.is_file()] == []


@pytest.mark.parametrize(("option", "value"), [("--count", 0), ("--count", "x"), ("--tag", 587)])
def test_invalid_options_are_rejected(
    capsys: Capture, tmp_path: Path, plug: Plug, option: str, value: object
) -> None:
    plug(make_raw_pair(1))
    assert run(capsys, tmp_path, option, value)[0] == ExitCode.BAD_INPUT


@pytest.mark.integration
def test_the_installed_command_grabs_over_libusb(served_bus: PluggedBus, tmp_path: Path) -> None:
    rig = make_emulated_rig(
        served_bus.bus, Shape.TWO_DEVICES, gradients(64, 48), Sensor(width_px=64, height_px=48)
    )
    rig.plug()
    command = [sys.executable, "-m", "fieldcam", "camera", "grab", str(tmp_path / "out"), "--json"]
    done = subprocess.run(
        [*command, "--count", "2", "--data", str(tmp_path)],
        env=served_bus.environment | {"XDG_CACHE_HOME": str(tmp_path)},
        capture_output=True,
        text=True,
    )
    assert done.returncode == ExitCode.OK, done.stderr
    document = json.loads(done.stdout)
    assert document["serials"] == {"left": LEFT_SERIAL, "right": RIGHT_SERIAL}
    assert (len(document["pairs"]), rig.head.flashes) == (2, 2)
    assert len(read_capture_folder(tmp_path / "out").captures) == 2
