"""The paper's plots of camera against caliper sizes: box plots, distributions and fits."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from datetime import date
from typing import TYPE_CHECKING

import numpy as np

from export.evaluate.paper.pairs import SizePair, get_paired_sizes
from export.evaluate.paper.sizes import line_r2
from fieldcam._util.text import format_signed
from fieldcam.report.page import Html
from fieldcam.report.plots import CALIPERS, CAMERA, QUIET, draw_placeholder, render_svg
from fieldcam.types import Floats
from fieldcam.workflows.evaluation.agreement import if_reportable
from fieldcam.workflows.evaluation.plots import PAGE_IN, format_day

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

Sets = Mapping[str, Sequence[SizePair]]
"""Size pairs by the name of their block or data set."""
MAX_PANELS = 3
"""The maximum number of panels per row."""
_LINES = {"camera": (CAMERA, "-"), "calipers": (CALIPERS, "--")}
"""The color and line style of each source."""


def plot_size_boxes(sets: Sets) -> Html:
    """Draw box plots of sizes by day, with crosses for means and bars for medians."""
    return _plot_each_set(sets, _draw_boxes, "Box plots of sizes by day")


def plot_size_cdfs(sets: Sets) -> Html:
    """Draw the cumulative size distributions by day."""
    return _plot_each_set(sets, _draw_cdfs, "Cumulative distributions of sizes by day")


def _plot_each_set(
    sets: Sets, draw_one: Callable[[Axes, Sequence[SizePair]], None], alt_text: str
) -> Html:
    """Draw one panel per data set, with a shared legend."""

    def draw(figure: Figure) -> None:
        for axes, (name, pairs) in zip(_panels(figure, len(sets)), sets.items(), strict=True):
            draw_one(axes, pairs)
            axes.set_title(name)
        shown = [
            figure.axes[0].plot([], [], color=color, linestyle=dash, label=name)[0]
            for name, (color, dash) in _LINES.items()
        ]
        figure.legend(handles=shown, loc="outside lower center", ncols=len(shown))

    rows = -(-len(sets) // MAX_PANELS) or 1
    size_in = (4.8, 3.4) if len(sets) <= 1 else (PAGE_IN, 0.3 + 2.7 * rows)
    return render_svg(size_in, draw, alt_text)


def plot_line_fits(pairs: Sequence[SizePair]) -> Html:
    """Plot camera against caliper sizes for each day, with the fit and the identity line."""
    days = _days(pairs)

    def draw(figure: Figure) -> None:
        for axes, day in zip(_panels(figure, len(days)), days, strict=True):
            _draw_fit(axes, [p for p in pairs if p.day == day])
            axes.set_title(format_day(day))

    rows = -(-len(days) // MAX_PANELS) or 1
    return render_svg((PAGE_IN, 2.5 * rows), draw, "Camera against caliper sizes by day")


def _panels(figure: Figure, count: int) -> list[Axes]:
    """Add a grid of `count` axes to the figure, hiding any unused cells."""
    columns = min(count, MAX_PANELS) or 1
    grid = figure.subplots(-(-count // columns) or 1, columns, squeeze=False)
    panels = list(grid.flat)
    for axes in panels[count:]:
        axes.set_axis_off()
    return panels[:count]


def _draw_boxes(axes: Axes, pairs: Sequence[SizePair]) -> None:
    """Draw camera and caliper box plots of sizes for each day, or a placeholder if none."""
    days = _days(pairs)
    if not days:
        draw_placeholder(axes, "no sizes")
        return
    for shift, (name, (color, dash)) in zip((-0.2, 0.2), _LINES.items(), strict=True):
        sizes = [_sizes(pairs, name, day) for day in days]
        lines = {"color": color, "linewidth": 1.3}
        axes.boxplot(
            sizes,
            positions=[k + shift for k in range(len(days))],
            widths=0.32,
            showmeans=True,
            meanprops={"marker": "x", "markeredgecolor": color, "markersize": 5},
            medianprops=lines | {"linewidth": 2},
            boxprops=lines | {"linestyle": dash},
            whiskerprops=lines,
            capprops=lines,
            flierprops={"marker": ".", "markersize": 3, "markeredgecolor": color},
            manage_ticks=False,
        )
    axes.set_xticks(range(len(days)), [format_day(day) for day in days])
    axes.set_xlim(-0.6, len(days) - 0.4)
    axes.set_ylabel("diameter (mm)")


def _draw_cdfs(axes: Axes, pairs: Sequence[SizePair]) -> None:
    """Draw each day's cumulative camera and caliper size distributions, or a placeholder."""
    days = _days(pairs)
    if not days:
        draw_placeholder(axes, "no sizes")
        return
    for k, day in enumerate(days):
        strength = 0.35 + 0.65 * (k + 1) / len(days)
        for name, (color, dash) in _LINES.items():
            sizes = np.sort(_sizes(pairs, name, day))
            if len(sizes):
                rising = np.arange(1, len(sizes) + 1) / len(sizes)
                axes.step(
                    sizes, rising, dash, where="post", color=color, alpha=strength, linewidth=1.3
                )
    axes.set_ylim(0, 1.02)
    axes.set_xlabel("diameter (mm)")
    axes.set_ylabel("fraction of fruitlets")


def _draw_fit(axes: Axes, pairs: Sequence[SizePair]) -> None:
    """Plot camera against caliper sizes with the linear fit and the identity line."""
    camera, calipers = get_paired_sizes(pairs)
    if not len(camera):
        draw_placeholder(axes, "no paired\nmeasurements")
        return
    low = float(min(camera.min(), calipers.min())) - 0.5
    high = float(max(camera.max(), calipers.max())) + 0.5
    axes.plot([low, high], [low, high], ":", color=QUIET, linewidth=1.2)
    axes.plot(calipers, camera, ".", color=CAMERA, alpha=0.5, ms=4)
    r2 = line_r2(calipers, camera)
    if r2 is not None:
        slope, offset = np.polyfit(calipers, camera, 1)
        ends = np.array([calipers.min(), calipers.max()])
        axes.plot(ends, slope * ends + offset, color=CALIPERS, linewidth=1.5)
    axes.set_xlim(low, high)
    axes.set_ylim(low, high)
    axes.set_aspect("equal")
    axes.set_xlabel("calipers (mm)")
    axes.set_ylabel("camera (mm)")
    fit = "" if r2 is None else f"\nR² {r2:.3f}"
    bias_mm = if_reportable(float((camera - calipers).mean()), len(camera))
    bias = "" if bias_mm is None else f"\nbias {format_signed(bias_mm)} mm"
    axes.text(
        0.04, 0.96, f"n {len(camera)}{fit}{bias}", transform=axes.transAxes, va="top", fontsize=8
    )


def _sizes(pairs: Sequence[SizePair], by: str, day: date) -> Floats:
    """Return one day's sizes in mm by camera (without outliers) or by calipers.

    `by` is "camera" for the former; any other value selects the calipers.
    """
    sizes = [
        p.camera_mm if by == "camera" else p.calipers_mm
        for p in pairs
        if p.day == day and not (by == "camera" and p.outlier)
    ]
    return np.array([mm for mm in sizes if mm is not None], np.float64)


def _days(pairs: Sequence[SizePair]) -> list[date]:
    return sorted({pair.day for pair in pairs})
