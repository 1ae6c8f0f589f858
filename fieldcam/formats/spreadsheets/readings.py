"""The other ways in which a caliper table could be read, if its unread content matters.

Nothing here guesses what that content means. Each reading is the furthest that one kind of meaning
could go, so advice that holds under all of them needs no question.
"""

from collections.abc import Callable, Iterator, Sequence, Set
from dataclasses import replace
from itertools import pairwise

from fieldcam.formats.spreadsheets.blanks import StatedBlock
from fieldcam.formats.spreadsheets.ledger import FRUIT_NUMBERS, LeftOut, Omission
from fieldcam.formats.spreadsheets.record import build_record
from fieldcam.formats.spreadsheets.sizes import MIN_MEDIAN_MM, FruitOnDay
from fieldcam.formats.spreadsheets.unnamed import name_by_size_rank
from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumption
from fieldcam.growth.warnings import MAX_SHRUNK_MM
from fieldcam.types import Presence

MIN_GROUP_CLUSTERS = 10
"""Fewer whole clusters than this are too few for a forecast of their own."""
MAX_GROUPS = 8
MIN_SHRUNK, MIN_SHRUNK_FRACTION = 5, 0.03
"""Typos make fewer fruitlets shrink than this."""


def list_readings(
    stated: StatedBlock, cells: Sequence[FruitOnDay], unread: Sequence[LeftOut]
) -> tuple[StatedBlock, ...]:
    """Return the records that a table would give if its unread parts mattered.

    Args:
        stated: The table as it was read.
        cells: The size cells that it was built from.
        unread: The parts that the user has not dismissed.
    """
    if not unread:
        return ()

    def build(changed: Sequence[FruitOnDay]) -> StatedBlock:
        return build_record(stated.record.name, changed, stated.record.is_numbered)

    readings = [build(subset) for subset in _iter_singled_out(cells, unread)]
    if any(omission.is_text for omission in unread):
        readings.append(build(_restate(cells, _is_mark, Presence.FALLEN)))
        unmeasured = build(_restate(cells, _is_mark, Presence.NOT_SEEN))
        blanks_too = NO_ASSUMPTIONS.with_answers(Assumption.BLANK_UNMEASURED)
        readings.append(StatedBlock(unmeasured.read(blanks_too).block))
    if any(omission.part == FRUIT_NUMBERS for omission in unread):
        readings.append(build(match_by_size(cells)))
    as_read = replace(stated, assumptions=NO_ASSUMPTIONS).read().block.fruitlets
    differing = (other for other in readings if other.read().block.fruitlets != as_read)
    return tuple(replace(other, assumptions=stated.assumptions) for other in differing)


def _iter_singled_out(
    cells: Sequence[FruitOnDay], unread: Sequence[LeftOut]
) -> Iterator[list[FruitOnDay]]:
    """Yield the cells of each separate group, and all cells with the other ones reinterpreted."""
    singled = set[str]()
    groups = 0
    for locations in dict.fromkeys(subset for part in unread for subset in part.singled_out):
        inside = [fruit for fruit in cells if fruit.location in locations]
        outside = [fruit for fruit in cells if fruit.location not in locations]
        clusters = {fruit.cluster for fruit in inside}
        is_whole = clusters.isdisjoint(fruit.cluster for fruit in outside)
        is_group = is_whole and len(clusters) >= MIN_GROUP_CLUSTERS and groups < MAX_GROUPS
        if is_group and outside:
            groups += 1
            yield inside
            yield outside
        # A tree hardly loses all of its fruit, but any number of clusters may.
        trees = {fruit.tree for fruit in inside}
        if not (is_group and outside and trees.isdisjoint(fruit.tree for fruit in outside)):
            singled |= locations
    if latest := _choose_latest(cells, singled):
        for presence in (Presence.FALLEN, Presence.NOT_SEEN):
            yield _restate(cells, lambda fruit: fruit.location in latest, presence)


def _choose_latest(cells: Sequence[FruitOnDay], locations: Set[str]) -> set[str]:
    """Return each fruitlet's latest cell among some, of the days on which its tree was measured."""
    measured = {(fruit.tree, fruit.day) for fruit in cells if fruit.diameter_mm}
    latest = {}
    for fruit in sorted(cells, key=lambda fruit: fruit.day):
        if fruit.location in locations and (fruit.tree, fruit.day) in measured:
            latest[fruit.cluster, fruit.fruit] = fruit.location
    return set(latest.values())


def _is_mark(cell: FruitOnDay) -> bool:
    """Return whether a cell has a sign or a code, such as x, NA or 99, instead of a size."""
    return bool(cell.text) and (cell.diameter_mm or 0.0) < MIN_MEDIAN_MM


def _restate(
    cells: Sequence[FruitOnDay], is_meant: Callable[[FruitOnDay], bool], presence: Presence
) -> list[FruitOnDay]:
    """Give some cells another state, unless a word or a role has given them theirs."""
    restated = []
    for fruit in cells:
        is_stated = fruit.presence is not None and not fruit.text.lstrip("-")[:1].isdigit()
        if is_meant(fruit) and not is_stated:
            restated.append(replace(fruit, diameter_mm=None, presence=presence))
        else:
            restated.append(fruit)
    return restated


def match_by_size(cells: Sequence[FruitOnDay]) -> list[FruitOnDay]:
    """Rename the fruitlets by their size rank in the cluster on each day."""
    return name_by_size_rank([replace(fruit, fruit="") for fruit in cells])


def check_fruit_numbers(cells: Sequence[FruitOnDay]) -> Iterator[LeftOut]:
    """Yield a part to review if many fruitlets shrink, and matching them by size cures that."""
    shrunk = _count_shrunk(cells)
    fruitlets = len({(fruit.cluster, fruit.fruit) for fruit in cells})
    if shrunk < max(MIN_SHRUNK, MIN_SHRUNK_FRACTION * fruitlets):
        return
    if 2 * _count_shrunk(match_by_size(cells)) <= shrunk:
        text = "many fruitlets shrank, so they may be numbered afresh on each visit"
        yield LeftOut(FRUIT_NUMBERS, Omission.UNREAD, shrunk, (text,), True, (FRUIT_NUMBERS,))


def _count_shrunk(cells: Sequence[FruitOnDay]) -> int:
    sizes_mm: dict[tuple[int, str], list[float]] = {}
    for fruit in sorted(cells, key=lambda fruit: fruit.day):
        if fruit.diameter_mm is not None:
            sizes_mm.setdefault((fruit.cluster, fruit.fruit), []).append(fruit.diameter_mm)
    steps = (
        before - after for series_mm in sizes_mm.values() for before, after in pairwise(series_mm)
    )
    return sum(step > MAX_SHRUNK_MM for step in steps)
