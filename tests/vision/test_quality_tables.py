"""The ablation and benchmark tables report what was measured."""

import pytest
from synthetic_fruit import CAMERA, Fruit, draw

from export.benchmarks.machine import MASKED_FEATURES, describe_machine, find_cpu_classes
from export.benchmarks.runner import format_report
from export.benchmarks.tables import CANDIDATES, PAPER
from export.evaluate.ablation import DEFAULT, LABELS, build_sizing_variants, format_table
from export.evaluate.sizes import Outcome
from fieldcam.types import Region
from fieldcam.vision.clustering import compute_cloud
from fieldcam.vision.outline import build_observations
from fieldcam.vision.sizing import SizingParameters, size_fruitlet

pytest.importorskip("embreex", reason="the simulator extra is not installed")


def outcome(name: str, errors_mm: dict[int, float]) -> Outcome:
    """Build an outcome for four 10 mm fruitlets, some of them sized with these errors."""
    true = [
        {"diameter_mm": 10.0, "in_target": True, "visible_fraction": 0.9 if k < 3 else 0.4}
        for k in range(4)
    ]
    read = [{"diameter_mm": 10.0 + e, "in_target": True} for e in errors_mm.values()]
    report = {"fruitlets": read, "verdict": {"status": "accept"}, "timing_ms": {"total": 900.0}}
    return Outcome(name, {"fruitlets": true}, report, tuple(errors_mm))


def cells(line: str) -> list[str]:
    return [cell.strip() for cell in line.strip("|").split("|")]


def test_ablation_rows_are_compared_on_commonly_sized_fruitlets() -> None:
    rows = {
        "rough": [outcome("a", {0: 0.4, 1: -0.2, 2: 0.3}), outcome("b", {0: 0.1})],
        "fine": [outcome("a", {0: 0.1, 3: 0.5}), outcome("b", {0: 0.0})],
    }
    header, _, rough, fine = format_table(rows)
    assert "MAE on the 2 sized by all variants" in header
    assert cells(rough) == ["rough", "4", "0.250", "+0.150", "0.39", "0.250", "66.7%", "50.0%"]
    assert cells(fine) == ["fine", "3", "0.200", "+0.200", "0.46", "0.050", "33.3%", "37.5%"]


def test_ablation_enables_and_omits_each_correction_once() -> None:
    fruits = [Fruit((0.0, 0.0, 440.0), 9.0, 1.1), Fruit((14.0, 3.0, 446.0), 11.0)]
    drawn = draw(fruits, covers=[(Region(690, 400, 720, 485), 400.0)])
    clouds = [compute_cloud(i.visible, drawn.window, CAMERA) for i in drawn.instances]
    observed = build_observations(drawn.instances, clouds, drawn.window, CAMERA)
    found = build_sizing_variants(SizingParameters())
    assert len(found) == 2 * len(LABELS) + 2
    assert [found[DEFAULT](o) for o in observed] != []
    for each in observed:
        by_way = {label: sizing(each) for label, sizing in found.items()}
        assert by_way[DEFAULT].diameter_mm == size_fruitlet(each).diameter_mm
        outlines = {size.outline for size in by_way.values()}
        assert len(outlines) >= 4


def test_benchmark_table_sums_the_paper_networks() -> None:
    def figures(stage: str, ms: float, mib: float) -> dict[str, object]:
        return {
            "stages_ms": {stage: ms},
            "median_ms": ms,
            "worst_ms": ms + 1,
            "cpu_ms": 2 * ms,
            "peak_mib": mib,
        }

    measured = {
        PAPER[0]: figures("segmentation", 4000.0, 900.0),
        PAPER[1]: figures("stereo", 90000.0, 3000.0) | {"note": ", 8 iterations, one run"},
        "default@avx2": figures("stereo", 500.0, 300.0),
    }
    result = {
        "machine": describe_machine(),
        "threads": 2,
        "load_after": 0.1,
        "shortened": "8 iterations instead of 32",
        "times": measured,
        "left out": {"avx_vnni": "this processor has no avx_vnni"},
        "memory": [{"pairs": 50, "MiB": 301.7}],
    }
    lines = list(format_report(result))
    assert any("SHORTENED" in line and "instead of 32" in line for line in lines)
    assert "fieldcam size on avx2 takes 0.0053 of the time of the paper's two networks." in lines
    assert "Skipped avx_vnni: this processor has no avx_vnni." in lines
    assert lines[-1] == "| 50 | 302 |"
    segmentation, stereo, _, both = (line for line in lines if "000" in line or "avx2 |" in line)
    assert CANDIDATES[PAPER[1]] in stereo
    assert cells(segmentation)[1:3] == ["", "4,000"]
    expected = ["", "4,000", "90,000", "0", "94,000", "94,002", "188,000", "", "3,900"]
    assert cells(both)[1:] == expected


def test_the_machine_is_described() -> None:
    about = describe_machine()
    assert about["cores"] >= 1
    assert {type(about[label]) for label in ("AVX-512", "AMX")} == {bool}


def test_machine_emulates_its_own_class_and_lists_the_rest() -> None:
    played, left_out = find_cpu_classes(frozenset({"avx2", "avx512f"}))
    assert [each.name for each in played] == ["avx512f"] and not played[0].environment
    assert "no avx_vnni" in left_out["avx_vnni"] and "cannot mask" in left_out["avx2"]
    assert [each.name for each in find_cpu_classes(frozenset())[0]] == [""]
    assert set(left_out) | {"avx512f"} == {"avx512_vnni", *MASKED_FEATURES}
