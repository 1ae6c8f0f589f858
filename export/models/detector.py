"""The box detector of Mask R-CNN: torchvision's two stages on a backbone's features.

As in ViTDet (Li et al. 2022), a small neck upsamples the backbone's one grid of features. Boxes use
pixel-edge coordinates in which a patch of the backbone is `PATCH_UNITS` wide.
"""

from dataclasses import dataclass

import torch
from torch import Tensor, nn
from torch.nn import functional as F
from torchvision.models.detection.anchor_utils import AnchorGenerator
from torchvision.models.detection.faster_rcnn import FastRCNNPredictor, TwoMLPHead
from torchvision.models.detection.image_list import ImageList
from torchvision.models.detection.roi_heads import RoIHeads
from torchvision.models.detection.rpn import RegionProposalNetwork, RPNHead
from torchvision.ops import MultiScaleRoIAlign, box_iou, clip_boxes_to_image, roi_align

VOTING_IOU = 0.5
PATCH_UNITS = 16
CELL_UNITS = PATCH_UNITS // 2
ANCHORS = (14, 21, 32, 50, 80)
"""The sides of the square anchors, for fruit of 4 to 28 mm."""
POOLED_CELLS = 5
LEVEL = "half_patch"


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
        # The thresholds and counts that torchvision takes for training are not used.
        self.rpn = RegionProposalNetwork(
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
        self.box_heads = RoIHeads(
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

    def forward(self, features: Tensor, extra_boxes: Tensor) -> tuple[Tensor, Tensor]:
        """Return (N, 4) boxes and (N,) scores for (C, h, w) features, highest score first.

        The (K, 4) `extra_boxes` are scored too, and come last in the result.
        """
        levels = {LEVEL: self.neck(features[None])}
        size = features.shape[-2] * PATCH_UNITS, features.shape[-1] * PATCH_UNITS
        # torchvision reads only the shape of the images.
        proposals, _ = self.rpn(ImageList(torch.zeros(1, *size), [size]), levels)
        heads = self.box_heads
        pooled = heads.box_roi_pool(levels, proposals, [size])
        logits, offsets = heads.box_predictor(heads.box_head(pooled))
        (boxes,), (scores,), _ = heads.postprocess_detections(logits, offsets, proposals, [size])
        every = clip_boxes_to_image(heads.box_coder.decode(offsets, proposals)[:, 1], size)
        boxes = vote_boxes(boxes, every, logits.softmax(dim=1)[:, 1])
        # The box head has seen only proposals, so the proposal network scores the other boxes.
        (objectness,), _ = self.rpn.head([levels[LEVEL]])
        best = F.max_pool2d(objectness.amax(dim=1, keepdim=True), 3, 1, 1)
        pooled = roi_align(best, F.pad(extra_boxes, (1, 0)), 1, 1 / CELL_UNITS, 1)
        extra_scores = pooled[:, 0, 0, 0].sigmoid()
        return torch.cat([boxes, extra_boxes]), torch.cat([scores, extra_scores])
