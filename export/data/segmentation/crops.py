"""Labeled training windows and the random crops taken from them.

Fruit may be labeled by masks or by boxes only, and some regions may be ignored. Boxes use
pixel-edge coordinates: pixel i spans i to i + 1.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

import cv2
import numpy as np
import numpy.typing as npt
from scipy.ndimage import find_objects

from fieldcam.types import BoolMask, ImageU8

F32 = npt.NDArray[np.float32]
Box = tuple[float, float, float, float]
"""x0, y0, x1, y1."""

MIN_VISIBLE_PX = 50.0
MIN_VISIBLE_FRACTION = 0.25
MIN_BOX_AREA_PX = 300.0
"""A smaller box becomes an ignore region, because its fruit can't be told from a speck of leaf."""
MAX_BOX_ASPECT = 1.7
"""A more elongated box holds a sliver of a fruit, which would teach the detector to see leaves."""
MIN_BOX_FRACTION = 0.45
"""A box with less than this fraction inside the crop becomes an ignore region."""
ELLIPSE_IOU = 0.94
"""A mask with at least this IoU with its moment ellipse is considered unoccluded."""
DISTANT_FRACTION = 0.55
"""In a photo, fruit narrower than this fraction of the median labeled one counts as distant."""
TURN_CHANCES = (0.7, 0.1, 0.1, 0.1)
"""The chances of 0 to 3 quarter turns. Most fruitlets point upward."""
ON_FRUIT_FRACTION = 0.85
"""The fraction of crops that are positioned on a fruit."""


def to_box_array(boxes: Sequence[Box] = ()) -> F32:
    """Convert boxes to an (N, 4) float32 array."""
    return np.array(boxes, np.float32).reshape(-1, 4)


@dataclass(frozen=True, slots=True, eq=False)
class Window:
    """One image with its fruit masks, box-only labels and ignore regions."""

    image: ImageU8
    """(H, W, 3) RGB."""
    labels: ImageU8
    """(H, W) label map: 0 for background, k for the visible pixels of fruitlet k."""
    whole: BoolMask
    """(K, H, W) amodal masks, including occluded parts; all False if unknown."""
    boxes: F32 = field(default_factory=to_box_array)
    """(B, 4) boxes of fruit that has no mask."""
    unknown: F32 = field(default_factory=to_box_array)
    """(U, 4) ignore regions, which may or may not be fruit."""
    min_labeled_px: float = 0.0
    """The width below which fruit may lack a label, because it hangs on a more distant tree."""
    is_calyx: BoolMask | None = None
    """(H, W) mask of the labeled pixels in which a calyx hides the skin, if any are known."""


@dataclass(frozen=True, slots=True, eq=False)
class Sample:
    """One training crop, before conversion to tensors."""

    image: ImageU8
    masks: ImageU8
    """(K, 3, H, W) masks from 0 to 255 for the first K boxes: visible, amodal and visible skin."""
    boxes: F32
    """(N, 4) boxes around the visible parts, with ignored boxes last."""
    certain: int
    """The number of boxes that are fruit. The rest are excluded from the loss."""
    min_labeled_px: float = 0.0
    """The width below which fruit may lack a label, in the crop's pixels."""


@dataclass(frozen=True, slots=True)
class CropSettings:
    """The size and scale range of training crops."""

    size_px: int
    min_scale: float
    max_scale: float


def read_window(path: Path) -> Window:
    """Read a rendered shard, loading only the arrays that are needed."""
    with np.load(path) as shard:
        image = shard["left"]
        labels = shard["labels"]
        whole, is_calyx = (
            np.unpackbits(shard[name], axis=-1, count=labels.shape[1]).astype(bool)
            for name in ("whole", "is_calyx")
        )
    return Window(image, labels, whole, is_calyx=is_calyx)


def make_photo_window(
    image: ImageU8, labels: ImageU8, boxes: F32, unknown: F32, mask_count: int = 0
) -> Window:
    """Build the window of a labeled photo, in which distant fruit and occluded parts are unknown.

    People label only the nearest tree, and only the visible part of each fruit.
    """
    whole = np.broadcast_to(np.False_, (mask_count, *labels.shape))
    window = Window(image, labels, whole, boxes, unknown)
    labeled = get_all_boxes(window)
    widths = np.sqrt(np.prod(labeled[:, 2:] - labeled[:, :2], axis=1))
    typical_px = float(np.median(widths)) if len(widths) else 0.0
    return replace(window, min_labeled_px=DISTANT_FRACTION * typical_px)


def get_all_boxes(window: Window) -> F32:
    """Return the (N, 4) boxes of all labeled fruit, including fruit that has a mask."""
    found = filter(None, find_objects(window.labels)) if len(window.whole) else ()
    masked = to_box_array([(x.start, y.start, x.stop, y.stop) for y, x in found])
    return np.concatenate([masked, window.boxes])


def compute_tight_box(mask: ImageU8) -> tuple[int, int, int, int]:
    """Return the pixel-edge x0, y0, x1, y1 of the pixels that are at least half covered."""
    x, y, width, height = cv2.boundingRect((mask > 127).astype(np.uint8))
    return x, y, x + width, y + height


@dataclass(frozen=True, slots=True)
class CropTransform:
    """The transform from a square of a window to a crop."""

    x: int
    y: int
    side: int
    """The side of the source square, in window pixels."""
    out: int
    """The side that the square fills in the crop, from the top left corner."""
    turns: int
    flip: bool

    def apply_to_image(self, array: ImageU8) -> ImageU8:
        """Apply the transform to an image, giving an antialiased (out, out[, 3]) array."""
        cut = array[self.y : self.y + self.side, self.x : self.x + self.side]
        interpolation = cv2.INTER_AREA if self.out < self.side else cv2.INTER_LINEAR
        resized = cv2.resize(cut, (self.out, self.out), interpolation=interpolation)
        turned = np.rot90(np.asarray(resized, dtype=np.uint8), self.turns)
        return np.ascontiguousarray(turned[:, ::-1] if self.flip else turned)

    def apply_to_boxes(self, boxes: F32) -> F32:
        """Apply the transform to (N, 4) boxes, without clipping them."""
        moved = (boxes - np.array([self.x, self.y] * 2, np.float32)) * (self.out / self.side)
        for _ in range(self.turns):
            x0, y0, x1, y1 = moved.T
            moved = np.stack([y0, self.out - x1, y1, self.out - x0], axis=1)
        if self.flip:
            moved = np.stack(
                [self.out - moved[:, 2], moved[:, 1], self.out - moved[:, 0], moved[:, 3]], axis=1
            )
        return np.asarray(moved, np.float32)


def _sample_start(focus: float, side: int, extent: int, rng: np.random.Generator) -> int:
    """Sample the start of a `side`-pixel span within `extent` that contains `focus`."""
    low = max(0, int(focus) - side + 1)
    high = min(extent - side, int(focus))
    return int(rng.integers(low, high + 1))


def _sample_focus(window: Window, rng: np.random.Generator) -> tuple[float, float]:
    """Sample an x, y position, usually on a fruit."""
    height, width = window.labels.shape
    fruit = np.flatnonzero(window.labels)
    spots = len(fruit) + len(window.boxes)
    if not spots or rng.random() > ON_FRUIT_FRACTION:
        return float(rng.integers(width)), float(rng.integers(height))
    if len(window.boxes) and (not len(fruit) or rng.random() < 0.25):
        x0, y0, x1, y1 = window.boxes[int(rng.integers(len(window.boxes)))]
        center = (x0 + x1) / 2, (y0 + y1) / 2
        return float(np.clip(center[0], 0, width - 1)), float(np.clip(center[1], 0, height - 1))
    row, column = divmod(int(rng.choice(fruit)), width)
    return float(column), float(row)


def sample_transform(
    window: Window, settings: CropSettings, rng: np.random.Generator
) -> CropTransform:
    """Sample a square of the window at a random scale, usually one that contains fruit."""
    height, width = window.labels.shape
    low, high = np.log(settings.min_scale), np.log(settings.max_scale)
    scale = float(np.exp(rng.uniform(low, high)))
    side = min(round(settings.size_px / scale), height, width)
    x, y = _sample_focus(window, rng)
    return CropTransform(
        x=_sample_start(x, side, width, rng),
        y=_sample_start(y, side, height, rng),
        side=side,
        out=min(round(side * scale), settings.size_px),
        turns=int(rng.choice(4, p=TURN_CHANCES)),
        flip=bool(rng.integers(0, 2)),
    )


def _pad(array: ImageU8, size: int, fill: int) -> ImageU8:
    extent = size - array.shape[0]
    if extent == 0:
        return array
    widths = ((0, extent), (0, extent), (0, 0))[: array.ndim]
    return np.pad(array, widths, constant_values=fill)


def cut_crop(window: Window, transform: CropTransform, size_px: int, fill: int = 40) -> Sample:
    """Cut a crop with its targets, padding it with a flat border if it is too small."""
    image = _pad(transform.apply_to_image(window.image), size_px, fill)
    kept, occluded = _crop_masks(window, transform, size_px)
    certain, uncertain = _clip_boxes(transform.apply_to_boxes(window.boxes), transform.out)
    _, unknown = _clip_boxes(
        transform.apply_to_boxes(window.unknown), transform.out, min_fraction=np.inf
    )
    boxes = [_mask_boxes(kept), certain, _mask_boxes(occluded), uncertain, unknown]
    min_labeled_px = window.min_labeled_px * transform.out / transform.side
    count = len(kept) + len(certain)
    return Sample(image, kept, np.concatenate(boxes), count, min_labeled_px)


def _crop_masks(window: Window, transform: CropTransform, size_px: int) -> tuple[ImageU8, ImageU8]:
    """Return the masks of sufficiently visible fruitlets, and of mostly occluded ones."""
    kept: list[ImageU8] = []
    occluded: list[ImageU8] = []
    zoom = (transform.out / transform.side) ** 2
    is_skin = np.True_ if window.is_calyx is None else ~window.is_calyx
    for index, whole in enumerate(window.whole, start=1):
        is_own = window.labels == index
        visible = transform.apply_to_image(is_own.astype(np.uint8) * 255)
        area = float(visible.sum()) / 255.0
        if visible.max() <= 127:
            continue
        outline = (
            transform.apply_to_image(whole.astype(np.uint8) * 255)
            if whole.any()
            else infer_amodal_mask(visible)
        )
        skin = transform.apply_to_image((is_own & is_skin).astype(np.uint8) * 255)
        masks = np.stack([_pad(each, size_px, 0) for each in (visible, outline, skin)])
        is_kept = area >= max(MIN_VISIBLE_PX, MIN_VISIBLE_FRACTION * whole.sum() * zoom)
        (kept if is_kept else occluded).append(masks)
    nothing = np.zeros((0, 3, size_px, size_px), np.uint8)
    return np.stack(kept) if kept else nothing, np.stack(occluded) if occluded else nothing


def infer_amodal_mask(visible: ImageU8) -> ImageU8:
    """Infer an (H, W) amodal mask from a visible one, or return an empty mask.

    A visible mask that is an ellipse is assumed to be the whole fruitlet.
    """
    y, x = np.nonzero(visible > 127)
    centered = np.stack([x - x.mean(), y - y.mean()]).astype(np.float64)
    spread = np.cov(centered) if len(x) > 1 else np.zeros((2, 2))
    if np.linalg.det(spread) <= 0:
        return np.zeros_like(visible)
    distance = np.einsum("in,ij,jn->n", centered, np.linalg.inv(spread), centered)
    inside = int((distance <= 4).sum())
    ellipse_px = 4 * np.pi * np.sqrt(np.linalg.det(spread))
    whole = inside / (len(x) + ellipse_px - inside) >= ELLIPSE_IOU
    return visible if whole else np.zeros_like(visible)


def _mask_boxes(masks: ImageU8) -> F32:
    return np.array([compute_tight_box(m[0]) for m in masks], np.float32).reshape(-1, 4)


def _clip_boxes(boxes: F32, side: int, min_fraction: float = MIN_BOX_FRACTION) -> tuple[F32, F32]:
    """Clip (N, 4) boxes to the crop; return those mostly inside and those partly inside."""
    inside = np.clip(boxes, 0, side)
    area = np.prod(inside[:, 2:] - inside[:, :2], axis=1)
    before = np.prod(boxes[:, 2:] - boxes[:, :2], axis=1).clip(1e-6)
    enough = (area >= MIN_BOX_AREA_PX) & (area >= min_fraction * before)
    sides = inside[:, 2:] - inside[:, :2]
    enough &= sides.max(axis=1) <= MAX_BOX_ASPECT * sides.min(axis=1)
    return inside[enough], inside[~enough & (area > 0)]
