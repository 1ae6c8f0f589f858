"""Indicator widgets: the verdict banner, the quality lights and the aiming cues."""

from collections.abc import Iterable

from rich.text import Text
from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical

from fieldcam.tui.text.aim import (
    CueLine,
    build_cue_lines,
    format_provisional_sizes,
    format_range_bar,
)
from fieldcam.tui.text.glyphs import HEIGHT, render_large, render_shape
from fieldcam.tui.text.walk import LIGHTS, Banner, get_lights
from fieldcam.tui.widgets.basic import PlainText
from fieldcam.types.state import Cue, DisplayedCapture

SCALES = ((2, 2), (2, 1), (1, 1))
"""The candidate scales for the headline and for the shape and count, largest first."""
GAP = "   "
COUNT_LABEL = " fruit"
LIGHT_LABELS = {True: "good", False: "BAD", None: "-"}
CUE_COLORS = {True: "success", False: "error", None: "foreground"}


class BannerView(Vertical):
    """A banner in large letters, with its shape and count below if the height allows."""

    _banner: Banner | None = None
    _count = ""

    def compose(self) -> ComposeResult:
        """Yield the large headline and the sentence that explains it."""
        yield PlainText(id="headline")
        yield PlainText(id="sentence")

    def show(self, banner: Banner, count: str) -> None:
        """Display a banner. `count` is the fruitlet count, such as 5/6, or empty."""
        self.set_classes(f"-{banner.tone}")
        self._banner, self._count = banner, count
        self._draw(banner)
        self.query_one("#sentence", PlainText).update(banner.message)

    def on_resize(self) -> None:
        """Redraw the banner for the new size."""
        if self._banner is not None:
            self._draw(self._banner)

    def _draw(self, banner: Banner) -> None:
        """Render the headline, symbol and count in the largest block letters that fit."""
        headline = self.query_one("#headline", PlainText)
        if headline.content_size.height > 2 * HEIGHT:
            lines = [
                *self._choose_fitting(render_large(banner.headline, scale) for scale, _ in SCALES),
                "",
                *self._choose_fitting(
                    self._draw_shape_and_count(banner, other) for _, other in SCALES
                ),
            ]
        else:
            lines = self._choose_fitting(
                _join_columns(
                    render_large(banner.headline, scale), self._draw_shape_and_count(banner, other)
                )
                for scale, other in SCALES
            )
        headline.update("\n".join(lines))

    def _choose_fitting(self, drawn: Iterable[list[str]]) -> list[str]:
        """Return the first rendering that fits the width, or else the last."""
        lines: list[str] = []
        for lines in drawn:
            if len(lines[0]) <= self.content_size.width:
                break
        return lines

    def _draw_shape_and_count(self, banner: Banner, scale: int) -> list[str]:
        """Return lines of block art with the banner's symbol and any fruitlet count."""
        drawn = render_shape(banner.shape, scale)
        if not self._count:
            return drawn
        label = [
            COUNT_LABEL if row == HEIGHT - 1 else " " * len(COUNT_LABEL) for row in range(HEIGHT)
        ]
        count = [a + b for a, b in zip(render_large(self._count, scale), label, strict=True)]
        return _join_columns(drawn, count)


def _join_columns(left: list[str], right: list[str]) -> list[str]:
    return [GAP.join(row) for row in zip(left, right, strict=True)]


class LightsView(Horizontal):
    """Quality lights for tag, sharpness, light and depth, each with text as well as color."""

    def compose(self) -> ComposeResult:
        """Yield one indicator per quality check, initially without a result."""
        for name in LIGHTS:
            yield PlainText(f"{name} -", id=f"light-{name}")

    def show(self, shown: DisplayedCapture | None) -> None:
        """Display the pass or fail indicators for a capture's quality checks."""
        for name, good in get_lights(shown).items():
            lamp = self.query_one(f"#light-{name}", PlainText)
            lamp.update(f"{name} {LIGHT_LABELS[good]}")
            lamp.set_class(good is True, "-good")
            lamp.set_class(good is False, "-bad")


class CuesView(PlainText):
    """The cues of a preview, and its provisional diameters."""

    def show(self, cue: Cue | None) -> None:
        lines = *map(self._format_cue, build_cue_lines(cue)), Text(format_provisional_sizes(cue))
        self.update(Text("\n").join(lines))

    def _format_cue(self, line: CueLine) -> Text:
        """Format one line of aiming feedback: name, value and a colored pass or fail label."""
        color = self.app.theme_variables[CUE_COLORS[line.good]]
        return Text(f"{line.name:6} {line.found:22} ").append(
            LIGHT_LABELS[line.good], f"bold {color}"
        )


class RangeView(PlainText):
    """A range bar, with a marker if the range is known."""

    _cue: Cue | None = None

    def show(self, cue: Cue | None) -> None:
        """Display the distance to the tag as a marker on the range bar."""
        self._cue = cue
        self.update("\n".join(format_range_bar(cue, self.content_size.width)))

    def on_resize(self) -> None:
        """Redraw the range bar for the new width."""
        self.show(self._cue)
