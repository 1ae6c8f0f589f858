"""Fruit that the last visit's list lacks, and that may be a neighbor's."""

from dataclasses import replace

import numpy as np
import pytest
from support.factories.clusters import Sphere, edit_last, later, made_scan, ring, zigzag

from fieldcam.growth.rates import MIN_MATCH_CONFIDENCE
from fieldcam.tracking.fusion import fuse_views, select_fitting_views
from fieldcam.tracking.listing import list_visits
from fieldcam.tracking.tracker import track_fruitlets
from fieldcam.types.fruitlet_lists import Ambiguity

OWN = ring((9, 8, 7.5, 8.5))


@pytest.mark.parametrize(
    "centers_mm", [[(8, 0, 25)], [(30, 0, 25), (-30, 3, -25)]], ids=["one", "two"]
)
def test_list_without_any_known_fruitlet_asks_whether_it_is_the_same_cluster(centers_mm):
    strangers = [Sphere(9 + k, np.array(at, float), 5 - k / 2) for k, at in enumerate(centers_mm)]
    scans = made_scan(0, OWN, 0, -30, 30), made_scan(4, strangers, 0, -30, 30)
    _, second = track_fruitlets(scans).values()
    assert not second.is_known
    assert second.review.ambiguity is Ambiguity.UNLIKE_LAST_VISIT


@pytest.mark.parametrize(("highest", "rows"), [(MIN_MATCH_CONFIDENCE, 4), (1, 5)])
def test_fruit_that_the_last_list_left_out_joins_only_if_the_views_are_sure(highest, rows):
    for distance_mm in range(36, 70):
        beside = Sphere(9, np.array([-distance_mm, 0, 0], float), 7.0)
        second = made_scan(4, later([*OWN, beside], spread=1.0), 0, -30, 30)
        *_, probability = fuse_views(second.views).membership.values()
        if probability < highest:
            break
    assert probability > 0.5
    own = [replace(sphere, spur_mm=np.array([0.0, 25, 0])) for sphere in OWN]
    astray = replace(beside, spur_mm=beside.center_mm - (20, 20, 0))
    # A count keeps the second visit from revising the first list.
    first = replace(made_scan(0, [*own, astray], 0, -30, 30), has_counted_fruit=True)
    assert [len(stored.rows) for stored in track_fruitlets([first, second]).values()] == [4, rows]


@pytest.mark.parametrize("is_confirmed", [False, True])
def test_neighbor_that_stood_in_for_a_hidden_cluster_gets_no_rates_unasked(is_confirmed):
    def hang(spheres, shift_mm, first_id):
        spur_mm = np.add(shift_mm, (10, 22, 0))
        return [
            replace(k, id=first_id + k.id, center_mm=k.center_mm + shift_mm, spur_mm=spur_mm)
            for k in spheres
        ]

    first = made_scan(0, hang(ring(), (-40, -45, 0), 10), 0, -30, 30)
    both = [*hang(later(ring()), (-40, -45, 0), 10), *hang(ring((12, 6, 10)), (5, -3, 0), 0)]
    if is_confirmed:
        first = edit_last(first).confirm(is_at_tree=True).scan
    lists = list_visits(track_fruitlets([first, made_scan(4, both, 0, -30, 30)]))
    before, now = lists.values()
    rates = [row.rate_mm_per_day for row in now.fruitlets if row.rate_mm_per_day]
    assert before.ambiguity is None
    expected = (None, 6) if is_confirmed else (Ambiguity.WHICH_CLUSTER, 0)
    assert (now.ambiguity, len(rates)) == expected


def test_one_view_that_fits_by_chance_does_not_join_a_loop():
    loop = made_scan(0, ring(), 0, -30, 30).views
    other = made_scan(1, zigzag(), 0, -30, 30).views
    fitting = made_scan(2, ring(), 10, 20).views
    assert select_fitting_views(loop, [*other, fitting[0]], is_lenient=False) == []
    assert select_fitting_views(loop, [other[0], *fitting], is_lenient=False) == list(fitting)
