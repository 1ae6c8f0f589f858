"""What the operator struck or pointed at stays that way as views come and go."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from support.factories.clusters import Pose, later, made_view, ring
from support.factories.results import encoded
from support.outcomes import read_counted
from support.requests import apply, do, on
from support.scans import TAG_ID, add_views, get_numbers_by_id
from support.walks.stored import StoredWalk, small_store

from fieldcam.season.commands.captures import retake
from fieldcam.season.commands.checks import add_outline, remove
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.undo import undo_in_cluster
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.types import Detection, Flag, Reason, ReasonCode, Status, Verdict
from fieldcam.types.stored_lists import Outline

MISSED = 5


@pytest.fixture
def made(tmp_path: Path) -> Iterator[StoredWalk]:
    with small_store(tmp_path) as store:
        yield StoredWalk(store)


def outline_missed(orbit_deg: float) -> Detection:
    found = made_view("", ring(), Pose(orbit_deg=orbit_deg)).result.fruitlets
    return replace(next(each for each in found if each.id == MISSED), flags=(Flag.MANUAL,))


def point_in_last_photo(visit: OpenVisit, orbit_deg: float) -> None:
    assert visit.now.last_capture is not None
    outline = Outline(visit.now.last_capture.id, outline_missed(orbit_deg), None)
    apply(visit, do(add_outline, outline))


@pytest.mark.parametrize("day", [0, 4])
def test_struck_fruit_stays_struck_in_further_views(made: StoredWalk, day: int) -> None:
    spheres = ring()
    if day:
        add_views(made, 0, ring(without=MISSED))
        spheres = later(spheres)
    visit = add_views(made, day, spheres, 0)
    apply(visit, on(get_numbers_by_id(visit)[MISSED], remove))
    add_views(made, day, spheres, 35, -35)
    assert len(read_counted(visit)) == 5
    assert MISSED not in get_numbers_by_id(visit)


def test_fruit_cannot_be_pointed_at_in_a_blurred_photo(made: StoredWalk) -> None:
    visit = add_views(made, 0, ring(without=MISSED), 0)
    blurred = Verdict(Status.RETAKE, (Reason(ReasonCode.BLURRED, ""),))
    result = made_view("", ring(without=MISSED), Pose(orbit_deg=20)).result
    key = made.take(visit.id, TAG_ID).key
    made.store.save_result(key, encoded(replace(result, verdict=blurred)), 1.0)
    with pytest.raises(CommandRefusedError):
        point_in_last_photo(visit, 20)
    assert len(read_counted(visit)) == 5


def test_retake_starts_a_new_list_and_says_so_and_can_be_undone(made: StoredWalk) -> None:
    visit = add_views(made, 0, ring(without=MISSED), 0, 35)
    point_in_last_photo(visit, 35)
    assert "Dropped its corrections" in apply(visit, do(retake))
    assert len(read_counted(visit)) == 5
    apply(visit, do(undo_in_cluster, TAG_ID))
    assert len(read_counted(visit)) == 6


@pytest.mark.integration
def test_strike_is_undone_in_the_check(made: StoredWalk) -> None:
    visit = add_views(made, 0, ring())
    before = read_counted(visit)
    apply(visit, on(2, remove, tag_id=TAG_ID))
    apply(visit, do(undo_in_cluster, TAG_ID))
    assert read_counted(visit) == before
