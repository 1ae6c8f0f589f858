"""A camera that moves on while its frames are late, the disk is slow or its cable is pulled."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from queue import SimpleQueue
from unittest.mock import patch

import numpy as np
import pytest
from support.factories.cues import make_preview, tag
from support.hand import Frames, cover, stall
from support.requests import SHOOT, START_PREVIEW
from support.walks.live import PATIENCE_S, ScriptedPreviews, WalkHarness, open_walk_harness
from support.walks.stepped import SteppedWalk

from fieldcam.camera.autocapture.machine import MAX_FAILURES, PassEnded
from fieldcam.camera.autocapture.orbit import ARC_VIEWS
from fieldcam.errors import StorageFullError
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal.events import PassRecorded
from fieldcam.storage.store.store import Store
from fieldcam.types import Preview
from fieldcam.types.aiming import Cue, Guide, PreviewResult
from fieldcam.types.state import CameraState
from fieldcam.ui.views.walk_text import build_band
from fieldcam.workflows.walk import messages, shutter
from fieldcam.workflows.walk.previews import PreviewFeed

TAG, NEXT = 11, 12


@pytest.fixture
def harness(tmp_path: Path) -> Iterator[WalkHarness]:
    with open_walk_harness(tmp_path) as found:
        yield found


@pytest.fixture
def walk(harness: WalkHarness) -> SteppedWalk:
    """A walk on the hand's clock, whose pass has its first view."""
    started = SteppedWalk(harness)
    started.plug(True)
    started.send(START_PREVIEW)
    started.play(started.hand.walk_to(TAG), started.hand.hold(0.5))
    return started


def list_ends(walk: SteppedWalk) -> list[PassEnded]:
    return [event for event in walk.events if isinstance(event, PassEnded)]


def get_cue(walk: SteppedWalk) -> Cue:
    return [event.cue for event in walk.events if isinstance(event, messages.Previewed)][-1]


def delay(move: Frames, meanwhile: Frames) -> Frames:
    """Yield the frames of a move only after the hand has made another one."""
    frames = list(move)
    list(meanwhile)
    yield from frames


@contextmanager
def block(owner: type, method: str) -> Iterator[threading.Event]:
    """Hold up every call of a method, and yield an event that the first call sets."""
    original = getattr(owner, method)
    is_blocked, may_go_on = threading.Event(), threading.Event()

    def wait_and_call(*arguments: object, **options: object) -> object:
        is_blocked.set()
        may_go_on.wait()
        return original(*arguments, **options)

    with patch.object(owner, method, wait_and_call):
        try:
            yield is_blocked
        finally:
            may_go_on.set()


def test_late_frame_takes_no_photo_of_the_next_cluster(walk: SteppedWalk) -> None:
    hand = walk.hand
    walk.play(delay(hand.swing(20, 0.25), hand.walk_to(NEXT, seconds=2)))
    walk.play(stall(hand.hold(0.125)), hand.hold(0.5))
    assert [capture.tag_id for capture in walk.harness.captures] == [TAG, NEXT]
    assert [tag_id for tag_id, _ in walk.subjects] == [TAG, NEXT]
    assert not any(isinstance(event, messages.CameraFailed) for event in walk.events)


def test_late_photos_are_reported_and_do_not_end_the_pass(walk: SteppedWalk) -> None:
    walk.play(delay(walk.hand.swing(80, 2), walk.hand.hold(1)))
    failures = [event for event in walk.events if isinstance(event, messages.CameraFailed)]
    assert [failure.lost for failure in failures] == [False]
    walk.play(walk.hand.hold(0.5), walk.hand.swing(-80, 2), walk.hand.stay())
    assert [ended.is_complete for ended in list_ends(walk)] == [True]


def test_pass_survives_a_stall_of_two_seconds(walk: SteppedWalk) -> None:
    hand = walk.hand
    hand.is_tag_readable = False
    walk.play(hand.swing(20, 0.5), stall(hand.swing(15, 2)), hand.hold(0.75))
    hand.is_tag_readable = True
    walk.play(hand.swing(45, 1.5), hand.stay())
    assert list_ends(walk) == [PassEnded(TAG, ARC_VIEWS, True)]


def test_view_counts_where_it_was_taken_and_not_where_it_was_saved(walk: SteppedWalk) -> None:
    walk.saving_s = 0.375
    walk.play(walk.hand.swing(80, 3), walk.hand.hold(0.5))
    coverage = get_cue(walk).coverage
    assert coverage is not None and len(walk.subjects) == ARC_VIEWS
    true_deg = [yaw_deg + 40 for _, yaw_deg in walk.subjects]
    assert np.array(coverage.views_deg)[:, 0] == pytest.approx(true_deg, abs=2)


def test_slow_disk_holds_the_next_photo_back_and_says_so(walk: SteppedWalk) -> None:
    hand = walk.hand
    walk.play(hand.swing(60, 2))
    walk.saving_s = 5.0
    walk.play(hand.swing(20, 0.5), hand.swing(-40, 1, rise_deg=30), hand.hold(3))
    assert (len(walk.harness.captures), len(walk.subjects), len(walk.shutter.shots)) == (4, 4, 0)
    assert get_cue(walk).guide is Guide.SAVING
    assert "SAVING" in build_band(walk.state, get_cue(walk)).headline
    walk.saving_s = 0.0
    walk.play(hand.hold(1.5))
    assert len(walk.harness.captures) > 4
    assert (get_cue(walk).guide, list_ends(walk)) == (Guide.CIRCLE, [])


def test_slow_disk_is_also_reported_at_the_next_cluster(walk: SteppedWalk) -> None:
    walk.saving_s = 5.0
    walk.play(walk.hand.swing(20, 0.5), walk.hand.walk_to(NEXT), walk.hand.hold(2))
    assert get_cue(walk).guide is Guide.SAVING
    walk.saving_s = 0.0
    walk.play(walk.hand.hold(3))
    assert (get_cue(walk).guide, walk.state.tag_id) == (Guide.CIRCLE, NEXT)


def test_slow_disk_is_also_reported_after_a_press(walk: SteppedWalk) -> None:
    walk.saving_s = 5.0
    walk.send(SHOOT)
    walk.play(walk.hand.hold(2))
    assert get_cue(walk).guide is Guide.SAVING


def test_press_at_the_next_cluster_is_filed_there_despite_a_slow_disk(walk: SteppedWalk) -> None:
    walk.saving_s = 3.0
    walk.play(walk.hand.swing(20, 0.5), walk.hand.walk_to(NEXT), walk.hand.hold(1))
    walk.saving_s = 0.0
    walk.send(SHOOT)
    walk.play(walk.hand.hold(2))
    assert [capture.tag_id for capture in walk.harness.captures][:3] == [TAG, TAG, NEXT]


@pytest.mark.parametrize("is_covered", [False, True])
def test_queued_press_takes_no_photo_of_the_next_cluster(
    walk: SteppedWalk, is_covered: bool
) -> None:
    hand = walk.hand
    walk.saving_s = 2.0
    walk.play(hand.swing(20, 0.5))
    walk.send(SHOOT)
    walk.saving_s = 0.0
    hand.is_tag_readable = not is_covered
    walk.play(cover(hand.walk_to(NEXT)) if is_covered else hand.walk_to(NEXT), hand.hold(3))
    filed = [capture.tag_id for capture in walk.harness.captures]
    assert filed == [tag_id for tag_id, _ in walk.subjects]
    assert sum(isinstance(event, messages.Refused) for event in walk.events) == 1


def test_full_disk_ends_the_pass_with_its_saved_views(walk: SteppedWalk) -> None:
    walk.play(walk.hand.swing(20, 0.5))
    with patch.object(Store, "save", side_effect=StorageFullError("The disk is full.")):
        walk.play(walk.hand.swing(60, 2), walk.hand.stay())
    assert sum(isinstance(event, messages.StorageFailed) for event in walk.events) == MAX_FAILURES
    assert list_ends(walk) == [PassEnded(TAG, 2, False)] and len(walk.harness.captures) == 2


def test_unplugging_keeps_the_photo_that_is_being_saved_in_its_pass(walk: SteppedWalk) -> None:
    walk.saving_s = 0.5
    walk.play(walk.hand.swing(20, 0.5))
    walk.plug(False)
    assert list_ends(walk) == []
    walk.play(walk.hand.hold(1))
    assert list_ends(walk) == [PassEnded(TAG, 2, False)]
    season = walk.state.season
    views = tuple(capture.id for capture in walk.harness.captures)
    assert season.entries[-1].events == (PassRecorded(season.block.id, views, False),)
    walk.saving_s = 0.0
    walk.plug(True)
    walk.scan(TAG)
    assert list_ends(walk)[1:] == [PassEnded(TAG, ARC_VIEWS, True)]


@pytest.mark.parametrize(
    ("owner", "method"), [(Store, "save"), (OpenVisit, "build_state"), (Store, "transact")]
)
def test_frames_keep_coming_while_the_disk_or_the_tracker_is_busy(
    harness: WalkHarness, owner: type, method: str
) -> None:
    harness.start()
    harness.send(START_PREVIEW)
    harness.listener.next(messages.Previewed)
    with block(owner, method) as is_blocked:
        harness.send(SHOOT)
        assert is_blocked.wait(PATIENCE_S)
        harness.listener.drain()
        for _ in range(5):
            harness.listener.next(messages.Previewed)


def test_quitting_saves_a_press_that_waits_behind_an_automatic_photo(harness: WalkHarness) -> None:
    harness.previews.tags = (tag(TAG),)
    harness.start()
    closing = threading.Thread(target=harness.live.close)
    with harness.camera.held():
        harness.send(START_PREVIEW)
        harness.listener.until(lambda state: state.camera is CameraState.EXPOSING)
        harness.send(SHOOT)
        closing.start()
        closing.join(0.2)
    closing.join()
    assert [capture.taken.is_followed for capture in harness.captures] == [True, False]


def test_quitting_waits_for_a_photo_that_is_being_written(harness: WalkHarness) -> None:
    harness.start()
    closing = threading.Thread(target=harness.live.close)
    with block(Store, "save") as is_blocked, patch.object(shutter, "CLOSE_TIMEOUT_S", 0):
        harness.send(SHOOT)
        assert is_blocked.wait(PATIENCE_S)
        closing.start()
        closing.join(1)
        assert closing.is_alive()
    closing.join()
    assert len(harness.captures) == 1


def test_slow_analysis_gets_only_the_newest_frame() -> None:
    times_s: SimpleQueue[float] = SimpleQueue()
    may_go_on = threading.Event()

    def receive(preview: Preview | None, seen: PreviewResult | None) -> None:
        assert preview is not None
        times_s.put(preview.time_s)
        may_go_on.wait(PATIENCE_S)

    feed = PreviewFeed(ScriptedPreviews(), print, lambda: 0)
    feed.start(receive)
    first, *later = (replace(make_preview(), time_s=time_s) for time_s in range(5))
    feed.offer(first)
    assert times_s.get(timeout=PATIENCE_S) == 0
    for preview in later:
        feed.offer(preview)
    may_go_on.set()
    assert times_s.get(timeout=PATIENCE_S) == 4
    feed.close()
