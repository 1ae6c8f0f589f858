"""Stored numbers decide which fruitlet a detection is."""

from collections.abc import Collection
from dataclasses import replace

from support.factories.clusters import later, list_track_ids, made_scan, ring, with_numbers

from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import ScanInput

FIRST, SECOND = made_scan(0, ring()[:3], 0), made_scan(2, later(ring()[:3]), 0)


def list_ids(*scans: ScanInput, used: Collection[int] = ()) -> dict[int, tuple[int, ...]]:
    tracks = track_fruitlets(scans, used=used).tracks
    return dict(zip((each.number for each in tracks), list_track_ids(tracks), strict=True))


def test_stored_numbers_outrank_size_and_geometry() -> None:
    scans = with_numbers(FIRST, {0: 7, 1: 2, 2: 1}), with_numbers(SECOND, {0: 2, 1: 7, 2: 1})
    assert list_ids(*scans) == {1: (2, 2), 2: (1, 0), 7: (0, 1)}


def test_detections_without_a_number_follow_the_geometry() -> None:
    first = with_numbers(FIRST, {0: 7, 1: 2, 2: 1})
    assert list_ids(first, SECOND) == {1: (2, 2), 2: (1, 1), 7: (0, 0)}


def test_another_number_starts_another_track() -> None:
    scans = with_numbers(FIRST, {0: 1, 1: 2, 2: 3}), with_numbers(SECOND, {0: 1, 1: 2, 2: 4})
    assert list_ids(*scans) == {1: (0, 0), 2: (1, 1), 3: (2,), 4: (2,)}


def test_retired_number_is_not_given_out_again() -> None:
    first, third = (
        with_numbers(FIRST, {0: 1, 1: 2, 2: 3}),
        made_scan(4, later(later(ring()[:4])), 0),
    )
    assert list_ids(first, SECOND, third, used={4})[5] == (3,)


def test_number_of_a_missing_capture_is_ignored() -> None:
    gone = replace(SECOND, numbers=with_numbers(made_scan(9, ring(), 0), {0: 9}).numbers)
    assert list_ids(FIRST, gone) == list_ids(FIRST, SECOND)
