"""Photographs of fruit with boxes in YOLO form: `images/X.jpg`, and `labels/X.txt` beside `images`.

A label is a line `class cx cy width height` in shares of the picture. Boxes go
round the visible part. A tile that cannot be used is named and left out.
"""

import sys
import zlib
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import cv2
import numpy as np

from export.segmentation.window import Box, Window, boxes_array
from fieldcam._util.text import format_count
from fieldcam.types import ImageU8

PICTURES = {".jpg", ".jpeg", ".png"}
HELD_BACK_OF = 12
"""One photograph of so many is kept for validation."""
SLIVER_SHARE = 0.01
"""A box with a shorter side is what a tile's border left of a fruit: unknown."""
MAX_SHARE = 1.5
"""A longer side is no overhang, but in pixels."""


class LabelError(ValueError):
    """A label file says what cannot be; the message names the line."""


@dataclass(frozen=True, slots=True)
class Tile:
    """One photograph and its boxes, in shares of its size."""

    path: Path
    boxes: tuple[Box, ...]
    unknown: tuple[Box, ...] = ()

    @property
    def held_back(self) -> bool:
        """Whether the photograph that the tile was cut from is kept for validation."""
        photograph = self.path.stem.rsplit("_", 1)[0]
        return zlib.crc32(photograph.encode()) % HELD_BACK_OF == 0

    def read(self) -> Window | None:
        """The picture with its boxes; nothing, and a word, where it cannot be decoded."""
        image = decoded(self.path)
        if image is None:
            return None
        height, width = image.shape[:2]
        labels, whole = np.zeros((height, width), np.uint8), np.zeros((0, height, width), bool)
        size = np.array([width, height] * 2, np.float32)
        boxes, unknown = (
            np.clip(boxes_array(each) * size, 0, size) for each in (self.boxes, self.unknown)
        )
        return Window(image, labels, whole, boxes, unknown)


def decoded(path: Path) -> ImageU8 | None:
    """(H, W, 3) RGB; nothing, and a word, where it cannot be decoded."""
    data = np.fromfile(path, np.uint8)
    image = cv2.imdecode(data, cv2.IMREAD_COLOR_RGB) if len(data) else None
    if image is None:
        sys.stderr.write(f"{path.name} cannot be decoded and is left out.\n")
        return None
    return np.asarray(image, np.uint8)


def read_labels(text: str, fruit: Sequence[str] = ()) -> tuple[Box, ...]:
    """Boxes x0, y0, x1, y1 of a label file, in shares of the picture, cut at its border.

    Boxes without width or height are stray clicks of the labelling program.

    Raises:
        LabelError: a line is not five numbers, or its box lies outside the picture.
    """
    boxes = []
    for number, line in enumerate(text.splitlines(), start=1):
        if not line.strip():
            continue
        try:
            kind, *cells = line.split()
            cx, cy, width, height = (float(cell) for cell in cells)
        except ValueError:
            raise LabelError(f"line {number} is not `class cx cy width height`") from None
        box = (
            max(cx - width / 2, 0.0), max(cy - height / 2, 0.0),
            min(cx + width / 2, 1.0), min(cy + height / 2, 1.0),
        )  # fmt: skip
        if not (width >= 0 and height >= 0 and box[0] <= box[2] and box[1] <= box[3]):
            raise LabelError(f"the box of line {number} lies outside the picture")
        if max(width, height) > MAX_SHARE:
            raise LabelError(f"the box of line {number} is not in shares of the picture")
        if box[0] < box[2] and box[1] < box[3] and (not fruit or kind in fruit):
            boxes.append(box)
    return tuple(boxes)


def label_files(folder: Path) -> dict[Path, Path]:
    """Where YOLO looks for each picture's labels: the last `images` of its path is `labels`."""
    found = {}
    for path in sorted(folder.rglob("*")):
        *folders, _ = path.parts
        if path.suffix.lower() in PICTURES and "images" in folders:
            last = max(place for place, name in enumerate(folders) if name == "images")
            found[path] = Path(*folders[:last], "labels", *folders[last + 1 :], f"{path.stem}.txt")
    return found


def read_tiles(folder: Path, fruit: Sequence[str] = ()) -> tuple[Tile, ...]:
    """Its pictures with their labels, of these classes alone where any are named.

    Those that cannot be decoded, or whose labels are missing or cannot be, are named on stderr.
    """
    tiles = (_read_tile(path, labels, fruit) for path, labels in label_files(folder).items())
    found = tuple(tile for tile in tiles if tile and decoded(tile.path) is not None)
    if bare := [tile.path.name for tile in found if not tile.boxes and not tile.unknown]:
        count = format_count(len(bare), "picture")
        sys.stderr.write(f"Without a box, and learnt as without fruit: {count}, first {bare[0]}.\n")
    return found


def _read_tile(path: Path, labels: Path, fruit: Sequence[str]) -> Tile | None:
    try:
        boxes = read_labels(labels.read_text("utf-8-sig"), fruit)
    except (OSError, UnicodeDecodeError, LabelError) as problem:
        sys.stderr.write(f"{path.name} is left out: {labels.name}: {problem}\n")
        return None
    slivers = [b for b in boxes if min(b[2] - b[0], b[3] - b[1]) < SLIVER_SHARE]
    return Tile(path, tuple(b for b in boxes if b not in slivers), tuple(slivers))
