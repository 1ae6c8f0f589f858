"""The live walk saves captures first, stores decisions as events and survives errors."""

from collections.abc import Callable, Iterator
from concurrent.futures import Future
from pathlib import Path
from time import monotonic

import pytest
from support.factories.results import encoded
from support.requests import CONFIRM, RESTART, SHOOT, SKIP, WALK_ON, Request, do, on
from support.walks.live import (
    PATIENCE_S,
    ScriptedCamera,
    WalkHarness,
    make_walk_result,
    open_walk_harness,
)

from fieldcam.camera.interface import StereoCamera
from fieldcam.errors import (
    AnalysisError,
    AnalysisTimeoutError,
    FlashError,
    StorageFullError,
    WorkerStoppedError,
)
from fieldcam.season.commands.captures import correct_tag, retake, write_note
from fieldcam.season.commands.checks import remove
from fieldcam.season.commands.foreign_tags import OtherBlocks
from fieldcam.season.commands.navigation import go_to, step
from fieldcam.season.commands.state import Stage, WalkState
from fieldcam.season.commands.undo import undo_last
from fieldcam.storage.journal.events import RoutePlanned
from fieldcam.types import Expectation, RawPair, ReasonCode, ScanState
from fieldcam.types import Status as VerdictStatus
from fieldcam.types.state import AnalysisState, AnalysisStatus, CameraState
from fieldcam.worker.submission import AnalysisFailed, VerdictReady
from fieldcam.workflows.walk.capture import CaptureLoop
from fieldcam.workflows.walk.messages import (
    ApprovalRequested,
    CameraFailed,
    Changed,
    Done,
    Refused,
    Saved,
    StorageFailed,
)

RETAKE = VerdictStatus.RETAKE


@pytest.fixture
def walk(tmp_path: Path) -> Iterator[WalkHarness]:
    with open_walk_harness(tmp_path) as found:
        yield found


@pytest.fixture
def later(tmp_path: Path) -> Iterator[WalkHarness]:
    """A walk two days after a visit on which tag 11 was accepted with five fruitlets."""
    with open_walk_harness(tmp_path, days_later=2) as found:
        found.made.accept(found.made.visit(), 11)
        yield found


def state_of(walk: WalkHarness, tag_id: int) -> ScanState:
    stop = walk.now.route.find_stop(tag_id)
    assert stop is not None
    return stop.state


def test_a_walk_begins_at_the_first_cluster(walk: WalkHarness) -> None:
    state = walk.start()
    assert (state.tag_id, state.next_tag, state.shown) == (11, 12, None)


def test_first_state_waits_for_no_question_if_the_camera_reports_meanwhile(
    walk: WalkHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    published = []
    outdated = [True]
    update = CaptureLoop.update
    load = OtherBlocks.load

    def update_unless_outdated(*arguments):
        if outdated:
            return not outdated.pop()
        published.append(update(*arguments))
        return published[-1]

    def load_slowly(*arguments):
        was_published.set_result(any(published))
        return load(*arguments)

    was_published = Future()
    monkeypatch.setattr(CaptureLoop, "update", update_unless_outdated)
    monkeypatch.setattr(OtherBlocks, "load", load_slowly)
    walk.start()
    assert was_published.result(PATIENCE_S)


class DarkOnceCamera(ScriptedCamera):
    """A camera whose first capture is dark."""

    def capture(self, deadline_s: float, at_s: float | None = None) -> RawPair:
        if self.taken == 0:
            self.taken += 1
            raise FlashError("The flash did not fire.", "Wait until it is charged.")
        return super().capture(deadline_s)


def test_failed_capture_leaves_camera_open(tmp_path: Path) -> None:
    with open_walk_harness(tmp_path) as walk:
        walk.camera = DarkOnceCamera()
        walk.start()
        error, state = walk.after(SHOOT, CameraFailed)
        assert error.error.message == "The flash did not fire."
        assert state.camera is CameraState.READY
        walk.after(SHOOT, Saved)
        assert (walk.camera.opened, walk.camera.closed) == (1, 0)


def test_capture_is_saved_analyzed_and_accepted(walk: WalkHarness) -> None:
    walk.start()
    state = walk.shoot()
    assert state.shown is not None
    assert (state.shown.stage, state.waiting) == (Stage.ANALYZING, 1)
    walk.analysis.waiting[0].set_result(encoded(make_walk_result(11)))
    verdict = walk.listener.next(VerdictReady)
    state = walk.listener.next(Changed).state
    assert (verdict.tag_id, state.waiting) == (11, 0)
    assert state.shown is not None and len(state.shown.numbers) == 5
    walk.after(CONFIRM, Done)
    assert walk.shoot().tag_id == 12


def test_ten_captures_do_not_wait_for_the_analysis(
    walk: WalkHarness, note: Callable[[str], None]
) -> None:
    walk.start()
    began = monotonic()
    for _ in range(10):
        walk.after(SHOOT, Saved)
    note(f"ten captures were saved in {monotonic() - began:.2f} s, none analyzed")
    assert len(walk.captures) == 10


@pytest.mark.integration
def test_unplugged_camera_is_reported_and_reopened(walk: WalkHarness) -> None:
    walk.start()
    walk.camera.plugged = False
    error, state = walk.after(SHOOT, CameraFailed)
    assert error.error.hint == "Plug it in."
    assert state.camera is CameraState.LOST
    assert "No camera answers." in walk.after(SHOOT, Refused)[0].message
    walk.camera.plugged = True
    walk.listener.until(lambda state: state.camera is CameraState.READY)
    assert walk.shoot().camera is CameraState.READY
    assert walk.camera.opened == 2


def test_lost_camera_is_reported_before_closing(walk: WalkHarness) -> None:
    walk.start()
    walk.camera.plugged = False
    with walk.camera.held():
        _, state = walk.after(SHOOT, CameraFailed)
        assert (state.camera, walk.camera.closed) == (CameraState.LOST, 0)


def test_walk_can_start_without_a_camera(walk: WalkHarness) -> None:
    walk.camera.plugged = False
    if walk.start().camera is not CameraState.LOST:
        walk.listener.until(lambda state: state.camera is CameraState.LOST)
    assert any(isinstance(event, CameraFailed) for event in walk.listener.events)


def test_full_disk_is_detected_before_flash(
    walk: WalkHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    walk.start()

    def full() -> None:
        raise StorageFullError("Only 3 MB are free.")

    with monkeypatch.context() as patch:
        patch.setattr(walk.store.space, "check", full)
        error, _ = walk.after(SHOOT, StorageFailed)
    assert "3 MB" in error.error.message
    assert walk.camera.taken == 0
    assert walk.shoot().shown is not None


def test_failed_analysis_keeps_capture(walk: WalkHarness) -> None:
    walk.start()
    walk.analysis.outcomes.append(AnalysisError("The analysis crashed in the middle."))
    error, state = walk.after(SHOOT, AnalysisFailed)
    assert error.error.message == "The analysis crashed in the middle."
    assert state.shown is not None
    assert (state.shown.stage, state.shown.failure) == (Stage.FAILED, error.error.message)
    assert (state.waiting, state.failed) == (0, 1)


def test_timed_out_analysis_is_retried_once(walk: WalkHarness) -> None:
    walk.start()
    late = AnalysisTimeoutError("The analysis did not answer.")
    state = walk.shoot(late)
    assert (state.waiting, state.failed) == (1, 0)
    walk.analysis.waiting[0].set_exception(late)
    error = walk.listener.next(AnalysisFailed)
    assert error.error is late
    state = walk.listener.next(Changed).state
    assert (state.waiting, state.failed, len(walk.analysis.asked)) == (0, 1, 2)


def test_captures_wait_for_stopped_worker(walk: WalkHarness) -> None:
    walk.start()
    walk.analysis.status = AnalysisStatus(AnalysisState.STOPPED)
    walk.analysis.outcomes.append(WorkerStoppedError("The analysis has stopped."))
    state = walk.shoot()
    assert (state.waiting, state.analysis.state) == (1, AnalysisState.STOPPED)
    walk.analysis.outcomes.append(make_walk_result(11))
    _, state = walk.after(RESTART, VerdictReady)
    assert state.waiting == 0


def test_retry_of_failed_analysis_is_shown(walk: WalkHarness) -> None:
    """The retry is requested with R on the Device screen, and a second failure is shown again."""
    walk.start()
    failed = AnalysisError("The analysis crashed.")
    walk.analysis.outcomes.append(failed)
    _, state = walk.after(SHOOT, AnalysisFailed)
    assert state.shown is not None and state.shown.stage is Stage.FAILED
    _, state = walk.after(RESTART, Done)
    assert state.shown is not None and state.shown.stage is Stage.ANALYZING
    walk.analysis.waiting[-1].set_exception(failed)
    walk.listener.next(AnalysisFailed)
    state = walk.listener.next(Changed).state
    assert state.shown is not None and state.shown.stage is Stage.FAILED


def test_unanalyzed_captures_of_earlier_day_are_analyzed(later: WalkHarness) -> None:
    left = later.made.take(later.made.visit(), 12)
    later.analysis.outcomes.append(make_walk_result(12))
    later.start()
    assert later.analysis.asked == [(left, Expectation(12))]


def test_a_walk_resumes_where_it_stopped(walk: WalkHarness) -> None:
    walk.start()
    walk.shoot(make_walk_result(11))
    walk.after(WALK_ON, Done)
    walk.shoot()
    walk.live.close()
    walk.analysis.asked.clear()
    walk.analysis.outcomes.append(make_walk_result(12))
    state = walk.start()
    assert state.tag_id == 12 and state.shown is not None
    assert [asked for _, asked in walk.analysis.asked] == [Expectation(12)]
    if state.waiting:
        state = walk.listener.until(lambda state: state.waiting == 0)
    assert state.shown is not None and state.shown.stage is Stage.ANALYZED


def test_only_a_listed_fruitlet_can_be_removed(walk: WalkHarness) -> None:
    walk.start()
    walk.shoot(make_walk_result(11, 3))
    walk.after(on(1, remove), Done)
    _, state = walk.after(on(9, remove), Refused)
    assert state.shown is not None and len(state.shown.numbers) == 2


def test_wrong_tag_is_reported_and_not_accepted(walk: WalkHarness) -> None:
    walk.start()
    state = walk.shoot(make_walk_result(12, status=RETAKE, code=ReasonCode.WRONG_TAG))
    assert state.shown is not None and state.shown.capture.wrong_tag == 12
    walk.after(CONFIRM, Refused)
    walk.analysis.outcomes.append(make_walk_result(12))
    _, state = walk.after(do(correct_tag, 12), VerdictReady)
    assert walk.analysis.asked[-1][1] == Expectation(12)
    assert (state.tag_id, state.shown is not None) == (12, True)
    assert (state_of(walk, 11), state_of(walk, 12)) == (ScanState.TODO, ScanState.MEASURED)


@pytest.mark.parametrize("tag_id", [-1, 587])
def test_out_of_range_tag_is_rejected(walk: WalkHarness, tag_id: int) -> None:
    walk.start()
    walk.shoot(make_walk_result(11))
    refused, state = walk.after(do(correct_tag, tag_id), Refused)
    assert refused.message == f"There is no tag {tag_id}. Tags range from 0 to 586."
    assert state.route.find_stop(tag_id) is None


def test_operator_overrides_misread_tag(walk: WalkHarness) -> None:
    walk.start()
    walk.shoot(make_walk_result(99, status=RETAKE, code=ReasonCode.WRONG_TAG))
    walk.analysis.outcomes.append(make_walk_result(99))
    _, state = walk.after(do(correct_tag, 11), VerdictReady)
    # If 11 were still expected, the decoded tag would always be reported as wrong.
    assert walk.analysis.asked[-1][1].tag_id == 99
    assert (state.tag_id, state.warnings) == (11, ())
    assert state_of(walk, 11) is ScanState.MEASURED


def test_completed_tag_gives_warning(walk: WalkHarness) -> None:
    walk.start()
    walk.shoot(make_walk_result(11))
    walk.after(WALK_ON, Done)
    state = walk.shoot(make_walk_result(11, status=RETAKE, code=ReasonCode.WRONG_TAG))
    assert state.warnings == ("Tag 11 is already done.",)
    question, _ = walk.after(do(correct_tag, 11), ApprovalRequested)
    assert question.message.startswith("Tag 11 is already done")
    done, _ = walk.after(do(go_to, 11), Done)
    assert done.message == "At tag 11, which is already done."


def test_capture_adds_a_view_unless_the_last_was_rejected(walk: WalkHarness) -> None:
    walk.start()
    walk.shoot(make_walk_result(11))
    second = walk.shoot(make_walk_result(11)).shown
    walk.after(do(retake), Done)
    third = walk.shoot(make_walk_result(11)).shown
    assert second is not None and third is not None
    assert (second.capture.taken.view, second.capture.taken.retake_of) == (2, None)
    assert (third.capture.taken.view, third.capture.taken.retake_of) == (2, second.id)


DECISIONS: dict[str, tuple[Request, str]] = {
    "retake": (do(retake), "the retake"),
    "remove": (on(1, remove), "the correction"),
    "confirm": (CONFIRM, "the confirmation"),
    "note": (do(write_note, "a leaf"), "the note"),
}


@pytest.mark.parametrize("name", DECISIONS)
def test_every_decision_can_be_undone(walk: WalkHarness, name: str) -> None:
    walk.start()
    before = walk.shoot(make_walk_result(11))
    command, named = DECISIONS[name]
    _, after = walk.after(command, Done)
    assert snapshot_state(after) != snapshot_state(before)
    done, undone = walk.after(do(undo_last), Done)
    assert done.message == f"Undone: {named} on tag 11."
    assert snapshot_state(undone) == snapshot_state(before)
    assert walk.after(do(undo_last), Done)[0].message == "Undone: the photo on tag 11."
    refused, _ = walk.after(do(undo_last), Refused)
    assert refused.message == "There is nothing to undo."


def snapshot_state(state: WalkState) -> tuple[object, ...]:
    shown = state.shown
    if shown is None:
        return (state.tag_id, state.route)
    return (state.tag_id, state.route, shown.capture.facts.statements, state.fruitlets)


def test_tag_correction_can_be_undone(walk: WalkHarness) -> None:
    walk.start()
    walk.shoot(make_walk_result(12, status=RETAKE, code=ReasonCode.WRONG_TAG))
    walk.analysis.outcomes.append(make_walk_result(12))
    walk.after(do(correct_tag, 12), VerdictReady)
    done, state = walk.after(do(undo_last), Done)
    assert done.message == "Undone: the tag correction on tag 11."
    assert (state.tag_id, state.shown is not None) == (11, True)


def test_stepping_wraps_around_route(walk: WalkHarness) -> None:
    walk.start()
    _, state = walk.after(do(step, -1), Done)
    assert state.tag_id == 22
    _, state = walk.after(do(step, 1), Done)
    assert state.tag_id == 11


def test_route_is_walked_to_its_end_with_one_photo_each(walk: WalkHarness) -> None:
    walk.store.append(RoutePlanned(walk.made.block, walk.made.tags))
    state = walk.start()
    for tag_id in walk.made.tags:
        assert walk.shoot(make_walk_result(tag_id)).fruitlets.next_step.is_move
        _, state = walk.after(CONFIRM, Done)
    assert state.route.is_complete
    assert [capture.tag_id for capture in walk.captures] == list(walk.made.tags)


def test_undo_restores_what_the_confirmation_would_state(walk: WalkHarness) -> None:
    walk.start()
    walk.shoot(make_walk_result(11))
    walk.after(CONFIRM, Done)
    assert not walk.after(do(step, 1), Done)[1].is_at_tree
    _, state = walk.after(do(undo_last), Done)
    assert (state.tag_id, state.is_at_tree) == (11, True)
    walk.after(do(step, 1), Done)
    walk.shoot(make_walk_result(12))
    assert not walk.after(do(step, -1), Done)[1].is_at_tree


def test_completion_is_reported(walk: WalkHarness) -> None:
    walk.store.append(RoutePlanned(walk.made.block, walk.made.tags))
    walk.start()
    for _ in range(3):
        walk.after(SKIP, Done)
    _, state = walk.after(SKIP, Done)
    assert (state.tag_id, state.next_tag) == (None, None)
    question, _ = walk.after(SHOOT, ApprovalRequested)
    assert question.message == (
        "Skipped: tags 11, 12, 21, 22. Photograph a cluster that is not on the route?"
    )
    assert walk.camera.taken == 0


def test_walk_is_complete_if_all_clusters_are_accepted(walk: WalkHarness) -> None:
    walk.store.append(RoutePlanned(walk.made.block, walk.made.tags))
    for tag_id in walk.made.tags:
        walk.made.accept(walk.visit, tag_id)
    walk.start()
    assert walk.after(WALK_ON, Done)[1].tag_id is None
    question, _ = walk.after(SHOOT, ApprovalRequested)
    assert question.message.startswith("All clusters are done.")
    assert walk.camera.taken == 0


def test_camera_lost_while_opening_is_closed(
    walk: WalkHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    opened = walk.camera.open

    def open_and_lose() -> StereoCamera:
        camera = opened()
        walk.camera.plugged = False
        return camera

    monkeypatch.setattr(walk.camera, "open", open_and_lose)
    walk.start()
    walk.live.close()
    assert (walk.camera.opened, walk.camera.closed) == (1, 1)


def test_undoing_adds_entries_and_removes_none(walk: WalkHarness) -> None:
    walk.start()
    walk.shoot(make_walk_result(11))
    walk.after(CONFIRM, Done)
    before = walk.store.journal.list_ids()
    walk.after(do(undo_last), Done)
    assert walk.store.journal.list_ids() > before and not walk.now.load_list(11).is_confirmed
