"""A photo in character cells, for terminals without pixel graphics.

A half block gives each cell two pixels. Textual needs 20 ms to style the cells of one picture, so
a mosaic is encoded for the terminal directly, and becomes Textual's strips only for a repaint.
"""

from dataclasses import dataclass, replace
from typing import Self

import numpy as np
from PIL import Image, ImageOps
from rich.color import Color, ColorSystem
from rich.segment import Segment
from rich.style import Style
from textual.strip import Strip

from fieldcam.types import ImageU8

HALF_BLOCK = "▀"
GRAYS = {
    ColorSystem.EIGHT_BIT: tuple(range(232, 256)),
    ColorSystem.STANDARD: (0, 8, 7, 15),
    ColorSystem.WINDOWS: (0, 8, 7, 15),
}
"""Each palette's grays from dark to light. Its few greens would cover the leaves with blotches."""
CLIPPED_PCT = 1, 3
"""The darkest and lightest pixels that get no grays of their own. The light ones are the tag."""
SHADOW_PCT, HIGHLIGHT_PCT, HIGHLIGHT_LEVEL, MAX_GAIN = 2, 95, 210, 2.5


def stretch_contrast(image: ImageU8) -> ImageU8:
    """Stretch the levels of an (h, w, 3) photo from its shadows to its highlights.

    With so few pixels, only contrast and color tell a fruit from a leaf. The tag may saturate.
    """
    highlight = max(np.percentile(image.max(axis=2), HIGHLIGHT_PCT), 1)
    shadow = min(np.percentile(image.min(axis=2), SHADOW_PCT), highlight / 2)
    gain = np.clip(HIGHLIGHT_LEVEL / (highlight - shadow), 1, MAX_GAIN)
    return np.asarray((gain * (image - shadow)).clip(0, 255), np.uint8)


@dataclass(frozen=True, slots=True, eq=False)
class Mosaic:
    """A grid of cells, each of which has a character and two indices into the palette."""

    glyphs: np.ndarray
    """(rows, columns) characters."""
    colors: np.ndarray
    """(rows, columns, 2) indices of the foreground and the background."""
    palette: list[Color]
    system: ColorSystem

    @classmethod
    def from_image(cls, image: ImageU8, system: ColorSystem, has_half_blocks: bool) -> Self:
        """Convert a (2 * rows, columns, 3) RGB image. Without true color, it becomes gray."""
        photo = Image.fromarray(image)
        if system is ColorSystem.TRUECOLOR:
            reduced = photo.quantize(method=Image.Quantize.FASTOCTREE)
            channels = np.reshape(reduced.getpalette() or (), (-1, 3)).tolist()
            palette = [Color.from_rgb(*rgb) for rgb in channels]
            indices = np.asarray(reduced, int)
        else:
            palette = [Color.from_ansi(number) for number in GRAYS[system]]
            gray = ImageOps.autocontrast(photo.convert("L"), CLIPPED_PCT)
            indices = np.asarray(gray, int) * len(palette) // 256
        colors = np.dstack([indices[::2], indices[1::2]])
        glyphs = np.full(colors.shape[:2], HALF_BLOCK if has_half_blocks else " ")
        return cls(glyphs, colors, palette, system)

    def write(self, text: str, column: int, row: int, ink: str, fill: str) -> None:
        """Write text in two colors such as "#4ade80", moving it sideways to keep it inside."""
        columns = self.glyphs.shape[1]
        text = text[:columns]
        first = min(max(column, 0), columns - len(text))
        cells = np.s_[row, first : first + len(text)]
        self.glyphs[cells] = list(text)
        self.colors[cells] = len(self.palette), len(self.palette) + 1
        self.palette.extend(Color.parse(color).downgrade(self.system) for color in (ink, fill))

    def stretch(self, columns: int, rows: int) -> Self:
        """Return the mosaic at another size, by repeating or dropping cells."""
        old_rows, old_columns = self.glyphs.shape
        kept = np.ix_(
            np.arange(rows) * old_rows // rows, np.arange(columns) * old_columns // columns
        )
        return replace(self, glyphs=self.glyphs[kept], colors=self.colors[kept])

    def encode(self) -> list[str]:
        """Return each row with its escape sequences."""
        inks = [";".join(color.get_ansi_codes()) for color in self.palette]
        fills = [";".join(color.get_ansi_codes(foreground=False)) for color in self.palette]
        lines = []
        for glyphs, colors in zip(self.glyphs.tolist(), self.colors.tolist(), strict=True):
            cells = zip(glyphs, colors, strict=True)
            codes = (f"\x1b[{inks[ink]};{fills[fill]}m{glyph}" for glyph, (ink, fill) in cells)
            lines.append("".join(codes))
        return lines

    def to_strip(self, row: int) -> Strip:
        """Return one row for Textual."""
        segments = []
        for glyph, (ink, fill) in zip(self.glyphs[row], self.colors[row].tolist(), strict=True):
            style = Style.from_color(self.palette[ink], self.palette[fill])
            segments.append(Segment(str(glyph), style))
        return Strip(segments, len(segments))
