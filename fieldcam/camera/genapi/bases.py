"""Base classes for numeric nodes, delegating nodes and register-backed nodes."""

import math
from abc import abstractmethod
from collections.abc import Sequence
from functools import cached_property
from typing import ClassVar, TypeVar

from fieldcam.camera.genapi.arithmetic import Number
from fieldcam.camera.genapi.feature import (
    Access,
    Feature,
    Numeric,
    Valued,
    format_values,
    parse_enum,
)
from fieldcam.camera.genapi.feature_file import (
    MAX_ADDRESS,
    Element,
    parse_address,
    parse_integer,
    parse_number,
)
from fieldcam.camera.genapi.formula import FLOAT_DOMAIN, INTEGER_DOMAIN, Domain
from fieldcam.camera.genapi.registers import Caching, RegisterRange, Registers
from fieldcam.errors import FeatureAccessError, FeatureFileError

NumberType = TypeVar("NumberType", int, float)
MAX_REGISTER_BYTES = 2**20


class Ranged(Valued[NumberType], Numeric):
    """A numeric feature with a minimum and a maximum."""

    domain: ClassVar[Domain]

    @property
    def min(self) -> NumberType:
        """The smallest allowed value."""
        return self._memoize("min", lambda: self._convert(self._bound(0)))

    @property
    def max(self) -> NumberType:
        """The largest allowed value."""
        return self._memoize("max", lambda: self._convert(self._bound(1)))

    @property
    def unit(self) -> str:
        """The unit, or an empty string."""
        return self._element.child_text("Unit")

    def number(self) -> NumberType:
        """Return the current value."""
        return self.value

    def assign(self, value: Number) -> None:
        """Convert a number to this feature's type and write it."""
        self.value = self._convert(value)

    def bounds(self) -> tuple[NumberType, NumberType]:
        """Return the minimum and maximum."""
        return self.min, self.max

    @abstractmethod
    def _convert(self, value: Number) -> NumberType:
        """Convert a number from another node or the file to this feature's type."""

    def _bound(self, end: int) -> Number:
        """Return the minimum if `end` is 0, or the maximum if it is 1."""
        return self.domain.limits[end]

    def _increment(self) -> Number | None:
        """Return the step between allowed values, which is None unless overridden."""
        return None

    def _in_unit(self, allowed: str) -> str:
        return f"{allowed} {self.unit}".rstrip()


class IntegerFeature(Ranged[int]):
    """A 64-bit integer feature."""

    kind = "integer"
    domain = INTEGER_DOMAIN

    @property
    def increment(self) -> int:
        """The step between allowed values, counted from `min`."""
        return self._memoize("increment", lambda: max(1, self._convert(self._increment() or 1)))

    @property
    def valid_values(self) -> tuple[int, ...]:
        """The only allowed values, or empty if the range and increment define them."""
        texts = (text.strip() for text in self._element.child_text("ValidValueSet").split(";"))
        return tuple(parse_integer(Element("ValidValueSet", {}, text=t)) for t in texts if t)

    def step(self) -> int:
        """Return the increment."""
        return self.increment

    def _convert(self, value: Number) -> int:
        return self._to_int(value)

    def _check(self, value: int) -> None:
        """Raise FeatureAccessError unless the value is an integer that the feature allows."""
        if not isinstance(value, int) or isinstance(value, bool):
            raise self._make_value_error(value, "integers")
        if self.valid_values and value not in self.valid_values:
            raise self._make_value_error(value, format_values(self.valid_values))
        lowest, highest, increment = self.min, self.max, self.increment
        off_step = increment > 1 and (value - lowest) % increment
        if not lowest <= value <= highest or off_step:
            steps = f" in steps of {increment}" if increment > 1 else ""
            raise self._make_value_error(value, self._in_unit(f"{lowest} to {highest}{steps}"))


class FloatFeature(Ranged[float]):
    """A finite float feature."""

    kind = "float"
    domain = FLOAT_DOMAIN

    @property
    def increment(self) -> float | None:
        """The camera's rounding step, if it has one. Other values are still accepted."""
        found = self._memoize("increment", self._increment)
        return None if found is None else float(found)

    def step(self) -> float | None:
        """Return the increment, or None if there is none."""
        return self.increment

    def _convert(self, value: Number) -> float:
        return float(value)

    def _check(self, value: float) -> None:
        """Raise FeatureAccessError unless the value is a finite number within the range."""
        if not isinstance(value, (int, float)) or not math.isfinite(value):
            raise self._make_value_error(value, "finite numbers")
        lowest, highest = self.min, self.max
        if not lowest <= value <= highest:
            raise self._make_value_error(value, self._in_unit(f"{lowest:g} to {highest:g}"))


class DelegatingNode(Feature):
    """A node whose value is a constant or is delegated to another node, possibly by index."""

    def _read_number(self) -> Number:
        """Read the value from the file's constant or from the node that holds it."""
        child = self._value_element()
        constant = self._constants.get(id(child))
        return self._numeric(child.text).number() if constant is None else constant

    def _write_number(self, value: Number) -> None:
        """Write the value to its constant or backing node, and to all `pValueCopy` nodes."""
        child = self._value_element()
        if id(child) in self._constants:
            self._constants[id(child)] = value
            self._scope.changed(self.name)
        else:
            self._numeric(child.text).assign(value)
        for copy in self._element.all("pValueCopy"):
            self._numeric(copy.text).assign(value)

    def _delegates(self) -> Sequence[Numeric]:
        """Return the node that currently holds this node's value, or none for a constant."""
        child = self._value_element()
        return () if id(child) in self._constants else (self._numeric(child.text),)

    def _declared_delegates(self) -> Sequence[Numeric]:
        """Return the node that `pValue` names, or none if an index selects it at run time."""
        child = None if self._element.first("pIndex") else self._element.first("pValue")
        return () if child is None else (self._numeric(child.text),)

    @cached_property
    def _constants(self) -> dict[int, Number]:
        """The file's constants by element ID. Writing one changes it only in this node map."""
        held = self._element.all("Value", "ValueIndexed", "ValueDefault")
        return {id(child): self._constant(child) for child in held}

    def _constant(self, child: Element) -> Number:
        return parse_number(child)

    def _value_element(self) -> Element:
        """Return the child that currently holds the value or names the delegate."""
        index = self._element.first("pIndex")
        if index is None:
            return self._require_child("pValue", "Value")
        wanted = self._numeric(index.text).number()
        for child in self._element.all("ValueIndexed", "pValueIndexed"):
            if parse_number(Element("Index", {}, text=child.attributes.get("Index", ""))) == wanted:
                return child
        return self._require_child("pValueDefault", "ValueDefault")


class DelegatingNumber(DelegatingNode, Ranged[NumberType]):
    """A delegating numeric feature that inherits any missing limits from its delegate."""

    def _read(self) -> NumberType:
        return self._convert(self._read_number())

    def _write(self, value: NumberType) -> None:
        """Write the value to its constant or backing node, and to all `pValueCopy` nodes."""
        self._write_number(value)

    def _bound(self, end: int) -> Number:
        """Return the minimum (`end` 0) or maximum (`end` 1) of the feature.

        It comes from the feature file, or else the node that holds the value, or else the type's
        limits.
        """
        found = self._number_under(("Min", "Max")[end])
        if found is not None:
            return found
        delegate_bounds = (delegate.bounds()[end] for delegate in self._delegates())
        return next(delegate_bounds, super()._bound(end))

    def _increment(self) -> Number | None:
        found = self._number_under("Inc")
        return next((c.step() for c in self._delegates()), None) if found is None else found


class RegisterNode(Feature):
    """A node backed by a register, which is read and written through the cache."""

    @property
    def address(self) -> int:
        """The sum of all address terms in the file."""
        return self._memoize("address", self._compute_address)

    @property
    def length(self) -> int:
        """The length in bytes."""
        found = self._memoize("length", lambda: self._number_under("Length"))
        length = 0 if found is None else self._to_int(found)
        if not 0 < length <= MAX_REGISTER_BYTES:
            raise FeatureFileError(
                f"The camera's feature file gives the register {self.name} an invalid"
                f" length of {length} bytes."
            )
        return length

    @property
    def _big_endian(self) -> bool:
        return self._element.child_text("Endianess") == "BigEndian"

    def _load(self) -> bytes:
        """Return the register's bytes from the cache, or read them from the camera."""
        span = self._range()
        child = self._element.first("PollingTime")
        polling_s = None if child is None else parse_integer(child) / 1000
        data = self._scope.cache.find(self.name, span, polling_s)
        if data is None:
            data = self._registers().read(span.address, span.length)
            if len(data) != span.length:
                raise FeatureAccessError(
                    f"The camera returned {len(data)} bytes instead of {span.length} for"
                    f" {self.name}."
                )
            self._scope.cache.store(self.name, span, data)
        return data

    def _store(self, data: bytes) -> None:
        """Write bytes to the camera's register, update the cache and invalidate dependents."""
        span = self._range()
        self._registers().write(span.address, data)
        self._scope.cache.invalidate_range(span)
        if span.caching is Caching.WRITE_THROUGH:
            self._scope.cache.store(self.name, span, data)
        self._scope.changed(self.name)

    def _own_access(self) -> Access:
        return parse_enum(Access, self._element.child_text("AccessMode"), Access.READ_ONLY)

    def _access_now(self) -> Access:
        """Return the declared access, or NOT_AVAILABLE if the port is not connected."""
        behind = self._scope.registers(self._port)
        return Access.NOT_AVAILABLE if behind is None else self._own_access()

    def _inputs(self) -> Sequence[Numeric]:
        """Return the nodes that determine the register's address and length."""
        children = self._element.all("pAddress", "pIndex", "pLength", "IntSwissKnife")
        return [self._resolve_child(child) for child in children]

    def _resolve_child(self, child: Element) -> Numeric:
        """Return the node that a child refers to or declares inline."""
        if child.tag == "IntSwissKnife":
            return self._scope.anonymous(child, self.name)
        return self._numeric(child.text)

    @property
    def _port(self) -> str:
        return self._element.child_text("pPort")

    def _registers(self) -> Registers:
        """Return the register interface of this node's port, or raise FeatureAccessError."""
        registers = self._scope.registers(self._port)
        if registers is None:
            raise FeatureAccessError(f"{self.name} is not available until an image has arrived.")
        return registers

    def _range(self) -> RegisterRange:
        caching = parse_enum(Caching, self._element.child_text("Cachable"), Caching.WRITE_THROUGH)
        return RegisterRange(self._port, self.address, self.length, caching)

    def _compute_address(self) -> int:
        """Sum the address terms in the node's XML element, wrapping at 64 bits."""
        return sum(self._address_term(child) for child in self._element.children) & MAX_ADDRESS

    def _address_term(self, child: Element) -> int:
        if child.tag == "Address":
            return parse_address(child)
        if child.tag not in ("pAddress", "pIndex", "IntSwissKnife"):
            return 0
        found = self._to_int(self._resolve_child(child).number())
        return found * self._stride(child) if child.tag == "pIndex" else found

    def _stride(self, index: Element) -> int:
        """Return the stride between indices, which defaults to the register's length."""
        offset = index.attributes.get("Offset")
        if offset is not None:
            return parse_integer(Element("Offset", {}, text=offset))
        node = index.attributes.get("pOffset")
        return self.length if node is None else self._to_int(self._numeric(node).number())
