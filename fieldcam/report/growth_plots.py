"""How a block's forecast went from visit to visit, and which fruitlets grow how fast."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date
from typing import TYPE_CHECKING

import numpy as np

from fieldcam.growth.crop import CropPlan, compute_crop_forecast
from fieldcam.growth.forecast import Forecast, FruitletState
from fieldcam.growth.resampling import Interval
from fieldcam.growth.visits import group_visits
from fieldcam.report.page import Html
from fieldcam.report.plotting import BAD, CAMERA, GOOD, INK, QUIET, render_svg
from fieldcam.values import Floats

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

SIZE_IN = (5.4, 2.8)
MIN_TICK_FRACTION = 0.1
"""The minimum distance between date labels, as a fraction of the axis."""
_BARS = {
    "stays": ((FruitletState.PERSIST,), GOOD, ""),
    "will drop": ((FruitletState.ABSCISE,), BAD, "///"),
    "not counted": ((FruitletState.NEW, FruitletState.IGNORED), QUIET, "..."),
}
"""The states, color and grayscale hatch pattern for each legend label."""
_MIN_BINS, _MAX_BINS = 8, 40


def plot_trend(
    trend: Sequence[Forecast], sprays: Sequence[date] = (), plan: CropPlan | None = None
) -> Html:
    """Plot the forecast at each visit, as crop load with a plan and otherwise as fruit set.

    Error bars are 90% confidence intervals for the block, and are omitted for a single cluster.
    `trend` must not be empty.
    """

    def draw(figure: Figure) -> None:
        axes = figure.subplots()
        values, intervals = _trend_values(trend, plan)
        days = [step.end.first for step in trend]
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
        _mark_sprays(axes, sprays)
        _mark_target(axes, plan)
        first = group_visits(trend[0].block)[0].first
        _date_axis(axes, first, days)
        axes.set_ylim(bottom=0)

    return render_svg(SIZE_IN, draw, "The forecast at each visit")


def plot_rate_histogram(forecast: Forecast) -> Html:
    """Plot a histogram of growth rates by state, with the reference and the cutoff."""

    def draw(figure: Figure) -> None:
        axes = figure.subplots()
        rates = {name: _rates(forecast, states) for name, (states, *_) in _BARS.items()}
        cutoff, reference = forecast.reference.cutoff_mm_per_day, forecast.reference.rate_mm_per_day
        edges = compute_bin_edges(np.concatenate(list(rates.values())), cutoff)
        below = np.zeros(len(edges) - 1)
        for name, (_, color, pattern) in _BARS.items():
            counts = np.histogram(rates[name], edges)[0]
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
        figure.legend(loc="outside lower center", ncols=len(_BARS))

    return render_svg(SIZE_IN, draw, "Histogram of growth rates")


def _trend_values(
    trend: Sequence[Forecast], plan: CropPlan | None
) -> tuple[list[float], list[Interval]]:
    if plan is None:
        steps = [(step.set_pct, step.interval90_pct) for step in trend]
    else:
        crops = (compute_crop_forecast(step, plan) for step in trend)
        steps = [(crop.fruit, crop.interval90_fruit) if crop else (None, None) for crop in crops]
    values = [np.nan if value is None else value for value, _ in steps]
    known = [interval for _, interval in steps]
    intervals = [each or (value, value) for value, each in zip(values, known, strict=True)]
    return values, intervals


def _mark_sprays(axes: Axes, sprays: Sequence[date]) -> None:
    for position, spray in zip(_to_ordinals(sprays), sprays, strict=True):
        axes.axvline(position, color=QUIET, linestyle=":", linewidth=1.4)
        axes.annotate(
            f"spray {spray.day} {spray:%b}", (position, 0.03), (3, 0), rotation=90, color=QUIET,
            xycoords=("data", "axes fraction"), textcoords="offset points", fontsize=8.5,
        )  # fmt: skip


def _mark_target(axes: Axes, plan: CropPlan | None) -> None:
    if plan is None or plan.target_fruit is None:
        return
    axes.axhline(plan.target_fruit, color=GOOD, linestyle="--", linewidth=1.6)
    axes.annotate(
        f"target {round(plan.target_fruit, 1):g}", (1.0, plan.target_fruit), (-3, 3), ha="right",
        xycoords=("axes fraction", "data"), textcoords="offset points", color=GOOD,
    )  # fmt: skip


def _date_axis(axes: Axes, first: date, days: Sequence[date]) -> None:
    """Put ticks at the visits, labeling the later one where labels would overlap."""
    shown = sorted({first, *days})
    min_gap = (shown[-1] - shown[0]).days * MIN_TICK_FRACTION
    named: list[date] = []
    for day in reversed(shown):
        if not named or (named[-1] - day).days >= min_gap:
            named.append(day)
    axes.set_xticks(_to_ordinals(named), [f"{day.day} {day:%b}" for day in named])
    axes.set_xticks(_to_ordinals(shown), minor=True)
    axes.set_xlim(first.toordinal() - 1, shown[-1].toordinal() + 1)


def _to_ordinals(days: Sequence[date]) -> list[float]:
    return [float(day.toordinal()) for day in days]


def _rates(forecast: Forecast, states: Sequence[FruitletState]) -> Floats:
    rates = [e.rate_mm_per_day for e in forecast.fruitlets if e.state in states]
    return np.array([rate for rate in rates if rate is not None], np.float64)


def compute_bin_edges(rates: Floats, cutoff: float) -> Floats:
    """Return (M,) bin edges for (N,) rates, with one edge exactly at the cutoff."""
    low, high = float(rates.min()), float(rates.max())
    span = max(high, cutoff) - min(low, cutoff) or 1.0
    wanted = len(np.histogram_bin_edges(rates, "fd")) - 1
    width = span / int(np.clip(wanted, _MIN_BINS, _MAX_BINS))
    below = int(np.ceil((cutoff - min(low, cutoff)) / width))
    above = int(np.ceil((max(high, cutoff) - cutoff) / width)) + 1
    return np.asarray(cutoff + width * np.arange(-below, above + 1))
