"""Daily summaries of a cluster and a block, and a cluster's annotation history."""

from itertools import pairwise
from pathlib import Path

import pytest
from support.factories.clusters import ring
from support.scans import add_views
from support.walks.stored import FIRST_DAY, StoredWalk, raw_pair, small_store

from fieldcam.dataset.history import load_block_days, load_cluster_days
from fieldcam.store.folder import DiskSpace
from fieldcam.store.queries.captures import (
    estimate_bytes_per_capture,
    find_last_camera,
    list_recent_results,
)
from fieldcam.store.queries.history import find_capture_record, list_annotations
from fieldcam.store.rows.annotations import (
    Decision,
    FruitletMark,
    Note,
    Skip,
    TagCorrection,
    TargetCorrection,
)
from fieldcam.types import Action, Answer, MarkKind, SavedCapture


@pytest.fixture
def walk(tmp_path: Path) -> StoredWalk:
    return StoredWalk(small_store(tmp_path))


def retake(walk: StoredWalk, visit: str, first: SavedCapture) -> str:
    """Replace the first capture of tag 11 with an accepted one that has four fruitlets."""
    again = walk.store.save(raw_pair(9), visit=visit, tag_expected=11, retake_of=first.key).key
    walk.read(again, 11, 4)
    walk.store.append(Decision(again, Action.ACCEPT))
    return again


def test_daily_sizes_come_from_finished_scans(walk: StoredWalk) -> None:
    visit, later = walk.visit(), walk.visit(2)
    spheres = ring((9.0, 10.0, 11.0, 12.0, 13.0))
    add_views(walk, 0, spheres[:3], 0)
    add_views(walk, 0, spheres, 35).finish()
    walk.accept(visit, 12, 6)
    walk.read(walk.take(later, 11).key, 11)
    first, second = load_cluster_days(walk.store.database, walk.block, 11)
    assert (first.day, len(first.captures), len(second.captures)) == (FIRST_DAY, 2, 1)
    assert sorted(first.sizes_mm) == pytest.approx([9.0, 10.0, 11.0, 12.0, 13.0])
    assert (second.fruitlets, second.sizes_mm) == (None, ())


def test_removed_fruitlet_has_no_size_and_added_has_one(walk: StoredWalk) -> None:
    capture = walk.accept(walk.visit(), 11, 3)
    record = find_capture_record(walk.store.database, capture)
    assert record is not None and record.result is not None
    result = record.result.id
    by_hand = MarkKind.ADDED_BY_HAND
    walk.store.append(
        FruitletMark.on_fruitlet(MarkKind.NOT_A_FRUITLET, result, 0),
        FruitletMark(by_hand, result=result, diameter_mm=9.5),
        FruitletMark(by_hand, result=result, count=2),
    )
    (day,) = load_cluster_days(walk.store.database, walk.block, 11)
    assert day.sizes_mm == (9.5, 10.0, 11.0)
    (image,) = day.captures
    assert image.result is not None
    assert image.result.by_hand_mm == (9.5, None, None)
    assert image.result.living == len(day.fruitlets or ()) == 5


def test_latest_king_mark_applies_until_undone(walk: StoredWalk) -> None:
    capture = walk.accept(walk.visit(), 11, 3)
    record = find_capture_record(walk.store.database, capture)
    assert record is not None and record.result is not None

    def kings() -> list[int]:
        now = find_capture_record(walk.store.database, capture)
        assert now is not None and now.result is not None
        return [f.id for f in now.result.fruitlets if MarkKind.KING in f.marks]

    marks = [FruitletMark.on_fruitlet(MarkKind.KING, record.result.id, n) for n in (2, 1)]
    ids = [walk.store.append(mark)[0] for mark in marks]
    assert kings() == [1]
    walk.store.undo(ids[1])
    assert kings() == [2]


def test_a_block_is_counted_by_day(walk: StoredWalk) -> None:
    visit, later = walk.visit(), walk.visit(2)
    first = walk.take(visit, 11)
    walk.read(first.key, 11)
    walk.store.append(Decision(first.key, Action.RETAKE))
    retake(walk, visit, first)
    walk.accept(visit, 21, 2)
    walk.store.append(Skip(visit, 22))
    walk.take(visit, 12)
    walk.accept(later, 12, 1)
    walk.visit(3)
    replaced = walk.take(visit, 12).key
    walk.store.save(raw_pair(99), visit=visit, tag_expected=12, retake_of=replaced)
    day, second = load_block_days(walk.store.database, walk.block)
    assert (day.accepted, day.retaken, day.skipped, day.unanalyzed) == (2, 2, 1, 3)
    assert day.sizes_mm == (9.0, 9.0, 10.0, 10.0, 11.0, 12.0)
    assert (second.accepted, second.sizes_mm) == (1, (9.0,))
    assert day.times.duration_s is not None and day.times.duration_s > 0


def test_every_annotation_has_author_and_time(walk: StoredWalk) -> None:
    store, visit = walk.store, walk.visit()
    other = walk.accept(visit, 12)
    store.sign_in("Ann")
    capture = walk.take(visit, 11).key
    result = walk.read(capture, 11)
    sayings = (
        Decision(capture, Action.ACCEPT, Answer.FALLEN),
        FruitletMark(MarkKind.FALLEN, visit=visit, tag_id=11, count=2),
        FruitletMark.on_fruitlet(MarkKind.KING, result, 1),
        TagCorrection(capture, 11),
        TargetCorrection(result, 1),
        Note("A leaf.", capture),
        Skip(visit, 11),
    )
    for saying in sayings:
        store.append(saying, why="so")
    store.append(Skip(visit, 22), Note("Elsewhere.", other))
    store.undo(store.append(Note("Not this.", capture))[0])
    words = list_annotations(store.database, walk.block, 11)
    assert [word.text for word in words] == [
        "accepted, missing fruitlets fallen",
        "2 fallen",
        "a fruitlet: king",
        "tag set to 11",
        "cluster 2 is the target",
        "note: A leaf.",
        "skipped",
    ]
    assert {(word.who, word.why) for word in words} == {("Ann", "so")}
    assert [word.capture for word in words] == [capture, None, *[capture] * 4, None]
    assert all(a.at < b.at for a, b in pairwise(words))
    offset = words[0].at.utcoffset()
    assert offset is not None and offset.total_seconds() == 7200


def test_history_shows_where_retagged_capture_went(walk: StoredWalk) -> None:
    visit = walk.visit()
    capture = walk.accept(visit, 11)
    walk.store.append(TagCorrection(capture, 12))
    assert list_annotations(walk.store.database, walk.block, 11) == ()
    assert len(list_annotations(walk.store.database, walk.block, 12)) == 2


def test_bytes_per_capture_and_last_camera(walk: StoredWalk) -> None:
    database = walk.store.database
    assert estimate_bytes_per_capture(database) is None and find_last_camera(database) is None
    capture = walk.take(walk.visit(), 11).key
    row = find_capture_record(database, capture)
    assert row is not None
    before = estimate_bytes_per_capture(database)
    assert before is not None
    sizes = [
        walk.store.objects.path(name).stat().st_size for name in (row.left_file, row.right_file)
    ]
    assert before == sum(sizes)
    result = walk.read(capture, 11)
    assert (estimate_bytes_per_capture(database) or 0) > before
    camera = find_last_camera(database)
    assert camera is not None
    assert (camera.left_serial, camera.right_serial) == ("L1", "R1")
    assert list_recent_results(database, 3) == (result,)


@pytest.mark.parametrize(("free", "left"), [(999, 0), (1000, 1), (1099, 1), (1100, 2)])
def test_free_space_is_counted_in_captures(
    free: int, left: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(DiskSpace, "free_bytes", free)
    assert DiskSpace(tmp_path, needed=1000).captures_left(100.0) == left
