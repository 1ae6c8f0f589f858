"""The detector's losses for a whole batch at once. torchvision's own loop over the images.

Some boxes are neither fruit nor background, such as those of fruit that is almost fully occluded.
The anchors and proposals on them are excluded from the loss.
"""

from dataclasses import dataclass

import torch
from torch import Tensor
from torch.nn import functional as F
from torchvision.ops import roi_align

from export.models.detector import ANCHORS, CELL_UNITS, POOLED_CELLS, Detector

IGNORE_IOU = 0.3
IGNORE_COVER = 0.6
ANCHOR_IOUS = (0.25, 0.5)
"""An anchor is background below the first overlap, and fruit from the second."""
PROPOSAL_IOU = 0.45
NEGATIVE_ANCHORS, ANCHORS_PER_IMAGE = 200, 128
"""The total weight of an image's background anchors, and the divisor of its anchors' loss."""
BEST_PROPOSALS, RANDOM_PROPOSALS = 24, 40
HEAD_WEIGHTS = (10.0, 10.0, 5.0, 5.0)
"""torchvision's factors on the box head's offsets."""
HUBER_BETA = 1 / 9


@dataclass(frozen=True, slots=True, eq=False)
class Targets:
    """The labels of B images."""

    boxes: Tensor
    """(B, K, 4)"""
    kinds: Tensor
    """(B, K) positive for fruit, negative for ignore regions, and 0 for padding."""
    min_labeled: Tensor
    """(B,) the width below which fruit may lack a label."""

    def scale(self, factor: float) -> Targets:
        """Return the labels in other units."""
        return Targets(self.boxes * factor, self.kinds, self.min_labeled * factor)


def compute_areas(boxes: Tensor) -> Tensor:
    """Return the areas of (..., 4) boxes."""
    return (boxes[..., 2] - boxes[..., 0]) * (boxes[..., 3] - boxes[..., 1])


def compute_overlaps(first: Tensor, second: Tensor) -> Tensor:
    """Return the (B, N, K) areas that (B, N, 4) and (B, K, 4) boxes share."""
    one, other = first[:, :, None], second[:, None]
    across = one[..., 2].minimum(other[..., 2]) - one[..., 0].maximum(other[..., 0])
    down = one[..., 3].minimum(other[..., 3]) - one[..., 1].maximum(other[..., 1])
    return across.clamp(min=0) * down.clamp(min=0)


def match_boxes(candidates: Tensor, truth: Targets) -> tuple[Tensor, Tensor]:
    """Return the (B, N, K) IoUs of (B, N, 4) boxes with the fruit, and which may not be background.

    A small box may be distant fruit without a label, unless it lies on a labeled one.
    """
    shared = compute_overlaps(candidates, truth.boxes)
    areas = compute_areas(candidates)[:, :, None]
    ious = shared / (areas + compute_areas(truth.boxes)[:, None] - shared).clamp(min=1e-3)
    is_on = (shared > IGNORE_COVER * areas) | (ious > IGNORE_IOU)
    is_fruit = truth.kinds[:, None] > 0
    is_distant = (areas[..., 0] < truth.min_labeled[:, None] ** 2) & ~(is_on & is_fruit).any(2)
    return ious * is_fruit, (is_on & (truth.kinds[:, None] < 0)).any(2) | is_distant


def compute_detector_losses(
    detector: Detector, features: Tensor, truth: Targets
) -> dict[str, Tensor]:
    """Return the losses by name, for (B, C, h, w) features and labels in the detector's units."""
    level = detector.neck(features)
    (logits,), (offsets,) = detector.rpn.head([level])
    anchors = make_anchors(*level.shape[2:])
    logits = logits.float()
    offsets = offsets.float().permute(0, 2, 3, 1).reshape(len(level), -1, 4)
    with torch.no_grad():
        chosen = _choose_proposals(logits)[..., None]
        proposals = _decode(offsets.take_along_dim(chosen, 1), anchors[chosen[..., 0]])
        proposals = proposals.clamp(0, CELL_UNITS * max(level.shape[2:]))
    objectness = logits.permute(0, 2, 3, 1).flatten(1)
    return {
        "proposals": _compute_anchor_loss(objectness, offsets, anchors[None], truth),
        **_compute_head_losses(detector, level.float(), proposals, truth),
    }


def make_anchors(rows: int, columns: int) -> Tensor:
    """Return the (rows * columns * A, 4) anchors, in the order of torchvision's generator."""
    y, x = torch.meshgrid(torch.arange(rows), torch.arange(columns), indexing="ij")
    centers = CELL_UNITS * torch.stack([x, y, x, y], 2)[:, :, None]
    reaches = (torch.tensor(ANCHORS)[:, None] / 2).round() * torch.tensor([-1, -1, 1, 1])
    return (centers + reaches).reshape(-1, 4)


def _choose_proposals(logits: Tensor) -> Tensor:
    """Return the indices of the highest peaks of (B, A, h, w) logits, and of random likely anchors.

    This stands in for non-maximum suppression, which cannot be batched.
    """
    is_peak = logits == F.max_pool2d(logits.amax(1, keepdim=True), 3, 1, 1)
    peaks = logits.masked_fill(~is_peak, -torch.inf).permute(0, 2, 3, 1).flatten(1)
    gumbel = -torch.empty_like(peaks).exponential_().log()
    likely = 0.8 * logits.clamp(max=1).permute(0, 2, 3, 1).flatten(1) + gumbel
    return torch.cat([peaks.topk(BEST_PROPOSALS).indices, likely.topk(RANDOM_PROPOSALS).indices], 1)


def _compute_anchor_loss(
    logits: Tensor, offsets: Tensor, anchors: Tensor, truth: Targets
) -> Tensor:
    ious, is_unknown = match_boxes(anchors, truth)
    best, nearest = ious.max(2)
    is_best_for_fruit = ((ious == ious.amax(1, keepdim=True)) & (ious > 0.1)).any(2)
    is_fruit = (best >= ANCHOR_IOUS[1]) | is_best_for_fruit
    is_background = (best < ANCHOR_IOUS[0]) & ~is_fruit & ~is_unknown
    weights = is_fruit + is_background * (NEGATIVE_ANCHORS / anchors.shape[1])
    entropy = F.binary_cross_entropy_with_logits(logits, is_fruit.float(), weights, reduction="sum")
    wanted = _encode(truth.boxes.take_along_dim(nearest[..., None], 1), anchors)
    misfit = F.smooth_l1_loss(offsets, wanted, beta=HUBER_BETA, reduction="none").sum(2)
    return (entropy + (misfit * is_fruit).sum()) / (ANCHORS_PER_IMAGE * len(logits))


def _compute_head_losses(
    detector: Detector, level: Tensor, proposals: Tensor, truth: Targets
) -> dict[str, Tensor]:
    ious, is_unknown = match_boxes(proposals, truth)
    best, nearest = ious.max(2)
    is_fruit = (best >= PROPOSAL_IOU).flatten()
    is_known = is_fruit | ~is_unknown.flatten()
    images = torch.arange(len(level)).repeat_interleave(proposals.shape[1])
    rois = torch.cat([images[:, None], proposals.flatten(0, 1)], 1)
    pooled = roi_align(level.contiguous(), rois, POOLED_CELLS, 1 / CELL_UNITS, 1)
    scores, offsets = detector.box_heads.box_predictor(detector.box_heads.box_head(pooled))
    entropy = F.cross_entropy(scores.float(), is_fruit.long(), reduction="none")
    wanted = _encode(truth.boxes.take_along_dim(nearest[..., None], 1), proposals).flatten(0, 1)
    wanted = wanted * torch.tensor(HEAD_WEIGHTS)
    misfit = F.smooth_l1_loss(offsets[:, 4:].float(), wanted, beta=HUBER_BETA, reduction="none")
    count = is_known.sum().clamp(min=1)
    return {
        "classes": (entropy * is_known).sum() / count,
        "boxes": 0.5 * (misfit.sum(1) * is_fruit).sum() / count,
    }


def _split(boxes: Tensor) -> tuple[Tensor, Tensor]:
    """Return the centers and the sizes of (..., 4) boxes."""
    return (boxes[..., :2] + boxes[..., 2:]) / 2, (boxes[..., 2:] - boxes[..., :2]).clamp(min=1)


def _encode(boxes: Tensor, bases: Tensor) -> Tensor:
    (center, size), (base_center, base_size) = _split(boxes), _split(bases)
    return torch.cat([(center - base_center) / base_size, (size / base_size).log()], -1)


def _decode(offsets: Tensor, bases: Tensor) -> Tensor:
    center, size = _split(bases)
    center, size = center + offsets[..., :2] * size, size * offsets[..., 2:].clamp(max=2).exp()
    return torch.cat([center - size / 2, center + size / 2], -1)
