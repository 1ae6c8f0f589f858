"""A camera's features by name, bound to its registers."""

from collections.abc import Callable, Iterator, Mapping
from functools import cached_property
from typing import TypeVar

from fieldcam.camera.genapi import choices, numbers, texts
from fieldcam.camera.genapi.dependents import Dependents
from fieldcam.camera.genapi.elements import Element
from fieldcam.camera.genapi.feature import Feature, Numeric, Scope
from fieldcam.camera.genapi.feature_file import FeatureFile
from fieldcam.camera.genapi.number_features import FloatFeature, IntegerFeature
from fieldcam.camera.genapi.registers import RegisterCache, Registers
from fieldcam.camera.genapi.visits import EvaluationGuard
from fieldcam.errors import FeatureFileError, MissingFeatureError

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
        """Return a float feature."""
        return self._get_typed(name, FloatFeature)

    def boolean(self, name: str) -> choices.BooleanFeature:
        """Return a Boolean feature."""
        return self._get_typed(name, choices.BooleanFeature)

    def enumeration(self, name: str) -> choices.EnumerationFeature:
        """Return an enumeration feature."""
        return self._get_typed(name, choices.EnumerationFeature)

    def command(self, name: str) -> choices.CommandFeature:
        """Return a command feature."""
        return self._get_typed(name, choices.CommandFeature)

    def string(self, name: str) -> texts.StringFeature:
        """Return a string feature."""
        return self._get_typed(name, texts.StringFeature)

    def register(self, name: str) -> texts.RegisterFeature:
        """Return a raw register feature."""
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
