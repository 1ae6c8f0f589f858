"""Loading of the growth study's saved results and ground truth for evaluation."""

import gzip
import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from datetime import date, timedelta
from typing import Any

from export.study_captures import DAYS, VIEWS, Job, StudySet
from export.study_sets.sights import load_dropped_visibility
from fieldcam.growth.evaluation import NamedCluster
from fieldcam.growth.tracks import ClusterVisit, View
from fieldcam.report.scoring import WELL_VISIBLE
from fieldcam.simulator import ClusterPlan
from fieldcam.types import FruitletRef
from fieldcam.types.serialization import load_result

FIRST_DAY = date(2026, 5, 21)
Json = dict[str, Any]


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
    return {k for ref, k in cluster.identities.items() if ref.reading in view_ids}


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
