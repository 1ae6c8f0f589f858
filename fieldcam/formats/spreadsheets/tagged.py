"""The changes to a caliper table whose clusters are to be compared with a camera's by tag."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from datetime import date
from itertools import pairwise

from fieldcam.formats.spreadsheets.accounting import Ledgers
from fieldcam.formats.spreadsheets.columns import CLUSTER, TAG
from fieldcam.formats.spreadsheets.detection import find_any_table
from fieldcam.formats.spreadsheets.ledger import IGNORE, name_column
from fieldcam.formats.spreadsheets.readings import check_fruit_numbers
from fieldcam.formats.spreadsheets.sizes import FruitOnDay


def ignore_beside_tags(ledgers: Ledgers) -> dict[str, str]:
    """Return the roles that ignore a table's own cluster numbers if it also has the tags."""
    roles = {}
    for table in (find_any_table(ledger.sheet) for ledger in ledgers.values() if ledger.sheet.rows):
        for name, index in table.columns.items():
            if name in CLUSTER and name not in TAG and table.column(TAG):
                roles[name_column(table, index)[0]] = IGNORE
    return roles


def _expand_bare_clusters(sizes: Sequence[FruitOnDay]) -> list[FruitOnDay]:
    """Apply a cluster's only entry of a day to all of its named fruitlets, if that has no size."""
    entries = Counter((size.cluster, size.day) for size in sizes)
    has_names = any(size.fruit for size in sizes)
    expanded = []
    for size in sizes:
        if has_names and size.diameter_mm is None and entries[size.cluster, size.day] == 1:
            names = {other.fruit for other in sizes if other.cluster == size.cluster} - {""}
            expanded += [replace(size, fruit=name) for name in sorted(names) or ["1"]]
        else:
            expanded.append(size)
    return expanded


def _find_misnamed_clusters(sizes: Sequence[FruitOnDay]) -> set[int]:
    """Return the clusters in which a name is missing, or gives way to another between visits."""
    names: dict[int, dict[date, set[str]]] = {}
    for size in sorted(sizes, key=lambda size: size.day):
        names.setdefault(size.cluster, {}).setdefault(size.day, set()).add(size.fruit)
    if all(size.fruit for size in sizes) and any(check_fruit_numbers(sizes)):
        return set(names)
    misnamed = {size.cluster for size in sizes if not size.fruit}
    for cluster, by_day in names.items():
        if any(before - after and after - before for before, after in pairwise(by_day.values())):
            misnamed.add(cluster)
    return misnamed


def prepare_for_trial(sizes: Sequence[FruitOnDay]) -> tuple[list[FruitOnDay], str]:
    """Return the cells without the names that cannot link visits, and a note on any such."""
    sizes = _expand_bare_clusters(sizes)
    misnamed = _find_misnamed_clusters(sizes)
    cleaned = [replace(size, fruit="") if size.cluster in misnamed else size for size in sizes]
    if cleaned == sizes:
        return cleaned, ""
    tags = ", ".join(map(str, sorted(misnamed)))
    return cleaned, f"Fruit names are missing or change between visits at these tags: {tags}."
