"""The fruitlets that the camera missed or added, and its growth rates, against calipers."""

from dataclasses import replace

import pytest
from support.factories.evaluation import caliper_block, caliper_fruit, day, named_cluster

from fieldcam.evaluation.tracks import ListScore, TrackFault, score_tracks

NAN = float("nan")
BEFORE, AFTER = [11.0, 9.0, 7.5, 6.0], [13.8, 11.0, 8.3, 6.4]
FRUIT = [
    caliper_fruit(17, name, {0: before, 4: after + 0.4})
    for name, before, after in zip("abcd", BEFORE, AFTER, strict=True)
]
CLUSTER = named_cluster(17, {0: [BEFORE], 4: [AFTER]})


def test_rates_are_the_trackers_own() -> None:
    score = score_tracks([CLUSTER], caliper_block(FRUIT))
    assert score.lists == dict.fromkeys((day(0), day(4)), ListScore(1, 4))
    assert (score.rates.by_calipers, score.rates.by_camera, score.rates.wrong) == (4, 4, 0)
    assert score.rates.agreement and score.rates.agreement.bias_mm == pytest.approx(-0.1)


def test_link_that_the_operator_overruled_is_a_wrong_rate() -> None:
    swapped = named_cluster(17, {4: [AFTER]}, names="bacd").names
    cluster = replace(CLUSTER, names={**CLUSTER.names, **swapped})
    score = score_tracks([cluster], caliper_block(FRUIT))
    assert (score.rates.by_camera, score.rates.wrong) == (4, 2)
    assert score.tag_ids[TrackFault.WRONG] == [17]


def test_hidden_fruitlet_is_missed_and_a_row_without_a_name_is_added() -> None:
    cluster = named_cluster(17, {0: [[*BEFORE[:3], NAN, 8.0]]}, names="abcd?")
    score = score_tracks([cluster], caliper_block(FRUIT))
    assert score.lists == {day(0): ListScore(1, 4, missed=1, added=1)}


def test_cluster_without_a_scan_is_missed_and_one_without_names_is_unchecked() -> None:
    others = [caliper_fruit(tag_id, "a", {0: 8.0, 4: 9.0}) for tag_id in (18, 19)]
    unchecked = named_cluster(19, {0: [[8.0]], 4: [[9.0]]}, names="?")
    score = score_tracks([CLUSTER, unchecked], caliper_block([*FRUIT, *others]))
    assert score.lists[day(4)] == ListScore(2, 5, missed=1, unchecked=1)
    assert (score.rates.by_calipers, score.rates.by_camera) == (5, 4)
    assert score.tag_ids == {
        TrackFault.MISSED: [18],
        TrackFault.ADDED: [],
        TrackFault.UNCHECKED: [19],
        TrackFault.WRONG: [],
    }
