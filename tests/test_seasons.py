"""A few simulated seasons. `make simulate` runs a range of them."""

import os
import subprocess
import sys

import pytest
from seasons.orchard import LARGE_BLOCK_EVERY
from seasons.simulation import check_season

pytestmark = pytest.mark.integration


@pytest.mark.parametrize("seed", [5, 6, 9, 7005, 110077, 141171, 141245, 300049, 310029, 320028])
def test_season_keeps_the_invariants(seed: int) -> None:
    check_season(seed)


def test_large_season_tests_the_advice() -> None:
    """This block's own target is too close to call."""
    assert check_season(LARGE_BLOCK_EVERY - 1).has_advice


def test_neighbor_is_not_taken_for_a_cluster_that_lost_its_fruit() -> None:
    """On its second visit, tag 10 shows only a neighbor, whose arrangement is like its own."""
    assert not any(check_season(141026).errors.values())


def test_neighbor_is_not_revised_into_a_cluster_that_lost_its_fruit() -> None:
    """On its second visit, tag 33 shows only two neighbors that its first list rightly lacks."""
    assert not any(check_season(9419).errors.values())


@pytest.mark.integration
def test_the_command_runs_a_season_in_a_worker() -> None:
    command = [sys.executable, "-m", "seasons", "0", "--processes", "1"]
    environment = os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)}
    assert "Seed 0 passed." in subprocess.check_output(command, env=environment, text=True)
