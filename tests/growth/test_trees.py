"""Per-tree forecasts and tree positions."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st
from support.factories.blocks import Measuring, measured_block

from fieldcam.growth.crop import CropPlan, compute_crop_forecast
from fieldcam.growth.forecast import Forecast, compute_forecast
from fieldcam.growth.recommendation import RecommendationCode
from fieldcam.growth.trees import compute_tree_forecasts
from fieldcam.growth.visits import select_interval
from fieldcam.report.documents.growth import tree_properties
from fieldcam.simulator.plan import BlockPlan
from fieldcam.types import GeoPoint, Position, SizeSource, SprayRecord, TreeLocation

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
    return compute_forecast(record, *select_interval(record))


def test_one_tree_with_all_clusters_equals_the_block() -> None:
    block, plan = found(1), CropPlan(70, 100)
    (tree,) = compute_tree_forecasts(block, {"T0": plan}, {})
    whole = compute_crop_forecast(block, plan)
    assert whole is not None and tree.crop is not None and tree.counts == block.counts
    assert tree.crop.fruit == pytest.approx(whole.fruit) and tree.location is None
    assert len(tree.sizes_mm) == sum(
        block.end.days[-1] in each.sizes_mm for each in block.fruitlets
    )


def test_trees_are_compared_with_their_own_targets() -> None:
    block, place = found(3), TreeLocation(42.0, -72.0, 2.5, 1.0, 4)
    plans = {"T0": CropPlan(70, 5), "T1": CropPlan(70, 5_000)}
    many, few, open_ = compute_tree_forecasts(block, plans, {"T1": place})
    codes = [tree.recommendation.code for tree in (many, few, open_)]
    assert codes == ["thin_again", "do_not_thin", "none"]
    assert open_.crop is None
    assert (many.location, few.location) == (None, place)
    assert sum(tree.counts.initial for tree in (many, few, open_)) == block.counts.initial


def test_a_wide_interval_around_the_target_is_undecided() -> None:
    block = found(7)
    (first, *_) = compute_tree_forecasts(block, {"T0": CropPlan(70)}, {})
    assert first.crop is not None
    (first, *_) = compute_tree_forecasts(block, {"T0": CropPlan(70, first.crop.fruit)}, {})
    facts = tree_properties(first)
    assert (facts["verdict"], facts["recommendation"]["cause"]) == ("undecided", "wide_interval")


def test_withheld_block_advice_is_withheld_for_trees_too() -> None:
    plans = {"T0": CropPlan(70, 5)}
    block = found(3)
    cases = (
        compute_tree_forecasts(found(1, clusters=6), plans, {}),
        compute_tree_forecasts(block, plans, {}, [SprayRecord(block.start.first)]),
        compute_tree_forecasts(found(18), plans, {}),  # Two clusters on each tree.
    )
    assert {trees[0].recommendation.code for trees in cases} == {RecommendationCode.NONE}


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
