"""Base classes for numeric nodes, delegating nodes and register-backed nodes."""

import math
from abc import abstractmethod
from typing import ClassVar, TypeVar

from fieldcam.camera.genapi.arithmetic import Number
from fieldcam.camera.genapi.elements import Element, parse_integer
from fieldcam.camera.genapi.feature import Numeric, Valued, format_values
from fieldcam.camera.genapi.formula import FLOAT_DOMAIN, INTEGER_DOMAIN, Domain

NumberType = TypeVar("NumberType", int, float)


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
        if not isinstance(value, (int, float)) or not math.isfinite(value):
            raise self._make_value_error(value, "finite numbers")
        lowest, highest = self.min, self.max
        if not lowest <= value <= highest:
            raise self._make_value_error(value, self._in_unit(f"{lowest:g} to {highest:g}"))
