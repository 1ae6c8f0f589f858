"""Warnings in the growth report."""

from dataclasses import replace

import numpy as np
import pytest
from sample_records import FALLEN, made_block, made_fruitlet, on

from fieldcam.errors import InputError
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.recommendation import ThinningWindow
from fieldcam.growth.report import compute_growth_report
from fieldcam.growth.visits import select_interval
from fieldcam.growth.warnings import ForecastWarning, WarningCode
from fieldcam.types import BlockRecord, FruitletRecord, Setting, SizeSource, SprayRecord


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
    return {each.code for each in compute_growth_report(block, (on(start), on(end))).warnings}


def find(code: WarningCode, block: BlockRecord) -> ForecastWarning | None:
    """Return the warning with a code for the interval from day 4 to day 8, if there is one."""
    warnings = compute_growth_report(block, (on(4), on(8))).warnings
    return next((each for each in warnings if each.code is code), None)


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
        block, plan=CropPlan.from_trees(trees, {Setting.TARGET_FRUIT_PER_CM2: 4})
    )
    assert [each.code for each in found.warnings] == odd
    assert found.crop and (found.crop.plan.typical is not None) == bool(odd)


@pytest.mark.parametrize(
    ("rate", "window"), [(0.5, ThinningWindow(12.0, on(14))), (1.0, ThinningWindow(16.0, None))]
)
def test_thinning_window(rate: float, window: ThinningWindow) -> None:
    block = made_block(many_clusters(rate=rate))
    assert compute_growth_report(block).recommendation.evidence.window == window


def test_good_block_has_no_warnings() -> None:
    assert codes(made_block(many_clusters()), 0, 4) == set()


@pytest.mark.parametrize(
    ("block", "start", "end", "code"),
    [
        (made_block(many_clusters(days=2)), 2, 4, "short_interval"),
        (made_block(many_clusters(first_mm=2.0)), 4, 8, "small_fruitlets"),
        (made_block(many_clusters()[:58]), 4, 8, "too_few_clusters"),
        (made_block(many_clusters(rate=0.2)), 4, 8, "implausible_reference"),
        (made_block(many_clusters(rate=1.6)), 4, 8, "implausible_reference"),
    ],
)
def test_unreliable_forecast_warns_even_without_a_target(
    block: BlockRecord, start: int, end: int, code: str
) -> None:
    assert code in codes(block, start, end)


def test_unanalyzed_captures_are_not_missing_measurements() -> None:
    block = replace(made_block(many_clusters()), unanalyzed={on(8): 1, on(12): 6})
    found = find(WarningCode.UNANALYZED_CAPTURES, block)
    assert found and (found.items, found.value) == ((on(8), on(12)), 7)
    with pytest.raises(InputError) as refused:
        select_interval(replace(block, visits=block.visits[:1]))
    assert "6 on 2026-05-22" in str(refused.value.hint)


def test_shrunken_cluster_may_be_mixed_up() -> None:
    swapped = [made_fruitlet(60, name, {0: 12.0, 4: 15.0, 8: 12.0}) for name in "abc"]
    found = find(WarningCode.MIXED_UP_CLUSTERS, block_with(*swapped))
    assert found and found.items == (60,)
    one = [made_fruitlet(60, name, {0: 8.0, 4: 11.0, 8: 14.0}) for name in "ab"]
    assert "mixed_up_clusters" not in codes(
        made_block([*many_clusters(), *one, *swapped[:1]]), 4, 8
    )


def test_two_of_four_shrunken_fruitlets_suggest_a_mix_up() -> None:
    ends_mm = (9.1, 10.1, 11.2, 13.9)
    swapped = [made_fruitlet(60, str(k), {0: 8.0, 4: 11.0, 8: mm}) for k, mm in enumerate(ends_mm)]
    assert "mixed_up_clusters" in codes(made_block([*many_clusters(), *swapped]), 4, 8)
    assert "mixed_up_clusters" not in codes(made_block([*many_clusters(), *swapped[1:]]), 4, 8)


@pytest.mark.parametrize(
    ("before", "after", "warns"),
    [
        ("abcd", "wxyz", True),
        ("abcd", "awxyz", True),
        ("abcd", "abwxyz", False),
        ("ab", "x", False),
    ],
)
def test_warns_about_captures_of_another_cluster(before: str, after: str, warns: bool) -> None:
    odd = [
        made_fruitlet(
            61, name, {4: 11.0 if name in before else None, 8: 14.0 if name in after else None}
        )
        for name in sorted({*before, *after})
    ]
    block = block_with(*odd)
    assert ("mixed_up_clusters" in codes(replace(block, source=SizeSource.CAMERA), 4, 8)) is warns
    assert "mixed_up_clusters" not in codes(block, 4, 8)


def test_new_tag_after_a_lost_one_may_be_a_replacement() -> None:
    gone = [made_fruitlet(60, name, {0: 8.0, 4: 11.0, 8: FALLEN}) for name in "abc"]
    new = [made_fruitlet(61, name, {8: 14.0}) for name in "abc"]
    found = find(WarningCode.TAGS_CHANGED, block_with(*gone, *new))
    assert found and found.items == (61,)
    assert "tags_changed" not in codes(block_with(*new), 4, 8)


def test_an_obstacle_is_a_warning_unless_the_recommendation_explains_it() -> None:
    block, sprays = made_block(many_clusters()), [SprayRecord(on(7))]
    without_plan, with_plan = (
        [each.code for each in compute_growth_report(block, plan=plan, sprays=sprays).warnings]
        for plan in (None, CropPlan(70, 100))
    )
    assert (without_plan, with_plan) == ([WarningCode.SPRAY_PENDING], [])


@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize(("is_same", "stalled_mm"), [(True, 0.6), (True, -0.6), (False, 0.6)])
def test_visits_of_other_fruit_get_no_advice(seed: int, is_same: bool, stalled_mm: float) -> None:
    rng = np.random.default_rng(seed)
    first_mm = rng.normal(7, 0.9, (70, 5))
    second_mm = first_mm + rng.normal(np.where(rng.random((70, 5)) < 0.3, 3, stalled_mm), 0.3)
    if not is_same:
        rng.shuffle(second_mm)
    fruitlets = [
        made_fruitlet(tag, str(number), {0: size_mm, 4: float(second_mm[tag, number])})
        for (tag, number), size_mm in np.ndenumerate(first_mm)
    ]
    report = compute_growth_report(made_block(fruitlets), plan=CropPlan(70, 50), sprays=[])
    obstacle = report.recommendation.obstacle
    assert (obstacle and obstacle.code) == (None if is_same else WarningCode.OTHER_FRUIT)
