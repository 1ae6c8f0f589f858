"""The misses and strays of rendered clusters' lists, by their ground truth.

The simulated blocks that test the crop load (`tests/support/factories/list_errors.py`) use these
rates.
"""

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from export.data.render_sweeps import DAYS
from export.evaluate.common import to_visit_date
from export.evaluate.pass_scores import PassedCluster
from fieldcam.types import Presence
from fieldcam.types.fruitlet_lists import ListedFruitlet

SIZE_LIMITS_MM = (7.0, 9.0)
SIZE_CLASSES = ("under 7 mm", "7 to 9 mm", "over 9 mm")
RATES = {
    **{f"unlisted, {size}": "fruitlets on the tree, per scan" for size in SIZE_CLASSES},
    **{f"unsized, {size}": "listed fruitlets, per scan" for size in SIZE_CLASSES},
    "unlisted_again": "fruitlets that the second scan missed",
    "miss_called_fallen": "listed fruitlets that the second scan missed",
    "fall_called_not_seen": "listed fruitlets that fell",
    "renumbered": "fruitlets that both scans list",
    "uncertain": "fruitlets with one number and two sizes",
    "strays": "fruitlets on the tree, per scan",
    "stray_unsized": "strays",
    "stray_again": "strays of the first scan",
    "stray_called_not_seen": "strays that only the first scan lists",
}
"""What each rate is a fraction of."""
Event = tuple[str, bool]
"""A rate's name, and whether one of its trials had the error."""


def format_list_errors(clusters: Sequence[PassedCluster]) -> Iterator[str]:
    """Yield the lines of a Markdown table of `RATES`."""
    events = Counter(event for cluster in clusters for event in list_events(cluster))
    events["strays", False] = events["fruitlets", True] - events["strays", True]
    yield "| error of the lists | rate | count | of |\n| --- | ---: | ---: | --- |"
    for name, whole in RATES.items():
        errors = events[name, True]
        trials = events[name, True] + events[name, False]
        rate = f"{errors / trials:.3f}" if trials else "unknown"
        yield f"| {name} | {rate} | {errors} | {trials} {whole} |"


def list_events(cluster: PassedCluster) -> Iterator[Event]:
    """Yield each chance that a cluster's two scans had to err, with its outcome."""
    first = _choose_rows(cluster, DAYS[0], {})
    second = _choose_rows(cluster, DAYS[1], first)
    later = cluster.rated_lists[to_visit_date(DAYS[1])]
    for day, rows in zip(DAYS, (first, second), strict=True):
        yield from _list_scan_events(cluster, day, rows)

    hanging = cluster.get_sizes_mm(DAYS[1])
    for fruitlet in cluster.get_sizes_mm(DAYS[0]):
        before, after = first.get(fruitlet), second.get(fruitlet)
        if fruitlet in hanging and after is None:
            yield "unlisted_again", before is None
        if before is None:
            continue
        if after is not None:
            yield "renumbered", after.number != before.number
            if after.number == before.number and before.diameter_mm and after.diameter_mm:
                yield "uncertain", after.rate_mm_per_day is None
        elif (gone := later.find(before.number)) is not None and fruitlet in hanging:
            yield "miss_called_fallen", gone.presence is Presence.FALLEN
        elif gone is not None:
            yield "fall_called_not_seen", gone.presence is not Presence.FALLEN

    for stray in _find_strays(cluster, DAYS[0], first):
        if (row := later.find(stray.number)) is not None:
            yield "stray_again", row.sighting.is_present and row not in second.values()
            if not row.sighting.is_present:
                yield "stray_called_not_seen", row.presence is Presence.NOT_SEEN


def _list_scan_events(
    cluster: PassedCluster, day: int, rows: Mapping[int, ListedFruitlet]
) -> Iterator[Event]:
    sizes_mm = cluster.get_sizes_mm(day)
    strays = _find_strays(cluster, day, rows)
    for fruitlet, size_mm in sizes_mm.items():
        size = SIZE_CLASSES[bisect_right(SIZE_LIMITS_MM, size_mm)]
        yield f"unlisted, {size}", fruitlet not in rows
        if fruitlet in rows:
            yield f"unsized, {size}", rows[fruitlet].diameter_mm is None
    yield from [("fruitlets", True)] * len(sizes_mm)
    for stray in strays:
        yield "strays", True
        yield "stray_unsized", stray.diameter_mm is None


def _choose_rows(
    cluster: PassedCluster, day: int, earlier: Mapping[int, ListedFruitlet]
) -> dict[int, ListedFruitlet]:
    """Return each listed fruitlet's row by its true ID: its earlier one, or the best seen."""
    rows: dict[int, ListedFruitlet] = {}
    listed = cluster.rated_lists[to_visit_date(day)].fruitlets
    for row in sorted(listed, key=lambda each: -len(each.refs)):
        if (owner := cluster.find_owner(row)) is None:
            continue
        if owner not in rows or (owner in earlier and earlier[owner].number == row.number):
            rows[owner] = row
    return rows


def _find_strays(
    cluster: PassedCluster, day: int, rows: Mapping[int, ListedFruitlet]
) -> list[ListedFruitlet]:
    listed = cluster.rated_lists[to_visit_date(day)].fruitlets
    return [each for each in listed if each.refs and each not in rows.values()]
