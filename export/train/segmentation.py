"""Train Mask R-CNN on labeled photos, rendered windows, or both.

To fine-tune, run `python -m export train-segmentation LABELS --out lab`. LABELS is a folder of COCO
files, such as `fieldcam export coco` writes, or of YOLO boxes. Boxes train the detector, and masks
also train the mask branch. The output is an ONNX file for `fieldcam models add segmentation`.

docs/how-to/train-networks.md has the commands that made the bundled network. A run that is started
again continues where it stopped.
"""

import argparse
import sys
from collections.abc import Sequence
from copy import deepcopy
from dataclasses import replace
from pathlib import Path
from typing import Any

import torch

from export.common import FRESH, add_fold_arguments, format_comparison, run_command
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
from export.train.resume import add_device_argument
from export.train.segmentation_metrics import score_windows
from export.train.segmentation_trainer import (
    CachedCrop,
    Schedule,
    cache_crops,
    train_detector,
    train_masks,
)
from fieldcam.cli.arguments import Parser, parse_count, parse_positive_count, parse_positive_number
from fieldcam.errors import InputError
from fieldcam.vision.backbone import Backbone
from fieldcam.vision.model_registry import BACKBONE_PATH

DETECTOR_WEIGHTS = {"photo": 0.22, "rendered": 0.43, "pasted": 0.35, "cluster": 0.3}
MASK_WEIGHTS = {"photo": 0.14, "rendered": 0.62, "pasted": 0.24}
"""The relative number of crops from each source that is present."""
MAX_CLUSTER_CROPS = 800
"""More crops of a few frames add nothing."""
MAX_SCORED_IMAGES, MAX_CURVE_IMAGES = 40, 10


def main(argv: list[str] | None = None) -> int:
    """Start or resume training, and write the weights and the ONNX file to the output folder."""
    return run_command(lambda: _train(_build_parser().parse_args(argv)))


def _train(options: argparse.Namespace) -> None:
    torch.set_num_threads(options.threads)
    torch.manual_seed(options.seed)
    model, metadata = _load_start(options)
    photos: Sequence[LabeledImage] = ()
    held_out: Sequence[LabeledImage] = ()
    if options.labels is not None:
        classes = tuple(filter(None, options.fruitlet.split(",")))
        images = load_labeled_images(options.labels, classes)
        photos, held_out = split_images(images, options.folds, options.fold)
    box_sources, mask_sources = _find_sources(options, photos)
    if str(options.start) == FRESH and options.mask_steps and not mask_sources:
        raise InputError(
            "A new mask branch needs masks.",
            "Add them with `python -m export make-masks`, or pass --mask-steps 0.",
        )
    backbone = Backbone.from_file(BACKBONE_PATH, options.threads)
    scored = held_out[:MAX_SCORED_IMAGES]
    before = score_windows(model, backbone, (each.read() for each in scored))
    schedule = Schedule(
        options.detector_steps, options.rate, options.batch, options.seed, options.device
    )

    def validate() -> dict[str, float | None]:
        windows = (each.read() for each in scored[:MAX_CURVE_IMAGES])
        return (
            score_windows(deepcopy(model).cpu().eval(), backbone, windows).by_label
            if scored
            else {}
        )

    if options.detector_steps:
        crops = _cache_sources(box_sources, backbone, options)
        train_detector(model, crops, schedule, options.out, validate)
        metadata = record_seen(metadata, "detector", box_sources)
    if options.mask_steps and mask_sources:
        weighted = [(each, MASK_WEIGHTS[each.name]) for each in mask_sources]
        train_masks(
            model, weighted, replace(schedule, steps=options.mask_steps), options.out, validate
        )
        metadata = record_seen(metadata, "masks", mask_sources)
    save_weights(model, metadata, options.out / "model.safetensors")
    path = export_network(model, metadata, options.out)
    advice = "To use the network, run"
    if scored:
        after = score_windows(model, backbone, (each.read() for each in scored))
        sys.stdout.write(format_comparison("images", before.by_label, after.by_label))
        if not after.is_better_than(before):
            advice = "The new network is not better than before. To use it anyway, run"
    sys.stdout.write(f"{advice}: fieldcam models add segmentation {path}\n")


def _load_start(options: argparse.Namespace) -> tuple[FruitletMaskRCNN, dict[str, Any]]:
    """Return the initial model and its metadata. A fresh one keeps the parts without steps."""
    if str(options.start) != FRESH:
        return load_weights(options.start)
    model, metadata = load_weights(BUNDLED_WEIGHTS)
    fresh = FruitletMaskRCNN().eval()
    for part, steps in (("detector", options.detector_steps), ("masks", options.mask_steps)):
        if steps:
            setattr(model, part, getattr(fresh, part))
            metadata["seen"][part] = []
    # The calibration of the sizes belongs to the bundled mask branch.
    return model, {"seen": metadata["seen"]} if options.mask_steps else metadata


def _find_sources(
    options: argparse.Namespace, photos: Sequence[LabeledImage]
) -> tuple[list[Source], list[Source]]:
    """Return the sources of boxes and the sources of masks."""
    masked = list(filter(has_masks, photos))
    boxes = [make_photo_source(photos)] if photos else []
    masks = [make_photo_source(masked)] if masked else []
    if options.rendered:
        shards = find_shards(options.rendered)
        rendered = [make_rendered_source(shards), *(make_pasted_source(shards, s) for s in boxes)]
        boxes, masks = boxes + rendered, masks + rendered
    if options.frames:
        frames = {k: f for k, f in read_frames().items() if f.tag != options.skip_tag}
        cut = [load_frame(options.frames, *each) for each in frames.items()]
        boxes.append(replace(make_cluster_source(cut), seen=tuple(frames)))
    if not boxes:
        raise InputError("No training data was given.", "Specify a folder of labeled images.")
    return boxes, masks


def _cache_sources(
    sources: Sequence[Source], backbone: Backbone, options: argparse.Namespace
) -> list[tuple[list[CachedCrop], float]]:
    """Return the cached crops of each source, with its weight in the batches."""
    # Adding frames must not change the other counts, whose features may be cached already.
    total = sum(DETECTOR_WEIGHTS[each.name] for each in sources if each.name != "cluster")
    cache, crops = options.cache or options.out / "features", []
    for source in sources:
        weight = DETECTOR_WEIGHTS[source.name]
        is_cluster = source.name == "cluster"
        count = (
            min(options.crops, MAX_CLUSTER_CROPS) if is_cluster else options.crops * weight / total
        )
        crops.append((cache_crops(source, max(round(count), 1), backbone, cache), weight))
    return crops


def _build_parser() -> Parser:
    parser = Parser(
        prog="python -m export train-segmentation",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    data = parser.add_argument_group("data")
    data.add_argument("labels", type=Path, nargs="?", help="a folder of photos, or a COCO file")
    data.add_argument(
        "--fruitlet", metavar="NAMES", default="", help="the fruit classes, if there are several"
    )
    add_fold_arguments(data, "photo")
    data.add_argument("--rendered", type=Path, metavar="DIR", help="output of render-windows")
    data.add_argument("--frames", type=Path, metavar="DIR", help="frames of the paper's camera")
    data.add_argument("--skip-tag", type=parse_count, metavar="ID", help="omit this tag's frames")
    parser.add_argument("--out", type=Path, required=True, help="folder for checkpoints and output")
    parser.add_argument("--cache", type=Path, help="folder for features (default: OUT/features)")
    parser.add_argument(
        "--start",
        type=Path,
        default=BUNDLED_WEIGHTS,
        help=f"initial weights (default: the bundled ones), or {FRESH} for random ones in the"
        " parts that are trained",
    )
    add_device_argument(parser)
    for name, parse, default, meaning in (
        ("--crops", parse_positive_count, 1500, "crops whose features are cached, 0.4 MB each"),
        ("--detector-steps", parse_count, 400, "training steps of the detector"),
        ("--mask-steps", parse_count, 300, "training steps of the mask branch, if there are masks"),
        ("--rate", parse_positive_number, 5e-4, "peak learning rate"),
        ("--batch", parse_positive_count, 16, "crops per step"),
        ("--seed", parse_count, 1, "seed of the batches"),
        ("--threads", parse_positive_count, 2, "CPU threads"),
    ):
        parser.add_argument(
            name, type=parse, default=default, help=f"{meaning} (default: {default})"
        )
    return parser
