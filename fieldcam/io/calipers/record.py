"""Building a block record from the cells of a caliper table.

The hard part is a fruitlet whose sizes end before the last visit: it either fell or was not
measured, and the forecast can differ by a factor of two. The rules are:

- A word such as "dropped" or "not measured" means what it says.
- A placeholder (an empty cell, `x`, `-`, `NA`) followed by a later size means "not measured".
- If the table ends its fruitlets in only one way, that way means "fallen".
- If it uses several ways, the most explicit one means "fallen" and the others are ambiguous. They
  are read as fallen if they are the majority, and `--blank` decides them.
- Clusters that are blank in large numbers or in a long run were probably skipped. That is
  ambiguous too.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from datetime import date
from itertools import groupby

from fieldcam._util.text import format_count
from fieldcam.growth.visits import BlockVisit, group_visits
from fieldcam.io.calipers.layouts import Placeholder
from fieldcam.io.calipers.sizes import FruitOnDay
from fieldcam.types import BlankMeaning, BlockRecord, FruitletRecord, Presence, Sighting, SizeSource

MIN_SKIPPED_CLUSTERS = 5
"""Fewer blank clusters than this are taken to have lost all their fruit."""
SKIPPED_FRACTION = 0.4
"""If this fraction of the clusters turns blank on one visit, the visit was probably unfinished."""
SKIPPED_RUN_PROBABILITY = 0.01
"""A run of consecutive blank clusters that is less likely than this was probably skipped."""

Fruit = tuple[int, str]
"""Cluster number and fruitlet name."""
Sizes = Mapping[Fruit, Mapping[date, float]]
"""Diameters in mm."""
States = Mapping[Fruit, Mapping[date, Presence]]


@dataclass(frozen=True, slots=True)
class Interpretations:
    """A table's block record, and the other records that the table could plausibly mean."""

    record: BlockRecord
    notes: tuple[str, ...]
    """The assumptions behind `record`, one sentence each."""
    alternatives: Mapping[BlankMeaning, BlockRecord] = field(default_factory=dict)
    """By the value of `--blank` that selects each; empty if the table is unambiguous."""


@dataclass(frozen=True, slots=True)
class _Cells:
    """The content of a table by fruitlet and day."""

    name: str
    sizes: Sizes
    trees: Mapping[int, str]
    states: States = field(default_factory=dict)
    """The states that the table gives in words."""
    trailing: Mapping[Fruit, Mapping[date, Placeholder]] = field(default_factory=dict)
    """For each fruitlet whose sizes end early: its cells after the visit of its last size."""

    @property
    def endings(self) -> Counter[Placeholder]:
        """How many fruitlets have each kind of placeholder after their last size.

        A fruitlet with several kinds counts under the most explicit one.
        """
        return Counter(max(cells.values()) for cells in self.trailing.values())


def interpret(
    name: str, sizes: Sequence[FruitOnDay], blank: BlankMeaning | None
) -> Interpretations:
    """Build a table's block record, plus those for other readings of its blank cells.

    Args:
        name: The name of the block.
        sizes: All size cells of the table; every fruitlet has a name.
        blank: What blank cells mean, or None to infer it from the table.
    """
    cells = _collect(name, sizes)
    if any(each.presence is Presence.SIZED for each in sizes):
        return Interpretations(_with_certainties(_from_state_columns(cells), sizes), ())
    record, notes = _build(cells, blank)
    plausible = [] if blank is not None else _plausible_meanings(cells.endings)
    others = {meaning: _build(cells, meaning)[0] for meaning in plausible}
    return Interpretations(
        _with_certainties(record, sizes),
        notes,
        {key: _with_certainties(each, sizes) for key, each in others.items() if each != record},
    )


def record_of_sizes(name: str, sizes: Sizes, trees: Mapping[int, str]) -> BlockRecord:
    """Return the record that a table with only these sizes and empty cells would be read as."""
    return _build(_Cells(name, sizes, trees), None)[0]


def _collect(name: str, sizes: Sequence[FruitOnDay]) -> _Cells:
    """Index a table's sizes, states and placeholders by fruitlet and day."""
    diameters: dict[Fruit, dict[date, float]] = {}
    states: dict[Fruit, dict[date, Presence]] = {}
    placeholders: dict[tuple[Fruit, date], Placeholder] = {}
    for each in sizes:
        fruit = each.cluster, each.fruit
        by_day = diameters.setdefault(fruit, {})
        if each.diameter_mm is not None:
            by_day[each.day] = each.diameter_mm
        if each.presence is not None:
            states.setdefault(fruit, {})[each.day] = each.presence
        if each.placeholder is not None:
            placeholders[fruit, each.day] = each.placeholder
    visits = _visits(_measured_clusters(diameters))
    trailing: dict[Fruit, dict[date, Placeholder]] = {}
    for fruit, by_day in diameters.items():
        later = (
            day for visit in visits if by_day and visit.first > max(by_day) for day in visit.days
        )
        for day in later:
            if states.get(fruit, {}).get(day) is not Presence.NOT_SEEN:
                # In a table with a row for each size, a missing row is an empty cell.
                cell = placeholders.get((fruit, day), Placeholder.EMPTY)
                trailing.setdefault(fruit, {})[day] = cell
    trees = {each.cluster: each.tree for each in sizes if each.tree}
    return _Cells(name, diameters, trees, states, trailing)


def _plausible_meanings(endings: Counter[Placeholder]) -> list[BlankMeaning]:
    """Return the values of `--blank` that the author of a table could have meant."""
    # Empty cells can mean "not measured" only if something else is there to mean "fallen".
    has_other_symbol = max(endings, default=Placeholder.EMPTY) > Placeholder.EMPTY or (
        endings[Placeholder.MISSING] > endings[Placeholder.EMPTY]
    )
    return list(BlankMeaning) if len(endings) > 1 and has_other_symbol else [BlankMeaning.FALLEN]


def _meanings(
    endings: Counter[Placeholder], blank: BlankMeaning | None
) -> dict[Placeholder, Presence]:
    """Decide whether each kind of placeholder after a fruitlet's last size means fallen.

    `endings` counts the fruitlets that end with each kind. `blank` is the user's choice, or None to
    infer it.
    """
    explicit = max(endings, default=Placeholder.EMPTY)
    if blank is not None:
        others_fell = blank is BlankMeaning.FALLEN
    elif len(endings) > 1:
        others_fell = endings.total() > 2 * endings[explicit]
    else:
        others_fell = explicit is not Placeholder.FALLEN_TEXT
    others = Presence.FALLEN if others_fell else Presence.NOT_SEEN
    meanings = dict.fromkeys(Placeholder, others) | {Placeholder.FALLEN_TEXT: Presence.FALLEN}
    # `--blank` always decides empty cells, and whatever the table uses in their place.
    flag_decides = blank is not None and (len(endings) == 1 or explicit is Placeholder.EMPTY)
    return meanings if flag_decides else meanings | {explicit: Presence.FALLEN}


def _build(cells: _Cells, blank: BlankMeaning | None) -> tuple[BlockRecord, tuple[str, ...]]:
    """Build the block record for one meaning of blank cells, with notes on assumptions."""
    meanings = _meanings(cells.endings, blank)
    empty_means = meanings[Placeholder.EMPTY]
    states = {
        fruit: {
            day: meanings[cell]
            for day, cell in cells.trailing.get(fruit, {}).items()
            if meanings[cell] is not empty_means
        }
        | dict(cells.states.get(fruit, {}))
        for fruit in cells.sizes
    }
    visited = _measured_clusters(cells.sizes)
    days = tuple(visited)
    for cluster, day in _cluster_days(states, Presence.FALLEN):
        visited[day] = visited.get(day, frozenset()) | {cluster}
    visited = dict(sorted(visited.items()))
    skipped: list[str] = []
    if empty_means is Presence.FALLEN:
        not_measured = set(_cluster_days(states, Presence.NOT_SEEN))
        visited, skipped = _add_emptied_clusters(visited, not_measured, detect_skips=blank is None)
    fruitlets = tuple(
        FruitletRecord(*fruit, _sightings(fruit[0], by_day, states[fruit], visited, empty_means))
        for fruit, by_day in sorted(cells.sizes.items(), key=lambda item: _sort_key(item[0]))
        if by_day
    )
    block = BlockRecord(
        cells.name, SizeSource.CALIPERS, days, visited, fruitlets, dict(cells.trees)
    )
    return block, (*skipped, *_blank_notes(block, cells))


def _measured_clusters(sizes: Sizes) -> dict[date, frozenset[int]]:
    """Return the clusters with at least one size on each day, in date order."""
    clusters: dict[date, set[int]] = {}
    for (cluster, _), by_day in sizes.items():
        for day in by_day:
            clusters.setdefault(day, set()).add(cluster)
    return {day: frozenset(found) for day, found in sorted(clusters.items())}


def _visits(visited: Mapping[date, frozenset[int]]) -> tuple[BlockVisit, ...]:
    """Group measurement days into visits, given the clusters measured on each day."""
    return group_visits(BlockRecord("", SizeSource.CALIPERS, tuple(visited), visited, ()))


def _cluster_days(states: States, presence: Presence) -> Iterator[tuple[int, date]]:
    """Yield the (cluster, day) of every fruitlet state that equals `presence`."""
    for (cluster, _), by_day in states.items():
        yield from ((cluster, day) for day, state in by_day.items() if state is presence)


def _add_emptied_clusters(
    visited: Mapping[date, frozenset[int]], not_measured: Set[tuple[int, date]], detect_skips: bool
) -> tuple[dict[date, frozenset[int]], list[str]]:
    """Count a cluster whose sizes have all ended as visited, so that its fruitlets count as fallen.

    Returns:
        The clusters visited on each day, and a note for each visit with skipped clusters.
    """
    result = dict(visited)
    last_day = {cluster: day for day, clusters in visited.items() for cluster in clusters}
    notes, bearing, emptied = [], set[int](), set[int]()
    for visit in _visits(visited):
        excused = {cluster for cluster, day in not_measured if day in visit.days}
        blank = {cluster for cluster in bearing if last_day[cluster] < visit.first} - excused
        if detect_skips and (skipped := _skipped_clusters(blank, bearing)):
            notes.append(
                f"On {visit}, {len(skipped)} of {len(bearing)} clusters have no sizes and were"
                " treated as not measured. If they lost all their fruit, pass --blank fallen."
            )
            blank -= skipped
        bearing = (bearing | visit.clusters) - blank
        emptied |= blank
        result[visit.days[-1]] |= emptied
    return result, notes


def _skipped_clusters(blank: Set[int], bearing: Set[int]) -> set[int]:
    """Return the clusters without sizes that were probably skipped rather than emptied.

    They are too many, or too close together, to have all lost their fruit. `bearing` holds the
    clusters that still had fruit before the visit.
    """
    if len(blank) >= max(MIN_SKIPPED_CLUSTERS, SKIPPED_FRACTION * len(bearing)):
        return set(blank)
    skipped: set[int] = set()
    for is_blank, clusters in groupby(sorted(bearing), key=lambda cluster: cluster in blank):
        run = list(clusters)
        if is_blank and len(run) >= MIN_SKIPPED_CLUSTERS:
            background_rate = (len(blank) - len(run)) / (len(bearing) - len(run))
            if len(bearing) * background_rate ** len(run) < SKIPPED_RUN_PROBABILITY:
                skipped.update(run)
    return skipped


def _sightings(
    cluster: int,
    sizes_mm: Mapping[date, float],
    states: Mapping[date, Presence],
    visited: Mapping[date, frozenset[int]],
    empty_means: Presence,
) -> dict[date, Sighting]:
    """Return one fruitlet's sightings by day, inferring its state where it has no size.

    `empty_means` is the state that an empty cell after its last size stands for.
    """
    fell = min((day for day, state in states.items() if state is Presence.FALLEN), default=None)
    first, last = min(sizes_mm), max(sizes_mm)
    sightings = {}
    for day, clusters in visited.items():
        if day in sizes_mm:
            sightings[day] = Sighting(Presence.SIZED, sizes_mm[day])
        elif fell is not None and day >= fell:
            sightings[day] = Sighting(Presence.FALLEN)
        elif day in states:
            sightings[day] = Sighting(states[day])
        elif day > first and cluster in clusters:
            sightings[day] = Sighting(empty_means if day > last else Presence.NOT_SEEN)
    return sightings


def _blank_notes(block: BlockRecord, cells: _Cells) -> Iterator[str]:
    """Say how many fruitlets end with each kind of placeholder, and how they were read."""
    counts = Counter[tuple[Placeholder, bool]]()
    for each in block.fruitlets:
        if trailing := cells.trailing.get((each.tag_id, each.fruitlet)):
            fell = any(seen.presence is Presence.FALLEN for seen in each.sightings.values())
            counts[max(trailing.values()), fell] += 1
    for (kind, fell), count in sorted(counts.items(), reverse=True):
        if kind is not Placeholder.FALLEN_TEXT:
            yield (
                f"Read as {'fallen' if fell else 'not measured'}:"
                f" {format_count(count, 'fruitlet')} whose sizes end with {kind.description}."
            )


def _from_state_columns(cells: _Cells) -> BlockRecord:
    """Build the record of a table that gives every fruitlet's state in columns of their own."""
    days = sorted({day for by_day in cells.states.values() for day in by_day})
    visited = {
        day: frozenset(
            cluster
            for (cluster, _), by_day in cells.states.items()
            if by_day.get(day, Presence.NOT_SEEN) is not Presence.NOT_SEEN
        )
        for day in days
    }
    fruitlets = tuple(
        FruitletRecord(
            *fruit,
            {
                day: Sighting(presence, by_day.get(day))
                for day, presence in sorted(cells.states.get(fruit, {}).items())
            },
        )
        for fruit, by_day in sorted(cells.sizes.items(), key=lambda item: _sort_key(item[0]))
    )
    return BlockRecord(
        cells.name, SizeSource.CALIPERS, tuple(days), visited, fruitlets, dict(cells.trees)
    )


def _with_certainties(record: BlockRecord, sizes: Sequence[FruitOnDay]) -> BlockRecord:
    """Add the match certainties and the source that an exported camera table gives."""
    certainty = {(each.cluster, each.fruit, each.day): each.certainty for each in sizes}
    fruitlets = (
        replace(
            each,
            sightings={
                day: replace(seen, confidence=certainty.get((each.tag_id, each.fruitlet, day), 1.0))
                for day, seen in each.sightings.items()
            },
        )
        for each in record.fruitlets
    )
    return replace(record, fruitlets=tuple(fruitlets), source=sizes[0].source)


def _sort_key(key: Fruit) -> tuple[int, bool, int, str]:
    """Sort by cluster, then numbered fruitlets in numeric order, then named ones."""
    cluster, fruit = key
    number = int(fruit) if fruit.isascii() and fruit.isdigit() else 0
    return cluster, not number, number, fruit
