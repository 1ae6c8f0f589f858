"""Reports show at most three warnings, led by those that could change the recommendation."""

from dataclasses import replace
from typing import get_args

from support.factories.blocks import Measuring, measured_block

from fieldcam.growth import warnings
from fieldcam.growth.recommendation import Cause, Obstacle
from fieldcam.growth.report import GrowthReport, compute_growth_report
from fieldcam.report import growth_warnings
from fieldcam.report.growth_warnings import format_warning, split_warnings
from fieldcam.simulator.plan import BlockPlan
from fieldcam.types import SizeSource

OTHER_METHOD, EARLY = warnings.SizeOrderDiffers(30, 40), warnings.FirstInterval()
TRUNK, BLOOM = warnings.OddTrunk(900, 120), warnings.OddBloom(900, 70)
TREES = warnings.SuspectTree("3"), warnings.SuspectTree("4")


def make_report(*found: warnings.ForecastWarning) -> GrowthReport:
    block = measured_block(BlockPlan.plan(1, 4), Measuring(SizeSource.CALIPERS, (0, 4)), 1)
    return replace(compute_growth_report(block, block), warnings=found)


def test_cause_of_no_recommendation_comes_first_and_repeats_are_grouped() -> None:
    report = make_report(OTHER_METHOD, EARLY, TRUNK, TREES[0], BLOOM, TREES[1])
    blocked = replace(report.recommendation, obstacle=Obstacle(Cause.SUSPECT_TREE))
    main, others = split_warnings(replace(report, recommendation=blocked))
    expected: list[tuple[warnings.ForecastWarning, ...]]
    expected = [TREES, (TRUNK,), (BLOOM,), (EARLY,), (OTHER_METHOD,)]
    assert [each.texts for each in main + others] == [
        tuple(map(format_warning, group)) for group in expected
    ]
    assert len(main) == 3


def test_warning_about_another_method_is_never_a_main_one() -> None:
    main, others = split_warnings(make_report(OTHER_METHOD))
    assert not main and len(others) == 1


def test_every_kind_of_warning_has_a_title_and_a_remedy() -> None:
    assert set(growth_warnings._SUMMARIES) == set(get_args(warnings.ForecastWarning))  # noqa: SLF001
