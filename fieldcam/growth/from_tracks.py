"""Fruitlets followed by a camera, as the growth model takes them."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import date

from fieldcam.growth.places import ClusterVisit, Track
from fieldcam.values import BlockRecord, FruitletRecord, SizeSource


@dataclass(frozen=True, slots=True)
class TrackedCluster:
    """A cluster with its fruitlet tracks."""

    tag_id: int
    days: tuple[date, ...]
    """The days on which the cluster was photographed or marked."""
    tracks: tuple[Track, ...]


def make_tracked_cluster(
    tag_id: int, visits: Sequence[ClusterVisit], tracks: Sequence[Track]
) -> TrackedCluster:
    """Build a tracked cluster, dropping the visits' results to save memory."""
    return TrackedCluster(tag_id, tuple(v.day for v in visits), tuple(tracks))


def build_block_record(name: str, clusters: Iterable[TrackedCluster]) -> BlockRecord:
    """Convert tracked clusters to growth model input, naming fruitlets 1, 2, ... in each."""
    fruitlets: list[FruitletRecord] = []
    visited: dict[date, set[int]] = {}
    for cluster in clusters:
        for day in cluster.days:
            visited.setdefault(day, set()).add(cluster.tag_id)
        fruitlets += [_track_to_record(cluster.tag_id, track) for track in cluster.tracks]
    return BlockRecord(
        name,
        SizeSource.CAMERA,
        tuple(sorted(visited)),
        {day: frozenset(tags) for day, tags in sorted(visited.items())},
        tuple(fruitlets),
    )


def _track_to_record(tag_id: int, track: Track) -> FruitletRecord:
    sightings = {day: visit.sighting for day, visit in track.visits.items()}
    return FruitletRecord(tag_id, str(track.number), sightings)
