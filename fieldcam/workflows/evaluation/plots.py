"""The Bland-Altman plot of camera against caliper sizes or growth rates."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import date
from itertools import cycle
from typing import TYPE_CHECKING

import numpy as np

from fieldcam._util.text import format_signed
from fieldcam.report.page import Html
from fieldcam.report.plots import QUIET, draw_placeholder, render_svg
from fieldcam.types import Floats
from fieldcam.workflows.evaluation.agreement import compute_agreement

if TYPE_CHECKING:
    from matplotlib.figure import Figure

PAGE_IN = 5.4
"""The width of a full-page plot."""
MIN_REACH = {"mm": 0.5, "mm/day": 0.1}
"""The minimum half-range of the difference axis."""
_MARKS = ("o", "^", "s", "D", "v", "P", "X")


def plot_bland_altman(series: Mapping[str, tuple[Floats, Floats]], unit: str) -> Html:
    """Plot differences against means, with the bias and the 95% limits of agreement.

    Args:
        series: The (N,) camera and (N,) caliper values under each label of the legend.
        unit: "mm" or "mm/day".
    """

    def draw(figure: Figure) -> None:
        axes = figure.subplots()
        found = compute_agreement(*np.hstack([np.empty((2, 0)), *series.values()]).tolist())
        if found is None:
            draw_placeholder(axes, "no paired measurements")
            return
        for mark, (label, (camera, calipers)) in zip(cycle(_MARKS), series.items(), strict=False):
            means = (camera + calipers) / 2
            axes.plot(means, camera - calipers, mark, ms=3.5, alpha=0.6, label=label)
        title = ""
        if found.reportable_bias_mm is not None:
            axes.axhline(found.bias_mm, color=QUIET, linewidth=1.2)
            title = f"bias {format_signed(found.bias_mm)} {unit}"
        if found.limits_mm is not None:
            low, high = found.limits_mm
            title += f", 95% limits {format_signed(low)} to {format_signed(high)} {unit}"
            for at in found.limits_mm:
                axes.axhline(at, color=QUIET, linestyle="--", linewidth=1.2)
        center = np.mean(axes.get_ylim())
        reach = np.ptp(axes.get_ylim()) / 2
        axes.set_ylim(*(center + max(float(reach), MIN_REACH[unit]) * np.array([-1, 1])))
        axes.set_title(title, loc="right")
        axes.set_xlabel(f"mean of camera and calipers ({unit})")
        axes.set_ylabel(f"camera minus calipers ({unit})")
        figure.legend(loc="outside lower center", ncols=len(_MARKS))

    return render_svg(
        (PAGE_IN, 3.2), draw, "Difference between camera and calipers against their mean"
    )


def format_day(day: date) -> str:
    """Format a day for a legend or an axis, as in "21 May"."""
    return f"{day.day} {day:%b}"
