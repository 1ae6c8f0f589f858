"""Shortening the names of blocks and treatments without making two of them alike."""

from collections import Counter
from collections.abc import Sequence
from os.path import commonprefix

from rich.cells import cell_len, set_cell_size


def shorten(name: str, cells: int) -> str:
    """Cut off the end of a name that is wider than some terminal cells."""
    return name if cell_len(name) <= cells else f"{set_cell_size(name, cells - 1).rstrip()}…"


def shorten_names(names: Sequence[str], cells: int) -> list[str]:
    """Return a label of at most `cells` cells for each name. Different names get different ones.

    A label begins at the word that tells its name from those that would be cut alike. If even that
    is not enough, all labels are numbered.
    """
    labels = {}
    for name in names:
        alike = {other for other in names if shorten(other, cells) == shorten(name, cells)}
        shared = commonprefix(list(alike)) if len(alike) > 1 else ""  # noqa: RUF071 (not paths)
        start = shared.rfind(" ") + 1
        if cell_len(shared[start:]) > cells // 2:
            start = len(shared) - 1
        labels[name] = shorten(f"…{name[start:]}" if start else name, cells)
    if max(Counter(labels.values()).values(), default=0) > 1:
        labels = {name: shorten(f"{k} {name}", cells) for k, name in enumerate(labels, start=1)}
    return [labels[name] for name in names]
