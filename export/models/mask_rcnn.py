"""Mask R-CNN for fruitlets: torchvision's detector on a small backbone.

The input is RGB 0..255 at full resolution and of any size; it is never resized. Boxes use
pixel-edge coordinates: pixel i spans i to i + 1.

A fruitlet that is almost fully occluded is neither a positive nor background. Targets give it the
label -1, and the anchors and proposals on it are excluded from the loss.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import IntEnum
from typing import Any

import torch
from torch import Tensor, nn
from torch.nn import functional as F
from torchvision.models.detection.anchor_utils import AnchorGenerator
from torchvision.models.detection.faster_rcnn import FastRCNNPredictor, TwoMLPHead
from torchvision.models.detection.image_list import ImageList
from torchvision.models.detection.roi_heads import RoIHeads, fastrcnn_loss
from torchvision.models.detection.rpn import RegionProposalNetwork, RPNHead
from torchvision.ops import MultiScaleRoIAlign, box_area, box_iou, clip_boxes_to_image

from export.models.backbone import LEVELS, STRIDES, ResidualBackbone
from export.models.certainty_head import compute_background_loss, compute_certainty_loss
from export.models.mask_branch import (
    MaskBranch,
    MaskShape,
    compute_inside_weight,
    compute_mask_loss,
    compute_overflow,
    compute_width_loss,
    expand_boxes,
    make_soft_targets,
)

IGNORED = -1
"""The label of a target, anchor or proposal that is excluded from the loss."""
IGNORE_IOU = 0.3
IGNORE_COVER = 0.6
VOTING_IOU = 0.5
PIXEL_MEAN = 92.0
PIXEL_SCALE = 58.0
MASKS_PER_IMAGE = 6
Target = dict[str, Tensor]
"""`boxes` (N, 4), `labels` (N,) and `masks` (K, 2, H, W) from 0 to 1.

Labels are 1, or -1 for ignored boxes, which come last. The masks belong to the first K boxes. The
optional scalar `min_labeled_px` is the width below which fruit may lack a label.
"""


def overlaps_ignored(boxes: Tensor, ignored: Tensor) -> Tensor:
    """Return an (N,) mask of the (N, 4) boxes that overlap any of the (K, 4) ignored ones."""
    if not len(ignored):
        return torch.zeros(len(boxes), dtype=torch.bool, device=boxes.device)
    low = torch.maximum(boxes[:, None, :2], ignored[None, :, :2])
    high = torch.minimum(boxes[:, None, 2:], ignored[None, :, 2:])
    shared = (high - low).clamp(min=0).prod(dim=2)
    covered = shared / box_area(boxes).clamp(min=1e-6)[:, None]
    hit = (covered > IGNORE_COVER) | (box_iou(boxes, ignored) > IGNORE_IOU)
    return torch.any(hit, dim=1)


def may_be_unlabeled(boxes: Tensor, target: Target) -> Tensor:
    """Return an (N,) mask of the (N, 4) boxes that could be distant fruit without a label.

    A small box on a labeled fruit is excluded, because it is certainly a false detection.
    """
    is_small = box_area(boxes).sqrt() < target.get("min_labeled_px", 0.0)
    return torch.logical_and(is_small, ~overlaps_ignored(boxes, target["boxes"]))


class IgnoringRpn(RegionProposalNetwork):  # type: ignore[misc]
    """A region proposal network that excludes targets with label -1 from the loss."""

    def assign_targets_to_anchors(
        self, anchors: list[Tensor], targets: list[dict[str, Tensor]]
    ) -> tuple[list[Tensor], list[Tensor]]:
        """Return each anchor's label (1, 0 or -1) and its target box."""
        kept = [{"boxes": t["boxes"][t["labels"] > 0]} for t in targets]
        labels, matched = super().assign_targets_to_anchors(anchors, kept)
        for assigned, boxes, target in zip(labels, anchors, targets, strict=True):
            ignored = target["boxes"][target["labels"] == IGNORED]
            unknown = overlaps_ignored(boxes, ignored) | may_be_unlabeled(boxes, target)
            assigned[(assigned == 0) & unknown] = IGNORED
        return labels, matched


class IgnoringBoxHeads(RoIHeads):  # type: ignore[misc]
    """Box heads that support ignored targets, which must be listed after the others."""

    def assign_targets_to_proposals(
        self, proposals: list[Tensor], gt_boxes: list[Tensor], gt_labels: list[Tensor]
    ) -> tuple[list[Tensor], list[Tensor]]:
        """Return each proposal's target index and label (0 background, -1 ignored)."""
        kept = [labels > 0 for labels in gt_labels]
        matched, labels = super().assign_targets_to_proposals(
            proposals,
            [b[k] for b, k in zip(gt_boxes, kept, strict=True)],
            [c[k] for c, k in zip(gt_labels, kept, strict=True)],
        )
        for assigned, boxes, truth, keep in zip(labels, proposals, gt_boxes, kept, strict=True):
            assigned[(assigned == 0) & overlaps_ignored(boxes, truth[~keep])] = IGNORED
        return matched, labels

    def box_losses(
        self,
        features: dict[str, Tensor],
        proposals: list[Tensor],
        size: tuple[int, int],
        targets: list[dict[str, Tensor]],
    ) -> dict[str, Tensor]:
        """Return the classification and regression losses on a sample of the proposals."""
        known = [p[~may_be_unlabeled(p, t)] for p, t in zip(proposals, targets, strict=True)]
        chosen, _, labels, regression = self.select_training_samples(known, targets)
        logits, offsets = self.predict(features, chosen, size)
        class_loss, box_loss = fastrcnn_loss(logits, offsets, labels, regression)
        return {"loss_classifier": class_loss, "loss_box_reg": box_loss}

    def predict(
        self, features: dict[str, Tensor], proposals: list[Tensor], size: tuple[int, int]
    ) -> tuple[Tensor, Tensor]:
        """Return the class logits and box offsets of each proposal."""
        pooled = self.box_roi_pool(features, proposals, [size] * len(proposals))
        logits, offsets = self.box_predictor(self.box_head(pooled))
        return logits, offsets

    def detect(
        self, features: dict[str, Tensor], proposals: list[Tensor], size: tuple[int, int]
    ) -> tuple[list[Tensor], list[Tensor]]:
        """Return the boxes and scores for each image, highest score first."""
        logits, offsets = self.predict(features, proposals, size)
        boxes, scores, _ = self.postprocess_detections(
            logits, offsets, proposals, [size] * len(proposals)
        )
        counts = [each.shape[0] for each in proposals]
        every = self.box_coder.decode(offsets, proposals)[:, 1].split(counts)
        votes = torch.split(logits.softmax(dim=1)[:, 1], counts)
        ballots = zip(boxes, every, votes, strict=True)
        return [vote_boxes(b, clip_boxes_to_image(e, size), v) for b, e, v in ballots], scores


def vote_boxes(kept: Tensor, boxes: Tensor, scores: Tensor) -> Tensor:
    """Replace each (K, 4) kept box with the score-weighted mean of similar (N, 4) boxes.

    This is box voting (Gidaris and Komodakis 2015). It helps because the top score among
    near-duplicate boxes is largely random.
    """
    weights = (box_iou(kept, boxes) - VOTING_IOU).clamp(min=0) * scores
    mean: Tensor = weights @ boxes / weights.sum(dim=1, keepdim=True)
    return mean


class Stage(IntEnum):
    """The training stages, in order."""

    BOXES = 1
    ALL = 2
    MASKS = 3


@dataclass(frozen=True, slots=True)
class NetworkShape:
    """The dimensions of the network, which are stored in its checkpoints."""

    widths: tuple[int, int, int, int] = (64, 64, 128, 256)
    pyramid: int = 48
    box_hidden: int = 256
    anchors: tuple[tuple[int, ...], ...] = ((14, 24, 38), (56, 84, 124))
    proposals: int = 200
    mask: MaskShape = field(default_factory=MaskShape)

    @classmethod
    def from_dict(cls, values: dict[str, Any]) -> NetworkShape:
        """Build the shape from the values stored in a checkpoint."""
        return cls(**{**values, "mask": MaskShape(**values["mask"])})


def _build_rpn(shape: NetworkShape) -> IgnoringRpn:
    ratios = ((0.6, 1.0, 1.67),) * len(shape.anchors)
    anchors = AnchorGenerator(shape.anchors, ratios)
    # All levels share one head, so they must have the same number of anchors.
    return IgnoringRpn(
        anchors,
        RPNHead(shape.pyramid, anchors.num_anchors_per_location()[0]),
        fg_iou_thresh=0.6,
        bg_iou_thresh=0.3,
        batch_size_per_image=128,
        positive_fraction=0.5,
        pre_nms_top_n={"training": 400, "testing": 600},
        post_nms_top_n={"training": 200, "testing": shape.proposals},
        nms_thresh=0.7,
    )


def _build_box_heads(shape: NetworkShape) -> IgnoringBoxHeads:
    pool = MultiScaleRoIAlign(list(LEVELS[:3]), 7, 2, canonical_scale=56, canonical_level=3)
    return IgnoringBoxHeads(
        pool,
        TwoMLPHead(shape.pyramid * 49, shape.box_hidden),
        FastRCNNPredictor(shape.box_hidden, 2),
        fg_iou_thresh=0.5,
        bg_iou_thresh=0.5,
        batch_size_per_image=56,
        positive_fraction=0.4,
        bbox_reg_weights=None,
        score_thresh=0.05,
        nms_thresh=0.5,
        detections_per_img=100,
    )


def jitter_boxes(boxes: Tensor) -> Tensor:
    """Jitter (N, 4) boxes more than detection does, so masks rely on edges for size.

    A few are far off, like a box around a click. A few lose one side, like a detection that stops
    at a stalk across the fruit.
    """
    size = boxes[:, 2:] - boxes[:, :2]
    draw = torch.rand(len(boxes), 1)
    strength = (0.05 + 0.05 * (draw < 0.22) + 0.08 * (draw < 0.05)).to(boxes)
    center = 0.5 * (boxes[:, :2] + boxes[:, 2:]) + torch.randn_like(size) * strength * size
    half = 0.5 * size * torch.exp(torch.randn_like(size) * strength * 1.5)
    side = F.one_hot(torch.randint(4, (len(boxes),)), 4) * (draw > 0.95)
    cut = side * torch.cat([half, -half], dim=1) * (0.4 + 0.6 * torch.rand(len(boxes), 1))
    return torch.cat([center - half, center + half], dim=1) + cut


def _sample_background_boxes(target: Target, size: tuple[int, int]) -> Tensor:
    """Return at most one random (4,) box in an (H, W) image that holds no fruit, as (N, 4)."""
    half = 0.5 * 22 * 4 ** torch.rand(1, 1) * torch.exp(0.15 * torch.randn(1, 2))
    center = (0.15 + 0.7 * torch.rand(1, 2)) * torch.tensor(size[::-1])
    box = torch.cat([center - half, center + half], dim=1).to(target["boxes"])
    is_free = (box_iou(box, target["boxes"]) < 0.05).all(dim=1)
    return box[is_free & ~may_be_unlabeled(box, target) & (torch.rand(1) < 0.6)]


def _sample_mask_indices(target: Target) -> Tensor:
    """Return the indices of up to MASKS_PER_IMAGE random fruitlets that have a mask."""
    count = len(target["masks"])
    return torch.randperm(count)[:MASKS_PER_IMAGE]


@dataclass(frozen=True, slots=True)
class Detections:
    """The network's detections in one image."""

    boxes: Tensor
    """(N, 4) boxes around the visible parts."""
    scores: Tensor
    mask_boxes: Tensor
    """(N, 4) windows that the mask logits cover."""
    mask_logits: Tensor
    """(N, 2, M, M) logits of the visible and amodal masks."""
    visible_fractions: Tensor
    """(N,) visible fraction of each fruitlet, 0 to 1."""
    width_sds: Tensor
    """(N,) standard deviation of the amodal mask's width, relative to that width."""


class FruitletMaskRCNN(nn.Module):
    """A detector that predicts a box, a visible mask and an amodal mask per fruitlet."""

    def __init__(self, shape: NetworkShape | None = None) -> None:
        super().__init__()
        self.shape = shape or NetworkShape()
        self.backbone = ResidualBackbone(self.shape.widths, self.shape.pyramid)
        self.rpn = _build_rpn(self.shape)
        self.box_heads = _build_box_heads(self.shape)
        self.masks = MaskBranch(self.shape.pyramid, self.shape.mask)

    def _encode(self, images: Tensor) -> tuple[Tensor, dict[str, Tensor]]:
        height, width = images.shape[-2:]
        pixels = (images - PIXEL_MEAN) / PIXEL_SCALE
        padded = F.pad(pixels, (0, -width % STRIDES[-1], 0, -height % STRIDES[-1]))
        return padded, self.backbone(padded)

    def _propose(
        self,
        padded: Tensor,
        features: dict[str, Tensor],
        size: tuple[int, int],
        targets: list[Target] | None,
    ) -> tuple[list[Tensor], dict[str, Tensor]]:
        levels = {name: features[name] for name in LEVELS[1 : 1 + len(self.shape.anchors)]}
        proposals, losses = self.rpn(ImageList(padded, [size] * len(padded)), levels, targets)
        return proposals, losses

    def compute_losses(
        self, images: Tensor, targets: list[Target], stage: Stage
    ) -> dict[str, Tensor]:
        """Return a stage's training losses by name, for (B, 3, H, W) RGB 0..255 images."""
        padded, features = self._encode(images)
        size = (images.shape[-2], images.shape[-1])
        losses: dict[str, Tensor] = {}
        if stage is not Stage.MASKS:
            proposals, losses = self._propose(padded, features, size, targets)
            losses |= self.box_heads.box_losses(features, proposals, size, targets)
        if stage is not Stage.BOXES:
            losses |= self._mask_losses(padded, features, size, targets)
        return losses

    def _mask_losses(
        self,
        padded: Tensor,
        features: dict[str, Tensor],
        size: tuple[int, int],
        targets: list[Target],
    ) -> dict[str, Tensor]:
        chosen = [_sample_mask_indices(t) for t in targets]
        windows = [
            expand_boxes(jitter_boxes(t["boxes"][i]), self.shape.mask.growth)
            for t, i in zip(targets, chosen, strict=True)
        ]
        everything = torch.cat(windows)
        if not len(everything):
            return {"loss_mask": padded.sum() * 0.0}
        masks = torch.cat([t["masks"][i] for t, i in zip(targets, chosen, strict=True)])
        # The certainty head also learns to reject boxes without fruit. The masks do not, so that
        # they still outline fruit that looks unfamiliar.
        background = [
            expand_boxes(_sample_background_boxes(t, size), self.shape.mask.growth) for t in targets
        ]
        pairs = list(zip(windows, background, strict=True))
        is_fruit = torch.cat([torch.arange(len(a) + len(b)) < len(a) for a, b in pairs])
        outputs = self.masks(padded, features[LEVELS[0]], [torch.cat(pair) for pair in pairs])
        logits, certainty = (output[is_fruit] for output in outputs)
        cells = self.shape.mask.cells
        truth = make_soft_targets(masks, everything, cells)
        # Third-party labels lack amodal masks, so exclude empty masks from the loss.
        known = (masks.flatten(2).amax(2) > 0).float()
        inside = compute_inside_weight(everything, size, cells) * known[:, :, None, None]
        return {
            "loss_mask": compute_mask_loss(logits, truth, inside),
            "loss_width": compute_width_loss(logits.float(), truth, inside),
            "loss_certainty": compute_certainty_loss(
                certainty, logits.float(), truth, inside, compute_overflow(masks, truth, everything)
            ),
            "loss_background": compute_background_loss(outputs[1][~is_fruit], len(is_fruit)),
        }

    def detect(self, image: Tensor, extra_boxes: Tensor | None = None) -> Detections:
        """Detect fruitlets in one (3, H, W) RGB 0..255 image, highest score first.

        The (K, 4) `extra_boxes` are scored and outlined too, and come last in the result.
        """
        padded, features = self._encode(image[None])
        size = (image.shape[-2], image.shape[-1])
        proposals, _ = self._propose(padded, features, size, None)
        boxes, scores = self.box_heads.detect(features, proposals, size)
        if extra_boxes is not None:
            extra_logits, _ = self.box_heads.predict(features, [extra_boxes], size)
            boxes = [torch.cat([boxes[0], extra_boxes])]
            scores = [torch.cat([scores[0], extra_logits.softmax(dim=1)[:, 1]])]
        windows = expand_boxes(boxes[0], self.shape.mask.growth)
        logits, certainty = self.masks(padded, features[LEVELS[0]], [windows])
        fractions, sds = certainty[:, 0].sigmoid(), certainty[:, 1].exp()
        return Detections(boxes[0], scores[0], windows, logits, fractions, sds)
