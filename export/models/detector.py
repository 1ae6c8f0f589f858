"""The box detector of Mask R-CNN: torchvision's two stages on frozen DINOv2 features.

As in ViTDet (Li et al. 2022), a small neck upsamples the transformer's last grid of features. Boxes
use pixel-edge coordinates in which a patch of the backbone is `PATCH_UNITS` wide.

A fruitlet that is almost fully occluded is neither a positive nor background. Targets give it the
label -1, and the anchors and proposals on it are excluded from the loss.
"""

from dataclasses import dataclass

import torch
from torch import Tensor, nn
from torch.nn import functional as F
from torchvision.models.detection.anchor_utils import AnchorGenerator
from torchvision.models.detection.faster_rcnn import FastRCNNPredictor, TwoMLPHead
from torchvision.models.detection.image_list import ImageList
from torchvision.models.detection.roi_heads import RoIHeads, fastrcnn_loss
from torchvision.models.detection.rpn import RegionProposalNetwork, RPNHead
from torchvision.ops import MultiScaleRoIAlign, box_area, box_iou, clip_boxes_to_image, roi_align

IGNORED = -1
"""The label of a target, anchor or proposal that is excluded from the loss."""
IGNORE_IOU = 0.3
IGNORE_COVER = 0.6
VOTING_IOU = 0.5
PATCH_UNITS = 16
ANCHORS = (14, 21, 32, 50, 80)
"""The sides of the square anchors, for fruit of 5 to 28 mm."""
POOLED_CELLS = 5
LEVEL = "half_patch"
Target = dict[str, Tensor]
"""`boxes` (N, 4) and `labels` (N,), which are 1, or -1 for the ignored boxes that come last.

The optional scalar `min_labeled_px` is the width below which fruit may lack a label.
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


@dataclass(frozen=True, slots=True)
class DetectorShape:
    """The numbers of channels of the detector."""

    features: int = 768
    neck: int = 160
    level: int = 64
    box_hidden: int = 256


class Detector(nn.Module):
    """A region proposal network and a box head on the backbone's features."""

    def __init__(self, shape: DetectorShape) -> None:
        super().__init__()
        self.neck = nn.Sequential(
            nn.Dropout(0.1),
            nn.Conv2d(shape.features, shape.neck, 1),
            nn.GELU(),
            nn.Conv2d(shape.neck, shape.neck, 3, padding=1),
            nn.GELU(),
            nn.Conv2d(shape.neck, 4 * shape.level, 1),
            nn.PixelShuffle(2),
            nn.GELU(),
            nn.Conv2d(shape.level, shape.level, 3, padding=1),
        )
        self.rpn = IgnoringRpn(
            AnchorGenerator((ANCHORS,), ((1.0,),)),
            RPNHead(shape.level, len(ANCHORS)),
            fg_iou_thresh=0.5,
            bg_iou_thresh=0.25,
            batch_size_per_image=128,
            positive_fraction=0.5,
            pre_nms_top_n={"training": 200, "testing": 600},
            post_nms_top_n={"training": 64, "testing": 150},
            nms_thresh=0.7,
        )
        self.box_heads = IgnoringBoxHeads(
            MultiScaleRoIAlign([LEVEL], POOLED_CELLS, 1),
            TwoMLPHead(shape.level * POOLED_CELLS**2, shape.box_hidden),
            FastRCNNPredictor(shape.box_hidden, 2),
            fg_iou_thresh=0.45,
            bg_iou_thresh=0.45,
            batch_size_per_image=48,
            positive_fraction=0.4,
            bbox_reg_weights=None,
            score_thresh=0.05,
            nms_thresh=0.4,
            detections_per_img=100,
        )

    def compute_losses(self, features: Tensor, targets: list[Target]) -> dict[str, Tensor]:
        """Return the training losses by name, for (B, C, h, w) features."""
        levels, size, proposals, losses = self._propose(features, targets)
        return losses | self.box_heads.box_losses(levels, proposals, size, targets)

    def forward(self, features: Tensor, extra_boxes: Tensor) -> tuple[Tensor, Tensor]:
        """Return (N, 4) boxes and (N,) scores for (C, h, w) features, highest score first.

        The (K, 4) `extra_boxes` are scored too, and come last in the result.
        """
        levels, size, proposals, _ = self._propose(features[None], None)
        (boxes,), (scores,) = self.box_heads.detect(levels, proposals, size)
        # The box head has seen only proposals, so the proposal network scores the other boxes.
        (objectness,), _ = self.rpn.head([levels[LEVEL]])
        best = F.max_pool2d(objectness.amax(dim=1, keepdim=True), 3, 1, 1)
        pooled = roi_align(best, F.pad(extra_boxes, (1, 0)), 1, 2 / PATCH_UNITS, 1)
        extra_scores = pooled[:, 0, 0, 0].sigmoid()
        return torch.cat([boxes, extra_boxes]), torch.cat([scores, extra_scores])

    def _propose(
        self, features: Tensor, targets: list[Target] | None
    ) -> tuple[dict[str, Tensor], tuple[int, int], list[Tensor], dict[str, Tensor]]:
        levels = {LEVEL: self.neck(features).float()}
        size = features.shape[-2] * PATCH_UNITS, features.shape[-1] * PATCH_UNITS
        # torchvision reads only the shape of the images.
        images = ImageList(torch.zeros(1, *size), [size] * len(features))
        proposals, losses = self.rpn(images, levels, targets)
        return levels, size, proposals, losses
