"""Passes through a real walk and store, and the commands that follow them."""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from itertools import product
from pathlib import Path

import pytest
from support.commands import COMMANDS, Case
from support.factories.clusters import Pose, made_view, ring
from support.factories.results import encoded
from support.gestures import LOOPS
from support.outcomes import Rows, read_counted, read_list
from support.requests import CONFIRM, SHOOT, STOP_PREVIEW, Request, ask, do, keep_hidden, on
from support.walks.grown import photograph
from support.walks.live import WalkHarness, open_walk_harness
from support.walks.revisited import DAYS, GONE, Revisited
from support.walks.stepped import SteppedWalk
from support.walks.stored import FIRST_DAY, list_actions

from fieldcam.camera.autocapture.orbit import ARC_VIEWS
from fieldcam.season.commands.captures import retake
from fieldcam.season.commands.checks import Pick, match
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.navigation import go_to, go_to_next_tree, step
from fieldcam.season.commands.undo import undo_last
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal.events import BlockCreated, ListProposed, Moved
from fieldcam.types import Action, ScanState
from fieldcam.types.fruitlet_lists import MAX_TURN_DEG, NextStep
from fieldcam.ui.views.walk import WalkView
from fieldcam.worker.submission import VerdictReady
from fieldcam.workflows.walk import messages

TAGS, NEW = (11, 12, 21), 99


def start(harness: WalkHarness, is_automatic: bool = True) -> SteppedWalk:
    walk = SteppedWalk(harness)
    walk.plug(True)
    walk.send(ask("set_preview", True, is_automatic))
    return walk


@pytest.fixture
def harness(tmp_path: Path) -> Iterator[WalkHarness]:
    with open_walk_harness(tmp_path, DAYS) as found:
        yield found


@pytest.fixture
def second(harness: WalkHarness) -> SteppedWalk:
    """A walk after a visit on which the first cluster had six fruitlets."""
    Revisited(harness.made, "", harness.visit).photograph(harness.made.visit(), ring(), Pose())
    return start(harness)


def list_captures(walk: SteppedWalk) -> list[tuple[int | None, object]]:
    tags = (capture.taken.tag_expected for capture in walk.harness.captures)
    return list(zip(tags, list_actions(walk.state.season, walk.state.day), strict=True))


@pytest.mark.integration
def test_late_results_go_to_their_tag_and_leave_the_next_pass_alone(harness: WalkHarness) -> None:
    walk = start(harness)
    walk.scan(11)
    walk.play(walk.hand.walk_to(12), walk.hand.hold(0.5), walk.hand.swing(40, 1))
    walk.analyze_all()
    assert (walk.state.tag_id, walk.state.route.stops[0].state) == (12, ScanState.MEASURED)
    assert not any(e.next_step for e in walk.events if isinstance(e, VerdictReady))
    walk.play(walk.hand.swing(40, 1), walk.hand.stay())
    walk.analyze_all()
    assert list_captures(walk) == [(n, Action.ACCEPT) for n in (11, 12) for _ in range(ARC_VIEWS)]
    # Each later view is searched where the earlier ones found the cluster.
    asked = [each for _, each in harness.analysis.asked if each.tag_id == 11]
    assert [each.cluster_mm is None for each in asked] == [True, False, True, False, False]


def test_rings_start_at_the_last_analyzed_view_and_end_with_the_pass(harness: WalkHarness) -> None:
    walk = start(harness)
    walk.play(walk.hand.walk_to(11), walk.hand.hold(0.5), walk.hand.swing(40, 1))
    sources = [harness.previews.source]
    while walk.analyze():
        sources.append(harness.previews.source)
    unanalyzed, first, second, *_ = sources
    assert unanalyzed is None and first is not None and second is not None
    assert first.time_s < second.time_s <= walk.hand.time_s and len(second.fruitlets) == 6
    walk.play(walk.hand.swing(40, 1), walk.hand.stay())
    walk.analyze_all()
    assert harness.previews.source is None


def test_previews_are_rarer_only_while_the_operator_waits(harness: WalkHarness) -> None:
    walk = start(harness)
    intervals_s = walk.intervals_s
    walk.play(walk.hand.walk_to(11), walk.hand.hold(0.5), walk.hand.swing(80, 2))
    (usual_s,) = set(intervals_s)
    walk.play(walk.hand.stay())
    assert intervals_s[-1] > 2 * usual_s
    walk.play(walk.hand.walk_to(None, seconds=1.5))
    assert intervals_s[-1] > 2 * usual_s
    walk.play(walk.hand.walk_to(12))
    first = len(intervals_s) - 1  # The first frame with the next tag.
    walk.play(walk.hand.hold(0.5), walk.hand.swing(80, 2))
    assert set(intervals_s[first:]) == {usual_s} and walk.subjects[-1][0] == 12
    walk.play(walk.hand.stay())
    walk.analyze_all()
    walk.play(walk.hand.hold(0.125))
    assert intervals_s[-1] == usual_s


def test_waiting_view_is_preloaded_during_the_one_before(harness: WalkHarness) -> None:
    walk = start(harness)
    walk.scan(11)
    walk.analyze_all()
    # The second view did not exist yet when the first was submitted.
    assert harness.analysis.preloaded == [saved for saved, _ in harness.analysis.asked[2:]]


@pytest.mark.integration
def test_restart_analyzes_the_views_of_a_pass_as_followed(harness: WalkHarness) -> None:
    walk = start(harness)
    walk.scan(11)
    walk.restart()
    walk.analyze_all()
    asked = [(each.tag_id, each.is_followed) for _, each in harness.analysis.asked]
    assert asked[-ARC_VIEWS:] == [(11, True)] * ARC_VIEWS


@pytest.mark.integration
def test_pass_is_the_same_on_a_later_visit(second: SteppedWalk) -> None:
    second.play(second.hand.walk_to(11), second.hand.hold(0.5))
    second.analyze_all()
    assert (second.state.fruitlets.next_step, list_captures(second)) == ("retake", [(11, None)])
    second.play(second.hand.swing(80, 2), second.hand.stay())
    second.analyze_all()
    assert list_captures(second) == [(11, Action.ACCEPT)] * ARC_VIEWS


def test_blurred_view_of_a_pass_is_no_retake(harness: WalkHarness) -> None:
    walk = start(harness)
    walk.scan(11)
    walk.analyze(is_blurred=True)
    walk.analyze_all()
    assert not harness.now.visit.retaken


def test_press_beside_a_confirmed_cluster_is_for_the_next_one(harness: WalkHarness) -> None:
    walk = start(harness)
    walk.send(ask("set_preview", True, False))
    walk.play(walk.hand.walk_to(11), walk.hand.hold(0.5))
    walk.send(SHOOT)
    walk.expose()
    walk.analyze_all()
    walk.send(CONFIRM)
    walk.play(walk.hand.walk_to(None), walk.hand.hold(0.5))
    walk.send(SHOOT)
    walk.expose()
    assert [capture.tag_id for capture in harness.captures] == [11, 12]


def test_short_pass_counts_only_if_a_person_confirms_it(second: SteppedWalk) -> None:
    second.play(second.hand.walk_to(11), second.hand.hold(0.5), second.hand.swing(20, 0.5))
    second.analyze_all()
    second.play(second.hand.stay())
    assert second.state.scan_state is ScanState.TODO
    view = WalkView(second.state)
    assert view.band.tune is not None and view.can_check and not view.is_check_due
    second.send(CONFIRM)
    assert second.state.route.get_state(11) is ScanState.MEASURED
    assert list_captures(second) == [(11, Action.ACCEPT)] * 2


@pytest.mark.integration
@pytest.mark.parametrize(("degrees", "views"), [(80, ARC_VIEWS + 1), (60, ARC_VIEWS)])
def test_missing_fruitlet_gets_one_more_look_and_then_a_check(
    second: SteppedWalk, degrees: float, views: int
) -> None:
    second.scan(11, degrees)
    second.analyze_all(hidden=GONE)
    listed = second.state.fruitlets
    assert listed.next_step.is_move and listed.turn_deg <= MAX_TURN_DEG
    for _ in range(2):
        second.play(second.hand.swing(-25, 1), second.hand.hold(1))
        second.analyze_all(hidden=GONE)
    assert (second.state.fruitlets.next_step, len(list_captures(second))) == ("confirm", views)
    second.send(CONFIRM)
    assert second.state.scan_state is ScanState.MEASURED


@pytest.mark.integration
def test_loop_gets_one_more_look_only_for_a_hidden_fruitlet(second: SteppedWalk) -> None:
    hand = second.hand
    hand.yaw_deg, hand.rise_deg = LOOPS["oval"][0]
    second.play(hand.walk_to(11), hand.hold(1), hand.trace(LOOPS["oval"], 7), hand.stay())
    second.analyze_all(hidden=GONE)
    views = len(list_captures(second))
    assert second.state.fruitlets.next_step is NextStep.CONFIRM
    (missing,) = second.state.fruitlets.missing
    second.send(on(missing.number, keep_hidden))
    assert second.state.fruitlets.next_step.is_move
    second.send(SHOOT)
    second.expose()
    second.analyze_all(hidden=GONE)
    assert (second.state.fruitlets.next_step, len(list_captures(second))) == ("confirm", views + 1)


def test_one_usable_view_of_a_pass_does_not_complete_a_first_visit(harness: WalkHarness) -> None:
    walk = start(harness)
    walk.scan(11)
    walk.analyze(hidden=GONE)
    for _ in range(2):
        walk.analyze_all(is_blurred=True)
        walk.play(walk.hand.hold(1))
    assert walk.state.fruitlets.next_step is NextStep.CONFIRM
    assert list_captures(walk) == [(11, Action.ACCEPT)] + [(11, Action.RETAKE)] * ARC_VIEWS


def test_press_while_unplugged_is_refused_and_the_walk_goes_on(harness: WalkHarness) -> None:
    walk = start(harness)
    walk.plug(False)
    for command in (SHOOT, do(step, 1), SHOOT):
        walk.send(command)
    assert sum(isinstance(each, messages.Refused) for each in walk.events) == 2
    walk.plug(True)
    walk.scan(12)
    assert list_captures(walk) == [(12, None)] * ARC_VIEWS


def learn_route(harness: WalkHarness) -> str:
    block = harness.store.ensure_block(BlockCreated("South"))
    harness.visit = harness.store.ensure_visit(block, FIRST_DAY)
    return block


@pytest.mark.parametrize("is_automatic", [False, True])
def test_glance_does_not_add_a_tag(harness: WalkHarness, is_automatic: bool) -> None:
    learn_route(harness)
    walk = start(harness, is_automatic)
    walk.play(walk.hand.walk_to(NEW), walk.hand.hold(3))
    walk.analyze_all(is_blurred=True)
    assert (walk.state.tag_id, walk.state.route.stops) == (NEW, ())


@pytest.mark.parametrize("is_analyzed", [False, True])
def test_retake_removes_the_tag_that_a_photo_added(harness: WalkHarness, is_analyzed: bool) -> None:
    learn_route(harness)
    walk = start(harness)
    walk.play(walk.hand.walk_to(NEW), walk.hand.hold(1))
    if is_analyzed:
        walk.analyze_all()
        assert [stop.tag_id for stop in walk.state.route.stops] == [NEW]
    walk.send(do(retake))
    walk.analyze_all()
    assert walk.state.route.stops == ()


@pytest.mark.integration
def test_new_tag_joins_the_current_tree_with_a_later_view(harness: WalkHarness) -> None:
    block = learn_route(harness)
    walk = start(harness)
    walk.scan(5)
    walk.analyze_all()
    walk.send(do(go_to_next_tree))
    walk.scan(6)
    walk.analyze(is_blurred=True)
    walk.analyze_all()
    assert harness.store.load_season(block).tree_of == {5: "1", 6: "2"}


@pytest.fixture
def scanned(harness: WalkHarness) -> SteppedWalk:
    """A second visit, whose first pass lacks a fruitlet."""
    for tag_id in TAGS:
        photograph(harness.made, harness.made.visit(), tag_id, [e.diameter_mm for e in ring()])
    walk = start(harness)
    walk.scan(TAGS[0], 60)
    walk.analyze_all(hidden=GONE)
    return walk


def check_command(walk: SteppedWalk, name: str, row: int, other: int) -> None:
    """Check that a command is refused or does what it says, and that undo takes it back."""
    walk.send(STOP_PREVIEW)  # The end of a pass is a step of its own.
    walk.expose()
    if walk.state.tag_id is None:
        walk.send(do(go_to, TAGS[0]))
    case = Case(OpenVisit(walk.harness.store, walk.harness.visit), row, other)
    request, check = COMMANDS[name](case)
    before, entries = read_all(walk), case.before.season.entries
    message = send_confirmed(walk, request)
    new = (each for each in case.visit.now.season.entries if each not in entries)
    has_written = any(not isinstance(each.events[0], Moved | ListProposed) for each in new)
    if message is None:
        assert not has_written
    else:
        assert check(message), message
    if has_written:
        assert send_confirmed(walk, do(undo_last)) is not None
        assert read_all(walk) == before


def send_confirmed(walk: SteppedWalk, request: Request) -> str | None:
    """Send a request, answer yes if asked, and return its message or None if it is refused."""
    known = len(walk.events)
    walk.send(request)
    for each in walk.events[known:]:
        if isinstance(each, messages.ApprovalRequested):
            each.approve()
            walk.settle()
    done = (each for each in walk.events[known:] if isinstance(each, messages.Done))
    return next((each.message for each in done), None)


def read_all(walk: SteppedWalk) -> list[tuple[Rows, Rows]]:
    """Return each cluster's list, and its rows that count, on which all three places agree."""
    visit = OpenVisit(walk.harness.store, walk.harness.visit)
    return [(read_list(visit.now.load_list(each)), read_counted(visit, each)) for each in TAGS]


def check_confirmation(walk: SteppedWalk, tag_id: int, index: int) -> None:
    def read_figures() -> list[object]:
        rows = visit.now.load_list(tag_id).fruitlets
        return [(e.presence, e.diameter_mm, e.rate_mm_per_day, e.found_as) for e in rows]

    visit = OpenVisit(walk.harness.store, walk.harness.visit)
    rows = visit.now.load_list(tag_id).fruitlets
    if rated := [each for each in rows if each.refs and each.rate_mm_per_day is not None]:
        row, before = rated[index % len(rated)], read_figures()
        walk.send(do(match, Pick.of(tag_id, walk.state.day, row), row.number))
        assert read_figures() == before


def check_next_day(walk: SteppedWalk, tag_id: int) -> None:
    """Check that a later scan, with all of its matches confirmed, changes no earlier link."""

    def read_links() -> dict[int, float]:
        rows = walk.harness.made.season.load_list(tag_id, walk.state.day).fruitlets
        return {each.number: each.confidence for each in rows}

    def scan_and_take_back() -> None:
        made = walk.harness.made
        visit = OpenVisit(walk.harness.store, made.visit(DAYS + 1))
        result = made_view("", ring(), Pose(orbit_deg=7)).result
        assert result.tag is not None
        read = encoded(replace(result, tag=replace(result.tag, id=tag_id)))
        walk.harness.store.save_result(made.take(visit.id, tag_id).key, read, 1.0)
        for row in visit.now.load_list(tag_id).fruitlets:
            if row.refs and row.earlier_refs:
                match(visit, Pick.of(tag_id, visit.now.day, row), row.number)
        assert read_links() == before
        raise CommandRefusedError("This rolls the transaction back.")

    before = read_links()
    with suppress(CommandRefusedError):
        walk.harness.store.transact(scan_and_take_back)


@pytest.mark.integration
@pytest.mark.parametrize("is_confirmed", [False, True])
def test_each_command_does_what_it_says_and_can_be_undone(
    scanned: SteppedWalk, is_confirmed: bool
) -> None:
    if is_confirmed:
        scanned.send(CONFIRM)
    for name, row in product(COMMANDS, range(6)):
        scanned.send(do(go_to, TAGS[0]))
        check_command(scanned, name, row, row + 1)


@pytest.mark.integration
def test_confirming_or_scanning_again_changes_no_link(scanned: SteppedWalk) -> None:
    check_confirmation(scanned, TAGS[0], 0)
    check_next_day(scanned, TAGS[0])
