"""Convert a checkpoint from the RAFT-Stereo authors to an ONNX file for fieldcam.

Run `python -m export import-raft-stereo CHECKPOINT OUT`, then `fieldcam models add stereo
OUT/stereo.onnx`.

The architecture is inferred from the names and shapes of the parameters. The graph accepts pairs of
any size and is compared with PyTorch before anything is written.
"""

import argparse
import sys
from collections.abc import Mapping
from pathlib import Path
from tempfile import TemporaryDirectory

from torch import Tensor

from export.common import install_network, run_command
from export.convert.stereo import build_manifest_entry, export_onnx
from export.data.stereo.dataset import SEARCH_PX
from export.models.checkpoints import WeightsError, read_weights
from export.models.raft import RaftConfig, RaftStereo, infer_config
from fieldcam._util.text import format_count
from fieldcam.cli.arguments import Parser, parse_count, parse_positive_count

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


def main(argv: list[str] | None = None) -> int:
    """Convert the checkpoint, check parity, and write the ONNX file and its sidecar."""
    return run_command(lambda: _export(_build_parser().parse_args(argv)))


def _export(options: argparse.Namespace) -> None:
    network = load_published(options.checkpoint, options.slow_fast_gru)
    config = network.config
    iterations = options.iterations or (FAST_ITERATIONS if config.slow_fast_gru else ITERATIONS)
    sys.stderr.write(f"{describe_config(config)}; {format_count(iterations, 'iteration')}.\n")
    with TemporaryDirectory() as folder:
        built = Path(folder) / "stereo.onnx"
        parity = export_onnx(network, iterations, built, limit_px=LIMIT_PX, sizes=SIZES)
        metadata = {"offset_px": options.disparity_offset, "made_from": options.checkpoint.name}
        entry = build_manifest_entry(config, iterations, parity, metadata)
        target = install_network(built, options.out, entry)
    sys.stdout.write(
        f"{target}: differs from PyTorch by at most {parity:.1g} px (limit {LIMIT_PX} px)\n"
    )


def _build_parser() -> Parser:
    parser = Parser(
        prog="python -m export import-raft-stereo",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("checkpoint", type=Path, help="a .pth file in the authors' format")
    parser.add_argument("out", type=Path, help="an .onnx file, or the folder for stereo.onnx")
    parser.add_argument(
        "--iterations",
        type=parse_positive_count,
        metavar="N",
        help=f"number of disparity updates (default: {ITERATIONS}, or"
        f" {FAST_ITERATIONS} for real-time"
        " networks, as the authors use)",
    )
    parser.add_argument(
        "--disparity-offset",
        type=parse_count,
        default=round(SEARCH_PX),
        metavar="PX",
        help="offset that fieldcam adds to all disparities for this network,"
        " because the published weights"
        " were not trained on negative ones"
        " (default: %(default)s)",
    )
    parser.add_argument(
        "--slow-fast-gru",
        action=argparse.BooleanOptionalAction,
        help="whether the network was trained with slow-fast GRUs, which the"
        " weights do not show (default: yes"
        " for the real-time"
        " configuration)",
    )
    return parser


if __name__ == "__main__":
    raise SystemExit(main())
