"""Plots as PNG files or as SVG for HTML reports, and the plots of the forecast.

SVG plots inherit the page's text color and scale to its width. They are drawn without pyplot or
timestamps, so equal data gives identical bytes.
"""

from __future__ import annotations

import io
import re
import warnings
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import date
from typing import TYPE_CHECKING, Any

import numpy as np

from fieldcam.growth.bootstrap import Interval
from fieldcam.growth.crop import CropPlan
from fieldcam.growth.fates import FruitletState
from fieldcam.report.names import shorten_names
from fieldcam.report.page import Html
from fieldcam.report.summary import ForecastSummary, GrowthRates
from fieldcam.report.trials import TrialSummary
from fieldcam.types import Floats

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure
    from matplotlib.typing import RcKeyType

CAMERA, CALIPERS = "#2f7ed8", "#e07b00"
"""Colorblind-safe on white and on black. Markers also differ, for grayscale printing."""
GOOD, BAD, QUIET = "#2e9e5b", "#c8503c", "#888888"
INK = "#123456"
"""A placeholder for the page's text color, which follows the light, dark and print styles."""
INCH_PX = 72
MIN_SCALE, MAX_SCALE = 0.6, 1.4
"""The smallest scale of a plot on a phone and the largest on a wide screen."""
_NO_METADATA = dict.fromkeys(("Creator", "Date", "Format", "Type"))
SIZE_IN = (5.4, 2.8)
MIN_TICK_FRACTION = 0.12
"""The minimum distance between date labels, as a fraction of the axis."""
_MIN_BINS, _MAX_BINS = 8, 40
WIDE_IN, PANELS_ACROSS, MAX_LABEL_CELLS = 7.2, 3, 32
TITLE_CELLS = 66
"""The letters that fit across the panels of a plot."""
_CURVES = (
    ("dropped or will drop", {FruitletState.ABSCISE, FruitletState.FALLEN}, BAD, (0, (3, 1.5))),
    ("will set", {FruitletState.PERSIST}, GOOD, "-"),
    ("not judged", {FruitletState.NOT_SEEN, FruitletState.NEW}, QUIET, ":"),
)


_STYLE: dict[RcKeyType, Any] = {
    "svg.fonttype": "none",
    "svg.hashsalt": "fieldcam",
    "font.size": 9.5,
    "axes.titlesize": 10,
    "axes.spines.top": False,
    "axes.spines.right": False,
    "axes.edgecolor": INK,
    "axes.labelcolor": INK,
    "axes.titlecolor": INK,
    "axes.axisbelow": True,
    "axes.grid": True,
    "grid.color": QUIET,
    "grid.alpha": 0.25,
    "grid.linewidth": 0.6,
    "text.color": INK,
    "text.parse_math": False,  # A treatment's name may contain dollar signs.
    "xtick.color": INK,
    "ytick.color": INK,
    "legend.frameon": False,
    "legend.fontsize": 9,
}


def render_svg(size_in: tuple[float, float], draw: Callable[[Figure], None], alt_text: str) -> Html:
    """Return the SVG of the figure that `draw` fills, with `alt_text` for screen readers."""
    with _plot_style():
        from matplotlib.figure import Figure

        figure = Figure(figsize=size_in, layout="constrained")
        figure.patch.set_alpha(0.0)
        draw(figure)
        for axes in figure.axes:
            axes.patch.set_alpha(0.0)
        written = io.StringIO()
        figure.savefig(written, format="svg", metadata=_NO_METADATA)
    return _to_inline_svg(written.getvalue(), size_in, alt_text)


def render_png(size_in: tuple[float, float], draw: Callable[[Figure], None]) -> bytes:
    """Return the figure that `draw` fills as a PNG file with 100 pixels per inch."""
    with _plot_style():
        from matplotlib.figure import Figure

        figure = Figure(figsize=size_in, layout="constrained")
        draw(figure)
        written = io.BytesIO()
        figure.savefig(written, format="png", dpi=100)
    return written.getvalue()


def draw_placeholder(axes: Axes, text: str) -> None:
    """Replace empty axes with an explanation."""
    axes.set_axis_off()
    axes.text(0.5, 0.5, text, ha="center", va="center", transform=axes.transAxes, color=QUIET)


@contextmanager
def _plot_style() -> Iterator[None]:
    from matplotlib import rc_context

    with rc_context(_STYLE), warnings.catch_warnings():
        warnings.filterwarnings("ignore", "Glyph .* missing")  # The browser chooses the font.
        yield


def _to_inline_svg(svg: str, size_in: tuple[float, float], alt_text: str) -> Html:
    """Strip the XML prolog and the group IDs, which would collide between plots."""
    body = svg[svg.index("<defs>") :] if "<defs>" in svg else svg[svg.index("<g") :]
    body = re.sub(r'<g id="[^"]*"', "<g", body).replace(INK, "currentColor")
    width, height = (round(INCH_PX * side, 2) for side in size_in)
    return Html(
        f'<svg role="img" aria-label="{Html.escape(alt_text)}" viewBox="0 0 {width} {height}"'
        f' style="width: {MAX_SCALE * width:.0f}pt; min-width: {MIN_SCALE * width:.0f}pt" xmlns:xlink="http://www.w3.org/1999/xlink">\n{body}'
    )


def plot_trend(summary: ForecastSummary) -> Html:
    """Plot the forecast at each visit, as crop load with a plan and otherwise as fruit set.

    Error bars are 90% confidence intervals for the block, and are omitted for a single cluster.
    The trend must not be empty.
    """
    plan = summary.plan

    def draw(figure: Figure) -> None:
        axes = figure.subplots()
        values, intervals = _trend_values(summary)
        days = [step.end.first for step in summary.trend]
        low = [value - interval[0] for value, interval in zip(values, intervals, strict=True)]
        high = [interval[1] - value for value, interval in zip(values, intervals, strict=True)]
        positions = _to_ordinals(days)
        axes.errorbar(
            positions, values, yerr=np.clip([low, high], 0, None), fmt="o-", color=CAMERA, capsize=4
        )
        for position, value in zip(positions, values, strict=True):
            axes.annotate(
                f"{value:.0f}", (position, value), (7, 5), textcoords="offset points", fontsize=9
            )
        axes.set_ylabel("fruit set (%)" if plan is None else "fruit/tree")
        _mark_sprays(axes, [spray.sprayed_on for spray in summary.sprays])
        _mark_target(axes, plan)
        _date_axis(axes, summary.baseline.first, days)
        axes.set_ylim(bottom=0)

    return render_svg(SIZE_IN, draw, "The forecast at each visit")


def plot_rate_histogram(rates: GrowthRates) -> Html:
    """Plot a histogram of growth rates by state, with the reference and the cutoff."""
    # The hatch patterns are for grayscale printing.
    bars = (
        ("will set", rates.setting, GOOD, ""),
        ("will drop", rates.dropping, BAD, "///"),
        ("not counted", rates.uncounted, QUIET, "..."),
    )

    def draw(figure: Figure) -> None:
        axes = figure.subplots()
        cutoff = rates.reference.cutoff_mm_per_day
        reference = rates.reference.rate_mm_per_day
        edges = compute_bin_edges(np.array(rates.judged + rates.uncounted), cutoff)
        below = np.zeros(len(edges) - 1)
        for name, values, color, pattern in bars:
            counts = np.histogram(values, edges)[0]
            if counts.any():
                axes.bar(
                    edges[:-1], counts, np.diff(edges), below, align="edge", color=color,
                    hatch=pattern, edgecolor=INK, linewidth=0.4, label=f"{name} ({counts.sum()})",
                )  # fmt: skip
            below += counts
        for at, what, dash in ((cutoff, "cutoff", "--"), (reference, "reference", "-")):
            axes.axvline(at, color=INK, linestyle=dash, linewidth=1.4)
            axes.annotate(
                f"{what} {at:.2f}", (at, 1.0), (0, 3), xycoords=("data", "axes fraction"),
                textcoords="offset points", ha="left" if what == "reference" else "right",
                fontsize=9,
            )  # fmt: skip
        axes.set_xlabel("growth (mm/day)")
        axes.set_ylabel("fruitlets")
        axes.locator_params(axis="y", integer=True)
        figure.legend(loc="outside lower center", ncols=len(bars))

    return render_svg(SIZE_IN, draw, "Histogram of growth rates")


def plot_sets(trial: TrialSummary) -> Html:
    """Plot each group's fruit set with its 90% interval, and each of its trees as a point."""
    names = [row.group.name for row in trial.groups]

    def draw(figure: Figure) -> None:
        axes = figure.subplots()
        for index, row in enumerate(trial.groups):
            sets_pct = [set_pct for _, set_pct in row.tree_sets]
            axes.plot(sets_pct, [index + 0.22] * len(sets_pct), "o", color=CAMERA, mfc="none")
            prediction = row.summary and row.summary.prediction
            if prediction and prediction.set_pct is not None:
                if prediction.interval90_pct is not None:
                    axes.plot(prediction.interval90_pct, [index - 0.1] * 2, "|-", color=INK)
                axes.plot(prediction.set_pct, index - 0.1, "s", color=INK)
        axes.set_yticks(range(len(trial.groups)), shorten_names(names, MAX_LABEL_CELLS))
        axes.set_ylim(len(trial.groups) - 0.4, -0.6)
        axes.set_xlim(left=0)
        axes.set_xlabel("predicted fruit set (%)")
        axes.grid(False, axis="y")

    return render_svg((WIDE_IN, 0.7 + 0.38 * len(trial.groups)), draw, "Fruit set by treatment")


def plot_growth_curves(summaries: Mapping[str, ForecastSummary]) -> Html:
    """Plot each fruitlet's diameters by its predicted fate, in a panel with each title."""
    columns = min(len(summaries), PANELS_ACROSS)
    rows = -(-len(summaries) // columns)
    titles = shorten_names(list(summaries), TITLE_CELLS // columns)
    days = sorted({visit.day for summary in summaries.values() for visit in summary.visits})

    def draw(figure: Figure) -> None:
        panels = figure.subplots(rows, columns, sharex=True, sharey=True, squeeze=False).ravel()
        lines = {}
        for axes, title, summary in zip(panels, titles, summaries.values(), strict=False):
            for name, states, color, dash in _CURVES:
                points = []
                for fruitlet in (k.fruitlet for k in summary.fruitlets if k.state in states):
                    sizes = ((day, seen.diameter_mm) for day, seen in fruitlet.seen_on)
                    points += [(float(day.toordinal()), mm) for day, mm in sizes if mm]
                    points.append((np.nan, np.nan))  # One broken line is drawn much faster.
                if points:
                    (lines[name],) = axes.plot(*np.array(points).T, color=color, ls=dash, lw=0.4)
            axes.set_title(title)
        for axes in panels[len(summaries) :]:
            axes.set_axis_off()
        _date_axis(panels[0], days[0], days, MIN_TICK_FRACTION * columns)
        figure.supylabel("diameter (mm)", fontsize=9.5)
        legend = figure.legend(lines.values(), lines, loc="outside lower center", ncols=len(lines))
        for line in legend.get_lines():
            line.set_linewidth(1.5)

    size_in = SIZE_IN if columns == 1 else (WIDE_IN, 0.5 + 1.7 * rows)
    return render_svg(size_in, draw, "Growth curves by predicted fate")


def _trend_values(summary: ForecastSummary) -> tuple[list[float], list[Interval]]:
    """Return each prediction's value and 90% interval for the trend plot.

    Values are fruit per tree if there is a crop plan, and otherwise fruit set in percent. Unknown
    values are NaN.
    """
    if summary.plan is None:
        steps = [(step.set_pct, step.interval90_pct) for step in summary.trend]
    else:
        steps = [(step.fruit_per_tree, step.interval90_fruit) for step in summary.trend]
    values = [np.nan if value is None else value for value, _ in steps]
    known = [interval for _, interval in steps]
    intervals = [interval or (value, value) for value, interval in zip(values, known, strict=True)]
    return values, intervals


def _mark_sprays(axes: Axes, sprays: Sequence[date]) -> None:
    """Draw a labeled vertical line at each spray date."""
    for position, spray in zip(_to_ordinals(sprays), sprays, strict=True):
        axes.axvline(position, color=QUIET, linestyle=":", linewidth=1.4)
        axes.annotate(
            f"spray {spray.day} {spray:%b}", (position, 0.03), (3, 0), rotation=90, color=QUIET,
            xycoords=("data", "axes fraction"), textcoords="offset points", fontsize=8.5,
        )  # fmt: skip


def _mark_target(axes: Axes, plan: CropPlan | None) -> None:
    """Draw a labeled horizontal line at the target crop load, if there is one."""
    if plan is None or plan.target_fruit is None:
        return
    axes.axhline(plan.target_fruit, color=GOOD, linestyle="--", linewidth=1.6)
    axes.annotate(
        f"target {plan.target_fruit:.10g}", (1.0, plan.target_fruit), (-3, 3), ha="right",
        xycoords=("axes fraction", "data"), textcoords="offset points", color=GOOD,
    )  # fmt: skip


def _date_axis(
    axes: Axes, first: date, days: Sequence[date], gap_fraction: float = MIN_TICK_FRACTION
) -> None:
    """Put ticks at the visits, labeling the later one where labels would overlap."""
    shown = sorted({first, *days})
    min_gap = (shown[-1] - shown[0]).days * gap_fraction
    named: list[date] = []
    for day in reversed(shown):
        if not named or (named[-1] - day).days >= min_gap:
            named.append(day)
    axes.set_xticks(_to_ordinals(named), [f"{day.day} {day:%b}" for day in named])
    axes.set_xticks(_to_ordinals(shown), minor=True)
    axes.set_xlim(first.toordinal() - 1, shown[-1].toordinal() + 1)


def _to_ordinals(days: Sequence[date]) -> list[float]:
    return [float(day.toordinal()) for day in days]


def compute_bin_edges(rates: Floats, cutoff: float) -> Floats:
    """Return (M,) bin edges for (N,) rates, with one edge exactly at the cutoff."""
    low, high = float(rates.min()), float(rates.max())
    span = max(high, cutoff) - min(low, cutoff) or 1.0
    wanted = len(np.histogram_bin_edges(rates, "fd")) - 1
    width = span / int(np.clip(wanted, _MIN_BINS, _MAX_BINS))
    below = int(np.ceil((cutoff - min(low, cutoff)) / width))
    above = int(np.ceil((max(high, cutoff) - cutoff) / width)) + 1
    return np.asarray(cutoff + width * np.arange(-below, above + 1))
