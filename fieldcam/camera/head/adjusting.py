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
from fieldcam.errors import CameraRefused, FeatureFileInvalid, FeatureMissing, FeatureRefused

Value = int | float | bool | str
Numbers = BooleanFeature | FloatFeature | IntegerFeature
CLOSE_ENOUGH = 0.01
"""The relative tolerance of a value that is read back, because cameras round to their clock."""


class Need(Enum):
    """How important it is that a feature can be set."""

    MUST = auto()
    """No capture is possible without it."""
    SHOULD = auto()
    """Captures continue with a warning."""
    IF_THERE = auto()
    """It is skipped silently if the camera lacks it."""


@dataclass(frozen=True, slots=True)
class Adjustment:
    """The desired value of one feature."""

    name: str
    value: Value
    at: tuple[str, str] | None = None
    """The selector and entry to set first, if the camera has that selector."""
    need: Need = Need.SHOULD
    at_others: tuple[str, ...] = ()
    """Alternative selector entries, because the standard lets cameras choose which to offer."""

    @property
    def label(self) -> str:
        """The feature name with its selector entry, if any."""
        return self.name if self.at is None else f"{self.name}[{self.at[1]}]"


@dataclass(slots=True)
class Adjusted:
    """The outcome of applying adjustments."""

    values: dict[str, Value] = field(default_factory=dict)
    """The values read back from the camera, by label."""
    lacks: list[str] = field(default_factory=list)
    """A warning for each adjustment that failed."""


def adjust(features: NodeMap, wanted: Sequence[Adjustment]) -> Adjusted:
    """Apply adjustments in order and read them back.

    A required adjustment that fails raises MissingFeatureError, FeatureAccessError or
    CameraRefusedError.
    """
    done = Adjusted()
    for each in wanted:
        if each.need is Need.IF_THERE and not has(features, each.name):
            continue
        try:
            found = _set(features, each)
        except (FeatureMissing, FeatureRefused, CameraRefused, FeatureFileInvalid) as error:
            if each.need is Need.MUST:
                raise
            lack = _at_its_line(each, error.message)
            done.lacks += [] if lack in done.lacks else [lack]
            continue
        done.values[each.label] = found
        if not _alike(found, each.value):
            done.lacks.append(f"{each.label} was set to {each.value} but reads back as {found}.")
    return done


def has(features: NodeMap, name: str) -> bool:
    """Return whether the camera has a feature and it is currently available."""
    return name in features and features[name].available


def _at_its_line(wanted: Adjustment, sentence: str) -> str:
    """Prefix a message with the selector entry, unless the message already names it."""
    if wanted.at is None or wanted.at[1] in sentence:
        return sentence
    return f"{wanted.at[1]}: {sentence}"


def _set(features: NodeMap, wanted: Adjustment) -> Value:
    if wanted.at is not None and has(features, wanted.at[0]):
        features.enumeration(wanted.at[0]).value = _offered(features, wanted, *wanted.at)
    feature = features[wanted.name]
    if not feature.readable or not _alike(value_of(features, wanted.name), wanted.value):
        _write(features, wanted.name, wanted.value)
        feature.refresh()
    return value_of(features, wanted.name) if feature.readable else wanted.value


def _offered(features: NodeMap, wanted: Adjustment, selector: str, entry: str) -> str:
    offered = features.enumeration(selector).symbols
    return next((each for each in (entry, *wanted.at_others) if each in offered), entry)


def _write(features: NodeMap, name: str, value: Value) -> None:
    feature, plain = features[name], _switched(value)
    if isinstance(feature, EnumerationFeature):
        feature.value = ("Off", "On")[value] if isinstance(value, bool) else str(value)
    elif isinstance(feature, Numbers) and not isinstance(plain, str):
        feature.assign(plain)
    else:
        raise FeatureMissing(f"The camera's feature {name} does not accept {value}.")


def value_of(features: NodeMap, name: str) -> Value:
    """Read a simple feature, raising MissingFeatureError or FeatureAccessError."""
    feature = features[name]
    if isinstance(feature, EnumerationFeature | Numbers):
        return feature.value
    raise FeatureMissing(f"The camera's feature {name} has no simple value.")


def _alike(found: Value, wanted: Value) -> bool:
    found, wanted = _switched(found), _switched(wanted)
    if isinstance(found, str) or isinstance(wanted, str):
        return found == wanted
    return abs(found - wanted) <= CLOSE_ENOUGH * abs(wanted)


def _switched(value: Value) -> Value:
    """Convert On and Off to Booleans, because cameras use either."""
    return {"On": True, "Off": False}.get(value, value) if isinstance(value, str) else value
