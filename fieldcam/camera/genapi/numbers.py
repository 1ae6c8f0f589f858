"""Integer and float nodes that are backed by registers, other nodes or formulas."""

import struct
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Literal

from fieldcam.camera.genapi.arithmetic import MAX_INT, Number, wrap
from fieldcam.camera.genapi.bases import (
    DelegatingNumber,
    FloatFeature,
    IntegerFeature,
    NumberType,
    Ranged,
    RegisterNode,
)
from fieldcam.camera.genapi.choices import EnumerationFeature
from fieldcam.camera.genapi.feature import Access, Feature, Numeric
from fieldcam.camera.genapi.feature_file import Element, parse_integer, parse_number
from fieldcam.camera.genapi.formula import Formula, Lookup, parse_formula
from fieldcam.errors import FeatureAccessError, FeatureFileError

ENTRY_PREFIXES = ("Entry.", "Enum.")
MAX_INTEGER_BYTES = 8
LAYOUTS = {4: "f", 8: "d"}
"""The IEEE 754 struct format for each register length."""
MAX_SINGLE = float(2**128 - 2**104)


PROPERTIES: Mapping[str, Callable[[Numeric], Number | None]] = {
    "": lambda node: node.number(),
    "Value": lambda node: node.number(),
    "Min": lambda node: node.bounds()[0],
    "Max": lambda node: node.bounds()[1],
    "Inc": lambda node: node.step(),
}
"""The properties that can follow a variable name and a dot."""


class FormulaNode(Ranged[NumberType]):
    """A node with formulas and the names that they can use."""

    def _result(self, tag: str, **given: Number) -> Number:
        """Evaluate the formula in the child element `tag`; keywords give extra variables."""
        return self._evaluate(
            self._require_child(tag).text,
            lambda name: given[name] if name in given else self._lookup(name),
        )

    def _inputs(self) -> Sequence[Feature]:
        return [self._numeric(node) for node in self._variables.values()]

    @cached_property
    def _variables(self) -> dict[str, str]:
        return {child.name: child.text for child in self._element.all("pVariable")}

    @cached_property
    def _definitions(self) -> dict[str, Element]:
        """The named expressions and constants. A constant overrides an expression."""
        tags = ("Expression", "Constant")
        return {child.name: child for tag in tags for child in self._element.all(tag)}

    @cached_property
    def _parsed(self) -> dict[str, Formula]:
        return {}

    def _evaluate(self, text: str, lookup: Lookup) -> Number:
        """Evaluate the formula `text`, resolving its variable names with `lookup`.

        The parsed formula is cached, and its length counts toward the limit on evaluation work.
        """
        if text not in self._parsed:
            self._parsed[text] = parse_formula(text, self.domain)
        self._scope.visits.charge(self.name, len(text))
        return self._parsed[text].evaluate(lookup)

    def _lookup(self, name: str) -> Number | None:
        """Return the value of a name in a formula, or None if it is unknown."""
        child = self._definitions.get(name)
        if child is None:
            return self._variable(name)
        if child.tag == "Constant":
            return parse_number(child)
        text = child.text
        return self._memoize(f"expression {name}", lambda: self._evaluate(text, self._lookup))

    def _variable(self, name: str) -> Number | None:
        """Return the value of a formula variable, or None if it is not declared.

        The name can end in a property of the referenced node, as in `Width.Max`, or in an
        enumeration entry.
        """
        variable, _, asked = name.partition(".")
        named = self._variables.get(name, self._variables.get(variable))
        if named is None:
            return None
        node = self._numeric(named)
        found = PROPERTIES[asked](node) if asked in PROPERTIES else _entry_number(node, asked)
        if found is None:
            raise FeatureFileError(
                f"A formula of {self.name} uses the unsupported property {asked} of {named}."
            )
        return found


class Computed(FormulaNode[NumberType]):
    """A read-only node whose value is computed by a formula."""

    def _own_access(self) -> Access:
        """Return read-only, because a formula's result cannot be written."""
        return Access.READ_ONLY

    def _read(self) -> NumberType:
        return self._convert(self._result("Formula"))

    def _write(self, value: NumberType) -> None:
        """Raise AssertionError, because a formula's result is never writable."""
        raise AssertionError("a formula's result is never writable")


class Converted(FormulaNode[NumberType]):
    """A node that converts another node's value.

    FormulaFrom converts the delegate's value to the shown one, and FormulaTo converts it back.
    """

    @property
    def _delegate(self) -> Numeric:
        """The node named by `pValue`, which holds the raw, unconverted value."""
        return self._numeric(self._require_child("pValue").text)

    def _delegates(self) -> Sequence[Feature]:
        return (self._delegate,)

    def _read(self) -> NumberType:
        return self._convert(self._shown(self._delegate.number()))

    def _write(self, value: NumberType) -> None:
        self._delegate.assign(self._result("FormulaTo", FROM=value))

    def _bound(self, end: int) -> Number:
        """Return the minimum (`end` 0) or maximum (`end` 1) in user-facing units.

        The raw node's bounds are converted and sorted, because files declare the slope
        inconsistently. The type's widest range is used if the slope is `Varying` or a bound cannot
        be converted.
        """
        ends = [] if self._element.child_text("Slope") == "Varying" else list(self._ends())
        return sorted(ends)[end] if len(ends) == 2 else super()._bound(end)

    def _ends(self) -> Iterator[Number]:
        """Yield the raw node's minimum and maximum after conversion, skipping undefined ones."""
        for bound in self._delegate.bounds():
            try:
                yield self._shown(bound)
            except FeatureAccessError:  # Usually a division by zero at the very end of the range.
                continue

    def _shown(self, raw: Number) -> Number:
        """Convert a raw camera value to the user-facing value with `FormulaFrom`."""
        return self._result("FormulaFrom", TO=raw)


def _entry_number(node: Numeric, asked: str) -> Number | None:
    """Return the value of the enumeration entry that a suffix such as `Entry.On` names.

    The result is None if `asked` is not such a suffix or the node has no such entry.
    """
    symbol = next((asked[len(p) :] for p in ENTRY_PREFIXES if asked.startswith(p)), None)
    if symbol is None or not isinstance(node, EnumerationFeature):
        return None
    return next((entry.numeric for entry in node.entries if entry.symbol == symbol), None)


class Integer(DelegatingNumber[int], IntegerFeature):
    """An integer that is a constant or is delegated to another node."""


class Float(DelegatingNumber[float], FloatFeature):
    """A float that is a constant or is delegated to another node."""


class IntSwissKnife(Computed[int], IntegerFeature):
    """An integer computed by a formula."""


class SwissKnife(Computed[float], FloatFeature):
    """A float computed by a formula."""


class IntConverter(Converted[int], IntegerFeature):
    """An integer converted from another node's value."""


class Converter(Converted[float], FloatFeature):
    """A float converted from another node's value."""


class IntReg(RegisterNode, IntegerFeature):
    """An integer that fills a whole register."""

    def _read(self) -> int:
        return wrap(int.from_bytes(self._data(), self._order, signed=self._signed))

    def _write(self, value: int) -> None:
        bits = self._bits()
        self._store((value % 2**bits).to_bytes(bits // 8, self._order))

    def _bound(self, end: int) -> int:
        """Return the register's smallest value if `end` is 0, or its largest if it is 1."""
        return _bounds_of_bits(self._bits(), self._signed)[end]

    @property
    def _order(self) -> Literal["big", "little"]:
        return "big" if self._big_endian else "little"

    @property
    def _signed(self) -> bool:
        return self._element.child_text("Sign") == "Signed"

    def _data(self) -> bytes:
        self._bits()
        return self._load()

    def _bits(self) -> int:
        length = self.length
        if length > MAX_INTEGER_BYTES:
            raise FeatureFileError(
                f"The camera's feature file gives the integer {self.name} an invalid length"
                f" of {length} bytes."
            )
        return 8 * length


class MaskedIntReg(IntReg):
    """A bit field of a register. In a big-endian register, bit 0 is the most significant."""

    def _read(self) -> int:
        """Extract this node's bit field from the register, sign-extending it if signed."""
        shift, bits = self._field()
        found = int.from_bytes(self._data(), self._order) >> shift & 2**bits - 1
        negative = self._signed and found >> bits - 1
        return wrap(found - 2**bits if negative else found)

    def _write(self, value: int) -> None:
        """Write this node's bit field, keeping the other bits if the register is readable.

        In a write-only register, the other bits are set to zero.
        """
        shift, bits = self._field()
        mask = 2**bits - 1 << shift
        # The other bits of a write-only register are unknown.
        kept = self._data() if self._own_access().readable else b""
        bits_value = int.from_bytes(kept, self._order) & ~mask | value << shift & mask
        self._store(bits_value.to_bytes(self.length, self._order))

    def _bound(self, end: int) -> int:
        """Return the bit field's smallest value if `end` is 0, or its largest if it is 1."""
        return _bounds_of_bits(self._field()[1], self._signed)[end]

    def _field(self) -> tuple[int, int]:
        """Return the field's shift from the least significant bit, and its width."""
        first, last = sorted(
            parse_integer(self._require_child("Bit", tag)) for tag in ("LSB", "MSB")
        )
        register_bits = self._bits()
        if not 0 <= first <= last < register_bits:
            raise FeatureFileError(
                f"The camera's feature file gives {self.name} bits {first} to {last} of a"
                f" {register_bits}-bit register."
            )
        shift = register_bits - 1 - last if self._big_endian else first
        return shift, last - first + 1


class FloatReg(RegisterNode, FloatFeature):
    """A register that holds an IEEE 754 float."""

    def _read(self) -> float:
        layout = self._layout()
        return float(struct.unpack(layout, self._load())[0])

    def _write(self, value: float) -> None:
        self._store(struct.pack(self._layout(), value))

    def _bound(self, end: int) -> Number:
        """Return the float type's lowest value if `end` is 0, or its highest if it is 1."""
        single = self._layout().endswith("f")
        return (-MAX_SINGLE, MAX_SINGLE)[end] if single else super()._bound(end)

    def _layout(self) -> str:
        """Return the `struct` format for the register's float width and byte order."""
        if self.length not in LAYOUTS:
            raise FeatureFileError(
                f"The camera's feature file gives the float {self.name} an invalid length"
                f" of {self.length} bytes."
            )
        return (">" if self._big_endian else "<") + LAYOUTS[self.length]


def _bounds_of_bits(bits: int, signed: bool) -> tuple[int, int]:
    """Return the (minimum, maximum) of an integer of this width, within signed 64 bits."""
    if signed:
        return -(2 ** (bits - 1)), 2 ** (bits - 1) - 1
    return 0, min(2**bits - 1, MAX_INT)
