"""The interval is about the block, of which the trees are the sample."""

from dataclasses import replace

import numpy as np
import pytest
from sample_records import made_block, made_fruitlet
from support.factories.tree_blocks import SET_PCT, Design, sample_block

from fieldcam.growth.crop import CropPlan
from fieldcam.growth.forecast import compute_forecast
from fieldcam.growth.report import compute_growth_report
from fieldcam.growth.sample_size import Enlargement, SampleSize, enlarge_sample
from fieldcam.report.summary import summarize_forecast
from fieldcam.types import BlockRecord


def make_block(trees: int | None, is_sorted: bool = False) -> BlockRecord:
    """Return 70 clusters that set 0 to 4 of 5 fruitlets, in runs of 14 if `is_sorted`."""
    setting = [tag // 14 if is_sorted else tag % 5 for tag in range(70)]
    fruitlets = [
        made_fruitlet(tag, str(n), {0: 8.0, 4: 11.2 if n < setting[tag] else 8.2})
        for tag in range(70)
        for n in range(5)
    ]
    tree_of = {tag: str(tag * trees // 70) for tag in range(70)} if trees else {}
    return replace(made_block(fruitlets), tree_of=tree_of)


def compute_width(block: BlockRecord) -> float:
    interval = compute_forecast(block).interval90_pct
    assert interval is not None
    return interval[1] - interval[0]


def test_the_same_clusters_say_less_if_their_trees_differ() -> None:
    assert compute_width(make_block(5, is_sorted=True)) > 2 * compute_width(make_block(5))


def test_fewer_or_unknown_trees_give_a_wider_interval() -> None:
    one, two, unknown, five, ten = (compute_width(make_block(n)) for n in (1, 2, None, 5, 10))
    assert one > two > unknown > five > ten


def test_trees_that_the_later_visit_skipped_are_not_part_of_the_sample() -> None:
    block = make_block(5)
    first = block.visits[0]
    fruitlets = [
        each if each.tag_id < 28 else replace(each, sightings={first: each.sightings[first]})
        for each in block.fruitlets
    ]
    forecast = compute_forecast(replace(made_block(fruitlets), tree_of=block.tree_of))
    assert forecast.judged_trees == 2


@pytest.mark.parametrize(
    ("trees", "wording"),
    [
        (None, "Trees: unknown, so the interval assumes 4 trees and an ordinary variation"),
        (2, "Trees: only 2, so the interval assumes an ordinary variation"),
        (5, "Trees: 5, whose variation is part of the interval"),
    ],
)
def test_the_report_says_what_it_assumes_about_the_trees(trees: int | None, wording: str) -> None:
    summary = summarize_forecast(compute_growth_report(make_block(trees)))
    assert any(line.startswith(wording) for line in summary.assumption_lines)


@pytest.mark.parametrize(
    ("sample", "expected"),
    [
        (SampleSize(70, 5, 0.0), Enlargement(70, 0)),
        (SampleSize(70, 5, 0.2), Enlargement(120, 0)),
        (SampleSize(70, 5, 0.6), Enlargement(70, 5)),
        (SampleSize(70, 1, 0.9), Enlargement(28, 2)),
    ],
)
def test_halving_the_variance_needs_trees_if_they_differ(
    sample: SampleSize, expected: Enlargement
) -> None:
    assert enlarge_sample(sample, 0.5) == expected


def test_a_wide_interval_from_one_tree_asks_for_trees() -> None:
    report = compute_growth_report(make_block(1), plan=CropPlan(70, 140))
    assert "more trees of 14 clusters" in summarize_forecast(report).advice.reason


@pytest.mark.integration
def test_the_interval_holds_the_set_of_blocks_whose_trees_differ() -> None:
    """Clusters taken as independent would give 66%. `make measure-advice` has more blocks."""
    blocks = (sample_block(Design(tree_sd_pct=10), seed) for seed in range(60))
    lows, highs = np.array([compute_forecast(block).interval90_pct for block in blocks]).T
    assert np.mean((lows <= SET_PCT) & (highs >= SET_PCT)) >= 0.8
