"""The tagged cluster is told from its neighbors, or the scan asks."""

from dataclasses import replace

import numpy as np
import pytest
from scipy.spatial.transform import Rotation
from support.factories.clusters import (
    Pose,
    Sphere,
    edit_last,
    later,
    list_loop_poses,
    made_scan,
    made_view,
    made_visit,
    ring,
    zigzag,
)

from fieldcam.tracking.listing import list_fruitlets, list_visits
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import ScanInput, View
from fieldcam.types import DetectionRef, Presence
from fieldcam.types.fruitlet_lists import Ambiguity, FruitletList, NextStep, ScanOutcome

pytestmark = pytest.mark.integration


def list_last(*scans: ScanInput) -> FruitletList:
    return list_fruitlets(track_fruitlets(scans), scans[-1].day)


def list_rates(listed: FruitletList) -> list[float]:
    return [each.rate_mm_per_day for each in listed.fruitlets if each.rate_mm_per_day is not None]


def shift(spheres: list[Sphere], by_mm: object, first_id: int = 0) -> list[Sphere]:
    return [
        replace(e, id=first_id + e.id, center_mm=e.center_mm + np.array(by_mm)) for e in spheres
    ]


def pass_around(day: int, spheres: list[Sphere], tag_mm: tuple[float, float, float]) -> ScanInput:
    poses = (Pose(tag_from_center_mm=tag_mm, orbit_deg=each) for each in (-30, 0, 30))
    return made_visit(day, *(made_view(f"{day}/{p.orbit_deg}", spheres, p) for p in poses))


@pytest.mark.parametrize("tag_mm", [(0, 50, 0), (0, -50, 0), (50, 0, 0), (-35, -35, 0)])
def test_cluster_that_the_camera_circles_wins_on_any_side_of_the_tag(
    tag_mm: tuple[float, float, float],
) -> None:
    """The neighbor is on the other side of the tag, and as near to it."""
    listed = list_last(
        pass_around(0, [*ring(), *shift(ring()[:4], np.multiply(tag_mm, 2), 10)], tag_mm)
    )
    assert sorted(each.refs[0].detection for each in listed.fruitlets) == list(range(6))
    assert (listed.ambiguity, listed.next_step) == (None, NextStep.DONE)


@pytest.mark.parametrize("orbits_deg", [(0,), (0, 30, -30)])
@pytest.mark.parametrize("distance_mm", [60, 90, 120, 200])
def test_choice_of_another_cluster_overrules_the_tag_and_the_aim(
    distance_mm: float, orbits_deg: tuple[float, ...]
) -> None:
    other = shift(ring()[:4], np.multiply(distance_mm, (-0.8, -0.6, 0)), 10)
    editable = edit_last(made_scan(0, [*ring()[:4], *other], *orbits_deg))
    refs = [DetectionRef(view.id, 10) for view in editable.scan.views]
    added = editable.include(refs)
    rows = added.choose_cluster(added.listed.numbers[refs[0]]).listed.fruitlets
    assert sorted(row.refs[0].detection for row in rows) == [10, 11, 12, 13]


def scan_twins(day: int, spheres: list[Sphere]) -> ScanInput:
    return pass_around(
        day, [*shift(spheres, (-48, 0, 0)), *shift(spheres, (48, 0, 0), 10)], (0, 30, 0)
    )


def test_two_equally_likely_clusters_give_a_question_and_no_rates() -> None:
    first, second = scan_twins(0, ring()), scan_twins(2, later(ring()))
    for listed in (list_last(first), list_last(first, second)):
        assert (listed.ambiguity, listed.final_step) == (Ambiguity.WHICH_CLUSTER, NextStep.CONFIRM)
        assert listed.needs_check and listed.cluster_mm is None and not list_rates(listed)


@pytest.mark.parametrize("answered", [0, 1])
def test_an_answer_on_either_visit_settles_an_ambiguous_first_visit(answered: int) -> None:
    scans = [scan_twins(0, ring()), scan_twins(2, later(ring()))]
    scans[: answered + 1] = edit_last(*scans[: answered + 1]).confirm(is_at_tree=True).scans
    assert list_last(*scans).ambiguity is None
    assert list_rates(list_last(*scans))


@pytest.mark.parametrize("first_id", [0, 10])
def test_second_visit_never_gives_an_ambiguous_first_one_other_fruit(first_id: int) -> None:
    first = scan_twins(0, ring())
    one_twin = shift(later(ring()), (48 if first_id else -48, 0, 0), first_id)
    lists = list_visits(track_fruitlets([first, pass_around(2, one_twin, (0, 30, 0))]))
    assert lists[first.day].numbers == list_last(first).numbers


@pytest.mark.parametrize("is_same", [True, False])
def test_only_a_scan_of_the_same_fruit_settles_an_ambiguous_first_visit(is_same: bool) -> None:
    other = zigzag(9.0)
    spheres = shift(later(ring()) if is_same else other, (48, 0, 0), 10)
    scans = scan_twins(0, ring()), pass_around(2, spheres, (0, 30, 0))
    first, second = list_visits(track_fruitlets(scans)).values()
    assert second.outcome is ScanOutcome.MEASURED
    assert (first.outcome is ScanOutcome.MEASURED) == (first.ambiguity is None) == is_same
    assert len(list_rates(second)) == (first.present if is_same else 0)


def test_cluster_that_is_unlike_the_last_visits_gives_a_question_and_changes_no_count() -> None:
    other = zigzag()
    first, second = made_scan(0, ring()), made_scan(2, other)
    listed = list_last(first, second)
    assert (listed.ambiguity, list_rates(listed)) == (Ambiguity.UNLIKE_LAST_VISIT, [])
    assert (listed.count_before, listed.present, listed.count(Presence.FALLEN)) == (6, 4, 0)
    assert edit_last(first, second).mark_same_cluster().listed.count(Presence.SIZED) == 4


@pytest.mark.parametrize("roll_deg", [90, -90, 180])
def test_camera_may_be_held_on_its_side(roll_deg: float) -> None:
    roll = Rotation.from_euler("z", roll_deg, degrees=True)
    spheres = [replace(each, center_mm=roll.apply(each.center_mm)) for each in later(ring())]
    x, y, z = roll.apply(Pose().tag_from_center_mm).tolist()
    result = made_view("", spheres, Pose(tag_from_center_mm=(x, y, z))).result
    assert result.tag is not None
    swung = (roll * Rotation.from_euler("y", 50, degrees=True)).as_matrix().tolist()
    tag = replace(result.tag, rotation=tuple((a, b, c) for a, b, c in swung))
    listed = list_last(
        made_scan(0, ring()), made_visit(2, View("rolled", replace(result, tag=tag)))
    )
    assert list_rates(listed) == pytest.approx([0.45] * 6)


def test_middle_of_a_pass_is_searched_in_full() -> None:
    orbits_deg = (-40, -20, 0, 20)
    known = (list_last(made_scan(0, ring(), *orbits_deg[:n])).cluster_mm for n in range(1, 5))
    assert [each is None for each in known] == [False, True, False, False]


def test_only_a_followed_view_that_is_not_searched_in_full_gets_the_last_place() -> None:
    first, second = (list_last(made_scan(0, ring(), *orbits_deg)) for orbits_deg in ([0], [0, 20]))
    place_mm = first.build_expectation(17, is_followed=True).place_mm
    assert place_mm == pytest.approx(Pose().center_mm, abs=6)
    assert first.build_expectation(17, is_followed=False).place_mm is None
    assert second.build_expectation(17, is_followed=True).place_mm is None


def circle(day: int, spheres: list[Sphere], extra: Sphere, pose: Pose | None = None) -> ScanInput:
    """Build a loop in which only the first view shows `extra`, and the others have `pose`."""
    first, *others = list_loop_poses()
    leaf_mm = (pose or Pose()).leaf_mm
    views = (
        made_view(f"{day}/{k}", spheres, replace(p, leaf_mm=leaf_mm)) for k, p in enumerate(others)
    )
    return made_visit(day, made_view(f"{day}/front", [*spheres, extra], first), *views)


@pytest.mark.parametrize("diameter_mm", [7.0, None])
def test_row_of_one_view_is_a_stray_if_the_others_could_see_it(diameter_mm: float | None) -> None:
    in_the_open = list_last(circle(0, ring(), Sphere(9, np.array([0.0, 24.0, -6.0]), diameter_mm)))
    assert (len(in_the_open.fruitlets), in_the_open.next_step) == (6, NextStep.DONE)


def test_sized_row_of_one_view_stays_if_a_leaf_hid_it_from_the_others() -> None:
    extra = Sphere(9, np.array([0.0, 24.0, -6.0]), 7.0)
    behind_a_leaf = list_last(circle(0, ring(), extra, Pose(leaf_mm={"from": -14, "to": 14})))
    assert len(behind_a_leaf.fruitlets) == 7


def test_known_fruitlet_needs_only_one_view() -> None:
    *others, shown_once = later(ring())
    listed = list_last(made_scan(0, ring()), circle(2, others, shown_once))
    assert listed.count(Presence.SIZED) == 6


def test_loop_shows_which_cluster_is_meant_even_if_a_neighbor_is_nearer_to_the_tag() -> None:
    spheres = [*ring()[:4], *shift(ring(), (66, 20, 0), 10)]
    poses = (replace(each, tag_from_center_mm=(62, -12, 0)) for each in list_loop_poses())
    listed = list_last(made_visit(0, *(made_view(str(k), spheres, p) for k, p in enumerate(poses))))
    assert sorted(each.refs[0].detection for each in listed.fruitlets) == list(range(4))
    assert (listed.ambiguity, listed.next_step) == (None, NextStep.DONE)
