"""A few simulated seasons. `make simulate` runs a range of them."""

import pytest
from seasons.orchard import LARGE_BLOCK_EVERY
from seasons.simulation import check_season


@pytest.mark.integration
@pytest.mark.parametrize("seed", [5, 7])
def test_season_keeps_the_invariants(seed: int) -> None:
    check_season(seed)


@pytest.mark.integration
def test_repaired_block_gets_the_advice_of_a_flawless_season() -> None:
    assert check_season(LARGE_BLOCK_EVERY - 1)


@pytest.mark.integration
def test_glance_at_fruit_that_another_crew_added_gets_a_question() -> None:
    check_season(85010)
