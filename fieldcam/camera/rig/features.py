"""Configuration of a rig's cameras through their SFNC features.

Each feature is set and read back, and any that a camera lacks is reported.
"""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from enum import Enum, auto

from msgspec.structs import replace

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
STROBE_LINE, SYNC_LINE = "Line1", "Line2"
"""The default lines, if a camera allows them."""
REFUSALS = MissingFeatureError, FeatureAccessError, CameraRefusedError
"""The errors of a camera that works, but does not accept a setting."""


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
    key: str = ""
    """The key in camera.toml that is at fault if the camera refuses this."""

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
        except REFUSALS as error:
            warning = _prefix_entry(setting, error.message)
            hint = f"Check `{setting.key}` in camera.toml." if setting.key else ""
            if setting.need is Need.MUST:
                raise type(error)(warning, hint or error.hint) from error
            warning = f"{warning} {hint}".strip()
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


def choose_lines(settings: RigSettings, features: NodeMap) -> RigSettings:
    """Return the settings with a line for each one that is None, as the leader's features allow.

    The sync wire uses the same line at both ends, so that must be able to trigger too. This gives
    Line1 and Line2 on a FLIR Blackfly S, and Line2 and Line3 on a Basler ace.
    """
    taken = settings.trigger, settings.shutter_line, settings.charged_line, settings.sync_line
    outputs = [line for line in _list_outputs(features) if line not in taken]
    triggers: Sequence[str] = ()
    with suppress(*REFUSALS):
        triggers = [name for name in features.list_choices("TriggerSource") if "Line" in name]

    def choose(preferred: str, allowed: Sequence[str]) -> str:
        return allowed[0] if allowed and preferred not in allowed else preferred

    strobe = choose(STROBE_LINE, outputs) if settings.strobe_line is None else settings.strobe_line
    free = [line for line in outputs if line != strobe]
    two_way = [line for line in free if line in triggers]
    sync = settings.sync_line or choose(SYNC_LINE, two_way or free)
    follower = settings.follower_line or choose(sync, triggers)
    return replace(settings, strobe_line=strobe, sync_line=sync, follower_line=follower)


def _list_outputs(features: NodeMap) -> list[str]:
    """Return the lines that can be outputs, without making them so, which could short a wire."""
    outputs = []
    with suppress(*REFUSALS):
        for line in features.list_choices("LineSelector"):
            features.write("LineSelector", line)
            is_writable = features.describe("LineMode")["access"] == "RW"
            modes = (
                features.list_choices("LineMode") if is_writable else [features.read("LineMode")]
            )
            if "Output" in modes:
                outputs.append(line)
    return outputs


def plan_setup(settings: RigSettings, role: CameraRole) -> list[FeatureSetting]:
    """Return the adjustments that stay fixed while the camera is open, in order.

    As for the other plans, the settings are those from `choose_lines`.
    """
    named = (settings.shutter_line, settings.charged_line)
    inputs = [_line_mode(line, "Input", Need.SHOULD) for line in named if line]
    return [
        FeatureSetting("AcquisitionMode", "Continuous", need=Need.IF_PRESENT),
        *_image_format(settings),
        *_exposure(settings),
        *_lines(settings, role),  # A line can trigger only once it is an input.
        *_trigger(settings, role),
        *([] if role is CameraRole.FOLLOWER else inputs),
    ]


def plan_sync(settings: RigSettings) -> list[FeatureSetting]:
    """Return the adjustments that make the leading camera trigger the other on each exposure."""
    assert settings.sync_line is not None
    return _output(settings.sync_line, EXPOSURE_ACTIVE, Need.MUST, "sync_line")


def plan_line_off(features: NodeMap, line: str | None) -> list[FeatureSetting]:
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
    others = ("ExposureStart", "FrameBurstStart")
    key, source, edge = "trigger", settings.trigger, "RisingEdge"
    if role is CameraRole.FOLLOWER and settings.follower_line:
        key, source = "follower_line", settings.follower_line
        edge = f"{settings.follower_edge.capitalize()}Edge"
    return [
        FeatureSetting("TriggerSource", source, selector, Need.MUST, others, key=key),
        FeatureSetting("TriggerActivation", edge, selector, Need.IF_PRESENT, others),
        FeatureSetting("TriggerDelay", 0.0, selector, Need.IF_PRESENT, others),
        FeatureSetting("TriggerMode", True, selector, Need.MUST, others),
    ]


def _lines(settings: RigSettings, role: CameraRole) -> list[FeatureSetting]:
    """Return the I/O line adjustments for the flash and for synchronizing two cameras."""
    if role is CameraRole.FOLLOWER:
        assert settings.follower_line is not None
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
    plan = _output(line, settings.strobe_source, Need.SHOULD, "strobe_line")
    if (is_inverted := settings.strobe_inverted) is not None:
        selector = ("LineSelector", line)
        plan.append(FeatureSetting("LineInverter", is_inverted, selector, key="strobe_inverted"))
    return plan


def _output(line: str, source: str, need: Need, key: str) -> list[FeatureSetting]:
    """Return the adjustments that put a signal on a line. Hikrobot's lines also have a switch."""
    selector = ("LineSelector", line)
    others = EXPOSURE_SIGNALS if source == EXPOSURE_ACTIVE else ()
    return [
        FeatureSetting("LineMode", "Output", selector, Need.IF_PRESENT, key=key),
        FeatureSetting("LineSource", source, selector, need, alternative_values=others, key=key),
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
