"""Per-tree forecasts and tree positions."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st
from support.factories.blocks import Measuring, measured_block

from export.simulator.plan import BlockPlan
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.forecast import Forecast, compute_forecast
from fieldcam.growth.trees import compute_tree_forecasts
from fieldcam.report.documents.growth import tree_properties
from fieldcam.types import GeoPoint, Position, SizeSource, TreeLocation

GATE = GeoPoint(42.2531, -72.3601)
METERS = st.floats(-3_000, 3_000)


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
    (tree,) = compute_tree_forecasts(block, {"T0": plan}, {})
    whole = block.crop
    assert whole is not None and tree.crop is not None and tree.counts == block.counts
    assert tree.crop.fruit == pytest.approx(whole.fruit) and tree.location is None
    assert len(tree.sizes_mm) == block.counts.initial - block.counts.fallen


def test_trees_have_their_own_bloom_counts_and_positions() -> None:
    block, place = found(3), TreeLocation(42.0, -72.0, 2.5, 1.0, 4)
    plans = {"T0": CropPlan(700), "T1": CropPlan(7)}
    many, few, open_ = compute_tree_forecasts(block, plans, {"T1": place})
    assert many.crop and few.crop and many.crop.fruit > 30 * few.crop.fruit
    assert "recommendation" not in tree_properties(many)
    assert open_.crop is None
    assert (many.location, few.location) == (None, place)
    assert sum(tree.counts.initial for tree in (many, few, open_)) == block.counts.initial


@given(METERS, METERS, st.floats(-80, 80), st.floats(-180, 180))
def test_offset_and_move_are_inverses(
    east_m: float, north_m: float, latitude_deg: float, longitude_deg: float
) -> None:
    here = GeoPoint(latitude_deg, longitude_deg)
    assert here.offset_m(here.translate(east_m, north_m)) == pytest.approx(
        (east_m, north_m), abs=0.01
    )


def test_tree_position_favors_the_more_accurate_fixes() -> None:
    def seen(east_m: float, accuracy_m: float) -> Position:
        at = GATE.translate(east_m, 0.0)
        return Position(at.latitude_deg, at.longitude_deg, accuracy_m, 0.0)

    place = TreeLocation.from_positions([seen(0.0, 2.0), seen(10.0, 4.0)])
    assert GATE.offset_m(place) == pytest.approx((2.0, 0.0), abs=0.01)
    assert place.captures == 2 and place.spread_m == pytest.approx(4.0, abs=0.01)
    assert TreeLocation.from_positions([seen(0.0, 2.0)]).accuracy_m == pytest.approx(2.0)
