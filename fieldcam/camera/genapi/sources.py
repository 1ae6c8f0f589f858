"""Nodes whose number the file holds, or another node: by itself, or chosen by an index."""

from collections.abc import Sequence
from functools import cached_property

from fieldcam.camera.genapi.arithmetic import Number
from fieldcam.camera.genapi.elements import Element, parse_number
from fieldcam.camera.genapi.feature import Feature, Numeric
from fieldcam.camera.genapi.number_features import NumberType, Ranged


class DelegatingNode(Feature):
    """A node whose value is a constant or is delegated to another node, possibly by index."""

    def _read_number(self) -> Number:
        child = self._value_element()
        constant = self._constants.get(id(child))
        return self._numeric(child.text).number() if constant is None else constant

    def _write_number(self, value: Number) -> None:
        child = self._value_element()
        if id(child) in self._constants:
            self._constants[id(child)] = value
            self._scope.changed(self.name)
        else:
            self._numeric(child.text).assign(value)
        for copy in self._element.all("pValueCopy"):
            self._numeric(copy.text).assign(value)

    def _delegates(self) -> Sequence[Numeric]:
        child = self._value_element()
        return () if id(child) in self._constants else (self._numeric(child.text),)

    def _declared_delegates(self) -> Sequence[Numeric]:
        """Return no delegates if an index selects among them."""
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
        self._write_number(value)

    def _bound(self, end: int) -> Number:
        found = self._number_under(("Min", "Max")[end])
        if found is not None:
            return found
        delegate_bounds = (delegate.bounds()[end] for delegate in self._delegates())
        return next(delegate_bounds, super()._bound(end))

    def _increment(self) -> Number | None:
        found = self._number_under("Inc")
        return next((c.step() for c in self._delegates()), None) if found is None else found
