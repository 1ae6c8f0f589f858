"""How the camera's own lists and growth rates agree with calipers.

The tracker runs again without the operator's numbers, which only say what each row really is.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import date
from enum import StrEnum
from itertools import pairwise

from fieldcam.evaluation.agreement import Agreement, compute_agreement
from fieldcam.evaluation.clusters import NamedCluster, get_caliper_fruit
from fieldcam.tracking.scans import list_visits
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.types import BlockRecord, FruitletRecord, Presence
from fieldcam.types.scans import ListedFruitlet

_Rows = dict[int, tuple[ListedFruitlet, str | None]]
"""By number, each row that a visit's views show, with its name in the caliper table."""


class TrackFault(StrEnum):
    """Why a cluster deserves a look. Each value names a count of `ListScore` or `RateScore`."""

    MISSED = "missed"
    ADDED = "added"
    UNCHECKED = "unchecked"
    WRONG = "wrong"


@dataclass(frozen=True, slots=True)
class ListScore:
    """What the camera's lists of one visit lack or add, in the clusters that were checked."""

    clusters: int = 0
    fruitlets: int = 0
    """The number that the calipers found on the tree."""
    missed: int = 0
    added: int = 0
    """The rows that are no fruitlet of the cluster, or that repeat one."""
    unchecked: int = 0
    """The calipered clusters in whose photos nobody has confirmed a number."""


@dataclass(frozen=True, slots=True)
class RateScore:
    """The growth rates between consecutive caliper visits, in the clusters that were checked."""

    by_calipers: int = 0
    by_camera: int = 0
    wrong: int = 0
    """The camera's rates that are between two different fruit, or of none of the cluster's."""
    agreement: Agreement | None = None
    """In mm/day. A wrong rate is compared with that of the fruitlet on its later visit."""


@dataclass(frozen=True, slots=True)
class TrackScore:
    """The scores of a block's lists and rates, and the clusters to look at."""

    lists: Mapping[date, ListScore]
    rates: RateScore
    tag_ids: Mapping[TrackFault, Sequence[int]]
    """The tags that have each fault, on any visit."""


def score_tracks(clusters: Iterable[NamedCluster], calipers: BlockRecord) -> TrackScore:
    """Score the lists of each visit that has both photos and calipers, and the growth rates.

    A calipered cluster that has no scan on such a visit counts as missed entirely.
    """
    by_tag = {each.tag_id: each for each in clusters}
    photographed = {scan.day for each in by_tag.values() for scan in each.visits}
    days = sorted(photographed.intersection(calipers.visits))
    counts = {day: Counter[str]() for day in days}
    rate_pairs: list[tuple[float, float]] = []
    by_cluster = defaultdict[int, Counter[str]](Counter)
    for tag_id in sorted({each.tag_id for each in calipers.fruitlets}):
        fruit = get_caliper_fruit(calipers, tag_id)
        rows = dict(_name_rows(by_tag[tag_id])) if tag_id in by_tag else {}
        checked = {}
        for day in (each for each in days if any(each in e.sightings for e in fruit.values())):
            shown = rows.get(day, {})
            if shown and not any(name for _, name in shown.values()):
                found = {"unchecked": 1}
            else:
                checked[day] = shown
                found = _count_rows(shown, fruit, day)
            counts[day].update(found)
            by_cluster[tag_id].update(found)
        for start, end in pairwise(checked):
            true_rates = _compute_rates(fruit, start, end)
            by_cluster[tag_id].update(by_calipers=len(true_rates))
            for rate, name, is_wrong in _list_rates(checked[start], checked[end]):
                by_cluster[tag_id].update(by_camera=1, wrong=int(is_wrong))
                if name in true_rates:
                    rate_pairs.append((rate, true_rates[name]))
    totals = sum(by_cluster.values(), Counter[str]())
    agreement = compute_agreement([a for a, _ in rate_pairs], [b for _, b in rate_pairs])
    return TrackScore(
        {day: ListScore(**each) for day, each in counts.items()},
        RateScore(totals["by_calipers"], totals["by_camera"], totals["wrong"], agreement),
        {fault: [tag for tag, each in by_cluster.items() if each[fault]] for fault in TrackFault},
    )


def _name_rows(cluster: NamedCluster) -> Iterator[tuple[date, _Rows]]:
    """Yield each visit's rows, with the name that most of their detections have."""
    for day, listed in list_visits(track_fruitlets(cluster.visits)).items():
        rows: _Rows = {}
        for row in (each for each in listed.fruitlets if each.refs):
            votes = Counter(cluster.names[ref] for ref in row.refs if ref in cluster.names)
            rows[row.number] = row, max(votes, key=votes.__getitem__, default=None)
        yield day, rows


def _count_rows(rows: _Rows, fruit: Mapping[str, FruitletRecord], day: date) -> dict[str, int]:
    sightings = {name: each.sightings[day] for name, each in fruit.items() if day in each.sightings}
    on_tree = {k for k, e in sightings.items() if e.presence in (Presence.SIZED, Presence.SEEN)}
    # A fruitlet that the table lists without a size is no mistake of the camera's.
    possible = {k for k, e in sightings.items() if e.presence is not Presence.FALLEN}
    names = {name for _, name in rows.values()}
    return {
        "clusters": 1,
        "fruitlets": len(on_tree),
        "missed": len(on_tree - names),
        "added": len(rows) - len(possible & names),
    }


def _compute_rates(fruit: Mapping[str, FruitletRecord], start: date, end: date) -> dict[str, float]:
    """Return the growth in mm/day of each fruitlet that has a size on both days."""
    rates = {}
    for name, record in fruit.items():
        before = record.sightings.get(start)
        after = record.sightings.get(end)
        if before and after and before.diameter_mm and after.diameter_mm:
            rates[name] = (after.diameter_mm - before.diameter_mm) / (end - start).days
    return rates


def _list_rates(before: _Rows, after: _Rows) -> Iterator[tuple[float, str | None, bool]]:
    """Yield each rate between two visits, its later name, and whether the earlier one differs."""
    for number, (row, name) in after.items():
        if row.rate_mm_per_day is None or number not in before:
            continue
        earlier, earlier_name = before[number]
        if earlier.diameter_mm == row.last_mm:  # The rate may otherwise start on another visit.
            yield row.rate_mm_per_day, name, name is None or name != earlier_name
