"""Warnings in the growth report."""

from dataclasses import replace
from typing import TypeVar

import pytest
from sample_records import FALLEN, NOT_SEEN, fast_ones, made_block, made_fruitlet, on

from fieldcam.errors import InputError
from fieldcam.growth import warnings
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.diagnostics import find_warnings
from fieldcam.growth.forecast import compute_forecast
from fieldcam.growth.recommendation import ThinningWindow
from fieldcam.growth.report import compute_growth_report
from fieldcam.growth.visits import select_interval
from fieldcam.types import BlockRecord, FruitletRecord, Setting, SizeSource, SprayRecord

Kind = TypeVar("Kind")


def many_clusters(first_mm: float = 8.0, rate: float = 0.8, days: int = 4) -> list[FruitletRecord]:
    """Return 50 clusters of two fruitlets, visited three times."""
    return [
        made_fruitlet(
            tag,
            name,
            {
                0: first_mm,
                days: first_mm + rate * days,
                2 * days: first_mm + 2 * rate * days,
            },
        )
        for tag in range(1, 51)
        for name in "ab"
    ]


def codes(block: BlockRecord, start: int, end: int) -> set[str]:
    return {warning.code for warning in find_warnings(compute_forecast(block, on(start), on(end)))}


def find(kind: type[Kind], block: BlockRecord) -> Kind | None:
    """Return the warning of one kind for the interval from day 4 to day 8, if there is one."""
    found = find_warnings(compute_forecast(block, on(4), on(8)))
    return next((each for each in found if isinstance(each, kind)), None)


def block_with(*fruitlets: FruitletRecord) -> BlockRecord:
    """Return a block that has no warnings, with these fruitlets added."""
    return made_block([*many_clusters(), *fruitlets])


@pytest.mark.parametrize(
    ("bloom", "girth_mm", "odd"),
    [(0, 200, []), (70, 1280, ["odd_trunk"]), (70, 30, ["odd_trunk"]), (700, 126, ["odd_bloom"])],
)
def test_error_on_one_tree_is_not_masked_by_the_mean(
    bloom: float, girth_mm: float, odd: list[str]
) -> None:
    trees = [
        {Setting.BLOOM_CLUSTERS_PER_TREE: flowers, Setting.TRUNK_GIRTH_MM: girth}
        for flowers, girth in ((60, 120), (80, 140), (bloom, girth_mm))
    ]
    block = made_block(many_clusters())
    found = compute_growth_report(
        block, block, plan=CropPlan.from_trees(trees, {Setting.TARGET_FRUIT_PER_CM2: 4})
    )
    assert [each.code for each in found.warnings] == odd
    assert found.crop and (found.crop.plan.typical is not None) == bool(odd)


@pytest.mark.parametrize(
    ("rate", "window"), [(0.5, ThinningWindow(12.0, on(14))), (1.0, ThinningWindow(16.0, None))]
)
def test_thinning_window(rate: float, window: ThinningWindow) -> None:
    block = made_block(many_clusters(rate=rate))
    assert compute_growth_report(block, block).recommendation.evidence.window == window


def test_good_block_has_no_warnings() -> None:
    assert codes(made_block(many_clusters()), 4, 8) == set()


@pytest.mark.parametrize(
    ("block", "start", "end", "code"),
    [
        (made_block(many_clusters()), 0, 4, "first_interval"),
        (made_block(many_clusters(days=2)), 2, 4, "short_interval"),
        (made_block(many_clusters(first_mm=2.0)), 4, 8, "small_fruitlets"),
        (made_block(many_clusters()[:98]), 4, 8, "few_clusters"),
        (made_block(many_clusters()[:19]), 4, 8, "few_fruitlets"),
        (
            made_block([*many_clusters(), made_fruitlet(60, "a", {4: 8.0, 8: 11.0})]),
            4,
            8,
            "clusters_added",
        ),
        (made_block(many_clusters(rate=0.2)), 4, 8, "odd_reference"),
        (made_block(many_clusters(rate=1.6)), 4, 8, "odd_reference"),
    ],
)
def test_each_warning_has_its_code(block: BlockRecord, start: int, end: int, code: str) -> None:
    assert code in codes(block, start, end)


@pytest.mark.parametrize(("hidden", "warns"), [(11, False), (12, True)])
def test_warns_if_more_than_a_tenth_is_not_seen(hidden: int, warns: bool) -> None:
    lost = [made_fruitlet(60, str(i), {0: 8.0, 4: 11.0, 8: NOT_SEEN}) for i in range(hidden)]
    block = made_block([*many_clusters(), *lost])
    assert ("many_not_seen" in codes(block, 4, 8)) is warns


@pytest.mark.parametrize(
    ("end_mm", "too_fast", "shrunk"),
    [(9.9, 0, 1), (10.5, 0, 0), (20.9, 0, 0), (21.1, 1, 0), (95.0, 1, 0)],
)
def test_warns_about_implausible_growth(end_mm: float, too_fast: int, shrunk: int) -> None:
    odd = made_fruitlet(1, "odd", {0: 8.0, 4: 11.0, 8: end_mm})
    expected = warnings.OddGrowth((odd,) * too_fast, (odd,) * shrunk)
    assert find(warnings.OddGrowth, block_with(odd)) == (expected if too_fast or shrunk else None)


def test_fast_and_shrunken_fruitlets_share_one_warning() -> None:
    shrunk, fast = (made_fruitlet(1, str(mm), {0: 8.0, 4: 11.0, 8: mm}) for mm in (6.0, 95.0))
    found = find(warnings.OddGrowth, block_with(shrunk, fast))
    assert found == warnings.OddGrowth((fast,), (shrunk,))


def test_warns_about_a_visit_with_half_the_clusters() -> None:
    half = [
        replace(each, sightings={d: s for d, s in each.sightings.items() if d != on(8)})
        if each.tag_id > 25
        else each
        for each in many_clusters()
    ]
    found = find(warnings.ClustersMissed, made_block(half))
    assert found and {visit.first: count for visit, count in found.missed.items()} == {on(8): 25}
    assert find(warnings.ManyNotSeen, made_block(half)) == warnings.ManyNotSeen(50, 100)


@pytest.mark.parametrize("source", SizeSource)
def test_warns_about_an_empty_first_cell(source: SizeSource) -> None:
    late = [made_fruitlet(1, name, {4: 11.0, 8: 14.0}) for name in ("late", "later")]
    other = made_fruitlet(60, "a", {4: 11.0, 8: 14.0})
    block = made_block([*many_clusters(), *late, other], source)
    found = find(warnings.NoFirstSize, block)
    if source is SizeSource.CAMERA:
        assert found is None
    else:
        assert found and found.fruitlets == tuple(late)


def test_unanalyzed_captures_are_not_missing_measurements() -> None:
    block = replace(made_block(many_clusters()), unanalyzed={on(8): 1, on(12): 6})
    found = find(warnings.UnanalyzedCaptures, block)
    assert found and found.clusters_by_day == {on(8): 1, on(12): 6}
    with pytest.raises(InputError) as refused:
        select_interval(replace(block, visits=block.visits[:1]))
    assert "6 on 2026-05-22" in str(refused.value.hint)


def test_shrunken_cluster_may_be_mixed_up() -> None:
    swapped = [made_fruitlet(60, name, {0: 12.0, 4: 15.0, 8: 11.0}) for name in "abc"]
    assert find(warnings.MixedUpClusters, block_with(*swapped)) == warnings.MixedUpClusters((60,))
    one = [made_fruitlet(60, name, {0: 8.0, 4: 11.0, 8: 14.0}) for name in "ab"]
    assert "mixed_up_clusters" not in codes(
        made_block([*many_clusters(), *one, *swapped[:1]]), 4, 8
    )


def test_two_of_four_shrunken_fruitlets_suggest_a_mix_up() -> None:
    ends_mm = (8.1, 10.1, 11.2, 13.9)
    swapped = [made_fruitlet(60, str(k), {0: 8.0, 4: 11.0, 8: mm}) for k, mm in enumerate(ends_mm)]
    assert "mixed_up_clusters" in codes(made_block([*many_clusters(), *swapped]), 4, 8)
    assert "mixed_up_clusters" not in codes(made_block([*many_clusters(), *swapped[1:]]), 4, 8)


def test_suddenly_empty_cluster_may_be_unmeasured() -> None:
    gone = [made_fruitlet(60, name, {0: 8.0, 4: 11.0, 8: FALLEN}) for name in "abc"]
    found = find(warnings.EmptiedClusters, block_with(*gone))
    assert found and found.tags == (60,)
    assert "tags_changed" not in codes(block_with(*gone), 4, 8)
    left = made_fruitlet(60, "d", {0: 8.0, 4: 11.0, 8: 14.0})
    assert "emptied_clusters" not in codes(block_with(*gone, left), 4, 8)
    before = [made_fruitlet(60, name, {0: 8.0, 4: FALLEN, 8: FALLEN}) for name in "abc"]
    assert "emptied_clusters" not in codes(block_with(*before), 4, 8)


@pytest.mark.parametrize(
    ("shown", "odd_days"),
    [
        ({0: "abcd", 4: "abcd", 8: "wxyz"}, [8]),
        ({0: "abcd", 4: "wxyz", 8: "abcd"}, [4]),
        ({0: "wxyz", 4: "abcd", 8: "abcd"}, [0]),
        ({0: "abcd", 8: "awxyz"}, [8]),
        ({0: "abcd", 8: "abwxyz"}, []),
        ({0: "abcd", 4: "abcd", 8: "x"}, []),
        ({0: "ab", 4: "ab", 8: "xy"}, [8]),
        ({0: "abcd", 4: "ab", 8: "b"}, []),
        ({0: "", 4: "abcd", 8: "abcd", 12: "wxyz"}, []),
    ],
)
def test_warns_about_captures_of_another_cluster(
    shown: dict[int, str], odd_days: list[int]
) -> None:
    mm = {0: 8.0, 4: 11.0, 8: 14.0, 12: 17.0}
    odd = [
        made_fruitlet(61, name, {day: mm[day] for day, names in shown.items() if name in names})
        for name in "abcdwxyz"
    ]
    block = made_block([*many_clusters(), *(each for each in odd if each.sightings)])
    found = find(warnings.OtherClusters, replace(block, source=SizeSource.CAMERA))
    visits = [(tag, visit.first) for tag, visit in found.visits] if found else []
    assert visits == [(61, on(day)) for day in odd_days]
    named = compute_forecast(block, on(4), on(8))
    assert "other_clusters" not in {each.code for each in find_warnings(named)}


def test_new_tag_after_a_lost_one_may_be_a_replacement() -> None:
    gone = [made_fruitlet(60, name, {0: 8.0, 4: 11.0, 8: FALLEN}) for name in "abc"]
    new = [made_fruitlet(61, name, {8: 14.0}) for name in "abc"]
    found = find(warnings.TagsChanged, block_with(*gone, *new))
    assert found and (found.begun, found.ended) == ((61,), (60,))
    assert "tags_changed" not in codes(block_with(*new), 4, 8)


@pytest.mark.parametrize(
    ("days", "warns"), [((), False), ((-2,), False), ((0,), True), ((9,), False)]
)
def test_warns_if_too_soon_after_a_spray(days: tuple[int, ...], warns: bool) -> None:
    found = compute_forecast(made_block(many_clusters()), on(4), on(8))
    reported = {each.code for each in find_warnings(found, [SprayRecord(on(day)) for day in days])}
    assert ("soon_after_spray" in reported) is warns


@pytest.mark.parametrize(("day", "warns"), [(8, False), (9, True)])
def test_warns_about_a_spray_after_the_visits(day: int, warns: bool) -> None:
    found = compute_forecast(made_block(many_clusters()), on(4), on(8))
    all_found = find_warnings(found, [SprayRecord(on(day))])
    assert (warnings.SprayedSince((on(day),), found.end) in all_found) is warns


@pytest.mark.parametrize(("fallen", "warns"), [(3, False), (4, True)])
def test_warns_if_the_size_order_forecast_differs(fallen: int, warns: bool) -> None:
    block = made_block(fast_ones(100))
    other = [
        made_fruitlet(1, str(i), {0: 8.0, 4: FALLEN if i < fallen else 12.0}) for i in range(100)
    ]
    one, by_size = (compute_forecast(b, on(0), on(4)) for b in (block, made_block(other)))
    reported = {warning.code for warning in find_warnings(one, by_size_order=by_size)}
    assert ("size_order_differs" in reported) is warns
