"""Fine-tuning of the segmentation network's heads on custom labels."""

import argparse
import json
import sys
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from tempfile import TemporaryDirectory

from export.checkpoints.lineage import inherited
from export.export_segmentation import (
    FruitletGraph,
    check_parity,
    manifest_entry,
    parity_images,
    write_onnx,
)
from export.own_weights import FRESH, MEASURED, WEIGHTS, compared, hand_over, keep_to_fold
from export.segmentation.coco_scores import CocoScores, score_windows
from export.segmentation.data import Sources
from export.segmentation.mask_rcnn import FruitletMaskRCNN, Stage
from export.segmentation.own_labels import OwnPicture, has_masks, own_pictures, split
from export.segmentation.run import Recipe, Run, train_until_stopped
from export.segmentation.state import load_weights
from export.segmentation.window import CropSettings
from fieldcam._util.text import format_count
from fieldcam.errors import InputError

SHIPPED = WEIGHTS / "segmentation.safetensors"
COOLING_STEPS = 200
SAME_IOU = 0.005
ALL_THE_SAME = "To use it anyway"


def train_on_labels(options: argparse.Namespace) -> None:
    """Trains, proves the ONNX file, and prints what it is worth beside what it began with.

    Raises:
        InputError: the labels, or the weights to begin with, will not do.
    """
    recipe = own_recipe(options)
    held_back = recipe.validation.own
    before = _scored(load_weights(recipe.start or SHIPPED)[0], held_back)
    names = ([each.path.name for each in part] for part in (recipe.sources.own, held_back))
    keep_to_fold(recipe.out / "last.pt", *names)
    run = train_until_stopped(recipe)
    if not run.finished:
        sys.stderr.write("Stopped. Run the same command to resume.\n")
        return
    after = _scored(run.average, held_back)
    sys.stdout.write(compared("pictures", before.told, after.told))
    target = _written(run, after)
    sys.stdout.write(f"{advice(before, after)}: fieldcam models add segmentation {target}\n")


def advice(before: CocoScores, after: CocoScores) -> str:
    """Say whether the network improved; a small held-out set cannot decide for the user."""
    if not after.recall:
        return f"The new network detects no fruit. {ALL_THE_SAME}"
    shown_worse = after.precision * after.recall < before.precision * before.recall
    if shown_worse or (after.boxes["all"] or 0) < (before.boxes["all"] or 0):
        return f"The new network detects fruit less well than before. {ALL_THE_SAME}"
    if (after.mask_iou or 0) < (before.mask_iou or 0) - SAME_IOU:
        return f"The new network's masks are less accurate than before. {ALL_THE_SAME}"
    return "To use it, run"


def _scored(model: FruitletMaskRCNN, pictures: Sequence[OwnPicture]) -> CocoScores:
    return score_windows(model, (picture.read() for picture in pictures))


def own_recipe(options: argparse.Namespace) -> Recipe:
    """Configure training of boxes, then any masks, with the backbone frozen by default."""
    pictures = own_pictures(options.labels, tuple(filter(None, options.fruitlet.split(","))))
    train, held_back = split(pictures, options.folds, options.fold)
    masked, fresh = any(map(has_masks, train)), str(options.start) == FRESH
    keep_features = not (fresh or options.learn_features)
    if not masked and not keep_features:
        raise InputError(
            "Masks cannot be learned from boxes alone.",
            "Start from trained weights, and do not use --learn-features.",
        )
    stages = (Stage.BOXES, Stage.MASKS) if masked else (Stage.BOXES,)
    minutes = options.minutes / len(stages)
    sys.stderr.write(
        f"{format_count(len(train), 'picture')} to learn from, {len(held_back)} held back;"
        f" {'boxes, then masks' if masked else 'boxes alone: masks stay as they are'}.\n"
    )
    return Recipe(
        sources=Sources(own=train),
        validation=Sources(own=held_back),
        out=options.out,
        seed=options.seed,
        batch=options.batch,
        rate=options.rate,
        threads=options.threads,
        crop=CropSettings(size_px=options.crop),
        measure_every_s=60 * minutes / MEASURED,
        patience=2,
        held_minutes=(minutes,) * len(Stage),
        cooling_steps=COOLING_STEPS,
        start=None if fresh else options.start,
        stages=stages,
        keep_features=keep_features,
        bfloat16=options.bfloat16,
    )


def _written(run: Run, quality: CocoScores) -> Path:
    """Write the ONNX file and its sidecar, and return the ONNX path."""
    recipe = run.recipe
    model, about = load_weights(run.weights)
    graph = FruitletGraph(model)
    with TemporaryDirectory() as folder:
        built = Path(folder) / "segmentation.onnx"
        write_onnx(graph, built)
        worst = check_parity(graph, built, parity_images())
        about |= {"held_back": asdict(quality), **inherited("segmentation", about)}
        target = hand_over(built, recipe.out, manifest_entry(graph, about))
    sys.stderr.write(f"{target}: differs from PyTorch by at most {json.dumps(worst)}\n")
    return target
