"""An export wrapper and parity check for torchvision and Detectron2 Mask R-CNNs."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import torch
from torch import Tensor
from torch.nn import functional as F
from torchvision.models.detection.generalized_rcnn import GeneralizedRCNN
from torchvision.models.detection.image_list import ImageList

from export.convert.segmentation import OUTPUTS, Graph, Outputs, iter_parity_outputs

MULTIPLE_PX = 32
BOX_LIMIT_PX = 0.1
SCORE_LIMIT = 1e-3
OVERLAP_LIMIT = 0.99


class StockGraph(Graph):
    """A standard Mask R-CNN without resizing or mask pasting, limited to fruitlet classes."""

    channels = 1
    outputs = OUTPUTS

    def __init__(self, model: GeneralizedRCNN, fruitlets: Sequence[int] = (1,)) -> None:
        """Wrap a model; `fruitlets` are the class IDs to keep, where 0 is the background."""
        super().__init__()
        self.model = model
        self.register_buffer("fruitlets", torch.tensor(fruitlets), persistent=False)

    def forward(self, image: Tensor) -> Outputs:
        """Return boxes, scores, mask boxes and logits for one (3, H, W) RGB 0..255 image."""
        model = self.model
        height, width = image.shape[-2:]
        pixels = model.transform.normalize(image / 255.0)[None]
        padded = F.pad(pixels, (0, -width % MULTIPLE_PX, 0, -height % MULTIPLE_PX))
        size = (height, width)
        features = model.backbone(padded)
        proposals, _ = model.rpn(ImageList(padded, [size]), features)
        boxes, scores, labels = self._detect_boxes(features, proposals, size)
        heads = model.roi_heads
        pooled = heads.mask_roi_pool(features, [boxes], [size])
        logits = heads.mask_predictor(heads.mask_head(pooled))
        of_class = labels[:, None, None, None].expand(-1, 1, *logits.shape[-2:])
        return boxes, scores, *pad_masks(boxes, logits.gather(1, of_class))

    def _detect_boxes(
        self, features: dict[str, Tensor], proposals: list[Tensor], size: tuple[int, int]
    ) -> Outputs:
        heads = self.model.roi_heads
        pooled = heads.box_head(heads.box_roi_pool(features, proposals, [size]))
        logits, offsets = heads.box_predictor(pooled)
        (boxes,), (scores,), (labels,) = heads.postprocess_detections(
            logits, offsets, proposals, [size]
        )
        wanted = (labels[:, None] == self.fruitlets).sum(dim=1) > 0
        return boxes[wanted], scores[wanted], labels[wanted]


def pad_masks(boxes: Tensor, logits: Tensor) -> tuple[Tensor, Tensor]:
    """Pad masks by one cell; return (N, 4) windows and (N, 1, M + 2, M + 2) logits.

    The border logits are negative, and more so next to confident cells. The mask then ends where it
    does in the original framework, which assumes zero probability outside the box.
    """
    cell = (boxes[:, 2:] - boxes[:, :2]) / logits.shape[-1]
    windows = torch.cat([boxes[:, :2] - cell, boxes[:, 2:] + cell], dim=1)
    around = F.pad(torch.zeros_like(logits), (1, 1, 1, 1), value=1.0) > 0
    wider = F.pad(logits, (1, 1, 1, 1), mode="replicate")
    return windows, torch.where(around, -2 - wider.abs(), wider)


@dataclass(frozen=True, slots=True)
class Agreement:
    """The largest differences between two runtimes, over all detected fruitlets."""

    fruitlets: int = 0
    box_px: float = 0.0
    score: float = 0.0
    mask_overlap: float = 1.0
    """The lowest mask IoU."""

    def __or__(self, other: Agreement) -> Agreement:
        """Combine the worst cases of both comparisons."""
        return Agreement(
            self.fruitlets + other.fruitlets,
            max(self.box_px, other.box_px),
            max(self.score, other.score),
            min(self.mask_overlap, other.mask_overlap),
        )

    @property
    def is_within_limits(self) -> bool:
        """Whether the differences are too small to affect the sizes."""
        near = self.box_px <= BOX_LIMIT_PX and self.score <= SCORE_LIMIT
        return near and self.mask_overlap >= OVERLAP_LIMIT

    def __str__(self) -> str:
        return (
            f"{self.fruitlets} boxes within {self.box_px:.1g} px, scores within"
            f" {self.score:.1g}, mask IoU at least {self.mask_overlap:.3f}"
        )


def measure_agreement(graph: StockGraph, path: Path, images: Sequence[Tensor]) -> Agreement:
    """Compare PyTorch with onnxruntime on (3, H, W) images."""
    heads = graph.model.roi_heads
    total = Agreement()
    for image in images:
        for source, actual in iter_parity_outputs(graph, path, image):
            scores = source[1]
            full = len(scores) == heads.detections_per_img
            # A detection right at the threshold may fall below it in the other runtime.
            clear = scores > (scores[-1] if full else heads.score_thresh) + SCORE_LIMIT
            agreement = compare_outputs([values[clear] for values in source], actual)
            if agreement.is_within_limits:
                break
        total |= agreement
    return total


def compare_outputs(source: Sequence[np.ndarray], actual: Sequence[np.ndarray]) -> Agreement:
    """Compare two sets of graph outputs, matching each source box to the nearest one."""
    boxes, scores, _, masks = source
    if not len(boxes):
        return Agreement()
    if not len(actual[0]):
        return Agreement(len(boxes), np.inf, 1.0, 0.0)
    apart = np.abs(boxes[:, None] - actual[0][None]).max(axis=2)
    nearest = apart.argmin(axis=1)
    expected_masks = masks > 0
    actual_masks = actual[3][nearest] > 0
    both, either = (
        (operation(expected_masks, actual_masks)).sum(axis=(1, 2, 3))
        for operation in (np.logical_and, np.logical_or)
    )
    return Agreement(
        len(boxes),
        float(apart.min(axis=1).max()),
        float(np.abs(scores - actual[1][nearest]).max()),
        float(np.where(either > 0, both / np.maximum(either, 1), 1.0).min()),
    )
