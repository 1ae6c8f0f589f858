"""Precision, recall and mask quality of a network in training, as fieldcam would run it."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from statistics import median
from typing import Any

import numpy as np
import numpy.typing as npt
import torch

from export.convert.segmentation import SCORE_THRESHOLD, FruitletGraph
from export.data.segmentation.windows import Window, get_all_boxes
from export.evaluate.boxes import BoxScore, score_boxes, total
from export.models.detector_loss import Targets, match_boxes
from export.models.mask_rcnn import FruitletMaskRCNN
from fieldcam.types import Region
from fieldcam.vision.onnx_session import Arrays
from fieldcam.vision.segmentation import Segmenter

MIN_IOU = 0.4
"""Lower than the usual 0.5, because a box made from a body's width only approximates the body."""
MASK_IOU_TOLERANCE = 0.005


@dataclass(frozen=True, slots=True)
class Scores:
    """The quality of a network's detections on labeled images."""

    boxes: BoxScore
    mask_iou: float | None
    """The median IoU of the labeled masks that were found, or None if there are none."""

    @property
    def errors(self) -> int:
        """The number of missed fruit plus the number of false detections."""
        return self.boxes.true + self.boxes.found - 2 * self.boxes.matched

    @property
    def by_label(self) -> dict[str, float | None]:
        """The metrics keyed by table label, including masks only if any are labeled."""
        masks = {} if self.mask_iou is None else {"mask IoU": self.mask_iou}
        return {"precision": self.boxes.precision, "recall": self.boxes.recall, **masks}

    def is_better_than(self, other: Scores) -> bool:
        """Return whether this network makes fewer errors, with masks that are no worse."""
        has_good_masks = (self.mask_iou or 0) >= (other.mask_iou or 0) - MASK_IOU_TOLERANCE
        return self.boxes.matched > 0 and self.errors < other.errors and has_good_masks


@dataclass(frozen=True, slots=True)
class TorchNetwork:
    """A PyTorch model with the interface of its ONNX file."""

    graph: FruitletGraph

    @torch.no_grad()
    def run(self, inputs: Arrays) -> dict[str, npt.NDArray[Any]]:
        """Run the model, and name its outputs as the ONNX file does."""
        outputs = self.graph(**{name: torch.from_numpy(each) for name, each in inputs.items()})
        return {name: each.numpy() for name, each in zip(self.graph.outputs, outputs, strict=True)}


def score_windows(
    model: FruitletMaskRCNN, metadata: Mapping[str, Any], windows: Iterable[Window]
) -> Scores:
    """Score a model at the threshold in its metadata."""
    graph = FruitletGraph(model)
    threshold = metadata.get("score_threshold", SCORE_THRESHOLD)
    segmenter = Segmenter(TorchNetwork(graph), threshold, backbone=graph.backbone)
    return score_segmenter(segmenter, windows)


def score_segmenter(segmenter: Segmenter, windows: Iterable[Window]) -> Scores:
    """Score any network on windows, disregarding detections in their ignore regions."""
    scores = []
    mask_ious = []
    for window in windows:
        found = segmenter.segment(window.image).instances
        boxes = torch.tensor([each.box_px for each in found]).reshape(-1, 4)
        unknown = torch.from_numpy(window.unknown)[None]
        ignored = Targets(unknown, -torch.ones(unknown.shape[:2]), torch.zeros(1))
        is_unknown = match_boxes(boxes[None], ignored)[1][0]
        scores.append(
            score_boxes(boxes[~is_unknown].tolist(), get_all_boxes(window).tolist(), MIN_IOU)
        )
        whole = Region.whole(*window.labels.shape[::-1])
        masks = [each.visible.crop_to(whole) for each in found]
        for label in range(1, len(window.cores) + 1):
            true = window.labels == label
            best = max((np.sum(true & each) / np.sum(true | each) for each in masks), default=0.0)
            if best >= MIN_IOU:
                mask_ious.append(float(best))
    return Scores(total(scores), median(mask_ious) if mask_ious else None)
