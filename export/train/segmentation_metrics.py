"""COCO metrics of a segmentation network on labeled images."""

from collections.abc import Iterable, Iterator, Sequence, Set
from contextlib import redirect_stdout
from dataclasses import dataclass, field
from io import StringIO
from typing import Any

import numpy as np
import numpy.typing as npt
import torch
from pycocotools import mask as coco_mask
from pycocotools.coco import COCO
from pycocotools.cocoeval import COCOeval

from export.data.segmentation.crops import Window, is_visible_enough
from export.models.mask_rcnn import Detections, FruitletMaskRCNN
from fieldcam.types import BoolMask, Region
from fieldcam.vision.segmentation import resample

SIZES = ("all", "small", "medium", "large")
"""Small objects are under 32 x 32 px, and large ones are 96 x 96 px or more."""
IOU = 0.5
REPORT_THRESHOLD = 0.8
"""The minimum score at which fieldcam reports a fruitlet."""
Label = dict[str, Any]
"""An annotation in COCO format."""
Labels = list[Label]


@dataclass(frozen=True, slots=True)
class CocoScores:
    """Metrics at an IoU of 0.5; None for sizes that have no objects."""

    boxes: dict[str, float | None]
    """Average precision by object size."""
    masks: dict[str, float | None]
    mask_iou: float | None
    """The median IoU of the masks that fieldcam would report."""
    precision: float
    """Computed over the boxes that fieldcam would report, as is `recall`."""
    recall: float

    @property
    def by_label(self) -> dict[str, float | None]:
        """The metrics keyed by table label, including masks only if any are labeled."""
        masks = {} if self.masks["all"] is None else {"masks, average precision": self.masks["all"]}
        return {
            **{f"boxes, average precision, {size}": self.boxes[size] for size in SIZES},
            **masks,
            "precision of reported fruitlets": self.precision,
            "recall of reported fruitlets": self.recall,
        }


@dataclass(slots=True)
class _Accumulator:
    """Ground truth and detections, accumulated image by image."""

    images: Labels = field(default_factory=list)
    truth: Labels = field(default_factory=list)
    found: Labels = field(default_factory=list)
    mask_ious: list[float] = field(default_factory=list)

    def add(self, window: Window, detections: Detections) -> None:
        number, (height, width) = len(self.images) + 1, window.labels.shape
        self.images.append({"id": number, "height": height, "width": width})
        truth = list(_iter_true_labels(window))
        found = list(
            _iter_detected_labels(detections, (height, width), masked=len(window.whole) > 0)
        )
        image_fields = {"image_id": number, "category_id": 1}
        self.truth += [
            {"id": len(self.truth) + offset, **image_fields, **each}
            for offset, each in enumerate(truth, 1)
        ]
        self.found += [{**image_fields, **each} for each in found]
        masks = [t["segmentation"] for t in truth if "segmentation" in t and not t["iscrowd"]]
        shown = [
            each["segmentation"] for each in found if masks and each["score"] >= REPORT_THRESHOLD
        ]
        if shown:
            overlaps = coco_mask.iou(shown, masks, [0] * len(masks)).max(axis=0)
            self.mask_ious += overlaps[overlaps >= IOU].tolist()

    def scores(self) -> CocoScores:
        unknown = dict.fromkeys(SIZES)
        if not self.images:
            return CocoScores(unknown, unknown, None, 0.0, 0.0)
        masked = {label["image_id"] for label in self.truth if "segmentation" in label}
        boxes = self._evaluate("bbox", {image["id"] for image in self.images})
        return CocoScores(
            _average_precision_by_size(boxes),
            _average_precision_by_size(self._evaluate("segm", masked)) if masked else unknown,
            round(float(np.median(self.mask_ious)), 4) if self.mask_ious else None,
            *_precision_recall(boxes),
        )

    def _evaluate(self, kind: str, numbers: Set[int]) -> COCOeval:
        """Run the COCO evaluation on the images with the given IDs."""
        data = COCO()
        data.dataset = {
            "images": self.images,
            "categories": [{"id": 1, "name": "fruitlet"}],
            "annotations": [_ensure_mask(each) if kind == "segm" else each for each in self.truth],
        }
        with redirect_stdout(StringIO()):  # pycocotools prints the duration of each step
            data.createIndex()
            results = data.loadRes(self.found or [_make_dummy_detection(self.images[0])])
            evaluation = COCOeval(data, results, kind)
            evaluation.params.imgIds = sorted(numbers)
            evaluation.params.iouThrs = np.array([IOU])
            evaluation.evaluate()
            evaluation.accumulate()
        return evaluation


@torch.no_grad()
def score_windows(model: FruitletMaskRCNN, windows: Iterable[Window | None]) -> CocoScores:
    """Evaluate a network in inference mode, disregarding detections in ignore regions.

    Entries that are None stand for unreadable images and are skipped.
    """
    scored = _Accumulator()
    for window in windows:
        if window is not None:
            pixels = torch.from_numpy(window.image.transpose(2, 0, 1).astype(np.float32))
            scored.add(window, model.detect(pixels))
    return scored.scores()


def _average_precision_by_size(evaluation: COCOeval) -> dict[str, float | None]:
    precision = evaluation.eval["precision"][0, :, 0, :, -1]  # indexed by recall and size
    return {
        size: round(float(column.mean()), 4) if column.min() >= 0 else None
        for size, column in zip(SIZES, precision.T, strict=True)
    }


def _precision_recall(evaluation: COCOeval) -> tuple[float, float]:
    """Return the precision and recall at fieldcam's score threshold."""
    # the entries for the size range "all"
    per_image = evaluation.evalImgs[: len(evaluation.params.imgIds)]
    known = [each for each in per_image if each is not None]
    scores, matches, ignored = (
        np.concatenate([np.ravel(each[name]) for each in known])
        for name in ("dtScores", "dtMatches", "dtIgnore")
    )
    shown = (scores >= REPORT_THRESHOLD) & (ignored == 0)
    correct = int((shown & (matches > 0)).sum())
    fruit = sum(int(np.sum(np.equal(each["gtIgnore"], 0))) for each in known)
    return correct / max(int(shown.sum()), 1), correct / max(fruit, 1)


def _iter_true_labels(window: Window) -> Iterator[Label]:
    """Yield COCO labels, marking ignore regions and mostly occluded fruit as crowds."""
    for number, whole in enumerate(window.whole, 1):
        packed = _encode_rle(window.labels == number)
        if area := float(coco_mask.area(packed)):
            bbox = coco_mask.toBbox(packed).tolist()
            crowd = int(not is_visible_enough(area, float(whole.sum())))
            yield {"segmentation": packed, "area": area, "bbox": bbox, "iscrowd": crowd}
    for boxes, crowd in ((window.boxes, 0), (window.unknown, 1)):
        for x0, y0, x1, y1 in boxes.tolist():
            bbox = [x0, y0, x1 - x0, y1 - y0]
            yield {"area": bbox[2] * bbox[3], "bbox": bbox, "iscrowd": crowd}


def _iter_detected_labels(
    detections: Detections, size: tuple[int, int], masked: bool
) -> Iterator[Label]:
    logits, windows = detections.mask_logits.numpy(), detections.mask_boxes.tolist()
    for index, (x0, y0, x1, y1) in enumerate(detections.boxes.tolist()):
        label = {"score": float(detections.scores[index]), "bbox": [x0, y0, x1 - x0, y1 - y0]}
        if masked:
            label["segmentation"] = _encode_rle(_paste_mask(logits[index, 0], windows[index], size))
        yield label


def _paste_mask(
    logits: npt.NDArray[np.float32], box: Sequence[float], size: tuple[int, int]
) -> BoolMask:
    """Return the (H, W) mask that fieldcam would compute from the logits."""
    low, high = np.floor(box[:2]).astype(int), np.ceil(box[2:]).astype(int)
    window = Region(*low.tolist(), *high.tolist()).intersect(Region.whole(size[1], size[0]))
    shown = np.zeros(size, np.bool_)
    shown[window.slices] = resample(logits, box, window) > 0
    return shown


def _ensure_mask(label: Label) -> Label:
    """Turn a box-only label into a crowd region, so that mask evaluation ignores it."""
    if "segmentation" in label:
        return label
    x, y, width, height = label["bbox"]
    corners = [x, y, x + width, y, x + width, y + height, x, y + height]
    return label | {"segmentation": [corners], "iscrowd": 1}


def _encode_rle(mask: BoolMask) -> Label:
    packed: Label = coco_mask.encode(np.asfortranarray(mask, np.uint8))
    return packed


def _make_dummy_detection(image: Label) -> Label:
    """Return a dummy detection, because the COCO evaluation requires at least one."""
    empty = _encode_rle(np.zeros((image["height"], image["width"]), np.bool_))
    detection = {"image_id": image["id"], "category_id": 1, "score": 0.0}
    return detection | {"bbox": [0.0] * 4, "segmentation": empty}
