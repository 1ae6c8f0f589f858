"""Indicator widgets: the verdict banner, the quality lights and the aiming cues."""

from collections.abc import Iterable

from textual.app import ComposeResult
from textual.containers import Vertical

from fieldcam.tui.text.letters import HEIGHT, render_large, render_shape
from fieldcam.tui.text.telling import Banner
from fieldcam.tui.widgets.steady_text import PlainText

SCALES = ((2, 2), (2, 1), (1, 1))
"""The candidate scales for the headline and for the shape and count, largest first."""
GAP = "   "


class BannerView(Vertical):
    """A banner in large letters, with its shape and count below if the height allows."""

    _banner: Banner | None = None
    _count = ""

    def compose(self) -> ComposeResult:
        yield PlainText(id="word")
        yield PlainText(id="sentence")

    def show(self, banner: Banner, count: str) -> None:
        """Display a banner. `count` is the fruitlet count, such as 5/6, or empty."""
        self.set_classes(f"-{banner.tone}")
        self._banner, self._count = banner, count
        self._draw(banner)
        self.query_one("#sentence", PlainText).update(banner.message)

    def on_resize(self) -> None:
        if self._banner is not None:
            self._draw(self._banner)

    def _draw(self, banner: Banner) -> None:
        headline = self.query_one("#word", PlainText)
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
        drawn = render_shape(banner.shape, scale)
        return _join_columns(drawn, render_large(self._count, scale)) if self._count else drawn


def _join_columns(left: list[str], right: list[str]) -> list[str]:
    return [GAP.join(row) for row in zip(left, right, strict=True)]
