"""A missing fruitlet counts as fallen or occluded depending on what is seen at its position."""

from dataclasses import replace

import pytest
from support.factories.clusters import (
    Pose,
    Sphere,
    later,
    list_track_ids,
    made_view,
    made_visit,
    ring,
)

from fieldcam.tracking.missing import compute_fall_probabilities
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import ClusterVisit, Track
from fieldcam.types import FruitletRef, Presence

GONE = 1
"""This fruitlet is on the right of the cluster, where no other fruitlet occludes it."""
LEAF = Pose(leaf_mm={"from": 8.0, "to": 40.0})


def remaining(spheres: list[Sphere]) -> list[Sphere]:
    return [s for s in spheres if s.id != GONE]


def of_gone(tracks: tuple[Track, ...]) -> Track:
    return next(t for t in tracks if set(list_track_ids([t])[0]) == {GONE})


def presences(visits: list[ClusterVisit]) -> list[Presence]:
    return [v.sighting.presence for v in of_gone(track_fruitlets(visits)).visits.values()]


def missing_at(day: int, pose: Pose | None = None, times: int = 1) -> ClusterVisit:
    spheres = ring()
    for _ in range(times):
        spheres = later(spheres)
    return made_visit(day, made_view(f"day{day}", remaining(spheres), pose))


START = made_visit(0, made_view("a", ring()))


def test_visible_empty_position_means_fallen() -> None:
    assert presences([START, missing_at(2)]) == [Presence.SIZED, Presence.FALLEN]


def test_position_behind_a_leaf_means_not_seen() -> None:
    assert presences([START, missing_at(2, LEAF)]) == [Presence.SIZED, Presence.NOT_SEEN]


def test_second_view_past_the_leaf_shows_that_it_fell() -> None:
    both = replace(
        missing_at(2, LEAF),
        views=(*missing_at(2, LEAF).views, made_view("c", remaining(later(ring())))),
    )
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
    (view,) = visit.views
    faint = replace(view, result=replace(view.result, faint_px=((x + aside_px, y),)))
    assert presences([START, replace(visit, views=(faint,))])[1] is expected


def with_leftover(deeper_mm: float | None, struck_out: bool = False) -> ClusterVisit:
    """Return a visit with a non-target detection along the line of sight to the missing fruitlet.

    `deeper_mm` is its distance behind the fruitlet's position, or None if it has no depth.
    """
    own = next(f for f in made_view("whole", later(ring())).result.fruitlets if f.id == GONE)
    assert own.range_mm is not None
    range_mm = None if deeper_mm is None else own.range_mm + deeper_mm
    leftover = replace(own, in_target=False, cluster=None, range_mm=range_mm)
    (view,) = missing_at(2).views
    result = replace(view.result, fruitlets=(*view.result.fruitlets, leftover))
    marked = frozenset({GONE} if struck_out else ())
    return made_visit(2, replace(view, result=result, struck_out=marked))


@pytest.mark.parametrize(
    ("deeper_mm", "expected"),
    [(0.0, Presence.NOT_SEEN), (None, Presence.NOT_SEEN), (80.0, Presence.FALLEN)],
)
def test_detection_outside_the_cluster_may_be_the_fruitlet(
    deeper_mm: float | None, expected: Presence
) -> None:
    assert presences([START, with_leftover(deeper_mm)])[1] is expected


@pytest.mark.parametrize("deeper_mm", [0.0, None])
def test_detection_marked_as_not_a_fruitlet_is_not_the_fruitlet(deeper_mm: float | None) -> None:
    assert presences([START, with_leftover(deeper_mm, struck_out=True)])[1] is Presence.FALLEN


def test_one_clear_view_outweighs_two_uncertain_ones() -> None:
    leaf = missing_at(2, LEAF)
    twice = replace(leaf, views=(*leaf.views, replace(leaf.views[0], id="again")))
    assert presences([START, twice])[1] is Presence.NOT_SEEN


def test_fruitlet_that_reappears_had_not_fallen() -> None:
    back = made_visit(4, made_view("c", later(later(ring()))))
    assert presences([START, missing_at(2), back]) == [
        Presence.SIZED, Presence.NOT_SEEN, Presence.SIZED,
    ]  # fmt: skip


def test_fallen_stays_fallen_behind_a_leaf() -> None:
    visits = [START, missing_at(2), missing_at(4, LEAF, 2)]
    assert presences(visits) == [Presence.SIZED, Presence.FALLEN, Presence.FALLEN]


def test_visit_without_a_capture_decides_nothing() -> None:
    empty = ClusterVisit(missing_at(2).day, ())
    assert presences([START, empty]) == [Presence.SIZED, Presence.NOT_SEEN]


@pytest.mark.parametrize(
    ("fallen", "hidden", "pose", "expected"),
    [(1, 0, LEAF, Presence.FALLEN), (0, 1, None, Presence.NOT_SEEN)],
    ids=["fallen", "hidden"],
)
def test_operator_annotation_takes_precedence(
    fallen: int, hidden: int, pose: Pose | None, expected: Presence
) -> None:
    marked = replace(missing_at(2, pose), fallen=fallen, hidden=hidden)
    assert presences([START, marked])[1] is expected


@pytest.mark.parametrize("fell", [0, 1])
def test_operator_decides_which_fell_and_which_is_occluded(fell: int) -> None:
    """The two fruitlets are missing in the same way."""
    gone = (GONE, 0)
    whole = made_view("b", later(ring())).result
    left = tuple(f for f in whole.fruitlets if f.id not in gone)
    view = replace(made_view("b", later(ring())), result=replace(whole, fruitlets=left))
    marked = replace(
        made_visit(2, view),
        fallen=1,
        hidden=1,
        marked_fallen=frozenset({FruitletRef("a", gone[fell])}),
        marked_hidden=frozenset({FruitletRef("a", gone[1 - fell])}),
    )
    tracks = track_fruitlets([START, marked])
    fates = {
        track.visits[START.day].refs[0].fruitlet: track.visits[marked.day].sighting.presence
        for track in tracks
    }
    assert fates[gone[fell]] is Presence.FALLEN
    assert fates[gone[1 - fell]] is Presence.NOT_SEEN


def test_fruitlet_marked_in_a_capture_fell_that_day() -> None:
    view = replace(made_view("b", later(ring())), fallen=frozenset({GONE}))
    assert presences([START, made_visit(2, view)]) == [Presence.SIZED, Presence.FALLEN]


def test_fall_probability_rises_with_each_clear_visit() -> None:
    once, twice = compute_fall_probabilities([0.9]), compute_fall_probabilities([0.9, 0.9])
    assert twice[0] > once[0]
    assert twice[1] > twice[0]
    assert compute_fall_probabilities([0.0])[0] == pytest.approx(0.1)
    assert compute_fall_probabilities([]) == []
