"""Configuration of a rig's cameras through their SFNC features.

Each feature is set and read back, and any that a camera lacks is reported.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from enum import Enum, auto

from fieldcam.camera.genapi import (
    BooleanFeature,
    EnumerationFeature,
    FloatFeature,
    IntegerFeature,
    NodeMap,
)
from fieldcam.errors import (
    CameraRefusedError,
    FeatureAccessError,
    FeatureFileError,
    MissingFeatureError,
)

Value = int | float | bool | str
Numbers = BooleanFeature | FloatFeature | IntegerFeature
READBACK_TOLERANCE = 0.01
"""The relative tolerance of a value that is read back, because cameras round to their clock."""


class Need(Enum):
    """How important it is that a feature can be set."""

    MUST = auto()
    """No capture is possible without it."""
    SHOULD = auto()
    """Captures continue with a warning."""
    IF_PRESENT = auto()
    """It is skipped silently if the camera lacks it."""


@dataclass(frozen=True, slots=True)
class Adjustment:
    """The desired value of one feature."""

    name: str
    value: Value
    selector: tuple[str, str] | None = None
    """The selector and entry to set first, if the camera has that selector."""
    need: Need = Need.SHOULD
    alternative_entries: tuple[str, ...] = ()
    """Alternative selector entries, because the standard lets cameras choose which to offer."""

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


def adjust(features: NodeMap, wanted: Sequence[Adjustment]) -> AdjustmentResult:
    """Apply adjustments in order and read them back.

    A required adjustment that fails raises MissingFeatureError, FeatureAccessError or
    CameraRefusedError.
    """
    done = AdjustmentResult()
    for each in wanted:
        if each.need is Need.IF_PRESENT and not has_feature(features, each.name):
            continue
        try:
            found = _set(features, each)
        except (
            MissingFeatureError,
            FeatureAccessError,
            CameraRefusedError,
            FeatureFileError,
        ) as error:
            if each.need is Need.MUST:
                raise
            warning = _prefix_entry(each, error.message)
            done.warnings += [] if warning in done.warnings else [warning]
            continue
        done.values[each.label] = found
        if not _is_close(found, each.value):
            done.warnings.append(f"{each.label} was set to {each.value} but reads back as {found}.")
    return done


def has_feature(features: NodeMap, name: str) -> bool:
    """Return whether the camera has a feature and it is currently available."""
    return name in features and features[name].available


def _prefix_entry(wanted: Adjustment, message: str) -> str:
    """Prefix a message with the selector entry, unless the message already names it."""
    if wanted.selector is None or wanted.selector[1] in message:
        return message
    return f"{wanted.selector[1]}: {message}"


def _set(features: NodeMap, wanted: Adjustment) -> Value:
    if wanted.selector is not None and has_feature(features, wanted.selector[0]):
        features.enumeration(wanted.selector[0]).value = _choose_entry(
            features, wanted, *wanted.selector
        )
    feature = features[wanted.name]
    if not feature.readable or not _is_close(read_feature(features, wanted.name), wanted.value):
        _write(features, wanted.name, wanted.value)
        feature.refresh()
    return read_feature(features, wanted.name) if feature.readable else wanted.value


def _choose_entry(features: NodeMap, wanted: Adjustment, selector: str, entry: str) -> str:
    offered = features.enumeration(selector).symbols
    return next((each for each in (entry, *wanted.alternative_entries) if each in offered), entry)


def _write(features: NodeMap, name: str, value: Value) -> None:
    feature, plain = features[name], _normalize_switch(value)
    if isinstance(feature, EnumerationFeature):
        feature.value = ("Off", "On")[value] if isinstance(value, bool) else str(value)
    elif isinstance(feature, Numbers) and not isinstance(plain, str):
        feature.assign(plain)
    else:
        raise MissingFeatureError(f"The camera's feature {name} does not accept {value}.")


def read_feature(features: NodeMap, name: str) -> Value:
    """Read a simple feature, raising MissingFeatureError or FeatureAccessError."""
    feature = features[name]
    if isinstance(feature, EnumerationFeature | Numbers):
        return feature.value
    raise MissingFeatureError(f"The camera's feature {name} has no simple value.")


def _is_close(found: Value, wanted: Value) -> bool:
    found, wanted = _normalize_switch(found), _normalize_switch(wanted)
    if isinstance(found, str) or isinstance(wanted, str):
        return found == wanted
    return abs(found - wanted) <= READBACK_TOLERANCE * abs(wanted)


def _normalize_switch(value: Value) -> Value:
    """Convert On and Off to Booleans, because cameras use either."""
    return {"On": True, "Off": False}.get(value, value) if isinstance(value, str) else value
