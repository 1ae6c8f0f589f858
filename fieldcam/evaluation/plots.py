"""The Bland-Altman plot of camera against caliper sizes."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date
from itertools import cycle
from typing import TYPE_CHECKING

import numpy as np

from fieldcam._util.text import format_signed
from fieldcam.evaluation.agreement import SizePair, get_paired_sizes, group_by_day, score_sizes
from fieldcam.report.page import Html
from fieldcam.report.plots import QUIET, draw_placeholder, render_svg

if TYPE_CHECKING:
    from matplotlib.figure import Figure

PAGE_IN = 5.4
"""The width of a full-page plot."""
MIN_REACH_MM = 0.5
"""The minimum half-range of the difference axis."""
_MARKS = ("o", "^", "s", "D", "v", "P", "X")


def plot_bland_altman(pairs: Sequence[SizePair]) -> Html:
    """Plot differences against means, with the bias and the 95% limits of agreement."""

    def draw(figure: Figure) -> None:
        axes = figure.subplots()
        found = score_sizes(pairs).agreement
        if found is None:
            draw_placeholder(axes, "no paired measurements")
            return
        for mark, (day, of_day) in zip(cycle(_MARKS), group_by_day(pairs).items(), strict=False):
            camera, calipers = get_paired_sizes(of_day)
            axes.plot(
                (camera + calipers) / 2,
                camera - calipers,
                mark,
                ms=3.5,
                alpha=0.6,
                label=format_day(day),
            )
        title = ""
        if found.reportable_bias_mm is not None:
            axes.axhline(found.bias_mm, color=QUIET, linewidth=1.2)
            title = f"bias {format_signed(found.bias_mm)} mm"
        if found.limits_mm is not None:
            low, high = found.limits_mm
            title += f", 95% limits {format_signed(low)} to {format_signed(high)} mm"
            for at in found.limits_mm:
                axes.axhline(at, color=QUIET, linestyle="--", linewidth=1.2)
        center = np.mean(axes.get_ylim())
        reach = np.ptp(axes.get_ylim()) / 2
        axes.set_ylim(*(center + max(float(reach), MIN_REACH_MM) * np.array([-1, 1])))
        axes.set_title(title, loc="right")
        axes.set_xlabel("mean of camera and calipers (mm)")
        axes.set_ylabel("camera minus calipers (mm)")
        figure.legend(loc="outside lower center", ncols=len(_MARKS))

    return render_svg(
        (PAGE_IN, 3.2), draw, "Difference between camera and caliper sizes against their mean"
    )


def format_day(day: date) -> str:
    """Format a day for a legend or an axis, as in "21 May"."""
    return f"{day.day} {day:%b}"
