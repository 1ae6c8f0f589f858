"""The ablation table reports what was measured."""

from synthetic_fruit import CAMERA, Fruit, draw

from export.evaluate.ablation import DEFAULT, LABELS, build_sizing_variants, format_table
from export.evaluate.sizes import Outcome
from fieldcam.types import Region
from fieldcam.vision.clustering import compute_cloud
from fieldcam.vision.outline import build_observations
from fieldcam.vision.sizing import SizingParameters, size_fruitlet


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
