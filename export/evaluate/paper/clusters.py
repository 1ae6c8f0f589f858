"""Clusters whose detections have their fruit's name, and their sizes by name."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from datetime import date

from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.tracking.tracks import ScanInput, combine_views
from fieldcam.types import BlockRecord, Detection, DetectionRef, FruitletRecord, Presence, Sighting
from fieldcam.types.stored_lists import UNTOUCHED
from fieldcam.workflows.evaluation.calipers import get_sightings
from fieldcam.workflows.evaluation.pairing import pair_sizes
from fieldcam.workflows.evaluation.unaided_lists import TrialScan


@dataclass(frozen=True, slots=True, eq=False)
class NamedCluster:
    """A cluster whose detections are labeled with the names of their fruit."""

    tag_id: int
    visits: tuple[ScanInput, ...]
    names: Mapping[DetectionRef, str]
    """The numbers on the app's lists, or labels from the simulator.

    In a labeled capture, an unlabeled detection is none of the named fruit.
    """
    unconfirmed: frozenset[date] = frozenset()
    """The days whose names nobody has confirmed, so that no match is scored against them."""

    @property
    def unnamed(self) -> int:
        """The number of detections that have no name."""
        views = (view for visit in self.visits for view in visit.views)
        return sum(
            DetectionRef(v.id, each.id) not in self.names for v in views for each in v.target
        )

    def seen_on(self, day: date) -> dict[str, list[Detection]]:
        """Return the detections of each named fruit on one day."""
        found: dict[str, list[Detection]] = {}
        for view in (view for visit in self.visits if visit.day == day for view in visit.views):
            for each in view.fruitlets:
                if (name := self.names.get(DetectionRef(view.id, each.id))) is not None:
                    found.setdefault(name, []).append(each)
        return found


def iter_named_clusters(season: StoredSeason) -> Iterator[NamedCluster]:
    """Yield a block's photographed clusters, with the numbers on their lists as names.

    The scans have no stored list, because it would tell the tracker what is being judged.
    """
    for tag_id in season.clusters:
        scans = [scan for scan in season.load_scans(tag_id) if scan.is_ready and scan.views]
        if not scans:
            continue
        lists = season.load_lists(tag_id).by_day
        names = {}
        for listed in lists.values():
            names.update({ref: str(row.number) for row in listed.fruitlets for ref in row.refs})
        confirmed = {day for day, listed in lists.items() if listed.is_confirmed}
        visits = tuple(replace(scan, stored=UNTOUCHED) for scan in scans)
        yield NamedCluster(tag_id, visits, names, frozenset(scan.day for scan in scans) - confirmed)


def name_by_size(season: StoredSeason, calipers: BlockRecord) -> BlockRecord:
    """Return a caliper table under the numbers of the rows that its sizes are paired with.

    The pairs are those of `fieldcam evaluate`, because the table's numbers are not the app's. A
    fruit that has no size on a day keeps its last partner. Any other gets a name that no row has.
    """
    scans = []
    for tag_id in season.clusters:
        for day, listed in season.load_lists(tag_id).by_day.items():
            if listed.used:
                scans.append(TrialScan(tag_id, day, listed, get_sightings(calipers, tag_id, day)))
    pairs = pair_sizes(scans, calipers.is_numbered)
    rows = {(pair.scan.tag_id, pair.name, pair.scan.day): str(pair.row) for pair in pairs}

    sightings: dict[tuple[int, str], dict[date, Sighting]] = {}
    for fruit in calipers.fruitlets:
        name = unpaired = f"{fruit.fruitlet} in the table"
        for day, sighting in sorted(fruit.sightings.items()):
            if sighting.diameter_mm is not None:
                name = rows.get((fruit.tag_id, fruit.fruitlet, day), unpaired)
            by_day = sightings.setdefault((fruit.tag_id, name), {})
            if sighting.diameter_mm is not None or day not in by_day:
                by_day[day] = sighting
    fruitlets = (FruitletRecord(*key, by_day) for key, by_day in sightings.items())
    return replace(calipers, fruitlets=tuple(fruitlets))


def get_caliper_fruit(calipers: BlockRecord, tag_id: int) -> dict[str, FruitletRecord]:
    """Return the caliper records of one cluster by fruit name."""
    return {f.fruitlet: f for f in calipers.fruitlets if f.tag_id == tag_id}


def build_ground_truth_records(
    cluster: NamedCluster, calipers: Mapping[str, FruitletRecord]
) -> tuple[FruitletRecord, ...]:
    """Build a cluster's camera records, matching fruitlets by their names.

    Each visit uses the weighted mean of its views. A fruit that no capture shows is fallen if the
    calipers say so, and otherwise not seen.
    """
    sightings: dict[str, dict[date, Sighting]] = {}
    for visit in cluster.visits:
        shown = cluster.seen_on(visit.day)
        for name in sorted({*sightings, *shown}):
            sightings.setdefault(name, {})[visit.day] = (
                combine_views(shown[name])
                if name in shown
                else Sighting(_true_absence(calipers.get(name), visit.day))
            )
    return tuple(FruitletRecord(cluster.tag_id, name, days) for name, days in sightings.items())


def _true_absence(fruit: FruitletRecord | None, day: date) -> Presence:
    """Return FALLEN if the calipers record the fruit as fallen on `day`, else NOT_SEEN."""
    known = None if fruit is None else fruit.sightings.get(day)
    fallen = known is not None and known.presence is Presence.FALLEN
    return Presence.FALLEN if fallen else Presence.NOT_SEEN
