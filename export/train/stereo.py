"""Train RAFT-Stereo on rendered pairs, as the bundled network was.

docs/how-to/train-networks.md has the commands. A run that is started again continues from its last
checkpoint.
"""

import argparse
from pathlib import Path

from export.common import FRESH, WEIGHTS, run_command
from export.data.segmentation.yolo import find_label_files, try_read_image
from export.data.shards import check_shards
from export.models.raft import BUNDLED, RaftStereo
from export.train.resume import add_device_argument
from export.train.stereo_state import load_network
from export.train.stereo_trainer import RenderedPairSource, StereoConfig, StereoTrainer
from fieldcam.cli.arguments import Parser, parse_count, parse_positive_count, parse_positive_number
from fieldcam.errors import InputError


def main(argv: list[str] | None = None) -> int:
    """Start or resume training, and write `stereo.safetensors` to the output folder."""
    return run_command(lambda: _train(_build_parser().parse_args(argv)))


def _train(options: argparse.Namespace) -> None:
    start = None if str(options.start) == FRESH else options.start
    network = load_network(start)[0] if start else RaftStereo(BUNDLED)
    config = StereoConfig(
        out=options.out,
        start=start,
        minutes=options.minutes,
        iterations=options.iterations,
        rate=options.rate,
        seed=options.seed,
        threads=options.threads,
        bfloat16=options.bfloat16,
        device=options.device,
    )
    check_shards(options.data)
    pairs = RenderedPairSource(
        options.data,
        options.seed,
        options.iterations,
        options.drawn_share,
        _find_photos(options.photographs) if options.photographs else (),
        options.workers,
    )
    StereoTrainer(config, pairs, network).train_until_stopped()


def _find_photos(folder: Path) -> tuple[Path, ...]:
    found = tuple(path for path in find_label_files(folder) if try_read_image(path) is not None)
    if not found:
        raise InputError(
            f"No readable photos were found in {folder}.", "Photos must be in `images` folders."
        )
    return found


def _build_parser() -> Parser:
    parser = Parser(
        prog="python -m export train-stereo",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--out", type=Path, required=True, help="folder for checkpoints and output")
    parser.add_argument("--start", type=Path, default=WEIGHTS / "stereo.safetensors",
                        help=f"initial weights (default: the bundled ones), or {FRESH}"
                        " to train from scratch")  # fmt: skip
    parser.add_argument("--minutes", type=parse_positive_number, default=40.0,
                        help="maximum total minutes (default: %(default)g)")  # fmt: skip
    parser.add_argument("--iterations", type=parse_positive_count, default=4,
                        help="number of disparity updates (default: %(default)s)")  # fmt: skip
    parser.add_argument(
        "--rate", type=parse_positive_number, default=2e-4, help="peak learning rate"
    )
    parser.add_argument("--seed", type=parse_count, default=1)
    parser.add_argument("--threads", type=parse_positive_count, default=2)
    parser.add_argument(
        "--bfloat16",
        action="store_true",
        help="use bfloat16, which is faster on CPUs that support it",
    )
    add_device_argument(parser)
    parser.add_argument(
        "--data", type=Path, required=True, help="folder of rendered shards, with train/ and val/"
    )
    parser.add_argument(
        "--drawn-share", type=float, default=0.5, help="fraction of synthetic 2D pairs"
    )
    parser.add_argument(
        "--photographs", type=Path, help="folder whose */images are used as textures"
    )
    parser.add_argument(
        "--workers", type=parse_count, default=1, help="number of data loader processes"
    )
    return parser


if __name__ == "__main__":
    raise SystemExit(main())
