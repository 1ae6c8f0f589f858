"""The notes on what a comparison with calipers leaves out."""

from datetime import date

import pytest

from export.evaluate.paper.pairs import (
    SizePair,
    explain_unmatched_days,
    explain_withheld_sizes,
    score_sizes,
)

DAY = date(2026, 5, 14)


@pytest.mark.parametrize(
    ("sizes", "withheld"),
    [(9, ["Errors and bias", "95% limits"]), (10, ["95% limits"]), (20, [])],
)
def test_bias_and_limits_are_withheld_for_few_sizes(sizes: int, withheld: list[str]) -> None:
    pairs = [SizePair(17, str(k), DAY, 9.0 + k / 10, 9.1 + k / 10, True) for k in range(sizes)]
    notes = explain_withheld_sizes(score_sizes(pairs))
    assert all(name in note for name, note in zip(withheld, notes, strict=True))


def test_calipers_of_another_day_are_not_compared() -> None:
    assert list(explain_unmatched_days([date(2026, 5, 15)], [DAY])) == [
        "The caliper sizes from 2026-05-15 are not compared with the photos from 2026-05-14,"
        " because fruitlets grow from day to day."
    ]
