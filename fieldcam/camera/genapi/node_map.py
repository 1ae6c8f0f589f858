"""A camera's features by name, their dependencies, and listings for reports.

In a listing, None means unknown. A problem with one feature is reported in its entry, so that the
others are still listed.
"""

import math
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from functools import cached_property
from typing import Any, TypeVar

from fieldcam._util.limits import MAX_LISTING_CPU_S
from fieldcam.camera.genapi import choices, numbers
from fieldcam.camera.genapi import choices as texts
from fieldcam.camera.genapi.bases import FloatFeature, IntegerFeature
from fieldcam.camera.genapi.choices import (
    BooleanFeature,
    CategoryFeature,
    EnumEntry,
    EnumerationFeature,
    RegisterFeature,
    StringFeature,
)
from fieldcam.camera.genapi.feature import EvaluationGuard, Feature, Numeric, Scope, Visibility
from fieldcam.camera.genapi.feature_file import Element, FeatureFile
from fieldcam.camera.genapi.registers import NotConnectedError, RegisterCache, Registers
from fieldcam.errors import (
    CameraRefusedError,
    FeatureAccessError,
    FeatureFileError,
    MissingFeatureError,
)

STRUCTURAL_TAGS = frozenset({"pFeature", "pPort", "pAlias", "pCastAlias", "pError", "pTerminal"})
"""References that carry no value."""
INVALIDATING_TAGS = frozenset({"pInvalidator", "pSelected"})
"""These references also invalidate the nodes below the target, such as its register."""
DELEGATING_TAGS = frozenset({"pValue", "pValueIndexed", "pValueDefault"})
ROOT = "Root"
Kind = TypeVar("Kind", bound=Feature)
NODE_TYPES: Mapping[str, Callable[[Element, Scope, str], Feature]] = {
    "Boolean": choices.BooleanFeature,
    "Category": texts.CategoryFeature,
    "Command": choices.CommandFeature,
    "Converter": numbers.Converter,
    "Enumeration": choices.EnumerationFeature,
    "Float": numbers.Float,
    "FloatReg": numbers.FloatReg,
    "IntConverter": numbers.IntConverter,
    "IntReg": numbers.IntReg,
    "IntSwissKnife": numbers.IntSwissKnife,
    "Integer": numbers.Integer,
    "MaskedIntReg": numbers.MaskedIntReg,
    "Register": texts.RegisterFeature,
    "String": texts.String,
    "StringReg": texts.StringReg,
    "SwissKnife": numbers.SwissKnife,
}
"""The node classes by XML tag. Port, ConfRom and similar tags are not features."""
Entry = dict[str, Any]
Found = TypeVar("Found")
MAX_LISTED_REGISTER_BYTES = 256
"""A longer register holds a file or table rather than a setting."""


class Dependents:
    """The dependency graph that determines which nodes a write invalidates."""

    def __init__(self, nodes: Mapping[str, Element]) -> None:
        self._nodes = nodes
        self._found: dict[str, frozenset[str]] = {}

    def affected_by(self, name: str) -> frozenset[str]:
        """Return all nodes affected by a change to a node."""
        if name not in self._found:
            self._found[name] = self._reach(name)
        return self._found[name]

    def delegates(self, name: str) -> frozenset[str]:
        """Return a node and all the nodes to which it delegates its value."""
        return frozenset(self._collect_delegates(name, set()))

    def _collect_delegates(self, name: str, visited: set[str]) -> set[str]:
        """Return the delegates that are not yet in `visited`, and add them to it."""
        found, rest = {name}, [name]
        while rest:
            here = rest.pop()
            visited.add(here)
            element = self._nodes.get(here)
            children = element.children if element is not None else ()
            below = (
                {child.text for child in children if child.tag in DELEGATING_TAGS} - visited - found
            )
            found |= below
            rest += below
        return found

    def _reach(self, name: str) -> frozenset[str]:
        """Return the names of all nodes that a change to this node affects, transitively."""
        reached: set[str] = set()
        visited: set[str] = set()
        rest = [name]
        while rest:
            for effect, with_delegates in self._effects[rest.pop()]:
                above = self._collect_delegates(effect, visited) if with_delegates else {effect}
                rest += above - reached
                reached |= above
        return frozenset(reached)

    @cached_property
    def _effects(self) -> defaultdict[str, set[tuple[str, bool]]]:
        """For each node, its dependents and whether their delegates are affected too."""
        effects: defaultdict[str, set[tuple[str, bool]]] = defaultdict(set)
        for name, element in self._nodes.items():
            for reference in _references(element):
                cause, effect = reference.text, name
                if reference.tag == "pSelected":
                    cause, effect = effect, cause
                effects[cause].add((effect, reference.tag in INVALIDATING_TAGS))
        return effects


def _references(element: Element) -> Iterator[Element]:
    """Yield the descendant elements, such as `pValue`, that point to other nodes."""
    for child in element.children:
        if child.tag[:1] == "p" and child.tag not in STRUCTURAL_TAGS:
            yield child
        yield from _references(child)


class NodeMap:
    """The features that a feature file declares, bound to one camera's registers.

    Nodes are created on first access. This class is not thread-safe.
    """

    def __init__(self, document: FeatureFile, registers: Registers) -> None:
        self.document = document
        self.cache = RegisterCache()
        self._registers = registers
        self._nodes: dict[str, Feature] = {}
        self._inner: dict[int, Numeric] = {}
        self._dependents = Dependents(document.nodes)
        self.visits = EvaluationGuard()

    def __contains__(self, name: object) -> bool:
        element = self.document.nodes.get(name) if isinstance(name, str) else None
        return element is not None and element.tag in NODE_TYPES

    def declares(self, name: str) -> bool:
        """Return whether the file declares a node, even one that is not a feature."""
        return name in self.document.nodes

    def __iter__(self) -> Iterator[str]:
        """Iterate over the feature names in file order."""
        return (name for name in self.document.nodes if name in self)

    def __getitem__(self, name: str) -> Feature:
        """Return a feature, or raise MissingFeatureError."""
        if name not in self:
            raise MissingFeatureError(f"The camera has no feature {name}.")
        if name not in self._nodes:
            element = self.document.nodes[name]
            self._nodes[name] = NODE_TYPES[element.tag](element, self, name)
        return self._nodes[name]

    @property
    def root(self) -> texts.CategoryFeature:
        """The top-level category of all visible features."""
        if ROOT not in self:
            raise FeatureFileError(f"The camera's feature file has no category {ROOT}.")
        return self._get_typed(ROOT, texts.CategoryFeature)

    def integer(self, name: str) -> IntegerFeature:
        """Return an integer feature, raising MissingFeatureError if there is none of that type."""
        return self._get_typed(name, IntegerFeature)

    def floating(self, name: str) -> FloatFeature:
        """Return the named float feature, or raise MissingFeatureError."""
        return self._get_typed(name, FloatFeature)

    def boolean(self, name: str) -> choices.BooleanFeature:
        """Return the named Boolean feature, or raise MissingFeatureError."""
        return self._get_typed(name, choices.BooleanFeature)

    def enumeration(self, name: str) -> choices.EnumerationFeature:
        """Return the named enumeration feature, or raise MissingFeatureError."""
        return self._get_typed(name, choices.EnumerationFeature)

    def command(self, name: str) -> choices.CommandFeature:
        """Return the named command feature, or raise MissingFeatureError."""
        return self._get_typed(name, choices.CommandFeature)

    def string(self, name: str) -> texts.StringFeature:
        """Return the named string feature, or raise MissingFeatureError."""
        return self._get_typed(name, texts.StringFeature)

    def register(self, name: str) -> texts.RegisterFeature:
        """Return the named raw register feature, or raise MissingFeatureError."""
        return self._get_typed(name, texts.RegisterFeature)

    def node(self, name: str, wanted_by: str) -> Feature:
        """Return a node that `wanted_by` refers to, or raise FeatureFileError."""
        if name not in self:
            raise FeatureFileError(
                f"In the camera's feature file, {wanted_by} refers to the missing node {name}."
            )
        return self[name]

    def numeric(self, name: str, wanted_by: str) -> Numeric:
        """Return a numeric node that `wanted_by` refers to, or raise FeatureFileError."""
        node = self.node(name, wanted_by)
        if not isinstance(node, Numeric):
            raise FeatureFileError(
                f"In the camera's feature file, {wanted_by} needs a number from {name},"
                " which is not numeric."
            )
        return node

    def anonymous(self, element: Element, owner: str) -> Numeric:
        """Return a formula node that is declared inline in `owner`."""
        if id(element) not in self._inner:
            # Generate a unique name, because inline names can repeat or match a node's.
            name = f"{owner}'s formula {len(self._inner) + 1}"
            self._inner[id(element)] = numbers.IntSwissKnife(element, self, name)
        return self._inner[id(element)]

    def registers(self, port: str) -> Registers | None:
        """Return a port's registers, or None for a chunk or event port."""
        return None if port in self._external_ports else self._registers

    def changed(self, name: str) -> None:
        """Invalidate everything that depends on a node that was written."""
        self.visits.invalidate()
        self.cache.invalidate_nodes(self._dependents.affected_by(name))

    def refresh(self, name: str) -> None:
        """Invalidate the cached data behind a node's value."""
        self.visits.invalidate()
        self.cache.invalidate_nodes(self._dependents.delegates(name))

    def invalidate_all(self) -> None:
        """Invalidate all caches after the camera changed its state, as when loading a user set."""
        self.visits.invalidate()
        self.cache.clear()

    def _get_typed(self, name: str, kind: type[Kind]) -> Kind:
        """Return the named feature, raising MissingFeatureError unless its type is `kind`."""
        feature = self[name]
        if isinstance(feature, kind):
            return feature
        tag = self.document.nodes[name].tag
        raise MissingFeatureError(f"The camera's feature {name} has type {tag}, not {kind.kind}.")

    @cached_property
    def _external_ports(self) -> frozenset[str]:
        """The chunk and event ports, which are not the camera's own registers."""
        return frozenset(
            name
            for name, element in self.document.nodes.items()
            if element.tag == "Port" and element.first("ChunkID", "pChunkID", "EventID")
        )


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
    """Yield a listing entry for every feature under `root`, in file order.

    `state` supplies each feature's access and values. After `MAX_LISTING_CPU_S` of CPU time, the
    remaining features are marked as skipped.
    """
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
            "problem": f"{category.name} lists this feature, but the file does not declare it.",
        }


def _entry(depth: int, feature: Feature, state: Callable[[Feature], Entry]) -> Entry:
    """Describe a feature for the listing, adding the fields that `state(feature)` gives.

    An error in reading the feature is recorded in the entry instead of raised.
    """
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
    """Raise FeatureAccessError in place of reading a feature once the listing is too slow."""
    raise FeatureAccessError("Skipped because the previous features took too long.")


def _declared(feature: Feature) -> Entry:
    """Return the listing fields for a feature's access and values as the file declares."""
    access = feature.declared_access
    return {"access": access, "conditional": feature.conditional} | _values(feature)


def _present(feature: Feature) -> Entry:
    """Return the listing fields for a feature's current access and values on the camera."""
    access = feature.access
    return {"access": access} | (_values(feature) if access.available else {})


def _values(feature: Feature) -> Entry:
    """Return the listing fields specific to the feature's type, such as value and range."""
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
