"""Convert a checkpoint from the RAFT-Stereo authors to an ONNX file for fieldcam."""

import sys
from collections.abc import Mapping
from pathlib import Path
from tempfile import TemporaryDirectory

from torch import Tensor

from export.common import install_network
from export.convert.stereo import build_manifest_entry, export_onnx
from export.data.stereo.dataset import SEARCH_PX
from export.models.checkpoints import WeightsError, read_weights
from export.models.raft import RaftConfig, RaftStereo, infer_config
from fieldcam._util.text import format_count

LIMIT_PX = 0.05
"""The parity limit, which allows for rounding error that grows with each iteration."""
ITERATIONS, FAST_ITERATIONS = 32, 7
"""The authors' iteration counts for their standard and real-time networks."""
SIZES = ((96, 128), (192, 160))
"""The (height, width) of the pairs used to check parity."""


def load_published(path: Path, slow_fast_gru: bool | None = None) -> RaftStereo:
    """Load a published checkpoint as a network in evaluation mode.

    Raises:
        WeightsError: If the file cannot be read or contains a different network.
    """
    weights = read_weights(path)
    try:
        return _build_network(weights, infer_config(weights, slow_fast_gru))
    except (LookupError, ValueError, RuntimeError) as error:
        raise WeightsError(
            f"{path} does not contain RAFT-Stereo weights.",
            "For Mask R-CNN, use `python -m export import-mask-rcnn`.",
        ) from error


def _build_network(weights: Mapping[str, Tensor], config: RaftConfig) -> RaftStereo:
    network = RaftStereo(config)
    network.load_state_dict(weights)
    return network.eval()


def describe_config(config: RaftConfig) -> str:
    """Describe the architecture in terms of the authors' options."""
    backbone = "one backbone" if config.shared_backbone else "two backbones"
    fast = ", slow-fast updates" if config.slow_fast_gru else ""
    return (
        f"RAFT-Stereo at 1/{config.factor}, {backbone}, context with {config.context_norm}"
        f" normalization, {format_count(config.n_gru_layers, 'GRU')}{fast}"
    )


def import_checkpoint(
    checkpoint: Path,
    out: Path,
    iterations: int | None,
    offset_px: int | None,
    slow_fast_gru: bool | None,
) -> None:
    """Convert the checkpoint, check parity, and write the ONNX file and its sidecar."""
    if offset_px is None:
        offset_px = round(SEARCH_PX)
    network = load_published(checkpoint, slow_fast_gru)
    config = network.config
    iterations = iterations or (FAST_ITERATIONS if config.slow_fast_gru else ITERATIONS)
    sys.stderr.write(f"{describe_config(config)}; {format_count(iterations, 'iteration')}.\n")
    with TemporaryDirectory() as folder:
        built = Path(folder) / "stereo.onnx"
        parity = export_onnx(network, iterations, built, limit_px=LIMIT_PX, sizes=SIZES)
        metadata = {"offset_px": offset_px, "made_from": checkpoint.name}
        entry = build_manifest_entry(config, iterations, parity, metadata)
        target = install_network(built, out, entry)
    sys.stdout.write(
        f"{target}: differs from PyTorch by at most {parity:.1g} px (limit {LIMIT_PX} px)\n"
    )
