"""SVG plots for embedding in HTML reports, including the growth plots.

Plots inherit the page's text color and scale to its width. They are drawn without pyplot or
timestamps, so equal data gives identical bytes.
"""

from __future__ import annotations

import io
import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

from fieldcam.errors import MissingExtraError
from fieldcam.report.page import Html, escape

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
    "xtick.color": INK,
    "ytick.color": INK,
    "legend.frameon": False,
    "legend.fontsize": 9,
}
_NO_METADATA = dict.fromkeys(("Creator", "Date", "Format", "Type"))


def render_svg(size_in: tuple[float, float], draw: Callable[[Figure], None], alt_text: str) -> Html:
    """Return the SVG of the figure that `draw` fills, with `alt_text` for screen readers.

    Raises:
        MissingExtraError: If matplotlib is not installed.
    """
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


def draw_placeholder(axes: Axes, text: str) -> None:
    """Replace empty axes with an explanation."""
    axes.set_axis_off()
    axes.text(0.5, 0.5, text, ha="center", va="center", transform=axes.transAxes, color=QUIET)


@contextmanager
def _plot_style() -> Iterator[None]:
    try:
        from matplotlib import rc_context
    except ModuleNotFoundError as error:
        raise MissingExtraError(
            f"Reports with plots need the module {error.name}.",
            "Install it with: pip install 'fieldcam[report]'",
        ) from error
    with rc_context(_STYLE):
        yield


def _to_inline_svg(svg: str, size_in: tuple[float, float], alt_text: str) -> Html:
    """Strip the XML prolog and the group IDs, which would collide between plots."""
    body = svg[svg.index("<defs>") :] if "<defs>" in svg else svg[svg.index("<g") :]
    body = re.sub(r'<g id="[^"]*"', "<g", body).replace(INK, "currentColor")
    width, height = (round(INCH_PX * side, 2) for side in size_in)
    return Html(
        f'<svg role="img" aria-label="{escape(alt_text)}" viewBox="0 0 {width} {height}"'
        f' style="width: {MAX_SCALE * width:.0f}pt; min-width: {MIN_SCALE * width:.0f}pt" xmlns:xlink="http://www.w3.org/1999/xlink">\n{body}'
    )
