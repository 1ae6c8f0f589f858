"""Properties that hold for the forecast of any caliper table."""

import json
import re
from collections.abc import Sequence
from datetime import date, timedelta
from pathlib import Path
from random import Random
from typing import Any

import pytest
from benchmarks.advice import NO_SPRAY, THINNING, compute_frequency, run_trial
from hypothesis import assume, given, settings
from hypothesis import strategies as st
from support.factories.messy_blocks import BLOOM_CLUSTERS, Problem, format_table, simulate_block
from support.factories.sources import SOURCES

import fieldcam
from fieldcam.errors import InputError
from fieldcam.growth.assumptions import Question
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.report import compute_growth_report
from fieldcam.types import SizeSource
from fieldcam.ui.cli.forecast_text import format_forecast

pytestmark = pytest.mark.integration
MIN_ADVISED = 0.85
"""The fraction of the blocks far from their target that must get advice."""
SIZES = st.integers(10, 300).map(lambda tenths: str(tenths / 10))
CELLS = st.one_of(SIZES, SIZES, st.sampled_from(["", "", "x", "0", "-", "NA", "?", "8", "12"]))
ANSWERS = st.fixed_dictionaries(
    {}, optional={str(each): st.sampled_from(list(each.answers)) for each in Question}
)


@settings(max_examples=150)
@given(
    gaps=st.lists(st.integers(1, 9), min_size=1, max_size=3),
    rows=st.lists(
        st.tuples(st.integers(1, 12), st.lists(CELLS, min_size=4, max_size=4)),
        min_size=1,
        max_size=14,
    ),
    copies=st.sampled_from([1, 1, 8]),
    answers=ANSWERS,
)
def test_fuzz_no_table_gives_an_exception_or_nan(
    tmp_path_factory: pytest.TempPathFactory,
    gaps: list[int],
    rows: list[tuple[int, list[str]]],
    copies: int,
    answers: dict[str, str],
) -> None:
    days = [str(date(2026, 5, 1) + timedelta(sum(gaps[:n]))) for n in range(len(gaps) + 1)]
    lines = [
        ",".join([str(copy), str(100 * copy + tag), str(n), *cells[: len(days)]])
        for copy in range(copies)
        for n, (tag, cells) in enumerate(rows)
    ]
    path = tmp_path_factory.getbasetemp() / "any.csv"
    path.write_text("\n".join([",".join(["tree,cluster,fruit", *days]), *lines]))
    try:
        calipers = fieldcam.read_calipers(path)
        forecast = calipers.forecast(bloom_clusters=70, target=50, answers=answers)
    except InputError:
        return
    json.dumps(forecast.to_dict(), allow_nan=False)
    assert not re.search(r"\bnan\b", "\n".join(format_forecast(forecast.details, True)))


def simulate_rows(problem: Problem, seed: int, folder: Path) -> list[list[str]]:
    block = simulate_block(problem, SizeSource.CALIPERS, seed, folder, clusters=42).measured
    table = format_table(block, block.is_numbered)
    return [line.split(",") for line in table.splitlines()]


def forecast_rows(rows: Sequence[Sequence[str]], path: Path, target: float) -> fieldcam.Forecast:
    path.write_text("\n".join(map(",".join, rows)))
    return fieldcam.read_calipers(path).forecast(bloom_clusters=100, target=target)


@pytest.mark.parametrize("problem", Problem)
def test_order_and_numbering_do_not_matter(problem: Problem, tmp_path: Path) -> None:
    def summarize(rows: Sequence[Sequence[str]]) -> list[Any]:
        document = forecast_rows(rows, tmp_path / "table.csv", 150).to_dict()
        keys = ("recommendation", "crop", "reference", "interval90_pct", "assumptions", "trend")
        return [document[key] for key in keys]

    heading, *rows = simulate_rows(problem, 3, tmp_path)
    expected, random = summarize([heading, *rows]), Random(1)
    for column in (k for k, name in enumerate(heading) if name in ("tree", "cluster", "fruit")):
        names = sorted({row[column] for row in rows})
        renamed = dict(zip(names, random.sample(range(1, 999), len(names)), strict=True))
        for row in rows:
            row[column] = str(renamed[row[column]])
    random.shuffle(rows)
    assert summarize([heading, *rows]) == expected


@settings(max_examples=12)
@given(problem=st.sampled_from(Problem), limit=st.sampled_from([0, 1]), offset=st.integers(-15, 15))
def test_printed_figures_imply_the_printed_advice(
    tmp_path_factory: pytest.TempPathFactory, problem: Problem, limit: int, offset: int
) -> None:
    """The target is put within a fruit or two of a limit, where rounding could mislead."""
    folder = tmp_path_factory.getbasetemp()
    rows, path = simulate_rows(problem, 5, folder), folder / "table.csv"
    limits = forecast_rows(rows, path, 100).to_dict()["crop"]["interval90_fruit_per_tree"]
    assume(limits is not None)  # An overthinned block may have no reference.
    forecast = forecast_rows(rows, path, max(limits[limit] + offset / 10, 1))
    text = "\n".join(format_forecast(forecast.details))
    printed = re.search(r"fruit/tree \(90% CI (\d+)–(\d+)\), target ([\d.]+)", text)
    assert printed is not None
    low, high, target = map(float, printed.groups())
    implied = "hand_thin" if low > target else "do_not_thin" if high < target else "on_target"
    if forecast.recommendation.code != "none":
        assert forecast.recommendation.code.replace("thin_again", "hand_thin") == implied
        assert implied != "on_target" or high < 1.25 * target


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("problem", Problem)
def test_simulated_field_problems_give_no_wrong_advice(
    problem: Problem, source: SizeSource
) -> None:
    codes = run_trial(source, problem, 70, seed=7).codes
    assert codes[0.7] not in THINNING and codes[1.5] not in NO_SPRAY
    assert codes[0.7] in NO_SPRAY or problem is Problem.OVERTHINNED


def test_a_heavy_crop_after_a_cold_week_is_rarely_left_unsprayed() -> None:
    seeds = range(9_300_000, 9_300_048, 2)
    trials = [run_trial(SizeSource.CALIPERS, Problem.COLD, 70, seed) for seed in seeds]
    assert sum(trial.codes[1.25] in NO_SPRAY for trial in trials) <= 3


@pytest.mark.parametrize("problem", [Problem.COLD, Problem.SKIPPED])
def test_the_benchmark_gives_the_advice_of_the_report(problem: Problem, tmp_path: Path) -> None:
    block = simulate_block(problem, SizeSource.CALIPERS, 7, tmp_path)
    for ratio, code in run_trial(SizeSource.CALIPERS, problem, 70, seed=7).codes.items():
        plan = CropPlan(BLOOM_CLUSTERS, block.true_fruit_per_tree / ratio)
        report = compute_growth_report(block.stated, plan=plan, sprays=[])
        assert report.recommendation.code is code


@pytest.mark.slow
@pytest.mark.parametrize("source", SOURCES)
def test_intervals_hold_and_still_give_advice(source: SizeSource) -> None:
    trials = [run_trial(source, Problem.CLEAN, 70, seed) for seed in range(8_500_000, 8_500_200)]
    coverage = sum(each.is_covered for each in trials) / len(trials)
    # A camera's interval allows for errors that these lists lack, so only its use is limited.
    assert coverage >= 0.85 and (coverage <= 0.98 or source.is_camera)
    assert compute_frequency(trials, 0.7, NO_SPRAY) >= MIN_ADVISED
    assert compute_frequency(trials, 1.5, THINNING) >= MIN_ADVISED
