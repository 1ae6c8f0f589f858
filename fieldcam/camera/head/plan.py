"""Which features a head's cameras are set up with, by their SFNC names."""

from enum import Enum, auto

from fieldcam.camera.genapi import NodeMap
from fieldcam.camera.head.adjusting import Adjustment, Need, adjust, has_feature
from fieldcam.camera.head.settings import RigSettings
from fieldcam.errors import FeatureAccessError

OFF = "Off"
USER_OUTPUT = "UserOutput"
EXPOSURE_ACTIVE = "ExposureActive"


class CameraRole(Enum):
    """A camera's role in its rig."""

    ALONE = auto()
    LEADER = auto()
    """Receives the trigger, fires the flash and triggers the follower."""
    FOLLOWER = auto()


def plan_setup(settings: RigSettings, role: CameraRole) -> list[Adjustment]:
    """Return the adjustments that stay fixed while the camera is open, in order."""
    return [
        Adjustment("AcquisitionMode", "Continuous", need=Need.IF_PRESENT),
        *_image_format(settings),
        *_exposure(settings),
        *_trigger(settings, role),
        *_lines(settings, role),
        *([] if role is CameraRole.FOLLOWER else _input_lines(settings)),
    ]


def plan_flash(settings: RigSettings) -> list[Adjustment]:
    """Return the adjustments that make the leader fire the flash on every exposure."""
    return [Adjustment("ExposureTime", settings.exposure_us), *_strobe(settings)]


def plan_preview(features: NodeMap, line: str, exposure_us: float) -> list[Adjustment]:
    """Return the adjustments that disable the flash on `line` for previews.

    The standard does not require a line source `Off`. The fallbacks are a user output held low, and
    then making the line an input.

    Raises:
        FeatureAccessError: If the flash cannot be disabled.
        MissingFeatureError: If the camera lacks a needed feature.
    """
    if not line:
        raise FeatureAccessError("The rig fires its flash on its own.")
    selector = ("LineSelector", line)
    if has_feature(features, selector[0]):
        adjust(features, [Adjustment(*selector, need=Need.MUST)])
    sources = (
        features.enumeration("LineSource").symbols if has_feature(features, "LineSource") else ()
    )
    low = next((source for source in sources if source.startswith(USER_OUTPUT)), None)
    if OFF in sources:
        dark = [Adjustment("LineSource", OFF, selector, Need.MUST)]
    elif low is not None and has_feature(features, "UserOutputValue"):
        dark = [
            Adjustment("UserOutputValue", False, ("UserOutputSelector", low), Need.MUST),
            Adjustment("LineSource", low, selector, Need.MUST),
        ]
    else:
        dark = [_line_mode(line, "Input", Need.MUST)]
    return [*dark, Adjustment("ExposureTime", exposure_us)]


def _image_format(settings: RigSettings) -> list[Adjustment]:
    found = []
    if settings.pixel_format is not None:
        found.append(Adjustment("PixelFormat", settings.pixel_format))
    if settings.throughput_bytes_per_s is not None:
        found.append(Adjustment("DeviceLinkThroughputLimitMode", True, need=Need.IF_PRESENT))
        found.append(Adjustment("DeviceLinkThroughputLimit", settings.throughput_bytes_per_s))
    return found


def _exposure(settings: RigSettings) -> list[Adjustment]:
    """Disable all automatic controls, which would make the two images and sizes differ."""
    all_gains, ratio = ("GainSelector", "All"), "BalanceRatio"
    others = ("AnalogAll", "Tap1", "DigitalAll")
    found = [
        Adjustment("ExposureMode", "Timed", need=Need.IF_PRESENT),
        Adjustment("ExposureAuto", OFF, need=Need.IF_PRESENT),
        Adjustment("GainAuto", OFF, all_gains, Need.IF_PRESENT, others),
        Adjustment("BalanceWhiteAuto", OFF, need=Need.IF_PRESENT),
        Adjustment("ExposureTime", settings.exposure_us),
        Adjustment("Gain", settings.gain_db, all_gains, alternative_entries=others),
    ]
    colors = (("Red", settings.white_balance_red), ("Blue", settings.white_balance_blue))
    found += [
        Adjustment(ratio, value, (f"{ratio}Selector", color))
        for color, value in colors
        if value is not None
    ]
    return found


def _trigger(settings: RigSettings, role: CameraRole) -> list[Adjustment]:
    selector, others = ("TriggerSelector", "FrameStart"), ("ExposureStart",)
    source = settings.follower_line if role is CameraRole.FOLLOWER else settings.trigger
    return [
        Adjustment("TriggerSource", source, selector, Need.MUST, others),
        Adjustment("TriggerActivation", "RisingEdge", selector, Need.IF_PRESENT, others),
        Adjustment("TriggerDelay", 0.0, selector, Need.IF_PRESENT, others),
        Adjustment("TriggerMode", True, selector, Need.MUST, others),
    ]


def _lines(settings: RigSettings, role: CameraRole) -> list[Adjustment]:
    if role is CameraRole.FOLLOWER:
        return [_line_mode(settings.follower_line, "Input", Need.IF_PRESENT)]
    found = [*_timer(settings), *_strobe(settings)]
    if role is CameraRole.LEADER:
        selector = ("LineSelector", settings.sync_line)
        found += [
            _line_mode(settings.sync_line, "Output", Need.IF_PRESENT),
            Adjustment("LineSource", EXPOSURE_ACTIVE, selector, Need.MUST),
        ]
    return found


def _input_lines(settings: RigSettings) -> list[Adjustment]:
    """Configure the input lines, so that a nonexistent one causes a warning."""
    named = (settings.shutter_line, settings.charged_line)
    return [_line_mode(line, "Input", Need.SHOULD) for line in named if line]


def _strobe(settings: RigSettings) -> list[Adjustment]:
    line = settings.strobe_line
    if not line:
        return []
    source = Adjustment("LineSource", settings.strobe_source, ("LineSelector", line))
    return [_line_mode(line, "Output", Need.IF_PRESENT), source]


def _timer(settings: RigSettings) -> list[Adjustment]:
    if not settings.strobe_line or not settings.strobe_source.startswith("Timer"):
        return []
    selector = ("TimerSelector", settings.strobe_source.removesuffix("Active"))
    found = [
        Adjustment("TimerTriggerSource", "ExposureStart", selector),
        Adjustment("TimerDelay", 0.0, selector, Need.IF_PRESENT),
    ]
    if settings.flash_us is not None:
        found.append(Adjustment("TimerDuration", settings.flash_us, selector))
    return found


def _line_mode(line: str, mode: str, need: Need) -> Adjustment:
    return Adjustment("LineMode", mode, ("LineSelector", line), need)
