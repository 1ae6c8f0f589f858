"""Integer and float nodes that are backed by registers, other nodes or formulas."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cached_property

from fieldcam.camera.genapi.access import Access
from fieldcam.camera.genapi.arithmetic import Number
from fieldcam.camera.genapi.choices import EnumerationFeature
from fieldcam.camera.genapi.elements import Element, parse_number
from fieldcam.camera.genapi.feature import Feature, Numeric
from fieldcam.camera.genapi.formula import Formula, Lookup, parse_formula
from fieldcam.camera.genapi.number_features import NumberType, Ranged
from fieldcam.errors import FeatureAccessError, FeatureFileError

PROPERTIES: Mapping[str, Callable[[Numeric], Number | None]] = {
    "": lambda node: node.number(),
    "Value": lambda node: node.number(),
    "Min": lambda node: node.bounds()[0],
    "Max": lambda node: node.bounds()[1],
    "Inc": lambda node: node.step(),
}
"""The properties that can follow a variable name and a dot."""
ENTRY_PREFIXES = ("Entry.", "Enum.")


class FormulaNode(Ranged[NumberType]):
    """A node with formulas and the names that they can use."""

    def _result(self, tag: str, **given: Number) -> Number:
        """Evaluate the formula under `tag`, with extra variables from `given`."""
        return self._evaluate(
            self._require_child(tag).text,
            lambda name: given[name] if name in given else self._lookup(name),
        )

    def _inputs(self) -> Sequence[Feature]:
        return [self._numeric(node) for node in self._variables.values()]

    @cached_property
    def _variables(self) -> dict[str, str]:
        """The node names by formula variable."""
        return {child.name: child.text for child in self._element.all("pVariable")}

    @cached_property
    def _definitions(self) -> dict[str, Element]:
        """The named expressions and constants. A constant overrides an expression."""
        tags = ("Expression", "Constant")
        return {child.name: child for tag in tags for child in self._element.all(tag)}

    @cached_property
    def _parsed(self) -> dict[str, Formula]:
        """The parsed formulas by their text."""
        return {}

    def _evaluate(self, text: str, lookup: Lookup) -> Number:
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
        """Resolve a variable, whose property can be in its declared name or in the formula."""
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
        return Access.READ_ONLY

    def _read(self) -> NumberType:
        return self._convert(self._result("Formula"))

    def _write(self, value: NumberType) -> None:
        raise AssertionError("a formula's result is never writable")


class Converted(FormulaNode[NumberType]):
    """A node that converts another node's value.

    FormulaFrom converts the delegate's value to the shown one, and FormulaTo converts it back.
    """

    @property
    def _delegate(self) -> Numeric:
        return self._numeric(self._require_child("pValue").text)

    def _delegates(self) -> Sequence[Feature]:
        return (self._delegate,)

    def _read(self) -> NumberType:
        return self._convert(self._shown(self._delegate.number()))

    def _write(self, value: NumberType) -> None:
        self._delegate.assign(self._result("FormulaTo", FROM=value))

    def _bound(self, end: int) -> Number:
        """Convert the delegate's bounds, falling back to the widest range.

        The slope is inferred from the converted ends because files declare it inconsistently. Only
        Varying makes the ends unusable.
        """
        ends = [] if self._element.child_text("Slope") == "Varying" else list(self._ends())
        return sorted(ends)[end] if len(ends) == 2 else super()._bound(end)

    def _ends(self) -> Iterator[Number]:
        for bound in self._delegate.bounds():
            try:
                yield self._shown(bound)
            except FeatureAccessError:  # Usually a division by zero at the very end of the range.
                continue

    def _shown(self, raw: Number) -> Number:
        return self._result("FormulaFrom", TO=raw)


def _entry_number(node: Numeric, asked: str) -> Number | None:
    """Return the number of an enumeration entry, as in `Entry.On`."""
    symbol = next((asked[len(p) :] for p in ENTRY_PREFIXES if asked.startswith(p)), None)
    if symbol is None or not isinstance(node, EnumerationFeature):
        return None
    return next((entry.numeric for entry in node.entries if entry.symbol == symbol), None)
