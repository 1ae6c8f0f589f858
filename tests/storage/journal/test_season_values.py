"""What a season tells the screens: the route, the next tag, the counts and the times."""

from collections.abc import Callable
from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import pytest
from support.checking import open_check
from support.factories.results import TAG, encoded, make_analysis_result
from support.requests import Request, apply, choose_other_cluster, do, on, on_list, one_more
from support.walks.stored import FIRST_DAY, SteppingClock, StoredWalk, raw_pair, small_store

from fieldcam.season.commands.checks import remove
from fieldcam.season.commands.location import find_last_walk
from fieldcam.season.commands.navigation import go_to
from fieldcam.season.commands.visit import OpenVisit, VisitReader
from fieldcam.season.queries.history import load_history
from fieldcam.storage.journal import events
from fieldcam.storage.journal.events import (
    Calipered,
    Counted,
    Kept,
    Moved,
    PhotoNoted,
    RoutePlanned,
    SettingChanged,
    Skipped,
    Sprayed,
    TagAssigned,
    TagCorrected,
    Undone,
    WalkOpened,
)
from fieldcam.types import ScanState, Setting, Status, Verdict
from fieldcam.ui.views.check.view import Control


@pytest.fixture
def walk(tmp_path: Path) -> StoredWalk:
    return StoredWalk(small_store(tmp_path))


def take_and_discard(walk: StoredWalk, visit: str) -> None:
    walk.discard(walk.take(visit, 11).key)


def take_again(walk: StoredWalk, visit: str) -> None:
    take_and_discard(walk, visit)
    walk.accept(visit, 11)


def accept_undone(walk: StoredWalk, visit: str) -> None:
    capture = walk.take(visit, 11).key
    walk.read(capture, 11)
    undo_event(walk, Kept(capture))


def wrong_tag_retaken(walk: StoredWalk, visit: str) -> None:
    """Retake a capture of a neighbor's tag, which counts for neither cluster."""
    capture = walk.take(visit, 12).key
    walk.read(capture, 11)
    walk.discard(capture)


HAPPENED: dict[str, tuple[Callable[[StoredWalk, str], object], ScanState, int]] = {
    "taken": (lambda w, v: w.take(v, 11), ScanState.WAITING, 12),
    "read": (lambda w, v: w.read(w.take(v, 11).key, 11), ScanState.MEASURED, 12),
    "accepted": (lambda w, v: w.accept(v, 11), ScanState.MEASURED, 12),
    "to retake": (take_and_discard, ScanState.TODO, 11),
    "retaken": (take_again, ScanState.MEASURED, 12),
    "skipped": (lambda w, v: w.store.append(Skipped(v, 11)), ScanState.SKIPPED, 12),
    "skipped, then taken": (
        lambda w, v: (w.store.append(Skipped(v, 11)), w.accept(v, 11)),
        ScanState.MEASURED,
        12,
    ),
    "skipping undone": (lambda w, v: undo_event(w, Skipped(v, 11)), ScanState.TODO, 11),
    "accepting undone": (accept_undone, ScanState.MEASURED, 12),
    "wrong tag, retaken": (wrong_tag_retaken, ScanState.TODO, 11),
    "tag corrected": (
        lambda w, v: w.store.append(TagCorrected(w.accept(v, 12), 11)),
        ScanState.MEASURED,
        12,
    ),
}


@pytest.mark.parametrize(("happened", "state", "next_tag"), HAPPENED.values(), ids=HAPPENED)
def test_scan_state(
    walk: StoredWalk,
    happened: Callable[[StoredWalk, str], object],
    state: ScanState,
    next_tag: int,
) -> None:
    visit = walk.visit()
    happened(walk, visit)
    route = walk.season.build_route(FIRST_DAY)
    stop = route.find_stop(11)
    assert stop is not None
    assert (stop.state, route.next_tag()) == (state, next_tag)


def test_capture_with_retake_verdict_is_not_done(walk: StoredWalk) -> None:
    visit = walk.visit()
    capture = walk.take(visit, 11).key
    blurred = make_analysis_result(verdict=Verdict(Status.RETAKE), tag=replace(TAG, id=11))
    walk.store.save_result(capture, encoded(blurred), 400.0)
    walk.take(visit, 12)
    walk.store.append(Skipped(visit, 21))
    route = walk.season.build_route(FIRST_DAY)
    assert route.next_tag(12) == 22
    walk.store.append(Skipped(visit, 22))
    assert walk.season.build_route(FIRST_DAY).next_tag(22) == 11


def test_route_lists_planned_then_learned_tags(walk: StoredWalk) -> None:
    assert [s.tag_id for s in walk.season.build_route(FIRST_DAY).stops] == [11, 12, 21, 22]
    walk.store.append(RoutePlanned(walk.block, (22, 21, 99)))
    walk.store.append(TagAssigned(walk.block, 31, "tree 3"))
    route = walk.season.build_route(FIRST_DAY)
    assert [(s.tag_id, s.tree) for s in route.stops] == [
        (22, "tree 2"),
        (21, "tree 2"),
        (99, None),
        (31, "tree 3"),
    ]
    assert route.next_tag(after=31) == 22


def test_next_tag_wraps_around_and_ends(walk: StoredWalk) -> None:
    visit = walk.visit()
    for tag_id in (12, 21, 22):
        walk.accept(visit, tag_id)
    assert walk.season.build_route(FIRST_DAY).next_tag(after=22) == 11
    walk.accept(visit, 11)
    assert walk.season.build_route(FIRST_DAY).next_tag(after=11) is None


def count_before(walk: StoredWalk, day: int) -> int | None:
    return walk.season.load_list(11, FIRST_DAY + timedelta(day)).count_before


def test_other_cluster_than_the_views_suggest_counts_once_it_is_confirmed(walk: StoredWalk) -> None:
    walk.accept(walk.visit(), 11)
    visit = OpenVisit(walk.store, walk.visit())
    for request in do(go_to, 11), on_list(choose_other_cluster):
        apply(visit, request)
    assert count_before(walk, 3) is None and visit.now.load_list(11).needs_check
    open_check(visit, 11, is_at_tree=False).press(Control.CONFIRM)
    assert count_before(walk, 3) == visit.now.load_list(11).present < 5


CORRECTIONS = {
    "removed": (on(5, remove), 4),
    "added": (one_more(), 6),
}


@pytest.mark.parametrize(("correct", "expected"), CORRECTIONS.values(), ids=CORRECTIONS)
def test_count_of_the_last_visit_includes_corrections(
    walk: StoredWalk, correct: Request, expected: int
) -> None:
    walk.accept(walk.visit(), 11)
    for request in do(go_to, 11), correct:
        apply(OpenVisit(walk.store, walk.visit()), request)
    entry = walk.season.entries[-1].id
    assert count_before(walk, 3) == expected
    walk.store.append(Undone(entry))
    assert count_before(walk, 3) == 5


def test_count_of_the_last_visit_uses_only_earlier_measured_scans(walk: StoredWalk) -> None:
    walk.accept(walk.visit(), 11, fruitlets=3)
    capture = walk.store.save(raw_pair(99), walk.visit(3), tag_expected=11, is_followed=True).key
    walk.read(capture, 11, fruitlets=4)
    assert (count_before(walk, 0), count_before(walk, 7)) == (None, 3)
    open_check(OpenVisit(walk.store, walk.visit(3))).press(Control.CONFIRM)
    assert count_before(walk, 7) == 4


def test_cluster_history(walk: StoredWalk) -> None:
    first, second = walk.visit(), walk.visit(3)
    early, late = walk.accept(first, 11, fruitlets=5), walk.take(second, 11).key
    walk.read(late, 11, fruitlets=4)
    walk.store.append(Counted(second, 11, 4))
    walk.store.append(PhotoNoted(late, "leaf"))
    walk.store.append(Calipered(first, 12, number=1, diameter_mm=9.0))
    history = load_history(walk.season, 11)
    captures = [capture for scan, _ in history.days for capture in scan.captures]
    assert [(e.id, e.is_kept) for e in captures] == [(early, True), (late, False)]
    assert [(e.statement.event.describe(), e.capture, e.day.day) for e in history.corrections] == [
        ("kept", early, 21),
        ("counted 4 fruitlets", None, 24),
        ("note: leaf", late, 24),
    ]


def test_latest_result_of_capture_counts(walk: StoredWalk) -> None:
    capture = walk.accept(walk.visit(), 11, fruitlets=5)
    again = walk.read(capture, 11, fruitlets=3)
    assert walk.season.captures[capture].result == again and count_before(walk, 1) == 3


def test_walk_resumes_where_it_stopped(walk: StoredWalk, tmp_path: Path) -> None:
    visit = walk.visit()
    walk.store.append(WalkOpened(walk.block, visit))
    walk.accept(visit, 11)
    walk.take(visit, 12)
    walk.store.close()
    with small_store(tmp_path) as store:
        assert find_last_walk(store) == WalkOpened(walk.block, visit)
        resumed = VisitReader(store, visit)
        assert (resumed.now.tag_id, resumed.build_state().waiting) == (12, 1)
        store.append(Moved(visit, 22))
        assert resumed.now.tag_id == 22


def test_seconds_per_cluster_survive_a_clock_set_back_a_year(tmp_path: Path) -> None:
    clock = SteppingClock()
    walk = StoredWalk(small_store(tmp_path, clock))
    visit = walk.visit()
    for number, tag_id in enumerate(walk.tags):
        if number == 2:
            clock.wall -= timedelta(days=365)
        shutter = clock()
        walk.store.save(raw_pair(number), visit=visit, tag_expected=tag_id, shutter=shutter)
    times = walk.season.visits[FIRST_DAY].compute_times()
    assert [(c.tag_id, c.at_cluster_s, c.since_last_s) for c in times.clusters] == [
        (11, 0.0, None),
        (12, 0.0, 10.0),
        (21, 0.0, 10.0),
        (22, 0.0, 10.0),
    ]
    assert times.median_s == 10.0


def test_pauses_do_not_count_as_work(tmp_path: Path) -> None:
    clock = SteppingClock()
    walk = StoredWalk(small_store(tmp_path, clock))
    visit = walk.visit()
    for tag_id in walk.tags:
        if tag_id == 21:
            clock.wall += timedelta(hours=1)
            clock.boot = "next"
        walk.accept(visit, tag_id)
    times = walk.season.visits[FIRST_DAY].compute_times()
    assert [round(c.since_last_s or 0) > 3600 for c in times.clusters] == [
        False,
        False,
        True,
        False,
    ]
    assert times.median_s is not None and times.median_s < 60
    assert times.duration_s is not None and times.duration_s < 300


def test_blocks_settings_and_sprays(walk: StoredWalk) -> None:
    block, tree = walk.block, "tree 1"
    visit = walk.visit()
    walk.accept(visit, 11)
    walk.take(visit, 12)
    (seen,) = walk.season.visits.values()
    assert (len(walk.season.trees), len(walk.season.tree_of)) == (2, 4)
    assert (seen.day, len(seen.captures), seen.scanned) == (FIRST_DAY, 2, 1)
    walk.store.append(
        SettingChanged(block, Setting.TARGET_FRUIT_PER_TREE, 80.0),
        SettingChanged(block, Setting.BLOOM_CLUSTERS_PER_TREE, 120.0),
        SettingChanged(block, Setting.BLOOM_CLUSTERS_PER_TREE, 130.0, tree),
        SettingChanged(block, Setting.TARGET_FRUIT_PER_TREE, 90.0),
        Sprayed(block, FIRST_DAY, "6-BA", "2 l/ha"),
    )
    assert walk.season.get_settings() == {
        Setting.TARGET_FRUIT_PER_TREE: 90.0,
        Setting.BLOOM_CLUSTERS_PER_TREE: 120.0,
    }
    assert walk.season.get_settings(tree)[Setting.BLOOM_CLUSTERS_PER_TREE] == 130.0
    assert [s.product for s in walk.season.sprays] == ["6-BA"]


def test_capture_is_named_by_its_cluster(walk: StoredWalk) -> None:
    capture = walk.accept(walk.visit(), 17)
    assert walk.season.captures[capture].name == "tag 17 on 21 May 2026, photo 1"


def undo_event(walk: StoredWalk, event: events.Event) -> None:
    walk.store.append(events.Undone(walk.store.append(event)))
