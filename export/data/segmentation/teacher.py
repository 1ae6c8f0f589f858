"""Turn box labels into masks with SAM 2.1, so that boxes alone can train both heads."""

import hashlib
import json
import os
import sys
import time
import zlib
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from functools import cache
from pathlib import Path
from typing import Any

import cv2
import msgspec
import numpy as np
import torch
from pycocotools import mask as coco_mask

from export.common import TEACHER, handle_stop_signals
from export.data.segmentation.coco import CocoSample
from export.data.segmentation.labels import LabeledImage, load_labeled_images
from export.data.segmentation.windows import F32, Box, compute_tight_box
from export.data.segmentation.yolo import try_read_image
from export.models.pretrained import IMAGENET_MEAN, IMAGENET_SD, load_pretrained
from export.train.loop import choose_device
from fieldcam._util.atomic import write_durably
from fieldcam._util.text import format_count, format_time_left
from fieldcam.errors import InputError
from fieldcam.types import BoolMask, Floats, ImageU8

TEACHER_LICENSE = "Apache-2.0"
ANNOTATIONS_NAME = "annotations.json"
CELL_PX, GRID = 256, 4
"""SAM always processes 1024 x 1024 pixels, so 16 enlarged crops are tiled into one sheet."""
CONTEXT = 1.9
"""The side of a crop, as a multiple of its box's longer side."""
MIN_SIDE_PX = 20
"""Smaller fruit has too few pixels for a useful outline."""
MAX_ASPECT = 1.5
"""A more elongated box usually holds a mostly hidden fruit, on which the teacher is unreliable."""
MIN_PREDICTED_IOU = 0.88
MIN_BOX_IOU = 0.65
"""Hand-drawn boxes are loose, but a mask with less overlap is a fragment or another object."""
MIN_FILL = 0.55
"""The minimum fraction of its own bounding box that a mask covers. An ellipse covers 0.79."""

Predict = Callable[[ImageU8, F32], tuple[F32, F32]]
"""A function from a (1024, 1024, 3) RGB sheet and (N, 4) boxes to (N, M, M) mask logits that
cover the sheet and (N,) predicted IoUs."""


class Outcome(StrEnum):
    """The result of the quality checks on one mask."""

    KEPT = "kept"
    UNCERTAIN = "uncertain"
    """The teacher itself predicts a low IoU."""
    MISMATCHED = "mismatched"
    """The mask does not fill the labeled box."""


class MaskRecord(msgspec.Struct, frozen=True):
    """The saved outcome for one box."""

    outcome: Outcome
    counts: str = ""
    """The run-length encoded mask, if it was kept."""


@dataclass(frozen=True, slots=True)
class Prompt:
    """One labeled box, in pixel-edge coordinates."""

    path: Path
    box: Box
    key: str
    """An ID that changes with the image's pixels and with the box."""

    @property
    def square(self) -> tuple[float, float, float]:
        """The left edge, top edge and side of the crop around the box, in image pixels."""
        x0, y0, x1, y1 = self.box
        side = CONTEXT * max(x1 - x0, y1 - y0)
        return (x0 + x1 - side) / 2, (y0 + y1 - side) / 2, side


@dataclass(frozen=True, slots=True)
class Photo:
    """A labeled image without its pixels."""

    source: LabeledImage
    height: int
    width: int
    prompts: tuple[Prompt, ...]
    unknown: tuple[Box, ...]


def load_teacher(name: str) -> Predict:
    """Load SAM 2.1 by its name on the Hugging Face Hub, or from a folder.

    Raises:
        InputError: If the model cannot be downloaded or its files are incomplete.
    """
    model = load_pretrained("Sam2Model", name).to(choose_device())

    @torch.inference_mode()
    def predict(sheet: ImageU8, boxes: F32) -> tuple[F32, F32]:
        pixels = torch.from_numpy(((sheet - IMAGENET_MEAN) / np.array(IMAGENET_SD)).astype("f4"))
        output = model(
            pixel_values=pixels.permute(2, 0, 1)[None].to(model.device),
            input_boxes=torch.from_numpy(boxes)[None].to(model.device),
            multimask_output=False,
        )
        return output.pred_masks[0, :, 0].cpu().numpy(), output.iou_scores[0, :, 0].cpu().numpy()

    return predict


def read_photos(images: Sequence[LabeledImage]) -> Iterator[Photo]:
    """Yield each readable image's size and boxes."""
    for source in images:
        if (window := source.read()) is None:
            continue
        digest = hashlib.sha256(window.image.tobytes()).hexdigest()[:16]
        boxes: list[Box] = [tuple(box) for box in window.boxes.astype(float).round(2).tolist()]
        prompts = tuple(Prompt(source.path, box, f"{digest} {box}") for box in boxes)
        unknown = tuple(map(tuple, window.unknown.astype(float).round(2).tolist()))
        yield Photo(source, window.image.shape[0], window.image.shape[1], prompts, unknown)


def select_prompts(photos: Sequence[Photo]) -> list[Prompt]:
    """Return the boxes that are worth the teacher's time, in a reproducible random order.

    Large, square boxes tend to come first, because they more often hold a sharp, fully visible
    fruit.
    """
    ranked = []
    for photo in photos:
        for prompt in photo.prompts:
            x0, y0, x1, y1 = prompt.box
            short, long = sorted((x1 - x0, y1 - y0))
            is_inside = min(x0, y0, photo.width - x1, photo.height - y1) >= 1
            if is_inside and short >= MIN_SIDE_PX and long <= MAX_ASPECT * short:
                chance = zlib.crc32(prompt.key.encode()) / 2**32
                rank = long / short + 0.5 * (chance + MIN_SIDE_PX / short)
                ranked.append((rank, prompt.key, prompt))
    return [prompt for *_, prompt in sorted(ranked, key=lambda each: each[:2])]


def segment_sheet(prompts: Sequence[Prompt], predict: Predict) -> dict[str, MaskRecord]:
    """Run the teacher on up to 16 boxes, and return the checked masks by prompt key.

    Raises:
        InputError: If an image can no longer be read.
    """
    sheet = np.zeros((GRID * CELL_PX, GRID * CELL_PX, 3), np.uint8)
    boxes = []
    shapes = []
    for index, prompt in enumerate(prompts):
        if (image := try_read_image(prompt.path)) is None:
            raise InputError(f"{prompt.path} can no longer be read.", "Restore or remove it.")
        left, top, side = prompt.square
        zoom = CELL_PX / side
        corner = np.array([index % GRID, index // GRID]) * CELL_PX
        sheet[corner[1] : corner[1] + CELL_PX, corner[0] : corner[0] + CELL_PX] = cv2.warpAffine(
            image, _make_matrix(zoom, -left * zoom, -top * zoom), (CELL_PX, CELL_PX),
            flags=cv2.INTER_CUBIC, borderMode=cv2.BORDER_REPLICATE,
        )  # fmt: skip
        boxes.append(((np.reshape(prompt.box, (2, 2)) - (left, top)) * zoom + corner).ravel())
        shapes.append((image.shape[1], image.shape[0]))
    logits, ious = predict(sheet, np.array(boxes, np.float32))
    cell = logits.shape[-1] // GRID
    records = {}
    for index, (prompt, size) in enumerate(zip(prompts, shapes, strict=True)):
        row, column = index // GRID * cell, index % GRID * cell
        left, top, side = prompt.square
        in_cell = np.ascontiguousarray(logits[index, row : row + cell, column : column + cell])
        mask = cv2.warpAffine(in_cell, _make_matrix(side / cell, left, top), size) > 0
        records[prompt.key] = check_mask(mask, prompt.box, float(ious[index]))
    return records


def _make_matrix(zoom: float, x: float, y: float) -> Floats:
    """Return OpenCV's (2, 3) matrix for a zoom and shift given in pixel-edge coordinates."""
    to_centers = (zoom - 1) / 2
    return np.array([[zoom, 0, x + to_centers], [0, zoom, y + to_centers]])


def check_mask(mask: BoolMask, box: Box, predicted_iou: float) -> MaskRecord:
    """Keep an (H, W) mask if the teacher is confident and the mask agrees with its box.

    The comparison with the box rejects masks that stop at a stalk across the fruit.
    """
    if predicted_iou < MIN_PREDICTED_IOU or not mask.any():
        return MaskRecord(Outcome.UNCERTAIN)
    tight = compute_tight_box(mask.astype(np.uint8) * 255)
    iou = coco_mask.iou([_to_xywh(tight)], [_to_xywh(box)], [0])[0][0]
    if iou < MIN_BOX_IOU or mask.sum() < MIN_FILL * np.prod(_to_xywh(tight)[2:]):
        return MaskRecord(Outcome.MISMATCHED)
    packed = coco_mask.encode(np.asfortranarray(mask, np.uint8))
    return MaskRecord(Outcome.KEPT, packed["counts"].decode("ascii"))


def _to_xywh(box: Box) -> list[float]:
    return [box[0], box[1], box[2] - box[0], box[3] - box[1]]


def load_records(folder: Path) -> dict[str, MaskRecord]:
    """Load the saved outcomes by prompt key. Damaged files are ignored, so they are redone."""
    records: dict[str, MaskRecord] = {}
    for path in sorted(folder.glob("*.sheet")):
        try:
            records |= msgspec.json.decode(path.read_bytes(), type=dict[str, MaskRecord])
        except msgspec.DecodeError:
            sys.stderr.write(f"Skipped {path}: the file is damaged.\n")
    return records


def build_coco(
    photos: Sequence[Photo], records: Mapping[str, MaskRecord], out: Path, teacher: str
) -> dict[str, Any]:
    """Build a COCO document with the kept masks, and all other labels unchanged."""
    images = []
    annotations = []
    for number, photo in enumerate(photos, 1):
        size = [photo.height, photo.width]
        name = os.path.relpath(photo.source.path.resolve(), out.resolve())
        images.append({"id": number, "file_name": name, "height": size[0], "width": size[1]})
        labels: list[dict[str, Any]] = [{"bbox": _to_xywh(b), "iscrowd": 1} for b in photo.unknown]
        for prompt in photo.prompts:
            labels.append({"bbox": _to_xywh(prompt.box)})
            if (record := records.get(prompt.key)) and record.outcome is Outcome.KEPT:
                labels[-1]["segmentation"] = {"size": size, "counts": record.counts}
        if isinstance(photo.source, CocoSample):
            for mask in photo.source.masks:
                runs = {"size": size, "counts": mask["counts"].decode("ascii")}
                labels.append({"bbox": coco_mask.toBbox(mask).tolist(), "segmentation": runs})
        annotations += [{"image_id": number, "category_id": 1, "iscrowd": 0} | x for x in labels]
    info = {"model": teacher} | ({"license": TEACHER_LICENSE} if teacher == TEACHER else {})
    return {
        "info": {"teacher": info},
        "categories": [{"id": 1, "name": "fruit"}],
        "images": images,
        "annotations": [{"id": k} | each for k, each in enumerate(annotations, 1)],
    }


def write_masks(
    labels: Path, out: Path, fruit: tuple[str, ...], max_boxes: int | None, teacher: str
) -> None:
    """Run the teacher on the boxes that have no saved outcome, then write the COCO file."""
    if labels.is_dir() and out.resolve().is_relative_to(labels.resolve()):
        raise InputError(
            f"{out} is inside {labels}, where it would be read as more labels.",
            "Choose another folder with --out.",
        )
    photos = list(read_photos(load_labeled_images(labels, fruit)))
    prompts = select_prompts(photos)[:max_boxes]
    if not prompts:
        raise InputError(
            f"{labels} has no boxes that need a mask and are suitable for one.",
            f"Boxes must be at least {MIN_SIDE_PX} px wide, roughly square and inside the image.",
        )
    progress = out / "progress" / Path(teacher).name
    records = load_records(progress)
    pending = [prompt for prompt in prompts if prompt.key not in records]
    get_teacher = cache(load_teacher)
    stop = []
    started_s = time.monotonic()
    with handle_stop_signals(lambda: stop.append(True)):
        for done in range(0, len(pending), GRID**2):
            if stop:
                sys.stderr.write("Stopped. Run the same command to resume.\n")
                break
            sheet = segment_sheet(pending[done : done + GRID**2], get_teacher(teacher))
            content = msgspec.json.encode(sheet)
            write_durably(progress / f"{hashlib.sha256(content).hexdigest()[:16]}.sheet", content)
            records |= sheet
            count = done + len(sheet)
            left = format_time_left((time.monotonic() - started_s) * (len(pending) / count - 1))
            sys.stderr.write(f"{count} of {len(pending)} boxes{left}\n")
    path = out / ANNOTATIONS_NAME
    document = build_coco(photos, records, out, teacher)
    write_durably(path, json.dumps(document).encode())
    keys = [prompt.key for photo in photos for prompt in photo.prompts]
    outcomes = Counter(records[key].outcome for key in keys if key in records)
    sys.stdout.write(
        f"Wrote {format_count(outcomes[Outcome.KEPT], 'mask')} to {path}. Rejected"
        f" {outcomes[Outcome.UNCERTAIN]} uncertain and {outcomes[Outcome.MISMATCHED]} that did not"
        f" match the box; {len(keys) - outcomes.total()} boxes were not tried.\n"
    )
