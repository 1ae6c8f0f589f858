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
from torchvision.models.detection.rpn import RPNHead
from torchvision.ops import MultiScaleRoIAlign

from export.segmentation.backbone import LEVELS, STRIDES, ResidualBackbone
from export.segmentation.certainty_head import compute_certainty_loss
from export.segmentation.mask_branch import (
    MaskBranch,
    MaskShape,
    expand_boxes,
    compute_inside_weight,
    compute_mask_loss,
    make_soft_targets,
    compute_width_loss,
)
from export.segmentation.roi_ignore import IgnoringBoxHeads, IgnoringRpn

PIXEL_MEAN = 92.0
PIXEL_SCALE = 58.0
MASKS_PER_IMAGE = 6

Target = dict[str, Tensor]
"""`boxes` (N, 4), `labels` (N,) and `masks` (K, 2, H, W) from 0 to 1.

Labels are 1, or -1 for ignored boxes, which come last. The masks belong to the first K boxes.
"""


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
        batch_size_per_image=96,
        positive_fraction=0.3,
        bbox_reg_weights=None,
        score_thresh=0.05,
        nms_thresh=0.5,
        detections_per_img=100,
    )


def jitter_boxes(boxes: Tensor) -> Tensor:
    """Jitter (N, 4) boxes more than detection does, so masks rely on edges for size."""
    size = boxes[:, 2:] - boxes[:, :2]
    strength = torch.where(torch.rand(len(boxes), 1) < 0.2, 0.10, 0.05).to(boxes)
    center = 0.5 * (boxes[:, :2] + boxes[:, 2:]) + torch.randn_like(size) * strength * size
    half = 0.5 * size * torch.exp(torch.randn_like(size) * strength * 1.5)
    return torch.cat([center - half, center + half], dim=1)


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
        logits, certainty = self.masks(padded, features[LEVELS[0]], windows)
        cells = self.shape.mask.cells
        truth = make_soft_targets(masks, everything, cells)
        # Third-party labels lack amodal masks, so exclude empty masks from the loss.
        known = (masks.flatten(2).amax(2) > 0).float()
        inside = compute_inside_weight(everything, size, cells) * known[:, :, None, None]
        return {
            "loss_mask": compute_mask_loss(logits, truth, inside),
            "loss_width": compute_width_loss(logits.float(), truth, inside),
            "loss_certainty": compute_certainty_loss(certainty, logits.float(), truth, inside),
        }

    def detect(self, image: Tensor) -> Detections:
        """Detect fruitlets in one (3, H, W) RGB 0..255 image, highest score first."""
        padded, features = self._encode(image[None])
        size = (image.shape[-2], image.shape[-1])
        proposals, _ = self._propose(padded, features, size, None)
        boxes, scores = self.box_heads.detect(features, proposals, size)
        windows = expand_boxes(boxes[0], self.shape.mask.growth)
        logits, certainty = self.masks(padded, features[LEVELS[0]], [windows])
        fractions, sds = certainty[:, 0].sigmoid(), certainty[:, 1].exp()
        return Detections(boxes[0], scores[0], windows, logits, fractions, sds)
