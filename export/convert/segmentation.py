"""Convert a Mask R-CNN to the ONNX file that fieldcam loads.

The graph takes `image` (3, H, W), RGB 0..255, of any size and returns `boxes` (N, 4), `scores`
(N,), `mask_boxes` (N, 4) and `mask_logits` (N, C, M, M). Boxes use pixel-edge coordinates: pixel i
spans i to i + 1. fieldcam's own graph also takes the backbone's `features` (C, h, w). Its optional
input `extra_boxes` (K, 4) adds K rows to the end of each output.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import cv2
import numpy as np
import onnx
import torch
from onnx.numpy_helper import from_array
from torch import Tensor, nn

from export.common import WEIGHTS, install_network
from export.convert.manifest import update_manifest
from export.convert.quantization import store_as_float16
from export.data.render_windows import RenderSet, render_scene_windows
from export.models.mask_rcnn import FruitletMaskRCNN
from fieldcam.errors import InputError
from fieldcam.types import FloatMap
from fieldcam.vision.backbone import Backbone
from fieldcam.vision.model_registry import BACKBONE_PATH, hash_file
from fieldcam.vision.onnx_session import FEATURES, OnnxModel, to_network_input
from fieldcam.vision.segmentation import EXTRA_BOXES, MIN_FAINT_SCORE, get_signature

BUNDLED_WEIGHTS = WEIGHTS / "segmentation.safetensors"
OPSET = 17
SCORE_THRESHOLD = 0.9
"""Lower scores on the real frames are mostly those of leaves and buds."""
OUTPUTS = ("boxes", "scores", "mask_boxes", "mask_logits")
CERTAINTY = ("visible_fractions", "width_sds")
"""Additional outputs of fieldcam's own network, each of shape (N,)."""
PARITY_SIZES = ((224, 256), (512, 512), (301, 415))
PARITY_SHIFTS_PX = (0, 3, 7, 12)
BOX_TOLERANCE_PX = 0.02
LOGIT_TOLERANCE = 0.1
"""Kernels are rounded to float16 after batch normalization is folded in."""

Outputs = tuple[Tensor, ...]


class Graph(nn.Module):
    """A network wrapped to have the inputs and outputs of the ONNX graph."""

    channels: int
    """The number of mask channels."""
    outputs: tuple[str, ...]
    backbone: Backbone | None = None
    """The source of the `features` that `forward` takes along with extra boxes, if it does."""

    def make_inputs(self, image: Tensor) -> dict[str, Tensor]:
        """Return the graph's required inputs for a (3, H, W) RGB 0..255 image."""
        if self.backbone is None:
            return {"image": image}
        features = self.backbone.encode(image.permute(1, 2, 0).to(torch.uint8).numpy())
        return {"image": image, FEATURES: torch.from_numpy(features)}


class FruitletGraph(Graph):
    """The export wrapper for `FruitletMaskRCNN`."""

    channels = 2
    outputs = (*OUTPUTS, *CERTAINTY)

    def __init__(self, model: FruitletMaskRCNN) -> None:
        super().__init__()
        self.model = model
        self.backbone = Backbone.from_file(BACKBONE_PATH)
        # Skip the masks of detections that fieldcam would ignore.
        model.detector.box_heads.score_thresh = MIN_FAINT_SCORE

    def forward(
        self, image: Tensor, features: Tensor, extra_boxes: Tensor | None = None
    ) -> Outputs:
        """Return boxes, scores, mask boxes, mask logits and certainty for one image."""
        outputs: Outputs = self.model(
            image, features, torch.zeros(0, 4) if extra_boxes is None else extra_boxes
        )
        return outputs


def write_onnx(graph: Graph, path: Path) -> None:
    """Trace and save the graph, with dynamic height, width and detection count."""
    graph.eval()
    inputs = graph.make_inputs(draw_parity_images()[0])
    axes = {"image": {1: "height", 2: "width"}, **{name: {0: "n"} for name in graph.outputs}}
    if graph.backbone is not None:
        axes[FEATURES] = {1: "rows", 2: "columns"}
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
    if graph.backbone is not None:
        # In ONNX, an initializer with the name of an input is that input's default value.
        model = onnx.load(path)
        model.graph.initializer.append(from_array(np.zeros((0, 4), np.float32), EXTRA_BOXES))
        store_as_float16(model.graph)
        onnx.save(model, path)
    onnx.checker.check_model(str(path))


def run_exported(graph: Graph, path: Path, images: Iterable[Tensor]) -> Iterator[list[FloatMap]]:
    """Run a graph's ONNX file as fieldcam does and yield the outputs for each (3, H, W) image."""
    network = OnnxModel(path, get_signature(has_backbone=graph.backbone is not None))
    for image in images:
        inputs = {name: each.numpy() for name, each in graph.make_inputs(image).items()}
        yield list(network.run(inputs).values())


@torch.no_grad()
def iter_parity_outputs(
    graph: Graph, path: Path, image: Tensor
) -> Iterator[tuple[list[FloatMap], list[FloatMap]]]:
    """Yield PyTorch's and onnxruntime's outputs for a (3, H, W) image, then for shifted copies.

    Rounding can break a tie between two scores differently in each runtime, so that non-maximum
    suppression keeps different boxes. Shifting the image removes the tie, but not a fault in the
    graph. Callers can therefore stop at the first pair of outputs that agrees.
    """
    copies = [image.roll((shift_px, shift_px), dims=(1, 2)) for shift_px in PARITY_SHIFTS_PX]
    for shifted, actual in zip(copies, run_exported(graph, path, copies), strict=True):
        expected = [output.numpy() for output in graph(**graph.make_inputs(shifted))]
        # Two empty outputs always agree, which would hide a fault that the image itself showed.
        if shifted is copies[0] or len(expected[0]):
            yield expected, actual


def measure_parity(expected: Sequence[FloatMap], actual: Sequence[FloatMap]) -> dict[str, float]:
    """Return the largest differences between two runtimes' outputs, by the kind of output."""
    differences = {"detections": float(abs(len(expected[0]) - len(actual[0])))}
    if differences["detections"]:
        return differences
    names = ("boxes_px", "scores", "boxes_px", "logits", "certainty", "certainty")
    for name, one, other in zip(names, expected, actual, strict=False):
        differences[name] = float(np.abs(one - other).max(initial=differences.get(name, 0.0)))
    return differences


def check_parity(graph: Graph, path: Path, images: Sequence[Tensor]) -> dict[str, float]:
    """Return the largest differences, raising InputError if they exceed rounding error."""
    limits = {"detections": 0, "boxes_px": BOX_TOLERANCE_PX, "logits": LOGIT_TOLERANCE}
    worst: dict[str, float] = {}
    for image in images:
        for expected, actual in iter_parity_outputs(graph, path, image):
            differences = measure_parity(expected, actual)
            if all(value <= limits.get(name, np.inf) for name, value in differences.items()):
                break
        else:
            raise InputError(
                f"The ONNX graph differs too much from the PyTorch network: {differences}."
            )
        worst = {name: max(value, worst.get(name, 0.0)) for name, value in differences.items()}
    return worst


@cache
def draw_parity_images() -> tuple[Tensor, ...]:
    """Render (3, H, W) test images of several sizes."""
    windows = render_scene_windows(RenderSet(1, 1), 1)
    images = (
        cv2.resize(w["left"], size[::-1]) for w, size in zip(windows, PARITY_SIZES, strict=True)
    )
    # Boxes in a saturated area have equal scores, and each runtime breaks such ties differently.
    rng = np.random.default_rng(0)
    noisy = (0.95 * each + rng.uniform(0, 12, each.shape) for each in images)
    return tuple(torch.from_numpy(to_network_input(each.astype(np.uint8))) for each in noisy)


def build_manifest_entry(graph: Graph, metadata: Mapping[str, Any]) -> dict[str, Any]:
    """Build the manifest entry that describes the graph."""
    backbone = {} if graph.backbone is None else {"backbone_sha256": hash_file(BACKBONE_PATH)}
    return {
        "input": {"name": "image", "layout": "CHW", "color": "RGB", "range": [0, 255]},
        "box_origin": "pixel edge: pixel i covers i to i + 1",
        "mask_channels": ["visible", "whole"][: graph.channels],
        "score_threshold": SCORE_THRESHOLD,
        **backbone,
        **metadata,
    }


def export_network(model: FruitletMaskRCNN, metadata: Mapping[str, Any], out: Path) -> Path:
    """Write a model's ONNX file with a sidecar and a manifest entry, and return the file's path.

    `metadata` is that of the model's weights, which includes the calibration of its masks.
    """
    graph = FruitletGraph(model.half().float())
    with TemporaryDirectory() as folder:
        built = Path(folder) / "segmentation.onnx"
        write_onnx(graph, built)
        check_parity(graph, built, draw_parity_images())
        entry = build_manifest_entry(graph, metadata)
        path = install_network(built, out, entry)
    update_manifest(path, "segmentation", entry)
    return path
