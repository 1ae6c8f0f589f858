"""What is true of a study set: its sizes without noise, and what calipers would have read."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import date

import numpy as np

from export.study_captures import DAYS, StudySet
from export.study_sets.data import to_study_date
from fieldcam.growth.rates import NOISE
from fieldcam.simulator import ClusterPlan, FruitletPlan
from fieldcam.types import BlockRecord, FruitletRecord, Presence, Sighting, SizeSource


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
