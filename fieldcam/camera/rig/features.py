"""Configuration of a rig's cameras through their SFNC features.

Each feature is set and read back, and any that a camera lacks is reported.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from enum import Enum, auto

from fieldcam.camera.genapi.node_map import NodeMap, Value
from fieldcam.camera.rig.settings import RigSettings
from fieldcam.errors import (
    CameraRefusedError,
    FeatureAccessError,
    MissingFeatureError,
)

READBACK_TOLERANCE = 0.01
"""The relative tolerance of a value that is read back, because cameras round to their clock."""
OFF = "Off"
USER_OUTPUT = "UserOutput"
EXPOSURE_ACTIVE = "ExposureActive"
EXPOSURE_SIGNALS = (EXPOSURE_ACTIVE, "ExposureStartActive", "FlashActive", "FlashWindow", "Strobe")
"""The standard's name for a line source that rises with the exposure, then some vendors'."""


class Need(Enum):
    """How important it is that a feature can be set."""

    MUST = auto()
    """No capture is possible without it."""
    SHOULD = auto()
    """Captures continue with a warning."""
    IF_PRESENT = auto()
    """It is skipped silently if the camera lacks it."""


@dataclass(frozen=True, slots=True)
class FeatureSetting:
    """The desired value of one feature."""

    name: str
    value: Value
    selector: tuple[str, str] | None = None
    """The selector and entry to set first, if the camera has that selector."""
    need: Need = Need.SHOULD
    alternative_entries: tuple[str, ...] = ()
    """Alternative selector entries, because the standard lets cameras choose which to offer."""
    alternative_values: tuple[str, ...] = ()
    """Other vendors' names for the value."""

    @property
    def label(self) -> str:
        """The feature name with its selector entry, if any."""
        return self.name if self.selector is None else f"{self.name}[{self.selector[1]}]"


@dataclass(slots=True)
class AdjustmentResult:
    """The outcome of applying adjustments."""

    values: dict[str, Value] = field(default_factory=dict)
    """The values read back from the camera, by label."""
    warnings: list[str] = field(default_factory=list)
    """A warning for each adjustment that failed."""
    changes: list[tuple[str, Value]] = field(default_factory=list)
    """The writes that have the same effect from the same state, without any of the checks."""


def adjust(features: NodeMap, wanted: Sequence[FeatureSetting]) -> AdjustmentResult:
    """Set camera features in order, and return the values read back and any warnings.

    A required adjustment that fails raises MissingFeatureError, FeatureAccessError or
    CameraRefusedError.
    """
    done = AdjustmentResult()
    for setting in wanted:
        if setting.need is Need.IF_PRESENT and not features.is_available(setting.name):
            continue
        try:
            written, found = _set(features, setting, done.changes)
        except (MissingFeatureError, FeatureAccessError, CameraRefusedError) as error:
            if setting.need is Need.MUST:
                raise
            warning = _prefix_entry(setting, error.message)
            if warning not in done.warnings:
                done.warnings.append(warning)
            continue
        done.values[setting.label] = found
        if not _is_close(found, written):
            done.warnings.append(
                f"{setting.label} was set to {setting.value} but reads back as {found}."
            )
    return done


def _prefix_entry(wanted: FeatureSetting, message: str) -> str:
    """Prefix a message with the selector entry, unless the message already names it."""
    if wanted.selector is None or wanted.selector[1] in message:
        return message
    return f"{wanted.selector[1]}: {message}"


def _set(
    features: NodeMap, wanted: FeatureSetting, changes: list[tuple[str, Value]]
) -> tuple[Value, Value]:
    """Apply one adjustment after its selector, and return the values written and read back.

    If that changes the feature, its writes are appended to `changes`.
    """
    selection = []
    if wanted.selector is not None and features.is_available(wanted.selector[0]):
        selector, entry = wanted.selector
        offered = features.list_choices(selector)
        usable = (choice for choice in (entry, *wanted.alternative_entries) if choice in offered)
        entry = next(usable, entry)
        features.write(selector, entry)
        selection.append((selector, entry))
    name = wanted.name
    value = wanted.value
    if wanted.alternative_values and features.is_available(name):
        offered = features.list_choices(name)
        value = next((k for k in (value, *wanted.alternative_values) if k in offered), value)
    is_readable = features.is_readable(name)
    if is_readable and _is_close(found := features.read(name), value):
        return value, found
    features.write(name, value)
    changes.extend([*selection, (name, value)])
    return value, features.read(name) if is_readable else value


def _is_close(found: Value, wanted: Value) -> bool:
    """Return whether a value read back matches the requested one, within a tolerance."""
    found = _normalize_switch(found)
    wanted = _normalize_switch(wanted)
    if isinstance(found, str) or isinstance(wanted, str):
        return found == wanted
    return abs(found - wanted) <= READBACK_TOLERANCE * abs(wanted)


def _normalize_switch(value: Value) -> Value:
    """Convert On and Off to Booleans, because cameras use either."""
    return {"On": True, "Off": False}.get(value, value) if isinstance(value, str) else value


class CameraRole(Enum):
    """A camera's role in its rig."""

    ALONE = auto()
    LEADER = auto()
    """Receives the trigger, fires the flash and triggers the follower."""
    FOLLOWER = auto()


def plan_setup(settings: RigSettings, role: CameraRole) -> list[FeatureSetting]:
    """Return the adjustments that stay fixed while the camera is open, in order."""
    named = (settings.shutter_line, settings.charged_line)
    inputs = [_line_mode(line, "Input", Need.SHOULD) for line in named if line]
    return [
        FeatureSetting("AcquisitionMode", "Continuous", need=Need.IF_PRESENT),
        *_image_format(settings),
        *_exposure(settings),
        *_trigger(settings, role),
        *_lines(settings, role),
        *([] if role is CameraRole.FOLLOWER else inputs),
    ]


def plan_sync(settings: RigSettings) -> list[FeatureSetting]:
    """Return the adjustments that make the leading camera trigger the other on each exposure."""
    return [
        _line_mode(settings.sync_line, "Output", Need.IF_PRESENT),
        *_line_source(settings.sync_line, EXPOSURE_ACTIVE, Need.MUST),
    ]


def plan_line_off(features: NodeMap, line: str) -> list[FeatureSetting]:
    """Return the adjustments that disable an output, such as that of the flash for previews.

    The standard does not require a line source `Off`. The fallbacks are a user output held low, and
    then making the line an input.

    Raises:
        FeatureAccessError: If the line cannot be disabled.
        MissingFeatureError: If the camera lacks a needed feature.
    """
    if not line:
        raise FeatureAccessError("The rig fires its flash on its own.")
    selector = ("LineSelector", line)
    if features.is_available(selector[0]):
        adjust(features, [FeatureSetting(*selector, need=Need.MUST)])
    sources = features.list_choices("LineSource") if features.is_available("LineSource") else ()
    low = next((source for source in sources if source.startswith(USER_OUTPUT)), None)
    if OFF in sources:
        return [FeatureSetting("LineSource", OFF, selector, Need.MUST)]
    if low is not None and features.is_available("UserOutputValue"):
        return [
            FeatureSetting("UserOutputValue", False, ("UserOutputSelector", low), Need.MUST),
            FeatureSetting("LineSource", low, selector, Need.MUST),
        ]
    return [_line_mode(line, "Input", Need.MUST)]


def _image_format(settings: RigSettings) -> list[FeatureSetting]:
    """Return the adjustments for the configured pixel format and USB throughput limit."""
    found = []
    if settings.pixel_format is not None:
        found.append(FeatureSetting("PixelFormat", settings.pixel_format))
    if settings.throughput_bytes_per_s is not None:
        found.append(FeatureSetting("DeviceLinkThroughputLimitMode", True, need=Need.IF_PRESENT))
        found.append(FeatureSetting("DeviceLinkThroughputLimit", settings.throughput_bytes_per_s))
    return found


def _exposure(settings: RigSettings) -> list[FeatureSetting]:
    """Return the adjustments that fix exposure, gain and white balance.

    Automatic controls are disabled because they would make the two images and sizes differ.
    """
    all_gains = ("GainSelector", "All")
    ratio = "BalanceRatio"
    others = ("AnalogAll", "Tap1", "DigitalAll")
    found = [
        FeatureSetting("ExposureMode", "Timed", need=Need.IF_PRESENT),
        FeatureSetting("ExposureAuto", OFF, need=Need.IF_PRESENT),
        FeatureSetting("GainAuto", OFF, all_gains, Need.IF_PRESENT, others),
        FeatureSetting("BalanceWhiteAuto", OFF, need=Need.IF_PRESENT),
        FeatureSetting("ExposureTime", settings.exposure_us),
        FeatureSetting("Gain", settings.gain_db, all_gains, alternative_entries=others),
    ]
    colors = (("Red", settings.white_balance_red), ("Blue", settings.white_balance_blue))
    found += [
        FeatureSetting(ratio, value, (f"{ratio}Selector", color))
        for color, value in colors
        if value is not None
    ]
    return found


def _trigger(settings: RigSettings, role: CameraRole) -> list[FeatureSetting]:
    """Return the adjustments that make a camera expose on its role's trigger source."""
    selector = ("TriggerSelector", "FrameStart")
    others = ("ExposureStart",)
    source = settings.follower_line if role is CameraRole.FOLLOWER else settings.trigger
    return [
        FeatureSetting("TriggerSource", source, selector, Need.MUST, others),
        FeatureSetting("TriggerActivation", "RisingEdge", selector, Need.IF_PRESENT, others),
        FeatureSetting("TriggerDelay", 0.0, selector, Need.IF_PRESENT, others),
        FeatureSetting("TriggerMode", True, selector, Need.MUST, others),
    ]


def _lines(settings: RigSettings, role: CameraRole) -> list[FeatureSetting]:
    """Return the I/O line adjustments for the flash and for synchronizing two cameras."""
    if role is CameraRole.FOLLOWER:
        return [_line_mode(settings.follower_line, "Input", Need.IF_PRESENT)]
    found = [*_timer(settings), *plan_strobe(settings)]
    if role is CameraRole.LEADER:
        found += plan_sync(settings)
    return found


def plan_strobe(settings: RigSettings) -> list[FeatureSetting]:
    """Return the adjustments that output the flash signal, if a strobe line is set."""
    line = settings.strobe_line
    if not line:
        return []
    source = _line_source(line, settings.strobe_source, Need.SHOULD)
    return [_line_mode(line, "Output", Need.IF_PRESENT), *source]


def _line_source(line: str, source: str, need: Need) -> list[FeatureSetting]:
    """Return the adjustments that put a signal on a line. Hikrobot's lines also have a switch."""
    selector = ("LineSelector", line)
    others = EXPOSURE_SIGNALS if source == EXPOSURE_ACTIVE else ()
    return [
        FeatureSetting("LineSource", source, selector, need, alternative_values=others),
        FeatureSetting("StrobeEnabled", True, selector, Need.IF_PRESENT),
    ]


def _timer(settings: RigSettings) -> list[FeatureSetting]:
    """Return the adjustments for the camera timer that drives the flash, if one is used."""
    if not settings.strobe_line or not settings.strobe_source.startswith("Timer"):
        return []
    selector = ("TimerSelector", settings.strobe_source.removesuffix("Active"))
    found = [
        FeatureSetting("TimerTriggerSource", "ExposureStart", selector),
        FeatureSetting("TimerDelay", 0.0, selector, Need.IF_PRESENT),
    ]
    if settings.flash_us is not None:
        found.append(FeatureSetting("TimerDuration", settings.flash_us, selector))
    return found


def _line_mode(line: str, mode: str, need: Need) -> FeatureSetting:
    return FeatureSetting("LineMode", mode, ("LineSelector", line), need)
