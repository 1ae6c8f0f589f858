"""Instance segmentation with Mask R-CNN (paper Section III-D).

The graph outputs each mask as logits on a small grid spread evenly over `mask_box`. The logits are
resampled only onto the mask's own window, never onto a full-size image.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Protocol, Self

import cv2
import numpy as np
import numpy.typing as npt

from fieldcam.types import FloatMap, ImageU8, Instance, Mask, Region
from fieldcam.vision.model_registry import SegmentationModel
from fieldcam.vision.onnx_session import Network, OnnxModel, Signature, to_network_input

SIGNATURE = Signature(
    frozenset({"image"}),
    frozenset({"boxes", "scores", "mask_boxes", "mask_logits"}),
    channel_axis=0,
)
MIN_FAINT_SCORE = 0.2
"""The minimum score of a faint detection, which is noted but not counted as a fruitlet."""
MIN_AREA_PX = 30
"""Smaller visible masks are specks, about 1.4 mm across at working distance."""
MAX_COVERED = 0.6
"""An instance is a duplicate if a higher-scoring one covers more than this fraction of it."""


@dataclass(frozen=True, slots=True, eq=False)
class Detections:
    """The detections in an image, in image coordinates."""

    instances: tuple[Instance, ...]
    """The fruitlets, highest score first."""
    faint_px: tuple[tuple[float, float], ...]
    """The centers (x, y) of detections that scored below the threshold."""


class Segmentation(Protocol):
    """A fruitlet detector."""

    def segment(self, image: ImageU8, region: Region | None = None) -> Detections:
        """Detect fruitlets in an (H, W, 3) or (H, W) image, or in a region of it."""
        ...


class Segmenter:
    """The Mask R-CNN detector, which resizes images by `scale` first."""

    def __init__(self, network: Network, score_threshold: float, scale: float = 1.0) -> None:
        self._network, self._score_threshold, self._scale = network, score_threshold, scale

    @classmethod
    def from_model(cls, model: SegmentationModel) -> Self:
        """Create a segmenter from a model file and its manifest entry."""
        return cls(OnnxModel(model.path, SIGNATURE), model.score_threshold, model.scale)

    def segment(self, image: ImageU8, region: Region | None = None) -> Detections:
        """Detect fruitlets in an (H, W, 3) or (H, W) image, or in a region of it."""
        height, width = image.shape[:2]
        region = region or Region.whole(width, height)
        crop = image[region.slices]
        if self._scale != 1.0:
            size = (round(region.width * self._scale), round(region.height * self._scale))
            crop = np.asarray(cv2.resize(crop, size, interpolation=cv2.INTER_AREA), np.uint8)
        output = self._network.run({"image": to_network_input(crop)})
        grow = np.array([region.width / crop.shape[1], region.height / crop.shape[0]] * 2)
        shift = np.array([region.x0, region.y0] * 2)
        raw = RawInstances(
            boxes_px=output["boxes"] * grow + shift,
            scores=output["scores"],
            mask_boxes_px=output["mask_boxes"] * grow + shift,
            mask_logits=output["mask_logits"],
            seen_fractions=output.get("visible_fractions"),
            width_sds=output.get("width_sds"),
        )
        found = decode_instances(raw, region, self._score_threshold)
        return Detections(found, find_faint_centers(raw, found, self._score_threshold))


@dataclass(frozen=True, slots=True, eq=False)
class RawInstances:
    """The graph's outputs, with boxes in image pixels."""

    boxes_px: npt.NDArray[np.floating]
    """(N, 4) x0, y0, x1, y1 of the visible parts, as edges: pixel i spans i to i + 1."""
    scores: npt.NDArray[np.floating]
    """(N,)."""
    mask_boxes_px: npt.NDArray[np.floating]
    """(N, 4) extents of the mask grids, in the same edge coordinates."""
    mask_logits: npt.NDArray[np.floating]
    """(N, C, M, M). Channel 0 is the visible mask, and the optional channel 1 the amodal mask."""
    seen_fractions: npt.NDArray[np.floating] | None = None
    """(N,) visible fractions, or None if the network does not predict them."""
    width_sds: npt.NDArray[np.floating] | None = None
    """(N,) relative standard deviations of the amodal width, or None if they are not predicted."""


def decode_instances(
    raw: RawInstances, region: Region, score_threshold: float
) -> tuple[Instance, ...]:
    """Turn the graph's outputs into instances with disjoint visible masks."""
    keep = np.flatnonzero(raw.scores >= score_threshold)
    order = keep[np.argsort(-raw.scores[keep], kind="stable")]
    found = [_decode_instance(raw, int(i), region) for i in order]
    single = _remove_duplicates([f for f in found if f is not None])
    return tuple(f for f in resolve_overlaps(single) if f.visible.area_px >= MIN_AREA_PX)


def find_faint_centers(
    raw: RawInstances, found: Sequence[Instance], score_threshold: float
) -> tuple[tuple[float, float], ...]:
    """Return the centers of low-scoring boxes, except those inside a fruitlet's box."""
    low = (raw.scores >= MIN_FAINT_SCORE) & (raw.scores < score_threshold)
    centers = (raw.boxes_px[low, :2] + raw.boxes_px[low, 2:]) / 2
    return tuple((float(x), float(y)) for x, y in centers if not _is_inside_any(x, y, found))


def _is_inside_any(x: float, y: float, found: Sequence[Instance]) -> bool:
    """Return whether an image point lies within the bounding box of any instance."""
    boxes = (instance.box_px for instance in found)
    return any(x0 <= x <= x1 and y0 <= y <= y1 for x0, y0, x1, y1 in boxes)


def _decode_instance(raw: RawInstances, index: int, region: Region) -> Instance | None:
    """Convert one network detection to image-resolution masks, or None if it is tiny."""
    box = tuple(float(v) for v in raw.mask_boxes_px[index])
    (left, top), (right, bottom) = map(math.floor, box[:2]), map(math.ceil, box[2:])
    window = Region(left, top, right, bottom).intersect(region)
    if min(window.width, window.height) < 2:
        return None
    logits = [resample(cells, box, window) for cells in raw.mask_logits[index]]
    x0, y0, x1, y1 = (float(v) for v in raw.boxes_px[index])
    return Instance(
        box_px=(x0, y0, x1, y1),
        score=float(raw.scores[index]),
        visible=Mask(window.x0, window.y0, logits[0] > 0),
        visible_logits=logits[0],
        whole_logits=logits[1] if len(logits) > 1 else None,
        seen_fraction=None if raw.seen_fractions is None else float(raw.seen_fractions[index]),
        width_sd=None if raw.width_sds is None else float(raw.width_sds[index]),
    )


def resample(cells: npt.NDArray[np.floating], box: Sequence[float], window: Region) -> FloatMap:
    """Interpolate mask logits bilinearly at the pixels of a window.

    `cells` is (M, M). As in RoIAlign, cell k is centered at (k + 1/2) / M of the box's width and
    pixel i at i + 1/2. Values are clamped beyond the outermost cell centers.
    """
    rows = _interpolation_weights(cells.shape[0], box[1], box[3], window.y0, window.y1)
    columns = _interpolation_weights(cells.shape[1], box[0], box[2], window.x0, window.x1)
    return np.asarray(rows @ cells.astype(np.float64) @ columns.T, dtype=np.float32)


def _interpolation_weights(
    cells: int, low: float, high: float, first: int, last: int
) -> npt.NDArray[np.float64]:
    """Return the (pixels, cells) linear interpolation weights along one axis."""
    position = (np.arange(first, last) + 0.5 - low) / (high - low) * cells - 0.5
    position = np.clip(position, 0, cells - 1)
    below = np.minimum(position.astype(int), cells - 2)
    weights = np.zeros((len(position), cells))
    pixels = np.arange(len(position))
    weights[pixels, below] = below + 1 - position
    weights[pixels, below + 1] = position - below
    return weights


def resolve_overlaps(found: Sequence[Instance]) -> list[Instance]:
    """Assign each pixel to the instance with the highest probability there.

    Each logit is capped at its lead over the other instances, which preserves the boundary between
    two fruitlets with subpixel accuracy. The authors instead assign the pixel to the detection with
    the higher score.
    """
    lead = [f.visible_logits.copy() for f in found]
    for i, first in enumerate(found):
        for j in range(i):
            second = found[j]
            shared = first.visible.region.intersect(second.visible.region)
            at_first = shared.slices_in(first.visible.region)
            at_second = shared.slices_in(second.visible.region)
            margin = first.visible_logits[at_first] - second.visible_logits[at_second]
            lead[i][at_first] = np.minimum(lead[i][at_first], margin)
            lead[j][at_second] = np.minimum(lead[j][at_second], -margin)
    return [_with_logits(f, logits) for f, logits in zip(found, lead, strict=True)]


def is_cut(instance: Instance, region: Region) -> bool:
    """Return whether the visible mask touches the border of the searched region."""
    seen = instance.visible.tight
    return seen.area_px > 0 and seen.region.intersect(region.expand(-1)) != seen.region


def _remove_duplicates(found: Sequence[Instance]) -> list[Instance]:
    """Drop each detection whose mask is largely covered by an earlier one in the list."""
    kept: list[Instance] = []
    for candidate in found:
        area = max(candidate.visible.area_px, 1)
        covered = (candidate.visible.count_overlap_px(other.visible) for other in kept)
        if all(shared_px <= MAX_COVERED * area for shared_px in covered):
            kept.append(candidate)
    return kept


def _with_logits(instance: Instance, logits: FloatMap) -> Instance:
    """Return the instance with new mask logits and the visible mask where they exceed 0."""
    mask = instance.visible
    return replace(instance, visible=Mask(mask.x0, mask.y0, logits > 0), visible_logits=logits)
