"""The decision table for the spray recommendation, row by row."""

import re
from dataclasses import replace
from datetime import timedelta

import numpy as np
import pytest
from sample_records import (
    FALLEN,
    NOT_SEEN,
    SEEN,
    Known,
    counted_as_listed,
    made_block,
    made_fruitlet,
    on,
    on_own_trees,
)
from support.factories.sources import SOURCES

from fieldcam.errors import InputError
from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumption, Assumptions, Choice, Question
from fieldcam.growth.crop import CropForecast, CropPlan
from fieldcam.growth.recommendation import (
    CropEvidence,
    Recommendation,
    RecommendationCode,
    ThinningWindow,
    decide,
    recommend,
)
from fieldcam.growth.report import GrowthReport, compute_growth_report
from fieldcam.growth.sample_size import Enlargement, SampleSize
from fieldcam.growth.warnings import ForecastWarning
from fieldcam.growth.warnings import WarningCode as Code
from fieldcam.report.growth_text import HEADLINES
from fieldcam.report.growth_warnings import format_warning
from fieldcam.report.summary import summarize_forecast
from fieldcam.types import FruitletRecord, Setting, SizeSource, SprayRecord

THIN, HAND_THIN, ON_TARGET, DO_NOT_THIN, NONE = RecommendationCode
CAMERA = SizeSource.CAMERA
CALIPERS = SizeSource.CALIPERS
Outcome = RecommendationCode | Code | Question


def make_evidence(low: float, high: float) -> CropEvidence:
    """Return reliable evidence from days 0 and 4 for a block with a target of 100 fruit/tree."""
    plan = CropPlan(70, 100)
    fruit = (low + high) / 2
    crop = CropForecast(plan, fruit, fruit, (low, high))
    window = ThinningWindow(10.0, on(9))
    return CropEvidence(plan, crop, 30.0, SampleSize(70, 5), (on(0), on(4)), 0.8, window, sprays=())


def get_outcome(advice: Recommendation) -> Outcome:
    """Return the code or, if there is no recommendation, the open question or other obstacle."""
    assert (advice.code is NONE) is (advice.obstacle is not None)
    if advice.question is not None:
        return advice.question.chosen.question
    return advice.obstacle.code if advice.obstacle else advice.code


def make_clusters(
    count: int, start_mm: float = 8.0, rate: float = 1.0, days: int = 4
) -> list[FruitletRecord]:
    """Return clusters with one growing and one stalled fruitlet each."""
    return [
        made_fruitlet(tag, name, {0: start_mm, days: start_mm + days * speed})
        for tag in range(count)
        for name, speed in (("king", rate), ("lateral", 0.0))
    ]


def make_report(
    fruitlets: list[FruitletRecord],
    plan: CropPlan | None,
    source: SizeSource = CALIPERS,
    *answers: Assumption,
) -> GrowthReport:
    assumptions = NO_ASSUMPTIONS.with_answers(*answers)
    block = counted_as_listed(on_own_trees(made_block(fruitlets, source)))
    report = compute_growth_report(block, plan=plan, sprays=[], assumptions=assumptions)
    assert summarize_forecast(report).advice.reason_with_options.endswith(".")
    return report


def advise(
    fruitlets: list[FruitletRecord],
    plan: CropPlan | None,
    source: SizeSource = CALIPERS,
    *answers: Assumption,
) -> Outcome:
    return get_outcome(make_report(fruitlets, plan, source, *answers).recommendation)


@pytest.mark.parametrize(
    ("low", "high", "expected"),
    [
        (101, 300, THIN),
        (10, 99, DO_NOT_THIN),
        (100, 124, ON_TARGET),
        (40, 124, ON_TARGET),
        (94, 125, Code.WIDE_INTERVAL),
        (94, 144, Code.WIDE_INTERVAL),
        (96, 146, Code.WIDE_INTERVAL),
        (100, 150, Code.WIDE_INTERVAL),
        (50, 100, ON_TARGET),
        (74, 125, Code.WIDE_INTERVAL),
        (50, 150, Code.WIDE_INTERVAL),
        (50, 300, Code.WIDE_INTERVAL),
        (10, 200, Code.WIDE_INTERVAL_TOO_LATE),
    ],
)
def test_confidence_interval_determines_the_recommendation(
    low: float, high: float, expected: Outcome
) -> None:
    assert get_outcome(decide(make_evidence(low, high))) is expected


def test_wide_interval_reports_clusters_needed_and_time_left() -> None:
    wide = make_evidence(50, 150)
    assert decide(wide).obstacle == ForecastWarning(
        Code.WIDE_INTERVAL, (Enlargement(245, 0),), 245, 315
    )
    assert get_outcome(decide(replace(wide, today=on(7)))) is Code.WIDE_INTERVAL_TOO_LATE


@pytest.mark.parametrize(("low", "high"), [(70, 126), (80, 140), (96, 130), (100, 150), (90, 200)])
def test_the_clusters_that_are_asked_for_settle_a_close_call(low: int, high: int) -> None:
    obstacle = decide(make_evidence(low, high)).obstacle
    assert format_warning(obstacle).startswith("Too close to call")
    fruit = (low + high) / 2
    margin = (high - fruit) * (70 / obstacle.limit) ** 0.5
    assert decide(make_evidence(fruit - margin, fruit + margin)).code in (ON_TARGET, THIN)


def test_earlier_rows_of_the_table_take_precedence() -> None:
    unreliable = (ForecastWarning(Code.SHORT_INTERVAL),)
    worst = replace(make_evidence(150, 200), obstacles=unreliable, sprays=(SprayRecord(on(0)),))
    assert get_outcome(decide(replace(worst, plan=None))) is Code.NO_BLOOM_COUNT
    assert get_outcome(decide(replace(worst, plan=CropPlan(70)))) is Code.NO_TARGET
    assert get_outcome(decide(worst)) is Code.SHORT_INTERVAL
    assert get_outcome(decide(replace(worst, obstacles=()))) is Code.SPRAY_PENDING


@pytest.mark.parametrize(
    ("start", "end", "rate", "measure_on"),
    [
        (5, 9, 0.5, None),
        (4, 8, 0.69, 9),
        (3, 7, 0.7, None),
        (4, 8, 0.9, None),
        (2, 8, 0.9, 9),
        (3, 6, 0.8, 7),
        (0, 4, 0.8, 7),
        (0, 5, 0.8, 8),
        (-2, 2, 0.8, 9),
        (-6, -2, 0.8, 9),
    ],
)
def test_a_spray_needs_nine_days_to_act_or_seven_in_warm_weather(
    start: int, end: int, rate: float, measure_on: int | None
) -> None:
    evidence = replace(
        make_evidence(150, 200),
        visits=(on(start), on(end)),
        rate_mm_per_day=rate,
        sprays=(SprayRecord(on(-20)), SprayRecord(on(0))),
    )
    pending = (
        None if measure_on is None else ForecastWarning(Code.SPRAY_PENDING, (on(0), on(measure_on)))
    )
    assert decide(evidence).obstacle == pending


def test_a_spray_in_another_year_gives_no_advice() -> None:
    evidence = replace(make_evidence(150, 200), sprays=(SprayRecord(on(4) - timedelta(370)),))
    assert get_outcome(decide(evidence)) is Code.SPRAY_IN_OTHER_SEASON


@pytest.mark.parametrize(
    ("low", "high", "today", "expected"),
    [
        (150, 200, 4, Code.UNKNOWN_SPRAY),
        (150, 200, 10, HAND_THIN),
        (90, 110, 4, ON_TARGET),
        (10, 20, 4, DO_NOT_THIN),
    ],
)
def test_only_another_spray_waits_for_the_date_of_the_last(
    low: int, high: int, today: int, expected: Outcome
) -> None:
    advice = decide(replace(make_evidence(low, high), sprays=None, today=on(today)))
    assert get_outcome(advice) is expected
    assert advice.unless_sprayed_since == (on(-5) if low > 100 else None)


def test_an_unknown_spray_does_not_hide_a_reading_that_calls_for_one() -> None:
    choice = Choice(Assumption.BLANK_FALLEN, (Assumption.BLANK_UNMEASURED,), 9)

    def estimate(assumptions: Assumptions) -> CropEvidence:
        fruit = 150 if assumptions.answers else 100
        return replace(make_evidence(fruit - 10, fruit + 10), choices=(choice,), sprays=None)

    assert get_outcome(recommend(estimate, NO_ASSUMPTIONS)) is Question.BLANK


@pytest.mark.parametrize(
    ("center", "shifts", "expected"),
    [
        (150, (-20, 50), THIN),
        (150, (-10, -45), Question.UNSEEN),
        (150, (-30, -25), Question.BLANK),
        (100, (-50, 5), ON_TARGET),
        (100, (-50, 15), Question.UNSEEN),
        (100, (40, -50), Question.BLANK),
        (50, (35, 30), Question.BLANK),
    ],
)
def test_only_alternatives_that_change_whether_to_spray_withhold_advice(
    center: int, shifts: tuple[int, int], expected: Outcome
) -> None:
    """Two alternatives that only do so together also count."""
    choices = (
        Choice(Assumption.BLANK_FALLEN, (Assumption.BLANK_UNMEASURED,), 9),
        Choice(Assumption.UNSEEN_WEAK, (Assumption.UNSEEN_FALLEN,), 9),
    )

    def estimate(assumptions: Assumptions) -> CropEvidence:
        made = (each.alternatives[0] in assumptions.answers for each in choices)
        fruit = center + sum(shift * is_made for shift, is_made in zip(shifts, made, strict=True))
        return replace(make_evidence(fruit - 10, fruit + 10), choices=choices)

    assert get_outcome(recommend(estimate, NO_ASSUMPTIONS)) is expected


@pytest.mark.parametrize(
    ("diameter_mm", "rate", "today", "headline"),
    [
        (10.0, 1.0, 9, "THIN AGAIN"),
        (10.0, 1.0, 10, "HAND-THIN"),
        (16.0, 1.0, 4, "HAND-THIN"),
        (7.0, 0.3, 15, "THIN AGAIN"),
        (7.0, 0.3, 60, "HAND-THIN"),
    ],
)
def test_headline_is_hand_thin_once_the_window_has_closed(
    diameter_mm: float, rate: float, today: int, headline: str
) -> None:
    window = ThinningWindow.extrapolate(on(4), diameter_mm, rate)
    advice = decide(replace(make_evidence(150, 200), window=window, today=on(today)))
    assert (advice.code, HEADLINES[advice.code]) == (
        re.sub("[ -]", "_", headline.lower()),
        headline,
    )


@pytest.mark.parametrize(
    ("fruitlets", "expected"),
    [
        (make_clusters(30), THIN),
        (make_clusters(29), Code.TOO_FEW_CLUSTERS),
        (
            make_clusters(19) + [made_fruitlet(tag, "1", {0: 8.0}) for tag in range(19, 40)],
            Code.TOO_FEW_CLUSTERS,
        ),
        (
            make_clusters(5)
            + [made_fruitlet(tag, "1", {0: 8.0, 4: FALLEN}) for tag in range(5, 40)],
            Code.TOO_FEW_FRUITLETS,
        ),
        (make_clusters(40, days=2), Code.SHORT_INTERVAL),
        (make_clusters(40, start_mm=4.5), Code.SMALL_FRUITLETS),
        (make_clusters(40, rate=0.1), Code.UNKNOWN_REFERENCE),
        (make_clusters(40, rate=0.1, days=30), Code.IMPLAUSIBLE_REFERENCE),
        (make_clusters(40, rate=2.0), Code.IMPLAUSIBLE_REFERENCE),
    ],
)
def test_unreliable_data_gives_no_advice(
    fruitlets: list[FruitletRecord], expected: Outcome
) -> None:
    assert advise(fruitlets, CropPlan(200, 10)) is expected


@pytest.mark.integration
def test_unseen_fruitlets_withhold_advice_until_the_question_is_answered() -> None:
    unseen = [made_fruitlet(tag, "3", {0: 8.0, 4: NOT_SEEN}) for tag in range(40)]
    fruitlets = make_clusters(40) + unseen  # 150 fruit per tree, or 100 if the unseen ones fell.
    outcomes = [advise(fruitlets, CropPlan(100, target)) for target in (80, 115, 180)]
    assert outcomes == [THIN, Question.UNSEEN, DO_NOT_THIN]
    answered = {
        name: advise(fruitlets, CropPlan(100, 115), CALIPERS, each)
        for name, each in Question.UNSEEN.answers.items()
    }
    assert answered == {"weak": Code.WIDE_INTERVAL, "average": THIN, "fallen": DO_NOT_THIN}


def make_two_fallen(*others: dict[int, Known]) -> list[FruitletRecord]:
    """Return 50 clusters, each with the given fruitlets and two that fell after the first visit."""
    fallen: dict[int, Known] = {day: FALLEN if day else 8.0 for day in others[0]}
    return [
        made_fruitlet(tag, str(n), sizes)
        for tag in range(50)
        for n, sizes in enumerate((fallen, fallen, *others))
    ]


GROWING: dict[int, Known] = {0: 8.0, 4: 12.0, 8: 16.0}


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize(
    ("other", "fruit"),
    [
        ({0: 8.0, 4: 12.0, 8: SEEN}, 200),
        ({0: 8.0, 4: SEEN, 8: 16.0}, 200),
        ({0: 8.0, 4: NOT_SEEN, 8: 16.0}, 200),
        ({0: 8.0, 4: 4.0, 8: 16.0}, 200),
        ({0: 8.0, 4: NOT_SEEN, 8: FALLEN}, 100),
    ],
)
def test_survivors_without_a_rate_count_like_the_other_survivors(
    other: dict[int, Known], fruit: int, source: SizeSource
) -> None:
    report = make_report(make_two_fallen(GROWING, other), CropPlan(100, 150), source)
    assert report.crop is not None and report.crop.fruit == pytest.approx(fruit)
    assert report.recommendation.code is (HAND_THIN if fruit > 150 else DO_NOT_THIN)


def test_a_fruitlet_that_calipers_first_measure_later_counts_like_the_other_survivors() -> None:
    fruitlets = make_two_fallen(GROWING, {8: 16.0})
    report = make_report(fruitlets, CropPlan(100, 150), SizeSource.CALIPERS)
    assert report.crop is not None and report.crop.fruit == pytest.approx(200)


@pytest.mark.parametrize(("end_mm", "fruit"), [(16.0, 200), (8.2, 100)])
def test_a_fruitlet_without_a_rate_counts_like_others_of_its_size(
    end_mm: float, fruit: int
) -> None:
    fruitlets = make_two_fallen(GROWING, {0: 8.0, 4: 8.1, 8: 8.2}, {0: 8.0, 4: SEEN, 8: end_mm})
    assert make_report(fruitlets, CropPlan(100)).forecast.fruit_per_tree == pytest.approx(fruit)


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("day", [4, 8])
def test_skipped_clusters_do_not_change_the_crop_load(day: int, source: SizeSource) -> None:
    skipped = [
        replace(each, sightings={on_day: s for on_day, s in each.seen_on if on_day != on(day)})
        if each.tag_id < 12
        else each
        for each in make_two_fallen(GROWING, {0: 8.0, 4: 8.0, 8: 8.0})
    ]
    report = make_report(skipped, CropPlan(100, 85), source)
    assert (report.forecast.fruit_per_tree, report.recommendation.code) == (100, HAND_THIN)


@pytest.mark.parametrize("source", SOURCES)
def test_clusters_tagged_later_count_only_from_a_later_baseline(source: SizeSource) -> None:
    late = [
        made_fruitlet(tag, name, {4: 12.0, 8: 16.0}) for tag in range(50, 75) for name in "1234"
    ]
    block = made_block(make_two_fallen(GROWING) + late, source)
    reports = [
        compute_growth_report(block, plan=CropPlan(100), assumptions=Assumptions(baseline=day))
        for day in (None, on(4))
    ]
    found = [(each.forecast.baseline.first, each.forecast.fruit_per_tree) for each in reports]
    assert found == [(on(0), 100), (on(4), 200)]


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize(("short_day", "baseline", "start"), [(0, 4, 4), (4, 0, 0)])
def test_a_short_visit_is_not_used(
    short_day: int, baseline: int, start: int, source: SizeSource
) -> None:
    fruitlets = [
        made_fruitlet(tag, "1", GROWING | ({short_day: None} if tag >= 5 else {}))
        for tag in range(50)
    ]
    report = make_report(fruitlets, CropPlan(100, 70), source)
    assert (report.forecast.baseline.first, report.forecast.start.first) == (
        on(baseline),
        on(start),
    )
    assert report.recommendation.code is HAND_THIN


def make_stalled_block(growing: int, rate: float) -> list[FruitletRecord]:
    """Return 300 fruitlets, of which all but a few grow 0.02 to 0.3 mm/day, mostly slowly."""
    rates = [rate] * growing + [0.02 + 0.28 * (n / 300) ** 3 for n in range(300 - growing)]
    return [made_fruitlet(n % 75, str(n), {0: 8.0, 5: 8 + 5 * r}) for n, r in enumerate(rates)]


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize(("growing", "rate"), [(5, 0.8), (10, 0.7), (15, 1.1)])
def test_an_overthinned_block_is_not_thinned_again(
    growing: int, rate: float, source: SizeSource
) -> None:
    report = make_report(make_stalled_block(growing, rate), CropPlan(75, 60), source)
    assert (report.forecast.counts.persist, report.forecast.typos) == (growing, ())
    assert report.recommendation.code is DO_NOT_THIN


@pytest.mark.integration
def test_a_block_in_which_nothing_grows_normally_raises_the_question_of_the_weather() -> None:
    rng = np.random.default_rng(0)
    start_mm, grown_mm = rng.normal(8.0, 1.0, 300), 2.2 * (1 - rng.random(300) ** 0.4)
    sizes_mm = np.stack([start_mm, start_mm + grown_mm], axis=1) + rng.normal(0, 0.15, (300, 2))
    fruitlets = [
        made_fruitlet(n % 75, str(n), {0: before, 5: after})
        for n, (before, after) in enumerate(sizes_mm.tolist())
    ]
    plan = CropPlan(75, 40)
    assert advise(fruitlets, plan) is Question.REFERENCE
    assert advise(fruitlets, plan, CALIPERS, Assumption.REFERENCE_TOP20) is THIN
    assert advise(fruitlets, plan, CALIPERS, Assumption.REFERENCE_GROWING) is not THIN


def test_a_cold_week_with_two_groups_gets_advice() -> None:
    assert advise(make_clusters(50, rate=0.4, days=5), CropPlan(100, 60)) is THIN


@pytest.mark.integration
def test_a_mistyped_bloom_count_withholds_advice_that_depends_on_it() -> None:
    trees = [{Setting.BLOOM_CLUSTERS_PER_TREE: count} for count in (70.0, 70.0, 700.0)]
    for target, expected in ((20.0, THIN), (70.0, Question.ODD_TREES)):
        plan = CropPlan.from_trees(trees, {Setting.TARGET_FRUIT_PER_TREE: target})
        assert advise(make_clusters(40), plan) is expected
    assert advise(make_clusters(40), plan, CALIPERS, Assumption.ODD_TREES_MEDIAN) is ON_TARGET


def report_with_empty_scans(empty: int, target: float, *answers: Assumption) -> GrowthReport:
    """Report on 60 clusters that set one fruit each, apart from some whose later scan is empty."""
    stripped = range(60 - empty, 60)
    fruitlets = make_clusters(60 - empty) + [made_fruitlet(k, "king", {0: 8.0}) for k in stripped]
    block = counted_as_listed(on_own_trees(made_block(fruitlets, CAMERA)))
    block = replace(block, empty_scans=frozenset((tag, on(4)) for tag in stripped))
    assumptions = NO_ASSUMPTIONS.with_answers(*answers)
    plan = CropPlan(100, target)
    return compute_growth_report(block, plan=plan, sprays=[], assumptions=assumptions)


@pytest.mark.parametrize(("target", "outcome"), [(30, THIN), (75, Question.EMPTY_SCANS)])
def test_the_intervals_allow_that_empty_scans_are_bare(target: int, outcome: Outcome) -> None:
    report = report_with_empty_scans(20, target)
    failed = report_with_empty_scans(20, target, Assumption.EMPTY_SCANS_FAILED)
    bare = report_with_empty_scans(20, target, Assumption.EMPTY_SCANS_BARE)
    assert get_outcome(report.recommendation) is outcome
    assert (report.crop.fruit, bare.crop.fruit) == pytest.approx((100, 100 * 40 / 60))
    assert failed.crop.interval90_fruit[0] > bare.crop.fruit
    assert report.crop.interval90_fruit == (
        bare.crop.interval90_fruit[0],
        failed.crop.interval90_fruit[1],
    )
    assert report.trend[-1].interval90_pct == (
        bare.forecast.interval90_pct[0],
        failed.forecast.interval90_pct[1],
    )


@pytest.mark.parametrize("empty", [2, 27])
def test_clusters_that_may_be_bare_do_not_withhold_advice_against_a_spray(empty: int) -> None:
    assert get_outcome(report_with_empty_scans(empty, 100).recommendation) is ON_TARGET


@pytest.mark.parametrize(
    ("if_bare", "outcome"), [((50, 90), Question.EMPTY_SCANS), ((50, 140), Code.WIDE_INTERVAL)]
)
def test_a_wide_interval_asks_about_empty_scans_that_could_settle_it(
    if_bare: tuple[int, int], outcome: Outcome
) -> None:
    choice = Choice(Assumption.EMPTY_SCANS_FAILED, (Assumption.EMPTY_SCANS_BARE,), 8)

    def estimate(assumptions: Assumptions) -> CropEvidence:
        if Assumption.EMPTY_SCANS_BARE in assumptions.answers:
            return make_evidence(*if_bare)
        return replace(make_evidence(60, 150), choices=(choice,))

    assert get_outcome(recommend(estimate, NO_ASSUMPTIONS)) is outcome


@pytest.mark.parametrize(("day", "rescans"), [(6, 8), (7, 8), (7, 1), (12, 8)])
def test_ambiguous_rescans_do_not_release_the_advice(day: int, rescans: int) -> None:
    """Eight of 40 clusters may be bare. If they are, the block is on target."""
    stripped = range(32, 40)
    fruitlets = make_clusters(32) + [made_fruitlet(tag, "king", {0: 8.0}) for tag in stripped]
    scans = {(tag, on(4)) for tag in stripped} | {(tag, on(day)) for tag in stripped[:rescans]}
    block = replace(on_own_trees(made_block(fruitlets, CAMERA)), empty_scans=frozenset(scans))
    advice = compute_growth_report(block, plan=CropPlan(100, 80)).recommendation
    assert get_outcome(advice) is Question.EMPTY_SCANS
    if_bare = advice.alternatives[Assumption.EMPTY_SCANS_BARE].evidence
    assert if_bare.visits == advice.evidence.visits
    assert if_bare.crop is not None and if_bare.crop.fruit == pytest.approx(80)


@pytest.mark.parametrize("fruit", [100, 150])
def test_advice_waits_if_bare_scans_leave_no_forecast(fruit: int) -> None:
    choice = Choice(Assumption.EMPTY_SCANS_FAILED, (Assumption.EMPTY_SCANS_BARE,), 8)

    def estimate(assumptions: Assumptions) -> CropEvidence:
        if Assumption.EMPTY_SCANS_BARE in assumptions.answers:
            raise InputError("No fruitlet has a rate.")
        return replace(make_evidence(fruit - 10, fruit + 10), choices=(choice,))

    assert get_outcome(recommend(estimate, NO_ASSUMPTIONS)) is Question.EMPTY_SCANS
