"""A trial reports a camera's faults as what they are, whatever the table and the habits."""

from pathlib import Path
from random import Random

import numpy as np
import pytest
from support.requests import apply, do, on
from support.trials import TAGS, Trial

from fieldcam.errors import InputError
from fieldcam.formats.output import Json
from fieldcam.season.commands.calipers import enter_caliper, open_cluster
from fieldcam.season.commands.checks import remove
from fieldcam.season.commands.counts import enter_count
from fieldcam.storage.journal.events import TagAssigned, TreeListed, TreeTreated
from fieldcam.types import Floats
from fieldcam.workflows.evaluation.comparison import compare_block, sum_counts

pytestmark = pytest.mark.integration
LATER = "2026-05-25"


@pytest.fixture
def trial(tmp_path: Path) -> Trial:
    return Trial(tmp_path)


@pytest.fixture(scope="module")
def good(tmp_path_factory: pytest.TempPathFactory) -> Trial:
    """A flawless camera, which also scanned between the two visits with calipers."""
    trial = Trial(tmp_path_factory.mktemp("trial"))
    trial.scan(0, 2, 4)
    return trial


def check_agreement(trial: Trial, result: Json) -> None:
    assert result["counts"]["equal"] == result["counts"]["clusters"] == 24
    assert (result["sizes"]["pairs"], result["rates"]["pairs"]) == (120, 60)
    before, after = trial.errors_mm[0], trial.errors_mm[4]
    assert result["sizes"]["limits95_mm"] == approximate_limits(before + after)
    assert result["rates"]["limits95_mm_per_day"] == approximate_limits(
        np.subtract(after, before) / 4
    )


def approximate_limits(errors: list[float] | Floats) -> object:
    reach = 1.96 * float(np.std(errors))
    return pytest.approx([np.mean(errors) - reach, np.mean(errors) + reach], abs=0.15 * reach)


def test_good_camera_agrees_without_a_warning(good: Trial) -> None:
    result = good.evaluate(good.list_rows(0, 4))
    check_agreement(good, result)
    forecast = result["forecast"]
    assert forecast["camera"] == forecast["calipers"] == {"set_pct": 40, "persisting": 24}
    assert forecast["difference_interval90"]["persisting"] == [-1, 1]
    assert not result["warnings"]


def test_error_of_scale_is_reported(trial: Trial) -> None:
    trial.scan(0, 4, scale=1.05)
    result = trial.evaluate(trial.list_rows(0, 4))
    assert list(result["warnings"]) == ["scale_error"]
    assert result["sizes"]["bias_mm"] == pytest.approx(0.05 * 8.75, abs=0.04)


@pytest.mark.parametrize(
    ("scale", "offset_mm", "code"),
    [
        (0.85, 1.35, "size_dependent_error"),
        (1.2, -1.6, "size_dependent_error"),
        (1, 0.5, "scale_error"),
    ],
)
def test_error_that_depends_on_the_size_is_no_error_of_scale(
    trial: Trial, scale: float, offset_mm: float, code: str
) -> None:
    trial.scan(0, 4, scale=scale, offset_mm=offset_mm)
    assert list(trial.evaluate(trial.list_rows(0, 4))["warnings"]) == [code]


@pytest.mark.parametrize("word", ["fallen", ""])
def test_ambiguous_scans_of_stripped_clusters_are_failures(trial: Trial, word: str) -> None:
    stripped = TAGS[:3]
    trial.scan(0)
    trial.scan(4, tags=TAGS[3:])
    trial.scan(4, tags=stripped, scale=0.4)  # Only another cluster's fruit can be this small.
    fallen = [(*row[:3], word) for row in trial.list_rows(4, tags=stripped)]
    result = trial.evaluate([*trial.list_rows(0), *trial.list_rows(4, tags=TAGS[3:]), *fallen])
    assert result["counts"]["failed"] == 3
    expected = {"clusters": 12, "growth_per_cluster": 2, "calipers_per_cluster": 1.5}
    assert result["whole_block"] == expected
    assert set(result["warnings"]) >= {"failed_scans", "growth_differs"}


def test_missing_a_fifth_is_reported(trial: Trial) -> None:
    trial.scan(0, 4, found=4)
    result = trial.evaluate(trial.list_rows(0, 4))
    assert list(result["warnings"]) == ["missed_fruit"]
    assert (result["counts"]["camera"], result["counts"]["calipers"]) == (96, 120)
    assert result["forecast"]["difference_interval90"]["persisting"][1] < 0
    assert {len(scan["only_calipers_mm"]) for scan in result["scans"]} == {1}


@pytest.mark.parametrize("since", ["", LATER])
@pytest.mark.parametrize("shift", [-1, 1])
def test_tags_that_are_off_by_one_are_reported(good: Trial, since: str, shift: int) -> None:
    rows = [(day, tag + shift * (day >= since), *rest) for day, tag, *rest in good.list_rows(0, 4)]
    assert next(iter(good.evaluate(rows)["warnings"])) == "tags_mixed_up"


@pytest.mark.parametrize("names", ["K1234", "01234", "53142", "     ", "123  "])
def test_fruit_names_do_not_matter(good: Trial, names: str) -> None:
    rows = [(day, tag, names[fruit - 1], mm) for day, tag, fruit, mm in good.list_rows(0, 4)]
    Random(0).shuffle(rows)
    check_agreement(good, good.evaluate(rows))


def test_numbers_that_change_between_visits_are_reported(good: Trial) -> None:
    rows = good.list_rows(0) + [(day, tag, 6 - n, mm) for day, tag, n, mm in good.list_rows(4)]
    result = good.evaluate(rows)
    assert result["sizes"]["limits95_mm"] == approximate_limits(
        good.errors_mm[0] + good.errors_mm[4]
    )
    assert "matches_differ" in result["warnings"]


@pytest.mark.parametrize("name", ["", "K"])
def test_one_odd_name_costs_only_its_cluster_the_numbers(good: Trial, name: str) -> None:
    (day, tag, _, size_mm), *rest = good.list_rows(0, 4)
    forecast = good.evaluate([(day, tag, name, size_mm), *rest])["forecast"]["calipers"]
    assert forecast["persisting"] == pytest.approx(24, abs=1)
    assert forecast["set_pct"] == pytest.approx(100 * forecast["persisting"] / 60, abs=0.01)


def test_swapped_tags_and_a_typo_are_named(good: Trial) -> None:
    (*first, size_mm), *rest = good.list_rows(0)
    swapped = [(day, {3: 4, 4: 3}.get(tag, tag), n, mm) for day, tag, n, mm in good.list_rows(4)]
    warnings = good.evaluate([(*first, size_mm + 10), *rest, *swapped])["warnings"]
    assert "tags_mixed_up" not in warnings
    assert f"tag 1 on 2026-05-21; tags 3, 4 on {LATER}" in warnings["outlier_scans"]


def test_short_last_visit_does_not_replace_the_trial(trial: Trial) -> None:
    trial.scan(0, 4)
    trial.scan(8, tags=[1, 2])
    result = trial.evaluate(trial.list_rows(0, 4) + trial.list_rows(8, tags=[1, 2]))
    assert result["forecast"]["clusters"] == 12


def test_numbered_visits_get_a_remedy_that_works(good: Trial) -> None:
    with pytest.raises(InputError, match="`date` column"):
        good.evaluate([(1, 1, 8.0, 9.0)], "tag,fruit,diam.1,diam.2")


def test_row_of_a_wide_table_is_one_fruitlet(good: Trial) -> None:
    pairs = zip(good.list_rows(0), good.list_rows(4), strict=True)
    result = good.evaluate([(a[1], a[3], b[3]) for a, b in pairs], f"tag,2026-05-21,{LATER}")
    check_agreement(good, result)
    assert not result["warnings"]


def test_only_tags_name_the_clusters(good: Trial) -> None:
    rows = [(tag // 4, tag % 4, *rest, day, tag) for day, tag, *rest in good.list_rows(0, 4)]
    for group in "tree", "treatment":
        check_agreement(good, good.evaluate(rows, f"{group},cluster,fruit,size,date,tag"))
        with pytest.raises(InputError, match="`tag`"):
            good.evaluate([row[:-1] for row in rows], f"{group},cluster,fruit,size,date")


def test_rates_span_the_interval_of_the_forecast(good: Trial) -> None:
    result = good.evaluate(good.list_rows(0, 2, 4))
    assert (result["between"], result["rates"]["pairs"]) == (["2026-05-21", LATER], 60)


def test_outlier_stays_in_the_figures(good: Trial) -> None:
    (*first, size_mm), *rest = good.list_rows(0)
    sizes = good.evaluate([(*first, size_mm + 6), *rest])["sizes"]
    assert sizes["pairs"] == 60 and sizes["limits95_mm"][0] < -1


def test_cluster_of_only_one_method_is_no_error(trial: Trial) -> None:
    trial.scan(0)
    trial.scan(4, tags=TAGS[2:])
    trial.scan(5, tags=[1])
    result = trial.evaluate(trial.list_rows(0) + trial.list_rows(4, tags=TAGS[:-1]))
    assert result["counts"]["equal"] == result["counts"]["clusters"] == 21
    assert "tags 1, 2 on" in result["warnings"]["not_scanned"]
    assert "tag 12 on" in result["warnings"]["no_calipers"]
    assert result["forecast"]["calipers"]["persisting"] == 2 * result["forecast"]["clusters"] == 18


@pytest.mark.parametrize("bare_rows", [[], [(LATER, 2, 1, "fallen")], [(LATER, 2, "", "fallen")]])
def test_empty_scan_is_a_failure_unless_the_cluster_is_bare(
    trial: Trial, bare_rows: list[tuple[object, ...]]
) -> None:
    trial.scan(0)
    trial.scan(4, tags=TAGS[2:])
    trial.scan(4, tags=[1, 2], found=0)
    apply(trial.open(4), do(enter_count, 1, trial.open(4).now.day, 0))  # That is a mistake.
    result = trial.evaluate(
        [*trial.list_rows(0), *trial.list_rows(4, tags=[1, *TAGS[2:]]), *bare_rows]
    )
    assert [result["counts"][key] for key in ("clusters", "failed", "missed")] == [24, 1, 5]
    expected = pytest.approx({"set_pct": 100 * 20 / 55, "persisting": 20}, abs=0.01)
    assert result["forecast"]["camera"] == result["forecast"]["calipers"] == expected


def test_forecasts_are_compared_for_one_treatment_at_a_time(trial: Trial) -> None:
    trial.scan(0, 4)
    block = trial.walk.season.block.id
    for tag in TAGS:
        treatment = "NAA" if tag > 10 else "Control"
        tree = f"tree {tag}"
        trial.walk.store.append(
            TreeListed(block, tree),
            TagAssigned(block, tag, tree),
            TreeTreated(block, tree, treatment),
        )

    both = trial.evaluate(trial.list_rows(0, 4))
    assert both["forecast"]["camera"] is both["whole_block"] is None
    assert both["sizes"]["pairs"] == 120
    assert "never pooled" in both["warnings"]["no_forecast"]

    control = trial.evaluate(trial.list_rows(0, 4, tags=range(1, 11)))
    assert control["forecast"]["calipers"]["persisting"] == 20


def test_struck_rows_still_count_against_the_camera(trial: Trial) -> None:
    trial.scan(0)
    for tag in TAGS:
        apply(trial.open(0), on(5, remove, tag_id=tag))
    result = trial.evaluate(row for row in trial.list_rows(0) if row[2] < 5)
    assert result["counts"]["extra"] == result["corrections_left_out"] == 12
    assert {"extra_fruit", "corrections_left_out", "no_forecast"} == set(result["warnings"])


def test_size_entered_in_the_app_is_paired_by_size_and_not_by_its_row(trial: Trial) -> None:
    trial.scan(0, tags=[1])
    _, second, *_ = trial.open(0).now.load_list(1).fruitlets
    for request in do(open_cluster, 1), do(enter_caliper, second.diameter_mm, 1):
        apply(trial.open(0), request, is_approved=True)
    comparison = compare_block(trial.walk.season)
    (match,) = comparison.sizes
    assert match.camera == match.calipers == second.diameter_mm
    assert sum_counts(comparison.scans).extra == 0
