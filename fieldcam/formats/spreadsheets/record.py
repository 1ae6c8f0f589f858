"""Building a block record from the cells of a caliper table.

The record holds only what the table states:

- A word such as "dropped" or "not measured" means what it says.
- A placeholder (an empty cell, `x`, `-`, `NA`) followed by a later size means "not measured".
- After a fruitlet's last size, `x`, `0` and `off` mean "fallen". So does a dash in a table that
  also has empty cells there, and `NA` means "not measured" if those empty cells outnumber it.
- Any other placeholder after the last size is a blank, which gives no sighting.
  `blanks.py` decides what blanks mean.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import date

from fieldcam.formats.spreadsheets.blanks import StatedBlock
from fieldcam.formats.spreadsheets.cells import Placeholder
from fieldcam.formats.spreadsheets.sizes import FruitOnDay
from fieldcam.growth.visits import BlockVisit, group_visits
from fieldcam.types import BlockRecord, FruitletRecord, Presence, Sighting, SizeSource

Fruit = tuple[int, str]
"""Cluster number and fruitlet name."""
Sightings = Mapping[Fruit, Mapping[date, Sighting]]


def build_record(name: str, cells: Sequence[FruitOnDay], is_numbered: bool) -> StatedBlock:
    """Build what a table states from all its size cells, in which every fruitlet has a name."""
    by_fruit: dict[Fruit, dict[date, FruitOnDay]] = {}
    for fruit in cells:
        by_fruit.setdefault((fruit.cluster, fruit.fruit), {})[fruit.day] = fruit
    has_states = any(fruit.presence is Presence.SIZED for fruit in cells)
    sightings = _read_states(by_fruit) if has_states else _read_sizes(by_fruit)
    trees = {fruit.cluster: fruit.tree for fruit in cells if fruit.tree}
    sources = Counter(fruit.source for fruit in cells if fruit.diameter_mm is not None)
    if len(sources) > 1:
        sightings = _name_instruments(sightings, by_fruit)
    source = max(sources, key=sources.__getitem__, default=SizeSource.CALIPERS)
    record = replace(assemble_record(name, sightings), source=source, tree_of=trees)
    listed = frozenset(() if has_states else (cluster for cluster, _ in by_fruit))
    return StatedBlock(replace(record, is_numbered=is_numbered), listed)


def _name_instruments(
    sightings: Sightings, by_fruit: Mapping[Fruit, Mapping[date, FruitOnDay]]
) -> Sightings:
    """Give each sighting the instrument of its cell."""
    return {
        fruit: {
            day: replace(seen, source=cell.source) if (cell := by_fruit[fruit].get(day)) else seen
            for day, seen in by_day.items()
        }
        for fruit, by_day in sightings.items()
    }


def _read_states(by_fruit: Mapping[Fruit, Mapping[date, FruitOnDay]]) -> Sightings:
    """Read a table that fieldcam exported with every fruitlet's state in columns of their own."""
    return {
        fruit: {
            day: Sighting(cell.presence, cell.diameter_mm, cell.certainty, origin=cell.location)
            for day, cell in cells.items()
            if cell.presence is not None
        }
        for fruit, cells in by_fruit.items()
    }


def _read_sizes(by_fruit: Mapping[Fruit, Mapping[date, FruitOnDay]]) -> Sightings:
    """Read a table that has only size cells, by the rules in the module's docstring."""
    sightings = {
        fruit: {
            day: Sighting(Presence.SIZED, cell.diameter_mm, cell.certainty, origin=cell.location)
            for day, cell in cells.items()
            if cell.diameter_mm is not None
        }
        for fruit, cells in by_fruit.items()
    }
    visits = group_visits(assemble_record("", sightings))
    endings = {
        fruit: _find_ending(cells, max(sightings[fruit], default=date.min), visits)
        for fruit, cells in by_fruit.items()
    }
    kinds = Counter(
        max(cell.placeholder or Placeholder.MISSING for cell in cells)
        for fruit, cells in endings.items()
        if sightings[fruit] and cells and all(cell.presence is None for cell in cells)
    )
    meanings: dict[Placeholder | None, Presence] = {Placeholder.MARK: Presence.FALLEN}
    if kinds[Placeholder.EMPTY]:
        meanings[Placeholder.DASH] = Presence.FALLEN
    if kinds[Placeholder.EMPTY] >= kinds[Placeholder.MISSING] > 0:
        meanings[Placeholder.MISSING] = Presence.NOT_SEEN
    bearing = {cluster for (cluster, _), sized in sightings.items() if sized}
    for fruit, fruit_sightings in sightings.items():
        first, last = min(fruit_sightings, default=date.max), max(fruit_sightings, default=date.min)
        for visit in (visit for visit in visits if fruit[0] in visit.clusters):
            days = visit.days_of[fruit[0]]
            if first < days[0] <= last and fruit_sightings.keys().isdisjoint(days):
                fruit_sightings[days[-1]] = Sighting(Presence.NOT_SEEN)
        # A row without any size says something only about a cluster that never had fruit.
        if fruit_sightings or fruit[0] not in bearing:
            for cell in endings[fruit]:
                if presence := cell.presence or meanings.get(cell.placeholder):
                    fruit_sightings[cell.day] = Sighting(presence)
    return sightings


def _find_ending(
    cells: Mapping[date, FruitOnDay], last_sized: date, visits: Sequence[BlockVisit]
) -> list[FruitOnDay]:
    """Return a fruitlet's cells on the visits after the one with its last size."""
    cluster = next(iter(cells.values())).cluster
    days = set[date]()
    for visit in (visit for visit in visits if visit.get_day(cluster) > last_sized):
        # A mark in the column of the other trees' day says nothing more.
        own = [day for day in visit.days_of.get(cluster, ()) if day in cells and cells[day].text]
        days.update(own or (day for day in visit.days if day > last_sized))
    return [cells[day] for day in sorted(days & cells.keys())]


def assemble_record(name: str, sightings: Sightings) -> BlockRecord:
    """Build a block in which a cluster was visited whenever any of its fruitlets was judged."""
    visited: dict[date, set[int]] = {}
    fruitlets = []
    for fruit, by_day in sorted(sightings.items(), key=lambda item: _sort_key(item[0])):
        for day, seen in by_day.items():
            clusters = visited.setdefault(day, set())
            if seen.presence is not Presence.NOT_SEEN:
                clusters.add(fruit[0])
        if any(seen.presence in (Presence.SIZED, Presence.SEEN) for seen in by_day.values()):
            fruitlets.append(FruitletRecord(*fruit, dict(sorted(by_day.items()))))
    days = tuple(sorted(visited))
    by_date = {day: frozenset(visited[day]) for day in days}
    return BlockRecord(name, SizeSource.CALIPERS, days, by_date, tuple(fruitlets))


def _sort_key(key: Fruit) -> tuple[int, bool, int, str]:
    """Sort by cluster, then numbered fruitlets in numeric order, then named ones."""
    cluster, fruit = key
    number = int(fruit) if fruit.isascii() and fruit.isdigit() else 0
    return cluster, not number, number, fruit
