"""Data is judged by what apples can do, and no constant stands in for a measurement."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import fieldcam


def forecast(
    folder: Path, later: Callable[[int, float], float], target: int, bare: str = ""
) -> dict[str, Any]:
    """Forecast five trees of 70 fruitlets; `later` gives each one's size after four days."""
    sizes_mm = np.random.default_rng(2).uniform(7, 10, 350)
    rows = (
        f"{k // 70},{k // 5},{k % 5 + 1},{mm:.1f},{later(k, mm):.1f}"
        for k, mm in enumerate(sizes_mm)
    )
    path = folder / "gala.csv"
    path.write_text("\n".join(["tree,cluster,fruit,2026-05-18,2026-05-22", *rows]))
    answers = {"bare-trees": bare} if bare else {}
    return (
        fieldcam.read_calipers(path)
        .forecast(bloom_clusters=70, target=target, answers=answers)
        .to_dict()
    )


def grow(k: int, mm: float) -> float:
    return mm + (3.2 if k % 5 < 2 else 0.1)


def get_codes(document: dict[str, Any]) -> set[str]:
    return {each["code"] for each in document["warnings"]}


@pytest.mark.parametrize(("wrong_mm", "code"), [(99, "impossible_sizes"), (44, "suspected_typo")])
def test_many_absurd_sizes_are_named(tmp_path: Path, wrong_mm: float, code: str) -> None:
    found = forecast(tmp_path, lambda k, mm: grow(k, mm) if k % 7 else wrong_mm, target=140)
    assert code in get_codes(found)
    assert found["crop"]["fruit_per_tree"] == pytest.approx(140, abs=5)


@pytest.mark.integration
def test_a_tree_that_alone_lost_everything_counts_once_confirmed(tmp_path: Path) -> None:
    def frost(k: int, mm: float) -> float:
        return grow(k, mm) if k < 210 else 0

    asked = forecast(tmp_path, frost, target=110)
    assert asked["recommendation"]["question"] == "bare-trees"
    assert "bare_tree" in get_codes(asked)
    for answer, fruit in (("fallen", 84), ("skipped", 140)):
        found = forecast(tmp_path, frost, target=110, bare=answer)
        assert found["crop"]["fruit_per_tree"] == pytest.approx(fruit, abs=5)
        assert found["recommendation"]["question"] is None


@pytest.mark.parametrize("misread_mm", [1.5, 2.0])
def test_misread_sizes_in_a_cold_spell_are_no_reference(tmp_path: Path, misread_mm: float) -> None:
    def cold(k: int, mm: float) -> float:
        return mm + (misread_mm if k % 70 == 4 else 0.5 * (k % 5 < 2))

    found = forecast(tmp_path, cold, target=100)
    assert found["recommendation"]["cause"] == "unknown_reference"
    assert found["reference"]["measured_mm_per_day"] is None
    assert found["crop"]["fruit_per_tree"] is found["cutoff_mm_per_day"] is None
