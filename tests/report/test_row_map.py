"""The report's map of trees in their rows, which is readable without color."""

import re
from dataclasses import replace

import pytest
from mapped_trees import ROWS, tree

from fieldcam.growth.trees import TreeForecast
from fieldcam.report.tree_map import plot_tree_map


def extract_svg_texts(svg: str) -> list[str]:
    return re.findall(r"<text[^>]*>([^<]+)</text>", svg)


def test_each_tree_shows_its_name_and_crop_load() -> None:
    drawn = plot_tree_map(ROWS)
    assert drawn is not None
    reported = extract_svg_texts(drawn)
    assert {"10: 60", "11: 100", "22: 160", "2 m", "N"} <= set(reported)


@pytest.mark.parametrize("trees", [[], [replace(ROWS[0], location=None)]])
def test_nothing_is_drawn_without_positions(trees: list[TreeForecast]) -> None:
    assert plot_tree_map(trees) is None


@pytest.mark.parametrize(
    "trees",
    [
        ROWS[:1],
        [tree("a", 0.0, 0.0), tree("b", 0.0, 0.0)],
        [replace(each, crop=None) for each in ROWS],
        [replace(each, crop=None, set_pct=None) for each in ROWS],
        [tree(str(n), 5.0 * (n // 20), 1.5 * (n % 20)) for n in range(100)],
    ],
)
def test_few_many_and_untargeted_trees_are_drawn(trees: list[TreeForecast]) -> None:
    drawn = plot_tree_map(trees)
    assert drawn is not None and "nan" not in drawn.lower()
    assert len(extract_svg_texts(drawn)) < 50
