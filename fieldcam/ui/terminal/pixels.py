"""True pixels in a terminal: sixel, the kitty graphics protocol and the Linux framebuffer.

The libraries for this encode on the UI thread, and need 130 ms for a frame of sixels.
"""

import os
import zlib
from base64 import b64encode
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Self

import numpy as np
from PIL import Image

from fieldcam.types import ImageU8

SIXEL_COLORS = 224
"""Most terminals have at least 256 color registers."""
KITTY_CHUNK = 4096


def encode_sixel(image: ImageU8, colors: int = SIXEL_COLORS, zoom: int = 1) -> str:
    """Encode an (h, w, 3) image, dropping the rows that do not fill a band of six.

    It is shown enlarged by `zoom`, which must divide six and adds nothing to the time.
    """
    band_rows = 6 // zoom
    image = image[: len(image) // band_rows * band_rows]
    height, width = (zoom * side for side in image.shape[:2])
    reduced = Image.fromarray(image).quantize(colors, Image.Quantize.FASTOCTREE)
    palette = np.reshape(reduced.getpalette() or (), (-1, 3))[:colors] * (100 / 255)
    percents = palette.round().astype(int).tolist()
    registers = (f"#{k};2;{r};{g};{b}" for k, (r, g, b) in enumerate(percents))
    body = _encode_runs(*_find_runs(np.asarray(reduced), zoom))
    return f'\x1bP0;1q"1;1;{width};{height}{"".join(registers)}{body}\x1b\\'


def _find_runs(colors: ImageU8, zoom: int) -> tuple[np.ndarray, ...]:
    """Return the runs of equal sixels in an (h, w) image of color registers, in drawing order.

    Each run has a line (its color, plus 256 in odd bands), a column, six bits and a length.
    """
    band_rows = 6 // zoom
    width = colors.shape[1]
    # A pixel's key holds its line, its column and its bits, so sorting a band orders its sixels.
    keys: np.ndarray = colors.reshape(-1, band_rows, width).astype(np.int32)
    keys[1::2] |= 256
    keys <<= 20
    row_bits = (2**zoom - 1) << np.arange(0, 6, zoom, dtype=np.int32)
    keys |= np.arange(width, dtype=np.int32) << 6 | row_bits[:, None]
    keys = np.sort(keys.reshape(-1, band_rows * width)).ravel()
    # The bits of one cell add up to its sixel. The running total may overflow without harm.
    ends = _find_ends(keys >> 6)
    totals = np.cumsum(keys, dtype=np.int32).take(ends)
    sixels = np.diff(totals, prepend=np.int32(0)) & 63
    cells = keys.take(ends) >> 6
    # Within a run, both the sixel and a cell's distance from its index are constant.
    offsets = cells - np.arange(len(cells), dtype=np.int32)
    ends = _find_ends(64 * offsets + sixels)
    lengths = np.diff(ends, prepend=-1)
    cells = cells.take(ends)
    columns = (cells & 0x3FFF) + 1 - lengths
    return cells >> 14, zoom * columns, sixels.take(ends), zoom * lengths


def _find_ends(values: np.ndarray) -> np.ndarray:
    """Return the index of the last of each stretch of equal values."""
    is_last = np.ones(len(values), bool)
    is_last[:-1] = values[1:] != values[:-1]
    return np.flatnonzero(is_last)


def _encode_runs(
    lines: np.ndarray, columns: np.ndarray, sixels: np.ndarray, lengths: np.ndarray
) -> str:
    """Write each run as a blank gap and its repeated sixel, and start each line with its color."""
    blanks, repeats, selectors = _build_tokens()
    firsts = np.flatnonzero(np.diff(lines, prepend=np.int32(-1)) != 0)
    gaps = columns - np.roll(columns + lengths, 1)
    gaps[firsts] = columns[firsts]
    tokens = np.column_stack([blanks.take(gaps), repeats.take(lengths)])
    tokens.view(np.uint8)[:, -1] = sixels + ord("?")
    is_new_band = np.diff(lines[firsts] >> 8, prepend=0) != 0
    heads = selectors[256 * is_new_band + (lines[firsts] & 255)]
    tokens = np.insert(tokens.ravel(), 2 * firsts, heads)
    return tokens.tobytes().translate(None, b"\0").decode("ascii")


@cache
def _build_tokens() -> tuple[np.ndarray, ...]:
    """Return the texts of each gap, repeat count and start of a line, padded to 64-bit integers."""
    repeats = ["", "", *(f"!{count}" for count in range(2, 10_000))]
    blanks = ["", *(f"{repeat}?" for repeat in repeats[1:])]
    selectors = [f"{move}#{color}" for move in "$-" for color in range(256)]
    return tuple(np.array(texts, "S8").view(np.uint64) for texts in (blanks, repeats, selectors))


def encode_kitty(image: ImageU8, image_id: int, cells: tuple[int, int]) -> str:
    """Encode an (h, w, 3) image that replaces the one with this ID and fills columns and rows."""
    data = b64encode(zlib.compress(image.tobytes(), 1)).decode("ascii")
    size = f"s={image.shape[1]},v={image.shape[0]},c={cells[0]},r={cells[1]}"
    head = f"a=T,f=24,o=z,i={image_id},p=1,C=1,{size},"
    chunks = []
    for start in range(0, len(data), KITTY_CHUNK):
        end = start + KITTY_CHUNK
        chunks.append(f"\x1b_G{head}q=2,m={int(end < len(data))};{data[start:end]}\x1b\\")
        head = ""
    return "".join(chunks)


def erase_kitty(image_id: int) -> str:
    """Return the command that removes an image, which text does not overwrite."""
    return f"\x1b_Ga=d,d=I,q=2,i={image_id}\x1b\\"


@dataclass(frozen=True, slots=True)
class Framebuffer:
    """The screen of the Linux console."""

    device: Path
    size_px: tuple[int, int]
    stride: int
    """The bytes per row."""
    depth: int
    """The bytes per pixel: 4 for BGRX, or 2 for RGB565."""

    @classmethod
    def find(
        cls, environ: Mapping[str, str], sysfs: Path = Path("/sys/class/graphics")
    ) -> Self | None:
        """Return the device that `FRAMEBUFFER` names, or else the first, if it can be drawn on."""
        device = Path(environ.get("FRAMEBUFFER", "/dev/fb0"))
        with suppress(OSError, ValueError):
            names = "virtual_size", "stride", "bits_per_pixel"
            facts = ",".join((sysfs / device.name / name).read_text("ascii") for name in names)
            width, height, stride, bits = map(int, facts.split(","))
            if bits in (16, 32) and os.access(device, os.W_OK):
                return cls(device, (width, height), stride, bits // 8)
        return None

    def draw(self, image: ImageU8, x_px: int, y_px: int) -> None:
        """Draw as much of an (h, w, 3) image as fits, ignoring errors."""
        image = image[: max(self.size_px[1] - y_px, 0), : max(self.size_px[0] - x_px, 0)]
        if self.depth == 4:
            pixels = np.dstack([image[..., ::-1], np.full(image.shape[:2], 255, np.uint8)])
        else:
            red, green, blue = np.moveaxis(image.astype("<u2"), 2, 0)
            pixels = red >> 3 << 11 | green >> 2 << 5 | blue >> 3
        with suppress(OSError), self.device.open("r+b", buffering=0) as screen:
            for y, row in enumerate(pixels, y_px):
                screen.seek(y * self.stride + x_px * self.depth)
                screen.write(row.tobytes())
