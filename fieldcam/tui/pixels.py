"""True pixels in a terminal: sixel, the kitty graphics protocol and the Linux framebuffer.

The libraries for this encode on the UI thread, and need 130 ms for a frame of sixels.
"""

import os
import zlib
from base64 import b64encode
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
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
    lines, columns, sixels, lengths = _find_runs(np.asarray(reduced), zoom)
    # A run is up to four parts, each with its digits. Zeros mark what it does not need.
    is_first = np.diff(lines, prepend=-1) != 0
    gaps = columns - np.where(is_first, 0, np.roll(columns + lengths, 1))
    text = np.zeros((len(lines), 17), np.uint8)
    is_new_band = np.diff(lines >> 8, prepend=0) != 0
    text[is_first, 0] = np.where(is_new_band[is_first], ord("-"), ord("$"))
    text[is_first, 1:5] = _NUMBERS[lines[is_first] & 255, 1:]
    text[is_first, 1] = ord("#")
    text[:, 5:10] = _COUNTS[gaps]
    text[:, 10] = np.where(gaps > 0, ord("?"), 0)
    text[:, 11:16] = _COUNTS[lengths]
    text[:, 16] = sixels + ord("?")
    body = text.tobytes().translate(None, b"\0").decode("ascii")
    return f'\x1bP0;1q"1;1;{width};{height}{"".join(registers)}{body}\x1b\\'


_NUMBERS = np.array([f"!{n:\0>4}".encode() for n in range(10_000)]).view(np.uint8).reshape(-1, 5)
"""The repeat introducer and the digits of each number."""
_COUNTS = np.where(np.arange(len(_NUMBERS))[:, None] > 1, _NUMBERS, 0).astype(np.uint8)


def _find_runs(colors: ImageU8, zoom: int) -> tuple[np.ndarray, ...]:
    """Return the runs of equal sixels in an (h, w) image of color registers, in drawing order.

    Each run has a line (256 times its band plus its color), a column, six bits and a length.
    """
    rows, columns = (np.arange(n, dtype=np.int64) for n in colors.shape)
    bands, first_bits = np.divmod(zoom * rows[:, None], 6)
    keys = (bands << 8 | colors) << 20 | columns << 6 | (2**zoom - 1) << first_bits
    keys = np.sort(keys, axis=None)
    starts = np.flatnonzero(np.diff(keys >> 6, prepend=-1))
    cells = keys[starts] >> 6
    sixels = np.add.reduceat(keys & 63, starts)
    firsts = np.flatnonzero((np.diff(cells, prepend=-2) != 1) | (np.diff(sixels, prepend=0) != 0))
    lengths = np.diff(firsts, append=len(cells))
    return cells[firsts] >> 14, zoom * (cells[firsts] & 0x3FFF), sixels[firsts], zoom * lengths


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
