"""Convert a torchvision or Detectron2 Mask R-CNN to an ONNX file for fieldcam.

Run `python -m export import-mask-rcnn CHECKPOINT OUT [--config CONFIG.yaml]`, then `fieldcam models
add segmentation OUT/segmentation.onnx`.

Detectron2 stores the color normalization, anchors and thresholds in the config.yaml next to its
weights. For torchvision, the defaults are used unless `--config` overrides them. The graph accepts
images of any size and is compared with PyTorch before anything is written.
"""

import argparse
import sys
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

import torch
from torch import Tensor
from torchvision.models.detection import MaskRCNN
from torchvision.models.detection.generalized_rcnn import GeneralizedRCNN

from export.checkpoints.foreign_weights import read_weights
from export.checkpoints.weights_file import WeightsError
from export.detectron2 import build_detectron2, read_config
from export.export_segmentation import manifest_entry, parity_images, write_onnx
from export.own_weights import hand_over, run_command
from export.segmentation.stock_graph import Agreement, StockGraph, agreement
from export.segmentation.torchvision_network import Arguments, build_torchvision, read_arguments
from fieldcam.cli.arguments import Parser, parse_positive_number
from fieldcam.errors import InputError

CAMERA_PX = (1080, 1440)
"""The shorter and longer sides of the camera images, which these networks resize."""
SCORE_THRESHOLD = 0.4
"""The threshold that the paper's authors use at inference."""
FOR_EVALUATION = 0.05
"""The default threshold of both frameworks, which is meant for precision-recall curves."""
ASSUMED = (
    "The weights do not include anchors, color normalization or thresholds, so"
    " torchvision's defaults were used (anchors of 32 to 512 px). Use --config to"
    " override them."
)


def load_network(path: Path, config: Path | None, from_coco: bool) -> GeneralizedRCNN:
    """The network of a checkpoint, ready for inference.

    Raises:
        InputError: the checkpoint or its configuration cannot be read, or is of another network.
    """
    weights = read_weights(path)
    try:
        if "backbone.bottom_up.stem.conv1.weight" in weights:
            said = read_config(config or path.with_name("config.yaml"))
            network = build_detectron2(weights, said)
        elif "backbone.body.conv1.weight" not in weights:
            raise LookupError("no ResNet")
        else:
            made_with = read_arguments(config) if config else Arguments()
            network = build_torchvision(weights, made_with, from_coco)
        with torch.no_grad():  # mismatched parts fail only when the network runs
            StockGraph(network)(torch.zeros(3, 64, 64))
    except (LookupError, ValueError, RuntimeError) as problem:
        raise WeightsError(
            f"{path} does not contain a Mask R-CNN with a ResNet-FPN backbone, or the"
            " configuration next to it belongs to a different network.",
            "For RAFT-Stereo, use `python -m export import-raft-stereo`.",
        ) from problem
    return network


def fruitlet_classes(kinds: int, names: Sequence[str], fruitlets: Sequence[str]) -> list[int]:
    """Numbers of the classes that are fruitlets, of `kinds` without the background.

    Raises:
        InputError: the names do not say it.
    """
    if not names and kinds == 1:
        return [1]
    if len(names) != kinds:
        raise InputError(
            f"The network has {kinds} classes, but --classes lists {len(names)}.",
            "List all of them in class ID order.",
        )
    missing = [name for name in fruitlets if name not in names]
    if missing or not fruitlets:
        raise InputError(
            f"--fruitlet must name one or more of {', '.join(names)}"
            + (f", not {', '.join(missing)}." if missing else ".")
        )
    return [names.index(name) + 1 for name in fruitlets]


def scale_seen(network: GeneralizedRCNN) -> float:
    """Return the factor by which the network resizes the camera images."""
    resizing = network.transform
    if not resizing.min_size[0]:  # Detectron2 uses 0 to disable resizing
        return 1.0
    shorter, longer = CAMERA_PX
    return float(min(resizing.min_size[0] / shorter, resizing.max_size / longer))


def export_proven(graph: StockGraph, path: Path) -> Agreement:
    """Writes the ONNX file; how far it is from PyTorch on drawn fruitlets.

    Raises:
        InputError: too far.
    """
    images = parity_images()[::2]
    write_onnx(graph, path)
    found = agreement(graph, path, images)
    if not found.fruitlets:
        found = _without_threshold(graph, path.with_name("all.onnx"), images)
    if not found.fruitlets:
        raise InputError(
            "The network detects nothing in the synthetic test images, even with no score"
            " threshold.",
            "Its training may have diverged.",
        )
    if not found.holds:
        raise InputError(f"The ONNX graph differs too much from the PyTorch network: {found}.")
    return found


def _without_threshold(graph: StockGraph, path: Path, images: Sequence[Tensor]) -> Agreement:
    """Measure agreement with no score threshold, for networks that miss synthetic fruit."""
    heads = graph.model.roi_heads
    usual, heads.score_thresh = heads.score_thresh, 0.0
    write_onnx(graph, path)
    found = agreement(graph, path, images)
    heads.score_thresh = usual
    return found


def main(argv: list[str] | None = None) -> int:
    """Convert the checkpoint, check parity, and write the ONNX file and its sidecar."""
    return run_command(lambda: _export(_parser().parse_args(argv)))


def _export(options: argparse.Namespace) -> None:
    if (options.score_threshold or 0) >= 1:
        raise InputError("--score-threshold must be less than 1.")
    network = load_network(options.checkpoint, options.config, options.from_coco)
    heads = network.roi_heads
    kinds = len(heads.box_predictor.cls_score.bias) - 1
    graph = StockGraph(network, fruitlet_classes(kinds, options.classes, options.fruitlet))
    asked = heads.score_thresh if heads.score_thresh > FOR_EVALUATION else SCORE_THRESHOLD
    about = {
        "score_threshold": options.score_threshold or asked,
        "scale": options.scale or scale_seen(network),
        "made_from": options.checkpoint.name,
    }
    with TemporaryDirectory() as folder:
        built = Path(folder) / "segmentation.onnx"
        found = export_proven(graph, built)
        target = hand_over(built, options.out, manifest_entry(graph, about))
    sys.stdout.write(f"{target}: matches PyTorch, {found}\n")
    if isinstance(network, MaskRCNN) and options.config is None:
        sys.stderr.write(f"{ASSUMED}\n")


def _parser() -> Parser:
    parser = Parser(
        prog="python -m export import-mask-rcnn",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("checkpoint", type=Path, help="a .pth file with the network's weights")
    parser.add_argument("out", type=Path, help="an .onnx file, or the folder for segmentation.onnx")
    parser.add_argument("--config", type=Path, metavar="YAML",
                        help="Detectron2 configuration (default: config.yaml next to the" " checkpoint), or the constructor arguments of a torchvision" " network")  # fmt: skip
    parser.add_argument("--classes", type=_names, default=(), metavar="A,B,...",
                        help="the network's class names, in class ID order")  # fmt: skip
    parser.add_argument("--fruitlet", type=_names, default=(), metavar="A",
                        help="the classes that are fruitlets")  # fmt: skip
    parser.add_argument("--score-threshold", type=parse_positive_number, metavar="S",
                        help="minimum score for fieldcam to accept a detection (default: from" f" the configuration, or {SCORE_THRESHOLD} if that value is meant" " for evaluation)")  # fmt: skip
    parser.add_argument("--scale", type=parse_positive_number, metavar="S",
                        help="factor by which camera images are resized for the network" " (default: the network's own resizing)")  # fmt: skip
    parser.add_argument("--from-coco", action="store_true",
                        help="the network was fine-tuned from torchvision's COCO weights, whose" " batch normalization uses no epsilon")  # fmt: skip
    return parser


def _names(text: str) -> tuple[str, ...]:
    return tuple(name.strip() for name in text.split(","))


if __name__ == "__main__":
    raise SystemExit(main())
