"""Camera and caliper sizes that are paired by their known associations, as in the paper."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date

import numpy as np

from fieldcam._util.text import format_count
from fieldcam.types import Floats, FruitletRecord, Presence
from fieldcam.workflows.evaluation.agreement import (
    MIN_CASES,
    MIN_PAIRS_FOR_LIMITS,
    Agreement,
    compute_agreement,
)

OUTLIER_Z = 3.0
"""The z-score within a visit at which a size is excluded (paper, "Fruitlet Sizing")."""
NEARBY_DAYS = 3
"""Caliper sizes within this many days of a walk were probably meant for comparison with it."""


@dataclass(frozen=True, slots=True)
class SizePair:
    """The camera and caliper sizes of one named fruit on one day. Either may be missing."""

    tag_id: int
    fruit: str
    day: date
    camera_mm: float | None
    calipers_mm: float | None
    shown: bool
    """Whether a capture from that day shows the fruit."""
    outlier: bool = False
    """Whether the camera size is an outlier and is excluded."""

    @property
    def error_mm(self) -> float | None:
        """The camera size minus the caliper size, or None if they are not comparable."""
        if self.camera_mm is None or self.calipers_mm is None or self.outlier:
            return None
        return self.camera_mm - self.calipers_mm


@dataclass(frozen=True, slots=True)
class SizingScore:
    """How many fruit the camera sized, and how well its sizes agree with calipers."""

    measured: int
    """The number of fruit measured with calipers."""
    sized: int
    """The number of those that the camera also sized, including outliers."""
    outliers: int
    agreement: Agreement | None
    """None if no fruit has both sizes."""

    @property
    def bias_mm(self) -> float | None:
        """The bias, or None with too few pairs."""
        return None if self.agreement is None else self.agreement.reportable_bias_mm

    @property
    def limits_mm(self) -> tuple[float, float] | None:
        """The 95% limits of agreement, or None with too few pairs."""
        return None if self.agreement is None else self.agreement.limits_mm


def pair_sizes(
    camera: Iterable[FruitletRecord], calipers: Iterable[FruitletRecord]
) -> tuple[SizePair, ...]:
    """Pair sizes by tag, name and day, and mark the outliers.

    The result includes every fruit with a size from either source, sorted by day, tag and name.
    """
    by_camera = {(f.tag_id, f.fruitlet, day): s for f in camera for day, s in f.sightings.items()}
    by_calipers = {
        (f.tag_id, f.fruitlet, day): s for f in calipers for day, s in f.sightings.items()
    }
    pairs = []
    for key in sorted({*by_camera, *by_calipers}, key=lambda key: (key[2], key[0], key[1])):
        one, other = by_camera.get(key), by_calipers.get(key)
        camera_mm = None if one is None else one.diameter_mm
        calipers_mm = None if other is None else other.diameter_mm
        shown = one is not None and one.presence in (Presence.SIZED, Presence.SEEN)
        if camera_mm is not None or calipers_mm is not None:
            pairs.append(SizePair(*key, camera_mm, calipers_mm, shown))
    return _mark_outliers(pairs)


def score_sizes(pairs: Sequence[SizePair]) -> SizingScore:
    """Compute the sizing statistics for one day's pairs or for all days."""
    measured = [p for p in pairs if p.calipers_mm is not None]
    sized = [p for p in measured if p.camera_mm is not None]
    camera, calipers = get_paired_sizes(pairs)
    return SizingScore(
        len(measured),
        len(sized),
        sum(p.outlier for p in sized),
        compute_agreement(camera.tolist(), calipers.tolist()),
    )


def group_by_day(pairs: Iterable[SizePair]) -> dict[date, list[SizePair]]:
    """Group pairs by their day, earliest first."""
    by_day: dict[date, list[SizePair]] = {}
    for pair in sorted(pairs, key=lambda pair: pair.day):
        by_day.setdefault(pair.day, []).append(pair)
    return by_day


def get_paired_sizes(pairs: Iterable[SizePair]) -> tuple[Floats, Floats]:
    """Return the (N,) camera and (N,) caliper sizes of complete pairs, without outliers."""
    both = [(p.camera_mm, p.calipers_mm) for p in pairs if p.error_mm is not None]
    sizes = np.array(both, np.float64).reshape(-1, 2)
    return sizes[:, 0], sizes[:, 1]


def only_by_camera(pairs: Iterable[SizePair]) -> tuple[SizePair, ...]:
    """Return the pairs that have a camera size but no caliper size."""
    return tuple(p for p in pairs if p.calipers_mm is None)


def only_by_calipers(pairs: Iterable[SizePair]) -> tuple[SizePair, ...]:
    """Return the pairs with a caliper size whose fruit is not named in any capture that day."""
    return tuple(p for p in pairs if not p.shown)


def _mark_outliers(pairs: Sequence[SizePair]) -> tuple[SizePair, ...]:
    """Flag the pairs whose camera size is an outlier among that day's camera sizes."""
    by_day: dict[date, dict[SizePair, float]] = {}
    for pair in pairs:
        if pair.camera_mm is not None:
            by_day.setdefault(pair.day, {})[pair] = pair.camera_mm
    odd = {pair for sizes in by_day.values() for pair in _find_outliers(sizes)}
    return tuple(replace(pair, outlier=pair in odd) for pair in pairs)


def find_nearby_days(
    by_calipers: Collection[date], photographed: Collection[date]
) -> Iterator[tuple[date, date]]:
    """Yield each caliper day without captures with the nearest capture day, if that is close."""
    for day in sorted(set(by_calipers) - set(photographed)):
        near = min(photographed, key=lambda other: abs(other - day), default=day)
        if 0 < abs((near - day).days) <= NEARBY_DAYS:
            yield day, near


def _find_outliers[Key](sizes_mm: Mapping[Key, float]) -> frozenset[Key]:
    """Return the keys of sizes at least `OUTLIER_Z` standard deviations from the mean."""
    if not sizes_mm:
        return frozenset()
    values = np.array(list(sizes_mm.values()))
    mean = values.mean()
    limit = OUTLIER_Z * values.std()
    return frozenset(key for key, mm in sizes_mm.items() if limit > 0.0 and abs(mm - mean) >= limit)


def explain_withheld_sizes(score: SizingScore) -> Iterator[str]:
    """Yield a note for each overall sizing statistic that is withheld for lack of data."""
    n = 0 if score.agreement is None else score.agreement.n
    shared = f"the camera and calipers have {format_count(n, 'size')} in common"
    if n < MIN_CASES:
        yield f"Errors and bias are not reported: {shared}, and {MIN_CASES} are needed."
    if n < MIN_PAIRS_FOR_LIMITS:
        yield (
            f"The 95% limits of agreement are not reported: {shared}, and {MIN_PAIRS_FOR_LIMITS}"
            " are needed."
        )


def explain_unmatched_days(
    by_calipers: Collection[date], photographed: Collection[date]
) -> Iterator[str]:
    """Yield a note for each caliper day without photos that is near a day with photos."""
    for day, near in find_nearby_days(by_calipers, photographed):
        yield (
            f"The caliper sizes from {day} are not compared with the photos from"
            f" {near}, because fruitlets grow from day to day."
        )
