"""A visit's views are fused into one fruitlet for each that is on the tree."""

from dataclasses import replace

import numpy as np
import pytest
from support.factories.clusters import (
    FIRST_DAY,
    Pose,
    Sphere,
    list_loop_poses,
    list_track_ids,
    made_scan,
    made_view,
    made_visit,
    ring,
    track,
)

from fieldcam.tracking.fusion import fuse_views
from fieldcam.tracking.listing import list_fruitlets
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import Association, SizeRule, View, combine_views
from fieldcam.types import Expectation, Presence, Reason, ReasonCode, Sighting, Status, Verdict
from fieldcam.types.fruitlet_lists import Ambiguity, NextStep

FRONT = made_view("front", ring())
OTHER_CLUSTER = [Sphere(k, np.array([28.0 * k - 42, 0, 0]), 13.0 + k) for k in range(4)]


def list_used(*views: View) -> list[str]:
    return [view.id for view in fuse_views(views).poses]


def with_flaw(view: View, code: ReasonCode) -> View:
    verdict = Verdict(Status.RETAKE, (Reason(code, ""),))
    return replace(view, result=replace(view.result, verdict=verdict))


@pytest.mark.integration
@pytest.mark.parametrize("is_tag_read", [True, False])
def test_views_from_several_angles_complement_each_other(is_tag_read: bool) -> None:
    views = [
        made_view(str(angle), ring(without=hidden), Pose(orbit_deg=angle, tagged=is_tagged))
        for hidden, angle, is_tagged in ((0, 0, True), (1, 40, is_tag_read), (2, -40, True))
    ]
    found = sorted(list_track_ids(track(made_visit(0, *views))))
    assert found == [(0, 0), (1, 1), (2, 2), (3, 3, 3), (4, 4, 4), (5, 5, 5)]


@pytest.mark.parametrize("is_first", [True, False])
@pytest.mark.parametrize(("spheres", "is_used"), [(ring(), True), (OTHER_CLUSTER, False)])
def test_view_without_a_tag_or_target_counts_only_if_it_fits(
    spheres: list[Sphere], is_used: bool, is_first: bool
) -> None:
    result = made_view("", spheres, Pose(orbit_deg=40, tagged=False)).result
    fruitlets = tuple(replace(each, in_target=False) for each in result.fruitlets)
    side = with_flaw(View("side", replace(result, fruitlets=fruitlets)), ReasonCode.NO_TAG)
    views = (side, FRONT) if is_first else (FRONT, side)
    assert sorted(list_used(*views)) == ["front"] + ["side"] * is_used
    assert len(track(made_visit(0, *views))) == 6
    assert list_used(side) == []


def test_repeated_pair_counts_once() -> None:
    narrower = replace(FRONT.result, fruitlets=FRONT.result.fruitlets[1:])
    assert list_used(FRONT, replace(FRONT, id="again", result=narrower)) == ["front"]


@pytest.mark.parametrize(
    ("code", "fraction", "is_used"),
    [
        (ReasonCode.TOO_NEAR, 0.95, True),
        (ReasonCode.TOO_NEAR, 0.4, False),
        (ReasonCode.BLURRED, 1.2, False),
        (ReasonCode.WRONG_TAG, 1.2, False),
    ],
)
def test_flawed_view_counts_if_its_sizes_are_sound(
    code: ReasonCode, fraction: float, is_used: bool
) -> None:
    range_mm = fraction * FRONT.result.calibration.working_range.near_mm
    view = with_flaw(made_view("a", ring(), Pose(center_mm=(0, 0, range_mm))), code)
    assert list_used(view) == ["a"] * is_used


def combine(*sizes: tuple[float | None, float | None]) -> Sighting:
    return combine_views(Sphere(0, np.zeros(3), *each) for each in sizes)


def test_two_small_sizes_leave_room_for_a_larger_one_but_three_do_not() -> None:
    two = combine((8.4, 0.5), (8.0, 0.46), (10.4, 0.43))
    three = combine((8.4, 0.5), (8.0, 0.46), (8.2, 0.5), (10.4, 0.43))
    assert two.diameter_mm + 2 * two.sd_mm > 10.4 > three.diameter_mm + 4 * three.sd_mm


@pytest.mark.parametrize(
    ("sizes", "mean_mm"),
    [
        ([(8.0, 0.1), (8.5, 0.2)], 8.1),
        ([(8.0, 0.1), (None, None)], 8.0),
        ([(8.0, None), (8.2, 0.1)], 8.1),
        ([(8.0, 0.1), (8.1, 0.1), (11.0, 0.1)], 8.05),
        ([(8.0, 0.1), (11.0, 0.1)], 11.0),
        ([(8.5, 0.2), (8.4, 0.2), (7.2, 0.2), (6.5, 0.2)], 8.45),
        ([(7.0, 0.2), (7.1, 0.2), (7.55, 0.2)], 7.05),
    ],
    ids=["weighted", "unsized", "unknown error", "outvoted", "no majority", "half hidden", "torn"],
)
def test_size_is_the_weighted_mean(sizes: list[tuple[float, float]], mean_mm: float) -> None:
    assert combine(*sizes).diameter_mm == pytest.approx(mean_mm)


def test_standard_deviation_allows_for_shared_error_and_disagreement() -> None:
    assert 0.2 / np.sqrt(3) < (combine(*[(8.0, 0.2)] * 3).sd_mm or 0) < 0.2
    assert (combine((8.0, 0.2), (9.0, 0.2)).sd_mm or 0) > 0.4
    assert combine((None, None)) == Sighting(Presence.SEEN)


@pytest.mark.parametrize(
    ("elsewhere", "sd_mm"),
    [([], 0.3), ([ring((9, 8, 7.5))], 0.51), ([ring((9, 8, 7.5, None))], 0.51)],
    ids=["only photo", "not detected", "not sized"],
)
def test_size_that_no_other_photo_confirms_is_less_certain(elsewhere, sd_mm: float) -> None:
    front = made_view("front", [replace(each, sd_mm=0.3) for each in ring((9, 8, 7.5, 8.5))])
    others = (made_view("side", spheres, Pose(orbit_deg=20)) for spheres in elsewhere)
    rows = list_fruitlets(track_fruitlets([made_visit(0, front, *others)]), FIRST_DAY).fruitlets
    assert [row.sd_mm for row in rows if row.diameter_mm == 8.5] == [pytest.approx(sd_mm)]


@pytest.mark.parametrize(
    ("method", "rule", "size_mm"),
    [
        (Association.GEOMETRY, None, 8.1),
        (Association.GEOMETRY, SizeRule.LARGER, 8.2),
        (Association.PAPER, None, 8.2),
        (Association.PAPER, SizeRule.MEAN, 8.1),
    ],
)
def test_size_rule_defaults_to_that_of_the_method(
    method: Association, rule: SizeRule | None, size_mm: float
) -> None:
    views = made_scan(0, ring([8.0]), 0).views + made_scan(0, ring([8.2]), 20).views
    (found,) = track(made_visit(0, *views), method=method, rule=rule)
    assert found.visits[FIRST_DAY].sighting.diameter_mm == pytest.approx(size_mm)


def test_papers_method_keeps_its_tracks_across_a_visit_that_found_nothing() -> None:
    scans = [made_scan(day, fruit, 0) for day, fruit in ((0, ring()), (2, []), (4, ring()))]
    assert len(track(*scans, method=Association.PAPER)) == len(ring())


def test_detection_with_a_grossly_wrong_depth_joins_its_fruitlet_without_a_size() -> None:
    side = made_view("side", ring(), Pose(orbit_deg=40))
    sound, *others = side.result.fruitlets
    assert sound.range_mm and sound.diameter_mm
    wrong = replace(sound, range_mm=0.92 * sound.range_mm, diameter_mm=0.92 * sound.diameter_mm)
    side = replace(side, result=replace(side.result, fruitlets=(wrong, *others)))
    tracks = track(made_visit(0, FRONT, side))
    assert sorted(list_track_ids(tracks)) == [(k, k) for k in range(6)]
    assert tracks[0].visits[FIRST_DAY].sighting.diameter_mm == pytest.approx(sound.diameter_mm)


@pytest.mark.parametrize(("x_mm", "listed"), [(-30.0, 3), (-38.0, 2), (-46.0, 2)])
def test_fruitlet_that_one_of_two_open_views_shows_must_be_near_the_others(
    x_mm: float, listed: int
) -> None:
    spheres = [Sphere(k, np.array([x, 6.0 * k, 0])) for k, x in enumerate((18.0, -2.0, x_mm))]
    front = made_view("front", spheres[:2])
    side = made_view("side", spheres, Pose(orbit_deg=30))
    assert len(track(made_visit(0, front, side))) == listed


def with_appearance(view: View, kinds: list[int]) -> View:
    """Give each fruitlet features that only those with the same kind share."""
    features = (np.eye(8, dtype="<f2")[kind].tobytes() for kind in kinds)
    fruitlets = zip(view.result.fruitlets, features, strict=True)
    described = tuple(replace(each, appearance=packed) for each, packed in fruitlets)
    return replace(view, result=replace(view.result, fruitlets=described))


@pytest.mark.parametrize("kinds", [[0, 1, 2, 3], [0, 1, 3, 2]])
def test_appearance_tells_apart_twins_that_the_arrangement_cannot(kinds: list[int]) -> None:
    def view(name: str, twins_mm: tuple[float, float], grown_mm: float) -> View:
        x, y = twins_mm
        centers_mm = np.array([(-20, -14, 0), (20, -14, 0), (x, 10 + y, 0), (-x, 10 - y, 0)], float)
        return made_view(name, [Sphere(k, c, 7 + grown_mm) for k, c in enumerate(centers_mm)])

    before = made_visit(0, with_appearance(view("before", (4, 0), 0), [0, 1, 2, 3]))
    after = made_visit(4, with_appearance(view("after", (0, 4), 2), kinds))
    assert sorted(list_track_ids(track(before, after))) == [(k, kinds.index(k)) for k in range(4)]


@pytest.mark.integration
@pytest.mark.parametrize(
    ("names", "used"), [("xab", "ab"), ("axb", "ab"), ("axy", "xy"), ("abxyz", "xyz")]
)
def test_of_two_clusters_under_one_tag_the_one_with_more_views_is_asked_about(
    names: str, used: str
) -> None:
    views = [
        made_view(name, ring() if name in "ab" else OTHER_CLUSTER, Pose(orbit_deg=15 * k))
        for k, name in enumerate(names)
    ]
    listed = list_fruitlets(track_fruitlets([made_visit(0, *views)]), FIRST_DAY)
    assert ("".join(listed.used), listed.ambiguity) == (used, Ambiguity.MIXED_VIEWS)
    assert listed.conclude().next_step is NextStep.CONFIRM


@pytest.mark.parametrize(("nearer_mm", "shrunk"), [(5.0, 0.6), (12.0, 0.7)])
def test_partly_hidden_fruitlet_with_a_wrong_depth_gets_no_second_row(
    nearer_mm: float, shrunk: float
) -> None:
    spheres = [replace(each, sd_mm=0.1) for each in ring()]
    hidden, *others = made_view("", spheres).result.fruitlets
    assert hidden.range_mm and hidden.diameter_mm
    wrong = replace(
        hidden, range_mm=hidden.range_mm - nearer_mm, diameter_mm=shrunk * hidden.diameter_mm
    )
    front = replace(FRONT, result=replace(FRONT.result, fruitlets=(wrong, *others)))
    tracks = track(made_visit(0, front, *made_scan(0, spheres, -30, 30).views))
    assert sorted(list_track_ids(tracks)) == [(k, k, k) for k in range(6)]
    sizes_mm = {
        each.refs[0].detection: each.visits[FIRST_DAY].sighting.diameter_mm for each in tracks
    }
    assert sizes_mm[hidden.id] == pytest.approx(hidden.diameter_mm)


@pytest.mark.integration
@pytest.mark.parametrize(("others", "ambiguity"), [(1, None), (3, Ambiguity.MIXED_VIEWS)])
def test_loop_outweighs_one_view_that_does_not_fit(
    others: int, ambiguity: Ambiguity | None
) -> None:
    loop = [made_view(str(k), ring(), pose) for k, pose in enumerate(list_loop_poses())]
    misfits = made_scan(0, OTHER_CLUSTER, *range(1, 1 + others)).views
    listed = list_fruitlets(track_fruitlets([made_visit(0, *loop, *misfits)]), FIRST_DAY)
    assert (len(listed.used), listed.ambiguity) == (len(loop), ambiguity)


@pytest.mark.parametrize("is_followed", [False, True])
def test_followed_view_need_not_prove_that_it_is_of_the_cluster(is_followed: bool) -> None:
    """One fruitlet in common would be too few."""
    result = made_view("", ring()[:1], Pose(orbit_deg=55, tagged=False)).result
    unclaimed = tuple(replace(each, in_target=False) for each in result.fruitlets)
    expectation = Expectation(17, is_followed=is_followed)
    side = View("side", replace(result, fruitlets=unclaimed, expectation=expectation))
    side = with_flaw(side, ReasonCode.NO_TAG)
    king, *_ = list_track_ids(track(made_visit(0, FRONT, side)))
    assert king == ((0, 0) if is_followed else (0,))
    assert list_used(side) == (["side"] if is_followed else [])


@pytest.mark.integration
def test_loop_outweighs_two_earlier_views_of_another_cluster() -> None:
    loop = [made_view(str(k), ring(), pose) for k, pose in enumerate(list_loop_poses())]
    assert list_used(*made_scan(0, OTHER_CLUSTER, 1, 20).views, *loop) == [each.id for each in loop]
