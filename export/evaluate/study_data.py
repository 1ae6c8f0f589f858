"""Loading of the growth study's saved results and ground truth for evaluation."""

import gzip
import json
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import date

import numpy as np

from export.evaluate.paper.clusters import (
    NamedCluster,
)
from export.evaluate.study_captures import DAYS, Job, StudySet, to_study_date
from export.simulator import ClusterPlan, FruitletPlan
from fieldcam.growth.rates import NOISE
from fieldcam.tracking.tracks import ScanInput, View
from fieldcam.types import (
    BlockRecord,
    DetectionRef,
    FruitletRecord,
    Matcher,
    Presence,
    Sighting,
    SizeSource,
)
from fieldcam.types.serialization import load_result


def load_study_clusters(jobs: Sequence[Job], matcher: Matcher) -> Iterator[NamedCluster]:
    """Yield each job's cluster, with its detections named by their true IDs."""
    for job in jobs:
        saved = json.loads(gzip.decompress(job.path.read_bytes()))
        views: dict[int, list[View]] = {day: [] for day in DAYS}
        names: dict[DetectionRef, str] = {}
        for each in saved:
            view = View(each["id"], load_result(each[matcher]["result"].encode()))
            ids = each[matcher]["ids"]
            views[each["day"]].append(view)
            names |= {DetectionRef(view.id, int(own)): str(true) for own, true in ids.items()}
        visits = tuple(ScanInput(to_study_date(day), tuple(own)) for day, own in views.items())
        yield NamedCluster(job.study_set.plan_block().clusters[job.cluster].tag_id, visits, names)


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
