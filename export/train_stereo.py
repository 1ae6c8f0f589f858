"""Fine-tune RAFT-Stereo on custom pairs, or train it as the bundled network was.

To fine-tune, run `python -m export train-stereo PAIRS --out lab`. PAIRS is a folder of rectified
pairs, with or without ground-truth disparities, or a fieldcam data folder. The output is an ONNX
file for `fieldcam models add stereo`.

To train the whole network, run `python -m export train-stereo --data export/.cache/orchard
--photographs PHOTOGRAPHS --out export/.cache/stereo --start weights.safetensors`.

Both modes resume from the last checkpoint when they are run again.
"""

import argparse
from pathlib import Path

from export.own_pairs.training import train_on_pairs
from export.own_weights import FRESH, WEIGHTS, add_held_back, run_command
from export.raft import SHIPPED, RaftStereo
from export.scenes.shards import check_shards
from export.segmentation.real_tiles import decoded, label_files
from export.stereo.rendered_pairs import RenderedPairs
from export.stereo.run import StereoRecipe, StereoRun
from export.stereo.state import load_network
from fieldcam.cli.arguments import Parser, parse_count, parse_positive_count, parse_positive_number
from fieldcam.errors import InputError

CROP_STEP = 32
"""Crop sizes must be a multiple of this, because of the network's coarsest level."""


def main(argv: list[str] | None = None) -> int:
    """Start or resume training, and write `stereo.safetensors` to the output folder."""
    return run_command(lambda: _train(_parser().parse_args(argv)))


def _train(options: argparse.Namespace) -> None:
    if options.pairs is None and options.data is None:
        raise InputError("There is nothing to learn from.", "Name a folder of pairs.")
    if options.crop % CROP_STEP:
        raise InputError(f"A crop of {options.crop} px is none: take a multiple of {CROP_STEP}.")
    start = None if str(options.start) == FRESH else options.start
    network = load_network(start)[0] if start else RaftStereo(SHIPPED)
    recipe = StereoRecipe(
        out=options.out,
        start=start,
        minutes=options.minutes,
        iterations=options.iterations,
        rate=options.rate,
        seed=options.seed,
        threads=options.threads,
        bfloat16=options.bfloat16,
    )
    if options.pairs is not None:
        train_on_pairs(options, recipe, network)
        return
    check_shards(options.data)
    pairs = RenderedPairs(
        options.data,
        options.seed,
        options.iterations,
        options.drawn_share,
        _photographs(options.photographs) if options.photographs else (),
        options.workers,
    )
    StereoRun(recipe, pairs, network).train_until_stopped()


def _photographs(folder: Path) -> tuple[Path, ...]:
    found = tuple(path for path in label_files(folder) if decoded(path) is not None)
    if not found:
        raise InputError(f"No photograph can be read in {folder}.", "They lie in folders `images`.")
    return found


def _parser() -> Parser:
    parser = Parser(
        prog="python -m export.train_stereo",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--out", type=Path, required=True, help="the folder that the run works in")
    parser.add_argument("--start", type=Path, default=WEIGHTS / "stereo.safetensors",
                        help=f"weights to begin with (those shipped); {FRESH}: none")  # fmt: skip
    parser.add_argument("--minutes", type=parse_positive_number, default=40.0,
                        help="longest time in all (%(default)g)")  # fmt: skip
    parser.add_argument("--iterations", type=parse_positive_count, default=4,
                        help="updates of the disparity (%(default)s)")  # fmt: skip
    parser.add_argument(
        "--rate", type=parse_positive_number, default=2e-4, help="highest learning rate"
    )
    parser.add_argument("--seed", type=parse_count, default=1)
    parser.add_argument("--threads", type=parse_positive_count, default=2)
    parser.add_argument("--bfloat16", action="store_true", help="faster where the CPU knows it")
    own = parser.add_argument_group("pairs of your own")
    own.add_argument("pairs", type=Path, nargs="?", help="their folder")
    own.add_argument("--batch", type=parse_positive_count, default=4, help="pairs in a step")
    own.add_argument("--crop", type=parse_positive_count, default=192, metavar="PX",
                     help="side of what is cut from them, at half their resolution")  # fmt: skip
    add_held_back(own, "pair")
    _add_all(parser.add_argument_group("all of a network"))
    return parser


def _add_all(group: argparse._ArgumentGroup) -> None:
    group.add_argument("--data", type=Path, help="rendered shards, with train/ and val/")
    group.add_argument("--drawn-share", type=float, default=0.5, help="share of drawn pairs")
    group.add_argument("--photographs", type=Path, help="their FOLDER/*/images become textures")
    group.add_argument(
        "--workers", type=parse_count, default=1, help="processes that prepare batches"
    )


if __name__ == "__main__":
    raise SystemExit(main())
