"""The forecast of a block that nobody tagged, as a page to print and keep."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

import numpy as np

from fieldcam.growth.by_sizes.forecast import SizeForecast
from fieldcam.growth.by_sizes.outlook import UntaggedReport
from fieldcam.report.growth_page import recommendation_box
from fieldcam.report.page import Html, bullet_list, element, figure, render_page, section, table
from fieldcam.report.plotting import CAMERA, INK, QUIET, render_svg

if TYPE_CHECKING:
    from matplotlib.figure import Figure

SIZE_IN = (5.4, 2.8)
BIN_MM = 1.0
UNTAGGED_METHOD = (
    "Based on Michigan State University's Fruitlet Size Distribution model: each walk"
    " measures different clusters, and fruitlets that lag behind the large ones will"
    " drop.",
    "The first walk's sizes predict the size distributions of stalled and growing"
    " fruitlets on the second walk. The proportions of the two groups are fitted by"
    " maximum likelihood.",
    "The confidence interval includes the sampling error from the choice of clusters.",
)


def render_untagged_page(
    report: UntaggedReport, notes: Sequence[str] = (), simulated: bool = False
) -> str:
    """Render the report of an untagged block. `notes` lists any assumptions."""
    forecast, title = report.forecast, f"Fruit set of {report.block}"
    subtitle = f"Sizes on {forecast.before.day} and {forecast.after.day}, without tags."
    distribution = "The size distribution of the fruitlets on each walk."
    parts = [
        element("h1", title),
        element("p", subtitle, "quiet"),
        recommendation_box(report),
        bullet_list([each.text for each in report.warnings], "warnings"),
        section("Sizes on the two walks", figure(_plot_size_histogram(forecast), distribution)),
        section("Walks", _walks_table(forecast)),
        section("Method", bullet_list([*UNTAGGED_METHOD, *notes])),
    ]
    return render_page(title, parts, simulated)


def _walks_table(forecast: SizeForecast) -> Html:
    rows = [
        [
            str(walk.day),
            str(walk.sized),
            str(walk.diameters_mm.size),
            f"{walk.diameters_mm.mean():.1f} mm",
        ]
        for walk in (forecast.before, forecast.after)
    ]
    return table(["Walk", "Clusters", "Fruitlets", "Mean size"], rows, "<>>>")


def _plot_size_histogram(forecast: SizeForecast) -> Html:
    def draw(figure: Figure) -> None:
        axes = figure.subplots()
        walks = [(walk.day, walk.diameters_mm) for walk in (forecast.before, forecast.after)]
        every = np.concatenate([sizes for _, sizes in walks])
        edges = np.arange(np.floor(every.min()), np.ceil(every.max()) + BIN_MM, BIN_MM)
        for (day, sizes), color, dash in zip(walks, (QUIET, CAMERA), ("--", "-"), strict=True):
            distribution = 100.0 * np.histogram(sizes, edges)[0] / sizes.size
            axes.stairs(
                distribution, edges, color=color, linestyle=dash, linewidth=2, label=str(day)
            )
        axes.set_xlabel("diameter (mm)", color=INK)
        axes.set_ylabel("% of fruitlets")
        axes.legend()

    return render_svg(SIZE_IN, draw, "Fruitlet sizes on both walks")
