"""A camera's features as plain values, in the order of its feature file, for lists and reports.

None stands where nobody can tell; what is wrong with one feature is told in its place,
so that the others are seen.
"""

import math
import time
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

from fieldcam.camera.genapi.access import Visibility
from fieldcam.camera.genapi.choices import BooleanFeature, EnumEntry, EnumerationFeature
from fieldcam.camera.genapi.feature import Feature
from fieldcam.camera.genapi.node_map import NodeMap
from fieldcam.camera.genapi.number_features import FloatFeature, IntegerFeature
from fieldcam.camera.genapi.registers import NotConnectedError
from fieldcam.camera.genapi.texts import CategoryFeature, RegisterFeature, StringFeature
from fieldcam.errors import CameraRefusedError, FeatureAccessError, FeatureFileError
from fieldcam.foreign.bounds import MAX_LISTING_CPU_S

Entry = dict[str, Any]
Found = TypeVar("Found")

MAX_LISTED_REGISTER_BYTES = 256
"""A longer register holds a file or table rather than a setting."""


def declared_entries(features: NodeMap) -> Iterator[Entry]:
    """List the features from the feature file alone, for use with `NoCamera`."""
    return _entries(features.root, _declared)


def present_entries(features: NodeMap) -> Iterator[Entry]:
    """List the features with the camera's current values.

    Raises:
        CameraUnpluggedError: If the camera is disconnected while listing.
        CameraUnresponsiveError: If it stops responding.
    """
    return _entries(features.root, _present)


def _entries(root: CategoryFeature, state: Callable[[Feature], Entry]) -> Iterator[Entry]:
    listed_categories = {root.name}
    yield from _undeclared_entries(0, root)
    ends_s = time.process_time() + MAX_LISTING_CPU_S
    for depth, feature in root.walk():
        yield _entry(depth, feature, state if time.process_time() < ends_s else _raise_skipped)
        if isinstance(feature, CategoryFeature) and feature.name not in listed_categories:
            listed_categories.add(feature.name)
            yield from _undeclared_entries(depth + 1, feature)


def _undeclared_entries(depth: int, category: CategoryFeature) -> Iterator[Entry]:
    """List a category's undeclared features, which indicate a truncated or faulty file."""
    for name in category.absent:
        yield {
            "name": name,
            "depth": depth,
            "type": "missing",
            "display_name": name,
            "description": "",
            "visibility": Visibility.BEGINNER,
            "selects": [],
            "access": None,
            "problem": f"{category.name} lists it, but the file does not declare it.",
        }


def _entry(depth: int, feature: Feature, state: Callable[[Feature], Entry]) -> Entry:
    entry = {
        "name": feature.name,
        "depth": depth,
        "type": feature.kind,
        "display_name": feature.display_name,
        "description": feature.description,
        "visibility": feature.visibility,
        "selects": list(feature.selected),
    }
    try:
        return entry | state(feature)
    except (FeatureFileError, FeatureAccessError, CameraRefusedError) as error:
        return entry | {"access": None, "problem": error.message}


def _raise_skipped(feature: Feature) -> Entry:
    raise FeatureAccessError("Skipped because the previous features took too long.")


def _declared(feature: Feature) -> Entry:
    access = feature.declared_access
    return {"access": access, "conditional": feature.conditional} | _values(feature)


def _present(feature: Feature) -> Entry:
    access = feature.access
    return {"access": access} | (_values(feature) if access.available else {})


def _values(feature: Feature) -> Entry:
    if isinstance(feature, IntegerFeature | FloatFeature):
        return {
            "unit": feature.unit,
            "value": _try_query(lambda: _finite(feature.value)),
            "min": _try_query(lambda: _finite(feature.min)),
            "max": _try_query(lambda: _finite(feature.max)),
            "increment": _try_query(lambda: _finite(feature.increment)),
        }
    if isinstance(feature, EnumerationFeature):
        entries = [_choice(entry) for entry in feature.entries]
        return {"value": _try_query(lambda: feature.value), "entries": entries}
    if isinstance(feature, BooleanFeature | StringFeature):
        return {"value": _try_query(lambda: feature.value)}
    if isinstance(feature, RegisterFeature):
        return {"value": _try_query(lambda: _hexadecimal(feature))}
    return {}


def _choice(entry: EnumEntry) -> Entry:
    available = _try_query(lambda: entry.available)
    return {"name": entry.symbol, "code": entry.code, "available": available}


def _finite(value: float | None) -> float | None:
    """Replace NaN and infinity, which a register's bits can encode, with None."""
    return value if not isinstance(value, float) or math.isfinite(value) else None


def _hexadecimal(feature: RegisterFeature) -> str | None:
    return feature.value.hex() if feature.length <= MAX_LISTED_REGISTER_BYTES else None


def _try_query(query: Callable[[], Found]) -> Found | None:
    """Return a query's result, or None if its registers are unavailable or unreadable."""
    try:
        return query()
    except (NotConnectedError, FeatureAccessError):
        return None
