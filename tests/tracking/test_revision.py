"""A second visit repairs a first list that nobody has touched."""

from dataclasses import replace
from datetime import timedelta

import numpy as np
import pytest
from support.factories.clusters import GROWN, Sphere, edit_last, later, made_scan, ring, zigzag
from support.factories.results import encoded
from support.requests import apply, on
from support.walks.stored import FIRST_DAY, forget_caches, raw_pair, select, small_store

from fieldcam.season.commands import checks
from fieldcam.season.commands.visit import OpenVisit
from fieldcam.storage.journal import events
from fieldcam.storage.store.tables import update_tables
from fieldcam.tracking import tracker
from fieldcam.tracking.listing import list_visits
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.ui.tui.text.history import format_day_row

OWN = ring((9, 8, 7.5, 8.5))
SPUR_MM, OTHER_SPUR_MM = np.array([-8.0, 22, 0]), np.array([-55.0, -18, 0])
LEFT_OUT, NEIGHBORS = (OTHER_SPUR_MM, SPUR_MM), (None, OTHER_SPUR_MM)
"""Where the stalk of a fifth fruit seems to lead on each visit, if it shows at all."""


def scan_with_fifth(visit, spur_mm, *more):
    own = OWN
    for _ in range(visit):
        own = later(own, spread=1.0)
    own = [replace(sphere, spur_mm=SPUR_MM) for sphere in (*own, *more)]
    fifth = Sphere(9, np.array([-38.0, 0, 0]), 7.0 + visit * GROWN, spur_mm=spur_mm)
    if visit and spur_mm is OTHER_SPUR_MM:  # Another fruit shows that this spur is real.
        own.append(Sphere(10, np.array([-62.0, 8, 0]), spur_mm=spur_mm))
    return made_scan(4 * visit, [*own, fifth], 0, -30, 30)


def scan_twice(spurs_mm):
    return [scan_with_fifth(*each) for each in enumerate(spurs_mm)]


def list_all(*scans):
    return list(list_visits(track_fruitlets(scans)).values())


def list_rated(listed):
    return [row.number for row in listed.fruitlets if row.rate_mm_per_day is not None]


@pytest.mark.parametrize(("spurs_mm", "guessed", "true"), [(LEFT_OUT, 4, 5), (NEIGHBORS, 5, 4)])
def test_both_lists_get_the_members_that_both_visits_show(spurs_mm, guessed, true):
    scans = scan_twice(spurs_mm)
    (alone,) = list_all(scans[0])
    first, second = list_all(*scans)
    assert (alone.present, first.present, len(second.fruitlets)) == (guessed, true, true)
    assert list_rated(second) == list(range(1, true + 1))
    assert (alone.revised_on, first.revised_on, first.unaided) == (None, scans[1].day, true)
    assert first.fruitlets[:4] == alone.fruitlets[:4]


def test_third_visit_continues_the_revised_list():
    first, _, third = list_all(*scan_twice((*LEFT_OUT, SPUR_MM)))
    assert (first.present, list_rated(third)) == (5, [1, 2, 3, 4, 5])


def test_number_of_a_dropped_fruit_is_not_given_to_another():
    hidden_at_first = replace(later(ring(), spread=1.0)[4], id=4)
    _, second = list_all(
        scan_with_fifth(0, None), scan_with_fifth(1, OTHER_SPUR_MM, hidden_at_first)
    )
    assert [row.number for row in second.fruitlets] == [1, 2, 3, 4, 6]


@pytest.mark.parametrize("spurs_mm", [LEFT_OUT, NEIGHBORS])
@pytest.mark.parametrize("statement", ["confirmed", "edited", "counted"])
def test_list_that_a_person_spoke_of_is_never_revised(spurs_mm, statement):
    scans = scan_twice(spurs_mm)
    editable = edit_last(scans[0])
    stated = {
        "confirmed": editable.confirm(is_at_tree=True).scan,
        "edited": editable.add_hidden(None).scan,
        "counted": replace(scans[0], has_counted_fruit=True),
    }[statement]
    assert list_all(stated, scans[1])[0].fruitlets == list_all(stated)[0].fruitlets


def test_visit_to_another_cluster_revises_nothing():
    scan = scan_with_fifth(0, None)
    first, _ = list_all(scan, made_scan(4, zigzag(9.0), 0, -30, 30))
    assert (first.present, first.revised_on) == (5, None)


def test_edit_of_either_list_starts_from_the_revision():
    scans = scan_twice(LEFT_OUT)
    for scan in scans:
        confirmed = edit_last(*scans).select(scan.day).confirm(is_at_tree=True)
        first, second = (confirmed.select(each.day).listed for each in scans)
        assert (first.present, list_rated(second)) == (5, [1, 2, 3, 4, 5])
        assert not second.needs_check


@pytest.mark.parametrize(("removed", "kept", "fallen"), [(5, 4, []), (4, 5, [4])])
def test_fruit_removed_later_leaves_the_first_list_only_if_revised_in(removed, kept, fallen):
    scans = scan_twice(LEFT_OUT)
    editable = edit_last(*scans)
    confirmed = editable.exclude(editable.listed.find(removed)).confirm(is_at_tree=True)
    first, second = (confirmed.select(scan.day).listed for scan in scans)
    assert (first.present, first.unaided, len(list_rated(second))) == (kept, kept, 4)
    assert [row.number for row in second.fruitlets if not row.is_present] == fallen
    assert not second.needs_check and second.next_number == 6


def test_revision_is_stored_shown_and_taken_back_by_an_edit(tmp_path, monkeypatch):
    with small_store(tmp_path) as store:
        block = store.ensure_block(events.BlockCreated("North"))
        store.append(events.TagAssigned(block, 17, "1"))
        for number, scan in enumerate(scan_twice(LEFT_OUT)):
            visit = OpenVisit(store, store.ensure_visit(block, FIRST_DAY + timedelta(4 * number)))
            store.append(events.Moved(visit.id, 17))
            keys = []
            for k, view in enumerate(scan.views):
                pair = raw_pair(10 * number + k)
                saved = store.save(pair, visit.id, tag_expected=17, view=k + 1, pass_id=number + 1)
                store.save_result(saved.key, encoded(view.result), 400.0)
                keys.append(saved.key)
            store.append(events.PassRecorded(block, tuple(keys), True))
            update_tables(store)

        def count_first_rows():
            update_tables(store)
            return select(store, "SELECT count(*) FROM fruitlets WHERE date = ?", str(FIRST_DAY))

        forget_caches()
        with monkeypatch.context() as patch:
            patch.delattr(tracker, "propose_list")
            assert count_first_rows() == [(5,)]
            season = visit.now.season
            row = format_day_row(season.get_scan(17, FIRST_DAY), season.load_list(17, FIRST_DAY))
            assert "revised on" in row[-1]
        apply(visit, on(5, checks.remove, day=FIRST_DAY))
        assert count_first_rows() == [(4,)]
