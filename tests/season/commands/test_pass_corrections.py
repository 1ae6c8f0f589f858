"""Retake, Undo, Tag and Target apply to a whole pass."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from support.factories.clusters import ring
from support.outcomes import read_counted, read_list
from support.requests import SHOOT, START_PREVIEW, STOP_PREVIEW, apply, do, one_more
from support.scans import TAG_ID, add_views
from support.walks.live import open_walk_harness
from support.walks.stepped import SteppedWalk
from support.walks.stored import StoredWalk, small_store

from fieldcam.camera.autocapture.orbit import ARC_VIEWS
from fieldcam.season.commands.calipers import enter_caliper
from fieldcam.season.commands.captures import correct_tag, retake, write_note
from fieldcam.season.commands.errors import ApprovalRequiredError, CommandRefusedError
from fieldcam.season.commands.navigation import go_to, go_to_next_tree
from fieldcam.season.commands.undo import undo_last
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal import events
from fieldcam.storage.journal.entries import IMPORT_OPERATOR
from fieldcam.storage.journal.season import Scan
from fieldcam.types import ScanState
from fieldcam.workflows.walk import messages


@pytest.fixture
def walk(tmp_path: Path) -> Iterator[SteppedWalk]:
    """A walk that has finished one pass of the first tag."""
    with open_walk_harness(tmp_path) as harness:
        started = SteppedWalk(harness)
        started.plug(True)
        started.send(START_PREVIEW)
        started.scan(TAG_ID)
        started.analyze_all()
        yield started


@pytest.fixture
def made(tmp_path: Path) -> Iterator[StoredWalk]:
    with small_store(tmp_path) as store:
        yield StoredWalk(store)


def get_scan(walk: SteppedWalk, tag_id: int = TAG_ID) -> Scan:
    return walk.state.season.get_scan(tag_id, walk.state.day)


def get_state(walk: SteppedWalk, tag_id: int = TAG_ID) -> ScanState:
    return walk.state.season.load_state(tag_id, walk.state.day)


def look_once_more(walk: SteppedWalk) -> None:
    walk.send(SHOOT)
    walk.expose()
    walk.analyze_all()


def swing_again(walk: SteppedWalk) -> None:
    walk.play(walk.hand.hold(2), walk.hand.swing(-80, 2), walk.hand.hold(1))


@pytest.mark.integration
def test_retake_discards_the_pass_with_its_looks_and_takes_another(walk: SteppedWalk) -> None:
    look_once_more(walk)
    walk.send(do(retake))
    done = [each for each in walk.events if isinstance(each, messages.Done)]
    assert "6 photos" in done[-1].message
    assert (get_state(walk), walk.state.fruitlets.fruitlets) == (ScanState.TODO, ())
    swing_again(walk)
    walk.analyze_all(hidden=2)
    assert [each.taken.view for each in get_scan(walk).views] == [1, 2, 3, 4, 5]
    assert [each.number for each in walk.state.fruitlets.fruitlets] == [1, 2, 3, 4, 5]


@pytest.mark.integration
def test_retake_is_undone_in_one_step_and_repeating_it_adds_none(walk: SteppedWalk) -> None:
    before = walk.state.fruitlets
    for command in (retake, retake, undo_last):
        walk.send(do(command))
    assert (get_state(walk), walk.state.fruitlets) == (ScanState.MEASURED, before)


@pytest.mark.integration
def test_undo_removes_one_look(walk: SteppedWalk) -> None:
    look_once_more(walk)
    walk.send(do(undo_last))
    assert len(get_scan(walk).views) == ARC_VIEWS


@pytest.mark.integration
def test_retake_without_a_live_view_discards_one_photo(walk: SteppedWalk) -> None:
    walk.send(STOP_PREVIEW)
    walk.send(one_more())
    walk.send(SHOOT)
    walk.expose()
    walk.analyze_all()
    assert len(get_scan(walk).views) == ARC_VIEWS + 1
    walk.send(do(retake))
    assert len(get_scan(walk).views) == ARC_VIEWS


@pytest.mark.integration
def test_tag_moves_the_whole_pass_with_its_sizes(walk: SteppedWalk) -> None:
    before = read_list(walk.state.fruitlets)
    walk.send(do(correct_tag, 12))
    assert len(walk.harness.analysis.asked) == ARC_VIEWS
    assert (get_state(walk), len(get_scan(walk, 12).views)) == (ScanState.TODO, ARC_VIEWS)
    assert read_list(walk.state.fruitlets) == before
    walk.send(do(undo_last))
    assert (len(get_scan(walk).views), get_state(walk, 12)) == (ARC_VIEWS, ScanState.TODO)


def test_second_retake_discards_the_earlier_photos_after_asking(made: StoredWalk) -> None:
    visit = add_views(made, 0, ring(), 0, 35)
    apply(visit, do(retake))
    with pytest.raises(ApprovalRequiredError):
        apply(visit, do(retake))
    assert len(read_counted(visit)) == 6
    apply(visit, do(retake), is_approved=True)
    assert visit.now.route.get_state(TAG_ID) is ScanState.TODO


def test_pass_is_not_moved_to_where_it_would_not_count(made: StoredWalk) -> None:
    visit = add_views(made, 0, ring(), 0)
    made.store.append(events.Skipped(visit.id, 12))
    with pytest.raises(CommandRefusedError):
        apply(visit, do(correct_tag, 12))
    assert len(visit.now.season.get_scan(TAG_ID, visit.now.day).views) == 1


def test_caliper_size_does_not_stay_with_the_wrong_tag(made: StoredWalk) -> None:
    visit = add_views(made, 0, ring(), 0)
    apply(visit, do(enter_caliper, 9.3))
    with pytest.raises(CommandRefusedError):
        apply(visit, do(correct_tag, 12))
    for request in do(undo_last), do(correct_tag, 12):
        apply(visit, request)
    assert visit.now.load_list(TAG_ID).fruitlets == ()


def test_undo_does_not_take_an_import_apart(made: StoredWalk) -> None:
    made.store.operator = IMPORT_OPERATOR
    visit = add_views(made, 0, ring())
    made.store.operator = "Ann"
    with pytest.raises(CommandRefusedError):
        apply(visit, do(undo_last))


@pytest.mark.integration
def test_views_that_were_rejected_for_their_tag_are_analyzed_again(walk: SteppedWalk) -> None:
    walk.scan(12)
    walk.analyze_all(is_blurred=True)
    asked = len(walk.harness.analysis.asked)
    walk.send(do(correct_tag, 21))
    assert len(walk.harness.analysis.asked) == asked + ARC_VIEWS


@pytest.mark.integration
def test_retake_discards_the_pass_that_was_moved_to_a_finished_tag(walk: SteppedWalk) -> None:
    walk.scan(12)
    walk.analyze_all()
    own = get_scan(walk, 12).views
    walk.send(do(go_to, TAG_ID))
    visit = OpenVisit(walk.harness.store, walk.harness.visit)
    apply(visit, do(correct_tag, 12), is_approved=True)
    walk.send(do(retake))
    assert get_scan(walk, 12).views == own


def test_undo_leaves_what_the_camera_took_by_itself(walk: SteppedWalk) -> None:
    before = walk.state.fruitlets
    walk.send(do(write_note, "hail"))
    for _ in range(2):
        walk.send(do(undo_last))
    assert any(isinstance(event, messages.Refused) for event in walk.events)
    assert (walk.state.fruitlets, len(before.used)) == (before, ARC_VIEWS)


def test_next_tree_can_be_undone_until_a_photo_is_filed_there(made: StoredWalk) -> None:
    visit = add_views(made, 0, ring(), 0)
    apply(visit, do(go_to, 22))
    before = visit.now.location, visit.now.season.trees
    apply(visit, do(go_to_next_tree))
    assert len(visit.now.season.trees) > len(before[1])
    assert apply(visit, do(undo_last)) == "Undone: the move to the next tree."
    assert (visit.now.location, visit.now.season.trees) == before
    apply(visit, do(go_to_next_tree))
    made.take(visit.id, 31)
    for _ in range(2):
        assert "the photo" in apply(visit, do(undo_last))
