"""A map of a block's trees, each shaded by its predicted crop load."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from statistics import median
from typing import TYPE_CHECKING

from fieldcam.growth.trees import TreeForecast
from fieldcam.report.page import Html
from fieldcam.report.plots import INK, QUIET, render_svg

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

WIDTH_IN, HEIGHTS_IN = 5.4, (1.7, 2.4)
MAX_STEP = 1.8
"""A step longer than this multiple of the median starts a new row."""
MAX_NAMED = 40
"""With more trees than this, the labels would overlap."""
SCALES_M = (1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000)


@dataclass(frozen=True, slots=True)
class _Spot:
    tree: TreeForecast
    x_m: float
    y_m: float


def plot_tree_map(trees: Sequence[TreeForecast]) -> Html | None:
    """Draw the located trees to scale, or return None if no location is known.

    The block's long side is horizontal. A band joins consecutive trees that form a row.
    """
    placed = [(tree, tree.location) for tree in trees if tree.location is not None]
    if not placed:
        return None
    offsets = [placed[0][1].offset_m(location) for _, location in placed]
    east_m, north_m = (max(max(axis) - min(axis), 5.0) for axis in zip(*offsets, strict=True))
    rotated = north_m > east_m
    spots = [
        _Spot(tree, north, -east) if rotated else _Spot(tree, east, north)
        for (tree, _), (east, north) in zip(placed, offsets, strict=True)
    ]
    long_m = max(east_m, north_m)
    short_m = min(east_m, north_m)
    height_in = min(max(WIDTH_IN * short_m / long_m + 0.8, HEIGHTS_IN[0]), HEIGHTS_IN[1])

    def draw(figure: Figure) -> None:
        axes = figure.subplots()
        axes.set_axis_off()
        axes.set_aspect("equal", adjustable="datalim")
        axes.margins(0.08, 0.3)
        for row in _split_rows(spots):
            x_m, y_m = [spot.x_m for spot in row], [spot.y_m for spot in row]
            axes.plot(
                x_m,
                y_m,
                zorder=1,
                color=QUIET,
                alpha=0.3,
                linewidth=9,
                solid_capstyle="round",
                clip_on=False,
            )
        _draw_trees(axes, spots)
        _draw_scale(axes, long_m)
        _draw_north(axes, rotated)

    return render_svg((WIDTH_IN, height_in), draw, "Map of the block's trees")


def _split_rows(spots: Sequence[_Spot]) -> Iterator[list[_Spot]]:
    """Split trees in walking order into rows wherever the step is unusually long."""
    steps = [math.hypot(two.x_m - one.x_m, two.y_m - one.y_m) for one, two in pairwise(spots)]
    row = [spots[0]]
    for spot, step in zip(spots[1:], steps, strict=True):
        if step > MAX_STEP * median(steps):
            yield row
            row = []
        row.append(spot)
    yield row


def _draw_trees(axes: Axes, spots: Sequence[_Spot]) -> None:
    """Draw a marker for each tree, darker for a heavier crop, with labels if there are few."""
    values = [spot.tree.set_pct for spot in spots]
    if any(spot.tree.crop for spot in spots):
        values = [None if spot.tree.crop is None else spot.tree.crop.fruit for spot in spots]
    highest = max(filter(None, values), default=1.0)
    # Gray levels also work on paper. A tree without a figure is a cross.
    for spot, value in zip(spots, values, strict=True):
        axes.plot(
            spot.x_m,
            spot.y_m,
            "x" if value is None else "o",
            markersize=9,
            markeredgecolor=INK,
            markerfacecolor=str(1 - 0.85 * (value or 0.0) / highest),
            zorder=2,
            clip_on=False,
        )
    if len(spots) <= MAX_NAMED:
        for spot in spots:
            axes.annotate(
                _format_tree_label(spot.tree),
                (spot.x_m, spot.y_m),
                (0, 9),
                textcoords="offset points",
                ha="center",
            )


def _format_tree_label(tree: TreeForecast) -> str:
    """Return a tree's label with its crop load, or else its fruit set."""
    if tree.crop is not None:
        return f"{tree.label}: {tree.crop.fruit:.0f}"
    set_pct = tree.set_pct
    return tree.label if set_pct is None else f"{tree.label}: {set_pct:.0f}%"


def _draw_scale(axes: Axes, extent_m: float) -> None:
    """Draw a scale bar of a round length, at most a third of the map's extent."""
    length_m = max(
        (scale_m for scale_m in SCALES_M if scale_m <= extent_m / 3), default=SCALES_M[0]
    )
    left, _ = axes.get_xlim()
    bottom, top = axes.get_ylim()
    at_m = bottom + 0.05 * (top - bottom)
    axes.plot([left, left + length_m], [at_m, at_m], color=INK, linewidth=2)
    axes.annotate(
        f"{length_m} m", (left + length_m, at_m), (5, 0), textcoords="offset points", va="center"
    )


def _draw_north(axes: Axes, rotated: bool) -> None:
    tail, head = ((0.9, 0.03), (0.99, 0.03)) if rotated else ((0.97, 0.02), (0.97, 0.2))
    axes.annotate(
        "N",
        head,
        tail,
        "axes fraction",
        ha="center",
        va="center",
        arrowprops={"arrowstyle": "->", "color": INK, "linewidth": 1.5},
    )
