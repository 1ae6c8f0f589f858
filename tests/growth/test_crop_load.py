"""The crop load that a grower reads, beside the published model's."""

import re
from pathlib import Path
from statistics import median

import pytest
from sample_records import FALLEN, made_block, made_fruitlet
from support.factories.messy_blocks import BLOOM_CLUSTERS, Problem, simulate_block
from support.html import extract_page_text

import fieldcam
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.forecast import compute_forecast
from fieldcam.types import SizeSource
from fieldcam.ui.cli.forecast_text import format_forecast

PLAN = CropPlan(BLOOM_CLUSTERS)


def forecast_table(problem: Problem, seed: int, folder: Path, **options) -> fieldcam.Forecast:
    simulate_block(problem, SizeSource.CALIPERS, seed, folder)
    calipers = fieldcam.read_calipers(folder / f"{seed}.csv")
    return calipers.forecast(bloom_clusters=BLOOM_CLUSTERS, target=110, sprayed=[], **options)


@pytest.mark.integration
def test_the_crop_load_after_a_cold_week_is_not_too_low(tmp_path: Path) -> None:
    ratios = []
    for seed in range(20):
        block = simulate_block(Problem.COLD, SizeSource.CALIPERS, seed, tmp_path)
        crop = compute_forecast(block.measured, plan=PLAN).crop
        ratios.append(crop.fruit / block.true_fruit_per_tree)
    assert median(ratios) == pytest.approx(1, abs=0.08)


@pytest.mark.integration
def test_the_best_estimate_is_shown_and_the_published_figure_is_kept(tmp_path: Path) -> None:
    forecast = forecast_table(Problem.COLD, 0, tmp_path)
    document = forecast.to_dict()
    crop = document["crop"]
    published, expected = crop["fruit_per_tree"], crop["expected_fruit_per_tree"]
    assert (published, expected) == (forecast.fruit_per_tree, forecast.expected_fruit_per_tree)
    assert published == pytest.approx(BLOOM_CLUSTERS * document["persist"] / 70)
    low, high = crop["interval90_fruit_per_tree"]
    assert low <= published < 0.97 * expected and expected < high
    by_tree = [tree["fruit_per_tree"] for tree in document["trees"]]
    assert sum(by_tree) / len(by_tree) == pytest.approx(published, abs=0.1)
    shown = [tree["expected_fruit_per_tree"] for tree in document["trees"]]
    assert sum(shown) / len(shown) == pytest.approx(expected, abs=0.1)

    text = "\n".join(format_forecast(forecast.details, details=True))
    for output in (text, extract_page_text(forecast.to_html())):
        assert re.search(rf"Crop load:? {expected:.0f} fruit/tree", output)
        assert f"published model gives {published:.0f} fruit/tree" in output
    assert f"{expected:.0f} fruit/tree" in repr(forecast)


def test_rates_that_are_far_from_the_cutoff_need_no_correction() -> None:
    series = {0: 8.0, 4: 12.0}, {0: 8.0, 4: 8.0}, {0: 8.0, 4: FALLEN}
    fruitlets = [made_fruitlet(k // 3, str(k), series[k % 3]) for k in range(120)]
    crop = compute_forecast(made_block(fruitlets, SizeSource.CALIPERS), plan=PLAN).crop
    assert crop.fruit == crop.published_fruit == BLOOM_CLUSTERS


@pytest.mark.parametrize(("stalled", "expected"), [(["9.0,9.0"], 110), ([], 100)])
def test_size_order_raises_the_crop_load_up_to_the_fruit_on_the_tree(
    stalled: list[str], expected: int, tmp_path: Path
) -> None:
    rows = [
        f"{day},{tag},{size}"
        for tag in range(40)
        for sizes in ("10.0,14.0", *stalled)
        for day, size in zip(("2026-05-10", "2026-05-14"), sizes.split(","), strict=True)
    ]
    (path := tmp_path / "table.csv").write_text("\n".join(["date,cluster,diameter_mm", *rows]))
    forecast = fieldcam.read_calipers(path).forecast(bloom_clusters=100)
    assert forecast.fruit_per_tree == 100
    assert forecast.expected_fruit_per_tree == pytest.approx(expected)


@pytest.mark.integration
@pytest.mark.parametrize("seed", [9_300_042, *range(9_300_000, 9_300_010, 2)])
def test_an_overthinned_block_gets_a_crop_load_that_holds_or_none(
    seed: int, tmp_path: Path
) -> None:
    block = simulate_block(Problem.OVERTHINNED, SizeSource.CALIPERS, seed, tmp_path)
    crop = compute_forecast(block.measured, plan=PLAN).crop
    assert crop is None or crop.interval90_fruit[0] <= 2 * block.true_fruit_per_tree


@pytest.mark.integration
def test_a_block_that_may_be_overthinned_is_not_sent_for_more_clusters(tmp_path: Path) -> None:
    forecast = forecast_table(Problem.OVERTHINNED, 9_300_042, tmp_path)
    assert "nearly all fruit will drop" in forecast.recommendation.reason
    if_cold = forecast_table(
        Problem.OVERTHINNED, 9_300_042, tmp_path, answers={"reference": "top20"}
    )
    assert (forecast.fruit_per_tree, round(if_cold.fruit_per_tree)) == (None, 110)


@pytest.mark.integration
def test_a_figure_with_another_reference_is_not_called_the_published_one(tmp_path: Path) -> None:
    forecast = forecast_table(Problem.OVERTHINNED, 9_300_000, tmp_path)
    assert forecast.to_dict()["reference"]["n"] < 20
    assert forecast.fruit_per_tree != forecast.expected_fruit_per_tree
    text = "\n".join(format_forecast(forecast.details, details=True))
    assert "published model" not in text
    assert f"The sizes as measured give {forecast.fruit_per_tree:.0f} fruit/tree" in text
