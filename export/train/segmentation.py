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
from pathlib import Path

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
from export.train.segmentation_trainer import Schedule, cache_crops, train_detector, train_masks
from fieldcam.cli.arguments import Parser, parse_count, parse_positive_count, parse_positive_number
from fieldcam.errors import InputError
from fieldcam.vision.backbone import Backbone
from fieldcam.vision.model_registry import BACKBONE_PATH

DETECTOR_WEIGHTS = {"photo": 0.22, "rendered": 0.43, "pasted": 0.35, "cluster": 0.3}
MASK_WEIGHTS = {"photo": 0.14, "rendered": 0.62, "pasted": 0.24}
"""The relative number of crops from each source that is present."""
MAX_CLUSTER_CROPS = 800
"""More crops of a few frames add nothing."""
MAX_SCORED_IMAGES = 40


def main(argv: list[str] | None = None) -> int:
    """Start or resume training, and write the weights and the ONNX file to the output folder."""
    return run_command(lambda: _train(_build_parser().parse_args(argv)))


def _train(options: argparse.Namespace) -> None:
    torch.set_num_threads(options.threads)
    torch.manual_seed(options.seed)
    is_fresh = str(options.start) == FRESH
    model, metadata = (FruitletMaskRCNN().eval(), {}) if is_fresh else load_weights(options.start)
    photos: Sequence[LabeledImage] = ()
    held_out: Sequence[LabeledImage] = ()
    if options.labels is not None:
        classes = tuple(filter(None, options.fruitlet.split(",")))
        images = load_labeled_images(options.labels, classes)
        photos, held_out = split_images(images, options.folds, options.fold)
    box_sources, mask_sources = _find_sources(options, photos)
    if is_fresh and not (mask_sources and options.mask_steps and options.detector_steps):
        raise InputError(
            "A new network needs masks, and steps for both of its parts.",
            "Add masks with `python -m export make-masks`, or start from trained weights.",
        )
    backbone = Backbone.from_file(BACKBONE_PATH, options.threads)
    scored = held_out[:MAX_SCORED_IMAGES]
    before = score_windows(model, backbone, (each.read() for each in scored))
    if options.detector_steps:
        _train_detector(model, box_sources, backbone, options)
    if options.mask_steps and mask_sources:
        schedule = Schedule(options.mask_steps, options.rate, options.batch, options.seed)
        train_masks(model, [(s, MASK_WEIGHTS[s.name]) for s in mask_sources], schedule, options.out)
    save_weights(model, metadata, options.out / "model.safetensors")
    path = export_network(model, metadata, options.out)
    advice = "To use the network, run"
    if scored:
        after = score_windows(model, backbone, (each.read() for each in scored))
        sys.stdout.write(format_comparison("images", before.by_label, after.by_label))
        if not after.is_better_than(before):
            advice = "The new network is not better than before. To use it anyway, run"
    sys.stdout.write(f"{advice}: fieldcam models add segmentation {path}\n")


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
        frames = read_frames(options.frames).items()
        kept = [
            load_frame(options.frames, *each) for each in frames if each[1].tag != options.skip_tag
        ]
        boxes += [make_cluster_source(kept)] if kept else []
    if not boxes:
        raise InputError("No training data was given.", "Specify a folder of labeled images.")
    return boxes, masks


def _train_detector(
    model: FruitletMaskRCNN,
    sources: Sequence[Source],
    backbone: Backbone,
    options: argparse.Namespace,
) -> None:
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
    schedule = Schedule(options.detector_steps, options.rate, options.batch, options.seed)
    train_detector(model, crops, schedule, options.out)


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
        help=f"initial weights (default: the bundled ones), or {FRESH} to train from scratch",
    )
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
