"""Nodes whose number the file holds, or another node: by itself, or chosen by an index."""

from collections.abc import Sequence
from functools import cached_property

from fieldcam.camera.genapi.arithmetic import Number
from fieldcam.camera.genapi.elements import Element, number
from fieldcam.camera.genapi.feature import Feature, Numeric
from fieldcam.camera.genapi.number_features import Kind, Ranged


class HandedOn(Feature):
    """A node whose value is a constant or is delegated to another node, possibly by index."""

    def _held(self) -> Number:
        child = self._holder()
        constant = self._constants.get(id(child))
        return self._numeric(child.text).number() if constant is None else constant

    def _hand_on(self, value: Number) -> None:
        child = self._holder()
        if id(child) in self._constants:
            self._constants[id(child)] = value
            self._scope.changed(self.name)
        else:
            self._numeric(child.text).assign(value)
        for copy in self._element.all("pValueCopy"):
            self._numeric(copy.text).assign(value)

    def _carriers(self) -> Sequence[Numeric]:
        child = self._holder()
        return () if id(child) in self._constants else (self._numeric(child.text),)

    def _declared_carriers(self) -> Sequence[Numeric]:
        """Return no delegates if an index selects among them."""
        child = None if self._element.first("pIndex") else self._element.first("pValue")
        return () if child is None else (self._numeric(child.text),)

    @cached_property
    def _constants(self) -> dict[int, Number]:
        """The file's constants by element ID. Writing one changes it only in this node map."""
        held = self._element.all("Value", "ValueIndexed", "ValueDefault")
        return {id(child): self._constant(child) for child in held}

    def _constant(self, child: Element) -> Number:
        return number(child)

    def _holder(self) -> Element:
        """Return the child that currently holds the value or names the delegate."""
        index = self._element.first("pIndex")
        if index is None:
            return self._needed("pValue", "Value")
        wanted = self._numeric(index.text).number()
        for child in self._element.all("ValueIndexed", "pValueIndexed"):
            if number(Element("Index", {}, text=child.attributes.get("Index", ""))) == wanted:
                return child
        return self._needed("pValueDefault", "ValueDefault")


class HandedOnNumber(HandedOn, Ranged[Kind]):
    """A delegating numeric feature that inherits any missing limits from its delegate."""

    def _read(self) -> Kind:
        return self._typed(self._held())

    def _write(self, value: Kind) -> None:
        self._hand_on(value)

    def _bound(self, end: int) -> Number:
        found = self._number_under(("Min", "Max")[end])
        if found is not None:
            return found
        of_carriers = (carrier.bounds()[end] for carrier in self._carriers())
        return next(of_carriers, super()._bound(end))

    def _increment(self) -> Number | None:
        found = self._number_under("Inc")
        return next((c.step() for c in self._carriers()), None) if found is None else found
