"""The check's view model on a real data folder: what it offers, and what its actions do."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from unittest.mock import patch

import numpy as np
import pytest
from support.checking import Checker, open_check
from support.exchange import send_all
from support.factories.clusters import FIRST_DAY, Pose, Sphere, later, made_view, ring, zigzag
from support.factories.results import encoded, made_fruitlet
from support.requests import apply, do, on, one_more
from support.scans import add_views
from support.walks.stored import StoredWalk, small_store

from fieldcam.season.commands.captures import retake
from fieldcam.season.commands.checks import (
    Pick,
    ShownList,
    add_outline,
    confirm_list,
    match,
    remove,
)
from fieldcam.season.commands.counts import enter_count
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.navigation import step
from fieldcam.season.commands.undo import redo, undo_in_cluster, undo_last
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.season.queries.checks import list_unchecked
from fieldcam.types import (
    AnalysisResult,
    Detection,
    DetectionRef,
    Ellipse,
    Flag,
    Presence,
    Reason,
    ReasonCode,
    ScanState,
    Status,
    Verdict,
)
from fieldcam.types.fruitlet_lists import MOVES, Ambiguity, FruitletList, NextStep, ScanOutcome
from fieldcam.types.results import PointPx, SpanPx, find_tapped
from fieldcam.types.stored_lists import Outline
from fieldcam.ui.views.check.view import Control
from fieldcam.ui.views.check_text import format_reason
from fieldcam.workflows.walk.messages import Measured

pytestmark = pytest.mark.integration
TAG = 11
ANGLES_DEG = (0, 35, -35)
NEIGHBORS = [
    Sphere(10 + sphere.id, sphere.center_mm * 0.8 + (62, 48, 5), 5.0 + sphere.id)
    for sphere in ring()[:3]
]
"""A cluster beside the tag, at which the camera is not aimed."""
STRAGGLER = Sphere(9, np.array([-42.0, -34.0, 10.0]), 7.0)


@pytest.fixture
def made(tmp_path: Path) -> Iterator[StoredWalk]:
    with small_store(tmp_path) as store:
        yield StoredWalk(store)


def detect(spheres: Sequence[Sphere], angle_deg: float) -> AnalysisResult:
    """Return a view without a depth map, in which no missing fruitlet seems to have fallen."""
    result = made_view("", spheres, Pose(orbit_deg=angle_deg), has_depth_map=False).result
    assert result.tag is not None
    return replace(result, tag=replace(result.tag, id=TAG))


def scan(
    made: StoredWalk, day: int, spheres: Sequence[Sphere], angles_deg: Sequence[float] = ANGLES_DEG
) -> OpenVisit:
    visit = OpenVisit(made.store, made.visit(day))
    for angle_deg in angles_deg:
        capture = made.take(visit.id, TAG).key
        made.store.save_result(capture, encoded(detect(spheres, angle_deg)), 1.0)
    return visit


def list_ids(listed: FruitletList) -> set[int]:
    """Return the spheres that are on a list."""
    return {row.refs[0].detection for row in listed.fruitlets if row.refs}


def list_rates(listed: FruitletList) -> list[float]:
    return [row.rate_mm_per_day for row in listed.fruitlets if row.rate_mm_per_day is not None]


def tap_sphere(check: Checker, sphere: Sphere) -> None:
    check.tap_detection(DetectionRef(check.view.sketch.shown.id, sphere.id))


def outline_in(check: Checker, sphere: Sphere) -> Detection:
    """Return a sphere as it would be measured by hand in the view on the screen."""
    angle_deg = ANGLES_DEG[check.listed.used.index(check.view.sketch.shown.id)]
    (detection,) = detect([sphere], angle_deg).fruitlets
    return replace(detection, cluster=None, flags=(Flag.MANUAL,))


def open_with_circle(visit: OpenVisit, sphere: Sphere) -> Checker:
    """Open a check whose network finds nothing, and whose circles measure a sphere."""

    def measure(capture: str, at_px: PointPx | SpanPx, pick: Pick | None) -> Measured:
        if len(at_px) == 2:
            return Measured(capture, at_px, None)
        return Measured(capture, at_px, Outline(capture, outlines[0], None, is_circle=True))

    check = open_check(visit, measure=measure)
    outlines = [outline_in(check, sphere)]
    return check


def test_only_listed_rings_have_a_line_to_the_spur(made: StoredWalk) -> None:
    own = [replace(sphere, spur_mm=np.array([10.0, 35.0, 0.0])) for sphere in ring()]
    check = open_check(scan(made, 0, [*own, *NEIGHBORS], [0]))
    rings = check.view.sketch.marks.rings
    assert len(rings) > len(own)
    for mark in rings:
        expected_px = pytest.approx((759, 677), abs=1) if mark.text.isdecimal() else None
        assert mark.spur_px == expected_px


def test_picture_is_the_fullest_view_and_changes_only_on_request(made: StoredWalk) -> None:
    scan(made, 0, ring()[:3], [0])
    scan(made, 0, [*ring(), STRAGGLER], [35])
    check = open_check(scan(made, 0, ring()[:5], [-35]))
    first, fullest, last = check.listed.used
    window = check.view.sketch.window
    assert check.view.sketch.shown.id == fullest
    tap_sphere(check, STRAGGLER)
    assert (check.view.sketch.shown.id, check.view.sketch.window) == (fullest, window)
    assert [check.press(Control.RIGHT).sketch.shown.id for _ in range(2)] == [last, first]
    rings = check.view.sketch.marks.rings
    assert (len(rings), sum(ring.is_minor for ring in rings)) == (7, 4)


def test_gray_ring_joins_with_all_of_its_views(made: StoredWalk) -> None:
    check = open_check(scan(made, 0, [*ring(), STRAGGLER]))
    assert (check.listed.next_step, len(check.listed.unlisted)) == (NextStep.DONE, 1)
    tap_sphere(check, STRAGGLER)
    assert len(check.listed.fruitlets[-1].refs) == 3 and check.listed.present == 7
    assert check.listed.next_step is NextStep.CONFIRM  # It is changed, but not confirmed.
    assert check.listed.unaided == 6
    check.press(Control.CONFIRM)
    assert (check.listed.next_step, check.listed.unaided) == (NextStep.DONE, 6)


@pytest.mark.parametrize("angle_rad", [0.5, 2.6, 4.7])
def test_tap_just_beside_a_ring_selects_it(made: StoredWalk, angle_rad: float) -> None:
    check = open_check(scan(made, 0, ring()))
    sketch = check.view.sketch
    assert sketch.window is not None
    for mark in sketch.marks.rings:
        reach_px = mark.outline.major_px / 2 + 0.025 * sketch.window[1]
        x, y = mark.outline.center_px
        view = check.tap((x + reach_px * np.cos(angle_rad), y + reach_px * np.sin(angle_rad)))
        assert view.chosen == int(mark.text)


def test_touches_on_the_foliage_measure_and_store_nothing(made: StoredWalk) -> None:
    check = open_check(scan(made, 0, ring()))
    entries = made.season.entries
    for _ in range(2):
        assert check.tap((5.0, 5.0)).sketch.marks.crosshair_px == (5.0, 5.0)
    assert made.season.entries == entries


def test_first_tap_for_a_selected_missing_fruitlet_points_at_it(made: StoredWalk) -> None:
    scan(made, 0, ring())
    check = open_check(scan(made, 4, later(ring(without=2))))
    (missing,) = check.listed.missing
    check.select(missing.number)
    point_px = outline_in(check, later(ring())[2]).center_px
    assert check.tap(point_px).sketch.marks.crosshair_px == point_px


def test_wild_outline_of_an_unsized_fruit_takes_no_tap_beside_it() -> None:
    wild = replace(made_fruitlet(0, (100.0, 100.0), None), outline=Ellipse((130, 100), 200, 90, 0))
    assert find_tapped([wild], (160.0, 100.0)) is None
    assert find_tapped([wild], (102.0, 100.0)) is wild


def test_label_of_a_covered_fruitlet_selects_it(made: StoredWalk) -> None:
    """Its thin ring lies within the ring of the fruit in front of it."""
    behind = Sphere(7, ring()[0].center_mm + np.array([1.0, 0, 14]), 5.0)
    scan(made, 0, ring(), [0])
    check = open_check(scan(made, 0, [*ring(), behind], [35, -35]))
    while check.view.sketch.shown.id != check.listed.used[0]:
        check.press(Control.RIGHT)
    (thin,) = (mark for mark in check.view.sketch.marks.rings if mark.is_minor)
    assert check.tap(thin.outline.center_px).chosen == int(thin.text)


def test_question_about_the_link_shows_all_of_the_list(made: StoredWalk) -> None:
    scan(made, 0, ring())
    check = open_check(scan(made, 4, zigzag()))
    sketch = check.view.sketch
    assert sketch.window is not None
    center_px, side_px = sketch.window
    offsets_px = np.array([mark.outline.center_px for mark in sketch.marks.rings]) - center_px
    assert np.abs(offsets_px).max() < side_px / 2


def test_view_that_was_set_aside_does_not_replace_a_list_that_is_called_bare(
    made: StoredWalk,
) -> None:
    scan(made, 0, ring())
    check = open_check(scan(made, 0, zigzag(), [10]))
    assert check.listed.present == 6
    check.call_bare()
    assert check.listed.outcome is ScanOutcome.BARE
    scan(made, 0, zigzag(), [-20])
    assert (check.listed.outcome, check.listed.needs_check) == (ScanOutcome.BARE, True)
    tap_sphere(check, zigzag()[0])
    assert check.listed.present == 4


def test_view_that_was_set_aside_does_not_replace_a_list_that_is_corrected(
    made: StoredWalk,
) -> None:
    scan(made, 0, ring())
    check = open_check(scan(made, 0, zigzag(), [10]))
    used = check.listed.used
    for row in check.listed.fruitlets:
        check.remove(row.number)
    assert (check.listed.present, check.listed.used) == (0, used)


def test_view_that_was_set_aside_does_not_replace_a_list_that_is_unmatched(
    made: StoredWalk,
) -> None:
    scan(made, 0, ring())
    scan(made, 4, later(ring()))
    visit = scan(made, 4, zigzag(), [10])
    listed = visit.now.load_list(TAG)
    for row in listed.fruitlets:
        apply(visit, on(row.number, match, None, tag_id=TAG))
        assert visit.now.load_list(TAG).used == listed.used


def test_tap_does_not_fuse_the_views_again(made: StoredWalk) -> None:
    check = open_check(scan(made, 0, [*ring(), STRAGGLER]))
    assert check.listed.present == 6
    with patch("fieldcam.tracking.fusion._fuse", side_effect=AssertionError):
        tap_sphere(check, STRAGGLER)
        check.remove(1)
        assert check.listed.present == 6


def test_chosen_cluster_replaces_a_wrong_one_but_no_statement(
    made: StoredWalk,
) -> None:
    visit = scan(made, 0, [*ring(), *NEIGHBORS])
    check = open_check(visit)
    assert list_ids(check.listed) == set(range(6))
    tap_sphere(check, NEIGHBORS[0])
    assert list_ids(check.listed) == {*range(6), 10}
    check.choose_cluster(7)
    assert list_ids(check.listed) == {10, 11, 12}
    check.remove(check.listed.numbers[DetectionRef(check.listed.used[0], 12)])
    tap_sphere(check, ring()[0])
    assert list_ids(check.listed) >= {0, 10} and 12 not in list_ids(check.listed)
    tap_sphere(check, NEIGHBORS[2])
    assert 12 in list_ids(check.listed)


def test_circled_fruitlet_stays_when_a_gray_ring_changes_the_cluster(made: StoredWalk) -> None:
    check = open_with_circle(scan(made, 0, [*ring(without=2), *NEIGHBORS]), ring()[2])
    check.measure(outline_in(check, ring()[2]).center_px)
    tap_sphere(check, NEIGHBORS[0])
    assert NEIGHBORS[0].id in list_ids(check.listed)
    assert [row.diameter_mm for row in check.listed.fruitlets if row.is_circled] == [7.5]


def test_list_is_checked_although_its_last_photo_is_unusable(made: StoredWalk) -> None:
    visit = scan(made, 0, [*ring(), *NEIGHBORS])
    blurred = Verdict(Status.RETAKE, (Reason(ReasonCode.BLURRED, ""),))
    result = replace(detect(ring(), 20), verdict=blurred)
    made.store.save_result(made.take(visit.id, TAG).key, encoded(result), 1.0)
    check = open_check(visit)
    tap_sphere(check, NEIGHBORS[0])
    assert NEIGHBORS[0].id in list_ids(check.listed)


def test_falls_lapse_with_the_retake_of_a_confirmed_list(made: StoredWalk) -> None:
    """All earlier fruitlets fell according to it, which must not leave the cluster bare."""
    scan(made, 0, ring())
    visit = scan(made, 4, zigzag(), [0])
    check = open_check(visit)
    check.call_same_cluster()
    check.press(Control.CONFIRM)
    assert visit.now.load_list(TAG).count(Presence.FALLEN)
    check.reopen()
    apply(visit, do(retake), is_approved=True)
    assert visit.now.route.get_state(TAG) is ScanState.TODO
    assert not visit.now.load_list(TAG).count(Presence.FALLEN)


def test_no_action_confirms_fruit_that_nobody_saw_confirmed(made: StoredWalk) -> None:
    """In version 0.8.0, the answer "Another cluster" confirmed the next one (review 3.2)."""
    scan(made, 0, ring())
    visit = scan(made, 4, [*zigzag(), *NEIGHBORS])
    check = open_check(visit)
    tap_sphere(check, NEIGHBORS[0])
    apply(visit, do(step, 1))
    listed = check.listed
    assert (listed.outcome, listed.needs_check) == (ScanOutcome.UNKNOWN, True)
    assert not (listed.is_confirmed or list_rates(listed) or listed.count(Presence.FALLEN))


def test_confirmation_names_the_fall_and_is_no_count(made: StoredWalk) -> None:
    scan(made, 0, ring())
    visit = scan(made, 4, later(ring(without=4)))
    check = open_check(visit)
    assert check.labels == ["Confirm 5 fruitlets; number 6 fell"]
    check.press(Control.CONFIRM)
    assert check.listed.count(Presence.FALLEN) == 1 and len(list_rates(check.listed)) == 5
    assert visit.now.season.get_scan(TAG, visit.now.day).count is None


def test_confirmation_away_from_the_tree_says_nothing_about_falls(made: StoredWalk) -> None:
    scan(made, 0, ring())
    check = open_check(scan(made, 4, later(ring(without=4))), is_at_tree=False)
    assert check.labels == ["Confirm 5 fruitlets"]
    check.press(Control.CONFIRM)
    assert check.listed.count(Presence.NOT_SEEN) == 1 and not check.listed.needs_check


@pytest.mark.parametrize("is_at_tree", [True, False])
def test_bare_needs_an_answer_of_its_own_away_from_the_tree(
    made: StoredWalk, is_at_tree: bool
) -> None:
    scan(made, 0, ring())
    visit = scan(made, 4, [])
    check = open_check(visit, is_at_tree=is_at_tree)
    check.press(Control.CONFIRM)
    if not is_at_tree:
        assert check.listed.may_be_bare
        check.call_bare()
    assert visit.now.route.get_state(TAG) is ScanState.BARE
    assert made.season.load_state(TAG, FIRST_DAY + timedelta(8)) is ScanState.BARE
    assert visit.now.season.get_scan(TAG, visit.now.day).count is None


def test_bare_sets_a_neighbor_aside_unless_fruit_was_counted(made: StoredWalk) -> None:
    scan(made, 0, ring())
    visit = scan(made, 4, zigzag())
    check = open_check(visit)
    apply(visit, do(enter_count, TAG, visit.now.day, 4))
    with pytest.raises(CommandRefusedError):
        check.press(Control.BARE)
    apply(visit, do(undo_last))
    check.press(Control.BARE)
    assert (check.listed.outcome, check.listed.count(Presence.FALLEN)) == (ScanOutcome.BARE, 6)


@pytest.mark.parametrize(("shown", "numbers"), [(6, []), (5, []), (4, ["5", "6"])])
def test_hidden_keeps_or_adds_a_fruitlet_and_asks_for_one_view(
    made: StoredWalk, shown: int, numbers: list[str]
) -> None:
    sizes_mm = 9.0, 8.5, 8.0, 7.5, 7.0, 6.5
    scan(made, 0, ring(sizes_mm))
    spheres = later(ring(sizes_mm)[:shown])
    check = open_check(scan(made, 4, spheres, range(-40, 41, 10)))
    assert check.listed.next_step not in MOVES
    check.press(Control.DENY)
    assert check.listed.present == shown
    if numbers:
        assert [label.split()[0] for label in check.labels] == numbers
        check.keep_hidden(6)
    else:
        check.press(Control.CONFIRM)
    assert check.listed.fruitlets[-1].presence is Presence.SEEN
    assert check.listed.present == shown + 1 and check.listed.next_step.is_move
    scan(made, 4, spheres, [55])
    assert check.listed.next_step is NextStep.CONFIRM


@pytest.mark.parametrize("is_same", [True, False])
def test_both_pictures_come_before_any_confirmation(made: StoredWalk, is_same: bool) -> None:
    open_check(scan(made, 0, ring())).press(Control.CONFIRM)
    check = open_check(scan(made, 4, zigzag()))
    view = check.view
    answer = view.find_action(Control.CONFIRM)
    assert answer and answer.label == "Same cluster" and answer not in view.main
    assert view.earlier is not None and check.listed.needs_check
    assert not (list_rates(check.listed) or check.listed.count(Presence.FALLEN))
    assert check.listed.may_be_bare

    if is_same:
        check.call_same_cluster()
    else:
        check.press(Control.EARLIER)
    check.press(Control.CONFIRM)
    listed = check.listed
    assert (listed.outcome, listed.next_step) == (ScanOutcome.MEASURED, NextStep.DONE)
    assert bool(listed.count(Presence.FALLEN)) == is_same
    assert list_unchecked(made.season) == ([] if is_same else [(TAG, FIRST_DAY)])


def test_correcting_the_earlier_list_restores_the_rates(made: StoredWalk) -> None:
    scan(made, 0, [*ring(), *NEIGHBORS])
    visit = scan(made, 4, later(NEIGHBORS, spread=1.0))
    today = open_check(visit)
    today.press(Control.EARLIER, Control.CONFIRM)
    earlier = open_check(visit, day=FIRST_DAY, is_at_tree=False)
    assert earlier.listed.ambiguity is Ambiguity.OTHER_CLUSTER
    tap_sphere(earlier, NEIGHBORS[0])
    earlier.press(Control.CONFIRM)
    assert list_rates(today.listed) == pytest.approx([0.9 / 4] * 3)
    assert not list_unchecked(made.season)


def test_circle_is_matched_between_visits_like_any_fruitlet(made: StoredWalk) -> None:
    scan(made, 0, ring())
    missed = later(ring())[2]
    check = open_with_circle(scan(made, 4, later(ring(without=2))), missed)
    check.tap(outline_in(check, missed).center_px)
    assert check.press(Control.CONFIRM).circle is not None and not check.labels
    check.tap(outline_in(check, missed).center_px)
    assert not check.labels, "Nobody has fitted the circle yet."
    check.press(Control.LARGER)
    assert check.labels == ["Use 8.4 mm"] and check.listed.present == 5
    check.press(Control.CONFIRM)
    (row,) = (row for row in check.listed.fruitlets if row.is_circled)
    assert row.rate_mm_per_day == pytest.approx(0.9 / 4) and len(check.listed.fruitlets) == 6


def test_circle_replaces_the_sizes_of_all_views(made: StoredWalk) -> None:
    check = open_with_circle(scan(made, 0, ring()), replace(ring()[0], diameter_mm=10.5))
    before = check.listed
    check.select(1)
    check.press(Control.MEASURE, Control.LARGER, Control.CONFIRM)
    first, *others = check.listed.fruitlets
    assert (first.diameter_mm, len(first.refs)) == (10.5, 3)
    assert [row.refs for row in others] == [row.refs for row in before.fruitlets[1:]]


def test_fruit_beside_a_ring_is_never_joined_to_it(made: StoredWalk) -> None:
    """Only the second view lacks sphere 0, and the new fruit touches it."""
    scan(made, 0, ring(), [0])
    scan(made, 0, ring(without=0), [35])
    visit = scan(made, 0, ring(), [-35])
    beside = Sphere(7, ring()[0].center_mm + np.array([0, -7.5, 0]), 8.8)
    check = open_check(visit)
    while check.view.sketch.shown.id != check.listed.used[1]:
        check.press(Control.RIGHT)
    outline = Outline(check.listed.used[1], outline_in(check, beside), None, is_circle=True)
    apply(visit, do(add_outline, outline))
    assert check.listed.present == 7
    assert check.listed.fruitlets[0].diameter_mm == pytest.approx(9.0)


def test_fruit_that_cannot_be_measured_is_listed_without_a_size(made: StoredWalk) -> None:
    def measure(capture: str, at_px: tuple[float, float], pick: None) -> Measured:
        return Measured(capture, at_px, None, "There is no depth.")

    check = open_check(scan(made, 0, ring(without=2)), measure=measure)
    check.tap(outline_in(check, ring()[2]).center_px)
    check.press(Control.CONFIRM, Control.LARGER)
    assert not check.labels
    check.press(Control.DENY)
    assert (check.listed.count(Presence.SEEN), check.listed.present) == (1, 6)


@pytest.mark.parametrize("ids", [(0, 1, 2, 3, 4, 5), (0, 1, 2, 3), (0, 1, 2, 5)])
def test_reprocessing_changes_no_member_of_a_confirmed_list(
    made: StoredWalk, ids: tuple[int, ...]
) -> None:
    check = open_check(scan(made, 0, ring()[:5]))
    check.press(Control.CONFIRM)
    numbers = [row.number for row in check.listed.fruitlets]
    for capture, angle_deg in zip(check.listed.used, ANGLES_DEG, strict=True):
        result = detect([ring()[index] for index in ids], angle_deg)
        made.store.save_result(capture, encoded(result), 1.0)
    assert [row.number for row in check.listed.fruitlets if row.is_present] == numbers
    assert list_ids(check.listed) == set(ids) - {5}


def test_confirmed_list_is_locked_until_it_is_reopened(made: StoredWalk) -> None:
    scan(made, 0, ring())
    visit = scan(made, 4, [*later(ring()), STRAGGLER])
    check = open_check(visit)
    check.press(Control.CONFIRM)
    for request in on(1, remove), one_more(), on(1, match, 2), do(retake):
        with pytest.raises(CommandRefusedError):
            apply(visit, request)
    tap_sphere(check, STRAGGLER)
    assert check.labels == ["Reopen"] and check.listed.present == 6
    check.reopen()
    tap_sphere(check, STRAGGLER)
    assert check.listed.present == 7


def test_confirmation_is_refused_if_the_list_has_changed(made: StoredWalk) -> None:
    visit = scan(made, 0, ring()[:5])
    shown = ShownList(TAG, FIRST_DAY, visit.now.load_list(TAG))
    scan(made, 0, ring(), [20])
    with pytest.raises(CommandRefusedError):
        apply(visit, do(confirm_list, shown, True))


def test_every_undo_can_be_redone_until_the_next_step(made: StoredWalk) -> None:
    visit = scan(made, 0, [*ring(), STRAGGLER])
    check = open_check(visit)
    tap_sphere(check, STRAGGLER)
    check.remove(2)
    check.press(Control.CONFIRM)
    lists = [check.listed]
    for _ in range(6):
        apply(visit, do(undo_last))
        lists.append(check.listed)
    assert not lists.pop().used
    while lists:
        apply(visit, do(redo))
        assert check.listed == lists.pop()
    apply(visit, do(undo_in_cluster, TAG))
    check.remove(1)
    with pytest.raises(CommandRefusedError):
        apply(visit, do(redo))


@pytest.mark.parametrize("added", [(0, 0), (0, 1), (0, None)])
def test_two_crews_lists_conflict_if_their_fruit_differs(
    tmp_path: Path, added: tuple[int | None, ...]
) -> None:
    extra = [STRAGGLER, Sphere(8, np.array([-45.0, 36.0, 0.0]), 7.0)]
    with small_store(tmp_path / "a") as store, small_store(tmp_path / "b") as other:
        visit = scan(StoredWalk(store), 0, [*ring(), *extra])
        send_all(store, other)
        for crew, index in zip((visit, OpenVisit(other, visit.id)), added, strict=True):
            check = open_check(crew)
            if index is not None:
                tap_sphere(check, extra[index])
            check.press(Control.CONFIRM)
        send_all(other, store)
        is_conflict = len(set(added)) > 1
        assert len(visit.now.season.conflicts) == is_conflict
        assert visit.now.load_list(TAG).needs_check == is_conflict
        if is_conflict:
            open_check(visit).press(Control.CONFIRM)
        assert not (visit.now.season.conflicts or visit.now.load_list(TAG).needs_check)


def test_fruit_that_was_ruled_out_is_named_and_compared_first(made: StoredWalk) -> None:
    open_check(scan(made, 0, ring()[:5])).press(Control.CONFIRM)
    check = open_check(scan(made, 4, later(ring())))
    assert format_reason(check.listed).startswith("An earlier check ruled out number 6.")
    assert check.press(Control.CLOSE_UPS).chosen == 6


def test_doubt_says_whether_it_is_about_a_fall_or_a_match(made: StoredWalk) -> None:
    scan(made, 0, ring())
    listed = scan(made, 4, later(ring())).now.load_list(TAG)
    first, *others = listed.fruitlets
    for row, reason in (
        (replace(first, is_uncertain=True), "Number 1 may have the wrong match."),
        (replace(first, presence=Presence.FALLEN, refs=()), "Number 1 probably fell."),
    ):
        assert format_reason(replace(listed, fruitlets=(row, *others))).startswith(reason)


def test_earlier_photo_is_the_one_with_the_most_listed_fruit(made: StoredWalk) -> None:
    crowd = [Sphere(10 + k.id, k.center_mm * 0.8 + (90, 48, 5), 6.0) for k in ring()[:5]]
    scan(made, 0, [*ring()[:5], *crowd], [0, 35])
    first = scan(made, 0, ring(), [-35]).now.load_list(TAG)
    assert first.best_view != first.used[-1] and len(first.fruitlets) == 6
    check = open_check(scan(made, 4, later(ring())))
    check.select(1)
    assert check.press(Control.MATCH).earlier.shown.id == first.used[-1]


@pytest.mark.parametrize("way", ["circle", "no size", "gray ring"])
@pytest.mark.parametrize("is_hidden", [False, True])
def test_selected_row_is_the_one_that_is_found(made: StoredWalk, way: str, is_hidden: bool) -> None:
    """The fruit has moved so far that the tracker would take it for a new one."""
    scan(made, 0, ring())
    shown = [*later(ring(without=2)), *[STRAGGLER] * (way == "gray ring")]
    check = open_with_circle(scan(made, 4, shown), STRAGGLER)
    (missing,) = check.listed.missing
    if is_hidden:
        check.keep_hidden(missing.number)
    check.select(missing.number)
    check.tap(outline_in(check, STRAGGLER).center_px)
    if way != "gray ring":
        answer = Control.CONFIRM if way == "circle" else Control.DENY
        check.press(Control.CONFIRM, Control.LARGER, answer)
    assert [row.number for row in check.listed.fruitlets if row.refs] == [1, 2, 3, 4, 5, 6]
    assert len(check.listed.fruitlets) == 6


@pytest.mark.parametrize("is_at_tree", [True, False])
def test_removed_fruitlet_has_not_fallen(made: StoredWalk, is_at_tree: bool) -> None:
    add_views(made, 0, ring())
    visit = add_views(made, 4, later(ring()))
    check = open_check(visit, is_at_tree=is_at_tree)
    for number in 2, 5:
        check.remove(number)
    assert [row.presence for row in check.listed.missing] == [Presence.NOT_SEEN] * 2
    add_views(made, 0, ring(), 15)  # The links are proposed again.
    assert [row.presence for row in check.listed.missing] == [Presence.NOT_SEEN] * 2
    check.press(Control.CONFIRM)
    assert check.listed.count(Presence.FALLEN) == 2 * is_at_tree


def test_fruit_that_is_called_new_raises_no_further_question(made: StoredWalk) -> None:
    open_check(scan(made, 0, ring())).press(Control.CONFIRM)
    check = open_check(scan(made, 4, later(ring())))
    check.match(6, None)
    assert check.listed.find(7) and not check.listed.disagreements
