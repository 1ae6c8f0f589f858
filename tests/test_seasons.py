"""A few simulated seasons. `make simulate` runs a range of them."""

import pytest
from seasons.orchard import LARGE_BLOCK_EVERY
from seasons.simulation import check_season

pytestmark = pytest.mark.integration


@pytest.mark.parametrize("seed", [5, 6, 9, LARGE_BLOCK_EVERY - 1, 7005, 110077, 141171, 141245])
def test_season_keeps_the_invariants(seed: int) -> None:
    check_season(seed)
