"""A camera's features by name, their dependencies, and listings for reports.

In a listing, None means unknown. A problem with one feature is reported in its entry, so that the
others are still listed.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from functools import cached_property

from fieldcam.camera.genapi.elements import Element

STRUCTURAL_TAGS = frozenset({"pFeature", "pPort", "pAlias", "pCastAlias", "pError", "pTerminal"})
"""References that carry no value."""
INVALIDATING_TAGS = frozenset({"pInvalidator", "pSelected"})
"""These references also invalidate the nodes below the target, such as its register."""
DELEGATING_TAGS = frozenset({"pValue", "pValueIndexed", "pValueDefault"})


class Dependents:
    """The dependency graph that determines which nodes a write invalidates."""

    def __init__(self, nodes: Mapping[str, Element]) -> None:
        self._nodes = nodes
        self._found: dict[str, frozenset[str]] = {}

    def affected_by(self, name: str) -> frozenset[str]:
        """Return all nodes affected by a change to a node."""
        if name not in self._found:
            self._found[name] = self._reach(name)
        return self._found[name]

    def delegates(self, name: str) -> frozenset[str]:
        """Return a node and all the nodes to which it delegates its value."""
        return frozenset(self._collect_delegates(name, set()))

    def _collect_delegates(self, name: str, visited: set[str]) -> set[str]:
        """Return the delegates that are not yet in `visited`, and add them to it."""
        found, rest = {name}, [name]
        while rest:
            here = rest.pop()
            visited.add(here)
            element = self._nodes.get(here)
            children = element.children if element is not None else ()
            below = (
                {child.text for child in children if child.tag in DELEGATING_TAGS} - visited - found
            )
            found |= below
            rest += below
        return found

    def _reach(self, name: str) -> frozenset[str]:
        reached: set[str] = set()
        visited: set[str] = set()
        rest = [name]
        while rest:
            for effect, with_delegates in self._effects[rest.pop()]:
                above = self._collect_delegates(effect, visited) if with_delegates else {effect}
                rest += above - reached
                reached |= above
        return frozenset(reached)

    @cached_property
    def _effects(self) -> defaultdict[str, set[tuple[str, bool]]]:
        """For each node, its dependents and whether their delegates are affected too."""
        effects: defaultdict[str, set[tuple[str, bool]]] = defaultdict(set)
        for name, element in self._nodes.items():
            for reference in _references(element):
                cause, effect = reference.text, name
                if reference.tag == "pSelected":
                    cause, effect = effect, cause
                effects[cause].add((effect, reference.tag in INVALIDATING_TAGS))
        return effects


def _references(element: Element) -> Iterator[Element]:
    """Yield the references of a node and of its nested elements."""
    for child in element.children:
        if child.tag[:1] == "p" and child.tag not in STRUCTURAL_TAGS:
            yield child
        yield from _references(child)
