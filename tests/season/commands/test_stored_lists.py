"""The properties of a stored list, over three visits and two crews, through the view model."""

from collections.abc import Sequence
from dataclasses import replace
from itertools import permutations

import numpy as np
import pytest
from support.checking import Checker
from support.factories.clusters import Sphere, ring
from support.requests import apply, do, on, one_more, pick
from support.walks.circled import (
    ANGLES_DEG,
    BESIDE,
    DAYS,
    OTHER,
    OUTLIER,
    OWN,
    RATE_MM_PER_DAY,
    TAG,
    Crew,
    detect,
    to_date,
)

from fieldcam.growth.warnings import WarningCode
from fieldcam.season.commands.calipers import enter_caliper, open_cluster
from fieldcam.season.commands.captures import retake
from fieldcam.season.commands.checks import ShownList, add_outline, confirm_list, match
from fieldcam.season.commands.counts import enter_count
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.navigation import go_to
from fieldcam.season.commands.undo import redo, undo_in_cluster
from fieldcam.season.queries.checks import list_unchecked
from fieldcam.season.queries.forecast import build_record, check_lists, load_clusters
from fieldcam.storage.journal.entries import IMPORT_OPERATOR
from fieldcam.types import DetectionRef, Flag, Presence
from fieldcam.types.fruitlet_lists import FruitletList
from fieldcam.types.stored_lists import Outline
from fieldcam.ui.views.check.view import Control


def tap(check: Checker, sphere: Sphere) -> None:
    check.tap_detection(DetectionRef(check.view.sketch.shown.id, sphere.id))


@pytest.mark.integration
@pytest.mark.parametrize("order", list(permutations(DAYS)))
def test_order_of_true_checks_changes_no_rate(ann: Crew, bob: Crew, order: Sequence[int]) -> None:
    for day in DAYS:
        ann.circle(day, OWN + BESIDE)
    for crew, day in zip((ann, bob, ann), order, strict=True):
        ann.sync(bob)
        check = crew.check(day)
        tap(check, BESIDE[0])
        if len(check.listed.fruitlets) > len(BESIDE):  # Unless a later check called it wrong.
            check.choose_cluster(next(k.number for k in check.listed.fruitlets if k.is_added))
        while check.listed.is_link_in_doubt:
            check.press(Control.EARLIER)
        check.press(Control.CONFIRM)
    for day in DAYS[1:]:
        rates = [row.rate_mm_per_day for row in ann.load(day).fruitlets]
        assert rates == pytest.approx([RATE_MM_PER_DAY] * 3)
    season = ann.walk.season
    forecast_input = build_record(season, load_clusters(season)).fruitlets
    assert [len(fruitlet.sightings) for fruitlet in forecast_input] == [3] * 3
    assert not (list_unchecked(season) or season.conflicts)


@pytest.mark.integration
@pytest.mark.parametrize("is_confirmed", [False, True])
def test_nothing_but_an_edit_changes_a_stored_list(
    ann: Crew, bob: Crew, is_confirmed: bool
) -> None:
    first = ann.circle(0, OWN + BESIDE)
    failed = ann.circle(4, [])
    good = ann.circle(4, OWN[:4], 8)
    check = ann.check(4, is_at_tree=True)
    check.keep_hidden(5)
    check.remove(2)
    check.press(*[Control.CONFIRM] * is_confirmed)
    members = ann.list_members(4)
    for disturb in (
        lambda: ann.circle(8, OWN),
        lambda: ann.analyze(failed, 4, OTHER),
        lambda: ann.analyze(good, 4, [*OWN[:4], *BESIDE], 8),
        lambda: bob.circle(4, OTHER, 15),
        lambda: tap(bob.check(0), BESIDE[0]),
        lambda: ann.withdraw(first),
    ):
        disturb()
        ann.sync(bob)
        assert ann.list_members(4) == bob.list_members(4) == members == [-1, 0, 1, 2]


@pytest.mark.parametrize("first_mm", [13.0, 9.3])
def test_only_the_last_circle_of_a_row_counts(ann: Crew, first_mm: float) -> None:
    keys = ann.circle(0, OWN)
    for key, angle_deg, size_mm in zip(keys, ANGLES_DEG, (first_mm, 8.8), strict=False):
        (fruit,) = detect([replace(OWN[0], diameter_mm=size_mm)], 0, angle_deg).fruitlets
        circle = Outline(key, replace(fruit, flags=(Flag.MANUAL,)), None, is_circle=True)
        apply(ann.open(0), do(add_outline, circle))
        assert [row.diameter_mm for row in ann.load(0).fruitlets if row.is_circled] == [size_mm]


@pytest.mark.parametrize("is_at_tree", [False, True])
def test_no_fall_follows_that_the_button_did_not_name(ann: Crew, is_at_tree: bool) -> None:
    ann.circle(0, [*OWN, OUTLIER])
    ann.circle(4, [*OWN[:4], OUTLIER])
    ann.check(4, is_at_tree).press(Control.CONFIRM)
    tap(ann.check(0), OUTLIER)
    assert ann.load(4).count(Presence.FALLEN) == is_at_tree and ann.load(4).needs_check
    ann.check(4).press(Control.CONFIRM)
    assert ann.load(4).count(Presence.FALLEN) == is_at_tree and not ann.load(4).needs_check


@pytest.mark.integration
@pytest.mark.parametrize(
    ("odd_day", "answer", "known_days"),
    [
        (8, "deny", [0, 4]),
        (8, "earlier", [0]),
        (8, "bare", [0, 4, 8]),
        (4, "deny", [0, 8]),
        (4, "bare", [0, 4, 8]),
    ],
)
def test_answer_drops_no_visit_that_was_not_shown(
    ann: Crew, odd_day: int, answer: str, known_days: list[int]
) -> None:
    for day in DAYS:
        ann.circle(day, OTHER if day == odd_day else OWN)
        if day != odd_day:
            ann.check(day, is_at_tree=True).press(Control.CONFIRM)
    check = ann.check(odd_day)
    earlier = check.view.earlier
    assert earlier is not None and earlier.shown.capture.day == to_date(odd_day - 4)
    check.press(Control(answer))
    assert ann.list_known_days() == known_days
    if answer == "deny":
        check.press(Control.CONFIRM)
        assert check.listed.may_be_bare and not check.listed.needs_check


@pytest.mark.integration
def test_lists_of_a_cluster_are_offered_oldest_first(ann: Crew) -> None:
    for day in DAYS:
        ann.circle(day, OTHER if day == 8 else OWN)
        ann.check(day).remove(next(row.number for row in ann.load(day).fruitlets if row.refs))
    assert list_unchecked(ann.walk.season) == [(TAG, to_date(day)) for day in DAYS]


@pytest.mark.integration
@pytest.mark.parametrize("was_hidden", [False, True])
def test_gained_fruit_needs_a_check_unless_it_was_hidden(ann: Crew, was_hidden: bool) -> None:
    ann.circle(0, OWN[:4])
    ann.check(0, is_at_tree=True).press(
        *[Control.DENY, Control.CONFIRM] * was_hidden, Control.CONFIRM
    )
    for day in DAYS[1:]:
        ann.circle(day, OWN)
        assert (ann.load(day).present, ann.load(day).needs_check) == (5, not was_hidden)
    ann.check(4).press(Control.CONFIRM)
    assert not list_unchecked(ann.walk.season)


@pytest.mark.integration
@pytest.mark.parametrize("lift", ["answer", "count"])
def test_fruit_after_bare_counts_once_a_person_lifts_that(ann: Crew, lift: str) -> None:
    ann.circle(0, [])
    ann.check(0, is_at_tree=True).press(Control.CONFIRM)
    ann.circle(4, OWN)
    assert ann.list_known_days() == [0] and ann.load(4).needs_check
    if lift == "answer":
        ann.check(4).press(Control.CONFIRM, Control.CONFIRM, Control.CONFIRM)
    else:
        apply(ann.open(4), do(enter_count, TAG, to_date(4), 5))
    assert ann.list_known_days() == [0, 4] and not ann.load(4).needs_check


@pytest.mark.parametrize(("is_complete", "state"), [(False, "bare"), (True, "todo")])
def test_only_a_whole_loop_reopens_a_bare_cluster(ann: Crew, is_complete: bool, state: str) -> None:
    ann.circle(0, [])
    ann.check(0, is_at_tree=True).press(Control.CONFIRM)
    ann.circle(4, OWN, is_complete=is_complete)
    assert ann.walk.season.load_state(TAG, to_date(4)) == state


@pytest.mark.integration
@pytest.mark.parametrize("correction", ["remove", "hidden", "own loop"])
def test_correction_that_a_confirmation_did_not_know_needs_a_check(
    ann: Crew, bob: Crew, correction: str
) -> None:
    ann.circle(0, OWN[:3] + BESIDE)
    if correction == "own loop":
        bob.circle(0, OWN[:3] + BESIDE, 8)
        tap(bob.check(0), BESIDE[0])
    else:
        ann.sync(bob)
    if correction == "remove":
        ann.check(0).remove(2)
    elif correction == "hidden":
        apply(ann.open(0), one_more())
    else:
        ann.check(0).press(Control.CONFIRM)
    bob.check(0).press(Control.CONFIRM)
    ann.sync(bob)
    assert ann.load(0) == bob.load(0) and ann.load(0).needs_check
    ann.check(0).press(Control.CONFIRM)
    assert not (ann.load(0).needs_check or ann.walk.season.conflicts)


@pytest.mark.integration
@pytest.mark.parametrize("is_hidden", [False, True])
def test_new_fruit_fills_a_hidden_row_or_else_needs_a_check(ann: Crew, is_hidden: bool) -> None:
    ann.circle(0, OWN)
    keys = ann.circle(4, OWN[:4])
    ann.check(4).press(*[Control.DENY, Control.CONFIRM] * is_hidden, Control.CONFIRM)
    ann.analyze(keys, 4, OWN)
    listed = ann.load(4)
    assert (listed.present, listed.needs_check) == (4 + is_hidden, not is_hidden)
    assert all(row.rate_mm_per_day for row in listed.fruitlets if row.is_present)


@pytest.mark.integration
@pytest.mark.parametrize("is_import", [False, True])
def test_replaced_list_says_so_until_the_new_one_is_checked(ann: Crew, is_import: bool) -> None:
    ann.circle(0, OWN)
    keys = ann.circle(4, OWN if is_import else OTHER)
    ann.check(4).remove(next(row.number for row in ann.load(4).fruitlets if row.refs))
    if is_import:
        ann.withdraw(keys)
    ann.circle(4, OWN, 8)
    assert (ann.load(4).present, ann.load(4).disagreements) == (5, ("replaced",))
    assert ann.check(4).view.find_action(Control.DENY).label == "Correct"
    ann.check(4).press(Control.CONFIRM)
    assert (ann.load(4).present, ann.load(4).needs_check) == (5, False)


@pytest.mark.integration
def test_correction_of_a_withdrawn_pass_is_not_redone(ann: Crew) -> None:
    ann.circle(0, [])
    keys = ann.circle(0, OWN, 8)
    ann.check(0).remove(1)
    apply(ann.open(0), do(undo_in_cluster, TAG))
    ann.walk.store.operator = IMPORT_OPERATOR  # A person's own step would end the chance to redo.
    ann.withdraw(keys)
    with pytest.raises(CommandRefusedError, match="withdrawn"):
        apply(ann.open(0), do(redo))


def test_match_stays_with_its_fruit_when_the_labels_change(ann: Crew) -> None:
    first = ann.circle(0, OWN)
    ann.circle(4, OWN)
    apply(ann.open(4), on(3, match, 4, tag_id=TAG))
    ann.analyze(first, 0, OWN[1:])
    (row,) = (row for row in ann.load(4).fruitlets if row.refs[0].detection == 1)
    assert (row.number, row.earlier_refs[0].detection, row.confidence) == (3, 2, 1)


def test_two_crews_different_matches_need_a_check(ann: Crew, bob: Crew) -> None:
    for day in DAYS[:2]:
        ann.circle(day, OWN)
    ann.sync(bob)
    apply(ann.open(4), on(3, match, 4, tag_id=TAG))
    for crew in ann, bob:
        crew.check(4).press(Control.CONFIRM)
    ann.sync(bob)
    assert ann.load(4).needs_check


def list_falls(listed: FruitletList) -> list[int]:
    return [row.number for row in listed.fruitlets if row.is_fall_stated]


def test_stated_falls_outlast_an_edit_until_the_fruit_is_added(ann: Crew) -> None:
    ann.circle(0, OWN)
    ann.circle(4, OWN[:4])
    ann.check(4).remove(2)
    ann.check(4, is_at_tree=True).press(Control.CONFIRM)
    ann.check(4).press(Control.DENY, Control.CONFIRM)
    assert list_falls(ann.load(4)) == [2, 5] and ann.load(4).is_complete
    ann.check(4).reopen()
    tap(ann.check(4), OWN[3])
    assert list_falls(ann.load(4)) == [5] and ann.load(4).on_tree == 4


def test_confirming_again_at_the_office_keeps_what_the_tree_ruled_out(ann: Crew) -> None:
    keys = ann.circle(0, OWN[:4])
    ann.check(0, is_at_tree=True).press(Control.CONFIRM)
    ann.circle(4, OWN)
    ann.analyze(keys, 0, OWN)
    ann.check(0).press(Control.CONFIRM)
    assert ann.load(4).needs_check


@pytest.mark.parametrize("removed_on", [0, 4])
@pytest.mark.parametrize("is_confirmed", [False, True])
def test_fruit_that_was_removed_at_the_office_does_not_return_without_a_check(
    ann: Crew, removed_on: int, is_confirmed: bool
) -> None:
    for day in DAYS:
        ann.circle(day, OWN)
    ann.check(removed_on).remove(2)
    ann.check(removed_on).press(*[Control.CONFIRM] * is_confirmed)
    assert ann.load(removed_on + 4).disagreements == ("gained_fruit", "earlier_changed")
    ann.check(removed_on + 4).press(Control.CONFIRM)
    assert not (ann.load(removed_on + 4).needs_check or ann.load(8).needs_check)


def test_accepted_gain_does_not_cover_another_fruit(ann: Crew) -> None:
    ann.circle(0, OWN[:4])
    ann.check(0, is_at_tree=True).press(Control.CONFIRM)
    ann.circle(4, OWN)
    ann.check(4).press(Control.CONFIRM)
    assert not ann.load(4).needs_check
    ann.check(0).reopen()
    ann.check(0).remove(2)
    ann.check(0, is_at_tree=True).press(Control.CONFIRM)
    assert ann.load(4).needs_check


def test_hidden_fruitlet_after_its_stated_fall_needs_a_check(ann: Crew) -> None:
    for day, spheres in zip(DAYS, (OWN, OWN[:4], OWN[:4]), strict=True):
        ann.circle(day, spheres)
    ann.check(8).keep_hidden(5)
    ann.check(8).press(Control.CONFIRM)
    ann.check(4, is_at_tree=True).press(Control.CONFIRM)
    assert ann.load(8).needs_check


@pytest.mark.parametrize("has_fallen", [False, True])
def test_finding_a_hidden_fruitlet_keeps_later_statements(ann: Crew, has_fallen: bool) -> None:
    keys = ann.circle(0, OWN[:4])
    ann.check(0).press(Control.DENY, Control.CONFIRM)
    ann.circle(4, OWN[:4])
    if not has_fallen:
        ann.check(4).keep_hidden(5)
    ann.check(4, is_at_tree=True).press(Control.CONFIRM)
    ann.analyze(keys, 0, OWN)
    ann.check(0).press(Control.CONFIRM)
    later = ann.load(4)
    assert (len(later.fruitlets), later.on_tree, later.needs_check) == (5, 5 - has_fallen, False)


@pytest.mark.parametrize("step", ["zero", "retake", "undo"])
def test_step_that_crosses_another_crews_list_needs_a_check(
    ann: Crew, bob: Crew, step: str
) -> None:
    ann.circle(0, OWN)
    apply(ann.open(0), do(go_to, TAG))
    ann.check(0).remove(2)
    ann.sync(bob)
    bob.check(0).press(Control.CONFIRM)
    requests = {
        "zero": do(enter_count, TAG, to_date(0), 0),
        "retake": do(retake),
        "undo": do(undo_in_cluster, TAG),
    }
    apply(ann.open(0), requests[step], True)
    if step == "retake":
        ann.circle(0, OWN, 8)
    ann.sync(bob)
    assert ann.load(0).needs_check and bob.load(0).needs_check
    bob.check(0).press(Control.CONFIRM)
    assert bob.load(0).present and not bob.load(0).needs_check


def test_new_fruit_can_be_matched_with_a_missing_one(ann: Crew) -> None:
    ann.circle(0, OWN)
    ann.circle(
        4, [*OWN[:4], replace(OWN[4], center_mm=ring()[5].center_mm + np.array([12, -4, 0]))]
    )
    apply(ann.open(4), on(6, match, 5, tag_id=TAG))
    assert [row.rate_mm_per_day is not None for row in ann.load(4).fruitlets] == [True] * 5


def test_rows_circle_on_an_unlisted_fruit_is_refused(ann: Crew) -> None:
    keys = ann.circle(0, OWN)
    ann.check(0).remove(2)
    (other,) = detect([OWN[3]], 0, 0).fruitlets
    circle = Outline(keys[0], replace(other, flags=(Flag.MANUAL,)), is_circle=True)
    with pytest.raises(CommandRefusedError):
        apply(ann.open(0), do(add_outline, circle, pick(ann.open(0), 1, TAG)))


def enter_sheet(crew: Crew, day: int, sizes_mm: Sequence[float]) -> None:
    apply(crew.open(day), do(open_cluster, TAG), True)
    for size_mm in sizes_mm:
        apply(crew.open(day), do(enter_caliper, size_mm))


def list_warnings(crew: Crew) -> list[WarningCode]:
    clusters = load_clusters(crew.walk.season)
    return [warning.code for warning in check_lists(clusters, to_date(0), to_date(4))]


def test_forecast_names_a_caliper_sheet_that_has_lost_its_fruit(ann: Crew) -> None:
    keys = ann.circle(0, OWN)
    enter_sheet(ann, 4, (11.8, 11.3, 10.8, 10.3, 9.3))
    assert list_warnings(ann) == []
    ann.analyze(keys, 0, OWN[1:])
    assert list_warnings(ann) == [WarningCode.UNMATCHED_CALIPERS]


def test_forecast_names_a_cluster_whose_first_list_was_rejected(ann: Crew) -> None:
    ann.circle(0, OWN)
    ann.circle(4, OTHER)
    ann.check(4).press(Control.EARLIER)
    ann.check(0).press(Control.CONFIRM)
    assert list_warnings(ann) == [WarningCode.REJECTED_FIRST_LIST]


def test_hidden_fruitlet_of_an_earlier_visit_is_not_reported_as_replaced(ann: Crew) -> None:
    ann.circle(0, OWN)
    ann.circle(4, OWN[:4])
    ann.check(4).keep_hidden(5)
    shown = ShownList(TAG, to_date(4), ann.load(4))
    assert "hidden" not in apply(ann.open(4), do(confirm_list, shown, True))
