"""Clusters whose fruitlets have names in their pictures, so that who is who is known."""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import date

from fieldcam.growth.association.points import extract_points
from fieldcam.growth.places import ClusterVisit, SeenFruitlet
from fieldcam.growth.size_rule import SizeRule, combine_views
from fieldcam.values import (
    BlockRecord,
    FruitletRecord,
    FruitletRef,
    MatchAnnotation,
    Presence,
    Sighting,
)


@dataclass(frozen=True, slots=True, eq=False)
class NamedCluster:
    """A cluster whose detections are labeled with the caliper table's fruit names."""

    tag_id: int
    visits: tuple[ClusterVisit, ...]
    names: Mapping[FruitletRef, str]
    """Labels from a person or the simulator.

    In a labeled capture, an unlabeled detection is none of the named fruit.
    """
    annotations: tuple[MatchAnnotation, ...] = ()
    """The operator's manual matches across days."""
    out_of_sight: frozenset[tuple[str, date]] = frozenset()
    """Fallen fruit whose position is outside every capture of that day. Known only in simulations.
    """

    @property
    def unnamed(self) -> int:
        """The number of detections that have no name."""
        shown = [
            s.ref for visit in self.visits for v in visit.views for s in extract_points(v).seen
        ]
        return sum(ref not in self.names for ref in shown)

    def seen_on(self, day: date) -> dict[str, list[SeenFruitlet]]:
        """Return the detections of each named fruit on one day."""
        found: dict[str, list[SeenFruitlet]] = {}
        for visit in self.visits:
            for seen in (
                s for v in visit.views if visit.day == day for s in extract_points(v).seen
            ):
                if seen.ref in self.names:
                    found.setdefault(self.names[seen.ref], []).append(seen)
        return found


def get_caliper_fruit(calipers: BlockRecord, tag_id: int) -> dict[str, FruitletRecord]:
    """Return the caliper records of one cluster by fruit name."""
    return {f.fruitlet: f for f in calipers.fruitlets if f.tag_id == tag_id}


def build_ground_truth_records(
    cluster: NamedCluster, calipers: Mapping[str, FruitletRecord]
) -> tuple[FruitletRecord, ...]:
    """Return camera records with ground-truth association and the most precise sizes.

    A fruit that no capture shows is fallen if the calipers say so, and otherwise not seen.
    """
    sightings: dict[str, dict[date, Sighting]] = {}
    for visit in cluster.visits:
        shown = cluster.seen_on(visit.day)
        for name in sorted({*sightings, *shown}):
            sightings.setdefault(name, {})[visit.day] = (
                combine_views(shown[name], SizeRule.BETTER_KNOWN)
                if name in shown
                else Sighting(_true_absence(calipers.get(name), visit.day))
            )
    return tuple(FruitletRecord(cluster.tag_id, name, days) for name, days in sightings.items())


def _true_absence(fruit: FruitletRecord | None, day: date) -> Presence:
    known = None if fruit is None else fruit.sightings.get(day)
    fallen = known is not None and known.presence is Presence.FALLEN
    return Presence.FALLEN if fallen else Presence.NOT_SEEN
