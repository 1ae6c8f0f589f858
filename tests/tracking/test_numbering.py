"""A number is a label, unless a person has entered it."""

from dataclasses import replace

from support.factories.clusters import (
    edit_last,
    later,
    list_track_ids,
    made_scan,
    ring,
    with_numbers,
)

from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import ScanInput

FIRST, SECOND = made_scan(0, ring()[:3], 0), made_scan(2, later(ring()[:3]), 0)


def list_ids(*scans: ScanInput) -> dict[int, tuple[int, ...]]:
    tracks = track_fruitlets(scans).tracks
    return dict(zip((each.number for each in tracks), list_track_ids(tracks), strict=True))


def test_typed_number_changes_only_that_of_the_row_that_had_it() -> None:
    assert list_ids(with_numbers(FIRST, {0: 3}), SECOND) == {1: (2, 2), 2: (1, 1), 3: (0, 0)}


def test_detections_without_a_number_follow_the_geometry() -> None:
    first = with_numbers(FIRST, {0: 7, 1: 2, 2: 1})
    assert list_ids(first, SECOND) == {1: (2, 2), 2: (1, 1), 7: (0, 0)}


def test_labels_of_two_stored_lists_do_not_prevent_their_links() -> None:
    alone = edit_last(with_numbers(SECOND, {0: 2, 1: 7, 2: 1})).confirm(is_at_tree=False).scan
    first = edit_last(FIRST).confirm(is_at_tree=False).scan
    assert list_ids(first, replace(alone, entries=())) == {1: (0, 0), 2: (1, 1), 3: (2, 2)}


def test_removed_number_is_not_given_out_again() -> None:
    first = edit_last(FIRST)
    without = first.exclude(first.listed.fruitlets[1]).scan
    assert list_ids(without, SECOND) == {1: (0, 0), 3: (2, 2), 4: (1,)}


def test_number_of_a_missing_capture_is_ignored() -> None:
    gone = replace(SECOND, entries=with_numbers(made_scan(9, ring(), 0), {0: 9}).entries)
    assert list_ids(FIRST, gone) == list_ids(FIRST, SECOND)
