"""Convert a torchvision or Detectron2 Mask R-CNN to an ONNX file for fieldcam."""

import sys
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

import torch
from torch import Tensor
from torchvision.models.detection import MaskRCNN
from torchvision.models.detection.generalized_rcnn import GeneralizedRCNN

from export.common import install_network
from export.convert.mask_rcnn_graph import Agreement, StockGraph, measure_agreement
from export.convert.segmentation import build_manifest_entry, draw_parity_images, write_onnx
from export.models.checkpoints import WeightsError, read_weights
from export.models.detectron2 import build_detectron2, read_config
from export.models.torchvision_rcnn import Arguments, build_torchvision, read_arguments
from fieldcam.errors import InputError

CAMERA_PX = (1080, 1440)
"""The shorter and longer sides of the camera images, which these networks resize."""
SCORE_THRESHOLD = 0.4
"""The threshold that the paper's authors use at inference."""
EVALUATION_THRESHOLD = 0.05
"""The default threshold of both frameworks, which is meant for precision-recall curves."""
DEFAULTS_NOTICE = (
    "The weights do not include anchors, color normalization or thresholds, so"
    " torchvision's defaults were used (anchors of 32 to 512 px). Use --config to"
    " override them."
)


def load_network(path: Path, config: Path | None, from_coco: bool) -> GeneralizedRCNN:
    """Load a checkpoint as a network in evaluation mode.

    Raises:
        InputError: If the checkpoint or its configuration is unreadable or describes a different
            network.
    """
    weights = read_weights(path)
    try:
        if "backbone.bottom_up.stem.conv1.weight" in weights:
            settings = read_config(config or path.with_name("config.yaml"))
            network = build_detectron2(weights, settings)
        elif "backbone.body.conv1.weight" not in weights:
            raise LookupError("no ResNet")
        else:
            arguments = read_arguments(config) if config else Arguments()
            network = build_torchvision(weights, arguments, from_coco)
        with torch.no_grad():  # mismatched parts fail only when the network runs
            StockGraph(network)(torch.zeros(3, 64, 64))
    except (LookupError, ValueError, RuntimeError) as error:
        raise WeightsError(
            f"{path} does not contain a Mask R-CNN with a ResNet-FPN backbone, or the"
            " configuration next to it belongs to a different network.",
            "For RAFT-Stereo, use `python -m export import-raft-stereo`.",
        ) from error
    return network


def find_fruitlet_classes(
    class_count: int, names: Sequence[str], fruitlets: Sequence[str]
) -> list[int]:
    """Return the IDs of the fruitlet classes among `class_count` foreground classes.

    Raises:
        InputError: If the names do not identify the fruitlet classes.
    """
    if not names and class_count == 1:
        return [1]
    if len(names) != class_count:
        raise InputError(
            f"The network has {class_count} classes, but --classes lists {len(names)}.",
            "List all of them in class ID order.",
        )
    missing = [name for name in fruitlets if name not in names]
    if missing or not fruitlets:
        raise InputError(
            f"--fruitlet must name one or more of {', '.join(names)}"
            + (f", not {', '.join(missing)}." if missing else ".")
        )
    return [names.index(name) + 1 for name in fruitlets]


def compute_input_scale(network: GeneralizedRCNN) -> float:
    """Return the factor by which the network resizes the camera images."""
    resizing = network.transform
    if not resizing.min_size[0]:  # Detectron2 uses 0 to disable resizing
        return 1.0
    shorter, longer = CAMERA_PX
    return float(min(resizing.min_size[0] / shorter, resizing.max_size / longer))


def export_verified(graph: StockGraph, path: Path) -> Agreement:
    """Write the ONNX file and return its agreement with PyTorch on synthetic images.

    Raises:
        InputError: If the outputs differ too much or the network detects nothing.
    """
    images = draw_parity_images()[::2]
    write_onnx(graph, path)
    comparison = measure_agreement(graph, path, images)
    if not comparison.fruitlets:
        comparison = _compare_without_threshold(graph, path.with_name("all.onnx"), images)
    if not comparison.fruitlets:
        raise InputError(
            "The network detects nothing in the synthetic test images, even with no score"
            " threshold.",
            "Its training may have diverged.",
        )
    if not comparison.is_within_limits:
        raise InputError(f"The ONNX graph differs too much from the PyTorch network: {comparison}.")
    return comparison


def _compare_without_threshold(
    graph: StockGraph, path: Path, images: Sequence[Tensor]
) -> Agreement:
    """Measure agreement with no score threshold, for networks that miss synthetic fruit."""
    heads = graph.model.roi_heads
    usual = heads.score_thresh
    heads.score_thresh = 0.0
    write_onnx(graph, path)
    comparison = measure_agreement(graph, path, images)
    heads.score_thresh = usual
    return comparison


def import_checkpoint(
    checkpoint: Path,
    out: Path,
    *,
    config: Path | None,
    classes: tuple[str, ...],
    fruitlet: tuple[str, ...],
    score_threshold: float | None,
    scale: float | None,
    from_coco: bool,
) -> None:
    """Convert the checkpoint, check parity, and write the ONNX file and its sidecar."""
    if (score_threshold or 0) >= 1:
        raise InputError("--score-threshold must be less than 1.")
    network = load_network(checkpoint, config, from_coco)
    heads = network.roi_heads
    class_count = len(heads.box_predictor.cls_score.bias) - 1
    graph = StockGraph(network, find_fruitlet_classes(class_count, classes, fruitlet))
    threshold = heads.score_thresh if heads.score_thresh > EVALUATION_THRESHOLD else SCORE_THRESHOLD
    metadata = {
        "score_threshold": score_threshold or threshold,
        "scale": scale or compute_input_scale(network),
        "made_from": checkpoint.name,
    }
    with TemporaryDirectory() as folder:
        built = Path(folder) / "segmentation.onnx"
        comparison = export_verified(graph, built)
        target = install_network(built, out, build_manifest_entry(graph, metadata))
    sys.stdout.write(f"{target}: matches PyTorch, {comparison}\n")
    if isinstance(network, MaskRCNN) and config is None:
        sys.stderr.write(f"{DEFAULTS_NOTICE}\n")
