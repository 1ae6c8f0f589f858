"""Each capture of a walk records its GPS position if the receiver has a fix."""

import threading
from collections.abc import Iterator
from pathlib import Path

from support.emulated_gps import TRACK, make_source
from support.requests import REFRESH, SHOOT
from support.walks.live import WalkHarness, open_walk_harness

from fieldcam.camera.gps import Fix, Source
from fieldcam.season.commands.state import WalkState
from fieldcam.types import Position
from fieldcam.workflows.walk.messages import Changed, Done, PositionLost, Saved

WALK = [Fix(at.latitude_deg, at.longitude_deg, 2.5, str(n)) for n, at in enumerate(TRACK)]


def lacks_position(state: WalkState) -> bool:
    return state.gps is not None and bool(state.gps.error)


def capture_position(walk: WalkHarness) -> Position | None:
    """Take a capture and return its stored position."""
    saved = walk.after(SHOOT, Saved)[0].capture
    return walk.store.load_capture(saved.key).taken.position


def test_capture_has_position_at_shutter_time(tmp_path: Path) -> None:
    with open_walk_harness(tmp_path) as walk:
        state = walk.start(find_gps=lambda: make_source(WALK))
        while state.gps is None or state.gps.position is None:
            walk.send(REFRESH)
            state = walk.listener.next(Changed).state
        position = capture_position(walk)
    assert position is not None
    assert position.distance_m(TRACK[-1]) < 0.1
    assert position.accuracy_m == 2.5


def test_missing_fix_is_reported_once_and_walk_continues(tmp_path: Path) -> None:
    begun, over = threading.Event(), threading.Event()

    def without_fix() -> Iterator[Fix | None]:
        begun.wait()
        yield None
        over.wait()

    with open_walk_harness(tmp_path) as walk:
        assert not lacks_position(walk.start(find_gps=lambda: without_fix))
        begun.set()
        assert "no fix" in walk.listener.next(PositionLost).message
        assert lacks_position(walk.listener.next(Changed).state)
        assert capture_position(walk) is None
        over.set()
        assert sum(isinstance(event, PositionLost) for event in walk.listener.events) == 1


def test_gps_recovery_is_reported(tmp_path: Path) -> None:
    sky = threading.Event()

    def below_a_roof() -> Iterator[Fix | None]:
        yield None
        sky.wait()
        yield from WALK

    with open_walk_harness(tmp_path) as walk:
        state = walk.start(find_gps=lambda: below_a_roof)
        assert lacks_position(state) or walk.listener.next(PositionLost)
        sky.set()
        assert walk.listener.next(Done).message == "The GPS receiver has regained its position."
        assert not lacks_position(walk.listener.next(Changed).state)


def test_a_receiver_may_be_plugged_in_during_the_walk(tmp_path: Path) -> None:
    plugged: list[Source] = []
    with open_walk_harness(tmp_path) as walk:
        assert walk.start(find_gps=lambda: plugged[0] if plugged else None).gps is None
        plugged.append(make_source(WALK))
        walk.send(REFRESH)
        assert walk.listener.until(lambda state: state.gps is not None and bool(state.gps.position))


def test_without_a_receiver_there_is_no_thread(tmp_path: Path) -> None:
    with open_walk_harness(tmp_path) as walk:
        assert walk.start().gps is None
        assert "gps" not in {thread.name for thread in threading.enumerate()}
        assert capture_position(walk) is None
