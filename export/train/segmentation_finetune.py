"""Fine-tuning of the segmentation network's heads on custom labels."""

import argparse
import json
import sys
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from tempfile import TemporaryDirectory

from export.common import (
    FRESH,
    VALIDATIONS_PER_STAGE,
    WEIGHTS,
    format_comparison,
    install_network,
    record_split,
)
from export.convert.segmentation import (
    FruitletGraph,
    build_manifest_entry,
    check_parity,
    draw_parity_images,
    write_onnx,
)
from export.data.segmentation.crops import CropSettings
from export.data.segmentation.dataset import SourceKind, Sources
from export.data.segmentation.labels import (
    LabeledImage,
    has_masks,
    load_labeled_images,
    split_images,
)
from export.models.checkpoints import get_inherited_metadata
from export.models.mask_rcnn import FruitletMaskRCNN, Stage
from export.train.segmentation_metrics import CocoScores, score_windows
from export.train.segmentation_state import load_weights
from export.train.segmentation_trainer import (
    SegmentationConfig,
    SegmentationTrainer,
    train_until_stopped,
)
from fieldcam._util.text import format_count
from fieldcam.errors import InputError

BUNDLED_WEIGHTS = WEIGHTS / "segmentation.safetensors"
COOLING_STEPS = 200
IOU_TOLERANCE = 0.005
USE_ANYWAY = "To use it anyway"


def train_on_labels(options: argparse.Namespace) -> None:
    """Fine-tune the network, export it to ONNX, and print its metrics before and after.

    Raises:
        InputError: If the labels or the initial weights are unusable.
    """
    config = build_finetuning_config(options)
    held_out = config.validation.photos
    before = _score_images(load_weights(config.start or BUNDLED_WEIGHTS)[0], held_out)
    names = ([each.path.name for each in part] for part in (config.sources.photos, held_out))
    record_split(config.out / "last.pt", *names)
    run = train_until_stopped(config)
    if not run.finished:
        sys.stderr.write("Stopped. Run the same command to resume.\n")
        return
    after = _score_images(run.average, held_out)
    sys.stdout.write(format_comparison("images", before.by_label, after.by_label))
    target = _export_network(run, after)
    sys.stdout.write(f"{format_advice(before, after)}: fieldcam models add segmentation {target}\n")


def format_advice(before: CocoScores, after: CocoScores) -> str:
    """Say whether the network improved; a small held-out set cannot decide for the user."""
    if not after.recall:
        return f"The new network detects no fruit. {USE_ANYWAY}"
    shown_worse = after.precision * after.recall < before.precision * before.recall
    if shown_worse or (after.boxes["all"] or 0) < (before.boxes["all"] or 0):
        return f"The new network detects fruit less well than before. {USE_ANYWAY}"
    if (after.mask_iou or 0) < (before.mask_iou or 0) - IOU_TOLERANCE:
        return f"The new network's masks are less accurate than before. {USE_ANYWAY}"
    return "To use it, run"


def _score_images(model: FruitletMaskRCNN, images: Sequence[LabeledImage]) -> CocoScores:
    return score_windows(model, (image.read() for image in images))


def build_finetuning_config(options: argparse.Namespace) -> SegmentationConfig:
    """Configure training of boxes, then any masks, with the backbone frozen by default."""
    images = load_labeled_images(options.labels, tuple(filter(None, options.fruitlet.split(","))))
    train, held_out = split_images(images, options.folds, options.fold)
    masked, fresh = any(map(has_masks, train)), str(options.start) == FRESH
    keep_features = not (fresh or options.learn_features)
    if not masked and not keep_features:
        raise InputError(
            "Masks cannot be learned from boxes alone.",
            "Add masks with `python -m export make-masks`, or start from trained weights without"
            " --learn-features.",
        )
    stages = (Stage.BOXES, Stage.MASKS) if masked else (Stage.BOXES,)
    minutes = options.minutes / len(stages)
    sys.stderr.write(
        f"Training on {format_count(len(train), 'image')}, with {len(held_out)} held out."
        f" Stages: {'boxes, then masks' if masked else 'boxes only (masks are unchanged)'}.\n"
    )
    return SegmentationConfig(
        sources=Sources(photos=train, fractions={SourceKind.REAL: 1.0}),
        validation=Sources(photos=held_out),
        out=options.out,
        seed=options.seed,
        batch=options.batch,
        rate=options.rate,
        threads=options.threads,
        crop=CropSettings(size_px=options.crop),
        measure_every_s=60 * minutes / VALIDATIONS_PER_STAGE,
        patience=2,
        held_minutes=(minutes,) * len(Stage),
        cooling_steps=COOLING_STEPS,
        start=None if fresh else options.start,
        stages=stages,
        keep_features=keep_features,
        bfloat16=options.bfloat16,
    )


def _export_network(run: SegmentationTrainer, quality: CocoScores) -> Path:
    """Write the ONNX file and its sidecar, and return the ONNX path."""
    config = run.config
    model, metadata = load_weights(run.weights)
    graph = FruitletGraph(model)
    with TemporaryDirectory() as folder:
        built = Path(folder) / "segmentation.onnx"
        write_onnx(graph, built)
        worst = check_parity(graph, built, draw_parity_images())
        metadata |= {
            "held_back": asdict(quality),
            **get_inherited_metadata("segmentation", metadata),
        }
        target = install_network(built, config.out, build_manifest_entry(graph, metadata))
    sys.stderr.write(f"{target}: differs from PyTorch by at most {json.dumps(worst)}\n")
    return target
