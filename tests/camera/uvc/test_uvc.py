"""The UVC driver against cameras that are emulated under umockdev."""

import json
import os
import subprocess
import sys
from collections import deque
from collections.abc import Callable, Iterator
from itertools import cycle
from pathlib import Path
from threading import Event
from time import monotonic, sleep

import cv2
import numpy as np
import pytest
from support.calibration_boards import (
    Lens,
    Pose,
    Rig,
    photograph,
    printed_checkerboard,
)
from support.emulated_camera.plugged_bus import find_unsupported_reason
from support.emulated_uvc import (
    AUTOMATIC,
    EXPOSURE,
    EXPOSURE_MODE,
    GAIN,
    MANUAL,
    MODULE,
    WEBCAM,
    ZED,
    Camera,
    Format,
    VideoBus,
)
from support.prerequisites import skip_unless_required
from support.terminals import Terminal
from support.uvc_app import App
from support.walks.stored import save

from fieldcam._util.subprocesses import FunctionProcess
from fieldcam.camera.discovery import check_camera_present
from fieldcam.errors import (
    CameraBusyError,
    CameraPermissionError,
    CameraRefusedError,
    CameraUnpluggedError,
    ExitCode,
    IncompleteFrameError,
    LatePhotoError,
)
from fieldcam.formats.images import decode_capture, decode_stored
from fieldcam.season.queries.calibration import LatestCalibration
from fieldcam.storage.store.captures import load_raw
from fieldcam.storage.store.store import open_store
from fieldcam.types import DataKind, ImageU8, SideBySideFrame, StereoPair
from fieldcam.types.images import as_rgb
from fieldcam.ui.cli import main
from fieldcam.vision.calibration.formats.sources import read_serials
from fieldcam.vision.calibration.rectification import demosaic_pair

pytestmark = pytest.mark.integration

JPEG, YUYV = (Format(b"MJPG", 640, 240, 60),), (Format(b"YUYV", 640, 240, 60),)
ZED_FILE = Path(__file__).parents[2] / "samples" / "calibration" / "zed.conf"
BOTH_FORMATS = pytest.mark.parametrize("formats", [JPEG, YUYV], ids=["jpeg", "yuyv"])


@pytest.fixture
def bus() -> Iterator[VideoBus]:
    if reason := find_unsupported_reason():
        skip_unless_required(reason)
    with VideoBus() as found:
        yield found


@pytest.fixture
def app(bus: VideoBus, monkeypatch: pytest.MonkeyPatch) -> Iterator[FunctionProcess]:
    with monkeypatch.context() as patch:
        for name, value in bus.environment.items():
            patch.setenv(name, value)
        patch.setenv("PYTHONPATH", str(Path(__file__).parents[2]), prepend=":")
        process = FunctionProcess()
    with process:
        yield process


def texture(level: int = 110, blur_px: float = 1.0) -> ImageU8:
    noise = np.random.default_rng(0).normal(level, 60, (240, 640, 1)).astype(np.float32)
    soft = cv2.GaussianBlur(noise, (0, 0), blur_px)[..., None] + np.array([20, 0, -20])
    return np.asarray(soft.clip(0, 255), np.uint8)


def decode(frame: SideBySideFrame) -> StereoPair:
    return demosaic_pair(decode_capture(frame))


def run(bus: VideoBus, *argv: object) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "fieldcam", *map(str, argv)]
    return subprocess.run(command, env=bus.environment, capture_output=True, text=True)


@BOTH_FORMATS
def test_the_cameras_own_bytes_are_stored_once(
    bus: VideoBus, app: FunctionProcess, formats: tuple[Format, ...], tmp_path: Path
) -> None:
    camera, scene = bus.plug(Camera(formats)), texture()
    camera.show(scene)
    app.call(App.open)
    frame = app.call(App.capture)
    with open_store(tmp_path, DataKind.FIELD) as store:
        saved = save(store, frame)
    assert saved.left == saved.right
    assert saved.left.read_bytes().endswith(camera.encode(scene, formats[0]))
    pair = demosaic_pair(load_raw(saved, decode_stored))
    assert np.abs(np.hstack([pair.left, pair.right]).astype(int) - scene).mean() < 2
    preview = app.call(App.preview)
    assert preview is not None and preview.flash_ready is None
    assert np.abs(preview.left.astype(int) - scene[::3, :320:3]).mean() < 2


def test_the_emulator_keeps_a_camera_open_while_a_process_is_started(bus: VideoBus) -> None:
    bus.plug(Camera(JPEG))
    query_capabilities = 0x80685600
    script = f"""
import fcntl, os, subprocess
video = os.open("/dev/video0", os.O_RDWR)
subprocess.run(["true"])
print(fcntl.ioctl(video, {query_capabilities}, bytes(104))[:8].decode())
"""
    driver = subprocess.check_output([sys.executable, "-c", script], env=bus.environment)
    assert driver == b"uvcvideo\n"


@pytest.mark.parametrize("has_timestamps", [True, False])
def test_frames_from_before_the_key_press_are_never_used(
    bus: VideoBus, app: FunctionProcess, has_timestamps: bool
) -> None:
    camera = bus.plug(Camera(JPEG, has_timestamps=has_timestamps))
    camera.show(texture(95))  # Sharper than the next scene, so a burst would prefer it.
    app.call(App.open)
    app.call(App.capture)
    sleep(0.2)
    camera.show(texture(130, blur_px=2))
    assert decode(app.call(App.capture)).left.mean() == pytest.approx(130, abs=3)


@BOTH_FORMATS
def test_the_sharpest_frame_of_a_burst_is_kept(
    bus: VideoBus, app: FunctionProcess, formats: tuple[Format, ...]
) -> None:
    camera, sharp = bus.plug(Camera(formats, has_controls=False)), texture()
    camera.show(texture(blur_px=3), sharp, texture(blur_px=2))
    app.call(App.open)
    for _ in range(3):
        assert app.call(App.capture).content.endswith(camera.encode(sharp, formats[0]))


@pytest.mark.parametrize(
    ("formats", "cut"),
    [
        (JPEG, lambda content: content[: len(content) // 2]),
        (JPEG, lambda content: content[: len(content) // 2] + content[-2:]),
        (YUYV, lambda content: content[:-1280]),
        (YUYV, lambda content: content[1280 * 100 :] + content[: 1280 * 100]),
        (YUYV, lambda content: content[: 1280 * 100] + bytes(1280 * 16) + content[1280 * 116 :]),
        (YUYV, lambda content: content[1:] + b"\x80"),
    ],
    ids=["truncated", "lost packets", "short", "wrapped", "zeros", "shifted"],
)
def test_incomplete_frames_are_skipped_or_reported(
    bus: VideoBus, app: FunctionProcess, formats: tuple[Format, ...], cut: Callable[[bytes], bytes]
) -> None:
    camera, scene = bus.plug(Camera(formats)), texture()
    camera.show(scene)
    camera.damage = lambda sequence, content: cut(content)
    app.call(App.open)
    with pytest.raises(IncompleteFrameError):
        app.call(App.capture)
    with pytest.raises(IncompleteFrameError):
        app.call(App.preview)
    is_damaged = cycle([True, True, False])
    camera.damage = lambda sequence, content: cut(content) if next(is_damaged) else content
    assert app.call(App.capture).content.endswith(camera.encode(scene, formats[0]))


@BOTH_FORMATS
def test_frames_with_the_kernels_error_flag_are_refused(
    bus: VideoBus, app: FunctionProcess, formats: tuple[Format, ...]
) -> None:
    bus.plug(Camera(formats, flags_errors=True))
    app.call(App.open)
    with pytest.raises(IncompleteFrameError, match="corrupt"):
        app.call(App.capture)


@pytest.mark.parametrize("refusals", [1, 4])
def test_refused_control_write_costs_neither_the_photo_nor_its_exposure(
    bus: VideoBus, app: FunctionProcess, refusals: int
) -> None:
    camera = bus.plug(Camera(JPEG, light=10, refused_writes=1))
    camera.show(texture())
    app.call(App.open)
    camera.refused_writes = refusals
    assert 80 < decode(app.call(App.capture)).left.mean() < 150


@pytest.mark.parametrize("light", [3, 200])
def test_exposure_adapts_within_its_limit_and_is_restored(
    bus: VideoBus, app: FunctionProcess, light: float
) -> None:
    camera = bus.plug(Camera(JPEG, light=light))
    camera.show(texture())
    app.call(App.open)
    assert 80 < decode(app.call(App.capture)).left.mean() < 150
    assert camera.controls[EXPOSURE_MODE] == MANUAL and camera.controls[EXPOSURE] <= 80
    assert (camera.controls[GAIN] > 0) == (light > 80)
    app.call(App.close)
    assert (camera.controls[EXPOSURE_MODE], camera.controls[GAIN]) == (AUTOMATIC, 0)


@pytest.mark.parametrize("light", [5, 160])
def test_exposure_does_not_overshoot_on_a_sensor_that_is_three_frames_late(
    bus: VideoBus, app: FunctionProcess, light: float
) -> None:
    recent = deque[bytes](maxlen=4)

    def delay(sequence: int, content: bytes) -> bytes:
        recent.append(content)
        return recent[0]

    bus.plug(Camera(JPEG, light=light, damage=delay)).show(texture())
    app.call(App.open)
    assert 80 < decode(app.call(App.capture)).left.mean() < 150


def test_preview_is_the_newest_frame_with_the_time_of_its_exposure(
    bus: VideoBus, app: FunctionProcess
) -> None:
    camera = bus.plug(Camera(JPEG, has_controls=False))
    app.call(App.open)
    first = app.call(App.preview)
    camera.show(texture(160))
    photo = app.call(App.capture)
    second = app.call(App.preview)
    assert first is not None and second is not None and second.left.mean() > 150
    assert first.time_s < photo.time_s <= second.time_s < monotonic()
    assert 60 * second.time_s == pytest.approx(round(60 * second.time_s), abs=1e-3)


@BOTH_FORMATS
def test_chosen_moment_gives_its_sharpest_intact_frame_without_a_new_one(
    bus: VideoBus, app: FunctionProcess, formats: tuple[Format, ...]
) -> None:
    camera = bus.plug(Camera(formats, has_controls=False))
    torn = np.roll(texture(blur_px=1.5), 100, axis=0)  # In finer noise, no seam can be seen.
    # Opening takes the first. The others fill the kernel's buffers, so they are consecutive.
    scenes = [texture(), torn, texture(blur_px=3), texture(blur_px=2)]
    contents = [camera.encode(scene, formats[0]) for scene in scenes]
    times_s: list[float] = []
    has_stalled, may_go_on = Event(), Event()

    def expose(time_s: float, sequence: int, mode: Format) -> bytes:
        if len(times_s) == len(contents):
            has_stalled.set()
            may_go_on.wait()
        times_s.append(time_s)
        return contents[min(len(times_s), len(contents)) - 1]

    camera.expose = expose
    app.call(App.open)
    assert has_stalled.wait(60)
    assert app.call(App.capture, times_s[2]).content.endswith(contents[3])
    with pytest.raises(LatePhotoError):
        app.call(App.capture, times_s[2] - 60)
    may_go_on.set()


def test_a_mode_that_was_not_really_set_is_an_error(bus: VideoBus, app: FunctionProcess) -> None:
    camera = bus.plug(Camera(refused=MODULE[:1]))
    with pytest.raises(CameraRefusedError, match=r"3200 x 1200 MJPG.*1600 x 1200"):
        app.call(App.open)
    camera.refused = ()
    app.call(App.open)


def test_a_busy_or_forbidden_camera_is_explained(bus: VideoBus, app: FunctionProcess) -> None:
    camera = bus.plug(Camera(JPEG))
    camera.owner = "another program"
    with pytest.raises(CameraBusyError):
        app.call(App.open)
    bus.unplug(camera)
    bus.plug(Camera(JPEG, is_permitted=False))
    with pytest.raises(CameraPermissionError, match="group video"):
        app.call(App.open)


def test_webcams_and_metadata_nodes_are_not_stereo_cameras(
    bus: VideoBus, app: FunctionProcess
) -> None:
    bus.plug(Camera(WEBCAM, "Integrated Camera"))
    with pytest.raises(CameraUnpluggedError):
        app.call(check_camera_present, None)
    bus.plug(Camera())
    (listed,) = json.loads(run(bus, "camera", "list", "--json").stdout)["cameras"]
    assert listed["path"] == "/dev/v4l/by-id/usb-3D_USB_Camera_01.00.00-video-index0"
    probed = json.loads(run(bus, "camera", "probe", "--json").stdout)["uvc"]
    assert [(each["stereo"], len(each["modes"])) for each in probed] == [(True, 4), (False, 2)]


def test_the_same_camera_is_reopened_after_unplugging(bus: VideoBus, app: FunctionProcess) -> None:
    camera = bus.plug(Camera(JPEG, serial="B"))
    app.call(App.open)
    bus.unplug(camera)
    bus.plug(Camera(JPEG, serial="A"))
    for step in (App.check_connected, App.capture, App.reopen):
        with pytest.raises(CameraUnpluggedError):
            app.call(step)
    bus.plug(camera)
    assert app.call(App.reopen)[0] == ("B", "B")
    assert app.call(App.capture).serial == "B"


def test_usb_2_fallback_is_reported_before_any_photo_is_taken(
    bus: VideoBus, app: FunctionProcess, tmp_path: Path
) -> None:
    bus.plug(Camera(ZED[-1:], "ZED-M", speed_mbps=480))
    (note,) = app.call(App.open, tmp_path)[1]
    assert "USB 3" in note
    app.call(App.close)
    assert run(bus, "--data", tmp_path, "calibrate", ZED_FILE).returncode == ExitCode.DEVICE
    assert main(["--data", str(tmp_path), "calibrate", str(ZED_FILE)]) == ExitCode.OK
    with pytest.raises(CameraRefusedError, match="USB 2"):
        app.call(App.open, tmp_path)


def test_grab_warns_about_swapped_views(bus: VideoBus, tmp_path: Path) -> None:
    scene = cv2.resize(texture(blur_px=1.5), (1400, 480))
    bus.plug(Camera(MODULE[2:3])).show(np.hstack([scene[:, 60:700], scene[:, :640]]))
    done = run(bus, "camera", "grab", tmp_path, "--json")
    (pair,) = json.loads(done.stdout)["pairs"]
    assert pair["pairing_problem"] == "swapped_eyes" and Path(pair["left"]).exists()


def test_grab_allows_for_the_offsets_of_raw_images(bus: VideoBus, tmp_path: Path) -> None:
    scene = cv2.resize(texture(blur_px=1.5), (1400, 540))
    bus.plug(Camera(MODULE[2:3])).show(np.hstack([scene[60:, 20:660], scene[:-60, :640]]))
    (pair,) = json.loads(run(bus, "camera", "grab", tmp_path, "--json").stdout)["pairs"]
    assert pair["pairing_problem"] is None


def test_zed_without_a_usb_3_link_is_recognized(bus: VideoBus, app: FunctionProcess) -> None:
    bus.add_usb_device("1-9", "2b03:f681", serial="10025962")
    with pytest.raises(CameraRefusedError, match="no USB 3 link"):
        app.call(App.open)


def test_zed_takes_only_its_own_file_and_uses_1080p(bus: VideoBus, tmp_path: Path) -> None:
    bus.add_usb_device("1-9", "2b03:f681", serial="10025962")
    bus.plug(Camera(ZED, "ZED-M", "", 5000, "2b03:f682"))
    other, own = (tmp_path / f"SN{serial}.conf" for serial in (1267, 10025962))
    for path in other, own:
        path.write_text(ZED_FILE.read_text() + ZED_FILE.read_text().replace("2K", "FHD"))
    command = "--data", tmp_path / "data", "calibrate", "--json"
    assert run(bus, *command, other).returncode == ExitCode.BAD_INPUT
    installed = json.loads(run(bus, *command, own).stdout)
    assert installed["size_px"] == [1920, 1080]
    assert read_serials(Path(installed["out"]) / "calibration.yml") == ("10025962",) * 2


def test_zed_is_the_same_camera_without_its_motion_sensor(
    bus: VideoBus, app: FunctionProcess, tmp_path: Path
) -> None:
    bus.add_usb_device("1-9", "2b03:f681", serial="10025962")
    camera = bus.plug(Camera(ZED, "ZED-M", "", 5000, "2b03:f682"))
    data, factory = tmp_path / "data", tmp_path / "SN10025962.conf"
    factory.write_text(ZED_FILE.read_text() + ZED_FILE.read_text().replace("2K", "FHD"))
    assert run(bus, "--data", data, "calibrate", factory).returncode == ExitCode.OK
    _, size_px = app.call(App.open, data)
    bus.unplug(camera)
    (bus.root / "sys/bus/usb/devices/1-9").unlink()
    bus.plug(camera)
    serials, new_size_px = app.call(App.reopen)
    assert new_size_px == size_px
    with open_store(data, DataKind.FIELD) as store:
        assert not LatestCalibration(store).check_serials(serials)
        assert LatestCalibration(store).check_serials(("1267", "1267"))


def test_calibration_screen_keeps_no_pair_before_the_focus_is_locked(
    bus: VideoBus, tmp_path: Path
) -> None:
    rng, board = np.random.default_rng(0), printed_checkerboard(9, 6, 20)
    lens = Lens(760, 760, 319.5, 239.5, (0.0,) * 5)
    rig = Rig(lens, lens, np.eye(3), np.array([-60.0, 0.0, 0.0]), (640, 480))
    pose = Pose(np.eye(3), np.array([-60.0, -60.0, 340.0]))  # Level, so its rows look like seams.
    bus.plug(Camera(MODULE[2:3])).show(as_rgb(np.hstack(photograph(rig, board, pose, rng))))
    taken = tmp_path / "taken"
    command = sys.executable, "-m", "fieldcam", "calibrate", str(taken), "--camera"
    with Terminal(lambda: os.execve(command[0], command, bus.environment)) as terminal:
        terminal.wait_for("Right: sharpness")
        assert not list(taken.iterdir())
        terminal.press(" ")
        terminal.wait_for("1 KEPT")
        terminal.wait_for("Yellow needs the board")
        terminal.press("q")
        assert terminal.ended() == 130 and not terminal.left_on()
    assert len(list(taken.glob("*.png"))) == 2
