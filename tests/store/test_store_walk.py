"""The queries behind the screens: route, next tag, history and resume point."""

from collections.abc import Callable
from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import pytest
from support.factories.results import TAG, encoded, make_analysis_result
from support.scans import get_scan
from support.walks.stored import FIRST_DAY, SteppingClock, StoredWalk, raw_pair, small_store

from fieldcam.store.captures import build_result_row, fetch_result
from fieldcam.store.queries.blocks import get_settings, list_blocks, list_sprays, list_visits
from fieldcam.store.queries.captures import CaptureResults
from fieldcam.store.queries.history import (
    find_capture_record,
    list_cluster_captures,
)
from fieldcam.store.queries.walks import (
    compute_visit_times,
    list_pending_captures,
    load_resume_state,
    load_route,
)
from fieldcam.store.rows.annotations import (
    Decision,
    FruitletMark,
    Note,
    Skip,
    TagCorrection,
    TargetCorrection,
)
from fieldcam.store.rows.base import Row
from fieldcam.store.rows.orchard import BlockSetting, Cluster, Route, Spray
from fieldcam.store.rows.walk import AnalysisFailure, Event, EventKind
from fieldcam.store.undo import find_last_undoable
from fieldcam.types import (
    FIRST_UNTAGGED_ID,
    Action,
    ClusterState,
    MarkKind,
    Progress,
    Setting,
    Status,
    Verdict,
)


@pytest.fixture
def walk(tmp_path: Path) -> StoredWalk:
    return StoredWalk(small_store(tmp_path))


def add_decision(walk: StoredWalk, visit: str, action: Action) -> object:
    return walk.store.append(Decision(walk.take(visit, 11).key, action))


def undo_row(walk: StoredWalk, row: Row) -> None:
    walk.store.undo(walk.store.append(row)[0])


def accept_undone(walk: StoredWalk, visit: str) -> None:
    capture = walk.take(visit, 11).key
    walk.read(capture, 11)
    undo_row(walk, Decision(capture, Action.ACCEPT))


def wrong_tag_retaken(walk: StoredWalk, visit: str) -> None:
    """Retake a capture of a neighbor's tag, which counts for neither cluster."""
    capture = walk.take(visit, 12).key
    walk.read(capture, 11)
    walk.store.append(Decision(capture, Action.RETAKE))


HAPPENED: dict[str, tuple[Callable[[StoredWalk, str], object], ClusterState, int]] = {
    "taken": (lambda w, v: w.take(v, 11), ClusterState.WAITING, 12),
    "read": (lambda w, v: w.read(w.take(v, 11).key, 11), ClusterState.UNDECIDED, 12),
    "accepted": (lambda w, v: w.accept(v, 11), ClusterState.ACCEPTED, 12),
    "to retake": (lambda w, v: add_decision(w, v, Action.RETAKE), ClusterState.RETAKE, 11),
    "retaken": (
        lambda w, v: (add_decision(w, v, Action.RETAKE), w.accept(v, 11)),
        ClusterState.ACCEPTED,
        12,
    ),
    "discarded": (lambda w, v: add_decision(w, v, Action.DISCARD), ClusterState.TODO, 11),
    "skipped": (lambda w, v: w.store.append(Skip(v, 11)), ClusterState.SKIPPED, 12),
    "skipped, then taken": (
        lambda w, v: (w.store.append(Skip(v, 11)), w.accept(v, 11)),
        ClusterState.ACCEPTED,
        12,
    ),
    "skipping undone": (lambda w, v: undo_row(w, Skip(v, 11)), ClusterState.TODO, 11),
    "accepting undone": (accept_undone, ClusterState.UNDECIDED, 12),
    "wrong tag, retaken": (wrong_tag_retaken, ClusterState.TODO, 11),
    "tag corrected": (
        lambda w, v: w.store.append(TagCorrection(w.accept(v, 12), 11)),
        ClusterState.ACCEPTED,
        12,
    ),
}


@pytest.mark.parametrize(("happened", "state", "next_tag"), HAPPENED.values(), ids=HAPPENED)
def test_cluster_state(
    walk: StoredWalk,
    happened: Callable[[StoredWalk, str], object],
    state: ClusterState,
    next_tag: int,
) -> None:
    visit = walk.visit()
    happened(walk, visit)
    route = load_route(walk.store.database, visit)
    stop = route.find_stop(11)
    assert stop is not None
    assert (stop.state, route.next_tag()) == (state, next_tag)


def test_accepted_capture_counts_for_tag_it_shows(walk: StoredWalk) -> None:
    visit = walk.visit()
    capture = walk.take(visit, 12).key
    walk.read(capture, 11)
    walk.store.append(Decision(capture, Action.ACCEPT))
    route = load_route(walk.store.database, visit)
    assert {s.tag_id: s.state for s in route.stops if s.state is not ClusterState.TODO} == {
        11: ClusterState.ACCEPTED
    }


def test_capture_with_retake_verdict_is_not_done(walk: StoredWalk) -> None:
    visit = walk.visit()
    capture = walk.take(visit, 11).key
    blurred = make_analysis_result(verdict=Verdict(Status.RETAKE), tag=replace(TAG, id=11))
    walk.store.append(build_result_row(capture, encoded(blurred), 400.0))
    walk.take(visit, 12)
    walk.store.append(Skip(visit, 21))
    route = load_route(walk.store.database, visit)
    assert (route.taken, route.skipped, route.next_tag(12)) == (1, 1, 22)
    walk.store.append(Skip(visit, 22))
    assert load_route(walk.store.database, visit).next_tag(22) == 11
    walk.store.append(Decision(capture, Action.ACCEPT))
    assert load_route(walk.store.database, visit).next_tag(22) is None


def test_route_lists_planned_then_learned_tags(walk: StoredWalk) -> None:
    visit = walk.visit()
    database = walk.store.database
    assert [s.tag_id for s in load_route(database, visit).stops] == [11, 12, 21, 22]
    walk.store.append(Route(walk.block, (22, 21, 99)))
    walk.store.append(Cluster(walk.block, 31, walk.store.ensure_tree(walk.block, "tree 3")))
    route = load_route(database, visit)
    assert [(s.tag_id, s.tree_label) for s in route.stops] == [
        (22, "tree 2"),
        (21, "tree 2"),
        (99, ""),
        (31, "tree 3"),
    ]
    assert route.progress(21) == Progress(tree=1, trees=3, cluster=2, clusters=2)
    assert route.progress(12) is None
    assert route.next_tag(after=31) == 22


def test_next_tag_wraps_around_and_ends(walk: StoredWalk) -> None:
    visit = walk.visit()
    for tag_id in (12, 21, 22):
        walk.accept(visit, tag_id)
    assert load_route(walk.store.database, visit).next_tag(after=22) == 11
    walk.accept(visit, 11)
    assert load_route(walk.store.database, visit).next_tag(after=11) is None


def count_before(walk: StoredWalk, day: int) -> int | None:
    return get_scan(walk, day).load_list().count_before


MARKS: list[tuple[str, Callable[[str, str], FruitletMark | TargetCorrection], int]] = [
    ("struck out", lambda r, v: FruitletMark.on_fruitlet(MarkKind.NOT_A_FRUITLET, r, 0), 4),
    ("fallen", lambda r, v: FruitletMark.on_fruitlet(MarkKind.FALLEN, r, 1), 4),
    ("king", lambda r, v: FruitletMark.on_fruitlet(MarkKind.KING, r, 1), 5),
    ("not in the target", lambda r, v: FruitletMark.on_fruitlet(MarkKind.FALLEN, r, 6), 5),
    ("added", lambda r, v: FruitletMark(MarkKind.ADDED_BY_HAND, result=r, x_px=1.0, y_px=1.0), 6),
    (
        "hidden behind a leaf",
        lambda r, v: FruitletMark(MarkKind.HIDDEN, visit=v, tag_id=11, count=2),
        7,
    ),
    ("missing, so fallen", lambda r, v: FruitletMark(MarkKind.FALLEN, visit=v, tag_id=11), 5),
    ("other cluster", lambda r, v: TargetCorrection(r, 1), 3),
]


@pytest.mark.parametrize(
    ("mark", "expected"), [case[1:] for case in MARKS], ids=[c[0] for c in MARKS]
)
def test_count_of_the_last_visit_includes_corrections(
    walk: StoredWalk,
    mark: Callable[[str, str], FruitletMark | TargetCorrection],
    expected: int,
) -> None:
    first = walk.visit()
    record = find_capture_record(walk.store.database, walk.accept(first, 11))
    assert record is not None and record.result is not None
    (entry,) = walk.store.append(mark(record.result.id, first))
    assert count_before(walk, 3) == expected
    walk.store.undo(entry)
    assert count_before(walk, 3) == 5


def test_count_of_the_last_visit_uses_only_earlier_finished_scans(walk: StoredWalk) -> None:
    walk.accept(walk.visit(), 11, fruitlets=3)
    capture = walk.take(walk.visit(3), 11).key
    walk.read(capture, 11, fruitlets=4)
    assert (count_before(walk, 0), count_before(walk, 7)) == (None, 3)
    walk.store.append(walk.accepted(capture))
    assert count_before(walk, 7) == 4


def test_cluster_history(walk: StoredWalk) -> None:
    first, second = walk.visit(), walk.visit(3)
    early = walk.accept(first, 11, fruitlets=5)
    late = walk.take(second, 11).key
    result = walk.read(late, 11, fruitlets=4)
    walk.store.append(FruitletMark.on_fruitlet(MarkKind.KING, result, 2), Note("leaf", late))
    records = list_cluster_captures(walk.store.database, walk.block, 11)
    assert [(r.id, r.action) for r in records] == [(early, Action.ACCEPT), (late, None)]
    assert records[0].day == FIRST_DAY
    assert records[1].notes == ("leaf",)
    summary = records[1].result
    assert summary is not None
    assert summary.living == 4
    assert [f.marks for f in summary.fruitlets if f.marks] == [(MarkKind.KING,)]
    assert [f.diameter_mm for f in summary.fruitlets if f.in_target] == [9.0, 10.0, 11.0, 12.0]
    assert len(fetch_result(walk.store.database, summary.id).target) == 4


def test_latest_result_of_capture_counts(walk: StoredWalk) -> None:
    visit = walk.visit()
    capture = walk.accept(visit, 11, fruitlets=5)
    again = walk.read(capture, 11, fruitlets=3)
    record = find_capture_record(walk.store.database, capture)
    assert record is not None
    assert record.result is not None
    assert (record.result.id, record.result.living) == (again, 3)


def test_walk_resumes_where_it_stopped(walk: StoredWalk, tmp_path: Path) -> None:
    visit = walk.visit()
    walk.accept(visit, 11)
    pending = walk.take(visit, 12)
    walk.store.append(AnalysisFailure(pending.key, "crashed", "The analysis stopped."))
    walk.store.close()
    with small_store(tmp_path) as store:
        found = load_resume_state(store.database)
        assert found is not None
        assert (found.visit, found.tag_id, found.undecided) == (visit, 12, (pending.key,))
        (waiting,) = list_pending_captures(store.database)
        assert (waiting.saved, waiting.failures) == (pending, 1)
        (decision,) = store.append(Decision(pending.key, Action.ACCEPT))
        after = load_resume_state(store.database)
        assert after is not None
        assert after.tag_id == 21
        last = find_last_undoable(store.database, store.identity.device, visit)
        assert last is not None
        assert last.id == decision
        tree = store.ensure_tree(walk.block, "tree 3")
        store.append(Event(EventKind.WENT_TO, visit, tag_id=22, tree=tree))
        jumped = load_resume_state(store.database)
        assert jumped is not None
        assert jumped.tag_id == 22
        store.append(Event(EventKind.VISIT_ENDED, visit))
        assert load_resume_state(store.database) is None
        assert load_resume_state(store.database, visit) is not None


def test_seconds_per_cluster_survive_a_clock_set_back_a_year(tmp_path: Path) -> None:
    clock = SteppingClock()
    walk = StoredWalk(small_store(tmp_path, clock))
    visit = walk.visit()
    for number, tag_id in enumerate(walk.tags):
        if number == 2:
            clock.wall -= timedelta(days=365)
        shutter = clock()
        saved = walk.store.save(raw_pair(number), visit=visit, tag_expected=tag_id, shutter=shutter)
        walk.store.append(Decision(saved.key, Action.ACCEPT))
    times = compute_visit_times(walk.store.database, visit)
    assert [(c.tag_id, c.at_cluster_s, c.since_last_s) for c in times.clusters] == [
        (11, 20.0, None),
        (12, 20.0, 30.0),
        (21, 20.0, 30.0),
        (22, 20.0, 30.0),
    ]
    assert times.median_s == 30.0


def test_pauses_do_not_count_as_work(tmp_path: Path) -> None:
    clock = SteppingClock()
    walk = StoredWalk(small_store(tmp_path, clock))
    visit = walk.visit()
    for tag_id in walk.tags:
        if tag_id == 21:
            clock.wall += timedelta(hours=1)
            clock.boot = "next"
        walk.accept(visit, tag_id)
    times = compute_visit_times(walk.store.database, visit)
    assert [round(c.since_last_s or 0) > 3600 for c in times.clusters] == [
        False,
        False,
        True,
        False,
    ]
    assert times.median_s is not None and times.median_s < 60
    assert times.duration_s is not None and times.duration_s < 300


def test_blocks_settings_and_sprays(walk: StoredWalk) -> None:
    database, block = walk.store.database, walk.block
    visit = walk.visit()
    walk.accept(visit, 11)
    walk.take(visit, 12)
    (summary,) = list_blocks(database)
    assert (summary.trees, summary.clusters, summary.visits) == (2, 4, 1)
    (seen,) = list_visits(database, block)
    assert seen.day == FIRST_DAY
    assert (seen.captures, seen.accepted) == (2, 1)
    tree = walk.store.ensure_tree(block, "tree 1")
    walk.store.append(
        BlockSetting(block, Setting.TARGET_FRUIT_PER_TREE, 80.0),
        BlockSetting(block, Setting.BLOOM_CLUSTERS_PER_TREE, 120.0),
        BlockSetting(block, Setting.BLOOM_CLUSTERS_PER_TREE, 130.0, tree),
        BlockSetting(block, Setting.TARGET_FRUIT_PER_TREE, 90.0),
        Spray(block, FIRST_DAY, "6-BA", "2 l/ha"),
    )
    assert get_settings(database, block) == {
        Setting.TARGET_FRUIT_PER_TREE: 90.0,
        Setting.BLOOM_CLUSTERS_PER_TREE: 120.0,
    }
    assert get_settings(database, block, tree)[Setting.BLOOM_CLUSTERS_PER_TREE] == 130.0
    assert [s.product for s in list_sprays(database, block)] == ["6-BA"]


@pytest.mark.parametrize(
    ("tag_id", "cluster"), [(17, "tag 17"), (FIRST_UNTAGGED_ID + 3, "cluster 3")]
)
def test_capture_is_named_by_its_cluster(tag_id: int, cluster: str) -> None:
    image = CaptureResults("", None, FIRST_DAY, tag_id, 1, None, None)
    assert image.name == f"{cluster} on 21 May 2026, view 1"
