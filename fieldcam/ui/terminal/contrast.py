"""Colors that stay readable on any terminal.

The themes are in true color. Reducing each color to the nearest one that a terminal has ignores
what it is drawn on, and xterm shows bold black as gray. This filter chooses both colors together,
for xterm's default palette.
"""

from dataclasses import dataclass
from functools import lru_cache

from rich.color import Color as RichColor
from rich.color import ColorSystem
from rich.segment import Segment
from rich.style import Style
from textual.color import BLACK, WHITE, Color
from textual.filter import LineFilter

MIN_CONTRAST = 4.6
"""WCAG 2 asks for 4.5."""
SHAPES = " ▀▁▂▃▄▅▆▇█▏▎▊▔━╸╺─│╭╮╰╯"
"""Characters that are not text, and may be faint."""
_HUES_DEG = {"red": 20, "yellow": 70, "green": 170, "cyan": 270}
"""The upper limit of each hue. The basic blue is too dark on black."""


def compute_contrast(one: Color, other: Color) -> float:
    """Return the WCAG 2 contrast ratio of two colors, from 1 to 21."""
    darker, lighter = sorted(map(_compute_luminance, (one, other)))
    return (lighter + 0.05) / (darker + 0.05)


def _compute_luminance(color: Color) -> float:
    linear = (k / 12.92 if k <= 0.04045 else ((k + 0.055) / 1.055) ** 2.4 for k in color.normalized)
    return sum(k * weight for k, weight in zip(linear, (0.2126, 0.7152, 0.0722), strict=True))


@dataclass(frozen=True)
class Readable(LineFilter):
    """A filter that gives all text a contrast of 4.5:1, and black on a fill 7:1."""

    color_system: str | None
    """Rich's name for the terminal's colors: "truecolor", "256", or another for 8 or 16."""
    is_dark: bool
    """Whether the theme is."""

    def apply(self, segments: list[Segment], background: Color) -> list[Segment]:
        """Return a line's segments with their final colors."""
        return [
            Segment(text, style and self._recolor(style, background, bool(text.strip(SHAPES))))
            for text, style, _ in segments
        ]

    @lru_cache(maxsize=4096)  # noqa: B019 (there are at most two filters)
    def _recolor(self, style: Style, background: Color, is_text: bool) -> Style:
        ink = Color.from_rich_color(style.color) if style.color else None
        fill = Color.from_rich_color(style.bgcolor) if style.bgcolor else background
        ink = ink or (WHITE if self.is_dark else BLACK)
        ink, fill = (fill, ink) if style.reverse else (ink, fill)
        if self.color_system not in ("truecolor", "256"):
            names = self._choose_basic(ink, fill)
            is_bold = bool(style.bold) and names[1] == "black"  # Bold brightens the first 8 colors.
            return style + Style(color=names[0], bgcolor=names[1], bold=is_bold, reverse=False)
        bgcolor = self._reduce(fill)
        fill = Color(*bgcolor.get_truecolor())
        extreme = max(BLACK, WHITE, key=lambda color: compute_contrast(color, fill))
        for tenths in range(11):
            color = self._reduce(ink.blend(extreme, tenths / 10))
            if not is_text or compute_contrast(Color(*color.get_truecolor()), fill) >= MIN_CONTRAST:
                break
        return style + Style(color=color, bgcolor=bgcolor, reverse=False)

    def _choose_basic(self, ink: Color, fill: Color) -> tuple[str, str]:
        """Return the names of the ink and the fill among the 8 basic colors."""
        page, other = ("black", "white") if self.is_dark else ("white", "black")
        stands_out = compute_contrast(fill, BLACK if self.is_dark else WHITE) >= 3
        ground = _name_hue(fill) or (other if stands_out else page)
        ground = other if ground == "red" else ground  # Neither black nor white reaches 7:1 on it.
        on_ground = {
            "black": {"yellow": "yellow", "green": "green", "cyan": "cyan"},
            "white": {"red": "red", "cyan": "blue"},
        }
        plain = "white" if ground == "black" else "black"
        return on_ground.get(ground, {}).get(_name_hue(ink), plain), ground

    def _reduce(self, color: Color) -> RichColor:
        exact = RichColor.from_rgb(*color.rgb)
        return exact.downgrade(ColorSystem.EIGHT_BIT) if self.color_system == "256" else exact


def _name_hue(color: Color) -> str:
    """Return the name of a basic color with about the same hue, or "" for a gray."""
    if max(color.rgb) - min(color.rgb) < 60:
        return ""
    return next((name for name, limit in _HUES_DEG.items() if 360 * color.hsl.h < limit), "red")
