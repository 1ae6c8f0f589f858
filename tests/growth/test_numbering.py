"""The numbers that name fruitlets."""

from datetime import date

import pytest

from fieldcam.tracking.tracks import get_numbers, renumber
from fieldcam.tracking.tracks import Track, TrackedVisit
from fieldcam.types import FruitletRef, Presence, Sighting

REFS = [FruitletRef("result", n) for n in range(4)]
TRACKS = [
    Track(n, {date(2026, 5, 21): TrackedVisit(Sighting(Presence.SIZED, 12.0 - n), (ref,))})
    for n, ref in enumerate(REFS, 1)
]


@pytest.mark.parametrize(
    "pinned, expected",
    [
        ([], [1, 2, 3, 4]),
        ([(0, 7)], [7, 2, 3, 4]),
        ([(0, 3)], [3, 2, 1, 4]),
        ([(3, 1)], [4, 2, 3, 1]),
        ([(0, 3), (0, 2)], [2, 1, 3, 4]),
        ([(0, 2), (1, 2)], [1, 2, 3, 4]),
    ],
)
def test_the_operators_latest_number_wins_and_few_others_change(
    pinned: list[tuple[int, int]], expected: list[int]
) -> None:
    numbers = get_numbers(renumber(TRACKS, [(REFS[k], number) for k, number in pinned], ()))
    assert [numbers[ref] for ref in REFS] == expected
