"""The rig driver on emulated cameras: captures, previews and fault handling."""

import re
import threading
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from queue import SimpleQueue

import numpy as np
import pytest
from support.emulated_camera.camera import Camera
from support.emulated_camera.descriptors import Identity, Speed
from support.emulated_camera.faults import ALWAYS, Fault
from support.emulated_camera.models import BASLER_ACE, GENERIC, MODELS
from support.emulated_camera.shapes import LEFT_SERIAL, RIGHT_SERIAL, Shape
from support.emulated_rig import DEADLINE_S, DISPARITY, HEIGHT, QUICK, SMALL, WIDTH, Bench

from fieldcam.camera.genapi.node_map import NodeMap, Registers, Value
from fieldcam.camera.log import camera_log
from fieldcam.camera.rig import cameras as rig_cameras
from fieldcam.camera.rig.monitors import IdleTimer
from fieldcam.camera.usb3vision import bootstrap
from fieldcam.camera.usb3vision.bootstrap import ClockSample
from fieldcam.camera.usb3vision.control import ATTEMPTS
from fieldcam.camera.usb3vision.transport import TransferError
from fieldcam.errors import (
    CameraBusyError,
    CameraPermissionError,
    CameraPowerError,
    CameraRefusedError,
    CameraSettingsError,
    CameraUnpluggedError,
    CameraUnresponsiveError,
    CaptureTimeoutError,
    DeviceError,
    FeatureAccessError,
    FlashError,
    IncompleteFrameError,
    LatePhotoError,
    UnsupportedCameraError,
    UsbMemoryError,
)
from fieldcam.types import PixelFormat, RawPair

pytestmark = pytest.mark.integration
BRIEF_S = 0.15
GUIDE = Path(__file__).parents[3] / "docs/how-to/build-a-flash-rig.md"


@pytest.fixture(autouse=True)
def own_cache(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path_factory.getbasetemp() / "cache"))
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path_factory.getbasetemp() / "no-config"))


@pytest.fixture(params=["ace", "blackfly"])
def bench(tmp_path: Path, request: pytest.FixtureRequest) -> Bench:
    """A rig of two cameras, of each model that the guide names."""
    return Bench(tmp_path, side=replace(SMALL, model=MODELS[request.param]))


WITH_TIMER_AND_BUTTON = pytest.mark.parametrize("bench", ["generic"], indirect=True)


def assert_pair(pair: RawPair) -> None:
    """Assert that both images are lit, from one exposure, and in left-right order."""
    assert pair.left.shape == pair.right.shape == (HEIGHT, WIDTH)
    # A fault may write what looks like a leader into the first row.
    assert np.array_equal(pair.left[1:, DISPARITY:], pair.right[1:, :-DISPARITY])
    assert pair.left.mean() > 50


@pytest.mark.parametrize("shape", Shape)
def test_every_layout_gives_pairs_and_previews(tmp_path: Path, shape: Shape) -> None:
    bench = Bench(tmp_path, shape)
    with bench.opened() as rig:
        for ordinal in (1, 2, 3):
            pair = rig.capture(DEADLINE_S)
            assert_pair(pair)
            assert (pair.trigger_ordinal, pair.taken_at.tzinfo is None) == (ordinal, False)
            assert (pair.left_serial, pair.right_serial) == rig.serials
            seen = rig.preview(DEADLINE_S)
            assert seen is not None and seen.left.shape == (HEIGHT // 2, WIDTH // 2, 3)
        assert bench.emulated.head.flashes == 3
        assert_pair(rig.capture(DEADLINE_S))
    assert bench.backend.open_handles == 0


def test_preview_exposure_adapts_to_ambient_light(bench: Bench) -> None:
    with bench.opened(QUICK + "preview_us = 100\n") as rig:
        means = []
        for _ in range(4):
            seen = rig.preview(DEADLINE_S)
            assert seen is not None
            means.append(seen.left.mean())
    assert means[0] < 5 and 50 < means[-1] < 140


DAMAGED = (
    Fault.SHORT_FRAME,
    Fault.LONG_FRAME,
    Fault.NO_TRAILER,
    Fault.DISCARDED,
    Fault.OVERRUN,
    Fault.STALL,
)
OUTCOMES: list[tuple[Fault, type[DeviceError]]] = [
    *((fault, IncompleteFrameError) for fault in DAMAGED),
    (Fault.BABBLE, IncompleteFrameError),
    (Fault.LINK_ERROR, IncompleteFrameError),
    (Fault.NO_LEADER, CaptureTimeoutError),
    (Fault.BLOCK_GAP, CaptureTimeoutError),
    (Fault.SILENT, CaptureTimeoutError),
    (Fault.UNPLUG_MID_FRAME, CameraUnpluggedError),
    (Fault.DARK, FlashError),
    (Fault.BROWN_OUT, CameraPowerError),
    (Fault.NO_MEMORY, UsbMemoryError),
]


@pytest.mark.parametrize(("fault", "leaf"), OUTCOMES, ids=lambda value: str(value))
def test_corrupt_pair_is_reported_and_the_next_is_intact(
    bench: Bench, fault: Fault, leaf: type[DeviceError]
) -> None:
    with bench.opened() as rig:
        rig.capture(DEADLINE_S)
        bench.arm(fault)
        with pytest.raises(leaf) as caught:
            rig.capture(BRIEF_S)
        assert caught.value.message.endswith(".") and caught.value.hint
        gone = isinstance(caught.value, CameraUnpluggedError)
        if not gone:
            assert_pair(rig.capture(DEADLINE_S))
    if gone:
        bench.emulated.plug()
        with bench.finder.open_rig() as rig:
            assert_pair(rig.capture(DEADLINE_S))
    assert bench.backend.open_handles == 0


HARMLESS = (
    Fault.NO_ACK,
    Fault.STALE_ACK,
    Fault.PENDING_ACK,
    Fault.BUSY,
    Fault.MAGIC_IN_PAYLOAD,
)


@pytest.mark.parametrize("fault", HARMLESS)
def test_recovered_fault_needs_no_retake_or_second_flash(bench: Bench, fault: Fault) -> None:
    with bench.opened() as rig:
        rig.capture(DEADLINE_S)
        for skip in range(4):
            bench.arm(fault, skip=skip)
            assert_pair(rig.capture(DEADLINE_S))
        assert bench.emulated.head.flashes == 5


def test_follower_that_misses_a_trigger_is_named_and_resyncs(bench: Bench) -> None:
    with bench.opened() as rig:
        rig.capture(DEADLINE_S)
        bench.cameras[1].faults.arm(Fault.SILENT)
        with pytest.raises(CaptureTimeoutError, match="The right camera did not send an image"):
            rig.capture(BRIEF_S)
        for _ in range(3):
            assert_pair(rig.capture(DEADLINE_S))


def test_late_frame_is_not_used_for_the_next_capture(bench: Bench) -> None:
    with bench.opened() as rig:
        rig.capture(DEADLINE_S)
        before = bench.emulated.head.ordinal
        # Any longer deadline could still be met if a busy machine delayed the reader.
        with pytest.raises(CaptureTimeoutError):
            rig.capture(0.0)
        assert bench.emulated.head.ordinal == before + 1
        for _ in range(3):
            before = bench.emulated.head.ordinal
            pair = rig.capture(DEADLINE_S)
            assert_pair(pair)
            assert bench.emulated.head.ordinal == before + 1


def refused(registers: Registers) -> ClockSample:
    raise CameraRefusedError("It has no such register.")


@pytest.mark.parametrize("latched", [True, False], ids=["by the feature", "not at all"])
def test_cameras_without_a_timestamp_latch_work(
    bench: Bench, latched: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(rig_cameras, "latch_clock", refused)
    if not latched:
        usual = NodeMap.is_available
        monkeypatch.setattr(
            NodeMap, "is_available", lambda own, name: name != "TimestampLatch" and usual(own, name)
        )
    with bench.opened() as rig:
        assert_pair(rig.capture(DEADLINE_S))
        for camera in bench.cameras:
            assert bool(camera.settings.integer("TimestampLatchValue")) is latched
        bench.cameras[1].faults.arm(Fault.SILENT)
        with pytest.raises(CaptureTimeoutError):
            rig.capture(BRIEF_S)
        for _ in range(3):
            assert_pair(rig.capture(DEADLINE_S))
            assert rig.preview(DEADLINE_S) is not None


def test_settings_file_corrects_swapped_cameras(bench: Bench) -> None:
    for camera in bench.cameras:
        camera.faults.arm(Fault.SWAPPED_CAMERAS, ALWAYS)
    with bench.opened() as rig:
        pair = rig.capture(DEADLINE_S)
        assert np.array_equal(pair.right[:, DISPARITY:], pair.left[:, :-DISPARITY])
    swapped = f'left = "{RIGHT_SERIAL}"\nright = "{LEFT_SERIAL}"\n'
    # The flash stays with the camera that it is wired to.
    with bench.opened(QUICK + swapped) as rig:
        assert rig.serials == (RIGHT_SERIAL, LEFT_SERIAL)
        assert_pair(rig.capture(DEADLINE_S))


def test_earlier_settings_do_not_persist(bench: Bench) -> None:
    with bench.opened() as rig:
        before = [camera.settings.snapshot() for camera in bench.cameras]
    odd = 'pixel_format = "Mono8"\nwhite_balance_red = 3\nthroughput_bytes_per_s = 5000000\n'
    with bench.opened(QUICK + odd) as rig:
        assert rig.capture(DEADLINE_S).pixel_format is PixelFormat.MONO8
    with bench.opened() as rig:
        assert [camera.settings.snapshot() for camera in bench.cameras] == before
        assert rig.capture(DEADLINE_S).pixel_format is PixelFormat.BAYER_RG8


def test_disconnect_on_trigger_is_reported_as_low_power(
    bench: Bench, monkeypatch: pytest.MonkeyPatch
) -> None:
    usual = NodeMap.execute

    def execute(features: NodeMap, name: str) -> None:
        if name == rig_cameras.FIRE:
            raise CameraUnpluggedError("The camera is gone.")
        usual(features, name)

    # The other camera is slow to time out.
    monkeypatch.setattr(rig_cameras, "SLICE_S", 0.1)
    with bench.opened() as rig:
        monkeypatch.setattr(NodeMap, "execute", execute)
        with pytest.raises(CameraPowerError):
            rig.capture(DEADLINE_S)


def test_missing_io_line_is_reported(tmp_path: Path) -> None:
    with Bench(tmp_path).opened(QUICK + 'charged_line = "Line99"\n') as rig:
        assert any("Line99" in note for note in rig.notes)


def test_replugged_rig_is_found_by_serial_and_reconfigured(bench: Bench) -> None:
    with bench.opened(QUICK + "exposure_us = 250\ngain_db = 2\n") as rig:
        assert "as the left camera" in rig.notes[0]
        rig.capture(DEADLINE_S)
        before = bench.cameras[0].settings.snapshot()
        bench.emulated.unplug()
        with pytest.raises(CameraUnpluggedError):
            rig.capture(DEADLINE_S)
    with pytest.raises(CameraUnpluggedError, match="No camera is plugged in"):
        bench.finder.open_rig()
    # Use the reverse order, so that the ports change.
    for camera in reversed(bench.cameras):
        bench.bus.plug(camera)
    with bench.finder.open_rig() as rig:
        assert rig.serials == (LEFT_SERIAL, RIGHT_SERIAL)
        assert rig.notes == ()
        assert_pair(rig.capture(DEADLINE_S))
        assert bench.cameras[0].settings.snapshot() == before


def test_missing_camera_is_named(bench: Bench) -> None:
    with bench.opened():
        pass
    bench.bus.unplug(bench.cameras[1])
    with pytest.raises(CameraUnpluggedError, match=f"right camera {RIGHT_SERIAL}"):
        bench.finder.open_rig()


def test_unresponsive_camera_is_released_quickly_and_recovers(
    bench: Bench, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(bootstrap, "_MIN_RESPONSE_S", 0.01)
    finder = bench.finder
    with bench.opened() as rig:
        rig.capture(DEADLINE_S)
        for camera in bench.cameras:
            camera.faults.arm(Fault.NO_ACK, ALWAYS)
        with pytest.raises(CameraUnresponsiveError):
            rig.check_connected()
        for camera in bench.cameras:
            camera.commands = 0
    # Each command takes a second: the attempts that detect the fault, and one to stop the camera.
    assert 0 < max(each.commands for each in bench.cameras) <= ATTEMPTS + 1
    for camera in bench.cameras:
        camera.faults.disarm(Fault.NO_ACK)
    with finder.open_rig() as rig:
        assert_pair(rig.capture(DEADLINE_S))


def test_stream_left_running_by_a_crash_is_stopped(bench: Bench) -> None:
    crashed = bench.finder.open_rig()
    crashed.capture(DEADLINE_S)
    # Simulate a process that exited and lost its handles without stopping anything.
    with bench.finder.open_rig() as rig:
        assert_pair(rig.capture(DEADLINE_S))
    crashed.close()


@pytest.mark.parametrize(
    ("fault", "leaf"), [(Fault.IN_USE, CameraBusyError), (Fault.KERNEL_DRIVER, None)]
)
def test_camera_in_use_is_reported(
    bench: Bench, fault: Fault, leaf: type[DeviceError] | None
) -> None:
    bench.arm(fault)
    if leaf is not None:
        with pytest.raises(leaf):
            bench.finder.open_rig()
    with bench.finder.open_rig() as rig:
        assert_pair(rig.capture(DEADLINE_S))
    assert bench.backend.open_handles == 0


def test_permission_error_shows_the_udev_rule(bench: Bench) -> None:
    bench.emulated.unplug()
    for camera in bench.cameras:
        bench.bus.plug(camera, permitted=False)
    with pytest.raises(CameraPermissionError) as caught:
        bench.finder.open_rig()
    assert "ef0500" in caught.value.hint


def test_usb_2_port_works_with_a_warning(bench: Bench) -> None:
    bench.emulated.plug(Speed.HIGH)
    with bench.opened() as rig:
        assert sum("USB 2" in note for note in rig.notes) == 2
        assert_pair(rig.capture(DEADLINE_S))


def test_missing_features_are_reported_and_capture_works(bench: Bench) -> None:
    wrong = 'pixel_format = "BayerRG12p"\nexposure_us = 5\nwhite_balance_red = 40\n'
    with bench.opened(QUICK + wrong) as rig:
        text = " ".join(rig.notes)
        for word in ("PixelFormat", "ExposureTime", "BalanceRatio", LEFT_SERIAL, RIGHT_SERIAL):
            assert word in text
        rig.capture(DEADLINE_S)


def test_unsupported_trigger_is_an_error(bench: Bench) -> None:
    bench.write(QUICK + 'trigger = "Line9"\n')
    with pytest.raises(DeviceError, match="TriggerSource"):
        bench.finder.open_rig()
    assert bench.backend.open_handles == 0


def test_layout_that_does_not_match_the_images_is_reported(tmp_path: Path) -> None:
    bench = Bench(tmp_path, Shape.ALTERNATING)
    for layout, warning_count in ((f'layout = "{Shape.SIDE_BY_SIDE}"\n', 1), ("", 0)):
        with bench.opened(QUICK + layout) as rig:
            assert sum("alternating left and right images" in n for n in rig.notes) == warning_count


def test_camera_cropped_by_another_program_uses_its_full_size(tmp_path: Path) -> None:
    bench = Bench(tmp_path, Shape.SIDE_BY_SIDE)
    with bench.opened() as rig:
        bench.cameras[0].settings.register("Width").integer = HEIGHT
    with bench.opened() as rig:
        assert_pair(rig.capture(DEADLINE_S))


def test_two_device_layout_on_a_single_device_is_reported(tmp_path: Path) -> None:
    bench = Bench(tmp_path, Shape.SIDE_BY_SIDE)
    bench.write('layout = "two-devices"\n')
    with pytest.raises(CameraUnpluggedError, match="Only one of the rig's two cameras") as caught:
        bench.finder.open_rig()
    assert "side-by-side" in caught.value.hint and "`layout`" in caught.value.hint


def test_timeout_from_a_wrong_layout_names_the_setting(tmp_path: Path) -> None:
    with (
        Bench(tmp_path).opened(QUICK + 'layout = "alternating"\n') as rig,
        pytest.raises(CaptureTimeoutError, match="1 of 2 images") as caught,
    ):
        rig.capture(0.5)
    assert "`layout`" in caught.value.hint


def test_single_camera_is_not_a_rig(bench: Bench) -> None:
    bench.bus.unplug(bench.cameras[1])
    with pytest.raises(UnsupportedCameraError, match="Only one camera"):
        bench.finder.open_rig()
    assert bench.backend.open_handles == 0


@WITH_TIMER_AND_BUTTON
def test_timer_controls_the_flash_duration(bench: Bench) -> None:
    timed = 'strobe_source = "Timer0Active"\nflash_us = 150\n'
    with bench.opened(QUICK + timed) as rig:
        half = rig.capture(DEADLINE_S).left.mean()
    with bench.opened() as rig:
        assert 0.4 < half / rig.capture(DEADLINE_S).left.mean() < 0.65


@WITH_TIMER_AND_BUTTON
def test_line_trigger_returns_the_frame_already_taken(bench: Bench) -> None:
    with bench.opened(QUICK + 'trigger = "Line0"\nshutter_line = "Line0"\n') as rig:
        taken: list[RawPair] = []
        pressed = threading.Event()
        rig.watch_shutter(pressed.set)
        assert rig.preview(DEADLINE_S) is None
        for _ in range(2):
            pressed.clear()
            time.sleep(0.35)  # A second press within this time would be debounced.
            bench.cameras[0].press_shutter()
            assert pressed.wait(DEADLINE_S)
            taken.append(rig.capture(DEADLINE_S))
        for pair in taken:
            assert_pair(pair)
        with pytest.raises(CaptureTimeoutError):
            rig.capture(BRIEF_S)


@WITH_TIMER_AND_BUTTON
def test_shutter_button_is_detected_between_captures(bench: Bench) -> None:
    pressed = threading.Semaphore(0)
    with bench.opened(QUICK + 'shutter_line = "Line0"\n') as rig:
        rig.watch_shutter(lambda: pressed.release())
        rig.capture(DEADLINE_S)
        assert not pressed.acquire(timeout=0.2)
        bench.cameras[0].press_shutter()
        assert pressed.acquire(timeout=DEADLINE_S)
        bench.emulated.unplug()
    assert not [t for t in threading.enumerate() if t.name == "shutter"]


def wait_until(true: Callable[[], bool]) -> None:
    ends_s = time.monotonic() + 60
    while not true():
        assert time.monotonic() < ends_s
        time.sleep(0.01)


def test_idle_rig_is_released_and_reopened_on_capture(bench: Bench) -> None:
    with bench.opened(QUICK + "rest_after_s = 1\n") as rig:
        rig.capture(DEADLINE_S)
        wait_until(lambda: bench.backend.open_handles == 0)
        assert not bench.cameras[0].shutter.running
        assert_pair(rig.capture(DEADLINE_S))
        assert bench.backend.open_handles == 2


def test_camera_added_while_idle_is_not_adopted(bench: Bench) -> None:
    with bench.opened(QUICK + "rest_after_s = 1\n") as rig:
        rig.capture(DEADLINE_S)
        wait_until(lambda: bench.backend.open_handles == 0)
        # Its serial number would make it the left camera.
        other = Camera(Identity("AAA-00"), bench.cameras[0].sensor, bench.emulated.head)
        bench.bus.plug(other)
        assert_pair(rig.capture(DEADLINE_S))
        assert not other.shutter.running


def test_corrected_layout_applies_on_the_next_open(bench: Bench) -> None:
    with bench.opened() as rig:
        assert rig.serials == (LEFT_SERIAL, RIGHT_SERIAL)
    with bench.opened(QUICK + 'layout = "side-by-side"\n') as rig:
        assert rig.serials == (LEFT_SERIAL, LEFT_SERIAL)
    with bench.opened() as rig:
        assert rig.serials == (LEFT_SERIAL, RIGHT_SERIAL)
        assert_pair(rig.capture(DEADLINE_S))


def test_flash_is_off_during_preview(bench: Bench) -> None:
    with bench.opened() as rig:
        rig.preview(DEADLINE_S)
        assert bench.emulated.head.flashes == 0
        rig.capture(DEADLINE_S)
        rig.preview(DEADLINE_S)
        assert bench.emulated.head.flashes == 1


def test_guides_settings_give_lit_pairs_and_previews(bench: Bench) -> None:
    ace, blackfly, _ = re.findall(r"```toml\n(.*?)```", GUIDE.read_text(), re.DOTALL)
    settings = ace if bench.model is BASLER_ACE else blackfly
    with bench.opened(
        settings.replace("LEFT_SERIAL", LEFT_SERIAL).replace("RIGHT_SERIAL", RIGHT_SERIAL)
    ) as rig:
        assert rig.notes == () and rig.preview(DEADLINE_S) is not None
        assert_pair(rig.capture(DEADLINE_S))


@pytest.mark.parametrize(
    "setting",
    [
        'follower_edge = "rising"',
        "strobe_inverted = true",
        'follower_line = "Line9"',
        'sync_line = "Line9"',
    ],
)
def test_wrong_wiring_gives_an_error_that_names_its_setting(bench: Bench, setting: str) -> None:
    with pytest.raises(DeviceError) as caught, bench.opened(QUICK + setting) as rig:
        rig.capture(DEADLINE_S)
    assert setting.split()[0] in caught.value.hint


def test_camera_that_only_triggers_bursts_works(tmp_path: Path) -> None:
    side = replace(SMALL, model=replace(GENERIC, trigger="FrameBurstStart"))
    with Bench(tmp_path, side=side).opened() as rig:
        assert_pair(rig.capture(DEADLINE_S))


def test_preview_does_not_need_the_right_camera(bench: Bench) -> None:
    with bench.opened() as rig:
        rig.preview(DEADLINE_S)
        bench.cameras[1].shutter.stop()
        assert rig.preview(DEADLINE_S) is not None


def test_left_camera_gives_bright_previews_although_the_right_one_leads(bench: Bench) -> None:
    with bench.opened(QUICK + f'left = "{RIGHT_SERIAL}"\nright = "{LEFT_SERIAL}"\n') as rig:
        *_, seen = (rig.preview(DEADLINE_S) for _ in range(4))
        assert seen is not None and seen.left.mean() > 50
        pair = rig.capture(DEADLINE_S)
    assert np.array_equal(pair.right[:, DISPARITY:], pair.left[:, :-DISPARITY])


def test_photo_is_never_taken_with_the_previews_exposure(
    bench: Bench, monkeypatch: pytest.MonkeyPatch
) -> None:
    write = NodeMap.write

    def refuse_exposure(features: NodeMap, name: str, value: Value) -> None:
        if name == "ExposureTime":
            raise FeatureAccessError("ExposureTime is locked.")
        write(features, name, value)

    with bench.opened() as rig:
        rig.preview(DEADLINE_S)
        monkeypatch.setattr(NodeMap, "write", refuse_exposure)
        with pytest.raises(FeatureAccessError):
            rig.capture(DEADLINE_S)
    assert bench.emulated.head.flashes == 0


def test_only_a_lasting_stall_of_the_previews_is_an_error(bench: Bench) -> None:
    with bench.opened() as rig:
        rig.preview(DEADLINE_S)
        bench.cameras[0].shutter.stop()
        assert [rig.preview(0.01), rig.preview(0.01)] == [None, None]
        with pytest.raises(CaptureTimeoutError):
            rig.preview(0.01)


def test_flash_does_not_fire_long_after_the_chosen_preview(bench: Bench) -> None:
    with bench.opened() as rig, pytest.raises(LatePhotoError):
        rig.capture(DEADLINE_S, time.monotonic() - 2)
    assert bench.emulated.head.flashes == 0


def test_invalid_settings_are_rejected_before_opening(bench: Bench) -> None:
    bench.write("exposure = 3\n")
    with pytest.raises(CameraSettingsError, match="unknown field `exposure`"):
        bench.finder.open_rig()


def test_leader_with_an_invalid_image_is_rejected(bench: Bench) -> None:
    bench.write('leader = "EMU-OTHER"\n')
    with pytest.raises(CameraSettingsError, match="not one of this rig's cameras"):
        bench.finder.open_rig()
    assert bench.backend.open_handles == 0


def test_persistent_link_faults_raise(bench: Bench) -> None:
    with bench.opened() as rig:
        bench.arm(Fault.LINK_ERROR, ALWAYS)
        for _ in range(3):
            with pytest.raises((IncompleteFrameError, TransferError, CaptureTimeoutError)):
                rig.capture(BRIEF_S)
        bench.cameras[0].faults.disarm(Fault.LINK_ERROR)
        assert_pair(rig.capture(DEADLINE_S))


def test_setup_and_errors_go_to_the_camera_log(bench: Bench) -> None:
    with camera_log(bench.folder / "logs"), bench.opened() as rig:
        bench.arm(Fault.DISCARDED)
        with pytest.raises(IncompleteFrameError):
            rig.capture(DEADLINE_S)
    with bench.opened() as rig:
        rig.capture(DEADLINE_S)
    text = (bench.folder / "logs" / "camera.log").read_text()
    for phrase in (
        "'ExposureTime': 300.0",
        "DeviceTemperature 38.5",
        "IncompleteFrameError",
        "1 corrupted",
    ):
        assert phrase in text
    assert text.count("was set up") == 2


@WITH_TIMER_AND_BUTTON
def test_shutter_button_survives_a_device_error(
    bench: Bench, monkeypatch: pytest.MonkeyPatch
) -> None:
    errors, pressed = [DeviceError("One transfer failed.")], threading.Event()

    def went_down() -> bool:
        if errors:
            raise errors.pop()
        return True

    monkeypatch.setattr("fieldcam.camera.rig.monitors.detect_by_event", lambda *_: went_down)
    monkeypatch.setattr("fieldcam.camera.rig.monitors.RETRY_S", 0.0)
    with bench.opened(QUICK + 'shutter_line = "Line0"\n') as rig:
        rig.watch_shutter(pressed.set)
        assert pressed.wait(30)


@WITH_TIMER_AND_BUTTON
def test_internal_error_in_the_button_thread_is_raised(
    bench: Bench, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("fieldcam.camera.rig.monitors.detect_by_event", lambda *_: lambda: 1 / 0)
    with bench.opened(QUICK + 'shutter_line = "Line0"\n') as rig:
        rig.watch_shutter(lambda: None)
        for thread in threading.enumerate():
            if thread.name == "shutter":
                thread.join(30)
        with pytest.raises(ZeroDivisionError):
            rig.check_connected()


def test_error_in_the_idle_thread_is_propagated() -> None:
    errors: SimpleQueue[Exception] = SimpleQueue()

    def fail() -> None:
        raise ZeroDivisionError

    rest = IdleTimer(0.0, fail, errors.put)
    assert isinstance(errors.get(timeout=30), ZeroDivisionError)
    rest.close()
