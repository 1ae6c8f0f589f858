"""Indicator widgets: the verdict banner, the quality lights and the aiming cues."""

from collections.abc import Iterable

from textual.app import ComposeResult
from textual.containers import Vertical

from fieldcam.tui.text.letters import HEIGHT, big, shape
from fieldcam.tui.text.telling import Banner
from fieldcam.tui.widgets.steady_text import Words

SCALES = ((2, 2), (2, 1), (1, 1))
"""The candidate scales for the headline and for the shape and count, largest first."""
GAP = "   "


class BannerView(Vertical):
    """A banner in large letters, with its shape and count below if the height allows."""

    _banner: Banner | None = None
    _count = ""

    def compose(self) -> ComposeResult:
        yield Words(id="word")
        yield Words(id="sentence")

    def show(self, banner: Banner, count: str) -> None:
        """Display a banner. `count` is the fruitlet count, such as 5/6, or empty."""
        self.set_classes(f"-{banner.tone}")
        self._banner, self._count = banner, count
        self._draw(banner)
        self.query_one("#sentence", Words).update(banner.sentence)

    def on_resize(self) -> None:
        if self._banner is not None:
            self._draw(self._banner)

    def _draw(self, banner: Banner) -> None:
        word = self.query_one("#word", Words)
        if word.content_size.height > 2 * HEIGHT:
            lines = [
                *self._fitting(big(banner.word, scale) for scale, _ in SCALES),
                "",
                *self._fitting(self._beside(banner, other) for _, other in SCALES),
            ]
        else:
            lines = self._fitting(
                _side_by_side(big(banner.word, scale), self._beside(banner, other))
                for scale, other in SCALES
            )
        word.update("\n".join(lines))

    def _fitting(self, drawn: Iterable[list[str]]) -> list[str]:
        """Return the first rendering that fits the width, or else the last."""
        lines: list[str] = []
        for lines in drawn:
            if len(lines[0]) <= self.content_size.width:
                break
        return lines

    def _beside(self, banner: Banner, scale: int) -> list[str]:
        drawn = shape(banner.shape, scale)
        return _side_by_side(drawn, big(self._count, scale)) if self._count else drawn


def _side_by_side(left: list[str], right: list[str]) -> list[str]:
    return [GAP.join(row) for row in zip(left, right, strict=True)]
