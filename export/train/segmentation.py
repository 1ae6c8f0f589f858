"""Fine-tune Mask R-CNN on custom labels, or train it as the bundled network was.

To fine-tune, run `python -m export train-segmentation LABELS --out lab`. LABELS is a folder of COCO
files, such as `fieldcam export coco` writes, or of YOLO boxes. The heads of the bundled network are
trained on boxes first, then on masks if the labels have them. `python -m export make-masks`
adds masks to box labels. The output is an ONNX file for `fieldcam models add segmentation`.

To train the whole network, run `python -m export train-segmentation --rendered
export/.cache/orchard --real export/.cache/masks --out export/.cache/segmentation`.

Both modes resume from the last checkpoint when they are run again.
"""

import argparse
from dataclasses import replace
from pathlib import Path

from export.common import FRESH, add_fold_arguments, run_command
from export.data.segmentation.crops import CropSettings
from export.data.segmentation.dataset import DEFAULT_FRACTIONS, SourceKind, Sources
from export.data.segmentation.labels import load_labeled_images
from export.data.segmentation.yolo import is_held_out
from export.data.shards import check_shards
from export.models.mask_rcnn import Stage
from export.train.segmentation_finetune import BUNDLED_WEIGHTS, train_on_labels
from export.train.segmentation_trainer import SegmentationConfig, train_until_stopped
from fieldcam.cli.arguments import Parser, parse_count, parse_positive_count, parse_positive_number
from fieldcam.errors import InputError


def main(argv: list[str] | None = None) -> int:
    """Start or resume training, and write `model.safetensors` to the output folder."""
    return run_command(lambda: _train(_build_parser().parse_args(argv)))


def _train(options: argparse.Namespace) -> None:
    if options.labels is not None:
        train_on_labels(options)
    elif options.rendered or options.real:
        train_until_stopped(build_config(options))
    else:
        raise InputError("No training data was given.", "Specify a folder of labeled images.")


def build_config(options: argparse.Namespace) -> SegmentationConfig:
    """Build the configuration for full training from the command-line options."""
    for root in options.rendered:
        check_shards(root)
    train, val = (
        Sources(rendered=tuple(root / part for root in options.rendered))
        for part in ("train", "val")
    )
    fractions = dict(zip(SourceKind, options.fractions, strict=True))
    photos = load_labeled_images(options.real) if options.real is not None else ()
    held_out = tuple(photo for photo in photos if is_held_out(photo.path))
    training_photos = tuple(photo for photo in photos if not is_held_out(photo.path))
    return SegmentationConfig(
        sources=replace(train, photos=training_photos, fractions=fractions),
        validation=replace(val, photos=held_out),
        out=options.out,
        seed=options.seed,
        batch=options.batch,
        rate=options.rate,
        threads=options.threads,
        held_minutes=tuple(options.held_minutes),
        cooling_steps=options.cooling_steps,
        start=None if str(options.start) == FRESH else options.start,
        stages=tuple(stage for stage in Stage if stage in options.stages),
        crop=CropSettings(size_px=options.crop),
        bfloat16=options.bfloat16,
    )


def _build_parser() -> Parser:
    parser = Parser(
        prog="python -m export train-segmentation",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--out", type=Path, required=True, help="folder for checkpoints and output")
    parser.add_argument(
        "--start",
        type=Path,
        default=BUNDLED_WEIGHTS,
        help=f"initial weights (default: the bundled ones), or {FRESH} to train from scratch",
    )
    parser.add_argument(
        "--rate", type=parse_positive_number, default=1e-3, help="peak learning rate"
    )
    parser.add_argument("--seed", type=parse_count, default=1)
    parser.add_argument("--batch", type=parse_positive_count, default=4)
    parser.add_argument("--crop", type=parse_positive_count, default=320)
    parser.add_argument("--threads", type=parse_positive_count, default=2)
    parser.add_argument(
        "--bfloat16",
        action="store_true",
        help="use bfloat16, which is faster on CPUs that support it",
    )
    _add_finetuning_arguments(parser.add_argument_group("fine-tuning on custom labels"))
    _add_full_training_arguments(parser.add_argument_group("full training"))
    return parser


def _add_finetuning_arguments(group: argparse._ArgumentGroup) -> None:
    group.add_argument("labels", type=Path, nargs="?", help="a folder, or a COCO file")
    group.add_argument(
        "--fruitlet",
        metavar="NAMES",
        default="",
        help="the classes that are fruitlets, if there are several classes",
    )
    group.add_argument(
        "--minutes",
        type=parse_positive_number,
        default=40.0,
        help="maximum minutes at the peak learning rate (default: %(default)g)",
    )
    add_fold_arguments(group, "image")
    group.add_argument(
        "--learn-features",
        action="store_true",
        help="also train the backbone; needs several hundred images",
    )


def _add_full_training_arguments(group: argparse._ArgumentGroup) -> None:
    group.add_argument(
        "--rendered",
        type=Path,
        nargs="+",
        default=(),
        help="folders of rendered shards, with train/ and val/",
    )
    group.add_argument(
        "--real", type=Path, help="folder of labeled photos, or the output of make-masks"
    )
    group.add_argument(
        "--held-minutes",
        type=float,
        nargs=len(Stage),
        default=[600.0] * 3,
        help="maximum minutes at the peak learning rate for each stage",
    )
    group.add_argument("--cooling-steps", type=int, default=1500)
    group.add_argument(
        "--fractions",
        type=float,
        nargs=len(SourceKind),
        default=DEFAULT_FRACTIONS.values(),
        help=f"fractions of crops to take from: {', '.join(SourceKind)}",
    )
    group.add_argument(
        "--stages",
        type=int,
        nargs="+",
        choices=list(Stage),
        default=list(Stage),
        help="stages to run: 1 boxes, 2 whole network, 3 masks",
    )


if __name__ == "__main__":
    raise SystemExit(main())
