"""On an unplanned route, the first capture of a tag adds it to the current tree."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.results import encoded
from support.requests import CONFIRM, do, on_list
from support.walks.live import WalkHarness, make_walk_result
from support.walks.stored import StoredWalk, small_store

from fieldcam.season.commands.captures import correct_tag, retake
from fieldcam.season.commands.checks import reopen
from fieldcam.season.commands.navigation import go_to, go_to_next_tree
from fieldcam.season.commands.state import WalkState
from fieldcam.season.commands.undo import undo_last
from fieldcam.storage.journal.events import RoutePlanned, TagAssigned
from fieldcam.types import AnalysisResult, ReasonCode, Status
from fieldcam.worker.submission import VerdictReady
from fieldcam.workflows.walk.messages import ApprovalRequested, Done, Refused

RETAKE = Status.RETAKE


class BareWalk(StoredWalk):
    """A walk of a block that has only a name."""

    tags = ()


@pytest.fixture
def walk(tmp_path: Path) -> Iterator[WalkHarness]:
    with small_store(tmp_path) as store:
        made = BareWalk(store)
        found = WalkHarness(made, made.visit())
        yield found
        found.live.close()


def list_stops(state: WalkState) -> list[tuple[str | None, int]]:
    return [(stop.tree, stop.tag_id) for stop in state.route.stops]


def take(walk: WalkHarness, tag_id: int) -> WalkState:
    """Take a photo that shows the given tag, and confirm its list."""
    walk.shoot(make_walk_result(tag_id))
    return walk.after(CONFIRM, Done)[1]


def test_each_new_tag_joins_current_tree(walk: WalkHarness) -> None:
    state = walk.start()
    assert (state.tag_id, state.learning, state.route.stops) == (None, True, ())
    take(walk, 5)
    take(walk, 3)
    done, state = walk.after(do(go_to_next_tree), Done)
    assert (done.message, state.tree) == (
        "You are at tree 2. Each new tag is added to the route.",
        "2",
    )
    refused, _ = walk.after(do(go_to_next_tree), Refused)
    assert refused.message == "Tree 2 has no clusters yet."
    state = take(walk, 8)
    assert list_stops(state) == [("1", 5), ("1", 3), ("2", 8)]
    assert (state.tag_id, state.learning, state.tree) == (8, False, "2")


def test_press_after_a_restart_learns_the_next_tag_of_the_tree(walk: WalkHarness) -> None:
    walk.start()
    take(walk, 5)
    walk.after(do(go_to_next_tree), Done)
    take(walk, 8)
    take(walk, 9)
    walk.live.close()
    walk.start()
    assert list_stops(take(walk, 3)) == [("1", 5), ("2", 8), ("2", 9), ("2", 3)]


def test_tags_of_unknown_trees_have_no_next_tree(walk: WalkHarness) -> None:
    walk.store.append(TagAssigned(walk.made.block, 5), TagAssigned(walk.made.block, 6))
    before = walk.start()
    refused, state = walk.after(do(go_to_next_tree), Refused)
    assert "Setup" in refused.message
    assert (state.tag_id, state.route) == (before.tag_id, before.route)


def test_new_tag_gets_a_normal_verdict_and_decision(walk: WalkHarness) -> None:
    walk.start()
    state = walk.shoot()
    assert state.tag_id is None and state.shown is not None
    walk.analysis.waiting[0].set_result(encoded(make_walk_result(7)))
    assert walk.listener.next(VerdictReady).tag_id == 7
    done, state = walk.after(CONFIRM, Done)
    assert done.message.startswith("Tag 7: confirmed")


def test_late_result_joins_tree_where_captured(walk: WalkHarness) -> None:
    walk.start()
    take(walk, 5)
    walk.shoot()
    walk.after(do(go_to_next_tree), Done)
    walk.analysis.waiting[0].set_result(encoded(make_walk_result(6)))
    walk.listener.next(VerdictReady)
    _, state = walk.after(do(go_to, 6), Done)
    assert list_stops(state) == [("1", 5), ("1", 6)]


def test_revisited_tree_keeps_its_tags_together(walk: WalkHarness) -> None:
    walk.start()
    take(walk, 5)
    walk.after(do(go_to_next_tree), Done)
    take(walk, 8)
    walk.after(do(go_to, 5), Done)
    walk.after(on_list(reopen), Done)
    walk.shoot(make_walk_result(6, status=RETAKE, code=ReasonCode.WRONG_TAG))
    walk.analysis.outcomes.append(make_walk_result(6))
    _, state = walk.after(do(correct_tag, 6), VerdictReady)
    assert list_stops(state) == [("1", 5), ("1", 6), ("2", 8)]


def test_capture_without_tag_is_retaken_or_tagged_by_hand(walk: WalkHarness) -> None:
    walk.start()
    no_tag = make_walk_result(5, status=RETAKE, code=ReasonCode.NO_TAG)
    walk.shoot(untagged(no_tag))
    state = walk.shoot(untagged(no_tag))
    assert state.shown is not None and state.shown.capture.taken.retake_of is not None
    done, state = walk.after(do(retake), Done)
    assert (done.message, state.tag_id) == ("Retake the photo.", None)
    walk.analysis.outcomes.append(make_walk_result(9))
    _, state = walk.after(do(correct_tag, 9), VerdictReady)
    assert (state.tag_id, list_stops(state)) == (9, [("1", 9)])
    refused, _ = walk.after(do(correct_tag, 587), Refused)
    assert refused.message == "There is no tag 587. Tags range from 0 to 586."


def test_already_captured_tag_gives_warning(walk: WalkHarness) -> None:
    walk.start()
    take(walk, 5)
    state = walk.shoot(make_walk_result(5))
    assert (state.tag_id, state.warnings) == (5, ("Tag 5 was already photographed on this visit.",))
    assert list_stops(state) == [("1", 5)]


def test_tag_outside_planned_route_needs_confirmation(walk: WalkHarness) -> None:
    take_planned(walk)
    question, _ = walk.after(do(correct_tag, 40), ApprovalRequested)
    assert question.message.startswith("Tag 40 is not on this route.")
    walk.analysis.outcomes.append(make_walk_result(40))
    _, state = walk.after(question.approve, VerdictReady)
    assert [tag for _, tag in list_stops(state)] == [5, 40, 6]
    _, state = walk.after(do(undo_last), Done)
    assert [tag for _, tag in list_stops(state)] == [5, 6]


def take_planned(walk: WalkHarness) -> None:
    """Capture tag 40 where tag 5 of tree 1 was expected; tag 6 is in tree 2."""
    walk.start()
    take(walk, 5)
    walk.after(do(go_to_next_tree), Done)
    take(walk, 6)
    walk.store.append(RoutePlanned(walk.made.block, (5, 6)))
    walk.after(do(go_to, 5), Done)
    walk.after(on_list(reopen), Done)
    walk.shoot(make_walk_result(40, status=RETAKE, code=ReasonCode.WRONG_TAG))


def test_a_learned_route_is_walked_again_in_its_order(walk: WalkHarness) -> None:
    walk.start()
    for tag_id in (5, 3):
        take(walk, tag_id)
    walk.after(do(go_to_next_tree), Done)
    take(walk, 8)
    walk.live.close()
    walk.visit = walk.made.visit(2)
    state = walk.start()
    assert (state.tag_id, state.next_tag) == (5, 3)
    done, state = walk.after(do(go_to_next_tree), Done)
    assert (done.message, state.tag_id) == ("Tree 2.", 8)


def untagged(result: AnalysisResult) -> AnalysisResult:
    return replace(result, tag=None)
