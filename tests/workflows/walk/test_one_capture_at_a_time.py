"""A capture belongs to the cluster where it was triggered, in any order of key presses."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import timedelta
from pathlib import Path

import pytest
from support.requests import CONFIRM, SHOOT, SKIP, WALK_ON, Request, do, keep_hidden, on
from support.walks.live import ScriptedCamera, WalkHarness, make_walk_result, open_walk_harness
from support.walks.stored import FIRST_DAY

from fieldcam.camera.interface import StereoCamera
from fieldcam.season.commands.captures import correct_tag, retake
from fieldcam.season.commands.checks import remove
from fieldcam.season.commands.navigation import go_to, go_to_next_tree, step
from fieldcam.season.commands.questions import DateChange
from fieldcam.season.commands.state import WalkState
from fieldcam.storage.journal.events import BlockCreated
from fieldcam.types import RawPair, ScanState
from fieldcam.types.state import CameraState
from fieldcam.worker.submission import VerdictReady
from fieldcam.workflows.walk.messages import (
    AnswerRequired,
    Changed,
    Done,
    Refused,
    Saved,
)

BUSY = "A photo is being taken. Wait until it is saved."


class SlowCamera(ScriptedCamera):
    """A camera that signals the start of an exposure and finishes it only when released."""

    def __init__(self) -> None:
        super().__init__()
        self.begun, self.go_on = threading.Event(), threading.Event()
        self.go_on.set()

    def capture(self, deadline_s: float, at_s: float | None = None) -> RawPair:
        self.begun.set()
        assert self.go_on.wait(60)
        return super().capture(deadline_s)


class SlowOpeningCamera(ScriptedCamera):
    """A camera that is slow to open."""

    def __init__(self) -> None:
        super().__init__()
        self.asked, self.go_on = threading.Event(), threading.Event()

    def open(self) -> StereoCamera:
        self.asked.set()
        assert self.go_on.wait(60)
        return super().open()


@pytest.fixture
def walk(tmp_path: Path) -> Iterator[WalkHarness]:
    with open_walk_harness(tmp_path) as found:
        found.camera = SlowCamera()
        yield found


@contextmanager
def exposing(walk: WalkHarness) -> Iterator[None]:
    """Keep a capture in progress at the current cluster for the duration of the context."""
    camera = walk.camera
    assert isinstance(camera, SlowCamera)
    camera.begun.clear()
    camera.go_on.clear()
    walk.send(SHOOT)
    assert camera.begun.wait(60)
    walk.listener.until(lambda state: state.camera is CameraState.EXPOSING)
    yield
    camera.go_on.set()


def wait_until_saved(walk: WalkHarness) -> WalkState:
    walk.listener.next(Saved)
    return walk.listener.next(Changed).state


def test_presses_do_not_queue(walk: WalkHarness) -> None:
    """Pressing Space three times and confirming twice at tag 11 gives one capture."""
    walk.start()
    with exposing(walk):
        for press in (SHOOT, SHOOT, walk.camera.press):
            assert walk.after(press, Refused)[0].message == BUSY
        walk.analysis.outcomes.append(make_walk_result(11))
    walk.listener.next(VerdictReady)
    walk.after(CONFIRM, Done)
    _, state = walk.after(CONFIRM, Refused)
    assert (state.tag_id, [record.tag_id for record in walk.captures]) == (11, [11])
    stop = state.route.find_stop(11)
    assert stop is not None and stop.state is ScanState.MEASURED


DECISIONS: dict[str, Request] = {
    "retake": do(retake),
    "confirm": CONFIRM,
    "hidden": on(None, keep_hidden),
    "remove": on(1, remove),
    "tag": do(correct_tag, 12),
}


@pytest.mark.parametrize("name", DECISIONS)
def test_no_decision_is_made_during_retake(walk: WalkHarness, name: str) -> None:
    walk.start()
    walk.shoot(make_walk_result(11))
    with exposing(walk):
        refused, _ = walk.after(DECISIONS[name], Refused)
        assert refused.message == "A photo of this cluster is being taken. Wait until it appears."
    state = wait_until_saved(walk)
    assert state.tag_id == 11 and not any(each.is_discarded for each in walk.captures)


MOVES: dict[str, Request] = {
    "next": do(step, 1),
    "far": do(go_to, 12),
    "skip": SKIP,
}


@pytest.mark.parametrize("name", MOVES)
def test_late_capture_does_not_move_walk_back(walk: WalkHarness, name: str) -> None:
    walk.start()
    with exposing(walk):
        done, _ = walk.after(MOVES[name], Done)
        assert "was canceled" not in done.message
    state = wait_until_saved(walk)
    assert state.tag_id == 12
    assert [record.taken.tag_expected for record in walk.captures] == [11]
    with exposing(walk):
        pass
    wait_until_saved(walk)
    assert [record.taken.tag_expected for record in walk.captures] == [11, 12]


def test_capture_is_shown_on_return_to_cluster(walk: WalkHarness) -> None:
    walk.start()
    with exposing(walk):
        walk.after(do(step, 1), Done)
        walk.after(do(step, -1), Done)
    state = wait_until_saved(walk)
    assert state.tag_id == 11 and state.shown is not None


@pytest.mark.parametrize("name", MOVES)
def test_moving_on_cancels_queued_capture(tmp_path: Path, name: str) -> None:
    with open_walk_harness(tmp_path) as walk:
        camera = walk.camera = SlowOpeningCamera()
        walk.start()
        assert camera.asked.wait(60)
        walk.send(SHOOT)
        walk.listener.until(lambda state: state.camera is CameraState.EXPOSING)
        done, state = walk.after(MOVES[name], Done)
        assert done.message.endswith("The queued photo of tag 11 was canceled.")
        assert state.camera is not CameraState.EXPOSING
        camera.go_on.set()
        walk.listener.until(lambda state: state.camera is CameraState.READY)
        walk.after(SHOOT, Saved)
        assert [record.taken.tag_expected for record in walk.captures] == [12]


def test_new_tag_joins_tree_where_triggered(tmp_path: Path) -> None:
    """The tag does not join the tree that the operator has reached by the time it is saved."""
    with open_walk_harness(tmp_path) as walk:
        block = walk.store.ensure_block(BlockCreated("South"))
        walk.visit = walk.store.ensure_visit(block, FIRST_DAY)
        walk.camera = SlowCamera()
        walk.start()
        walk.shoot(make_walk_result(5))
        walk.after(WALK_ON, Done)
        with exposing(walk):
            done, _ = walk.after(do(go_to_next_tree), Done)
            assert done.message.startswith("You are at tree 2")
            walk.analysis.outcomes.append(make_walk_result(6))
        walk.listener.next(VerdictReady)
        walk.listener.next(Changed)
        assert walk.store.load_season(block).tree_of == {5: "1", 6: "1"}
        walk.shoot(make_walk_result(7))
        assert walk.store.load_season(block).tree_of[7] == "2"


def test_capture_on_another_day_waits_for_confirmation(walk: WalkHarness) -> None:
    """The camera's own button cannot bypass the question."""
    day = DateChange(FIRST_DAY, FIRST_DAY + timedelta(days=1))
    changes: list[DateChange | None] = [day]
    walk.start(another_day=lambda: changes[-1])
    for press in (SHOOT, lambda: walk.camera.press()):
        refusal, state = walk.after(press, AnswerRequired)
        assert refusal.question == state.question == day
    assert walk.captures == ()
    changes.append(None)
    walk.after(SHOOT, Saved)
