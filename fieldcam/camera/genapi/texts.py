"""String, Register and Category nodes."""

from collections.abc import Iterator, Sequence
from functools import cached_property

from fieldcam.camera.genapi.access import Access
from fieldcam.camera.genapi.feature import Feature, Valued
from fieldcam.camera.genapi.stretch import RegisterNode
from fieldcam.errors import FeatureFileError


class StringFeature(Valued[str]):
    """A text feature."""

    kind = "string"


class String(StringFeature):
    """A string that is a constant or is delegated to another node."""

    def _delegates(self) -> Sequence[Feature]:
        return (self._delegate,) if self._delegate else ()

    def _read(self) -> str:
        return self._delegate.value if self._delegate else self._text

    def _write(self, value: str) -> None:
        if self._delegate:
            self._delegate.value = value
        else:
            self._text = value
            self._scope.changed(self.name)

    @cached_property
    def _text(self) -> str:
        return self._element.child_text("Value")

    @cached_property
    def _delegate(self) -> StringFeature | None:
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
        data = self._load().partition(b"\0")[0]
        try:
            return data.decode("utf-8")
        except UnicodeDecodeError:
            return data.decode("latin-1")

    def _write(self, value: str) -> None:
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
        return Access.READ_ONLY

    def _access_now(self) -> Access:
        there = any(feature.access is not Access.NOT_IMPLEMENTED for feature in self.features)
        return Access.READ_ONLY if there else Access.NOT_IMPLEMENTED
