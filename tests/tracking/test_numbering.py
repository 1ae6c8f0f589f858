"""The numbers that name fruitlets."""

from dataclasses import replace

import pytest
from support.factories.clusters import FIRST_DAY, later, list_track_ids, made_scan, ring

from fieldcam.tracking.numbering import apply_operator_numbers
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import (
    ClusterRecords,
    ClusterVisit,
    Label,
    Track,
    TrackedVisit,
    get_numbers,
)
from fieldcam.types import FruitletRef, MatchAnnotation, Presence, Sighting

REFS = [FruitletRef("result", n) for n in range(4)]
TRACKS = [
    Track(n, {FIRST_DAY: TrackedVisit(Sighting(Presence.SIZED, 12.0 - n), (ref,))})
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
    given = tuple((REFS[k], number) for k, number in pinned)
    records = ClusterRecords((ClusterVisit(FIRST_DAY, ()),), pinned=given)
    numbers = get_numbers(apply_operator_numbers(TRACKS, records))
    assert [numbers[ref] for ref in REFS] == expected


def label(result: str, numbers: dict[int, int]) -> tuple[Label, ...]:
    return tuple(Label(FruitletRef(result, k), "series", number) for k, number in numbers.items())


def list_ids(records: ClusterRecords) -> dict[int, tuple[int, ...]]:
    tracks = track_fruitlets(records).tracks
    return dict(zip((each.number for each in tracks), list_track_ids(tracks), strict=True))


VISITS = made_scan(0, ring()[:3], 0), made_scan(2, later(ring()[:3]), 0)
FIRST = label("0/0", {0: 1, 1: 2, 2: 3})


def test_stored_numbers_outrank_size_and_geometry() -> None:
    labels = label("0/0", {0: 7, 1: 2, 2: 1}) + label("2/0", {0: 2, 1: 7, 2: 1})
    assert list_ids(ClusterRecords(VISITS, labels=labels)) == {1: (2, 2), 2: (1, 0), 7: (0, 1)}


def test_only_detections_without_a_number_get_a_new_label() -> None:
    new = track_fruitlets(ClusterRecords(VISITS, labels=FIRST)).new_labels
    assert new == label("2/0", {0: 1, 1: 2, 2: 3})


def test_merging_two_tracks_retires_the_higher_number() -> None:
    split = ClusterRecords(VISITS, labels=FIRST + label("2/0", {0: 1, 1: 2, 2: 4}))
    assert list_ids(split) == {1: (0, 0), 2: (1, 1), 3: (2,), 4: (2,)}
    merged = replace(
        split,
        visits=(*VISITS, made_scan(4, later(later(ring()[:4])), 0)),
        matches=(MatchAnnotation(FruitletRef("2/0", 2), FruitletRef("0/0", 2)),),
    )
    assert list_ids(merged) == {1: (0, 0, 0), 2: (1, 1, 1), 3: (2, 2, 2), 5: (3,)}
