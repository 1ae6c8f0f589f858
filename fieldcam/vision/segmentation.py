"""Instance segmentation with Mask R-CNN (paper Section III-D).

The graph outputs each mask as logits on a small grid spread evenly over its row of `mask_boxes`.
The logits are resampled only onto the mask's own window, never onto a full-size image.

The mask branch copes with unfamiliar fruit better than the detector does, which is used in two
ways. A faint detection, whose score is below the threshold, is sized if its outline is certain, so
that the operator can add it to the cluster. To outline fruit that was missed entirely, fieldcam's
own graph takes optional `extra_boxes`, (K, 4) in its input's pixels, and appends their masks to its
outputs.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Protocol, Self

import cv2
import numpy as np
import numpy.typing as npt

from fieldcam.errors import ModelError
from fieldcam.types import FloatMap, Floats, ImageU8, Instance, Mask, Region
from fieldcam.types.results import PointPx
from fieldcam.vision.backbone import USUAL_PX_PER_MM, Backbone
from fieldcam.vision.model_registry import BACKBONE_PATH, SegmentationModel
from fieldcam.vision.onnx_session import (
    FEATURES,
    Arrays,
    Network,
    OnnxModel,
    Signature,
    to_network_input,
)

MIN_FAINT_SCORE = 0.35
"""The minimum score of a faint detection. At 0.2, leaves give every real frame a CONFIRM."""
MIN_AREA_PX = 30
"""Smaller visible masks are specks, about 1.4 mm across at working distance."""
MAX_COVERED = 0.6
"""An instance is a duplicate if a higher-scoring one covers more than this fraction of it."""
MIN_FRUIT_VISIBLE = 0.6
"""The predicted visible fraction below which a box holds no fruit. It is trained to be 0 there."""
MAX_FRUIT_SIDE_MM = 30.0
"""A larger outline with a low score is assumed to be a leaf."""
EXTRA_BOXES = "extra_boxes"
POINT_BOX_SIDES_MM = (5.5, 7.5, 10.5, 14.5, 19.5, 27.0)
"""The sides of the squares that are tried around a point."""
POINT_REFINEMENTS = 2
POINT_REACH_MM = 45.0
"""Half the side of the region that the network sees around a point."""
MAX_POINT_WIDTH_SD = 0.06
"""The predicted relative width error above which an outline at a point is not that of a fruit."""
MIN_POINT_SCORE = 0.3
"""Some leaves and buds have a certain outline too, but they get a lower score."""


@dataclass(frozen=True, slots=True, eq=False)
class Detections:
    """The detections in an image, in image coordinates."""

    instances: tuple[Instance, ...]
    """The fruitlets, highest score first."""
    faint_px: tuple[tuple[float, float], ...]
    """The centers (x, y) of faint detections that do not count as fruitlets."""


class Segmentation(Protocol):
    """A fruitlet detector. `px_per_mm` is an image's resolution at the range of the fruit."""

    def segment(self, image: ImageU8, region: Region, px_per_mm: float) -> Detections:
        """Detect fruitlets in a region of an (H, W, 3) or (H, W) image."""
        ...

    def outline_at(self, image: ImageU8, point_px: PointPx, px_per_mm: float) -> Instance | None:
        """Outline the fruit at a point, or return None if there is none."""
        ...


def get_signature(has_backbone: bool) -> Signature:
    """Return the signature of a graph that takes the backbone's features, or only the image."""
    inputs = {"image", FEATURES} if has_backbone else {"image"}
    outputs = {"boxes", "scores", "mask_boxes", "mask_logits"}
    return Signature(frozenset(inputs), frozenset(outputs), channel_axis=0)


class Segmenter:
    """The Mask R-CNN detector, which resizes images by `scale` first."""

    def __init__(
        self,
        network: Network,
        score_threshold: float,
        scale: float = 1.0,
        backbone: Backbone | None = None,
        max_faint_width_sd: float = 0.0,
    ) -> None:
        self.network = network
        self._score_threshold = score_threshold
        self._scale = scale
        self.backbone = backbone
        self._max_faint_width_sd = max_faint_width_sd

    @classmethod
    def from_model(cls, model: SegmentationModel, threads: int | None = None) -> Self:
        """Create a segmenter from a model file and its manifest entry."""
        has_backbone = model.backbone_sha256 is not None
        return cls(
            OnnxModel(model.path, get_signature(has_backbone), threads),
            model.score_threshold,
            model.scale,
            Backbone.from_file(BACKBONE_PATH, threads) if has_backbone else None,
            model.max_faint_width_sd,
        )

    def segment(
        self, image: ImageU8, region: Region | None = None, px_per_mm: float = USUAL_PX_PER_MM
    ) -> Detections:
        """Detect fruitlets in an (H, W, 3) or (H, W) image, or in a region of it."""
        height, width = image.shape[:2]
        region = region or Region.whole(width, height)
        inputs = self.make_inputs(image[region.slices], px_per_mm)
        raw = self._run(inputs, region)
        # Frozen DINOv2 features of perfectly even areas are noise, which can look like fruit.
        raw = replace(raw, scores=raw.scores * [_has_shading(image, box) for box in raw.boxes_px])
        found = decode_instances(
            raw, region, self._score_threshold, self._max_faint_width_sd, px_per_mm
        )
        found = tuple(_describe(instance, inputs, region) for instance in found)
        return Detections(found, find_faint_centers(raw, found, self._score_threshold))

    def outline_at(
        self, image: ImageU8, point_px: PointPx, px_per_mm: float = USUAL_PX_PER_MM
    ) -> Instance | None:
        """Outline the fruit at a point without the detector, or return None if there is none.

        The fruit's size is unknown, so squares of several sizes are tried. Each is refined by
        replacing it with the bounding box of its mask. The most certain outline wins.

        Raises:
            ModelError: If the network cannot outline boxes that it is given.
        """
        if self.backbone is None:
            raise ModelError(
                "This segmentation network cannot measure from a point.",
                "Use the bundled network, or one made with `python -m export train-segmentation`.",
            )
        whole = Region.whole(image.shape[1], image.shape[0])
        region = Region.around([point_px], POINT_REACH_MM * px_per_mm).intersect(whole)
        inputs = self.make_inputs(image[region.slices], px_per_mm)
        halves = np.array(POINT_BOX_SIDES_MM)[:, None] * px_per_mm / 2 * (-1, -1, 1, 1)
        boxes_px = np.tile(point_px, 2) + 0.5 + halves
        candidates = []
        for _ in range(POINT_REFINEMENTS + 1):
            raw = self._run(inputs, region, boxes_px)
            indices = range(len(raw.scores) - len(boxes_px), len(raw.scores))
            decoded = (_decode_instance(raw, index, region) for index in indices)
            candidates = [
                instance
                for instance in decoded
                if instance and instance.visible.area_px >= MIN_AREA_PX
            ]
            if not candidates:
                return None
            tight = (instance.visible.tight.region for instance in candidates)
            boxes_px = np.unique([(box.x0, box.y0, box.x1, box.y1) for box in tight], axis=0)
        fruit = [
            instance
            for instance in candidates
            if instance.score >= MIN_POINT_SCORE
            and _has_fruit_outline(instance, MAX_POINT_WIDTH_SD, px_per_mm)
            and _covers(instance, point_px)
        ]
        best = min(fruit, key=lambda instance: instance.width_sd or 0.0, default=None)
        return best and _describe(replace(best, is_detected=False), inputs, region)

    def make_inputs(self, crop: ImageU8, px_per_mm: float = USUAL_PX_PER_MM) -> Arrays:
        """Return the graph's inputs for an (H, W, 3) or (H, W) image."""
        features = (
            {} if self.backbone is None else {FEATURES: self.backbone.encode(crop, px_per_mm)}
        )
        if self._scale != 1.0:
            size = (round(crop.shape[1] * self._scale), round(crop.shape[0] * self._scale))
            crop = np.asarray(cv2.resize(crop, size, interpolation=cv2.INTER_AREA), np.uint8)
        return {"image": to_network_input(crop), **features}

    def _run(self, inputs: Arrays, region: Region, boxes_px: Floats | None = None) -> RawInstances:
        """Run the graph on the inputs of a region, with optional (K, 4) extra boxes to outline."""
        _, height, width = inputs["image"].shape
        grow = np.array([region.width / width, region.height / height] * 2)
        shift = np.array([region.x0, region.y0] * 2)
        if boxes_px is not None:
            inputs = {**inputs, EXTRA_BOXES: ((boxes_px - shift) / grow).astype(np.float32)}
        output = self.network.run(inputs)
        return RawInstances(
            boxes_px=output["boxes"] * grow + shift,
            scores=output["scores"],
            mask_boxes_px=output["mask_boxes"] * grow + shift,
            mask_logits=output["mask_logits"],
            seen_fractions=output.get("visible_fractions"),
            width_sds=output.get("width_sds"),
        )


def _describe(instance: Instance, inputs: Arrays, region: Region) -> Instance:
    """Add the mean of a region's backbone features over an instance's mask, if there are any."""
    if (features := inputs.get(FEATURES)) is None:
        return instance
    rows, columns = np.nonzero(instance.visible.window)
    _, height, width = features.shape
    cells = (rows + instance.visible.y0 - region.y0) * height // region.height * width
    cells += (columns + instance.visible.x0 - region.x0) * width // region.width
    used, counts = np.unique(cells, return_counts=True)
    mean = features.reshape(len(features), -1)[:, used] @ (counts / counts.sum())
    return replace(instance, appearance=mean.astype("<f2").tobytes())


def _has_shading(image: ImageU8, box_px: Floats) -> bool:
    """Return whether a box has any level between its darkest and its brightest, as photos do."""
    x0, y0, x1, y1 = (max(round(edge_px), 0) for edge_px in box_px)
    patch = image[y0 : y1 + 1, x0 : x1 + 1]
    darkest = patch.min(axis=(0, 1), initial=255)
    brightest = patch.max(axis=(0, 1), initial=0)
    return bool(((patch > darkest) & (patch < brightest)).any())


def _has_fruit_outline(candidate: Instance, max_width_sd: float, px_per_mm: float) -> bool:
    """Return whether the mask head alone shows that a candidate is a fruit."""
    x0, y0, x1, y1 = candidate.box_px
    return (
        max(x1 - x0, y1 - y0) <= MAX_FRUIT_SIDE_MM * px_per_mm
        and (candidate.seen_fraction or 0.0) >= MIN_FRUIT_VISIBLE
        and (candidate.width_sd or 0.0) <= max_width_sd
    )


def _covers(instance: Instance, point_px: PointPx) -> bool:
    """Return whether a point is on a fruitlet, including its occluded part."""
    logits = instance.visible_logits if instance.whole_logits is None else instance.whole_logits
    return replace(instance.visible, window=logits > 0).covers(point_px)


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
    raw: RawInstances,
    region: Region,
    score_threshold: float,
    max_faint_width_sd: float = 0.0,
    px_per_mm: float = USUAL_PX_PER_MM,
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
        elif _has_fruit_outline(instance, max_faint_width_sd, px_per_mm):
            found.append(replace(instance, is_detected=False))
    single = _remove_duplicates(found)
    return tuple(f for f in resolve_overlaps(single) if f.visible.area_px >= MIN_AREA_PX)


def find_faint_centers(
    raw: RawInstances, found: Sequence[Instance], score_threshold: float
) -> tuple[tuple[float, float], ...]:
    """Return the centers of low-scoring boxes, except those inside a fruitlet's box."""
    low = (raw.scores >= MIN_FAINT_SCORE) & (raw.scores < score_threshold)
    centers = (raw.boxes_px[low, :2] + raw.boxes_px[low, 2:]) / 2
    boxes = [instance.box_px for instance in found]
    return tuple(
        (float(x), float(y))
        for x, y in centers
        if not any(x0 <= x <= x1 and y0 <= y <= y1 for x0, y0, x1, y1 in boxes)
    )


def _decode_instance(raw: RawInstances, index: int, region: Region) -> Instance | None:
    """Convert one network detection to image-resolution masks, or None if it is tiny."""
    box = tuple(float(v) for v in raw.mask_boxes_px[index])
    left, top = map(math.floor, box[:2])
    right, bottom = map(math.ceil, box[2:])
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
    return [
        replace(f, visible=replace(f.visible, window=logits > 0), visible_logits=logits)
        for f, logits in zip(found, lead, strict=True)
    ]


def is_cut(instance: Instance, region: Region) -> bool:
    """Return whether the visible mask touches the border of the searched region."""
    seen = instance.visible.tight
    return seen.area_px > 0 and seen.region.intersect(region.expand(-1)) != seen.region


def _remove_duplicates(found: Sequence[Instance]) -> list[Instance]:
    kept: list[Instance] = []
    for candidate in found:
        if not any(_is_duplicate(candidate, other) for other in kept):
            kept.append(candidate)
    return kept


def _is_duplicate(candidate: Instance, kept: Instance) -> bool:
    """Return whether a kept mask largely covers a candidate, or a faint candidate covers it."""
    if not candidate.is_detected:
        smaller_px = min(candidate.visible.area_px, kept.visible.area_px)
        return candidate.visible.count_overlap_px(kept.visible) > MAX_COVERED * smaller_px
    return (
        candidate.visible.count_overlap_px(kept.visible) > MAX_COVERED * candidate.visible.area_px
    )
