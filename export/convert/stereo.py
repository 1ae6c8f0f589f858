"""Convert a stereo network to the ONNX file that fieldcam loads, and check parity."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn

from export.convert.manifest import update_manifest
from export.data.stereo.dataset import SEARCH_PX, SHRINK
from export.models.raft import RaftConfig, RaftStereo
from fieldcam.errors import FieldcamError
from fieldcam.vision.onnx_session import OnnxModel
from fieldcam.vision.stereo import SIGNATURE

OPSET = 17
PARITY_PX = 1e-3
PARITY_SIZES = ((96, 128), (192, 160), (352, 352))


class ParityError(FieldcamError):
    """The outputs of the ONNX file differ from those of the PyTorch network."""


class _Inference(nn.Module):
    """An export wrapper with two inputs, two outputs and a fixed number of iterations.

    The confidence is shifted so that 0 corresponds to a network logit of `min_confidence`.
    """

    def __init__(self, network: RaftStereo, iterations: int, min_confidence: float = 0.0) -> None:
        super().__init__()
        self.network = network
        self.iterations = iterations
        self.least_confidence = min_confidence

    def forward(self, left: Tensor, right: Tensor) -> tuple[Tensor, Tensor]:
        disparity, confidence = self.network.predict(left, right, self.iterations)
        return disparity, confidence - self.least_confidence


def get_size_multiple(config: RaftConfig) -> int:
    """Return the required multiple of the input size, matching the authors' padding."""
    return max(16, int(config.factor * 2 ** (config.n_gru_layers - 1)) * 2)


def export_onnx(
    network: RaftStereo,
    iterations: int,
    path: Path,
    min_confidence: float = 0.0,
    limit_px: float = PARITY_PX,
    sizes: Sequence[tuple[int, int]] = PARITY_SIZES,
) -> float:
    """Write the ONNX file and return its largest difference from the network.

    The difference is measured on pairs of each (height, width) in `sizes`.

    Raises:
        ParityError: If the difference is `limit_px` or more.
    """
    graph = _Inference(network, iterations, min_confidence).eval()
    names = ("left", "right", "disparity", "confidence")
    torch.onnx.export(
        graph,
        _make_random_pair(*sizes[0]),
        str(path),
        dynamo=False,
        opset_version=OPSET,
        input_names=list(names[:2]),
        output_names=list(names[2:]),
        dynamic_axes={name: {2: "h", 3: "w"} for name in names},
    )
    parity = max(measure_parity_px(graph, path, size) for size in sizes)
    if not parity < limit_px:
        raise ParityError(
            f"The ONNX graph differs from the PyTorch network by {parity:.2g} px (limit"
            f" {limit_px:g} px)."
        )
    return parity


def measure_parity_px(graph: nn.Module, path: Path, size: tuple[int, int]) -> float:
    """Return the largest disparity or confidence difference between file and network."""
    left, right = _make_random_pair(*size)
    with torch.no_grad():
        expected = graph(left, right)
    actual = OnnxModel(path, SIGNATURE).run({"left": left.numpy(), "right": right.numpy()})
    pairs = zip(actual.values(), expected, strict=True)
    return max(float(np.abs(a - b.numpy()).max()) for a, b in pairs)


def _make_random_pair(height: int, width: int) -> tuple[Tensor, Tensor]:
    """Return a smooth random image and a copy shifted by 5 px."""
    generator = torch.Generator().manual_seed(height + width)
    coarse = torch.rand((1, 3, height // 8, width // 8), generator=generator)
    left = 255 * nn.functional.interpolate(coarse, (height, width), mode="bicubic").clamp(0, 1)
    return left, torch.roll(left, -5, dims=3)


def build_manifest_entry(
    config: RaftConfig, iterations: int, parity: float, metadata: Mapping[str, Any]
) -> dict[str, Any]:
    """Build the manifest entry that describes a stereo network."""
    return {
        "input": {"names": ["left", "right"], "layout": "1,3,h,w", "range": "RGB 0..255"},
        "search_px": SEARCH_PX,
        "multiple": get_size_multiple(config),
        "scale": 1 / SHRINK,
        "has_confidence": config.confidence,
        "iterations": iterations,
        "architecture": config.as_dict(),
        "parity_px": parity,
        **metadata,
    }


def export_network(
    network: RaftStereo,
    iterations: int,
    min_confidence: float,
    metadata: Mapping[str, Any],
    out: Path,
) -> None:
    """Write a network's ONNX file and its manifest entry to the folder `out`."""
    path = out / "stereo.onnx"
    out.mkdir(parents=True, exist_ok=True)
    parity = export_onnx(network, iterations, path, min_confidence)
    entry = build_manifest_entry(network.config, iterations, parity, metadata)
    update_manifest(path, "stereo", entry)
