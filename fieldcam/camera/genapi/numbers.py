"""Integer and float nodes, by what lies behind them: a register, a holder, or formulas."""

import struct
from typing import Literal

from fieldcam.camera.genapi.arithmetic import MAX_INT, Number, wrap
from fieldcam.camera.genapi.computed import Computed, Converted
from fieldcam.camera.genapi.elements import parse_integer
from fieldcam.camera.genapi.number_features import FloatFeature, IntegerFeature
from fieldcam.camera.genapi.sources import DelegatingNumber
from fieldcam.camera.genapi.stretch import RegisterNode
from fieldcam.errors import FeatureFileError

MAX_INTEGER_BYTES = 8
LAYOUTS = {4: "f", 8: "d"}
"""The IEEE 754 struct format for each register length."""
MAX_SINGLE = float(2**128 - 2**104)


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
        """Return the register's width in bits."""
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
        shift, bits = self._field()
        found = int.from_bytes(self._data(), self._order) >> shift & 2**bits - 1
        negative = self._signed and found >> bits - 1
        return wrap(found - 2**bits if negative else found)

    def _write(self, value: int) -> None:
        shift, bits = self._field()
        mask = 2**bits - 1 << shift
        # The other bits of a write-only register are unknown.
        kept = self._data() if self._own_access().readable else b""
        bits_value = int.from_bytes(kept, self._order) & ~mask | value << shift & mask
        self._store(bits_value.to_bytes(self.length, self._order))

    def _bound(self, end: int) -> int:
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
        single = self._layout().endswith("f")
        return (-MAX_SINGLE, MAX_SINGLE)[end] if single else super()._bound(end)

    def _layout(self) -> str:
        if self.length not in LAYOUTS:
            raise FeatureFileError(
                f"The camera's feature file gives the float {self.name} an invalid length"
                f" of {self.length} bytes."
            )
        return (">" if self._big_endian else "<") + LAYOUTS[self.length]


def _bounds_of_bits(bits: int, signed: bool) -> tuple[int, int]:
    if signed:
        return -(2 ** (bits - 1)), 2 ** (bits - 1) - 1
    return 0, min(2**bits - 1, MAX_INT)
