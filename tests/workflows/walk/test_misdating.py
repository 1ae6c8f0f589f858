"""Fruit that has grown within a visit asks about the date, and its photos move to the right one."""

from collections.abc import Callable, Iterator, Sequence
from datetime import timedelta
from functools import partial
from pathlib import Path
from unittest.mock import patch

import pytest
from support.factories.clusters import Sphere, later, ring, zigzag
from support.requests import CONFIRM, REFRESH, SHOOT, SKIP, START_PREVIEW, do, on_list
from support.walks.live import open_walk_harness
from support.walks.stepped import SteppedWalk
from support.walks.stored import FIRST_DAY, START, SteppingClock, StoredWalk, small_store

from fieldcam.season.commands.captures import confirm_date, retake
from fieldcam.season.commands.checks import reopen
from fieldcam.season.commands.navigation import go_to
from fieldcam.season.commands.questions import DateChange, Growth
from fieldcam.season.commands.undo import undo_last
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal.entries import Moment
from fieldcam.storage.journal.events import Calipered
from fieldcam.types import ScanState
from fieldcam.workflows.walk import messages
from fieldcam.workflows.walk.misdating import find_first_of_today, refile

TODAY = FIRST_DAY + timedelta(days=4)
GROWN = later(ring())


@pytest.fixture
def walk(tmp_path: Path) -> Iterator[SteppedWalk]:
    """A walk that has circled tag 11."""
    with open_walk_harness(tmp_path) as harness:
        walk = SteppedWalk(harness)
        walk.plug(True)
        circle(walk, 11, ring())
        yield walk


def circle(walk: SteppedWalk, tag_id: int, spheres: Sequence[Sphere]) -> None:
    walk.send(START_PREVIEW)
    walk.play(walk.hand.walk_to(None, seconds=1))
    walk.scan(tag_id)
    if walk.state.scan_state is ScanState.SKIPPED:  # It gets no loop without a key.
        walk.send(SHOOT)
        walk.expose()
    with patch("support.walks.stepped.ring", lambda without: spheres):
        walk.analyze_all()


def get_growth(walk: SteppedWalk) -> Growth:
    assert isinstance(walk.state.question, Growth)
    return walk.state.question


def read_sizes(walk: SteppedWalk, tag_id: int = 11) -> dict[int, list[float]]:
    """Return a cluster's sizes by the number of days since the first."""
    lists = walk.harness.made.season.load_lists(tag_id).by_day
    return {
        (day - FIRST_DAY).days: sorted(round(row.diameter_mm or 0, 1) for row in listed.fruitlets)
        for day, listed in lists.items()
    }


def move_photos(walk: SteppedWalk) -> None:
    store, block = walk.harness.store, walk.harness.made.block
    store.transact(refile, store, block, FIRST_DAY, get_growth(walk).first, TODAY)


def retake_loop(walk: SteppedWalk) -> None:
    walk.send(do(retake))


def retake_and_skip(walk: SteppedWalk) -> None:
    walk.send(do(retake))
    walk.send(SKIP)


def undo_everything(walk: SteppedWalk) -> None:
    for _ in range(2):  # Those are the reopening and the confirmation.
        walk.send(do(undo_last))
    walk.send(do(retake))


@pytest.mark.parametrize("is_restarted", [False, True])
@pytest.mark.parametrize("make_room", [retake_loop, retake_and_skip, undo_everything])
def test_each_visit_keeps_its_loop_whatever_was_discarded(
    walk: SteppedWalk, make_room: Callable[[SteppedWalk], None], is_restarted: bool
) -> None:
    walk.send(CONFIRM)
    first = read_sizes(walk)
    if is_restarted:
        walk.restart()
    walk.send(on_list(reopen))
    make_room(walk)
    walk.send(do(go_to, 11))
    circle(walk, 11, GROWN)
    move_photos(walk)
    grown_mm = sorted(round(sphere.diameter_mm or 0, 1) for sphere in GROWN)
    assert read_sizes(walk) == {**first, 4: grown_mm}
    assert walk.harness.made.season.load_list(11, FIRST_DAY).is_confirmed


def test_moving_the_photos_can_be_undone(walk: SteppedWalk) -> None:
    retake_loop(walk)
    circle(walk, 11, GROWN)
    before = read_sizes(walk)
    move_photos(walk)
    store = walk.harness.store
    store.transact(undo_last, OpenVisit(store, walk.harness.made.visit(4)))
    assert read_sizes(walk) == before


def test_question_holds_the_walk_until_it_is_answered(walk: SteppedWalk) -> None:
    retake_loop(walk)
    circle(walk, 11, GROWN)
    walk.restart()
    growth = get_growth(walk)
    circle(walk, 12, ring())
    walk.send(SKIP)
    assert messages.AnswerRequired(growth) in walk.events
    assert list(walk.state.season.clusters) == [11]
    walk.send(do(confirm_date, 11, FIRST_DAY))
    walk.restart()
    circle(walk, 12, ring())
    assert walk.state.question is None and read_sizes(walk, 12)


def test_new_date_holds_the_automatic_photos_until_it_is_answered(tmp_path: Path) -> None:
    changes: list[DateChange | None] = [None]
    with open_walk_harness(tmp_path) as harness:
        start = partial(harness.start, another_day=lambda: changes[-1])
        with patch.object(harness, "start", start):
            walk = SteppedWalk(harness)
        walk.plug(True)
        walk.send(START_PREVIEW)
        walk.play(walk.hand.walk_to(11))
        changes.append(DateChange(FIRST_DAY, TODAY))
        walk.play(walk.hand.hold(3))
        assert (walk.state.question, harness.captures) == (changes[-1], ())
        changes.append(None)
        walk.send(REFRESH)
        walk.play(walk.hand.hold(1))
        assert walk.state.question is None and harness.captures


def test_answer_covers_only_the_photos_before_it(walk: SteppedWalk) -> None:
    retake_loop(walk)
    circle(walk, 11, GROWN)
    walk.send(do(confirm_date, 11, FIRST_DAY))
    retake_loop(walk)
    circle(walk, 11, GROWN)
    assert walk.state.question is None
    retake_loop(walk)
    circle(walk, 11, later(GROWN))
    assert get_growth(walk).tag_id == 11


def test_open_question_follows_a_restart_on_the_right_day(walk: SteppedWalk) -> None:
    retake_loop(walk)
    circle(walk, 11, GROWN)
    walk.harness.visit = walk.harness.made.visit(4)
    walk.restart()
    assert (walk.state.day, get_growth(walk).day) == (TODAY, FIRST_DAY)


@pytest.mark.parametrize("spheres", [ring(), zigzag(12.0, 0.5)], ids=["same", "other"])
def test_ordinary_retake_asks_nothing(walk: SteppedWalk, spheres: Sequence[Sphere]) -> None:
    walk.restart()
    retake_loop(walk)
    circle(walk, 11, spheres)
    assert walk.state.question is None and walk.state.fruitlets.used


def test_photos_since_a_restart_may_be_of_either_day(walk: SteppedWalk) -> None:
    walk.restart()
    circle(walk, 12, ring())
    walk.send(do(go_to, 11))
    retake_loop(walk)
    circle(walk, 11, GROWN)
    growth = get_growth(walk)
    assert growth.earliest.id == walk.state.season.get_scan(12, FIRST_DAY).captures[0].id
    move_photos(walk)
    assert (list(read_sizes(walk)), list(read_sizes(walk, 12))) == ([0, 4], [0])


def test_earlier_return_to_a_cluster_may_be_of_either_day(walk: SteppedWalk) -> None:
    for tag_id in 12, 21:
        circle(walk, tag_id, ring())
    for tag_id, spheres in (12, ring()), (11, GROWN):
        walk.send(do(go_to, tag_id))
        retake_loop(walk)
        circle(walk, tag_id, spheres)
    assert get_growth(walk).earliest.id == walk.state.season.get_scan(12, FIRST_DAY).active[0].id


def test_retake_that_was_undone_stays_undone(walk: SteppedWalk) -> None:
    first = read_sizes(walk)
    retake_loop(walk)
    walk.send(do(undo_last))
    retake_loop(walk)
    circle(walk, 11, GROWN)
    move_photos(walk)
    assert read_sizes(walk)[0] == first[0]


@pytest.mark.parametrize(("hours_ago", "is_of_today"), [(1, True), (96, False)])
def test_running_time_tells_a_corrected_clock_from_a_new_day(
    tmp_path: Path, hours_ago: int, is_of_today: bool
) -> None:
    clock = SteppingClock()
    with small_store(tmp_path, clock) as store:
        made = StoredWalk(store)
        store.append(Calipered(made.visit(), 11, number=1, diameter_mm=9.0))
        clock.boot = "second boot"
        key = store.append(Calipered(made.visit(), 12, number=1, diameter_mm=12.0))
        boot_ns = clock().boot_ns + hours_ago * 3600 * 10**9
        now = Moment(START + timedelta(days=4), clock.boot, boot_ns)
        first = find_first_of_today(made.season, FIRST_DAY, store.identity.device, now)
        assert (first and first.id) == (key if is_of_today else None)
        if first is not None:
            refile(store, made.block, FIRST_DAY, first, TODAY)
            days = [list(cluster.scans) for cluster in made.season.clusters.values()]
            assert days == [[FIRST_DAY], [TODAY]]
