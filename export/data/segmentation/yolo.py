"""Loading of photos with YOLO boxes: `images/X.jpg` and `labels/X.txt`.

Each label line is `class cx cy width height` in fractions of the image size. Boxes enclose the
visible part of a fruit. Unusable tiles are reported and skipped.
"""

import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import cv2
import numpy as np

from export.data.segmentation.windows import Box, Window, make_photo_window, to_box_array
from fieldcam._util.text import format_count
from fieldcam.types import ImageU8

IMAGE_SUFFIXES = {".jpg", ".jpeg", ".png"}
SLIVER_FRACTION = 0.01
"""A thinner box is a fruit cut off by the tile's border, and becomes an ignore region."""
MAX_FRACTION = 1.5
"""A larger side cannot be an overhang, so the label must be in pixels."""


class LabelError(ValueError):
    """A label file is invalid. The message names the line."""


@dataclass(frozen=True, slots=True)
class Tile:
    """One photo and its boxes, in fractions of its size."""

    path: Path
    boxes: tuple[Box, ...]
    unknown: tuple[Box, ...] = ()

    def read(self) -> Window | None:
        """Load the image with its boxes, or warn and return None if it cannot be decoded."""
        image = try_read_image(self.path)
        if image is None:
            return None
        height, width = image.shape[:2]
        size = np.array([width, height] * 2, np.float32)
        boxes, unknown = (
            np.clip(to_box_array(each) * size, 0, size) for each in (self.boxes, self.unknown)
        )
        return make_photo_window(image, boxes, unknown)


def try_read_image(path: Path) -> ImageU8 | None:
    """Read an (H, W, 3) RGB image, or warn and return None if it cannot be decoded."""
    data = np.fromfile(path, np.uint8)
    image = cv2.imdecode(data, cv2.IMREAD_COLOR_RGB) if len(data) else None
    if image is None:
        sys.stderr.write(f"Skipped {path.name}: it cannot be decoded.\n")
        return None
    return np.asarray(image, np.uint8)


def read_labels(text: str, fruit: Sequence[str] = ()) -> tuple[Box, ...]:
    """Parse a label file into normalized x0, y0, x1, y1 boxes, clipped to the image.

    Boxes with no width or height are stray clicks in the labeling tool and are dropped.

    Raises:
        LabelError: If a line is not five numbers or its box lies outside the image.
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
            raise LabelError(f"the box on line {number} is outside the image")
        if max(width, height) > MAX_FRACTION:
            raise LabelError(f"the box on line {number} is not in fractions of the image size")
        if box[0] < box[2] and box[1] < box[3] and (not fruit or kind in fruit):
            boxes.append(box)
    return tuple(boxes)


def find_label_files(folder: Path) -> dict[Path, Path]:
    """Map each image to its label file, replacing the last `images` folder with `labels`."""
    found = {}
    for path in sorted(folder.rglob("*")):
        *folders, _ = path.parts
        if path.suffix.lower() in IMAGE_SUFFIXES and "images" in folders:
            last = max(index for index, name in enumerate(folders) if name == "images")
            found[path] = Path(*folders[:last], "labels", *folders[last + 1 :], f"{path.stem}.txt")
    return found


def read_tiles(folder: Path, fruit: Sequence[str] = ()) -> tuple[Tile, ...]:
    """Load the labeled images in a folder, keeping only the `fruit` classes if given.

    Images that cannot be decoded, or whose labels are missing or invalid, are reported on stderr
    and skipped.
    """
    tiles = (_read_tile(path, labels, fruit) for path, labels in find_label_files(folder).items())
    found = tuple(tile for tile in tiles if tile and try_read_image(tile.path) is not None)
    if bare := [tile.path.name for tile in found if not tile.boxes and not tile.unknown]:
        count = format_count(len(bare), "image")
        sys.stderr.write(f"Using {count} without boxes as background (first: {bare[0]}).\n")
    return found


def _read_tile(path: Path, labels: Path, fruit: Sequence[str]) -> Tile | None:
    try:
        boxes = read_labels(labels.read_text("utf-8-sig"), fruit)
    except (OSError, UnicodeDecodeError, LabelError) as error:
        sys.stderr.write(f"Skipped {path.name}: {labels.name}: {error}\n")
        return None
    slivers = [b for b in boxes if min(b[2] - b[0], b[3] - b[1]) < SLIVER_FRACTION]
    return Tile(path, tuple(b for b in boxes if b not in slivers), tuple(slivers))
