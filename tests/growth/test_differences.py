"""The difference between a treatment and its control, against statsmodels 0.15.0."""

import pytest

from fieldcam.growth.differences import Difference, compute_difference

TREATED = list(zip("ABCDE", (31.2, 24.5, 38.9, 27.0, 22.4), strict=True))
CONTROL = list(zip("abcde", (48.1, 45.3, 52.6, 39.8, 47.7), strict=True))


def test_paired_interval_is_that_of_statsmodels() -> None:
    """Compare with `DescrStatsW(treated - control).tconfint_mean(0.1)`."""
    difference = compute_difference(TREATED, CONTROL[::-1])
    assert (difference.set_pct, difference.pairs) == (pytest.approx(-17.9), 5)
    assert difference.interval90_pct == pytest.approx((-22.84983423495388, -12.950165765046115))


def test_unpaired_interval_is_that_of_statsmodels() -> None:
    """Compare with `CompareMeans.tconfint_diff(0.1, usevar="unequal")`."""
    difference = compute_difference([("", set_pct) for _, set_pct in TREATED[:4]], CONTROL)
    assert (difference.set_pct, difference.pairs) == (pytest.approx(-16.3), 0)
    assert difference.interval90_pct == pytest.approx((-23.790228217608437, -8.809771782391573))


def test_trees_of_one_replicate_are_averaged_and_a_lone_replicate_is_left_out() -> None:
    treated = [("1", 10.0), ("1", 30.0), ("2", 30.0), ("3", 90.0)]
    difference = compute_difference(treated, [("1", 40.0), ("2", 60.0)])
    assert (difference.set_pct, difference.pairs) == (-25.0, 2)


def test_one_tree_gives_no_interval() -> None:
    assert compute_difference([("", 20.0)], [("", 40.0), ("", 50.0)]) == Difference(-25.0, None)
