"""Completion of the fruitlet photos' labels by a teacher that is too slow for the field.

Even a clear fruit can lack a label, and a detector must not learn that it is background. The
teacher is a detector on DINOv2 with smaller patches. What it adds is model-labelled.
"""

import json
import os
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import torch
from torch import Tensor, nn

from export.data.segmentation.augment import brighten
from export.data.segmentation.bank import Bank, Source
from export.data.segmentation.fruitlet_photos import FruitletPhoto
from export.data.segmentation.windows import Window, list_surroundings
from export.models.backbone import is_bundled, load_features
from export.models.detector import PATCH_UNITS, Detector, DetectorShape
from export.models.detector_loss import Targets, match_boxes
from export.train.detector import train_detector
from export.train.loop import choose_device
from export.train.recipe import Labels
from fieldcam._util.atomic import write_durably

LABELED_MARGIN_PX = 30
"""Photos with boxes have labels only for their main cluster, which reaches this far beyond them."""
SURE_SCORE, UNSURE_SCORE = 0.9, 0.2
"""A detection becomes a label from the first score, and an ignore region from the second."""
SAME_IOU = 0.25
MIN_SIDE_PX = 12
"""Smaller fruit is a speck, which the bundled detector could only guess."""


def complete_labels(
    photos: Sequence[FruitletPhoto], recipe: Labels, path: Path, start: Detector | None
) -> None:
    """Train the teacher, and write the photos' labels with its additions as a COCO file.

    The teacher continues from `start` if there is one, and it takes the same features.
    """
    torch.manual_seed(recipe.schedule.seed)
    backbone = load_features(recipe.dinov2.name, recipe.dinov2.blocks, recipe.patch_px)
    teacher = start
    if teacher is None or not is_bundled(recipe.dinov2.name, recipe.dinov2.blocks):
        teacher = Detector(DetectorShape(features=backbone.channels))
    device = choose_device()
    sources = [
        Source(photo.read() for photo in photos if photo.outlines),
        Source(_read_main_cluster(each) for each in photos if each.labels and not each.outlines),
    ]
    bank = Bank.load(sources, device)
    crop_px = recipe.crop_patches * recipe.patch_px
    train_detector(teacher, backbone, bank, recipe.schedule, path.parent, crop_px, 1.0)
    backbone.to(device)
    images, annotations = [], []
    for number, photo in enumerate(photos):
        name = os.path.relpath(photo.path.resolve(), path.parent.resolve())
        images.append({"id": number, "file_name": name})
        window = photo.read()
        fruit, unknown = merge_labels(window, *_detect(teacher, backbone, window))
        annotations += [
            {"image_id": number, "category_id": 1, "bbox": [x0, y0, x1 - x0, y1 - y0], "iscrowd": k}
            for k, boxes in enumerate((fruit, unknown))
            for x0, y0, x1, y1 in boxes.double().round(decimals=1).tolist()
        ]
    write_durably(path, json.dumps({"images": images, "annotations": annotations}).encode())


def _read_main_cluster(photo: FruitletPhoto) -> Window:
    """Load a photo in which everything away from the labels is unknown."""
    window = photo.read()
    height, width = window.labels.shape
    x0, y0 = window.boxes[:, :2].min(axis=0) - LABELED_MARGIN_PX
    x1, y1 = window.boxes[:, 2:].max(axis=0) + LABELED_MARGIN_PX
    return replace(window, unknown=list_surroundings((x0, y0, x1, y1), width, height))


@torch.no_grad()
def _detect(teacher: Detector, backbone: nn.Module, window: Window) -> tuple[Tensor, Tensor]:
    """Return the (N, 4) boxes and (N,) scores of the teacher's detections in a window."""
    image = torch.from_numpy(window.image).to(choose_device()).permute(2, 0, 1)[None] / 255
    features = backbone(255 * brighten(image))[0].cpu()
    boxes, scores = teacher(features, torch.zeros(0, 4))
    px_per_unit = torch.tensor(image.shape[2:]) / torch.tensor(features.shape[1:]) / PATCH_UNITS
    return boxes * px_per_unit.flip(0).repeat(2), scores


def merge_labels(window: Window, boxes: Tensor, scores: Tensor) -> tuple[Tensor, Tensor]:
    """Return the boxes of fruit and of ignore regions. The publisher's labels always stay."""
    given = torch.from_numpy(window.boxes)
    truth = Targets(given[None], torch.ones(1, len(given)), torch.zeros(1))
    is_new = (match_boxes(boxes[None], truth)[0][0] < SAME_IOU).all(1) & (scores >= UNSURE_SCORE)
    is_sure = (scores >= SURE_SCORE) & ((boxes[:, 2:] - boxes[:, :2]).amin(1) >= MIN_SIDE_PX)
    return torch.cat([given, boxes[is_new & is_sure]]), boxes[is_new & ~is_sure]
