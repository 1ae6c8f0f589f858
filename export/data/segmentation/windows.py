"""Labeled images, from which the segmentation network's batches are cut.

Fruit may be labeled by masks or by boxes only, and some regions may be ignored. Coordinates are
those of pixel edges: pixel i spans i to i + 1.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from enum import IntEnum

import cv2
import numpy as np
import numpy.typing as npt
from scipy.ndimage import find_objects

from fieldcam.types import BoolMask, ImageU8

F32 = npt.NDArray[np.float32]
Box = tuple[float, float, float, float]
"""x0, y0, x1, y1."""

ELLIPSE_IOU = 0.92
"""A mask with at least this IoU with its moment ellipse is considered unoccluded."""
DISTANT_FRACTION = 0.55
"""In a photo, fruit narrower than this fraction of the median labeled one counts as distant."""
MIN_BOX_AREA_PX = 300.0
MAX_ASPECT = 1.7
"""A more elongated box or mask holds only a sliver of a round fruit."""
UNKNOWN_CORE = (np.nan,) * 5


class Part(IntEnum):
    """What a rendered pixel shows, apart from which fruitlet it belongs to."""

    OTHER = 0
    CALYX = 1
    """A calyx, which hides the skin."""
    BACKDROP = 2
    """Whatever is well behind all fruit, and may be replaced by a photo."""


def to_box_array(boxes: Sequence[Box] = ()) -> F32:
    """Convert boxes to an (N, 4) float32 array."""
    return np.array(boxes, np.float32).reshape(-1, 4)


def list_surroundings(box: Box, width: int, height: int) -> F32:
    """Return four boxes that cover an image, except for one box."""
    x0, y0, x1, y1 = box
    around = (0, 0, x0, height), (x1, 0, width, height), (0, 0, width, y0), (0, y1, width, height)
    return np.maximum(to_box_array(around), 0)


@dataclass(frozen=True, slots=True, eq=False)
class Window:
    """One image with its fruit masks, box-only labels and ignore regions."""

    image: ImageU8
    """(H, W, 3) RGB."""
    labels: ImageU8
    """(H, W) label map: 0 for background, k for the visible pixels of fruitlet k."""
    cores: F32 = field(default_factory=lambda: np.zeros((0, 5), np.float32))
    """(K, 5) whole outlines of the fruitlets in `labels`, with NaN if one is unknown.

    Each is an ellipse: its center's x and y, its long and short radius, and the long one's angle.
    """
    boxes: F32 = field(default_factory=to_box_array)
    """(B, 4) boxes of fruit that has no mask."""
    unknown: F32 = field(default_factory=to_box_array)
    """(U, 4) ignore regions, which may or may not be fruit."""
    min_labeled_px: float = 0.0
    """The width below which fruit may lack a label, because it hangs on a more distant tree."""
    parts: ImageU8 | None = None
    """(H, W) the `Part` at each pixel of a render, or None for a photo."""


def make_photo_window(
    image: ImageU8, boxes: F32, unknown: F32, masks: Sequence[BoolMask] = ()
) -> Window:
    """Build the window of a labeled photo, in which distant fruit and occluded parts are unknown.

    People label only the nearest tree, and only the visible part of each fruit.
    """
    labels = np.zeros(image.shape[:2], np.uint8)
    for number, mask in enumerate(masks, 1):
        labels[mask] = number
    cores = np.array([fit_core(mask) for mask in masks], np.float32).reshape(-1, 5)
    window = Window(image, labels, cores, boxes, unknown)
    labeled = get_all_boxes(window)
    widths = np.sqrt(np.prod(labeled[:, 2:] - labeled[:, :2], axis=1))
    typical_px = float(np.median(widths)) if len(widths) else 0.0
    return replace(window, min_labeled_px=DISTANT_FRACTION * typical_px)


def get_all_boxes(window: Window) -> F32:
    """Return the (K + B, 4) boxes of all fruit. A mask that others cover has an empty box."""
    found = find_objects(window.labels, len(window.cores)) if len(window.cores) else ()
    masked = [
        (at[1].start, at[0].start, at[1].stop, at[0].stop) if at else (0,) * 4 for at in found
    ]
    return np.concatenate([np.array(masked, np.float32).reshape(-1, 4), window.boxes])


def compute_tight_box(mask: ImageU8) -> tuple[int, int, int, int]:
    """Return the pixel-edge x0, y0, x1, y1 of the pixels that are at least half covered."""
    x, y, width, height = cv2.boundingRect((mask > 127).astype(np.uint8))
    return x, y, x + width, y + height


def fit_core(visible: BoolMask) -> tuple[float, ...]:
    """Return the ellipse of an (H, W) mask, or `UNKNOWN_CORE` if something seems to hide a part."""
    points = np.argwhere(visible)[:, ::-1] + 0.5
    if len(points) < 2:
        return UNKNOWN_CORE
    center = points.mean(axis=0)
    variances, axes = np.linalg.eigh(np.cov(points.T, bias=True))
    if variances[1] >= MAX_ASPECT**2 * variances[0]:
        return UNKNOWN_CORE
    radii = 2 * np.sqrt(variances)
    inside = (np.linalg.norm((points - center) @ axes / radii, axis=1) <= 1).sum()
    if inside / (len(points) + np.pi * radii.prod() - inside) < ELLIPSE_IOU:
        return UNKNOWN_CORE
    return *center, radii[1], radii[0], np.arctan2(axes[1, 1], axes[0, 1])


def keep_whole_masks(window: Window) -> Window:
    """Return a window in which the fruit with an unknown core has only its box."""
    is_whole = np.isfinite(window.cores[:, 0])
    numbers = np.r_[0, is_whole.cumsum() * is_whole].astype(np.uint8)
    boxes = np.concatenate([get_all_boxes(window)[: len(is_whole)][~is_whole], window.boxes])
    return replace(window, labels=numbers[window.labels], cores=window.cores[is_whole], boxes=boxes)


def ignore_slivers(window: Window) -> Window:
    """Turn the boxes of round fruit into ignore regions if they are tiny or elongated.

    They hold a speck or a sliver of a fruit, which would teach the detector to see leaves.
    """
    short_px, long_px = np.sort(window.boxes[:, 2:] - window.boxes[:, :2]).T
    is_kept = (short_px * long_px >= MIN_BOX_AREA_PX) & (long_px <= MAX_ASPECT * short_px)
    unknown = np.concatenate([window.unknown, window.boxes[~is_kept]])
    return replace(window, boxes=window.boxes[is_kept], unknown=unknown)
