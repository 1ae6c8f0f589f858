"""Boolean, Enumeration, Command, String, Register and Category nodes."""

import time
from collections.abc import Iterator, Sequence
from functools import cached_property

from fieldcam.camera.genapi.arithmetic import Number
from fieldcam.camera.genapi.bases import DelegatingNode, RegisterNode
from fieldcam.camera.genapi.feature import SETTING, Access, Feature, Numeric, Valued, format_values
from fieldcam.camera.genapi.feature_file import Element, parse_integer, parse_number
from fieldcam.errors import FeatureAccessError, FeatureFileError

DEFAULT_POLLING_S = 0.01
BOOLEAN_LITERALS = {"true": 1, "false": 0}
"""The Boolean literals that some files use as constants."""


class BooleanFeature(DelegatingNode, Valued[bool], Numeric):
    """An on/off feature, stored as 1 and 0 unless the file specifies other values."""

    kind = "boolean"

    def number(self) -> int:
        """Return 1 for on and 0 for off."""
        return int(self.value)

    def assign(self, value: Number) -> None:
        """Turn the feature on if the value is nonzero, and off otherwise."""
        self.value = bool(value)

    def bounds(self) -> tuple[int, int]:
        """Return 0 and 1."""
        return 0, 1

    def _check(self, value: bool) -> None:
        if not isinstance(value, bool):
            raise self._make_value_error(value, "True and False")

    def _read(self) -> bool:
        """Read the on/off state, raising FeatureAccessError if the raw value is neither."""
        found = self._read_number()
        if found not in (self._code(True), self._code(False)):
            raise FeatureAccessError(
                f"{self.name} has the value {found}, which is neither on nor off."
            )
        return found == self._code(True)

    def _write(self, value: bool) -> None:
        self._write_number(self._code(value))

    def _code(self, value: bool) -> int:
        """Return the integer that the camera uses for on (True) or off (False)."""
        child = self._element.first("OnValue" if value else "OffValue")
        return int(value) if child is None else parse_integer(child)

    def _constant(self, child: Element) -> Number:
        literal = BOOLEAN_LITERALS.get(child.text.lower())
        return parse_number(child) if literal is None else literal


class EnumEntry(Feature):
    """One choice of an enumeration."""

    @property
    def symbol(self) -> str:
        """The value of the enumeration when this entry is selected."""
        return self._element.child_text("Symbolic", self._element.name)

    @property
    def self_clearing(self) -> bool:
        """Whether the camera resets this entry automatically."""
        return self._element.child_text("IsSelfClearing") == "Yes"

    @cached_property
    def code(self) -> int:
        """The entry's integer value in the camera."""
        return parse_integer(self._require_child("Value"))

    @cached_property
    def numeric(self) -> Number:
        """The entry's value in formulas."""
        child = self._element.first("NumericValue")
        return self.code if child is None else parse_number(child)

    def _own_access(self) -> Access:
        """Return read-only, because an enumeration entry cannot be written."""
        return Access.READ_ONLY


class EnumerationFeature(DelegatingNode, Valued[str], Numeric):
    """A choice among named entries, whose value is the selected entry's symbol."""

    kind = "enumeration"

    @cached_property
    def entries(self) -> tuple[EnumEntry, ...]:
        """All declared entries, whether available or not."""
        return tuple(
            # This is the standard's node name for an entry.
            EnumEntry(child, self._scope, f"EnumEntry_{self._element.name}_{child.name}")
            for child in self._element.all("EnumEntry")
        )

    @property
    def symbols(self) -> tuple[str, ...]:
        """The symbols that can currently be selected."""
        return tuple(entry.symbol for entry in self.entries if entry.available)

    def number(self) -> Number:
        """Return the selected entry's numeric value."""
        self._require_readable()
        return self._memoize("number", lambda: self._chosen().numeric)

    def assign(self, value: Number) -> None:
        """Select the entry with this integer value, or raise FeatureAccessError."""
        symbol = next((entry.symbol for entry in self.entries if entry.code == value), None)
        if symbol is None:
            raise self._make_value_error(
                value, format_values([entry.code for entry in self.entries])
            )
        self.value = symbol

    def bounds(self) -> tuple[int, int]:
        """Return the smallest and largest entry values."""
        codes = [entry.code for entry in self.entries] or [0]
        return min(codes), max(codes)

    def _access_now(self) -> Access:
        """Return read-write if any entry is available, or else the kind of unavailability."""
        found = {entry.access for entry in self.entries}
        if Access.READ_ONLY in found:
            return Access.READ_WRITE
        missing = found <= {Access.NOT_IMPLEMENTED}
        return Access.NOT_IMPLEMENTED if missing else Access.NOT_AVAILABLE

    def _read(self) -> str:
        return self._chosen().symbol

    def _write(self, value: str) -> None:
        """Select the available entry named `value`, or raise FeatureAccessError.

        If the entry clears itself, the next read queries the camera again.
        """
        for entry in self.entries:
            if entry.symbol == value and entry.available:
                self._write_number(entry.code)
                if entry.self_clearing:
                    self.refresh()
                return
        raise self._make_value_error(value, format_values(self.symbols))

    def _chosen(self) -> EnumEntry:
        """Read the camera's value and return the matching entry, or raise FeatureAccessError."""
        code = self._to_int(self._read_number())
        for entry in self.entries:
            if entry.code == code:
                return entry
        raise FeatureAccessError(
            f"{self.name} has the value {code}, which matches none of its entries."
        )


class CommandFeature(DelegatingNode):
    """An action that the camera starts when a value is written."""

    kind = "command"

    def execute(self) -> None:
        """Start the command without waiting for it to finish."""
        self._require_writable()
        with self._visit(SETTING):
            self._write_number(self._code())

    @property
    def done(self) -> bool:
        """Whether the command has finished, which queries the camera each time."""
        with self._visit("done"):
            if not all(delegate.readable for delegate in self._delegates()):
                return True
            self.refresh()
            return self._read_number() != self._code()

    @property
    def polling_s(self) -> float:
        """The interval at which to poll `done`."""
        child = self._element.first("PollingTime")
        return DEFAULT_POLLING_S if child is None else max(0.001, parse_integer(child) / 1000)

    def run(self, deadline_s: float) -> None:
        """Execute the command and wait, raising FeatureAccessError after `deadline_s`."""
        ends_at = time.monotonic() + deadline_s
        self.execute()
        while not self.done:
            if time.monotonic() >= ends_at:
                raise FeatureAccessError(f"{self.name} did not finish within {deadline_s:g} s.")
            time.sleep(self.polling_s)

    def _code(self) -> Number:
        """Return the value that is written to start the command, which defaults to 1."""
        found = self._number_under("CommandValue")
        return 1 if found is None else found


class StringFeature(Valued[str]):
    """A text feature."""

    kind = "string"


class String(StringFeature):
    """A string that is a constant or is delegated to another node."""

    def _delegates(self) -> Sequence[Feature]:
        return (self._delegate,) if self._delegate else ()

    def _read(self) -> str:
        """Return the backing node's text, or the locally held text if there is no such node."""
        return self._delegate.value if self._delegate else self._text

    def _write(self, value: str) -> None:
        """Write to the backing node, or else keep the text locally and invalidate dependents."""
        if self._delegate:
            self._delegate.value = value
        else:
            self._text = value
            self._scope.changed(self.name)

    @cached_property
    def _text(self) -> str:
        """The locally held text, initially the `Value` in the feature file."""
        return self._element.child_text("Value")

    @cached_property
    def _delegate(self) -> StringFeature | None:
        """The string node that holds this feature's value, or None if it is a constant."""
        child = self._element.first("pValue")
        if child is None:
            return None
        node = self._scope.node(child.text, self.name)
        if not isinstance(node, StringFeature):
            raise FeatureFileError(
                f"In the camera's feature file, {self.name} needs text from {node.name},"
                " which is not a string."
            )
        return node


class StringReg(RegisterNode, StringFeature):
    """A string in a register, NUL-terminated unless it fills the register."""

    def _read(self) -> str:
        """Decode the register up to its first NUL byte as UTF-8, or else as Latin-1."""
        data = self._load().partition(b"\0")[0]
        try:
            return data.decode("utf-8")
        except UnicodeDecodeError:
            return data.decode("latin-1")

    def _write(self, value: str) -> None:
        """Write NUL-padded UTF-8, raising FeatureAccessError if it is too long or has a NUL."""
        data, length = value.encode("utf-8"), self.length
        if len(data) > length or b"\0" in data:
            raise self._make_value_error(value, f"text of at most {length} bytes")
        self._store(data.ljust(length, b"\0"))


class RegisterFeature(RegisterNode, Valued[bytes]):
    """A register of raw bytes, such as a lookup table."""

    kind = "register"

    def _check(self, value: bytes) -> None:
        if len(value) != self.length:
            raise self._make_value_error(value, f"{self.length} bytes")

    def _read(self) -> bytes:
        return self._load()

    def _write(self, value: bytes) -> None:
        self._store(value)


class CategoryFeature(Feature):
    """A group of features, which may include other groups."""

    kind = "category"

    @property
    def features(self) -> tuple[Feature, ...]:
        """The member features, excluding ports and other nodes that are not features."""
        names = self._names
        return tuple(self._scope.node(name, self.name) for name in names if name in self._scope)

    @property
    def absent(self) -> tuple[str, ...]:
        """The member names that the file does not declare."""
        return tuple(name for name in self._names if not self._scope.declares(name))

    def walk(self) -> Iterator[tuple[int, Feature]]:
        """Yield all descendants in file order, with their depth starting at 0.

        A category that appears again is not expanded again.
        """
        opened = {self.name}
        rest = [(0, feature) for feature in reversed(self.features)]
        while rest:
            depth, feature = rest.pop()
            yield depth, feature
            if isinstance(feature, CategoryFeature) and feature.name not in opened:
                opened.add(feature.name)
                rest += [(depth + 1, below) for below in reversed(feature.features)]

    @property
    def _names(self) -> Iterator[str]:
        return (child.text for child in self._element.all("pFeature"))

    def _own_access(self) -> Access:
        """Return read-only, because a category cannot be written."""
        return Access.READ_ONLY

    def _access_now(self) -> Access:
        there = any(feature.access is not Access.NOT_IMPLEMENTED for feature in self.features)
        return Access.READ_ONLY if there else Access.NOT_IMPLEMENTED
