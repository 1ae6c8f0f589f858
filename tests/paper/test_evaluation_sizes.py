"""Pairing and scoring of camera sizes against caliper sizes."""

from datetime import timedelta

import pytest
from support.factories.evaluation import caliper_block, caliper_fruit, day, named_cluster

from export.evaluate.paper.clusters import (
    build_ground_truth_records,
    get_caliper_fruit,
)
from export.evaluate.paper.pairs import (
    SizePair,
    find_nearby_days,
    get_paired_sizes,
    only_by_calipers,
    only_by_camera,
    pair_sizes,
    score_sizes,
)
from fieldcam.types import Presence

NAN = float("nan")


def pairs_of(sizes: list[tuple[float | None, float | None]]) -> list[SizePair]:
    return [
        SizePair(17, str(k), day(0), camera, calipers, camera is not None)
        for k, (camera, calipers) in enumerate(sizes)
    ]


def test_known_association_uses_names_and_the_mean_size() -> None:
    calipers = caliper_block(
        [
            caliper_fruit(17, "a", {0: 9.0, 4: 11.0}),
            caliper_fruit(17, "b", {0: 8.0, 4: None}),
            caliper_fruit(17, "c", {0: 7.0, 4: 8.0}),
        ]
    )
    cluster = named_cluster(17, {0: [[9.1, 8.1, None], [9.4, 8.0, NAN]], 4: [[11.2, NAN, NAN]]})
    found = build_ground_truth_records(cluster, get_caliper_fruit(calipers, 17))
    seen = {(f.fruitlet, on): s for f in found for on, s in f.sightings.items()}
    assert [seen["a", day(k)].diameter_mm for k in (0, 4)] == [9.25, 11.2]
    assert seen["b", day(4)].presence is Presence.FALLEN
    assert seen["c", day(0)].presence is Presence.SEEN
    assert seen["c", day(4)].presence is Presence.NOT_SEEN


def test_sizes_pair_by_name_even_if_their_order_is_reversed() -> None:
    calipers = [caliper_fruit(17, "a", {0: 6.0}), caliper_fruit(17, "b", {0: 9.0})]
    camera = [caliper_fruit(17, "a", {0: 9.2}), caliper_fruit(17, "b", {0: 6.1})]
    pairs = pair_sizes(camera, calipers)
    assert [p.error_mm for p in pairs] == [pytest.approx(3.2), pytest.approx(-2.9)]


def test_fruitlets_missing_from_one_source_are_listed() -> None:
    calipers = [
        caliper_fruit(17, "a", {0: 6.0, 4: 7.0}),
        caliper_fruit(17, "gone", {0: 6.0, 4: None}),
        caliper_fruit(18, "a", {0: 8.0}),
    ]
    camera = [caliper_fruit(17, "a", {0: 6.3}), caliper_fruit(17, "new", {0: 5.0})]
    pairs = pair_sizes(camera, calipers)
    assert [(p.tag_id, p.fruit, p.day) for p in only_by_camera(pairs)] == [(17, "new", day(0))]
    assert [(p.tag_id, p.fruit, p.day) for p in only_by_calipers(pairs)] == [
        (17, "gone", day(0)),
        (18, "a", day(0)),
        (17, "a", day(4)),
    ]
    assert score_sizes(pairs).measured == 4 and score_sizes(pairs).sized == 1


def test_unsized_fruitlet_is_matched_but_not_sized() -> None:
    cluster = named_cluster(17, {0: [[9.0, None]]})
    calipers = [caliper_fruit(17, "a", {0: 9.0}), caliper_fruit(17, "b", {0: 8.0})]
    pairs = pair_sizes(build_ground_truth_records(cluster, {}), calipers)
    assert not only_by_calipers(pairs)
    assert (score_sizes(pairs).measured, score_sizes(pairs).sized) == (2, 1)


def test_outliers_are_per_day_and_count_only_as_sized() -> None:
    usual = {str(k): 8.0 + 0.1 * (k % 5) for k in range(40)}
    on = {day(0): usual | {"odd": 30.0}, day(4): {n: mm + 20 for n, mm in usual.items()}}
    camera = [
        caliper_fruit(17, n, {(d - day(0)).days: sizes[n]})
        for d, sizes in on.items()
        for n in sizes
    ]
    calipers = [
        caliper_fruit(17, n, {(d - day(0)).days: 8.2 if d == day(0) else 28.2})
        for d, sizes in on.items()
        for n in sizes
    ]
    pairs = pair_sizes(camera, calipers)
    assert [(p.fruit, p.day) for p in pairs if p.outlier] == [("odd", day(0))]
    score = score_sizes(pairs)
    assert (score.measured, score.sized, score.outliers) == (81, 81, 1)
    assert len(get_paired_sizes(pairs)[0]) == 80
    assert score.bias_mm == pytest.approx(0.0)


def test_walks_on_adjacent_days_are_not_mixed() -> None:
    camera = [caliper_fruit(17, "a", {0: 9.0})]
    calipers = [caliper_fruit(17, "a", {1: 9.0})]
    assert [p.day - day(0) for p in pair_sizes(camera, calipers)] == [timedelta(0), timedelta(1)]
    assert score_sizes(pair_sizes(camera, calipers)).sized == 0


@pytest.mark.parametrize(("sizes", "has_bias"), [(9, False), (10, True)])
def test_bias_is_withheld_for_few_sizes(sizes: int, has_bias: bool) -> None:
    score = score_sizes(pairs_of([(9.0 + k / 10, 9.1 + k / 10) for k in range(sizes)]))
    assert score.agreement is not None
    assert (score.agreement.reportable_bias_mm is not None) is has_bias


def test_caliper_day_near_a_walk_is_found() -> None:
    found = find_nearby_days([day(0), day(5), day(20)], [day(0), day(4), day(8)])
    assert list(found) == [(day(5), day(4))]
