"""Telling which sizes are the same fruitlet's, in a table that does not name them.

A fruitlet keeps its place in its cluster's list if the table shows that: by a row with several
visits, or by a gap that holds the place of a missing size. Otherwise, sizes are matched by rank.
"""

import math
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import replace
from datetime import date
from itertools import combinations, pairwise, product
from statistics import fmean

from fieldcam._util.text import format_count
from fieldcam.errors import InputError
from fieldcam.formats.spreadsheets.record import build_record
from fieldcam.formats.spreadsheets.sizes import FruitOnDay, shorten_location
from fieldcam.growth.assumptions import Assumptions
from fieldcam.growth.warnings import CLEARLY_SHRUNK_MM
from fieldcam.types import Presence

MAX_UNNAMED = 8
"""A cluster has up to about seven flowers. More sizes than this are accepted only with names."""
MAX_COINCIDENCE = 0.005
"""Sizes were entered twice if chance repeats as many in less than this fraction of tables."""
ALIKE_FACTOR = 2.0
"""Fruitlets of one size may grow equally this many times as often as others."""
MIN_SORTED_FRACTION = 0.9
"""People who list sizes in order make a few slips."""
MIN_SHRUNK = 3
"""Fewer fruitlets than this may shrink because of typos."""
REMEDY = "Delete the rows that are not fruitlets of this cluster, or number the fruitlets."
Listing = list[FruitOnDay]
"""One cluster's cells of one day, in the order of the table."""


def _group_listings(cells: Iterable[FruitOnDay]) -> dict[int, list[Listing]]:
    """Return each cluster's listings of unnamed fruitlets, in order of date."""
    clusters: dict[int, dict[date, Listing]] = {}
    for cell in sorted(cells, key=lambda cell: cell.day):
        if not cell.fruit:
            clusters.setdefault(cell.cluster, {}).setdefault(cell.day, []).append(cell)
    return {cluster: list(by_day.values()) for cluster, by_day in clusters.items()}


def _list_sizes_mm(listing: Listing) -> list[float]:
    return [cell.diameter_mm for cell in listing if cell.diameter_mm]


def check_unnamed(cells: Sequence[FruitOnDay]) -> Iterator[InputError]:
    """Yield errors for missing names, and for rows that would be counted as further fruitlets."""
    named = {cell.cluster for cell in cells if cell.fruit}
    for cell in cells:
        if not cell.fruit and cell.cluster in named:
            message = f"this fruit of cluster {cell.cluster} has no name, but the others do."
            yield InputError(f"{cell.location}: {message}")
    clusters = _group_listings(k for k in cells if k.diameter_mm and k.cluster not in named)
    listings = [listing for of_cluster in clusters.values() for listing in of_cluster]
    tie_chance = _estimate_tie_chance(listings)
    for of_cluster in clusters.values():
        if len(longest := max(of_cluster, key=len)) > MAX_UNNAMED:
            last = longest[-1]
            message = f"cluster {last.cluster} has {len(longest)} sizes on {last.day}."
            yield InputError(f"{last.location}: {message}", REMEDY)
            continue
        repeats = [_find_repeat(listing, tie_chance) for listing in of_cluster]
        if len(clusters) * math.prod(chance for chance, _, _ in repeats) < MAX_COINCIDENCE:
            _, first, again = min(repeats, key=lambda repeat: repeat[0])
            yield InputError(
                f"{again.location}: the sizes of cluster {again.cluster} on {again.day} are"
                f" repeated, from {shorten_location(first.location, again.location)} on.",
                REMEDY,
            )
    yield from _check_copied_rows(_group_listings(k for k in cells if k.cluster not in named))
    averaged = [listing[-1] for listing in listings if _ends_with_average(listing)]
    if 2 * len(averaged) > len(listings):
        yield InputError(f"{averaged[0].location}: most clusters end with their average.", REMEDY)


def _check_copied_rows(clusters: Mapping[int, Sequence[Listing]]) -> Iterator[InputError]:
    """Yield an error if too many fruitlets repeat the one above, on the first two visits.

    Equal fruitlets would grow equally about as often as other neighbors in the list do.
    """
    copies = []
    equal_starts = 0
    others_grew_equally = []
    for listings in clusters.values():
        if len(listings) < 2 or len(listings[0]) != len(listings[1]):
            continue
        rows = [
            (before, before.diameter_mm, round(after.diameter_mm - before.diameter_mm, 6))
            for before, after in zip(*listings[:2], strict=True)
            if before.diameter_mm and after.diameter_mm
        ]
        for (_, above_mm, above_grown_mm), (cell, size_mm, grown_mm) in pairwise(rows):
            if size_mm != above_mm:
                others_grew_equally.append(grown_mm == above_grown_mm)
                continue
            equal_starts += 1
            if grown_mm == above_grown_mm:
                copies.append(cell)
    expected = ALIKE_FACTOR * equal_starts * fmean([*others_grew_equally, True])
    if (count := len(copies)) <= expected:
        return
    # This is Chernoff's bound on the tail of a Poisson distribution.
    if count - expected - count * math.log(count / expected) < math.log(MAX_COINCIDENCE):
        message = f"this fruitlet repeats the sizes of the one above, as {count - 1} others do."
        yield InputError(f"{copies[0].location}: {message}", REMEDY)


def _ends_with_average(listing: Listing) -> bool:
    *others_mm, last_mm = _list_sizes_mm(listing)
    # An average may be rounded to 0.1 mm.
    return len(set(others_mm)) > 1 and abs(last_mm - fmean(others_mm)) < 0.06


def _estimate_tie_chance(listings: Sequence[Listing]) -> float:
    """Return the chance that two fruitlets of a cluster have one size, at the table's precision."""
    ties = [a == b for k in listings for a, b in combinations(_list_sizes_mm(k[:MAX_UNNAMED]), 2)]
    return (sum(ties) + 1) / (len(ties) + 2)


def _find_repeat(listing: Listing, tie_chance: float) -> tuple[float, FruitOnDay, FruitOnDay]:
    """Return the chance of a listing's least likely repetition, where it begins, and its copy."""
    sizes_mm = _list_sizes_mm(listing)
    count = len(sizes_mm)
    repeats = [(1.0, 0, 0)]
    for first, again in combinations(range(count), 2):
        for length in range(2, min(again - first, count - again) + 1):
            if sizes_mm[first : first + length] == sizes_mm[again : again + length]:
                placements = math.comb(count - 2 * length + 2, 2)
                repeats.append((placements * tie_chance**length, first, again))
    # Sorting a table separates the rows that were pasted together.
    if count > 2 and all(times % 2 == 0 for times in Counter(sizes_mm).values()):
        pairings = math.prod(range(1, count, 2))
        repeats.append((pairings * tie_chance ** (count // 2), 0, sizes_mm.index(sizes_mm[0], 1)))
    chance, first, again = min(repeats)
    return chance, listing[first], listing[again]


def name_by_place(
    cells: Sequence[FruitOnDay], has_fruit_rows: bool
) -> tuple[list[FruitOnDay], str]:
    """Name unnamed fruitlets by their place in the cluster, wherever the table keeps that place.

    With `has_fruit_rows`, each row has the sizes of several visits.

    Returns:
        The cells, and a note if any was named.
    """
    clusters = {
        cluster: listings
        for cluster, listings in _group_listings(cells).items()
        if len(set(map(len, listings))) == 1
    }
    listings = [listing for of_cluster in clusters.values() for listing in of_cluster]
    holds_places = any(
        before.diameter_mm is None and after.diameter_mm
        for listing in listings
        for before, after in pairwise(listing)
    )
    if (
        not (has_fruit_rows or holds_places)
        or _is_sorted(listings)
        or _is_shuffled(clusters.values())
    ):
        return list(cells), ""
    places: dict[FruitOnDay, int] = {}
    for of_cluster in clusters.values():
        # If gaps are only ever at the end, a shorter list does not say which fruitlet is missing.
        if holds_places or all(len(_list_sizes_mm(k)) in (0, len(k)) for k in of_cluster):
            places |= {cell: place for k in of_cluster for place, cell in enumerate(k, start=1)}
    named = [replace(cell, fruit=str(places[cell])) if cell in places else cell for cell in cells]
    note = (
        f"In {format_count(len({cell.cluster for cell in places}), 'cluster')} without names, each"
        " fruitlet is taken to keep its place in the list."
    )
    return named, note if places else ""


def _is_sorted(listings: Sequence[Listing]) -> bool:
    """Return whether the sizes of every visit are listed in ascending or in descending order."""
    by_day: dict[date, list[list[float]]] = {}
    for listing in listings:
        if len(sizes_mm := _list_sizes_mm(listing)) > 1:
            by_day.setdefault(listing[0].day, []).append(sizes_mm)
    return any(
        all(
            fmean(k == sorted(k, reverse=reverse) for k in of_day) >= MIN_SORTED_FRACTION
            for of_day in by_day.values()
        )
        for reverse in (True, False)
    )


def _is_shuffled(clusters: Iterable[Sequence[Listing]]) -> bool:
    """Return whether a size is often smaller than the last one in its place, as in any other."""
    in_place: list[bool] = []
    elsewhere: list[bool] = []
    for listings in clusters:
        for earlier, later in pairwise(filter(_list_sizes_mm, listings)):
            # The king may come first even if the others are in no order.
            pairs = product(enumerate(earlier[1:MAX_UNNAMED]), enumerate(later[1:MAX_UNNAMED]))
            for (place, before), (other, after) in pairs:
                if before.diameter_mm and after.diameter_mm:
                    has_shrunk = before.diameter_mm - after.diameter_mm > CLEARLY_SHRUNK_MM
                    (in_place if place == other else elsewhere).append(has_shrunk)
    return sum(in_place) >= MIN_SHRUNK and 2 * fmean(in_place) > fmean(elsewhere or [0.0])


def name_by_size_rank(cells: Sequence[FruitOnDay]) -> list[FruitOnDay]:
    """Name unnamed fruitlets by their size rank in the cluster on that day, "1" for the largest."""
    named = [cell for cell in cells if cell.fruit]
    for listings in _group_listings(cells).values():
        for listing in listings:
            listing.sort(key=lambda cell: -(cell.diameter_mm or 0.0))
            named += [replace(cell, fruit=str(rank)) for rank, cell in enumerate(listing, start=1)]
    return named


def set_aside_unranked(
    cells: Sequence[FruitOnDay], ranked: Set[int], assumptions: Assumptions
) -> tuple[list[FruitOnDay], str]:
    """Set aside the sizes beside one that was not measured, in the clusters that are `ranked`.

    An unknown size has no rank, and would give the smaller fruitlets the wrong partners.

    Returns:
        The cells, and a note if any sizes were set aside.
    """
    if not ranked:
        return list(cells), ""
    record = build_record("", cells, False).read(assumptions).block
    gaps = {(cell.cluster, cell.day) for cell in cells if cell.presence is Presence.NOT_SEEN}
    gaps |= {
        (fruitlet.tag_id, day)
        for fruitlet in record.fruitlets
        for day, seen in fruitlet.seen_on
        if seen.presence is Presence.NOT_SEEN
    }
    unranked = {
        cell
        for cell in cells
        if cell.diameter_mm and cell.cluster in ranked and (cell.cluster, cell.day) in gaps
    }
    if not unranked:
        return list(cells), ""
    note = (
        "Sizes cannot be matched by their order beside a fruitlet that was not measured."
        f" {format_count(len(unranked), 'size')} in"
        f" {format_count(len({cell.cluster for cell in unranked}), 'cluster')} could not be used."
        " Number the fruitlets to use them."
    )
    kept = [
        replace(cell, text="", diameter_mm=None, presence=Presence.NOT_SEEN)
        if cell in unranked
        else cell
        for cell in cells
    ]
    return kept, note
