"""Wrong sizes are found relative to their own block."""

from dataclasses import replace

import pytest
from sample_records import made_block, made_fruitlet, on
from support.factories.blocks import Measuring, measured_block
from support.factories.sources import SOURCES

from export.simulator.plan import BlockPlan, Variety
from fieldcam.growth.assumptions import NO_ASSUMPTIONS, Assumption, Question
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.forecast import compute_forecast
from fieldcam.growth.report import compute_growth_report
from fieldcam.growth.typos import find_season_typos
from fieldcam.types import BlockRecord, FruitletRecord, SizeSource


def block_with(*odd: FruitletRecord, growing: int = 40) -> BlockRecord:
    """Return 120 fruitlets of about 12 mm on days 0, 7 and 14; some grow 0.7 mm/day."""
    fruitlets = [
        made_fruitlet(
            n // 3,
            str(n),
            {day: 11 + n % 7 / 3 + day * (0.7 if n < growing else 0.03) for day in (0, 7, 14)},
        )
        for n in range(120)
    ]
    return made_block([*fruitlets, *odd])


@pytest.mark.parametrize(
    ("sizes_mm", "day"),
    [
        ({0: 2.8, 7: 17.7, 14: 22.6}, 0),
        ({0: 2.8, 14: 13.2}, 0),
        ({0: 12.8, 7: 7.7, 14: 22.6}, 7),
        ({0: 12.8, 7: 17.7, 14: 2.6}, 14),
        ({0: 12.8, 7: 71.7, 14: 22.6}, 7),
        ({0: 21.8, 7: 13.0, 14: 13.2}, 0),
        ({0: 12.8, 7: 17.7, 14: 26.2}, 14),
    ],
)
def test_the_mistyped_size_is_named(sizes_mm: dict[int, float], day: int) -> None:
    (typo,) = find_season_typos(block_with(made_fruitlet(99, "odd", sizes_mm)))
    assert (typo.size.tag_id, typo.size.fruitlet, typo.size.day) == (99, "odd", on(day))


@pytest.mark.parametrize(
    "sizes_mm", [{0: 4.0, 7: 4.2, 14: 4.1}, {0: 12.0, 7: 11.4, 14: 10.5}, {0: 17.0, 7: 22.5}]
)
def test_small_shriveling_and_large_fruitlets_are_kept(sizes_mm: dict[int, float]) -> None:
    assert find_season_typos(block_with(made_fruitlet(99, "odd", sizes_mm))) == []


def test_the_last_few_growing_fruitlets_are_not_typos() -> None:
    assert find_season_typos(block_with(growing=4)) == []


@pytest.mark.parametrize("persist_fraction", [0.06, 0.3, 0.6])
def test_a_clean_simulated_block_has_no_certain_typos(persist_fraction: float) -> None:
    plan = BlockPlan.plan(7, 70, Variety(7.5, persist_fraction, 1.05))
    typos = find_season_typos(measured_block(plan, Measuring(SizeSource.CALIPERS, (0, 4, 8)), 7))
    # With very little set, a vigorous king fruit can stand out from the few that still grow.
    assert len(typos) <= 2 * (persist_fraction < 0.1) and not any(each.is_certain for each in typos)


@pytest.mark.parametrize("source", SOURCES)
def test_only_typos_of_the_interval_in_use_are_excluded(source: SizeSource) -> None:
    block = replace(block_with(made_fruitlet(9, "odd", {0: 2.8, 7: 17.7, 14: 22.6})), source=source)
    assert [len(compute_forecast(block, end=on(day)).typos) for day in (7, 14)] == [1, 0]


def test_a_smaller_size_is_no_typo_if_fruitlets_are_matched_by_rank() -> None:
    block = block_with(made_fruitlet(9, "odd", {7: 17.7, 14: 9.0}))
    assert len(compute_forecast(block).typos) == 1
    assert not compute_forecast(replace(block, is_numbered=False)).typos


@pytest.mark.integration
def test_advice_is_withheld_if_it_depends_on_growth_that_could_be_real() -> None:
    block = block_with(*(made_fruitlet(n, "odd", {0: 12.0, 7: 22.0}) for n in range(9)))
    block = replace(
        block,
        fruitlets=(
            *block.fruitlets,
            *(made_fruitlet(n, "slow", {0: 12.0, 7: 14.8}) for n in range(40)),
            *(made_fruitlet(n, "stalled", {0: 12.0, 7: 12.1}) for n in range(40)),
        ),
    )
    codes, between, plan = [], (on(0), on(7)), CropPlan(100, 150)
    assert len(compute_forecast(block, *between).typos) == 9
    question = compute_growth_report(block, between, plan).recommendation.question
    assert question is not None and question.chosen.question is Question.SUSPECT
    for answer in (Assumption.SUSPECT_EXCLUDE, Assumption.SUSPECT_KEEP):
        assumptions = NO_ASSUMPTIONS.with_answers(answer)
        report = compute_growth_report(block, between, plan, assumptions=assumptions)
        codes.append(report.recommendation.code)
    assert codes[0] == "hand_thin" and codes[1] in ("on_target", "do_not_thin")


@pytest.mark.parametrize("rate_mm_per_day", [1.25, 1.5])
def test_the_few_growers_of_an_overthinned_block_are_no_typos_in_warm_weather(
    rate_mm_per_day: float,
) -> None:
    rates = [rate_mm_per_day + 0.03 * n for n in range(8)] + [0.001 * n for n in range(292)]
    fruitlets = [
        made_fruitlet(n % 75, str(n), {0: 8.0 + n % 7 / 4, 4: 8.0 + n % 7 / 4 + 4 * rate})
        for n, rate in enumerate(rates)
    ]
    forecast = compute_forecast(made_block(fruitlets, SizeSource.CALIPERS))
    assert (forecast.typos, forecast.counts.persist) == ((), 8)
