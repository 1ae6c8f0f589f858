"""A capture belongs to the cluster where it was triggered, in any order of key presses."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import timedelta
from pathlib import Path

import pytest
from support.walks.live import ScriptedCamera, WalkHarness, make_walk_result, open_walk_harness
from support.walks.stored import FIRST_DAY

from fieldcam.camera.interface import StereoCamera
from fieldcam.store.queries.blocks import get_tree_by_tag
from fieldcam.store.queries.history import list_visit_captures
from fieldcam.store.rows.orchard import Block
from fieldcam.types import Answer, CaptureRecord, ClusterState, RawPair
from fieldcam.types.commands import (
    Command,
    CorrectTag,
    FinishScan,
    GoTo,
    MarkMissing,
    NextTree,
    Retake,
    Shoot,
    SkipCluster,
    Step,
    Strike,
    SwitchTarget,
)
from fieldcam.types.events import (
    Changed,
    DateChange,
    DateConfirmationRequested,
    Done,
    Refused,
    Saved,
    VerdictReady,
)
from fieldcam.types.state import CameraState, WalkState

BUSY = "A photo is being taken. Wait until it is saved."


class SlowCamera(ScriptedCamera):
    """A camera that signals the start of an exposure and finishes it only when released."""

    def __init__(self) -> None:
        super().__init__()
        self.begun, self.go_on = threading.Event(), threading.Event()
        self.go_on.set()

    def capture(self, deadline_s: float) -> RawPair:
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
    walk.live.submit(Shoot())
    assert camera.begun.wait(60)
    walk.listener.until(lambda state: state.camera is CameraState.EXPOSING)
    yield
    camera.go_on.set()


def list_captures(walk: WalkHarness) -> list[CaptureRecord]:
    return list(list_visit_captures(walk.store.database, walk.visit))


def wait_until_saved(walk: WalkHarness) -> WalkState:
    walk.listener.next(Saved)
    return walk.listener.next(Changed).state


def test_presses_do_not_queue(walk: WalkHarness) -> None:
    """Pressing Space three times and Enter twice at tag 11 gives one capture, which is kept."""
    walk.start()
    with exposing(walk):
        for press in (Shoot(), Shoot(), walk.camera.press):
            assert walk.after(press, Refused)[0].message == BUSY
        walk.analysis.outcomes.append(make_walk_result(11))
    walk.listener.next(VerdictReady)
    walk.after(FinishScan(), Done)
    _, state = walk.after(FinishScan(), Refused)
    assert (state.tag_id, [record.tag_id for record in list_captures(walk)]) == (12, [11])
    stop = state.route.find_stop(11)
    assert stop is not None and stop.state is ClusterState.ACCEPTED


DECISIONS: dict[str, Command] = {
    "finish": FinishScan(),
    "retake": Retake(),
    "fallen": MarkMissing(Answer.FALLEN),
    "hidden": MarkMissing(Answer.HIDDEN),
    "target": SwitchTarget(),
    "strike": Strike(1),
    "tag": CorrectTag(12),
}


@pytest.mark.parametrize("name", DECISIONS)
def test_no_decision_is_made_during_retake(walk: WalkHarness, name: str) -> None:
    walk.start()
    walk.shoot(make_walk_result(11))
    with exposing(walk):
        refused, _ = walk.after(DECISIONS[name], Refused)
        assert refused.message == "A photo of this cluster is being taken. Wait until it appears."
    state = wait_until_saved(walk)
    assert state.tag_id == 11 and all(record.action is None for record in list_captures(walk))


MOVES: dict[str, Command] = {
    "next": Step(1),
    "far": GoTo(12),
    "skip": SkipCluster(),
}


@pytest.mark.parametrize("name", MOVES)
def test_late_capture_does_not_move_walk_back(walk: WalkHarness, name: str) -> None:
    walk.start()
    with exposing(walk):
        done, _ = walk.after(MOVES[name], Done)
        assert "was canceled" not in done.message
    state = wait_until_saved(walk)
    assert state.tag_id == 12
    assert [record.tag_expected for record in list_captures(walk)] == [11]
    with exposing(walk):
        pass
    wait_until_saved(walk)
    assert [record.tag_expected for record in list_captures(walk)] == [11, 12]


def test_capture_is_shown_on_return_to_cluster(walk: WalkHarness) -> None:
    walk.start()
    with exposing(walk):
        walk.after(Step(1), Done)
        walk.after(Step(-1), Done)
    state = wait_until_saved(walk)
    assert state.tag_id == 11 and state.shown is not None


@pytest.mark.parametrize("name", MOVES)
def test_moving_on_cancels_queued_capture(tmp_path: Path, name: str) -> None:
    with open_walk_harness(tmp_path) as walk:
        camera = walk.camera = SlowOpeningCamera()
        walk.start()
        assert camera.asked.wait(60)
        walk.live.submit(Shoot())
        walk.listener.until(lambda state: state.camera is CameraState.EXPOSING)
        done, state = walk.after(MOVES[name], Done)
        assert done.message.endswith("The queued photo of tag 11 was canceled.")
        assert state.camera is not CameraState.EXPOSING
        camera.go_on.set()
        walk.listener.until(lambda state: state.camera is CameraState.READY)
        walk.after(Shoot(), Saved)
        assert [record.tag_expected for record in list_captures(walk)] == [12]


def test_new_tag_joins_tree_where_triggered(tmp_path: Path) -> None:
    """The tag does not join the tree that the operator has reached by the time it is saved."""
    with open_walk_harness(tmp_path) as walk:
        block = walk.store.ensure_block(Block("South"))
        walk.visit = walk.store.ensure_visit(block, FIRST_DAY)
        walk.camera = SlowCamera()
        walk.start()
        walk.shoot(make_walk_result(5))
        walk.after(FinishScan(), Done)
        with exposing(walk):
            done, _ = walk.after(NextTree(), Done)
            assert done.message.startswith("You are at tree 2")
            walk.analysis.outcomes.append(make_walk_result(6))
        walk.listener.next(VerdictReady)
        walk.listener.next(Changed)
        assert get_tree_by_tag(walk.store.database, block) == {5: "1", 6: "1"}
        walk.shoot(make_walk_result(7))
        assert get_tree_by_tag(walk.store.database, block)[7] == "2"


def test_capture_on_another_day_waits_for_confirmation(walk: WalkHarness) -> None:
    """The camera's own button cannot bypass the question."""
    day = DateChange(FIRST_DAY, FIRST_DAY + timedelta(days=1))
    asked = [day, day, None]
    walk.start(another_day=lambda: asked.pop(0))
    for press in (Shoot(), lambda: walk.camera.press()):
        doubt, _ = walk.after(press, DateConfirmationRequested)
        assert doubt.day == day
    assert list_captures(walk) == []
    walk.after(Shoot(), Saved)
