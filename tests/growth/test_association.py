"""Fruitlets are tracked across captures by position, not by size."""

from dataclasses import replace

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st
from scipy.spatial.transform import Rotation
from support.factories.clusters import (
    Pose,
    Sphere,
    later,
    list_track_ids,
    made_view,
    made_visit,
    ring,
)
from support.paper_association import associate

from fieldcam.tracking.alignment import MatchModel, to_rotation_vectors
from fieldcam.tracking.baselines import (
    group_sightings,
    match_by_geometry,
    match_by_paper,
    match_by_size_order,
)
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import Association, ClusterVisit, SizeRule, extract_points
from fieldcam.types import FruitletRef, MatchAnnotation, Presence

SMALL = (0.15, -0.1, 0.1)
LARGE = (0.4, -0.35, 0.3)


@pytest.mark.parametrize("turn", [(0.0, 0.0, 0.0), SMALL, LARGE])
@pytest.mark.parametrize("tagged", [True, False])
def test_grown_cluster_is_matched_under_any_rotation(
    turn: tuple[float, float, float], tagged: bool
) -> None:
    before = made_view("a", ring(), Pose(tagged=tagged))
    after = made_view("b", later(ring()), Pose(turn, (9.0, -6.0, 425.0), tagged=tagged))
    tracks = track_fruitlets([made_visit(0, before), made_visit(2, after)])
    assert sorted(list_track_ids(tracks)) == [(k, k) for k in range(6)]


def test_confidence_is_high_when_far_apart_and_low_when_close() -> None:
    twins = [Sphere(0, np.array([0.0, 4.2, 0]), 8.0), Sphere(1, np.array([0.0, -4.2, 0]), 8.0)]
    swapped = (0.0, 0.0, np.pi / 2)
    unsure = match_by_geometry(
        extract_points(made_view("a", twins)),
        extract_points(made_view("b", twins, Pose(swapped))),
        2.0,
    )
    sure = match_by_geometry(
        extract_points(made_view("a", ring())), extract_points(made_view("b", later(ring()))), 2.0
    )
    assert np.diag(sure).min() > 0.95
    assert 0.2 < unsure[0, 0] < 0.8


def test_match_probabilities_sum_to_at_most_one() -> None:
    rng = np.random.default_rng(3)
    for _ in range(10):
        views = [
            made_view(name, [Sphere(k, rng.normal(0, 14, 3), 8.0) for k in range(5)])
            for name in "ab"
        ]
        certainty = match_by_geometry(extract_points(views[0]), extract_points(views[1]), 2.0)
        assert certainty.min() >= 0
        assert certainty.sum(axis=0).max() <= 1 + 1e-9
        assert certainty.sum(axis=1).max() <= 1 + 1e-9


def test_distant_new_fruitlet_stays_unmatched() -> None:
    stranger = Sphere(9, np.array([-48.0, 40.0, 20.0]), 8.0)
    tracks = track_fruitlets(
        [
            made_visit(0, made_view("a", ring())),
            made_visit(2, made_view("b", [*later(ring()), stranger])),
        ]
    )
    assert (9,) in list_track_ids(tracks)


def test_implausible_growth_is_not_matched() -> None:
    alone = [Sphere(0, np.zeros(3), 6.0)]
    huge = [Sphere(0, np.zeros(3), 16.0)]
    tracks = track_fruitlets(
        [made_visit(0, made_view("a", alone)), made_visit(2, made_view("b", huge))]
    )
    assert list_track_ids(tracks) == [(0,), (0,)]


@pytest.mark.parametrize(
    ("grown_mm", "sd_mm", "one"),
    [(1.0, None, True), (-0.5, None, True), (-5.0, None, False), (-5.0, 2.5, True)],
)
def test_shrinkage_beyond_measurement_error_is_not_matched(
    grown_mm: float, sd_mm: float | None, one: bool
) -> None:
    """The position is consistent with either outcome."""
    views = [
        made_view(name, [Sphere(0, np.zeros(3), size, sd_mm)], Pose(tagged=True))
        for name, size in (("a", 12.0), ("b", 12.0 + grown_mm))
    ]
    tracks = track_fruitlets([made_visit(0, views[0]), made_visit(4, views[1])])
    assert list_track_ids(tracks) == ([(0, 0)] if one else [(0,), (0,)])


@given(
    days=st.integers(0, 10),
    sizes=st.lists(st.none() | st.floats(3.0, 25.0), min_size=1, max_size=5),
    sd_mm=st.none() | st.floats(0.01, 3.0),
)
def test_size_likelihood_assumes_nonnegative_growth(
    days: int, sizes: list[float | None], sd_mm: float | None
) -> None:
    """The odds match a numerical integral over growth; an unknown size is uninformative."""
    first, second = (
        extract_points(made_view(name, [replace(s, sd_mm=sd_mm) for s in ring(sizes)]))
        for name in "ab"
    )
    p = MatchModel()
    error_mm = np.sqrt(2) * max(p.size_sd_mm, sd_mm or 0.0)
    grown = np.linspace(0.0, 30.0, 6001) if days else np.zeros(1)
    prior = np.ones(1)
    if days:
        rate = (grown / days - p.rate_mm_per_day) / p.rate_sd_mm_per_day
        prior = np.exp(-(rate**2) / 2)
        prior[0] /= 2
        prior /= prior.sum()
    odds = p.size_log_odds(first, second, float(days))
    for (i, j), found in np.ndenumerate(odds):
        if (one := sizes[i]) is None or (other := sizes[j]) is None:
            assert found == 0.0
            continue
        errors = np.exp(-(((other - one - grown) / error_mm) ** 2) / 2) / error_mm
        likely = float((prior * errors).sum() / np.sqrt(2 * np.pi))
        if likely > 1e-200:
            assert found == pytest.approx(np.log(likely * p.size_range_mm), abs=0.01, rel=1e-4)


def test_two_views_of_a_day_give_one_fruitlet_with_the_larger_size() -> None:
    first = made_view("a", ring())
    second = made_view("b", [replace(s, diameter_mm=(s.diameter_mm or 0) + 0.2) for s in ring()])
    tracks = track_fruitlets([made_visit(0, first, second)])
    assert [len(t.visits) for t in tracks] == [1] * 6
    sizes = [next(iter(t.visits.values())).sighting.diameter_mm for t in tracks]
    assert sizes == pytest.approx([9.2, 8.7, 8.2, 7.7, 7.2, 6.7])


@pytest.mark.parametrize(
    ("method", "rule", "sds_mm", "counts"),
    [
        (Association.GEOMETRY, None, (0.1, 0.2), 0),
        (Association.GEOMETRY, None, (0.2, 0.1), 1),
        (Association.GEOMETRY, None, (0.1, None), 0),
        (Association.GEOMETRY, None, (None, 0.4), 1),
        (Association.GEOMETRY, None, (None, None), 1),
        (Association.GEOMETRY, SizeRule.LARGER, (0.1, 0.2), 1),
        (Association.PAPER, None, (0.1, 0.2), 1),
        (Association.PAPER, SizeRule.BETTER_KNOWN, (0.1, 0.2), 0),
    ],
)
def test_more_precise_of_two_views_is_used(
    method: Association,
    rule: SizeRule | None,
    sds_mm: tuple[float | None, float | None],
    counts: int,
) -> None:
    """The second view has the larger size, which wins if errors are unknown (as in the paper)."""
    views = [
        made_view(name, [replace(s, diameter_mm=size, sd_mm=sd) for s in ring([8.0])])
        for name, size, sd in zip("ab", (8.0, 8.2), sds_mm, strict=True)
    ]
    (found,) = track_fruitlets([made_visit(0, *views)], method, size_rule=rule)
    seen = found.visits[made_visit(0).day].sighting
    assert (seen.diameter_mm, seen.sd_mm) == ((8.0, 8.2)[counts], sds_mm[counts])


def test_fruitlets_are_numbered_from_the_largest_of_the_first_visit() -> None:
    tracks = track_fruitlets([made_visit(0, made_view("a", ring()))])
    assert [t.number for t in tracks] == [1, 2, 3, 4, 5, 6]
    assert [f[0] for f in list_track_ids(tracks)] == [0, 3, 1, 2, 5, 4]


def test_unsized_fruitlet_is_tracked_by_position() -> None:
    sizes = [9.0, None, 7.5, 8.5, 6.5, 7.0]
    tracks = track_fruitlets(
        [
            made_visit(0, made_view("a", ring(sizes))),
            made_visit(2, made_view("b", later(ring(sizes)))),
        ]
    )
    assert sorted(list_track_ids(tracks)) == [(k, k) for k in range(6)]
    seen = next(t for t in tracks if list_track_ids([t]) == [(1, 1)])
    assert {v.sighting.presence for v in seen.visits.values()} == {Presence.SEEN}


def test_track_bridges_a_visit_that_misses_the_fruitlet() -> None:
    visits = [
        made_visit(0, made_view("a", ring())),
        made_visit(2, made_view("b", [s for s in later(ring()) if s.id != 2], Pose(SMALL))),
        made_visit(4, made_view("c", later(later(ring())), Pose(LARGE))),
    ]
    tracks = track_fruitlets(visits)
    assert (2, 2) in list_track_ids(tracks)
    gap = next(t for t in tracks if list_track_ids([t]) == [(2, 2)])
    assert gap.visits[visits[1].day].sighting.presence is Presence.NOT_SEEN


@pytest.mark.parametrize("method", list(Association))
@pytest.mark.parametrize("counts", [(0, 3), (3, 0), (0, 0), (1, 1)])
def test_empty_captures_are_handled(method: Association, counts: tuple[int, int]) -> None:
    views = [made_view(name, ring()[:n]) for name, n in zip("ab", counts, strict=True)]
    tracks = track_fruitlets([made_visit(0, views[0]), made_visit(2, views[1])], method)
    assert sum(len(f) for f in list_track_ids(tracks)) == sum(counts)


def test_no_visits_give_no_tracks() -> None:
    assert track_fruitlets([]) == ()
    assert track_fruitlets([ClusterVisit(made_visit(0).day, ())]) == ()


class TestOperatorAnnotations:
    def test_can_join_unmatched_fruitlets(self) -> None:
        visits = [
            made_visit(0, made_view("a", [Sphere(0, np.zeros(3), 6.0)])),
            made_visit(2, made_view("b", [Sphere(0, np.zeros(3), 16.0)])),
        ]
        word = MatchAnnotation(FruitletRef("b", 0), FruitletRef("a", 0))
        tracks = track_fruitlets(visits, annotations=[word])
        assert list_track_ids(tracks) == [(0, 0)]
        assert tracks[0].visits[visits[1].day].by_hand

    def test_can_swap_two_matches(self) -> None:
        visits = [
            made_visit(0, made_view("a", ring())),
            made_visit(2, made_view("b", later(ring()))),
        ]
        phrase = [
            MatchAnnotation(FruitletRef("b", 0), FruitletRef("a", 1)),
            MatchAnnotation(FruitletRef("b", 1), FruitletRef("a", 0)),
        ]
        assert {(0, 1), (1, 0), (2, 2)} <= set(
            list_track_ids(track_fruitlets(visits, annotations=phrase))
        )

    def test_can_split_a_match(self) -> None:
        visits = [
            made_visit(0, made_view("a", ring())),
            made_visit(2, made_view("b", later(ring()))),
        ]
        found = list_track_ids(
            track_fruitlets(visits, annotations=[MatchAnnotation(FruitletRef("b", 3), None, "a")])
        )
        assert found.count((3,)) == 2

    def test_annotation_of_a_missing_capture_is_ignored(self) -> None:
        visits = [
            made_visit(0, made_view("a", ring())),
            made_visit(2, made_view("b", later(ring()))),
        ]
        gone = [
            MatchAnnotation(FruitletRef("x", 3), None, "a"),
            MatchAnnotation(FruitletRef("b", 3), FruitletRef("y", 1)),
        ]
        assert list_track_ids(track_fruitlets(visits, annotations=gone)) == list_track_ids(
            track_fruitlets(visits)
        )


def test_rejected_and_corrected_fruitlets_are_excluded() -> None:
    view = replace(made_view("a", ring()), struck_out=frozenset({4}))
    assert len(track_fruitlets([made_visit(0, view)])) == 5
    assert track_fruitlets([made_visit(0, replace(view, cluster=7))]) == ()


def test_paper_method_matches_the_reference_implementation() -> None:
    rng = np.random.default_rng(8)
    same = total = 0
    for _ in range(15):
        spheres = [Sphere(k, rng.normal(0, 12, 3), 8.0) for k in range(int(rng.integers(3, 7)))]
        moved = [replace(s, center_mm=s.center_mm + rng.normal(0, 2.5, 3)) for s in spheres]
        views = made_view("a", spheres), made_view("b", moved, Pose(tuple(rng.normal(0, 0.2, 3))))
        clouds = [{f.id: f.cloud_mm.astype(np.float64) for f in v.result.fruitlets} for v in views]
        plain = set(associate(*clouds))
        own = match_by_paper(extract_points(views[0]), extract_points(views[1]))
        same += len(plain & {(int(i), int(j)) for i, j in zip(*np.nonzero(own), strict=True)})
        total += len(plain)
    assert same / total > 0.97


def test_size_order_pairs_the_largest_with_the_largest() -> None:
    first = extract_points(made_view("a", ring([9.0, None, 7.0, 8.0])))
    second = extract_points(made_view("b", ring([7.5, 8.0, 9.5])))
    certainty = match_by_size_order(first, second)
    assert set(zip(*np.nonzero(certainty), strict=True)) == {(0, 2), (3, 1), (2, 0)}


@given(st.lists(st.integers(0, 5), min_size=1, max_size=5), st.randoms(use_true_random=False))
def test_groups_contain_each_sighting_once_and_no_capture_twice(
    counts: list[int], random: st.DataObject
) -> None:
    rng = np.random.default_rng(random.getrandbits(32))  # type: ignore[attr-defined]
    odds = {
        (i, j): rng.normal(0, 3, (counts[i], counts[j]))
        for j in range(len(counts))
        for i in range(j)
    }
    groups = group_sightings(counts, odds)
    image = np.repeat(np.arange(len(counts)), counts)
    assert sorted(k for g in groups for k in g) == list(range(sum(counts)))
    assert all(len({int(image[k]) for k in g}) == len(g) for g in groups)


@given(
    st.lists(st.tuples(*[st.floats(-1, 1)] * 3), min_size=1, max_size=5),
    st.sampled_from([0.0, 1e-12, 1e-3, 1.0, 3.0, np.pi - 1e-6, np.pi]),
)
def test_rotations_match_scipy(axes: list[tuple[float, float, float]], angle_rad: float) -> None:
    axis = np.array(axes)
    length = np.linalg.norm(axis, axis=1, keepdims=True)
    turned = Rotation.from_rotvec(angle_rad * axis / np.maximum(length, 1e-3)).as_matrix()
    again = Rotation.from_rotvec(to_rotation_vectors(turned)).as_matrix()
    np.testing.assert_allclose(again, turned, atol=1e-7)
