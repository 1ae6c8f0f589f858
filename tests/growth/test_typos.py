"""Mistyped caliper sizes are found relative to their own block."""

from dataclasses import replace

import pytest
from sample_records import made_block, made_fruitlet, on
from support.factories.blocks import Measuring, measured_block

from fieldcam.growth.crop import CropPlan
from fieldcam.growth.recommendation import Cause
from fieldcam.growth.report import compute_table_report
from fieldcam.growth.typos import find_typos
from fieldcam.simulator.plan import BlockPlan, Variety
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
    (typo,) = find_typos(block_with(made_fruitlet(99, "odd", sizes_mm)))
    assert typo.size.key == (99, "odd", on(day))


@pytest.mark.parametrize(
    "sizes_mm", [{0: 4.0, 7: 4.2, 14: 4.1}, {0: 12.0, 7: 11.4, 14: 10.5}, {0: 17.0, 7: 22.5}]
)
def test_small_shriveling_and_large_fruitlets_are_kept(sizes_mm: dict[int, float]) -> None:
    assert find_typos(block_with(made_fruitlet(99, "odd", sizes_mm))) == ()


def test_the_last_few_growing_fruitlets_are_not_typos() -> None:
    assert find_typos(block_with(growing=4)) == ()


@pytest.mark.parametrize("persist_share", [0.06, 0.3, 0.6])
def test_a_clean_simulated_block_has_no_certain_typos(persist_share: float) -> None:
    plan = BlockPlan.plan(7, 70, Variety(7.5, persist_share, 1.05))
    typos = find_typos(measured_block(plan, Measuring(SizeSource.CALIPERS, (0, 4, 8)), 7))
    # With very little set, one vigorous king fruit can stand out from the few that still grow.
    assert len(typos) <= (persist_share < 0.1) and not any(each.is_certain for each in typos)


def test_camera_sizes_are_not_checked_for_typos() -> None:
    block = block_with(made_fruitlet(99, "odd", {0: 2.8, 7: 17.7}))
    assert find_typos(replace(block, source=SizeSource.CAMERA)) == ()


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
    cells = {typo.size.key: "here" for typo in find_typos(block)}
    growth = compute_table_report(block, {}, cells, (on(0), on(7)), CropPlan(100, 150))
    obstacle = growth.recommendation.obstacle
    assert len(cells) == 9 and obstacle is not None and obstacle.cause is Cause.POSSIBLE_TYPOS
