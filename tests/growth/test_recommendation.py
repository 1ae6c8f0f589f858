"""The decision table for the spray recommendation, row by row."""

from dataclasses import replace
from datetime import timedelta

import pytest
from sample_records import FALLEN, NOT_SEEN, SEEN, Known, made_block, made_fruitlet, on

from fieldcam.growth.crop import CropForecast, CropPlan
from fieldcam.growth.recommendation import (
    Alternative,
    Cause,
    Evidence,
    Obstacle,
    Recommendation,
    RecommendationCode,
    ThinningWindow,
    recommend,
)
from fieldcam.growth.report import compute_growth_report
from fieldcam.growth.trees import compute_tree_forecasts
from fieldcam.report.growth_text import format_reason
from fieldcam.types import FruitletRecord, Presence, Setting, Sighting, SizeSource, SprayRecord

THIN, ON_TARGET, DO_NOT_THIN, NONE = RecommendationCode


def evidence(low: float, high: float) -> Evidence:
    """Return reliable evidence for a block with a target of 100 fruit per tree."""
    plan, middle = CropPlan(70, 100), (low + high) / 2
    crop = CropForecast(plan, middle, (low, high), middle)
    return Evidence(plan, crop, 70, None, on(4), ThinningWindow(10.0, on(9)))


def outcome(recommendation: Recommendation) -> RecommendationCode | Cause:
    """Return the code, or the cause if there is no recommendation; check that it has a reason."""
    assert format_reason(recommendation).endswith(".")
    assert (recommendation.code is NONE) is (recommendation.obstacle is not None)
    return recommendation.obstacle.cause if recommendation.obstacle else recommendation.code


def clusters(
    count: int, start_mm: float = 8.0, rate: float = 1.0, days: int = 4
) -> list[FruitletRecord]:
    """Return clusters with one growing and one stalled fruitlet each."""
    return [
        made_fruitlet(tag, name, {0: start_mm, days: start_mm + days * speed})
        for tag in range(count)
        for name, speed in (("king", rate), ("lateral", 0.0))
    ]


def advice(
    fruitlets: list[FruitletRecord], plan: CropPlan | None, source: SizeSource = SizeSource.CALIPERS
) -> RecommendationCode | Cause:
    block = made_block(fruitlets, source)
    return outcome(compute_growth_report(block, block, plan=plan).recommendation)


@pytest.mark.parametrize(
    ("low", "high", "expected"),
    [
        (100.1, 300, THIN),
        (10, 99.9, DO_NOT_THIN),
        (100, 150, ON_TARGET),
        (50, 100, ON_TARGET),
        (74, 125, Cause.WIDE_INTERVAL),
        (50, 300, Cause.WIDE_INTERVAL),
    ],
)
def test_confidence_interval_determines_the_recommendation(
    low: float, high: float, expected: object
) -> None:
    assert outcome(recommend(evidence(low, high))) is expected


def test_wide_interval_reports_clusters_needed_and_time_left() -> None:
    wide = evidence(50, 150)
    assert recommend(wide).obstacle == Obstacle(Cause.WIDE_INTERVAL, 70, 280)
    assert "210 more clusters" in format_reason(recommend(wide))
    assert "all 280 twice as a new block" in format_reason(recommend(wide))
    assert wide.has_time_to_remeasure
    assert not replace(wide, today=on(7)).has_time_to_remeasure


def test_earlier_rows_of_the_table_take_precedence() -> None:
    unreliable = Obstacle(Cause.SHORT_INTERVAL, 1, 3)
    worst = replace(evidence(150, 200), obstacle=unreliable, sprays=(SprayRecord(on(0)),))
    assert outcome(recommend(replace(worst, plan=None))) is Cause.NO_BLOOM_COUNT
    assert outcome(recommend(replace(worst, plan=CropPlan(70)))) is Cause.NO_TARGET
    assert outcome(recommend(worst)) is Cause.SHORT_INTERVAL
    assert outcome(recommend(replace(worst, obstacle=None))) is Cause.SPRAY_PENDING


@pytest.mark.parametrize(
    ("days_before_visit", "expected"),
    [
        (9, THIN),
        (8, Cause.SPRAY_PENDING),
        (-2, Cause.SPRAY_PENDING),
        (370, Cause.SPRAY_IN_OTHER_SEASON),
    ],
)
def test_a_spray_needs_nine_days_to_act(days_before_visit: int, expected: object) -> None:
    sprays = (SprayRecord(on(4) - timedelta(days_before_visit)),)
    assert outcome(recommend(replace(evidence(150, 200), sprays=sprays))) is expected


def test_an_alternative_matters_only_if_it_changes_the_code() -> None:
    same = Alternative(Cause.POSSIBLE_TYPOS, evidence(200, 250))
    other = Alternative(Cause.AMBIGUOUS_BLANKS, evidence(90, 120))
    assert outcome(recommend(evidence(150, 200), [same])) is THIN
    assert outcome(recommend(evidence(150, 200), [same, other])) is Cause.AMBIGUOUS_BLANKS


@pytest.mark.parametrize(
    ("diameter_mm", "today", "wording"),
    [(10.0, 4, "work until about May 19"), (10.0, 10, "Hand-thin"), (16.0, 4, "Hand-thin")],
)
def test_thin_again_reports_the_thinning_window(
    diameter_mm: float, today: int, wording: str
) -> None:
    window = ThinningWindow.extrapolate(on(4), diameter_mm, 1.0)
    late = replace(evidence(150, 200), window=window, today=on(today))
    assert wording in format_reason(recommend(late))


@pytest.mark.parametrize(
    ("fruitlets", "expected"),
    [
        (clusters(30), THIN),
        (clusters(29), Cause.TOO_FEW_CLUSTERS),
        (clusters(6), Cause.TOO_FEW_CLUSTERS),
        (
            clusters(5) + [made_fruitlet(tag, "1", {0: 8.0, 4: FALLEN}) for tag in range(5, 40)],
            Cause.TOO_FEW_FRUITLETS,
        ),
        (clusters(40, days=2), Cause.SHORT_INTERVAL),
        (clusters(40, start_mm=4.5), Cause.SMALL_FRUITLETS),
        (clusters(40, rate=0.1), Cause.IMPLAUSIBLE_REFERENCE),
        (clusters(40, rate=2.0), Cause.IMPLAUSIBLE_REFERENCE),
    ],
)
def test_unreliable_data_gives_no_advice(fruitlets: list[FruitletRecord], expected: object) -> None:
    assert advice(fruitlets, CropPlan(200, 10)) is expected


def test_many_unseen_fruitlets_withhold_advice_that_depends_on_them() -> None:
    unseen = [made_fruitlet(tag, "3", {0: 8.0, 4: NOT_SEEN}) for tag in range(40)]
    fruitlets = clusters(40) + unseen  # 150 fruit per tree, or 100 if the unseen ones fell.
    assert advice(fruitlets, CropPlan(100, 110), SizeSource.CAMERA) is Cause.UNSEEN_FRUITLETS
    assert advice(fruitlets, CropPlan(100, 50), SizeSource.CAMERA) is THIN
    assert advice(fruitlets, CropPlan(100, 89), SizeSource.CAMERA) is THIN
    assert advice(fruitlets, CropPlan(100, 150), SizeSource.CAMERA) is Cause.UNSEEN_FRUITLETS
    assert advice(fruitlets, CropPlan(100, 180), SizeSource.CAMERA) is DO_NOT_THIN


def test_clusters_that_show_no_fruitlets_withhold_advice_that_depends_on_them() -> None:
    unseen = [
        made_fruitlet(tag, name, {0: 8.0, 4: NOT_SEEN}) for tag in range(40, 60) for name in "12"
    ]
    fruitlets = clusters(40) + unseen  # 100 fruit per tree, or 67 if the unseen ones fell.
    assert advice(fruitlets, CropPlan(100, 75), SizeSource.CAMERA) is Cause.UNSEEN_FRUITLETS
    assert advice(fruitlets, CropPlan(100, 50), SizeSource.CAMERA) is THIN


@pytest.mark.parametrize("source", SizeSource)
@pytest.mark.parametrize("late_fruitlets", [1, 8])
def test_clusters_tagged_later_do_not_change_the_crop_load(
    source: SizeSource, late_fruitlets: int
) -> None:
    series: list[dict[int, Known]] = [{0: 8.0, 4: 12.0, 8: 16.0}]
    series += [{0: 8.0, 4: FALLEN, 8: FALLEN}] * 2
    initial = [
        made_fruitlet(tag, str(n), sizes) for tag in range(40) for n, sizes in enumerate(series)
    ]
    late = [
        made_fruitlet(tag, str(n), {4: 12.0, 8: 16.0})
        for tag in range(40, 70)
        for n in range(late_fruitlets)
    ]
    block = replace(made_block(initial + late, source), tree_of=dict.fromkeys(range(35, 45), "1"))
    report = compute_growth_report(block, block, plan=CropPlan(100, 80))
    assert report.crop is not None and report.crop.fruit == pytest.approx(100)
    assert report.crop.interval90_fruit == pytest.approx((92.5, 107.5))
    assert report.recommendation.code is THIN
    (tree,) = compute_tree_forecasts(report.forecast, {"1": CropPlan(100)}, {})
    assert tree.crop is not None and tree.crop.fruit == pytest.approx(100)


def test_a_few_unseen_fruitlets_do_not_justify_another_spray() -> None:
    unseen = [made_fruitlet(tag, "3", {0: 8.0, 4: NOT_SEEN}) for tag in range(16)]
    fruitlets = clusters(80) + unseen  # 110 fruit per tree, or 100 if the unseen ones fell.
    assert advice(fruitlets, CropPlan(100, 101), SizeSource.CAMERA) is Cause.UNSEEN_FRUITLETS
    assert advice(fruitlets, CropPlan(100, 112), SizeSource.CAMERA) is ON_TARGET
    assert advice(fruitlets, CropPlan(100, 95), SizeSource.CAMERA) is THIN


def two_fallen(*others: dict[int, Known]) -> list[FruitletRecord]:
    """Return 50 clusters, each with the given fruitlets and two that fell after the first visit."""
    fallen: dict[int, Known] = {day: FALLEN if day else 8.0 for day in others[0]}
    return [
        made_fruitlet(tag, str(n), sizes)
        for tag in range(50)
        for n, sizes in enumerate((fallen, fallen, *others))
    ]


GROWING: dict[int, Known] = {0: 8.0, 4: 12.0, 8: 16.0}
SURVIVORS_WITHOUT_A_RATE: list[dict[int, Known]] = [
    {0: 8.0, 4: 12.0, 8: SEEN},
    {0: 8.0, 4: SEEN, 8: 16.0},
    {0: 8.0, 4: NOT_SEEN, 8: 16.0},
    {0: 8.0, 4: 12.0, 8: NOT_SEEN},
    {0: 8.0, 4: 4.0, 8: 16.0},
]
"""The forecast is 133 fruit per tree, but there are 200 if these grow like the other survivors."""


@pytest.mark.parametrize("source", SizeSource)
@pytest.mark.parametrize("survivor", SURVIVORS_WITHOUT_A_RATE)
def test_survivors_without_a_growth_rate_withhold_advice_that_depends_on_them(
    survivor: dict[int, Known], source: SizeSource
) -> None:
    unseen = source is SizeSource.CAMERA and survivor[8] is NOT_SEEN
    cause = Cause.UNSEEN_FRUITLETS if unseen else Cause.UNMEASURED_FRUITLETS
    outcomes = [
        advice(two_fallen(GROWING, survivor), CropPlan(100, n), source) for n in (80, 155, 250)
    ]
    assert outcomes == [THIN, cause, DO_NOT_THIN]


@pytest.mark.parametrize("survivor", SURVIVORS_WITHOUT_A_RATE)
def test_survivors_without_a_growth_rate_withhold_a_trees_advice(
    survivor: dict[int, Known],
) -> None:
    block = made_block(two_fallen(GROWING, survivor), SizeSource.CALIPERS)
    block = replace(block, tree_of=dict.fromkeys(range(15), "1"))
    forecast = compute_growth_report(block, block).forecast
    trees = [compute_tree_forecasts(forecast, {"1": CropPlan(100, n)}, {}) for n in (60, 200, 300)]
    outcomes = [outcome(tree.recommendation) for (tree,) in trees]
    assert outcomes == [THIN, Cause.UNMEASURED_FRUITLETS, DO_NOT_THIN]


@pytest.mark.parametrize("unmeasured", [{0: 8.0, 4: NOT_SEEN}, {0: NOT_SEEN, 4: 12.0}])
def test_unmeasured_caliper_fruitlets_may_still_be_on_the_tree(
    unmeasured: dict[int, Known],
) -> None:
    block = made_block(two_fallen({0: 8.0, 4: 12.0}, unmeasured), SizeSource.CALIPERS)
    recommendation = compute_growth_report(block, block, plan=CropPlan(100, 160)).recommendation
    assert recommendation.code is NONE
    imputed = recommendation.evidence.imputed_crop
    assert imputed is not None and imputed.fruit == pytest.approx(200)


def test_a_fruitlet_that_fell_without_a_size_is_not_imputed_to_persist() -> None:
    block = made_block(two_fallen({0: 8.0, 4: 12.0}, {0: NOT_SEEN, 4: FALLEN}), SizeSource.CALIPERS)
    evidence = compute_growth_report(block, block, plan=CropPlan(100)).recommendation.evidence
    assert evidence.imputed_crop is not None and evidence.imputed_crop.fruit == pytest.approx(100)


def test_unsized_fruitlets_persist_as_often_as_the_sized_survivors() -> None:
    fruitlets = two_fallen({0: 8.0, 4: 12.0}, {0: 8.0, 4: 8.0}, {0: 8.0, 4: SEEN})
    block = made_block(fruitlets, SizeSource.CAMERA)
    evidence = compute_growth_report(block, block, plan=CropPlan(100)).recommendation.evidence
    assert evidence.crop is not None and evidence.crop.fruit == pytest.approx(125)
    assert evidence.imputed_crop is not None and evidence.imputed_crop.fruit == pytest.approx(150)


def test_clusters_skipped_on_the_earlier_visit_do_not_count_as_unseen() -> None:
    skipped = [
        replace(each, sightings={day: seen for day, seen in each.seen_on if day != on(4)})
        if each.tag_id < 12
        else each
        for each in two_fallen(GROWING, {0: 8.0, 4: 8.0, 8: 8.0})
    ]
    assert advice(skipped, CropPlan(100, 88), SizeSource.CAMERA) is THIN


def test_unseen_fruitlets_do_not_justify_another_spray_after_an_early_drop() -> None:
    # The crop load is 100 fruit per tree if the unseen ones fell.
    fruitlets = two_fallen(GROWING, {0: 8.0, 4: 12.0, 8: NOT_SEEN})
    assert advice(fruitlets, CropPlan(100, 110), SizeSource.CAMERA) is Cause.UNSEEN_FRUITLETS


def test_interval_allows_for_unseen_fruitlets_having_fallen_after_an_early_drop() -> None:
    block = made_block(two_fallen(GROWING, {0: 8.0, 4: 12.0, 8: NOT_SEEN}), SizeSource.CAMERA)
    report = compute_growth_report(block, block, plan=CropPlan(100))
    assert report.forecast.interval90_pct == pytest.approx((25, 50), abs=1)
    assert report.crop is not None
    assert report.crop.interval90_fruit == pytest.approx((100, 200), abs=4)


def test_uncertain_matches_withhold_advice_that_depends_on_them() -> None:
    sightings = {on(0): Sighting(Presence.SIZED, 8.0), on(4): Sighting(Presence.SIZED, 12.0, 0.5)}
    fruitlets = clusters(40) + [FruitletRecord(tag, "3", sightings) for tag in range(40)]
    assert advice(fruitlets, CropPlan(100, 170), SizeSource.CAMERA) is Cause.UNCERTAIN_MATCHES
    assert advice(fruitlets, CropPlan(100, 50), SizeSource.CAMERA) is THIN


def test_a_mistyped_bloom_count_withholds_advice_that_depends_on_it() -> None:
    trees = [{Setting.BLOOM_CLUSTERS_PER_TREE: count} for count in (70.0, 70.0, 700.0)]
    for target, expected in ((70.0, Cause.UNUSUAL_TREE), (20.0, THIN)):
        plan = CropPlan.from_trees(trees, {Setting.TARGET_FRUIT_PER_TREE: target})
        assert advice(clusters(40), plan) is expected
