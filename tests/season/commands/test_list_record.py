"""The list that the operator saw is the record, and the tracker only proposes."""

from dataclasses import replace
from functools import partial
from random import Random

import numpy as np
import pytest
from support.factories.clusters import Sphere
from support.factories.results import encoded
from support.requests import apply, do
from support.walks.circled import ANGLES_DEG, BESIDE, DAYS, OWN, TAG, Crew, detect, to_date
from support.walks.stored import dump, forget_caches

from fieldcam.season.commands import checks
from fieldcam.season.commands.calipers import enter_caliper, finish_calipers, open_cluster
from fieldcam.season.commands.captures import retake
from fieldcam.season.commands.errors import CommandRefusedError
from fieldcam.season.commands.navigation import go_to
from fieldcam.season.commands.undo import undo_in_cluster
from fieldcam.season.queries.forecast import build_record, load_clusters
from fieldcam.storage.journal import events
from fieldcam.storage.store.tables import mark_tables_stale, update_tables
from fieldcam.tracking import linking
from fieldcam.types.fruitlet_lists import Disagreement
from fieldcam.types.stored_lists import Author, Outline
from fieldcam.ui.views.check.view import Control

pytestmark = pytest.mark.integration


def describe(crew: Crew, day: int) -> dict[int, tuple]:
    """Return all that a list says about each of its fruitlets, by number."""
    return {
        row.number: (
            *(row.presence, row.diameter_mm, row.sd_mm, row.refs, row.earlier_refs),
            *(row.confidence, row.rate_mm_per_day),
        )
        for row in crew.load(day).fruitlets
    }


def describe_members(crew: Crew, day: int) -> dict[tuple, float | None]:
    return {row.refs: row.diameter_mm for row in crew.load(day).fruitlets if row.refs}


def change_tracker(monkeypatch: pytest.MonkeyPatch) -> None:
    """Stand for an upgrade, after which each size would be 1 mm larger and no link be made."""
    measure = linking.combine_views

    def measure_larger(*arguments):
        size = measure(*arguments)
        return replace(size, diameter_mm=size.diameter_mm + 1)

    monkeypatch.setattr(linking, "combine_views", measure_larger)
    monkeypatch.setattr(linking, "MIN_MATCH_PROBABILITY", 2.0)
    forget_caches()


def fill_in_sheet(crew: Crew, day: int, sizes_mm: dict[int, float]) -> None:
    visit = crew.open(day)
    apply(visit, do(open_cluster, TAG))
    for number, size_mm in sizes_mm.items():
        apply(visit, do(enter_caliper, size_mm, number), is_approved=True)
    if not crew.walk.season.get_scan(TAG, to_date(day)).is_calipered:
        apply(visit, do(finish_calipers))


def test_season_opens_without_the_tracker(ann: Crew, monkeypatch: pytest.MonkeyPatch) -> None:
    def read_everything():
        mark_tables_stale(ann.walk.store)
        update_tables(ann.walk.store)
        season = ann.walk.season
        states = [ann.open(day).build_state() for day in (*DAYS, 12)]
        views = [ann.check(day).view for day in DAYS]
        return (
            dump(ann.walk.store),
            build_record(season, load_clusters(season)),
            [(state.route, state.fruitlets) for state in states],
            [(view.listed, view.tally, view.sketch.marks) for view in views],
        )

    for day in DAYS:
        ann.circle(day, [*OWN[: 5 - day // 8], *BESIDE])
    ann.check(4).remove(2)
    ann.check(8, is_at_tree=True).press(Control.CONFIRM)
    fill_in_sheet(ann, 12, {1: 17.0, 2: 16.0, 3: 16.5, 4: 15.0})
    apply(ann.open(12), do(go_to, TAG))
    before = read_everything()
    assert sum(row.rate_mm_per_day is not None for row in ann.load(8).fruitlets) >= 3

    forget_caches()
    for name in "tracker.propose_list", "fusion.fuse_views":
        monkeypatch.setattr(f"fieldcam.tracking.{name}", partial(pytest.fail, name))
    assert read_everything() == before


def draw_edit(crew: Crew, day: int, rng: Random) -> tuple[object, set[int]]:
    """Return a random correction of a list, and the numbers that it names."""
    listed = crew.load(day)
    shown = checks.ShownList(TAG, to_date(day), listed)
    photographed = [row for row in listed.fruitlets if row.refs]
    row = rng.choice(photographed)
    pick = checks.Pick.of(TAG, to_date(day), row)
    edits = [(do(checks.add_hidden, shown), {listed.next_number})]
    if len(photographed) > 3:
        edits.append((do(checks.remove, pick), {row.number}))
    if listed.unlisted:
        edits += [(do(checks.include, shown, rng.choice(listed.unlisted)[0]), set())] * 2
    if listed.missing:
        number = rng.choice(listed.missing).number
        edits.append((do(checks.add_hidden, shown, number), {number}))
    if checks.can_match(row, listed):
        earlier = rng.choice([None, *(k.number for k in listed.fruitlets if k.before)])
        edits.append((do(checks.match, pick, earlier), {row.number, earlier or listed.next_number}))
    view = crew.walk.season.load_view(crew.walk.season.captures[row.refs[0].view])
    (fruit,) = (k for k in view.result.fruitlets if k.id == row.refs[0].detection)
    circle = Outline(view.id, replace(fruit, diameter_mm=rng.uniform(8, 12)), is_circle=True)
    edits.append((do(checks.add_outline, circle, pick), {row.number}))
    return rng.choice(edits)


@pytest.mark.parametrize("seed", range(6))
def test_edit_changes_only_its_rows_and_undo_restores_the_list(ann: Crew, seed: int) -> None:
    rng = Random(seed)
    for day in DAYS:
        ann.circle(day, [*rng.sample(OWN, 5 - day // 4 % 2), *BESIDE])
    history = []
    for _ in range(8):
        day = rng.choice(DAYS)
        if ann.load(day).is_link_in_doubt:
            continue
        history.append(ann.walk.season.load_lists(TAG).all_by_day)
        before = describe(ann, day)
        members = {other: describe_members(ann, other) for other in DAYS if other != day}
        request, named = draw_edit(ann, day, rng)
        was_listed = describe_members(ann, day)
        moved = {refs for number, (_, _, _, refs, *_) in before.items() if number in named and refs}
        apply(ann.open(8), request)

        # A fruit that was added, or that lost its partner, may be one that no photo had shown.
        for row in ann.load(day).fruitlets:
            if row.refs in moved or (row.refs and row.refs not in was_listed):
                assert row.number in named or not before.get(row.number, [()] * 4)[3]
                named.add(row.number)
        after = describe(ann, day)
        for number in (before.keys() | after.keys()) - named:
            assert after.get(number) == before.get(number), (request, number)
        assert members == {other: describe_members(ann, other) for other in members}

    assert len(history) >= 4
    for lists in reversed(history):
        apply(ann.open(0), do(undo_in_cluster, TAG))
        assert ann.walk.season.load_lists(TAG).all_by_day == lists


def test_upgrade_changes_no_list_even_if_one_is_edited(
    ann: Crew, monkeypatch: pytest.MonkeyPatch
) -> None:
    for day in DAYS:
        ann.circle(day, OWN)
    update_tables(ann.walk.store)
    before = {day: describe(ann, day) for day in DAYS}
    change_tracker(monkeypatch)
    ann.check(0).press(Control.CONFIRM)
    ann.check(4).add_hidden()
    for day in DAYS:
        assert describe(ann, day).items() >= before[day].items()


def test_correcting_an_earlier_list_moves_only_the_link_that_depended_on_it(ann: Crew) -> None:
    ann.circle(0, OWN)
    ann.circle(4, OWN)
    before = describe(ann, 4)
    assert not ann.load(4).needs_check
    ann.check(0).remove(2)
    after = describe(ann, 4)
    assert [number for number in before if after[number] != before[number]] == [2]
    assert after[2][:4] == before[2][:4] and ann.load(4).find(2).rate_mm_per_day is None
    assert Disagreement.EARLIER_CHANGED in ann.load(4).disagreements and ann.load(4).needs_check


def test_visit_that_arrives_late_gives_links_and_changes_no_size(
    ann: Crew, bob: Crew, monkeypatch: pytest.MonkeyPatch
) -> None:
    ann.circle(0, OWN)
    bob.circle(4, OWN)
    for crew in ann, bob:
        update_tables(crew.walk.store)
    before = describe_members(bob, 4)
    change_tracker(monkeypatch)
    monkeypatch.setattr(linking, "MIN_MATCH_PROBABILITY", 0.3)
    ann.sync(bob)
    assert describe_members(bob, 4) == before and not bob.load(4).needs_check
    assert [row.rate_mm_per_day for row in bob.load(4).fruitlets] == pytest.approx([0.7] * 5)
    assert ann.load(4) == bob.load(4)


def test_going_back_to_the_former_results_restores_their_list(
    ann: Crew, monkeypatch: pytest.MonkeyPatch
) -> None:
    store = ann.walk.store
    ann.circle(0, OWN)
    keys = ann.circle(4, OWN)
    ann.check(4).remove(2)
    update_tables(store)
    before = describe(ann, 4)
    former = [events.ResultChosen(key, store.load_capture(key).result.file.name) for key in keys]

    change_tracker(monkeypatch)
    for key, angle_deg in zip(keys, ANGLES_DEG, strict=True):
        store.save_result(key, encoded(detect(OWN, 5, angle_deg)), 1.0)
    update_tables(store)
    assert ann.list_members(4) == [0, 1, 2, 4] and describe(ann, 4) != before
    store.append(*former)
    assert describe(ann, 4) == before


def test_list_names_who_made_each_row_and_link(ann: Crew) -> None:
    ann.circle(0, OWN)
    ann.circle(4, OWN)
    ann.check(4).match(1, 1)
    ann.check(4).add_hidden()
    rows = ann.walk.season.get_scan(TAG, to_date(4)).checked.rows
    assert [row.number for row in rows if row.made_by is Author.PERSON] == [6]
    assert [row.number for row in rows if row.link.made_by is Author.PERSON] == [1, 6]
    assert all(row.link.confidence > 0.9 and row.diameter_mm for row in rows[:5])


def test_adding_a_fruit_removes_none(ann: Crew) -> None:
    """Two stalks seem to meet elsewhere, so the tracker takes the fruit for two clusters."""
    fruit = [
        ((-19, 3, -4), 8.8, (10, -1, -1)),
        ((-3, -32, -4), 9.1, (-4, -1, 4)),
        ((26, 2, -3), 7.6, (50, -8, -5)),
        ((-12, -19, -7), 9.2, (-5, -8, 1)),
        ((-4, 17, -4), 9.0, (-2, -5, 0)),
        ((32, 11, -11), 9.6, (51, -7, -6)),
    ]
    spheres = [
        Sphere(k, np.array(center, float), size_mm, spur_mm=np.array(end, float))
        for k, (center, size_mm, end) in enumerate(fruit)
    ]
    ann.circle(0, spheres)
    assert ann.load(0).unlisted
    while unlisted := ann.load(0).unlisted:
        before = ann.list_members(0)
        ann.check(0).tap_detection(unlisted[0][0])
        assert ann.list_members(0) == sorted([*before, unlisted[0][0].detection])
    assert ann.list_members(0) == list(range(6))


def test_guess_does_not_become_a_certainty_on_the_next_sheet(ann: Crew) -> None:
    """The fruit with the pen numbers 2 and 3 change places by size before the camera's visit."""
    by_pen = {1: (9.0, 12.4, 15.8), 2: (8.2, 8.8, 9.0), 3: (7.4, 10.6, 13.8), 4: (6.6, 7.0, 7.2)}
    fill_in_sheet(ann, 0, {pen: sizes[0] for pen, sizes in by_pen.items()})
    ann.circle(4, [replace(OWN[pen], diameter_mm=k[1] - 2.8) for pen, k in by_pen.items()])
    fill_in_sheet(ann, 8, {pen: sizes[2] for pen, sizes in by_pen.items()})
    assert all(row.is_uncertain for row in ann.load(8).fruitlets)

    for number, pen in (1, 1), (2, 3), (2, 2), (4, 4):
        ann.check(4).match(number, pen)
    rates = [row.rate_mm_per_day for row in ann.load(8).fruitlets]
    assert rates == pytest.approx([0.85, 0.05, 0.8, 0.05])


def test_edit_raises_no_doubt_about_a_list_that_fit(ann: Crew) -> None:
    ann.circle(0, [*OWN[:3], *BESIDE])
    ann.circle(4, [*OWN, *BESIDE])
    before = describe(ann, 4)
    ann.check(4).tap_detection(ann.load(4).unlisted[0][0])
    ann.check(4).add_hidden()
    assert ann.list_known_days() == [0, 4] and describe(ann, 4).items() > before.items()


def test_correcting_a_date_keeps_the_links_and_their_need_for_a_check(ann: Crew) -> None:
    ann.circle(0, OWN)
    ann.circle(4, OWN[:4])
    ann.check(0).remove(2)
    numbers = ann.load(4).numbers
    ann.walk.store.append(events.VisitRedated(ann.walk.visit(4), to_date(5)))
    assert ann.load(5).numbers == numbers
    assert Disagreement.EARLIER_CHANGED in ann.load(5).disagreements


def test_retaking_a_second_loop_keeps_the_corrections_of_the_first(ann: Crew, bob: Crew) -> None:
    ann.circle(0, OWN)
    ann.check(0).remove(2)
    before = describe(ann, 0)
    ann.sync(bob)
    bob.circle(0, OWN, 10)
    bob.check(0).add_hidden()
    for request in do(go_to, TAG), do(retake):
        apply(bob.open(0), request, is_approved=True)
    assert describe(bob, 0) == before


@pytest.mark.parametrize("corrupted_on", [0, 4])
def test_corrupted_result_changes_no_list_and_stops_edits(ann: Crew, corrupted_on: int) -> None:
    keys = {day: ann.circle(day, OWN[: 5 - day // 4]) for day in (0, 4)}
    store = ann.walk.store
    update_tables(store)
    before = ann.walk.season.load_lists(TAG).all_by_day
    store.objects.path(store.load_capture(keys[corrupted_on][1]).result.file.name).unlink()
    forget_caches()
    shown = checks.ShownList(TAG, to_date(4 - corrupted_on), ann.load(4 - corrupted_on))
    with pytest.raises(CommandRefusedError, match="fieldcam recover"):
        apply(ann.open(4), do(checks.confirm_list, shown, True))
    assert ann.walk.season.load_lists(TAG).all_by_day == before


def test_removed_fruit_stays_off_the_next_list(ann: Crew) -> None:
    ann.circle(0, OWN)
    ann.check(0).remove(2)
    members = ann.list_members(0)
    ann.circle(4, OWN)
    assert ann.list_members(4) == members and len(ann.load(4).unlisted) == 1
    assert not ann.load(4).needs_check
