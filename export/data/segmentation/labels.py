"""Loading and splitting of custom labeled images in COCO or YOLO format.

YOLO images are under an `images` folder, and their labels have the same names under `labels`.
"""

import sys
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from export.common import split_fold
from export.data.segmentation.coco import CocoReader, CocoSample, is_coco
from export.data.segmentation.windows import Window
from export.data.segmentation.yolo import Tile, find_label_files, read_tiles
from fieldcam._util.text import format_count
from fieldcam.errors import InputError

LabeledImage = CocoSample | Tile
FORMATS_HINT = (
    "Supported formats are COCO (*.json next to or above the images) and YOLO boxes"
    " (images/*.jpg with labels/*.txt)."
)


def load_labeled_images(data: Path, fruit: Sequence[str] = ()) -> tuple[LabeledImage, ...]:
    """Load the labeled images of a folder or COCO file, reporting skipped ones on stderr.

    `fruit` names the fruitlet classes if there are several classes.

    Raises:
        InputError: If there are no labeled images, or the fruit class is ambiguous.
    """
    if not data.exists():
        raise InputError(f"{data} does not exist.", FORMATS_HINT)
    folder = data.parent
    files = [data]
    if folder.name == "annotations":  # the images are in a sibling folder
        folder = folder.parent
    if data.is_dir():
        folder = data
        files = [path for path in sorted(data.rglob("*.json")) if is_coco(path)]
    reader = CocoReader(folder, fruit)
    found: list[LabeledImage] = [image for path in files for image in reader.read(path)]
    for (noun, reason), count in reader.skipped.items():
        sys.stderr.write(f"Skipped {format_count(count, noun)} {reason}.\n")
    if not files:
        _check_classes(folder, fruit)
        found += read_tiles(folder, fruit)
    if not any(has_fruit(image) for image in found):
        raise InputError(f"{data} contains no labeled images.", FORMATS_HINT)
    return tuple(found)


def read_windows(images: Iterable[LabeledImage]) -> Iterator[Window]:
    """Load images one at a time. Those that can no longer be decoded are reported and skipped."""
    return filter(None, (image.read() for image in images))


def has_fruit(image: LabeledImage) -> bool:
    """Return whether the image has any labeled fruit."""
    return bool(image.boxes) or has_masks(image)


def has_masks(image: LabeledImage) -> bool:
    """Return whether the image has any fruitlet mask."""
    return isinstance(image, CocoSample) and bool(image.masks)


def split_images(
    images: Sequence[LabeledImage], folds: int, fold: int
) -> tuple[tuple[LabeledImage, ...], tuple[LabeledImage, ...]]:
    """Split images into a training set and a held-out fold.

    Raises:
        InputError: If either part would have no labeled fruit.
    """
    train, held_out = split_fold(images, lambda each: str(each.path), folds, fold)
    if not any(map(has_fruit, train)) or not any(map(has_fruit, held_out)):
        raise InputError(
            f"Too few labeled images to hold out one in {folds}: found {len(images)}.",
            "Label more images, or hold out a larger fraction with --folds 2.",
        )
    return train, held_out


def _check_classes(folder: Path, fruit: Sequence[str]) -> None:
    files = (path for path in find_label_files(folder).values() if path.is_file())
    texts = (path.read_text("utf-8-sig", "replace") for path in files)
    lines = (line for text in texts for line in text.splitlines())
    classes = sorted({line.split()[0] for line in lines if line.strip()})
    if classes and (set(fruit) - set(classes) if fruit else len(classes) > 1):
        raise InputError(
            f"The labels in {folder} have the classes {', '.join(classes)}.",
            f"Select the fruit class by its number, for example --fruitlet {classes[0]}.",
        )
