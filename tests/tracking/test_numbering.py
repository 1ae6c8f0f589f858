"""A number is a label, unless a person has entered it."""

from msgspec import structs
from support.factories.clusters import (
    edit_last,
    later,
    list_track_ids,
    made_scan,
    made_view,
    made_visit,
    match_spheres,
    ring,
    track,
)

from fieldcam.tracking.tracks import ScanInput

FIRST, SECOND = made_scan(0, ring()[:3], 0), made_scan(2, later(ring()[:3]), 0)


def list_ids(*scans: ScanInput) -> dict[int, tuple[int, ...]]:
    tracks = track(*scans)
    return dict(zip((each.number for each in tracks), list_track_ids(tracks), strict=True))


def test_labels_of_two_stored_lists_do_not_prevent_their_links() -> None:
    alone = edit_last(SECOND).confirm(is_at_tree=False).scan
    labels = zip(alone.stored.rows, (2, 7, 1), strict=True)
    rows = tuple(structs.replace(row, number=number) for row, number in labels)
    relabeled = alone.with_list(structs.replace(alone.stored, rows=rows))
    first = edit_last(FIRST).confirm(is_at_tree=False).scan
    assert list_ids(first, relabeled) == {1: (0, 0), 2: (1, 1), 3: (2, 2)}


def test_removed_number_is_not_given_out_again() -> None:
    first = edit_last(FIRST)
    without = first.exclude(first.listed.fruitlets[1]).scan
    assert list_ids(without, SECOND) == {1: (0, 0), 3: (2, 2)}
    again = edit_last(without, SECOND)
    returned = again.include(again.listed.unlisted[0]).scan
    assert list_ids(without, returned) == {1: (0, 0), 3: (2, 2), 4: (1,)}


def test_match_with_a_missing_capture_is_ignored() -> None:
    gone = made_visit(0, made_view("gone", ring()[:3]))
    matched = match_spheres(edit_last(gone, SECOND), 0, 1).scan
    assert list_ids(FIRST, matched) == list_ids(FIRST, SECOND)
