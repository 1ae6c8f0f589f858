"""A missing fruitlet counts as fallen or occluded depending on what is seen at its position."""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np
import pytest
from support.factories.clusters import (
    Pose,
    Sphere,
    edit_last,
    later,
    list_track_ids,
    made_scan,
    made_view,
    made_visit,
    ring,
    track,
)

from fieldcam.tracking.missing import update_fall_probability
from fieldcam.tracking.tracks import ScanInput, Track
from fieldcam.types import Presence

GONE = 1
"""This fruitlet is on the right of the cluster, where no other fruitlet occludes it."""
LEAF = Pose(leaf_mm={"from": 0.0, "to": 60.0})


def remaining(spheres: list[Sphere]) -> list[Sphere]:
    return [s for s in spheres if s.id != GONE]


def of_gone(tracks: tuple[Track, ...]) -> Track:
    return next(t for t in tracks if set(list_track_ids([t])[0]) == {GONE})


def presences(visits: Sequence[ScanInput]) -> list[Presence]:
    return [v.sighting.presence for v in of_gone(track(*visits)).visits.values()]


def missing_at(day: int, pose: Pose | None = None, times: int = 1) -> ScanInput:
    spheres = ring()
    for _ in range(times):
        spheres = later(spheres)
    poses = (replace(pose or Pose(), orbit_deg=each) for each in (0, 10, -10))
    return made_visit(
        day, *(made_view(f"{day}/{p.orbit_deg}", remaining(spheres), p) for p in poses)
    )


START = made_visit(0, made_view("a", ring()))


def test_visible_empty_position_means_fallen() -> None:
    assert presences([START, missing_at(2)]) == [Presence.SIZED, Presence.FALLEN]


def test_position_behind_a_leaf_means_not_seen() -> None:
    assert presences([START, missing_at(2, LEAF)]) == [Presence.SIZED, Presence.NOT_SEEN]


@pytest.mark.integration
def test_views_past_the_leaf_show_that_it_fell() -> None:
    past = made_scan(2, remaining(later(ring())), 20, 30, 40)
    both = made_visit(2, *missing_at(2, LEAF).views, *past.views)
    assert presences([START, both]) == [Presence.SIZED, Presence.FALLEN]


@pytest.mark.parametrize(
    ("aside_px", "expected"), [(10.0, Presence.NOT_SEEN), (400.0, Presence.FALLEN)]
)
def test_weak_detection_at_its_position_may_be_the_fruitlet(
    aside_px: float, expected: Presence
) -> None:
    whole = made_view("whole", later(ring())).result
    x, y = next(f.center_px for f in whole.fruitlets if f.id == GONE)
    visit = missing_at(2)
    faint_px = ((x + aside_px, y),)
    faint = (replace(each, result=replace(each.result, faint_px=faint_px)) for each in visit.views)
    assert presences([START, made_visit(2, *faint)])[1] is expected


def with_leftover(deeper_mm: float | None, struck_out: bool = False) -> ScanInput:
    """Return a visit with a non-target detection along the line of sight to the missing fruitlet.

    `deeper_mm` is its distance behind the fruitlet's position, or None if it has no depth.
    """
    own = next(f for f in made_view("whole", later(ring())).result.fruitlets if f.id == GONE)
    assert own.range_mm is not None
    range_mm = None if deeper_mm is None else own.range_mm + deeper_mm
    leftover = replace(own, in_target=False, cluster=None, range_mm=range_mm)
    view, *others = missing_at(2).views
    result = replace(view.result, fruitlets=(*view.result.fruitlets, leftover))
    marked = frozenset({GONE} if struck_out else ())
    return made_visit(2, replace(view, result=result, struck_out=marked), *others)


@pytest.mark.parametrize(
    ("deeper_mm", "expected"),
    [(0.0, Presence.SIZED), (None, Presence.SIZED), (80.0, Presence.FALLEN)],
)
def test_detection_outside_the_cluster_may_be_the_fruitlet(
    deeper_mm: float | None, expected: Presence
) -> None:
    assert presences([START, with_leftover(deeper_mm)])[1] is expected


@pytest.mark.parametrize("deeper_mm", [0.0, None])
def test_detection_marked_as_not_a_fruitlet_is_not_the_fruitlet(deeper_mm: float | None) -> None:
    assert presences([START, with_leftover(deeper_mm, struck_out=True)])[1] is Presence.FALLEN


@pytest.mark.integration
def test_fruitlet_that_reappears_had_not_fallen() -> None:
    back = made_visit(4, made_view("c", later(later(ring()))))
    assert presences([START, missing_at(2), back]) == [
        Presence.SIZED, Presence.NOT_SEEN, Presence.SIZED,
    ]  # fmt: skip


@pytest.mark.integration
def test_fallen_stays_fallen_behind_a_leaf() -> None:
    visits = [START, missing_at(2), missing_at(4, LEAF, 2)]
    assert presences(visits) == [Presence.SIZED, Presence.FALLEN, Presence.FALLEN]


def test_visit_without_a_capture_decides_nothing() -> None:
    empty = ScanInput(missing_at(2).day, ())
    assert presences([START, empty]) == [Presence.SIZED]


def test_answer_overrides_the_views() -> None:
    behind_leaf = edit_last(START, missing_at(2, LEAF))
    assert presences(behind_leaf.confirm(is_at_tree=True).scans)[1] is Presence.FALLEN
    in_the_open = edit_last(START, missing_at(2, None))
    (missing,) = in_the_open.listed.missing
    assert presences(in_the_open.add_hidden(missing).scans)[1] is Presence.SEEN


@pytest.mark.parametrize("fell", [0, 1])
def test_operator_decides_which_fell_and_which_is_occluded(fell: int) -> None:
    """The two fruitlets are missing in the same way."""
    gone = (GONE, 0)
    whole = made_view("b", later(ring())).result
    left = tuple(f for f in whole.fruitlets if f.id not in gone)
    view = replace(made_view("b", later(ring())), result=replace(whole, fruitlets=left))
    editable = edit_last(START, made_visit(2, view))
    missing = {row.earlier_refs[0].detection: row for row in editable.listed.missing}
    marked = editable.add_hidden(missing[gone[1 - fell]]).confirm(is_at_tree=True).scan
    tracks = track(START, marked)
    fates = {each.refs[0].detection: each.visits[marked.day].sighting.presence for each in tracks}
    assert fates[gone[fell]] is Presence.FALLEN
    assert fates[gone[1 - fell]] is Presence.SEEN


def test_fall_probability_rises_with_each_clear_visit() -> None:
    hidden, once = update_fall_probability(0.0, 1.0), update_fall_probability(0.0, 0.1)
    assert 0 < hidden < once < update_fall_probability(once, 0.1) < 1


@pytest.mark.integration
def test_new_fruitlet_keeps_a_missing_one_from_counting_as_fallen() -> None:
    first, rest = made_scan(0, ring()), later(ring()[1:])
    stranger = Sphere(9, np.array([0.0, 0.0, -12.0]), 14.0)
    presences = []
    for spheres in (rest, [*rest, stranger]):
        second = made_scan(2, spheres)
        presences.append({each.visits[second.day].presence for each in track(first, second)})
    assert [Presence.FALLEN in each for each in presences] == [True, False]
