"""Convert a Mask R-CNN checkpoint to the ONNX file that fieldcam loads.

Run `python -m export convert-segmentation CHECKPOINT --out models_onnx`.

The graph takes `image` (3, H, W), RGB 0..255, of any size and returns `boxes` (N, 4), `scores`
(N,), `mask_boxes` (N, 4) and `mask_logits` (N, C, M, M). Boxes use pixel-edge coordinates: pixel i
spans i to i + 1. The optional input `extra_boxes` (K, 4) adds K rows to the end of each output.

For torchvision and Detectron2 networks, use `python -m export import-mask-rcnn`.
"""

import argparse
import json
import sys
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt
import onnx
import torch
from onnx.numpy_helper import from_array
from torch import Tensor, nn

from export.common import run_command
from export.convert.manifest import update_manifest
from export.data.segmentation.clusters import draw_window
from export.models.checkpoints import get_inherited_metadata
from export.models.mask_rcnn import FruitletMaskRCNN
from export.train.segmentation_state import load_weights
from fieldcam.vision.onnx_session import OnnxModel
from fieldcam.vision.segmentation import EXTRA_BOXES, MIN_FAINT_SCORE, SIGNATURE

OPSET = 17
SCORE_THRESHOLD = 0.8
"""On 48 rendered tuning pairs, 99% of clearly visible target fruitlets score above this."""
OUTPUTS = ("boxes", "scores", "mask_boxes", "mask_logits")
CERTAINTY = ("visible_fractions", "width_sds")
"""Additional outputs of fieldcam's own network, each of shape (N,)."""
TRACE_SIZE = (224, 256)
PARITY_SIZES = ((224, 256), (512, 512), (301, 415))
BOX_TOLERANCE_PX = 0.02
LOGIT_TOLERANCE = 0.02

Outputs = tuple[Tensor, ...]


class Graph(nn.Module):
    """A network wrapped to have the inputs and outputs of the ONNX graph."""

    channels: int
    """The number of mask channels."""
    outputs: tuple[str, ...]
    accepts_boxes = False
    """Whether `forward` takes extra boxes as a second argument."""


class FruitletGraph(Graph):
    """The export wrapper for `FruitletMaskRCNN`."""

    channels = 2
    outputs = (*OUTPUTS, *CERTAINTY)
    accepts_boxes = True

    def __init__(self, model: FruitletMaskRCNN) -> None:
        super().__init__()
        self.model = model
        # Skip the masks of detections that fieldcam would ignore.
        model.box_heads.score_thresh = MIN_FAINT_SCORE

    def forward(self, image: Tensor, extra_boxes: Tensor | None = None) -> Outputs:
        """Return boxes, scores, mask boxes, mask logits and certainty for one image."""
        detections = self.model.detect(image, extra_boxes)
        certainty = detections.visible_fractions, detections.width_sds
        return (
            detections.boxes,
            detections.scores,
            detections.mask_boxes,
            detections.mask_logits,
            *certainty,
        )


def write_onnx(graph: Graph, path: Path) -> None:
    """Trace and save the graph, with dynamic height, width and detection count."""
    graph.eval()
    inputs = {"image": torch.rand(3, *TRACE_SIZE) * 255}
    axes = {"image": {1: "height", 2: "width"}, **{name: {0: "n"} for name in graph.outputs}}
    if graph.accepts_boxes:
        inputs[EXTRA_BOXES] = torch.tensor([[20.0, 30.0, 60.0, 70.0], [90.0, 50.0, 200.0, 170.0]])
        axes[EXTRA_BOXES] = {0: "k"}
    torch.onnx.export(
        graph,
        tuple(inputs.values()),
        str(path),
        input_names=list(inputs),
        output_names=list(graph.outputs),
        dynamic_axes=axes,
        opset_version=OPSET,
        dynamo=False,
    )
    if graph.accepts_boxes:
        # In ONNX, an initializer with the name of an input is that input's default value.
        model = onnx.load(path)
        model.graph.initializer.append(from_array(np.zeros((0, 4), np.float32), EXTRA_BOXES))
        onnx.save(model, path)
    onnx.checker.check_model(str(path))


def run_exported(path: Path, images: Iterable[Tensor]) -> Iterator[list[npt.NDArray[np.float32]]]:
    """Run the ONNX file as fieldcam does and yield the outputs for each (3, H, W) image."""
    network = OnnxModel(path, SIGNATURE)
    return (list(network.run({"image": image.numpy()}).values()) for image in images)


@torch.no_grad()
def measure_parity(graph: Graph, path: Path, images: Sequence[Tensor]) -> dict[str, float]:
    """Return the largest differences between PyTorch and onnxruntime on the images."""
    measures = ("boxes_px", "scores", "boxes_px", "logits", "certainty", "certainty")
    worst = dict.fromkeys(measures[: len(graph.outputs)], 0.0)
    for image, actual in zip(images, run_exported(path, images), strict=True):
        expected = [v.numpy() for v in graph(image)]
        if expected[0].shape != actual[0].shape:
            raise ValueError(f"PyTorch found {len(expected[0])} fruitlets, ONNX {len(actual[0])}")
        for name, one, other in zip(measures, expected, actual, strict=False):
            if len(one):
                worst[name] = max(worst[name], float(np.abs(one - other).max()))
    return worst


def check_parity(graph: Graph, path: Path, images: Sequence[Tensor]) -> dict[str, float]:
    """Return the largest differences, raising ValueError if they exceed rounding error."""
    worst = measure_parity(graph, path, images)
    if worst["boxes_px"] > BOX_TOLERANCE_PX or worst["logits"] > LOGIT_TOLERANCE:
        raise ValueError(f"the ONNX graph differs from PyTorch: {worst}")
    return worst


def draw_parity_images() -> list[Tensor]:
    """Draw synthetic test images of several sizes."""
    images = []
    for seed, (height, width) in enumerate(PARITY_SIZES):
        drawn = draw_window(np.random.default_rng(seed), max(height, width)).image[:height, :width]
        images.append(torch.from_numpy(drawn.transpose(2, 0, 1).astype(np.float32)))
    return images


def build_manifest_entry(graph: Graph, metadata: dict[str, Any]) -> dict[str, Any]:
    """Build the manifest entry that describes the graph."""
    return {
        "input": {"name": "image", "layout": "CHW", "color": "RGB", "range": [0, 255]},
        "box_origin": "pixel edge: pixel i covers i to i + 1",
        "mask_channels": ["visible", "whole"][: graph.channels],
        "score_threshold": SCORE_THRESHOLD,
        "accepts_boxes": graph.accepts_boxes,
        **metadata,
    }


def main(argv: list[str] | None = None) -> int:
    """Export the checkpoint, check parity, and write the file and its manifest entry."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("checkpoint", type=Path)
    parser.add_argument("--out", type=Path, required=True, help="folder that holds the manifest")
    parser.add_argument("--name", default="segmentation.onnx")
    parser.add_argument("--about", type=Path, help="JSON file to merge into the manifest entry")
    return run_command(lambda: _export(parser.parse_args(argv)))


def _export(options: argparse.Namespace) -> None:
    model, metadata = load_weights(options.checkpoint)
    graph = FruitletGraph(model)
    options.out.mkdir(parents=True, exist_ok=True)
    path = options.out / options.name
    write_onnx(graph, path)
    worst = check_parity(graph, path, draw_parity_images())
    metadata |= get_inherited_metadata("segmentation", metadata)
    if options.about:
        metadata |= json.loads(options.about.read_text("utf-8"))
    update_manifest(path, "segmentation", build_manifest_entry(graph, metadata))
    sys.stderr.write(f"{path}: differs from PyTorch by at most {worst}\n")


if __name__ == "__main__":
    raise SystemExit(main())
