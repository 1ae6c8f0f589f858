"""Pairing of a cluster's camera and caliper sizes by their least squared differences.

Every size gets a partner while the other method has one left, however much the two differ. A limit
on the difference would drop the camera's worst errors.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from statistics import median

import numpy as np
from scipy.optimize import linear_sum_assignment

from fieldcam.types import Floats
from fieldcam.workflows.evaluation.agreement import Agreement, compute_agreement
from fieldcam.workflows.evaluation.unaided_lists import TrialScan

UNPAIRED_COST_MM2 = 1.0
"""The cost of a size on another visit for which the partner has none."""
MAX_SHIFTS = 8
"""The number of unrelated clusters with which each one is paired as a control."""


@dataclass(frozen=True, slots=True)
class FruitletMatch:
    """One fruitlet's size in mm, or its growth rate in mm/day, by both methods."""

    scan: TrialScan
    """For a rate, the later scan."""
    row: int
    name: str
    camera: float
    calipers: float


def summarize_matches(matches: Sequence[FruitletMatch]) -> Agreement | None:
    """Return the bias and the spread of camera minus calipers, or None without any match."""
    camera, calipers = to_arrays(matches)
    return compute_agreement(camera.tolist(), calipers.tolist())


def to_arrays(matches: Iterable[FruitletMatch]) -> tuple[Floats, Floats]:
    """Return the (N,) camera values and the (N,) caliper values."""
    values = np.array([(match.camera, match.calipers) for match in matches]).reshape(-1, 2)
    return values[:, 0], values[:, 1]


def pair_sizes(scans: Sequence[TrialScan], is_numbered: bool) -> list[FruitletMatch]:
    """Pair the sizes within each scan of a block.

    Args:
        scans: The scans of all clusters and days.
        is_numbered: Whether a name in the table means the same fruitlet on each visit. The sizes
            of the other visits then help to choose its partner.
    """

    def pair_all(scale: float) -> list[FruitletMatch]:
        matches: list[FruitletMatch] = []
        for scan in scans:
            others = [other for other in scans if other.tag_id == scan.tag_id and other is not scan]
            matches += _pair_scan(scan, others if is_numbered else (), scale)
        return matches

    # If fruit is missed, a camera that reads too large would be paired with larger fruitlets.
    ratios = [match.camera / match.calipers for match in pair_all(1.0)]
    return pair_all(median(ratios)) if ratios else []


def _pair_scan(
    scan: TrialScan, others: Sequence[TrialScan], scale: float
) -> Iterator[FruitletMatch]:
    """Yield the pairs of one scan. The camera's sizes are divided by `scale` to choose them."""
    camera_mm = scan.camera_mm
    calipers_mm = scan.calipers_mm
    rows = list(camera_mm)
    names = list(calipers_mm)
    costs_mm2 = np.zeros((len(rows), len(names)))
    for visit in scan, *others:
        by_camera = np.array([visit.camera_mm.get(row, np.nan) for row in rows])[:, None] / scale
        by_calipers = np.array([visit.calipers_mm.get(name, np.nan) for name in names])
        costs_mm2 += np.nan_to_num((by_camera - by_calipers) ** 2)
        costs_mm2 += UNPAIRED_COST_MM2 * (np.isnan(by_camera) != np.isnan(by_calipers))
    for row_index, name_index in zip(*linear_sum_assignment(costs_mm2), strict=True):
        row = rows[row_index]
        name = names[name_index]
        yield FruitletMatch(scan, row, name, camera_mm[row], calipers_mm[name])


def pair_unrelated(scans: Sequence[TrialScan], is_numbered: bool) -> list[FruitletMatch]:
    """Pair each cluster's camera sizes with the caliper sizes of other clusters, as a control."""
    tags = sorted({scan.tag_id for scan in scans})
    calipers = {(scan.tag_id, scan.day): scan.calipers for scan in scans}
    matches = []
    for shift in range(1, min(len(tags), MAX_SHIFTS + 1)):
        other_tag = dict(zip(tags, tags[shift:] + tags[:shift], strict=True))
        mixed = [
            replace(scan, calipers=calipers.get((other_tag[scan.tag_id], scan.day), {}))
            for scan in scans
        ]
        matches += pair_sizes(mixed, is_numbered)
    return matches
