"""Instance segmentation with Mask R-CNN (paper Section III-D).

The graph outputs each mask as logits on a small grid spread evenly over `mask_box`. The logits are
resampled only onto the mask's own window, never onto a full-size image.

The mask head copes with unfamiliar fruit better than the detector does, which is used in two ways.
A faint detection, whose score is below the threshold, counts as a fruitlet if its outline is
certain. To outline fruit that was missed entirely, fieldcam's own graph takes optional
`extra_boxes`, (K, 4) in its input's pixels, and appends their masks to its outputs.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Protocol, Self

import cv2
import numpy as np
import numpy.typing as npt

from fieldcam.errors import ModelError
from fieldcam.types import FloatMap, Floats, ImageU8, Instance, Mask, Region
from fieldcam.vision.model_registry import SegmentationModel
from fieldcam.vision.onnx_session import Network, OnnxModel, Signature, to_network_input

PointPx = tuple[float, float]
"""An x, y position in image pixels."""
SIGNATURE = Signature(
    frozenset({"image"}),
    frozenset({"boxes", "scores", "mask_boxes", "mask_logits"}),
    channel_axis=0,
)
MIN_FAINT_SCORE = 0.2
"""The minimum score of a faint detection."""
MIN_AREA_PX = 30
"""Smaller visible masks are specks, about 1.4 mm across at working distance."""
MAX_COVERED = 0.6
"""An instance is a duplicate if a higher-scoring one covers more than this fraction of it."""
MIN_FRUIT_VISIBLE = 0.6
"""The predicted visible fraction below which a box holds no fruit. It is trained to be 0 there."""
MAX_FRUIT_SIDE_PX = 110
"""A larger outline (30 mm at working distance) with a low score is assumed to be a leaf."""
EXTRA_BOXES = "extra_boxes"
POINT_BOX_SIDES_PX = (22, 30, 41, 56, 76, 104)
"""The squares that are tried around a point, for fruit of about 5 to 30 mm at working distance."""
POINT_REFINEMENTS = 3
POINT_REACH_PX = 112
"""Half the side of the region that the network sees around a point."""
MAX_POINT_WIDTH_SD = 0.05
"""The predicted relative width error above which an outline is not that of a fruit."""
MIN_POINT_SCORE = 0.02
"""The detector misses some fruit, but it gives leaves an even lower score."""
SURE_POINT_SCORE = 0.7
"""From this score on, a point is on fruit even if much of the fruit is hidden.

With these limits, 6 of 400 random points beside the fruit gave an outline, on the tuning renders
and validation photos.
"""


@dataclass(frozen=True, slots=True, eq=False)
class Detections:
    """The detections in an image, in image coordinates."""

    instances: tuple[Instance, ...]
    """The fruitlets, highest score first."""
    faint_px: tuple[tuple[float, float], ...]
    """The centers (x, y) of faint detections that do not count as fruitlets."""


class Segmentation(Protocol):
    """A fruitlet detector."""

    def segment(self, image: ImageU8, region: Region | None = None) -> Detections:
        """Detect fruitlets in an (H, W, 3) or (H, W) image, or in a region of it."""
        ...

    def add_point(self, image: ImageU8, found: Detections, point_px: PointPx) -> Detections:
        """Mark or add the fruitlet at a point, if there is one."""
        ...

    def outline_at(self, image: ImageU8, point_px: PointPx) -> Instance | None:
        """Outline the fruit at a point, or return None if there is none."""
        ...


class Segmenter:
    """The Mask R-CNN detector, which resizes images by `scale` first."""

    def __init__(
        self,
        network: Network,
        score_threshold: float,
        scale: float = 1.0,
        accepts_boxes: bool = False,
        max_faint_width_sd: float = 0.0,
    ) -> None:
        self._network, self._score_threshold, self._scale = network, score_threshold, scale
        self._accepts_boxes, self._max_faint_width_sd = accepts_boxes, max_faint_width_sd

    @classmethod
    def from_model(cls, model: SegmentationModel) -> Self:
        """Create a segmenter from a model file and its manifest entry."""
        network = OnnxModel(model.path, SIGNATURE)
        return cls(
            network,
            model.score_threshold,
            model.scale,
            model.accepts_boxes,
            model.max_faint_width_sd,
        )

    def segment(self, image: ImageU8, region: Region | None = None) -> Detections:
        """Detect fruitlets in an (H, W, 3) or (H, W) image, or in a region of it."""
        height, width = image.shape[:2]
        region = region or Region.whole(width, height)
        raw = self._run(image, region)
        found = decode_instances(raw, region, self._score_threshold, self._max_faint_width_sd)
        return Detections(found, find_faint_centers(raw, found, self._score_threshold))

    def add_point(self, image: ImageU8, found: Detections, point_px: PointPx) -> Detections:
        """Mark the fruitlet at a point as manual, outlining it first if it was not detected.

        A detection at the point keeps its outline unless the new one is clearly more certain and
        includes no other detection.

        Args:
            image: The (H, W, 3) or (H, W) image.
            found: The detections so far.
            point_px: A position inside the image.

        Returns:
            The updated detections, which are unchanged if there is no fruit at the point.

        Raises:
            ModelError: If the network cannot outline boxes that it is given.
        """
        instances = list(found.instances)
        new = self.outline_at(image, point_px)
        under = [
            k for k, each in enumerate(instances) if _covers(each, point_px, visible_only=True)
        ]
        spanned = [k for k, each in enumerate(instances) if new and _is_same_fruit(each, new)]
        if under or spanned:
            index = (under or spanned)[0]
            old = instances.pop(index)
            if new and spanned == [index] and _is_better_outline(new, old):
                old = _clip_to_others(replace(new, is_detected=old.is_detected), instances)
            instances.insert(index, replace(old, is_manual=True))
        elif new is not None:
            instances.append(_clip_to_others(new, instances))
        else:
            return found
        manual = [each for each in instances if each.is_manual]
        faint_px = tuple(at for at in found.faint_px if not _is_inside_any(*at, manual))
        return Detections(tuple(instances), faint_px)

    def outline_at(self, image: ImageU8, point_px: PointPx) -> Instance | None:
        """Outline the fruit at a point without the detector, or return None if there is none.

        The fruit's size is unknown, so squares of several sizes are tried. Each is refined by
        replacing it with the bounding box of its mask. The most certain outline wins.

        Raises:
            ModelError: If the network cannot outline boxes that it is given.
        """
        if not self._accepts_boxes:
            raise ModelError(
                "This segmentation network cannot measure from a point.",
                "Use the bundled network, or one made with `python -m export train-segmentation`.",
            )
        whole = Region.whole(image.shape[1], image.shape[0])
        region = get_point_region(point_px).intersect(whole)
        halves = np.array(POINT_BOX_SIDES_PX)[:, None] / 2 * (-1, -1, 1, 1)
        boxes_px, candidates = np.tile(point_px, 2) + 0.5 + halves, []
        for _ in range(POINT_REFINEMENTS + 1):
            raw = self._run(image, region, boxes_px)
            indices = range(len(raw.scores) - len(boxes_px), len(raw.scores))
            decoded = (_decode_instance(raw, index, region) for index in indices)
            candidates = [each for each in decoded if each and each.visible.area_px >= MIN_AREA_PX]
            if not candidates:
                return None
            tight = (each.visible.tight.region for each in candidates)
            boxes_px = np.unique([(box.x0, box.y0, box.x1, box.y1) for box in tight], axis=0)
        fruit = [each for each in candidates if _is_fruit(each) and _covers(each, point_px)]
        best = min(fruit, key=lambda each: each.width_sd or 0.0, default=None)
        return best and replace(best, is_manual=True, is_detected=False)

    def _run(self, image: ImageU8, region: Region, boxes_px: Floats | None = None) -> RawInstances:
        """Run the graph on a region of the image, with optional (K, 4) extra boxes to outline."""
        crop = image[region.slices]
        if self._scale != 1.0:
            size = (round(region.width * self._scale), round(region.height * self._scale))
            crop = np.asarray(cv2.resize(crop, size, interpolation=cv2.INTER_AREA), np.uint8)
        grow = np.array([region.width / crop.shape[1], region.height / crop.shape[0]] * 2)
        shift = np.array([region.x0, region.y0] * 2)
        inputs = {"image": to_network_input(crop)}
        if boxes_px is not None:
            inputs[EXTRA_BOXES] = ((boxes_px - shift) / grow).astype(np.float32)
        output = self._network.run(inputs)
        return RawInstances(
            boxes_px=output["boxes"] * grow + shift,
            scores=output["scores"],
            mask_boxes_px=output["mask_boxes"] * grow + shift,
            mask_logits=output["mask_logits"],
            seen_fractions=output.get("visible_fractions"),
            width_sds=output.get("width_sds"),
        )


def get_point_region(point_px: PointPx) -> Region:
    """Return the square in which the fruit at a point is outlined. It may exceed the image."""
    x, y = round(point_px[0]), round(point_px[1])
    return Region(x, y, x, y).expand(POINT_REACH_PX)


def _is_fruit(candidate: Instance) -> bool:
    """Return whether an outline around a point looks like a fruit rather than foliage."""
    return candidate.score >= SURE_POINT_SCORE or (
        candidate.score >= MIN_POINT_SCORE and _has_fruit_outline(candidate, MAX_POINT_WIDTH_SD)
    )


def _has_fruit_outline(candidate: Instance, max_width_sd: float) -> bool:
    """Return whether the mask head alone shows that a candidate is a fruit."""
    x0, y0, x1, y1 = candidate.box_px
    return (
        max(x1 - x0, y1 - y0) <= MAX_FRUIT_SIDE_PX
        and (candidate.seen_fraction or 0.0) >= MIN_FRUIT_VISIBLE
        and (candidate.width_sd or 0.0) <= max_width_sd
    )


def _covers(instance: Instance, point_px: PointPx, visible_only: bool = False) -> bool:
    """Return whether a point is on a fruitlet, by default including its occluded part."""
    logits = instance.whole_logits
    if visible_only or logits is None:
        logits = instance.visible_logits
    column, row = round(point_px[0]) - instance.visible.x0, round(point_px[1]) - instance.visible.y0
    height, width = logits.shape
    return 0 <= row < height and 0 <= column < width and bool(logits[row, column] > 0)


def _is_same_fruit(one: Instance, other: Instance) -> bool:
    """Return whether the smaller of two visible masks lies largely inside the other."""
    smaller_px = min(one.visible.area_px, other.visible.area_px)
    return one.visible.count_overlap_px(other.visible) > MAX_COVERED * smaller_px


def _is_better_outline(new: Instance, old: Instance) -> bool:
    """Return whether a new outline is clearly more certain than a detection not yet pointed at."""
    return not old.is_manual and (new.width_sd or 0.0) < 0.8 * (old.width_sd or 0.0)


def _clip_to_others(new: Instance, others: Sequence[Instance]) -> Instance:
    """Clip a new mask where it overlaps the others, whose sizes must stay the same."""
    return resolve_overlaps([*others, new])[-1]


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
    raw: RawInstances, region: Region, score_threshold: float, max_faint_width_sd: float = 0.0
) -> tuple[Instance, ...]:
    """Turn the graph's outputs into instances with disjoint visible masks.

    A detection below `score_threshold` is kept, without `is_detected`, only if it has the outline
    of a fruit with a predicted relative width error of at most `max_faint_width_sd`.
    """
    is_candidate = raw.scores >= score_threshold
    if raw.width_sds is not None:
        is_candidate |= (raw.scores >= MIN_FAINT_SCORE) & (raw.width_sds <= max_faint_width_sd)
    keep = np.flatnonzero(is_candidate)
    order = keep[np.argsort(-raw.scores[keep], kind="stable")]
    found = []
    for instance in filter(None, (_decode_instance(raw, int(i), region) for i in order)):
        if instance.score >= score_threshold:
            found.append(instance)
        elif _has_fruit_outline(instance, max_faint_width_sd):
            found.append(replace(instance, is_detected=False))
    single = _remove_duplicates(found)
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
    """Drop each detection that duplicates an earlier one in the list."""
    kept: list[Instance] = []
    for candidate in found:
        if not any(_is_duplicate(candidate, other) for other in kept):
            kept.append(candidate)
    return kept


def _is_duplicate(candidate: Instance, kept: Instance) -> bool:
    """Return whether a kept mask largely covers a candidate, or a faint candidate covers it."""
    if not candidate.is_detected:
        return _is_same_fruit(candidate, kept)
    return (
        candidate.visible.count_overlap_px(kept.visible) > MAX_COVERED * candidate.visible.area_px
    )


def _with_logits(instance: Instance, logits: FloatMap) -> Instance:
    """Return the instance with new mask logits and the visible mask where they exceed 0."""
    mask = instance.visible
    return replace(instance, visible=Mask(mask.x0, mask.y0, logits > 0), visible_logits=logits)
