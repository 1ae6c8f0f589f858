"""Fruitlets are tracked across captures by position, not by size."""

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
    match_spheres,
    ring,
    track,
)
from support.paper_association import associate

from fieldcam.growth.rates import is_uncertain_match
from fieldcam.tracking.alignment import MotionPrior, PointSet, match_points
from fieldcam.tracking.baselines import match_by_paper, match_by_size_order
from fieldcam.tracking.listing import collect_tracks, list_visits
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import Association, View, build_block_record
from fieldcam.types import DetectionRef, Presence

SMALL = (0.15, -0.1, 0.1)
LARGE = (0.4, -0.35, 0.3)
TWO_VISITS = made_visit(0, made_view("a", ring())), made_visit(2, made_view("b", later(ring())))


@pytest.mark.parametrize("turn", [(0.0, 0.0, 0.0), SMALL, LARGE])
@pytest.mark.parametrize("tagged", [True, False])
def test_grown_cluster_is_matched_under_any_rotation(
    turn: tuple[float, float, float], tagged: bool
) -> None:
    before = made_view("a", ring(), Pose(tagged=tagged))
    after = made_view("b", later(ring()), Pose(turn, (9.0, -6.0, 425.0), tagged=tagged))
    tracks = track(made_visit(0, before), made_visit(2, after))
    assert sorted(list_track_ids(tracks)) == [(k, k) for k in range(6)]


def test_match_probabilities_sum_to_at_most_one() -> None:
    rng, errors_mm2 = np.random.default_rng(3), np.tile(9 * np.eye(3), (5, 1, 1))
    for _ in range(10):
        one, other = (PointSet(rng.normal(0, 14, (5, 3)), errors_mm2, None) for _ in range(2))
        motion = MotionPrior((0, 30), 0.3, 0.5, 0.3, 5.0)
        found = match_points(one, other, np.full((5, 5), 12.0), motion).probabilities
        assert found.min() >= 0
        assert max(found.sum(axis=0).max(), found.sum(axis=1).max()) <= 1 + 1e-9


def test_lost_and_new_fruitlet_count_once_in_the_block_record() -> None:
    new = Sphere(9, np.array([-14.0, 22.0, 14.0]), 4.5)
    poses = (Pose(leaf_mm={"from": 0.0, "to": 60.0}, rise_deg=angle) for angle in (0, 15, -15))
    views = (made_view(str(pose.rise_deg), [*later(ring(without=1)), new], pose) for pose in poses)
    tracking = track_fruitlets([made_scan(0, ring()), made_visit(2, *views)])
    assert {(1, 1, 1), (9, 9, 9)} < set(list_track_ids(collect_tracks(tracking)))
    record = build_block_record("North", {17: list_visits(tracking)})
    sightings = {each.fruitlet: each.sightings for each in record.fruitlets}
    assert sorted(sightings) == list("124567")
    before, now = sightings["7"].values()
    assert (before.diameter_mm, now.diameter_mm, is_uncertain_match(now)) == (8.0, 4.5, True)


def test_confirmed_cluster_that_matches_or_was_accepted_wins_over_the_one_at_the_tag() -> None:
    aside = [replace(each, center_mm=each.center_mm - (40, 0, 0)) for each in ring()]
    near = [Sphere(10 + k, np.array([35.0, 16.0 * k - 16, 0]), 14.0) for k in range(3)]
    result = made_view("", later(aside)).result
    others = (replace(f, cluster=1, in_target=False) for f in made_view("", near).result.fruitlets)
    view = View("b", replace(result, fruitlets=(*result.fruitlets, *others)))
    first = edit_last(made_scan(0, aside, 0)).confirm(is_at_tree=True).scan
    found = list_track_ids(track(first, made_visit(2, view)))
    assert sorted(found) == [(k, k) for k in range(6)]
    editable = edit_last(first, made_visit(2, view))
    added = editable.include([DetectionRef("b", 10)])
    assert added.listed.fruitlets[:6] == editable.listed.fruitlets
    rows = added.choose_cluster(7).listed.fruitlets
    assert {row.refs[0].detection for row in rows if row.refs} == {10, 11, 12}


@pytest.mark.parametrize(
    ("grown_mm", "is_same"), [(2, True), (-0.3, True), (-7, False), (14, False)]
)
def test_only_plausible_growth_is_matched(grown_mm: float, is_same: bool) -> None:
    """The position is consistent with either outcome."""
    tracks = track(made_scan(0, ring([12.0]), 0), made_scan(3, ring([12.0 + grown_mm]), 0))
    assert list_track_ids(tracks) == ([(0, 0)] if is_same else [(0,)])  # The other visit asks.


def test_fruitlets_are_numbered_from_the_largest_of_the_first_visit() -> None:
    tracks = track(made_visit(0, made_view("a", ring())))
    assert [t.number for t in tracks] == [1, 2, 3, 4, 5, 6]
    assert [f[0] for f in list_track_ids(tracks)] == [0, 3, 1, 2, 5, 4]


def test_unsized_fruitlet_is_tracked_by_position() -> None:
    sizes = [9.0, None, 7.5, 8.5, 6.5, 7.0]
    tracks = track(
        made_visit(0, made_view("a", ring(sizes))),
        made_visit(2, made_view("b", later(ring(sizes)))),
    )
    assert sorted(list_track_ids(tracks)) == [(k, k) for k in range(6)]
    seen = next(t for t in tracks if list_track_ids([t]) == [(1, 1)])
    assert {v.sighting.presence for v in seen.visits.values()} == {Presence.SEEN}


def test_track_bridges_a_visit_that_misses_the_fruitlet() -> None:
    visits = [
        made_visit(0, made_view("a", ring())),
        made_visit(2, made_view("b", later(ring(without=2)), Pose(SMALL))),
        made_visit(4, made_view("c", later(later(ring())), Pose(LARGE))),
    ]
    tracks = track(*visits)
    assert (2, 2) in list_track_ids(tracks)
    gap = next(t for t in tracks if list_track_ids([t]) == [(2, 2)])
    assert gap.visits[visits[1].day].sighting.presence is Presence.NOT_SEEN


@pytest.mark.parametrize("method", list(Association))
@pytest.mark.parametrize("counts", [(0, 3), (3, 0), (0, 0), (1, 1)])
def test_empty_captures_are_handled(method: Association, counts: tuple[int, int]) -> None:
    views = [made_view(name, ring()[:n]) for name, n in zip("ab", counts, strict=True)]
    tracks = track(made_visit(0, views[0]), made_visit(2, views[1]), method=method)
    assert sum(len(f) for f in list_track_ids(tracks)) == sum(counts)


def test_no_visits_give_no_tracks() -> None:
    assert track() == track(made_visit(0)) == ()


def test_struck_out_detection_is_excluded() -> None:
    view = replace(made_view("a", ring()), struck_out=frozenset({4}))
    assert len(track(made_visit(0, view))) == 5


@pytest.mark.integration
def test_paper_method_matches_the_reference_implementation() -> None:
    rng = np.random.default_rng(8)
    same = total = 0
    for _ in range(15):
        spheres = [Sphere(k, rng.normal(0, 12, 3), 8.0) for k in range(int(rng.integers(3, 7)))]
        moved = [replace(s, center_mm=s.center_mm + rng.normal(0, 2.5, 3)) for s in spheres]
        views = made_view("a", spheres), made_view("b", moved, Pose(tuple(rng.normal(0, 0.2, 3))))
        clouds = [{f.id: f.cloud_mm.astype(np.float64) for f in v.result.fruitlets} for v in views]
        plain = set(associate(*clouds))
        own = match_by_paper(views[0].target, views[1].target)
        same += len(plain & set(own))
        total += len(plain)
    assert same / total > 0.97


def test_size_order_pairs_the_largest_with_the_largest() -> None:
    first = made_view("a", ring([9.0, None, 7.0, 8.0])).target
    second = made_view("b", ring([7.5, 8.0, 9.5])).target
    assert set(match_by_size_order(first, second)) == {(0, 2), (3, 1), (2, 0)}


class TestConfirmedNumbers:
    def test_can_join_unmatched_fruitlets(self) -> None:
        visits = [
            made_visit(0, made_view("a", [Sphere(0, np.zeros(3), 6.0)])),
            made_visit(2, made_view("b", [Sphere(0, np.zeros(3), 16.0)])),
        ]
        editable = match_spheres(edit_last(*visits).mark_same_cluster(), 0, 0)
        assert list_track_ids(track(*editable.scans)) == [(0, 0)]

    def test_can_swap_two_matches(self) -> None:
        swapped = match_spheres(match_spheres(edit_last(*TWO_VISITS), 1, 0), 0, 1)
        assert {(0, 1), (1, 0), (2, 2)} <= set(list_track_ids(track(*swapped.scans)))

    def test_can_split_a_match(self) -> None:
        split = match_spheres(edit_last(*TWO_VISITS), 3, None)
        assert list_track_ids(track(*split.scans)).count((3,)) == 2
