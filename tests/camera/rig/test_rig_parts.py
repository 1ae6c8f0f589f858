"""Unit tests of the rig: brightness, previews, layouts and missing camera features."""

import threading
from types import SimpleNamespace
from typing import cast

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st
from support.genicam import MemoryRegisters, enumeration, node_map, register

from fieldcam.camera.genapi.node_map import NodeMap
from fieldcam.camera.rig import monitors
from fieldcam.camera.rig.cameras import RigCamera
from fieldcam.camera.rig.device import (
    MAX_PREVIEW_US,
    PREVIEW_TARGET_LEVEL,
    has_flash,
    make_preview_image,
    measure_brightness,
    next_exposure_us,
)
from fieldcam.camera.rig.features import (
    CameraRole,
    FeatureSetting,
    Need,
    adjust,
    plan_line_off,
    plan_setup,
    plan_strobe,
)
from fieldcam.camera.rig.opening import choose_cameras
from fieldcam.camera.rig.pairing import check_layout, guess_layout
from fieldcam.camera.rig.settings import RigSettings, StereoLayout
from fieldcam.camera.usb3vision.devices import AttachedCamera, CameraNames
from fieldcam.camera.usb3vision.transport import LinkSpeed
from fieldcam.errors import (
    CameraPermissionError,
    CameraRefusedError,
    CameraUnpluggedError,
    FeatureAccessError,
    MissingFeatureError,
)
from fieldcam.types import PixelFormat

GAIN = "<Integer Name='Gain'><pValue>GainReg</pValue><Min>0</Min><Max>10</Max></Integer>"
MAP = (
    register("ModeReg", 0),
    enumeration("TriggerMode", "ModeReg", "Off", "On"),
    register("GainReg", 4),
    GAIN,
)
SELECTOR = enumeration("LineSelector", "SelectorReg", "Line0", "Line1")
MODE = enumeration("LineMode", "ModeReg", "Input", "Output")


def test_features_are_set_and_read_back() -> None:
    registers = MemoryRegisters()
    done = adjust(
        node_map(*MAP, registers=registers),
        [FeatureSetting("TriggerMode", True), FeatureSetting("Gain", 3.0)],
    )
    assert (done.values, done.warnings) == ({"TriggerMode": "On", "Gain": 3}, [])
    assert (registers.memory[0], registers.memory[4]) == (1, 3)


def test_boolean_auto_feature_is_turned_off() -> None:
    registers = MemoryRegisters(bytearray(b"\x01" * 16))
    switch = "<Boolean Name='GainAuto'><pValue>ModeReg</pValue></Boolean>"
    nodes = (register("ModeReg", 0, Length=1), switch)
    done = adjust(node_map(*nodes, registers=registers), [FeatureSetting("GainAuto", "Off")])
    assert (done.values, done.warnings, registers.memory[0]) == ({"GainAuto": False}, [], 0)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("wanted", "phrase"),
    [
        (FeatureSetting("Gain", "High"), "Gain does not accept High"),
        (FeatureSetting("Gain", 11), "Gain cannot be 11"),
        (FeatureSetting("TriggerMode", "Perhaps"), "TriggerMode cannot be 'Perhaps'"),
        (FeatureSetting("BalanceRatio", 2.0), "no feature BalanceRatio"),
    ],
)
def test_missing_feature_gives_a_note_or_an_error(wanted: FeatureSetting, phrase: str) -> None:
    done = adjust(node_map(*MAP), [wanted, FeatureSetting("Gain", 2)])
    assert len(done.warnings) == 1 and phrase in done.warnings[0]
    assert done.values == {"Gain": 2}
    quiet = FeatureSetting("BalanceRatio", 2.0, need=Need.IF_PRESENT)
    assert adjust(node_map(*MAP), [quiet]).warnings == []
    with pytest.raises(MissingFeatureError):
        adjust(node_map(*MAP), [FeatureSetting("TriggerSource", "Software", need=Need.MUST)])


class Rounding(MemoryRegisters):
    """Registers that store only even numbers."""

    def write(self, address: int, data: bytes) -> None:
        super().write(address, bytes((data[0] & 0xFE, *data[1:])))


def test_value_changed_by_the_camera_is_reported() -> None:
    done = adjust(node_map(*MAP, registers=Rounding()), [FeatureSetting("Gain", 5)])
    assert done.warnings == ["Gain was set to 5 but reads back as 4."]


def test_each_missing_feature_is_reported_once_with_its_line() -> None:
    registers = register("SelectorReg", 0), register("ModeReg", 4, AccessMode="RO")
    features = node_map(*registers, SELECTOR, MODE)

    def lacks(line: str) -> list[str]:
        at = ("LineSelector", line)
        wanted = [FeatureSetting("LineMode", "Output", at), FeatureSetting("LineMode", True, at)]
        return adjust(features, wanted).warnings

    assert lacks("Line0") == ["Line0: LineMode cannot be set: it is read-only or currently locked."]
    assert lacks("Line9") == ["LineSelector cannot be 'Line9': it accepts Line0, Line1."]


def test_refused_event_channel_falls_back_to_polling() -> None:
    def events() -> None:
        raise CameraRefusedError("The camera refused to give 4 bytes.")

    selector = enumeration("EventSelector", "SelectorReg", "Line1RisingEdge")
    notification = enumeration("EventNotification", "ModeReg", "Off", "On")
    registers = register("SelectorReg", 0), register("ModeReg", 4)
    features = node_map(*registers, selector, notification)
    camera = SimpleNamespace(usb=SimpleNamespace(events=events), features=features)
    assert monitors.detect_by_event(cast(RigCamera, camera), "Line1") is None


def test_button_without_events_is_polled(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(monitors, "POLL_EVERY_S", 0.0)
    registers = MemoryRegisters()
    status = "<Boolean Name='LineStatus'><pValue>StatusReg</pValue></Boolean>"
    nodes = (register("SelectorReg", 8), register("StatusReg", 12), SELECTOR, status)
    went_down = monitors.detect_by_polling(
        node_map(*nodes, registers=registers), "Line1", threading.RLock(), threading.Event()
    )
    reported = []
    # A button that is held down while the camera opens does not count as a press.
    for level in (1, 1, 0, 1, 1, 0, 0, 1):
        registers.memory[12] = level
        reported.append(went_down())
    assert reported == [False, False, False, True, False, False, False, True]
    assert registers.memory[8] == 1


USER_OUTPUT = "<Boolean Name='UserOutputValue'><pValue>UserReg</pValue></Boolean>"
EXPOSURE = "<Float Name='ExposureTime'><Value>300</Value></Float>"


def line_features(*sources: str, extra: str = "") -> tuple[NodeMap, MemoryRegisters]:
    """Build an output line with these possible sources and its user output set high."""
    source = enumeration("LineSource", "SourceReg", *sources)
    registers = MemoryRegisters()
    registers.memory[8] = registers.memory[12] = 1
    names = ("SelectorReg", "SourceReg", "ModeReg", "UserReg")
    stored = [register(name, 4 * i) for i, name in enumerate(names)]
    nodes = (*stored, SELECTOR, MODE, source, EXPOSURE, extra)
    return node_map(*nodes, registers=registers), registers


@pytest.mark.integration
def test_flash_is_disabled_with_an_available_line_source() -> None:
    """`Off` is optional in the standard: Flea3 and Grasshopper3 do not have it."""
    cases = (
        (("ExposureActive", "Off"), USER_OUTPUT, "Off", (1, 1)),
        (("ExposureActive", "UserOutput1"), USER_OUTPUT, "UserOutput1", (1, 0)),
        (("ExposureActive", "UserOutput1"), "", "ExposureActive", (0, 1)),
        (("ExposureActive", "ExternalTriggerActive"), USER_OUTPUT, "ExposureActive", (0, 1)),
    )
    for sources, extra, left, (mode, level) in cases:
        features, registers = line_features(*sources, extra=extra)
        adjust(features, plan_line_off(features, "Line1"))
        assert features.read("LineSource") == left
        assert (registers.memory[0], registers.memory[8], registers.memory[12]) == (1, mode, level)
        assert adjust(features, plan_strobe(RigSettings(strobe_line="Line1"))).warnings == []
        assert features.read("LineSource") == "ExposureActive"
        assert features.read("LineMode") == "Output"


@pytest.mark.integration
def test_disabling_the_flash_changes_no_other_line() -> None:
    for line, phrase in (("Line7", "accepts Line0, Line1"), ("", "fires its flash on its own")):
        features, registers = line_features("ExposureActive", "Off")
        before = bytes(registers.memory)
        with pytest.raises(FeatureAccessError, match=phrase):
            plan_line_off(features, line)
        assert bytes(registers.memory) == before


def test_selector_falls_back_to_an_equivalent_entry() -> None:
    selector = enumeration("GainSelector", "ModeReg", "Tap2", "Red", "AnalogAll")
    registers = MemoryRegisters()
    features = node_map(*MAP, selector, registers=registers)
    gain = next(each for each in plan_setup(RigSettings(), CameraRole.ALONE) if each.name == "Gain")
    assert adjust(features, [gain]).warnings == [] and registers.memory[0] == 2


class Refusing(MemoryRegisters):
    def write(self, address: int, data: bytes) -> None:
        raise CameraRefusedError(
            f"The camera refused to write at {address}: no.", reason="access denied"
        )


def test_a_refused_write_names_its_feature() -> None:
    features = node_map(*MAP, registers=Refusing())
    assert adjust(features, [FeatureSetting("Gain", 3)]).warnings == [
        "The camera refused to set Gain: access denied."
    ]
    with pytest.raises(CameraRefusedError, match="refused to set TriggerMode: access denied"):
        features.write("TriggerMode", "On")


@given(st.floats(0, 255), st.floats(20, MAX_PREVIEW_US))
def test_preview_brightness_converges(light: float, start: float) -> None:
    per_us, exposure_us = light / 1000, start
    for _ in range(6):
        exposure_us = next_exposure_us(exposure_us, min(255.0, per_us * exposure_us))
    mean = per_us * exposure_us
    reachable = per_us * MAX_PREVIEW_US > PREVIEW_TARGET_LEVEL
    assert 20 <= exposure_us <= MAX_PREVIEW_US
    assert (
        PREVIEW_TARGET_LEVEL / 1.5 < mean < PREVIEW_TARGET_LEVEL * 1.5
        or not reachable
        or exposure_us <= 20
    )


@pytest.mark.parametrize(
    ("mean", "ambient", "fired"),
    [
        (90.0, None, True),
        (2.0, None, False),
        (2.0, 1.9, False),
        (8.0, 1.0, True),
        (8.0, None, False),
        (40.0, 40.0, True),
    ],
)
def test_only_a_black_image_counts_as_unlit(
    mean: float, ambient: float | None, fired: bool
) -> None:
    assert has_flash(mean, ambient) is fired


@given(st.integers(1, 60), st.integers(1, 60))
def test_brightness_is_the_mean_of_any_size(height: int, width: int) -> None:
    image = np.full((height * 8, width * 8), 77, np.uint8)
    assert measure_brightness(image) == 77
    assert measure_brightness(np.dstack([image] * 3)) == 77


@pytest.mark.parametrize(
    ("pixel_format", "red"),
    [
        (PixelFormat.BAYER_RG8, (0, 0)),
        (PixelFormat.BAYER_GR8, (0, 1)),
        (PixelFormat.BAYER_GB8, (1, 0)),
        (PixelFormat.BAYER_BG8, (1, 1)),
    ],
)
def test_bayer_preview_keeps_its_colors(pixel_format: PixelFormat, red: tuple[int, int]) -> None:
    image = np.full((1080, 1440), 50, np.uint8)
    image[red[0] :: 2, red[1] :: 2] = 200
    image[1 - red[0] :: 2, 1 - red[1] :: 2] = 10
    small, step = make_preview_image(image, pixel_format)
    assert (small.shape, step) == ((540, 720, 3), 2)
    assert np.all(small == (200, 50, 10))


def test_gray_and_color_previews_are_subsampled() -> None:
    small, step = make_preview_image(np.zeros((100, 4000), np.uint8), PixelFormat.MONO8)
    assert (small.shape, step) == ((17, 667), 6)
    small, step = make_preview_image(np.zeros((100, 100, 3), np.uint8), PixelFormat.RGB8)
    assert (small.shape, step) == ((50, 50, 3), 2)


@pytest.mark.parametrize(
    ("carrying", "size_px", "sources", "phrase"),
    [
        (
            StereoLayout.SIDE_BY_SIDE,
            (1440, 1080),
            1,
            "side-by-side pair but look like a single image",
        ),
        (
            StereoLayout.STACKED,
            (2880, 1080),
            1,
            "stacked pair but look like a side-by-side",
        ),
        (
            StereoLayout.TWO_DEVICES,
            (1440, 2160),
            1,
            "single image but look like a stacked",
        ),
        (StereoLayout.TWO_DEVICES, (2880, 1080), 1, "single image but look like a side-by-side"),
        (StereoLayout.ALTERNATING, (1440, 1080), 1, "right images but look like a single image"),
        (StereoLayout.SIDE_BY_SIDE, (2880, 1080), 2, "side pair but look like alternating left"),
    ],
)
def test_layout_that_does_not_match_the_image_gives_a_warning(
    carrying: StereoLayout, size_px: tuple[int, int], sources: int, phrase: str
) -> None:
    warning = check_layout(carrying, size_px, sources)
    assert warning is not None and phrase in warning and "`layout`" in warning
    assert f"{size_px[0]} x {size_px[1]} pixels" in warning
    assert check_layout(guess_layout(size_px, sources), size_px, sources) is None


def attached(serial: str, error: CameraPermissionError | None = None) -> AttachedCamera:
    names = CameraNames("Maker", "Cam", serial)
    return AttachedCamera(names, (1, 2), 1, 5, (1,), LinkSpeed.SUPER, 112, error)


def test_unconfigured_cameras_are_ordered_by_serial() -> None:
    for order in ("BA", "AB"):
        chosen, notes = choose_cameras(RigSettings(), [attached(serial) for serial in order])
        assert [camera.names.serial for camera in chosen] == ["A", "B"]
        assert "Using A as the left camera" in notes[0]


def test_right_camera_is_inferred_if_only_left_is_set() -> None:
    chosen, notes = choose_cameras(RigSettings(left="B"), [attached("A"), attached("B")])
    assert [camera.names.serial for camera in chosen] == ["B", "A"]
    assert notes == ["Using A as the right camera, because camera.toml names only the left."]
    alone = RigSettings(left="B", layout=StereoLayout.SIDE_BY_SIDE)
    assert choose_cameras(alone, [attached("A"), attached("B")]) == ([attached("B")], [])


@pytest.mark.parametrize(
    ("settings", "plugged", "phrase"),
    [
        (RigSettings(), "", "No camera is plugged in"),
        (
            RigSettings(left="A", right="B"),
            "A",
            "The right camera B is not plugged in. Found only A",
        ),
        (
            RigSettings(left="A", right="B"),
            "BC",
            "The left camera A is not plugged in. Found only B",
        ),
    ],
)
def test_missing_camera_is_named(settings: RigSettings, plugged: str, phrase: str) -> None:
    with pytest.raises(CameraUnpluggedError, match=phrase):
        choose_cameras(settings, [attached(serial) for serial in plugged])


def test_camera_with_an_unreadable_serial_is_not_missing() -> None:
    with pytest.raises(CameraPermissionError):
        choose_cameras(RigSettings(left="A"), [attached("", CameraPermissionError("No.", "Rule."))])
