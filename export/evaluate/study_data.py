"""Loading of the growth study's saved results and ground truth for evaluation."""

import gzip
import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date, timedelta
from math import inf
from typing import Any

import numpy as np

from export.evaluate.study_captures import DAYS, VIEWS, Job, StudySet, write_document
from fieldcam.growth.rates import NOISE
from fieldcam.report.scoring import WELL_VISIBLE
from fieldcam.simulator import ClusterPlan, Faults, FruitletPlan
from fieldcam.simulator.capture import frame_cluster
from fieldcam.simulator.meshes import F32
from fieldcam.simulator.scene import build_scene
from fieldcam.tracking.evaluation import NamedCluster
from fieldcam.tracking.missing import disk_points
from fieldcam.tracking.tracks import ClusterVisit, View
from fieldcam.types import BlockRecord, FruitletRecord, FruitletRef, Presence, Sighting, SizeSource
from fieldcam.types.serialization import load_result

POINTS = 200
FIRST_DAY = date(2026, 5, 21)
Json = dict[str, Any]


def load_dropped_visibility(job: Job) -> Mapping[int, float]:
    """Return the fraction of each dropped fruitlet that would be visible if still attached.

    A capture that would not show a fruitlet cannot show that it dropped. Each dropped fruitlet is
    put back where the simulator would have placed it that day, and rays are cast from its front
    surface to the camera. The result is cached next to the capture.
    """
    path = job.path.with_name(f"sights_{job.path.name}")
    if not path.exists():
        attempts = json.loads(gzip.decompress(job.path.read_bytes()))["attempts"]
        write_document(path, _compute_dropped_visibility(job, job.view + VIEWS * (attempts - 1)))
    document = json.loads(gzip.decompress(path.read_bytes()))
    return {int(id_): fraction for id_, fraction in document.items()}


def _compute_dropped_visibility(job: Job, view: int) -> dict[str, float]:
    block = job.study_set.plan_block()
    plan = block.clusters[job.cluster]
    fallen = [f.id for f in plan.fruitlets if not f.is_present(job.day)]
    if not fallen:
        return {}
    renderer = frame_cluster(block, job.cluster, job.day, view, Faults()).renderer
    whole = replace(plan, fruitlets=tuple(replace(f, falls_on_day=inf) for f in plan.fruitlets))
    found = {}
    for fruitlet in build_scene(whole, job.day).fruitlets:
        if fruitlet.id in fallen:
            center = renderer.pose.apply(fruitlet.center_mm)
            front = _sample_front_surface(center, fruitlet.diameter_mm / 2)
            found[str(fruitlet.id)] = round(float(renderer.is_visible_from(front, 0.0).mean()), 3)
    return found


def _sample_front_surface(center_mm: F32, radius_mm: float) -> F32:
    """Return (POINTS, 3) points on the front surface, evenly spaced in the image."""
    disk = disk_points(POINTS)
    toward = -center_mm / np.linalg.norm(center_mm)
    across = np.cross(toward, [0.0, 1.0, 0.0])
    across /= np.linalg.norm(across)
    up = np.cross(across, toward)
    height = np.sqrt(1 - (disk**2).sum(axis=1))
    points = disk @ np.stack([across, up]) + np.outer(height, toward)
    return np.asarray(center_mm + radius_mm * points, np.float32)


@dataclass(frozen=True, slots=True, eq=False)
class StudyCluster:
    """One cluster on all study days, with its ground truth."""

    plan: ClusterPlan
    visits: tuple[ClusterVisit, ...]
    identities: Mapping[FruitletRef, int]
    """The true fruitlet ID of each detection that matches a target fruitlet."""
    visible: Mapping[str, Mapping[int, float]]
    """The visible fraction of each true target fruitlet, by result.

    For a dropped fruitlet, this is the fraction that would be visible if it were still attached.
    """

    @property
    def named(self) -> NamedCluster:
        """The cluster with its fruitlets named by their true IDs."""
        names = {ref: str(id_) for ref, id_ in self.identities.items()}
        return NamedCluster(
            self.plan.tag_id, self.visits, names, out_of_sight=frozenset(self._iter_unobservable())
        )

    def _iter_unobservable(self) -> Iterator[tuple[str, date]]:
        for day, visit in zip(DAYS, self.visits, strict=True):
            for fruitlet in (f for f in self.plan.fruitlets if not f.is_present(day)):
                seen = max(self.visible[view.id].get(fruitlet.id, 0.0) for view in visit.views)
                if seen < WELL_VISIBLE:
                    yield str(fruitlet.id), visit.day


def to_study_date(day: int) -> date:
    """Return the calendar date of a study day."""
    return FIRST_DAY + timedelta(days=day)


def load_study_clusters(
    study_set: StudySet, stereo: str = "raft", views: int = VIEWS, clusters: int | None = None
) -> Iterator[StudyCluster]:
    """Yield the clusters that have been captured on every study day."""
    for index, plan in enumerate(study_set.plan_block().clusters[:clusters]):
        if all(Job(study_set, index, day, 0).path.exists() for day in DAYS):
            yield _load_cluster(study_set, index, plan, stereo, views)


def add_operator_counts(cluster: StudyCluster) -> StudyCluster:
    """Add the operator's counts of dropped and occluded fruitlets to each visit."""
    return replace(cluster, visits=tuple(_count_missing(cluster, k) for k in range(len(DAYS))))


def _count_missing(cluster: StudyCluster, visit: int) -> ClusterVisit:
    """Count the dropped and occluded fruitlets among those seen on earlier visits."""
    known = set().union(*(_find_detected_ids(cluster, k) for k in range(visit)))
    missing = known - _find_detected_ids(cluster, visit)
    hangs = {f.id: [f.is_present(day) for day in DAYS] for f in cluster.plan.fruitlets}
    fell = sum(hangs[k][visit - 1] and not hangs[k][visit] for k in missing)
    hidden = sum(hangs[k][visit] for k in missing)
    return replace(cluster.visits[visit], fallen=fell, hidden=hidden)


def _find_detected_ids(cluster: StudyCluster, visit: int) -> set[int]:
    view_ids = {view.id for view in cluster.visits[visit].views}
    return {k for ref, k in cluster.identities.items() if ref.result in view_ids}


def _load_cluster(
    study_set: StudySet, index: int, plan: ClusterPlan, stereo: str, views: int
) -> StudyCluster:
    identities: dict[FruitletRef, int] = {}
    visible: dict[str, dict[int, float]] = {}
    visits = []
    for day in DAYS:
        seen = []
        for job in (Job(study_set, index, day, view) for view in range(views)):
            if not job.path.exists():
                continue
            name = f"{index}/{day}/{job.view}"
            document = json.loads(gzip.decompress(job.path.read_bytes()))
            kept = document["readings"][stereo]
            seen.append(View(name, load_result(json.dumps(kept["reading"]))))
            identities |= {FruitletRef(name, int(k)): v for k, v in kept["identities"].items()}
            visible[name] = {
                f["id"]: f["visible_fraction"] for f in document["truth"] if f["id"] >= 0
            } | dict(load_dropped_visibility(job))
        visits.append(ClusterVisit(to_study_date(day), tuple(seen)))
    return StudyCluster(plan, tuple(visits), identities, visible)


@dataclass(frozen=True, slots=True)
class StudyTruth:
    """The exact sizes and the simulated caliper measurements of the same clusters."""

    exact: BlockRecord
    """Noise-free sizes. The growth model's output on these is the true forecast."""
    calipers: BlockRecord
    """The sizes with the paper's caliper errors added."""


def build_study_truth(study_set: StudySet, clusters: Sequence[ClusterPlan]) -> StudyTruth:
    """Build the ground truth of the given clusters, naming fruitlets by their true IDs."""
    rng = np.random.default_rng([study_set.seed, 9])
    days = [to_study_date(day) for day in DAYS]
    visited = dict.fromkeys(days, frozenset(c.tag_id for c in clusters))

    def record(fruitlets: Sequence[FruitletRecord]) -> BlockRecord:
        return BlockRecord(
            study_set.name, SizeSource.CALIPERS, tuple(days), visited, tuple(fruitlets)
        )

    plans = [(c.tag_id, f) for c in clusters for f in c.fruitlets if f.is_present(DAYS[0])]
    exact = [FruitletRecord(tag, str(f.id), _make_sightings(f, None)) for tag, f in plans]
    measured = [FruitletRecord(tag, str(f.id), _make_sightings(f, rng)) for tag, f in plans]
    return StudyTruth(record(exact), record(measured))


def _make_sightings(
    fruitlet: FruitletPlan, rng: np.random.Generator | None
) -> dict[date, Sighting]:
    found = {}
    for day in DAYS:
        size = np.array([fruitlet.diameter_mm(day)])
        if rng is not None:
            size = size + NOISE[SizeSource.CALIPERS].sample(rng, size)
        hangs = fruitlet.is_present(day)
        found[to_study_date(day)] = (
            Sighting(Presence.SIZED, float(size[0])) if hangs else Sighting(Presence.FALLEN)
        )
    return found
