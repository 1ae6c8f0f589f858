"""Per-tree forecasts."""

from dataclasses import replace

import pytest
from support.factories.blocks import Measuring, measured_block

from export.simulator.plan import BlockPlan
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.forecast import Forecast, compute_forecast
from fieldcam.growth.trees import compute_tree_forecasts
from fieldcam.report.documents.growth import tree_properties
from fieldcam.types import SizeSource


def found(trees: int, clusters: int = 36) -> Forecast:
    """Return the forecast of a block whose clusters are dealt out to the trees in turn."""
    record = measured_block(
        BlockPlan.plan(5, clusters), Measuring(SizeSource.CALIPERS, (0, 4, 8)), 1
    )
    tags = sorted({each.tag_id for each in record.fruitlets})
    tree_of = {tag_id: f"T{place % trees}" for place, tag_id in enumerate(tags)}
    record = replace(record, tree_of=tree_of)
    return compute_forecast(record, plan=CropPlan(70, 100))


def test_one_tree_with_all_clusters_equals_the_block() -> None:
    block, plan = found(1), CropPlan(70, 100)
    (tree,) = compute_tree_forecasts(block, {"T0": plan})
    whole = block.crop
    assert whole is not None and tree.crop is not None and tree.counts == block.counts
    assert tree.crop.fruit == pytest.approx(whole.fruit)
    assert len(tree.sizes_mm) == block.counts.initial - block.counts.fallen


def test_trees_have_their_own_bloom_counts() -> None:
    block = found(3)
    plans = {"T0": CropPlan(700), "T1": CropPlan(7)}
    many, few, open_ = compute_tree_forecasts(block, plans)
    assert many.crop and few.crop and many.crop.fruit > 30 * few.crop.fruit
    assert "recommendation" not in tree_properties(many)
    assert open_.crop is None
    assert sum(tree.counts.initial for tree in (many, few, open_)) == block.counts.initial
