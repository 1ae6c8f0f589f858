"""Daily summaries of a cluster and a block, and a cluster's annotation history."""

import re
from pathlib import Path

import pytest
from support.factories.clusters import ring
from support.requests import apply, do, on, on_list, one_more
from support.scans import add_views
from support.walks.stored import FIRST_DAY, StoredWalk, raw_pair, small_store

from fieldcam.season.commands.checks import confirm_list, remove
from fieldcam.season.commands.disk_space import estimate_capture_bytes
from fieldcam.season.commands.navigation import go_to
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.history import ClusterHistory, load_block_days, load_history
from fieldcam.storage.journal.events import Counted, Kept, PhotoNoted, Skipped, TagCorrected, Undone
from fieldcam.storage.store.folder import DiskSpace
from fieldcam.types import SavedCapture
from fieldcam.ui.tui.text.history import format_correction
from fieldcam.workflows.walk.device_status import load_device_status


@pytest.fixture
def walk(tmp_path: Path) -> StoredWalk:
    return StoredWalk(small_store(tmp_path))


def retake(walk: StoredWalk, visit: str, first: SavedCapture) -> str:
    """Replace the first capture of tag 11 with an accepted one that has four fruitlets."""
    again = walk.store.save(raw_pair(9), visit=visit, tag_expected=11, retake_of=first.key).key
    walk.read(again, 11, 4)
    walk.store.append(Kept(again))
    return again


def test_daily_sizes_come_from_finished_scans(walk: StoredWalk) -> None:
    visit, later = walk.visit(), walk.visit(2)
    spheres = ring((9.0, 10.0, 11.0, 12.0, 13.0))
    add_views(walk, 0, spheres[:3], 0)
    add_views(walk, 0, spheres, 35)
    walk.accept(visit, 12, 6)
    walk.read(walk.take(later, 11).key, 11)
    (first, listed), (second, unfinished) = load_tag(walk, 11).days
    assert (first.day, len(first.captures), len(second.captures)) == (FIRST_DAY, 2, 1)
    assert listed is not None and unfinished is None
    assert sorted(each.diameter_mm or 0 for each in listed.fruitlets) == [9, 10, 11, 12, 13]


def test_a_block_is_counted_by_day(walk: StoredWalk) -> None:
    visit, later = walk.visit(), walk.visit(2)
    first = walk.take(visit, 11)
    walk.read(first.key, 11)
    walk.discard(first.key)
    retake(walk, visit, first)
    walk.accept(visit, 21, 2)
    walk.store.append(Skipped(visit, 22))
    walk.take(visit, 12)
    walk.accept(later, 12, 1)
    # One fruit in one photo may be a neighbor's.
    apply(OpenVisit(walk.store, later), on_list(confirm_list, False, tag_id=12))
    walk.visit(3)
    replaced = walk.take(visit, 12).key
    walk.store.save(raw_pair(99), visit=visit, tag_expected=12, retake_of=replaced)
    day, second = load_block_days(walk.season)
    assert (day.finished, day.retaken, day.skipped, day.unanalyzed) == (2, 2, 1, 3)
    assert day.sizes_mm == (9.0, 9.0, 10.0, 10.0, 11.0, 12.0)
    assert (second.finished, second.sizes_mm) == (1, (9.0,))
    assert day.times.duration_s is not None and day.times.duration_s > 0


def test_every_annotation_has_author_and_time(walk: StoredWalk) -> None:
    store, visit = walk.store, walk.visit()
    other = walk.accept(visit, 12)
    store.operator = "Ann"
    walk.read(capture := walk.take(visit, 11).key, 11)
    for event in (
        Kept(capture),
        TagCorrected(capture, 11),
        PhotoNoted(capture, "A leaf."),
        Counted(visit, 11, 5),
        Skipped(visit, 11),
    ):
        store.append(event, why="so")
    store.append(Skipped(visit, 22), PhotoNoted(other, "Elsewhere."))
    store.append(Undone(store.append(PhotoNoted(capture, "Not this."))))
    lines = [format_correction(change) for change in load_tag(walk, 11).corrections]
    assert [re.sub(r"^May 21 09:0\d ", "", each) for each in lines] == [
        "Ann: kept (so)",
        "Ann: tag set to 11 (so)",
        "Ann: note: A leaf. (so)",
        "Ann: counted 5 fruitlets (so)",
        "Ann: skipped (so)",
    ]


def test_history_shows_where_retagged_capture_went(walk: StoredWalk) -> None:
    walk.store.append(TagCorrected(walk.accept(walk.visit(), 11), 12))
    assert [len(load_tag(walk, tag_id).corrections) for tag_id in (11, 12)] == [0, 2]


def test_bytes_per_capture_and_last_camera(walk: StoredWalk) -> None:
    store, folder = walk.store, walk.store.folder.path
    assert estimate_capture_bytes(store) is None and load_device_status(folder).camera is None
    saved = walk.take(walk.visit(), 11)
    image_bytes = saved.left.stat().st_size + saved.right.stat().st_size
    assert estimate_capture_bytes(store) == image_bytes
    result = walk.read(saved.key, 11).file
    assert estimate_capture_bytes(store) == image_bytes + result.bytes
    found = load_device_status(folder)
    assert (found.camera, found.results) == (saved.exposure, (store.objects.path(result.name),))


@pytest.mark.parametrize(("free", "left"), [(999, 0), (1000, 1), (1099, 1), (1100, 2)])
def test_free_space_is_counted_in_captures(
    free: int, left: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(DiskSpace, "free_bytes", free)
    assert DiskSpace(tmp_path, needed=1000).captures_left(100.0) == left


def load_tag(walk: StoredWalk, tag_id: int) -> ClusterHistory:
    return load_history(walk.season, tag_id)


def test_removed_and_hidden_fruitlets_have_no_size(walk: StoredWalk) -> None:
    walk.accept(walk.visit(), 11, 3)
    for request in (do(go_to, 11), on(3, remove), one_more(), one_more()):
        apply(OpenVisit(walk.store, walk.visit()), request)
    (day,) = load_block_days(walk.season)
    assert (day.sizes_mm, walk.season.load_list(11, FIRST_DAY).on_tree) == ((10.0, 11.0), 4)
