"""The bias of measured balls, and the decision whether it is acceptable."""

import numpy as np
import pytest

from fieldcam.types.accuracy import AccuracyOutcome, BallSize
from fieldcam.vision.accuracy import compute_accuracy


def measure(
    bias_pct: float, sd_pct: float, photos: int = 6, each: int = 3, seed: int = 0, shared: float = 0
) -> list[BallSize]:
    """Simulate 20 mm balls. `shared` is the sd in percent of an error common to one photo."""
    rng = np.random.default_rng(seed)
    return [
        BallSize(str(photo), 20 + (common + rng.normal(bias_pct, sd_pct)) / 5, 300 + 40 * photo)
        for photo, common in enumerate(rng.normal(0, shared, photos))
        for _ in range(each)
    ]


@pytest.mark.parametrize(
    ("sizes", "outcome"),
    [
        (measure(0.5, 0.5), AccuracyOutcome.PASS),
        (measure(4, 0.5), AccuracyOutcome.FAIL),
        (measure(-20, 0.5), AccuracyOutcome.FAIL),
        (measure(150, 0.5), AccuracyOutcome.FAIL),
        (measure(2, 1), AccuracyOutcome.INCONCLUSIVE),
        (measure(0, 0.1, photos=3), AccuracyOutcome.INCONCLUSIVE),
        (measure(9, 0.1, photos=3), AccuracyOutcome.INCONCLUSIVE),
        (measure(0, 0.1, photos=1, each=20), AccuracyOutcome.INCONCLUSIVE),
        ([], AccuracyOutcome.INCONCLUSIVE),
    ],
)
def test_outcome(sizes: list[BallSize], outcome: AccuracyOutcome) -> None:
    assert compute_accuracy(sizes, 20).outcome is outcome


def test_other_objects_are_excluded_without_hiding_the_bias() -> None:
    others = [BallSize("0", 4.0, 300)] * 30 + [BallSize("1", 20.0, 300)]
    result = compute_accuracy([*measure(25, 0.5), *others], 20)
    assert len(result.excluded) == len(others)
    assert result.bias_pct is not None and result.bias_pct.value == pytest.approx(25, abs=0.4)


@pytest.mark.integration
def test_interval_allows_for_errors_that_a_photo_shares() -> None:
    estimates = [
        compute_accuracy(measure(1, 0.3, 5, 8, seed, 1), 20).bias_pct for seed in range(300)
    ]
    intervals = [each.interval95 for each in estimates if each and each.interval95]
    assert 0.91 < sum(low < 1 < high for low, high in intervals) / 300 < 0.99


def test_trend_needs_several_distances() -> None:
    sizes = [BallSize(str(n), 20 * (1 + 0.005 * n), 300 + 50 * n) for n in range(5)]
    trend = compute_accuracy(sizes, 20).trend_pct_per_100mm
    assert trend is not None and trend.value == pytest.approx(1)
    assert compute_accuracy(measure(0, 1, photos=1), 20).trend_pct_per_100mm is None
