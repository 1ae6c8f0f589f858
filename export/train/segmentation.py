"""Train Mask R-CNN on labeled photos, rendered windows, or both."""

import sys
from collections.abc import Sequence
from copy import deepcopy
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import torch

from export.common import FRESH, format_comparison
from export.convert.segmentation import BUNDLED_WEIGHTS, export_network
from export.data.frames import read_frames
from export.data.segmentation.clusters import load_frame, make_cluster_source
from export.data.segmentation.dataset import (
    Source,
    make_pasted_source,
    make_photo_source,
    make_rendered_source,
    record_seen,
)
from export.data.segmentation.labels import (
    LabeledImage,
    has_masks,
    load_labeled_images,
    split_images,
)
from export.data.shards import find_shards
from export.models.mask_rcnn import FruitletMaskRCNN, load_weights, save_weights
from export.train.segmentation_metrics import score_windows
from export.train.segmentation_trainer import (
    CachedCrop,
    Schedule,
    cache_crops,
    train_detector,
    train_masks,
)
from fieldcam.errors import InputError
from fieldcam.vision.backbone import Backbone
from fieldcam.vision.model_registry import BACKBONE_PATH

DETECTOR_WEIGHTS = {"photo": 0.22, "rendered": 0.43, "pasted": 0.35, "cluster": 0.3}
MASK_WEIGHTS = {"photo": 0.14, "rendered": 0.62, "pasted": 0.24}
"""The relative number of crops from each source that is present."""
MAX_CLUSTER_CROPS = 800
"""More crops of a few frames add nothing."""
MAX_SCORED_IMAGES, MAX_CURVE_IMAGES = 40, 10


@dataclass(frozen=True, slots=True)
class TrainingData:
    """The photos and rendered windows to train on, as `train-segmentation` names them."""

    labels: Path | None
    fruit_classes: tuple[str, ...]
    folds: int
    fold: int
    rendered: Path | None
    frames: Path | None
    skip_tag: int | None


def train_network(
    data: TrainingData,
    start: Path,
    out: Path,
    *,
    schedule: Schedule,
    mask_steps: int,
    is_averaged: bool,
    crop_count: int,
    cache: Path,
    threads: int,
) -> None:
    """Start or resume training, and write the weights and the ONNX file to the folder `out`.

    `schedule` is the detector's. The mask branch uses it too, but with `mask_steps` steps. If
    `is_averaged`, the network ends halfway between its initial and its trained weights.
    """
    if is_averaged and str(start) == FRESH:
        raise InputError("Random weights cannot be averaged.", "Leave out --average or --start.")
    torch.set_num_threads(threads)
    torch.manual_seed(schedule.seed)
    model, metadata = _load_start(start, schedule.steps, mask_steps)
    photos: Sequence[LabeledImage] = ()
    held_out: Sequence[LabeledImage] = ()
    if data.labels is not None:
        images = load_labeled_images(data.labels, data.fruit_classes)
        photos, held_out = split_images(images, data.folds, data.fold)
    box_sources, mask_sources = _find_sources(data, photos)
    if str(start) == FRESH and mask_steps and not mask_sources:
        raise InputError(
            "A new mask branch needs masks.",
            "Add them with `python -m export make-masks`, or pass --mask-steps 0.",
        )
    backbone = Backbone.from_file(BACKBONE_PATH, threads)
    scored = held_out[:MAX_SCORED_IMAGES]
    before = score_windows(model, backbone, (each.read() for each in scored))

    def validate() -> dict[str, float | None]:
        windows = (each.read() for each in scored[:MAX_CURVE_IMAGES])
        return (
            score_windows(deepcopy(model).cpu().eval(), backbone, windows).by_label
            if scored
            else {}
        )

    initial = deepcopy(model)
    if schedule.steps:
        crops = _cache_sources(box_sources, backbone, crop_count, cache)
        train_detector(model, crops, schedule, out, validate)
        metadata = record_seen(metadata, "detector", box_sources)
    if mask_steps and mask_sources:
        weighted = [(each, MASK_WEIGHTS[each.name]) for each in mask_sources]
        train_masks(model, weighted, replace(schedule, steps=mask_steps), out, validate)
        metadata = record_seen(metadata, "masks", mask_sources)
    if is_averaged:
        average_weights(model, initial)
    save_weights(model, metadata, out / "model.safetensors")
    path = export_network(model, metadata, out)
    advice = "To use the network, run"
    if scored:
        after = score_windows(model, backbone, (each.read() for each in scored))
        sys.stdout.write(format_comparison("images", before.by_label, after.by_label))
        if not after.is_better_than(before):
            advice = "The new network is not better than before. To use it anyway, run"
    sys.stdout.write(f"{advice}: fieldcam models add segmentation {path}\n")


def average_weights(tuned: torch.nn.Module, initial: torch.nn.Module) -> None:
    """Move a fine-tuned network halfway back to its initial weights (Wortsman et al. 2022)."""
    initial_weights = initial.state_dict()
    for name, weights in tuned.state_dict().items():
        if weights.is_floating_point():
            weights.lerp_(initial_weights[name], 0.5)


def _load_start(
    start: Path, detector_steps: int, mask_steps: int
) -> tuple[FruitletMaskRCNN, dict[str, Any]]:
    """Return the initial model and its metadata. A fresh one keeps the parts without steps."""
    if str(start) != FRESH:
        return load_weights(start)
    model, metadata = load_weights(BUNDLED_WEIGHTS)
    fresh = FruitletMaskRCNN().eval()
    for part, steps in (("detector", detector_steps), ("masks", mask_steps)):
        if steps:
            setattr(model, part, getattr(fresh, part))
            metadata["seen"][part] = []
    # The calibration of the sizes belongs to the bundled mask branch.
    return model, {"seen": metadata["seen"]} if mask_steps else metadata


def _find_sources(
    data: TrainingData, photos: Sequence[LabeledImage]
) -> tuple[list[Source], list[Source]]:
    """Return the sources of boxes and the sources of masks."""
    masked = list(filter(has_masks, photos))
    boxes = [make_photo_source(photos)] if photos else []
    masks = [make_photo_source(masked)] if masked else []
    if data.rendered:
        shards = find_shards(data.rendered)
        rendered = [make_rendered_source(shards), *(make_pasted_source(shards, s) for s in boxes)]
        boxes = boxes + rendered
        masks = masks + rendered
    if data.frames:
        frames = {k: f for k, f in read_frames().items() if f.tag != data.skip_tag}
        cut = [load_frame(data.frames, *each) for each in frames.items()]
        boxes.append(replace(make_cluster_source(cut), seen=tuple(frames)))
    if not boxes:
        raise InputError("No training data was given.", "Specify a folder of labeled images.")
    return boxes, masks


def _cache_sources(
    sources: Sequence[Source], backbone: Backbone, crop_count: int, cache: Path
) -> list[tuple[list[CachedCrop], float]]:
    """Return the cached crops of each source, with its weight in the batches."""
    # Adding frames must not change the other counts, whose features may be cached already.
    total = sum(DETECTOR_WEIGHTS[each.name] for each in sources if each.name != "cluster")
    crops = []
    for source in sources:
        weight = DETECTOR_WEIGHTS[source.name]
        is_cluster = source.name == "cluster"
        count = min(crop_count, MAX_CLUSTER_CROPS) if is_cluster else crop_count * weight / total
        crops.append((cache_crops(source, max(round(count), 1), backbone, cache), weight))
    return crops
