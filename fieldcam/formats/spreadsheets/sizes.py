"""Validation and normalization of a caliper table's sizes, independent of its layout."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date
from statistics import median

from fieldcam._util.text import format_count
from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.cells import Placeholder
from fieldcam.formats.spreadsheets.dates import Calendar
from fieldcam.formats.spreadsheets.layouts import CaliperCell
from fieldcam.formats.spreadsheets.sheets import Problems
from fieldcam.formats.spreadsheets.trees import RowSettings, name_trees
from fieldcam.types import Presence, SizeSource, Tree

STRAY_FRACTION = 0.01
"""A date with at most this fraction of the fullest date's sizes is probably mistyped."""
SIZES_MM = (1.0, 90.0)
"""No apple is outside this range before harvest, but typos and codes such as 99 are."""
MIN_MEDIAN_MM = 3.5
"""If a day's median is below this, its sizes are probably in centimeters."""


@dataclass(frozen=True, slots=True)
class FruitOnDay:
    """One size cell: a fruit on one day."""

    location: str
    """The cell's location, for error messages."""
    tree: str
    """Empty if the table has no trees."""
    cluster: int
    fruit: str
    """Empty if the fruit have no names."""
    day: date
    text: str
    diameter_mm: float | None
    presence: Presence | None
    """The state given by a keyword or a state column."""
    source: SizeSource
    placeholder: Placeholder | None
    certainty: float
    """The match confidence, for camera sizes."""


def resolve_cells(
    cells: Sequence[CaliperCell], calendar: Calendar, settings: RowSettings
) -> tuple[list[FruitOnDay], dict[str, Tree], list[str]]:
    """Resolve the dates and trees of the cells. Also return the trees, and notes on their names."""
    cells = [cell for cell in cells if cell.day.text in calendar.days]
    trees, described, notes = name_trees([cell.tree for cell in cells], settings)
    if any(cell.code for cell in cells):
        cells = _apply_codes(cells, trees, calendar)
    sizes = [
        FruitOnDay(
            cell.location,
            tree,
            cell.cluster,
            cell.fruit,
            calendar.days[cell.day.text],
            cell.text,
            cell.size.diameter_mm,
            cell.size.presence,
            cell.source,
            cell.size.placeholder,
            cell.certainty,
        )
        for cell, tree in zip(cells, trees, strict=True)
    ]
    return sizes, described, notes


def _apply_codes(
    cells: Sequence[CaliperCell], trees: Sequence[str], calendar: Calendar
) -> list[CaliperCell]:
    """Replace each coded row's cell for the last date on which its tree was measured."""
    rows = [(k, tree, calendar.days[k.day.text]) for k, tree in zip(cells, trees, strict=True)]
    measured = {(tree, day) for cell, tree, day in rows if cell.size.diameter_mm}
    coded = sorted((day, cell.tree.location) for cell, tree, day in rows if (tree, day) in measured)
    last_day = {row: day for day, row in coded}
    return [
        replace(cell, size=cell.code, text="(code)")
        if cell.code and last_day.get(cell.tree.location) == day
        else cell
        for cell, _, day in rows
    ]


def check_sizes(
    name: str, sizes: Sequence[FruitOnDay], unused: Sequence[str], problems: Problems
) -> list[FruitOnDay]:
    """Record a problem for each size that is in another unit, repeated, or follows "fallen".

    `unused` names the columns that were not read, which may tell repeated fruit apart.

    Returns:
        The cells, with each impossible size replaced by "not measured".
    """
    by_day: dict[date, list[FruitOnDay]] = {}
    for fruit in sizes:
        if fruit.diameter_mm is not None:
            by_day.setdefault(fruit.day, []).append(fruit)
    for day, sized in sorted(by_day.items()):
        median_mm = median(fruit.diameter_mm or 0.0 for fruit in sized)
        if not MIN_MEDIAN_MM <= median_mm <= SIZES_MM[1]:
            message = f"the median size on {day} is {median_mm:.3g}. Are the sizes in cm or inches?"
            problems.add(
                InputError(
                    f"{name}: {message}",
                    "Convert them to mm, or end their headings with (cm) or (in), in the file or"
                    f' as in --role "column D={day} (in)".',
                )
            )
    problems.add(*_stray_dates(by_day))
    problems.add(*_sizes_after_falling(sizes), *_repeated_sizes(sizes, unused))
    return [
        replace(fruit, diameter_mm=None, presence=Presence.NOT_SEEN)
        if is_impossible(fruit.diameter_mm)
        else fruit
        for fruit in sizes
    ]


def _stray_dates(by_day: Mapping[date, Sequence[FruitOnDay]]) -> Iterator[InputError]:
    """Yield an error for each size on a date that very few other sizes have.

    Such a date is probably mistyped and would otherwise count as a visit. Dates next to another
    measured day are accepted.
    """
    most = max(map(len, by_day.values()), default=0)
    for day, sized in by_day.items():
        has_neighbor = any(abs((day - other).days) == 1 for other in by_day)
        if len(sized) <= STRAY_FRACTION * most and not has_neighbor:
            for fruit in sized:
                message = (
                    f"{day} has only {format_count(len(sized), 'size')}; other dates have {most}."
                )
                yield InputError(
                    f"{fruit.location}: {message}", "Correct the date, or delete the size."
                )


def is_impossible(diameter_mm: float | None) -> bool:
    """Return whether a cell has a number that no fruitlet's diameter can be."""
    return diameter_mm is not None and not SIZES_MM[0] <= diameter_mm <= SIZES_MM[1]


def _sizes_after_falling(sizes: Sequence[FruitOnDay]) -> Iterator[InputError]:
    """Yield an error for each size recorded after its fruit was written down as fallen."""
    fell: dict[tuple[str, int, str], FruitOnDay] = {}
    for fruit in sorted(sizes, key=lambda fruit: fruit.day):
        key = fruit.tree, fruit.cluster, fruit.fruit
        if fruit.fruit and fruit.placeholder is Placeholder.FALLEN_TEXT:
            fell.setdefault(key, fruit)
        elif fruit.diameter_mm is not None and (before := fell.get(key)):
            yield InputError(
                f"{fruit.location}: fruit {fruit.fruit} of cluster {fruit.cluster} has a size on"
                f" {fruit.day}, but is {before.text!r} on {before.day}"
                f" ({shorten_location(before.location, fruit.location)})."
            )


def _repeated_sizes(sizes: Sequence[FruitOnDay], unused: Sequence[str]) -> Iterator[InputError]:
    """Yield one error for each fruitlet that has two cells for one visit."""
    locations: dict[tuple[str, int, str, date], str] = {}
    reported = set()
    for fruitlet in sizes:
        fruit = fruitlet.tree, fruitlet.cluster, fruitlet.fruit
        key = *fruit, fruitlet.day
        if fruitlet.fruit and key in locations and fruit not in reported:
            reported.add(fruit)
            yield InputError(
                f"{fruitlet.location}: fruit {fruitlet.fruit} of cluster {fruitlet.cluster}"
                f" on {fruitlet.day}"
                f" is already in {shorten_location(locations[key], fruitlet.location)}.",
                _suggest_roles(unused, bool(fruitlet.tree)),
            )
        locations[key] = fruitlet.location


def _suggest_roles(unused: Sequence[str], has_tree: bool) -> str:
    if not unused:
        return "" if has_tree else 'If a column names the tree, pass --role "column A=tree".'
    return (
        f"These were not read: {', '.join(unused)}. If one names the tree, the variety or the"
        f' treatment, say so, as in --role "{unused[0]}=tree".'
    )


def make_clusters_unique(
    sizes: Sequence[FruitOnDay], problems: Problems
) -> tuple[list[FruitOnDay], dict[int, int]]:
    """Give clusters unique numbers if each tree numbers its own, and return their own by those.

    If only a few cluster numbers occur on two trees, each is recorded as a problem instead.
    """
    trees: dict[int, dict[str, str]] = {}
    for fruit in sizes:
        trees.setdefault(fruit.cluster, {}).setdefault(fruit.tree, fruit.location)
    twice = {cluster: locations for cluster, locations in trees.items() if len(locations) > 1}
    if not twice:
        return list(sizes), {}
    if 2 * len(twice) > len(trees) > 1 or _begins_most_trees(min(trees), sizes):
        return _renumber_clusters(sizes)
    for cluster, locations in twice.items():
        (one, there), (other, here), *_ = locations.items()
        problems.add(
            InputError(
                f"{here}: cluster {cluster} is on tree {other or '(unnamed)'}, but on tree"
                f" {one or '(unnamed)'} in {shorten_location(there, here)}. Were tags swapped?"
            )
        )
    return list(sizes), {}


def _begins_most_trees(lowest: int, sizes: Sequence[FruitOnDay]) -> bool:
    """Return whether most trees have one fruit of the lowest cluster number on their first day.

    The numbers then restart, even if few recur because the trees have unequal numbers of clusters.
    """
    first_days = {k.tree: k.day for k in sorted(sizes, key=lambda k: k.day, reverse=True)}
    held = {(k.fruit, k.tree) for k in sizes if (k.cluster, k.day) == (lowest, first_days[k.tree])}
    trees = Counter(fruit for fruit, _ in held)
    return 2 * max(trees.values(), default=0) > len(first_days)


def _renumber_clusters(sizes: Sequence[FruitOnDay]) -> tuple[list[FruitOnDay], dict[int, int]]:
    order = list(dict.fromkeys(fruit.tree for fruit in sizes))
    width = 10 ** len(str(max(fruit.cluster for fruit in sizes)))
    numbers = {tree: location * width for location, tree in enumerate(order, start=1)}
    renumbered = [replace(fruit, cluster=numbers[fruit.tree] + fruit.cluster) for fruit in sizes]
    return renumbered, {fruit.cluster: fruit.cluster % width for fruit in renumbered}


def shorten_location(location: str, here: str) -> str:
    """Omit the file name from a location if the message already contains it."""
    file, _, rest = location.partition(", ")
    return rest if here.startswith(f"{file}, ") and rest else location
