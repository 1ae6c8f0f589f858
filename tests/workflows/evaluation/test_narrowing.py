"""The stated narrowing of the limits of agreement is the true one."""

from datetime import date, timedelta

import numpy as np
import pytest

from fieldcam.types import Presence, Sighting
from fieldcam.types.fruitlet_lists import FruitletList, ListedFruitlet, ScanOutcome
from fieldcam.workflows.evaluation.comparison import compare_scans
from fieldcam.workflows.evaluation.unaided_lists import TrialScan

DAYS = 4


def make_scans(spread_mm: float, sd_mm: float) -> list[TrialScan]:
    """Return two visits of 40 clusters by a camera that misses a fifth of the fruitlets."""
    rng = np.random.default_rng(0)
    scans = []
    for tag_id in range(40):
        first_mm = rng.normal(8, 0.8) + rng.normal([1.5, 0, 0, 0, 0], spread_mm)
        rates = rng.normal(rng.choice([0.15, 0.75], 5), 0.08)
        for day in 0, DAYS:
            calipers = {}
            rows = []
            for number, size_mm in enumerate((first_mm + day * rates).tolist(), 1):
                calipers[str(number)] = Sighting(Presence.SIZED, size_mm)
                if rng.random() > 0.2:
                    rows.append(ListedFruitlet(number, Presence.SIZED, rng.normal(size_mm, sd_mm)))
            camera = FruitletList(tuple(rows), outcome=ScanOutcome.MEASURED)
            scans.append(TrialScan(tag_id, date(2026, 5, 21) + timedelta(day), camera, calipers))
    return scans


@pytest.mark.integration
@pytest.mark.parametrize(
    ("spread_mm", "sd_mm", "is_numbered"), [(0.35, 0.6, False), (0.35, 0.6, True), (1.5, 0.1, True)]
)
def test_corrected_limits_are_those_of_the_true_errors(
    spread_mm: float, sd_mm: float, is_numbered: bool
) -> None:
    comparison = compare_scans("North", make_scans(spread_mm, sd_mm), is_numbered)
    narrowing = comparison.narrowing
    assert narrowing is not None and narrowing.rates is not None
    size_sd_mm = np.std([match.camera - match.calipers for match in comparison.sizes])
    rate_sd = np.std([match.camera - match.calipers for match in comparison.rates])
    assert size_sd_mm / (1 - narrowing.sizes) == pytest.approx(sd_mm, rel=0.1)
    assert rate_sd / (1 - narrowing.rates) == pytest.approx(np.sqrt(2) * sd_mm / DAYS, rel=0.15)
