"""Loading of labeled images from COCO files, such as `fieldcam export coco` writes.

Invalid images and labels are skipped and counted by reason.
"""

import math
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import msgspec
from pycocotools import mask as coco_mask

from export.data.segmentation.windows import Box, Window, make_photo_window, to_box_array
from export.data.segmentation.yolo import IMAGE_SUFFIXES, try_read_image
from fieldcam.errors import InputError

MAX_MASKS = 255
"""The limit per image. Any further fruit is labeled by its box only."""
FRUIT_CLASS_PATTERN = re.compile("fruit|apple", re.IGNORECASE)
"""If other classes are defined but empty, the labeled one is chosen only if its name matches."""


class CocoImage(msgspec.Struct, frozen=True):
    """An entry of a COCO file's `images` list."""

    id: int | str
    file_name: str
    width: int = 0
    height: int = 0
    attributes: Any = None

    @property
    def has_unlabeled_fruit(self) -> bool:
        """Whether a known fruitlet lacks a mask and would be learned as background."""
        return isinstance(self.attributes, dict) and bool(self.attributes.get("without_mask"))


class CocoCategory(msgspec.Struct, frozen=True):
    """An entry of a COCO file's `categories` list."""

    id: int | str
    name: str


class CocoAnnotation(msgspec.Struct, frozen=True):
    """An entry of a COCO file's `annotations` list."""

    image_id: int | str
    category_id: int | str
    bbox: list[float] = msgspec.field(default_factory=list)
    segmentation: list[Any] | dict[str, Any] | None = None
    iscrowd: int = 0


class CocoFile(msgspec.Struct, frozen=True):
    """The parts of a COCO file that training uses."""

    images: list[CocoImage]
    annotations: list[CocoAnnotation]
    categories: list[CocoCategory] = msgspec.field(default_factory=list)


@dataclass(frozen=True, slots=True)
class CocoSample:
    """One image with its labels, in pixel-edge coordinates."""

    path: Path
    masks: tuple[Mapping[str, Any], ...]
    """Run-length encoded masks in the pycocotools format."""
    boxes: tuple[Box, ...]
    """Boxes of fruit that has no mask."""
    unknown: tuple[Box, ...]
    """Ignore regions, which are neither fruit nor background."""

    def read(self) -> Window | None:
        """Load the image with its labels, or warn and return None if it cannot be decoded."""
        image = try_read_image(self.path)
        if image is None:
            return None
        masks = [coco_mask.decode(packed) > 0 for packed in self.masks]
        return make_photo_window(image, to_box_array(self.boxes), to_box_array(self.unknown), masks)


@dataclass(slots=True)
class CocoReader:
    """A reader for the COCO files of one folder; `skipped` counts omissions by reason."""

    folder: Path
    fruit: Sequence[str] = ()
    """The names of the fruitlet classes; may be empty if there is only one class."""
    skipped: Counter[tuple[str, str]] = field(default_factory=Counter)
    """Counts by singular noun and reason, such as ("image", "with a missing file")."""
    labeled_in: dict[Path, Path] = field(default_factory=dict)
    """The COCO file that labels each image read so far."""

    def read(self, path: Path) -> Iterator[CocoSample]:
        """Yield the labeled images of one file, raising InputError if it is not valid COCO."""
        content = _load_coco(path)
        classes = self._select_classes(path, content)
        labels: dict[int | str, list[CocoAnnotation]] = {}
        for each in content.annotations:
            if each.category_id in classes:
                labels.setdefault(each.image_id, []).append(each)
        known: dict[str, list[Path]] = {}
        for file in self.folder.rglob("*"):
            if file.suffix.lower() in IMAGE_SUFFIXES and file.is_file():
                known.setdefault(file.name, []).append(file)
        for image in content.images:
            if image.has_unlabeled_fruit:
                self.skipped[
                    "image", "with fruit that has no mask. Draw it, then set without_mask to 0"
                ] += 1
                continue
            found = self._find_image(path, image, known)
            if found is not None and (size := self._read_size(found, image)):
                if (first := self.labeled_in.setdefault(found.resolve(), path)) != path:
                    raise InputError(
                        f"{found.name} is labeled in both {first} and {path}.",
                        "Keep only one of these files in the folder.",
                    )
                sample = self._make_sample(found, labels.get(image.id, []), *size)
                yield sample
        for absent in labels.keys() - {image.id for image in content.images}:
            self.skipped["label", "for an image that the COCO file does not list"] += len(
                labels[absent]
            )

    def _select_classes(self, path: Path, content: CocoFile) -> set[int | str]:
        used = {each.category_id for each in content.annotations}
        names = {each.id: each.name for each in content.categories if each.id in used}
        if not used:
            raise InputError(f"{path} has images but no labels.")
        plain = len(content.categories) <= 1 or all(map(FRUIT_CLASS_PATTERN.search, names.values()))
        if not self.fruit and len(used) == 1 and plain:
            return used
        chosen = {key for key, name in names.items() if name in self.fruit}
        if missing := [name for name in self.fruit if name not in names.values()]:
            raise InputError(
                f"{path} has no labels of class {missing[0]}.", _format_classes(names.values())
            )
        if not chosen:
            raise InputError(
                f"{path} has several classes.",
                f"Select the fruit class with --fruitlet. {_format_classes(names.values())}",
            )
        return chosen

    def _find_image(
        self, path: Path, image: CocoImage, known: Mapping[str, list[Path]]
    ) -> Path | None:
        name = Path(image.file_name.replace("\\", "/"))
        for candidate in (path.parent / name, self.folder / name):
            if candidate.is_file():
                return candidate
        fits = {file: _score_match(file, name, path) for file in known.get(name.name, ())}
        best = [file for file, fit in fits.items() if fit == max(fits.values())]
        if len(best) == 1:
            return best[0]
        reason = "with a name that matches several files" if best else "with a missing file"
        self.skipped["image", reason] += 1
        return None

    def _read_size(self, path: Path, entry: CocoImage) -> tuple[int, int] | None:
        """Return the image's height and width, or None if its labels do not fit it."""
        image = try_read_image(path)
        if image is None:
            return None
        height, width = image.shape[:2]
        if entry.height not in (0, height) or entry.width not in (0, width):
            self.skipped["image", "resized or rotated after labeling"] += 1
            return None
        return height, width

    def _make_sample(
        self, path: Path, labels: Sequence[CocoAnnotation], height: int, width: int
    ) -> CocoSample:
        masks: list[Mapping[str, Any]] = []
        boxes: list[Box] = []
        unknown: list[Box] = []
        for each in labels:
            mask = None if each.iscrowd else self._parse_mask(each.segmentation, height, width)
            if mask is not None and len(masks) < MAX_MASKS:
                masks.append(mask)
            elif (box := _clip_box(each.bbox, height, width)) is None:
                self.skipped["label", "with no area or outside the image"] += 1
            else:
                (unknown if each.iscrowd else boxes).append(box)
        return CocoSample(path, tuple(masks), tuple(boxes), tuple(unknown))

    def _parse_mask(
        self, segmentation: list[Any] | dict[str, Any] | None, height: int, width: int
    ) -> Mapping[str, Any] | None:
        """Encode a mask, or return None if it is invalid or has no pixels in the image."""
        if not segmentation:
            return None
        try:
            packed = _encode_rle(segmentation, height, width)
        except TypeError, ValueError, KeyError:
            packed = None
        if packed is None:
            self.skipped["outline", "with malformed data or fewer than three points"] += 1
            return None
        return packed if coco_mask.area(packed) else None


def _score_match(file: Path, name: Path, labels: Path) -> tuple[int, int, bool]:
    """Score how well a file matches an image name in a COCO file.

    The criteria are, in order: the common path suffix, proximity to the COCO file, and a matching
    subset, as with `train/` and `instances_train.json`.
    """
    ending = _common_prefix_length(file.parts[::-1], name.parts[::-1])
    near = _common_prefix_length(file.parts, labels.parts)
    return ending, near, labels.stem.removeprefix("instances_") in file.parts[near:]


def _common_prefix_length(one: Sequence[str], other: Sequence[str]) -> int:
    return sum(one[:end] == other[:end] for end in range(1, len(one) + 1))


def _encode_rle(
    segmentation: list[Any] | dict[str, Any], height: int, width: int
) -> Mapping[str, Any] | None:
    if isinstance(segmentation, dict):
        if list(segmentation["size"]) != [height, width]:
            return None
        if isinstance(segmentation["counts"], str):
            runs = {"size": [height, width], "counts": segmentation["counts"].encode("ascii")}
            # If the runs end early, pycocotools leaves uninitialized memory in the mask.
            return runs if coco_mask.encode(coco_mask.decode(runs)) == runs else None
        if sum(segmentation["counts"]) != height * width:
            return None
        packed: Mapping[str, Any] = coco_mask.frPyObjects(segmentation, height, width)
        return packed
    pieces = segmentation if isinstance(segmentation[0], list) else [segmentation]
    whole = [[float(v) for v in piece] for piece in pieces if len(piece) >= 6]
    if not whole or any(len(p) % 2 or not all(map(math.isfinite, p)) for p in whole):
        return None
    inside = [[min(max(v, 0.0), (width, height)[i % 2]) for i, v in enumerate(p)] for p in whole]
    merged: Mapping[str, Any] = coco_mask.merge(coco_mask.frPyObjects(inside, height, width))
    return merged


def _clip_box(bbox: Sequence[float], height: int, width: int) -> Box | None:
    if len(bbox) != 4 or not all(map(math.isfinite, bbox)):
        return None
    x, y, across, down = bbox
    box = max(x, 0.0), max(y, 0.0), min(x + across, float(width)), min(y + down, float(height))
    return box if box[0] < box[2] and box[1] < box[3] else None


class _AnyFile(msgspec.Struct, frozen=True):
    annotations: msgspec.Raw = msgspec.Raw()


def is_coco(path: Path) -> bool:
    """Return whether a JSON file has COCO annotations; labeling tools also write others."""
    try:
        return bool(bytes(_decode(path, _AnyFile).annotations))
    except msgspec.ValidationError:
        return False


def _load_coco(path: Path) -> CocoFile:
    try:
        return _decode(path, CocoFile)
    except msgspec.ValidationError as error:
        raise InputError(f"{path} is not a valid COCO file: {error}.") from error


def _decode[File](path: Path, kind: type[File]) -> File:
    """Decode a JSON file, raising ValidationError if it has a different schema."""
    try:
        return msgspec.json.decode(path.read_bytes(), type=kind)
    except msgspec.ValidationError:
        raise
    except OSError as error:
        raise InputError(f"{path} cannot be read: {error.strerror}.") from error
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise InputError(f"{path} is corrupted: {error}.") from error


def _format_classes(names: Iterable[str]) -> str:
    return f"Its classes are: {', '.join(sorted(set(names)))}."
