"""The fruitlet list of a scan, and its next step."""

from dataclasses import replace
from math import dist

import numpy as np
import pytest
from support.factories.clusters import (
    GROWN,
    Pose,
    Sphere,
    edit_last,
    later,
    made_scan,
    made_view,
    made_visit,
    ring,
)

from fieldcam.tracking.listing import list_fruitlets
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.tracking.tracks import ScanInput
from fieldcam.types import Answer, Presence, Reason, ReasonCode, Status, Verdict
from fieldcam.types.fruitlet_lists import (
    MAX_TURN_DEG,
    MAX_VIEWS,
    PASS_VIEWS,
    FruitletList,
    NextStep,
)

FIRST = made_scan(0, ring())
MOVES = [each for each in NextStep if each.is_move]
HIDDEN, HIDDEN_NUMBER = 1, 3


def list_last(*visits: ScanInput) -> FruitletList:
    return list_fruitlets(track_fruitlets(visits), visits[-1].day)


def scan_past_leaf(*orbits_deg: float, leaf_to_mm: float = 60.0) -> ScanInput:
    """Build a later visit on which a leaf hides one fruitlet from every angle."""
    poses = (Pose(leaf_mm={"from": 0, "to": leaf_to_mm}, orbit_deg=each) for each in orbits_deg)
    spheres = later(ring(without=HIDDEN))
    return made_visit(2, *(made_view(f"2/{each.orbit_deg}", spheres, each) for each in poses))


@pytest.mark.integration
@pytest.mark.parametrize(
    ("orbits_deg", "steps"),
    [
        ((0,), MOVES),
        ((0, 40), MOVES),
        ((0, -40), MOVES),
        ((0, 2, 4), MOVES),
        ((0, 40, -40), [NextStep.DONE]),
    ],
)
def test_first_visit_takes_three_separate_angles(
    orbits_deg: tuple[float, ...], steps: list[NextStep]
) -> None:
    listed = list_last(made_scan(0, ring(), *orbits_deg))
    assert listed.next_step in steps
    assert (listed.turn_deg > 0) == (listed.next_step in MOVES)
    assert (listed.count(Presence.SIZED), listed.count_before) == (6, None)


def test_cluster_is_located_in_the_frame_of_its_tag() -> None:
    cluster_mm = list_last(made_scan(0, ring(), 40)).cluster_mm
    assert cluster_mm is not None
    assert dist(cluster_mm, np.negative(Pose().tag_from_center_mm)) < 6


def test_later_visit_is_done_once_every_fruitlet_is_sized() -> None:
    waiting = list_last(FIRST, made_visit(2))
    assert (waiting.next_step, len(waiting.unsettled)) == (NextStep.RETAKE, 6)
    assert [each.last_mm for each in waiting.fruitlets] == [9.0, 8.5, 8.0, 7.5, 7.0, 6.5]
    listed = list_last(FIRST, made_scan(2, later(ring()), 0))
    assert (listed.next_step, listed.count_before) == (NextStep.DONE, 6)
    assert [each.rate_mm_per_day for each in listed.fruitlets] == pytest.approx([GROWN / 2] * 6)


@pytest.mark.integration
def test_fallen_fruitlet_is_settled() -> None:
    listed = list_last(FIRST, made_scan(2, later(ring(without=HIDDEN))))
    assert (listed.next_step, listed.on_tree) == (NextStep.DONE, 5)


def test_hidden_fruitlet_is_outlined_where_it_should_be() -> None:
    listed = list_last(FIRST, scan_past_leaf(0))
    (missing,) = listed.unsettled
    hangs = made_view("", later(ring())).result.fruitlets[HIDDEN]
    assert listed.next_step in MOVES
    ((_, outline),) = missing.expected
    assert missing.number == HIDDEN_NUMBER
    assert dist(outline.center_px, hangs.center_px) < outline.major_px / 2


@pytest.mark.parametrize(
    ("leaf_mm", "step"), [((-60, 23), NextStep.RIGHT), ((14, 60), NextStep.LEFT)]
)
def test_direction_is_toward_the_open_side_of_a_hidden_fruitlet(
    leaf_mm: tuple[float, float], step: NextStep
) -> None:
    pose = Pose(leaf_mm={"from": leaf_mm[0], "to": leaf_mm[1]})
    visit = made_visit(2, made_view("b", later(ring(without=HIDDEN)), pose))
    assert list_last(FIRST, visit).next_step is step


@pytest.mark.integration
@pytest.mark.parametrize("answer", list(Answer))
def test_operator_is_asked_after_the_last_view(answer: Answer) -> None:
    visit = scan_past_leaf(*range(MAX_VIEWS))
    assert list_last(FIRST, visit).next_step is NextStep.CONFIRM
    editable = edit_last(FIRST, visit)
    if answer is Answer.HIDDEN:
        editable = editable.add_hidden(editable.listed.find(HIDDEN_NUMBER))
    listed = editable.confirm(is_at_tree=True).listed
    assert (listed.next_step, listed.on_tree) == (NextStep.DONE, 6 - (answer is Answer.FALLEN))


def test_repeated_view_asks_for_a_retake() -> None:
    view = FIRST.views[0]
    listed = list_last(made_visit(0, view, replace(view, id="again")))
    assert (listed.next_step, listed.used) == (NextStep.RETAKE, (view.id,))


@pytest.mark.integration
def test_uncertain_match_gives_no_rate_and_asks_for_another_view() -> None:
    twins = [Sphere(k, np.array([0.0, y_mm, 0]), 8.0) for k, y_mm in enumerate((4.2, -4.2))]
    turned = made_view("b", later(twins), Pose((0.0, 0.0, np.pi / 2)))
    listed = list_last(made_scan(0, twins), made_visit(2, turned))
    assert [(e.is_uncertain, e.rate_mm_per_day) for e in listed.fruitlets] == [(True, None)] * 2
    assert listed.next_step in MOVES


@pytest.mark.integration
def test_one_more_fruitlet_is_sought_until_a_view_shows_it() -> None:
    before = made_scan(0, ring(without=HIDDEN)).views
    whole = made_view("whole", ring(), Pose(orbit_deg=10))
    visit = edit_last(made_visit(0, *before)).add_hidden(None).scan
    listed = list_last(visit)
    assert listed.next_step in MOVES and [each.number for each in listed.unsettled] == [6]
    found = list_last(replace(visit, views=(*before, whole)))
    assert (found.count(Presence.SIZED), found.on_tree) == (6, 6)
    assert found.next_step is NextStep.CONFIRM, "A person has changed the list."


@pytest.mark.integration
def test_faint_detection_in_the_cluster_asks_for_a_fourth_view() -> None:
    views = made_scan(0, ring(without=HIDDEN)).views
    (place_px,) = {each.center_px for each in FIRST.views[0].fruitlets} - {
        each.center_px for each in views[0].fruitlets
    }
    glimpsed = replace(views[0], result=replace(views[0].result, faint_px=(place_px,)))
    assert list_last(made_visit(0, *views)).next_step is NextStep.DONE
    assert list_last(made_visit(0, glimpsed, *views[1:])).next_step in MOVES


@pytest.mark.integration
@pytest.mark.parametrize(
    ("blurred", "step"), [(4, NextStep.RETAKE), (5, NextStep.CONFIRM), (9, NextStep.CONFIRM)]
)
def test_unusable_views_do_not_complete_a_first_visit(blurred: int, step: NextStep) -> None:
    good, *others = made_scan(0, ring(without=HIDDEN), *range(0, 10 * blurred + 1, 10)).views
    verdict = Verdict(Status.RETAKE, (Reason(ReasonCode.BLURRED, ""),))
    spoiled = (replace(each, result=replace(each.result, verdict=verdict)) for each in others)
    listed = list_last(made_visit(0, good, *spoiled))
    assert (listed.next_step, listed.conclude().next_step) == (step, NextStep.CONFIRM)


@pytest.mark.integration
def test_many_views_from_one_angle_end_in_a_question() -> None:
    assert list_last(made_scan(0, ring(), *range(MAX_VIEWS))).next_step is NextStep.CONFIRM


@pytest.mark.integration
@pytest.mark.parametrize("direction", [-1, 1])
def test_full_pass_asks_for_a_nearby_look_only_for_a_hidden_one(direction: int) -> None:
    orbits_deg = direction * np.linspace(-40, 40, PASS_VIEWS)
    blind = (
        replace(each, result=replace(each.result, window=None))  # No spot looks empty.
        for each in made_scan(2, later(ring(without=HIDDEN)), *orbits_deg).views
    )
    corrected = edit_last(FIRST, made_visit(2, *blind))
    assert corrected.listed.next_step is NextStep.CONFIRM
    (missing,) = corrected.listed.missing
    listed = corrected.add_hidden(missing).listed
    assert listed.next_step in MOVES and 0 < listed.turn_deg <= MAX_TURN_DEG
    assert listed.conclude().next_step is NextStep.CONFIRM


@pytest.mark.integration
@pytest.mark.parametrize(("rise_deg", "step"), [(30, NextStep.DOWN), (-30, NextStep.UP)])
def test_look_comes_from_the_half_that_a_loop_left_out(rise_deg: float, step: NextStep) -> None:
    unsized = ring((9.0, None, 7.5, 8.5))
    path_deg = [(-50, 0), (-35, rise_deg), (0, rise_deg), (35, rise_deg), (50, 0), (0, 0)]
    poses = (Pose(orbit_deg=orbit, rise_deg=rise) for orbit, rise in path_deg)
    visit = made_visit(0, *(made_view(str(k), unsized, each) for k, each in enumerate(poses)))
    assert list_last(visit).next_step is step
    repeated = replace(visit.views[0], id="unusable")
    assert list_last(replace(visit, views=(*visit.views, repeated))).next_step is step
