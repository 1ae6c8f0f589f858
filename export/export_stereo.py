"""Turns a stereo checkpoint into the ONNX file that the app loads, and proves parity.

`python -m export.export_stereo CHECKPOINT --out models_onnx` takes a checkpoint of
`export.train_stereo`; those of RAFT-Stereo's authors go through `export.raft_stereo`.
"""

import argparse
import json
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn

from export.checkpoints.lineage import inherited
from export.manifest import update_manifest
from export.own_weights import run_command
from export.raft import RaftConfig, RaftStereo
from export.stereo.data import SEARCH_PX, SHRINK
from export.stereo.state import load_network
from fieldcam.errors import FieldcamError
from fieldcam.vision.onnx_session import OnnxModel
from fieldcam.vision.stereo import SIGNATURE

OPSET = 17
PARITY_PX = 1e-3
PARITY_SIZES = ((96, 128), (192, 160), (352, 352))


class ParityError(FieldcamError):
    """The ONNX file does not compute what the network computes."""


class _Inference(nn.Module):
    """The graph's two inputs and outputs, with the number of iterations fixed.

    Its confidence is at least 0 where the network's own is at least `least_confidence`.
    """

    def __init__(self, network: RaftStereo, iterations: int, least_confidence: float = 0.0) -> None:
        super().__init__()
        self.network = network
        self.iterations = iterations
        self.least_confidence = least_confidence

    def forward(self, left: Tensor, right: Tensor) -> tuple[Tensor, Tensor]:
        disparity, confidence = self.network.predict(left, right, self.iterations)
        return disparity, confidence - self.least_confidence


def multiple_of(config: RaftConfig) -> int:
    """Heights and widths of the input must be multiples of this, as the authors pad too."""
    return max(16, int(config.factor * 2 ** (config.n_gru_layers - 1)) * 2)


def export_onnx(
    network: RaftStereo,
    iterations: int,
    path: Path,
    least_confidence: float = 0.0,
    limit_px: float = PARITY_PX,
    sizes: Sequence[tuple[int, int]] = PARITY_SIZES,
) -> float:
    """Writes `path`; by how much it differs from the network on several (height, width).

    Raises:
        ParityError: the two differ by `limit_px` or more.
    """
    graph = _Inference(network, iterations, least_confidence).eval()
    names = ("left", "right", "disparity", "confidence")
    torch.onnx.export(
        graph,
        _random_pair(*sizes[0]),
        str(path),
        dynamo=False,
        opset_version=OPSET,
        input_names=list(names[:2]),
        output_names=list(names[2:]),
        dynamic_axes={name: {2: "h", 3: "w"} for name in names},
    )
    parity = max(parity_px(graph, path, size) for size in sizes)
    if not parity < limit_px:
        raise ParityError(
            f"The ONNX graph differs by {parity:.2g} px from PyTorch's network, "
            f"and {limit_px:g} px are the limit."
        )
    return parity


def parity_px(graph: nn.Module, path: Path, size: tuple[int, int]) -> float:
    """Largest difference of disparity or confidence between the file and the network."""
    left, right = _random_pair(*size)
    with torch.no_grad():
        expected = graph(left, right)
    found = OnnxModel(path, SIGNATURE).run({"left": left.numpy(), "right": right.numpy()})
    pairs = zip(found.values(), expected, strict=True)
    return max(float(np.abs(a - b.numpy()).max()) for a, b in pairs)


def _random_pair(height: int, width: int) -> tuple[Tensor, Tensor]:
    """A smooth random picture and the same moved by 5 px."""
    generator = torch.Generator().manual_seed(height + width)
    coarse = torch.rand((1, 3, height // 8, width // 8), generator=generator)
    left = 255 * nn.functional.interpolate(coarse, (height, width), mode="bicubic").clamp(0, 1)
    return left, torch.roll(left, -5, dims=3)


def manifest_entry(
    config: RaftConfig, iterations: int, parity: float, about: Mapping[str, Any]
) -> dict[str, Any]:
    """What the app and a reader of the manifest need to know of one file."""
    return {
        "input": {"names": ["left", "right"], "layout": "1,3,h,w", "range": "RGB 0..255"},
        "search_px": SEARCH_PX,
        "multiple": multiple_of(config),
        "scale": 1 / SHRINK,
        "has_confidence": config.confidence,
        "iterations": iterations,
        "architecture": config.as_dict(),
        "parity_px": parity,
        **about,
    }


def main(arguments: list[str] | None = None) -> int:
    """Writes the file and its manifest entry, and prints the entry."""
    return run_command(lambda: _export(_parser().parse_args(arguments)))


def _export(options: argparse.Namespace) -> None:
    network, about = load_network(options.checkpoint)
    options.out.mkdir(parents=True, exist_ok=True)
    path, least = options.out / options.name, options.least_confidence
    parity = export_onnx(network, options.iterations, path, least)
    about |= inherited("stereo", about) | {"least_confidence": least}
    if options.about:
        about |= json.loads(options.about.read_text("utf-8"))
    entry = manifest_entry(network.config, options.iterations, parity, about)
    update_manifest(path, "stereo", entry)
    sys.stdout.write(json.dumps(entry, indent=2) + "\n")


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("checkpoint", type=Path)
    parser.add_argument("--out", type=Path, default=Path("models_onnx"))
    parser.add_argument("--name", default="stereo.onnx")
    parser.add_argument("--iterations", type=int, default=6)
    parser.add_argument("--least-confidence", type=float, default=0.0,
                        help="logit of the network from which an estimate counts")  # fmt: skip
    parser.add_argument("--about", type=Path, help="JSON with recipe, data and measured quality")
    return parser


if __name__ == "__main__":
    raise SystemExit(main())
