"""Clusters whose detections have the names of a caliper table, and their sizes by name."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from datetime import date

from fieldcam.storage.store.seasons import StoredSeason
from fieldcam.tracking.tracks import ScanInput, combine_views
from fieldcam.types import BlockRecord, Detection, DetectionRef, FruitletRecord, Presence, Sighting


@dataclass(frozen=True, slots=True, eq=False)
class NamedCluster:
    """A cluster whose detections are labeled with the caliper table's fruit names."""

    tag_id: int
    visits: tuple[ScanInput, ...]
    names: Mapping[DetectionRef, str]
    """Labels from a person or the simulator.

    In a labeled capture, an unlabeled detection is none of the named fruit.
    """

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
    """Yield a block's clusters, with the numbers that the operator confirmed as the truth.

    The tracker gets no matches and no sizes by hand, because it is what is being judged.
    """
    for tag_id in season.clusters:
        scans = [scan for scan in season.load_scans(tag_id) if scan.is_ready and scan.views]
        rows = (
            each
            for listed in season.load_lists(tag_id).by_day.values()
            for each in listed.fruitlets
        )
        names = {ref: str(each.number) for each in rows if each.entry_number for ref in each.refs}
        if scans:
            unaided = []
            for scan in scans:
                answers = tuple(entry for entry in scan.entries if entry.answer)
                unaided.append(replace(scan, entries=answers))
            yield NamedCluster(tag_id, tuple(unaided), names)


def get_caliper_fruit(calipers: BlockRecord, tag_id: int) -> dict[str, FruitletRecord]:
    """Return the caliper records of one cluster by fruit name."""
    return {f.fruitlet: f for f in calipers.fruitlets if f.tag_id == tag_id}


def build_ground_truth_records(
    cluster: NamedCluster, calipers: Mapping[str, FruitletRecord]
) -> tuple[FruitletRecord, ...]:
    """Build a cluster's camera records, matching fruitlets by their hand-assigned names.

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
