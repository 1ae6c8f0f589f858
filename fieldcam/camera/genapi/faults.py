"""Removing the faulty nodes of a feature file, because the library rejects the whole file for one.

Real cameras have faults in features that fieldcam never uses, such as a time zone. The library's
messages don't locate them, so they are found by loading parts of the file.
"""

import re
from collections.abc import Callable, Sequence

_NAME = re.compile(r'<(?!pVariable|Constant|Expression)\w+ [^>]*?\bName="([^"]*)"')
_REFERENCE = re.compile(r'(?:<p[A-Z]\w*(?: [^>]*)?>|\bpOffset=")([^<"]+)')
_HINT = re.compile(r"<(pSelected|pInvalidator|pAlias|pCastAlias)>([^<]*)</\1>")
"""The references that a node works without."""


def remove_faults(xml: str, find_error: Callable[[str], str]) -> tuple[str, dict[str, str]]:
    """Remove the nodes that can't be loaded, and all that depend on them.

    Args:
        xml: A `FeatureFile.xml`, in which each node begins a line.
        find_error: Returns why the library rejects a document, or "" if it accepts it.

    Returns:
        The remaining document, and the reason for each removed name.
    """
    first, *nodes, last = re.split(r"(?<=>)\n(?=<)", xml)
    names = [_NAME.findall(node) for node in nodes]
    index_of = {name: k for k, node_names in enumerate(names) for name in node_names}
    needs = [
        {index_of[name] for name in _REFERENCE.findall(_HINT.sub("", node)) if name in index_of}
        for node in nodes
    ]
    faults: dict[int, str] = {}

    def add_needed(chosen: Sequence[int]) -> set[int]:
        found = set[int]()
        new = set(chosen)
        while new:
            found |= new
            new = {needed for k in new for needed in needs[k]} - found
        return found

    def build(kept: set[int]) -> str:
        text = "\n".join([first, *(nodes[k] for k in sorted(kept)), last])
        return _HINT.sub(lambda hint: hint[0] if index_of.get(hint[2]) in kept else "", text)

    def search(chosen: Sequence[int]) -> None:
        kept = add_needed(chosen)
        known = next((faults[k] for k in kept if k in faults), "")
        if (error := known or find_error(build(kept))) and len(chosen) == 1:
            faults[chosen[0]] = error
        elif error and chosen:
            search(chosen[: len(chosen) // 2])
            search(chosen[len(chosen) // 2 :])

    search(range(len(nodes)))
    reasons = {name: error for k, error in faults.items() for name in names[k]}
    return build(set(range(len(nodes))) - faults.keys()), reasons
