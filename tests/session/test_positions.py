"""Each capture of a walk records its GPS position if the receiver has a fix."""

import threading
from collections.abc import Iterator
from pathlib import Path

from emulated_gps import TRACK, told
from walks.live import Walked, walked

from fieldcam.camera.gps import Fix, Source
from fieldcam.store.queries.history import find_capture_record
from fieldcam.tui.text.walk import format_progress
from fieldcam.types import Position
from fieldcam.types.commands import Refresh, Shoot
from fieldcam.types.events import Changed, Done, PositionLost, Saved

WALK = [Fix(at.latitude_deg, at.longitude_deg, 2.5, str(n)) for n, at in enumerate(TRACK)]


def shot(walk: Walked) -> Position | None:
    """Take a capture and return its stored position."""
    saved = walk.after(Shoot(), Saved)[0].capture
    record = find_capture_record(walk.store.database, saved.key)
    assert record is not None
    return record.position


def test_a_picture_has_the_position_of_its_shutter(tmp_path: Path) -> None:
    with walked(tmp_path) as walk:
        state = walk.start(find_gps=lambda: told(WALK))
        while state.gps is None or state.gps.position is None:
            walk.live.submit(Refresh())
            state = walk.heard.next(Changed).state
        position = shot(walk)
    assert position is not None
    assert position.distance_m(TRACK[-1]) < 0.1
    assert position.accuracy_m == 2.5


def test_without_a_fix_the_walk_goes_on_and_says_so_once(tmp_path: Path) -> None:
    begun, over = threading.Event(), threading.Event()

    def without_fix() -> Iterator[Fix | None]:
        begun.wait()
        yield None
        over.wait()

    with walked(tmp_path) as walk:
        assert "no position" not in format_progress(walk.start(find_gps=lambda: without_fix))
        begun.set()
        assert "no fix" in walk.heard.next(PositionLost).message
        assert "no position" in format_progress(walk.heard.next(Changed).state)
        assert shot(walk) is None
        over.set()
        assert sum(isinstance(event, PositionLost) for event in walk.heard.events) == 1


def test_the_end_of_a_trouble_is_said_too(tmp_path: Path) -> None:
    sky = threading.Event()

    def below_a_roof() -> Iterator[Fix | None]:
        yield None
        sky.wait()
        yield from WALK

    with walked(tmp_path) as walk:
        state = walk.start(find_gps=lambda: below_a_roof)
        assert "no position" in format_progress(state) or walk.heard.next(PositionLost)
        sky.set()
        assert walk.heard.next(Done).message == "The GPS receiver has a position again."
        assert "no position" not in format_progress(walk.heard.next(Changed).state)


def test_a_receiver_may_be_plugged_in_during_the_walk(tmp_path: Path) -> None:
    plugged: list[Source] = []
    with walked(tmp_path) as walk:
        assert walk.start(find_gps=lambda: plugged[0] if plugged else None).gps is None
        plugged.append(told(WALK))
        walk.live.submit(Refresh())
        assert walk.heard.until(lambda state: state.gps is not None and bool(state.gps.position))


def test_without_a_receiver_there_is_no_thread(tmp_path: Path) -> None:
    with walked(tmp_path) as walk:
        assert walk.start().gps is None
        assert "gps" not in {thread.name for thread in threading.enumerate()}
        assert shot(walk) is None
