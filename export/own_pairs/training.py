"""Fine-tuning of the stereo network on custom pairs, with held-out validation."""

import argparse
import sys
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass, replace
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from export.checkpoints.lineage import inherited
from export.export_stereo import export_onnx, manifest_entry
from export.own_pairs.reading import OwnPair, own_pairs
from export.own_pairs.scores import score_pairs
from export.own_pairs.windows import OwnBatches
from export.own_weights import MEASURED, compared, hand_over, in_folds, keep_to_fold
from export.raft import RaftStereo
from export.stereo.run import Batch, Judged, StereoRecipe, StereoRun
from export.stereo.state import load_network
from fieldcam._util.text import format_count
from fieldcam.errors import InputError

PATIENCE = 3
NO_BETTER = (
    "The network did not improve on its starting weights, so no ONNX file was written."
    " Try more pairs, more --minutes, or a lower --rate."
)


@dataclass(frozen=True, slots=True)
class LabPairs:
    """The training and held-out pairs of a fine-tuning run."""

    train: Sequence[OwnPair]
    held_back: Sequence[OwnPair]
    made: OwnBatches
    iterations: int

    def batches(self, first: int) -> Iterator[Batch]:
        """Yield batches, starting at batch number `first`."""
        return (self.made[number] for number in count(first))

    def judge(self, model: RaftStereo) -> Judged:
        """Evaluate the model on the held-out pairs."""
        scores = score_pairs(model, self.held_back, self.iterations)
        return Judged(asdict(scores), scores.decides)

    def about(self) -> dict[str, Any]:
        """Return the pair counts for the weights' metadata."""
        return {"own_pairs": len(self.train), "held_back": len(self.held_back)}


def train_on_pairs(options: argparse.Namespace, recipe: StereoRecipe, network: RaftStereo) -> None:
    """Trains, proves the ONNX file, and prints what it is worth beside what it began with.

    Raises:
        InputError: the pairs will not do.
    """
    # Stop early when validation stalls, to preserve what a few pairs cannot teach.
    measure_every_s = 60 * recipe.minutes / MEASURED
    recipe = replace(recipe, measure_every_s=measure_every_s, patience=PATIENCE)
    pairs = lab_pairs(options)
    before = score_pairs(network, pairs.held_back, recipe.iterations)
    run = StereoRun(recipe, pairs, network)
    names = ([each.name for each in part] for part in (pairs.train, pairs.held_back))
    keep_to_fold(run.checkpoint, *names)
    run.train_until_stopped()
    if not run.finished:
        sys.stderr.write("Stopped. Run the same command to resume.\n")
        return
    best, about = load_network(run.weights)
    after = score_pairs(best, pairs.held_back, recipe.iterations)
    sys.stdout.write(compared("pairs", before.told, after.told))
    better = after.decides < before.decides
    sys.stdout.write(f"{_finished(recipe, best, about) if better else NO_BETTER}\n")


def lab_pairs(options: argparse.Namespace) -> LabPairs:
    """Load and split the pairs named on the command line, and report their counts."""
    found = own_pairs(options.pairs)
    train, held_back = in_folds(found, lambda pair: pair.name, options.folds, options.fold)
    if not train or not held_back:
        raise InputError(
            f"{format_count(len(found), 'pair')} are too few: one of {options.folds} is held back.",
            "Add more pairs, or hold out a larger fraction with --folds 2.",
        )
    known = sum(pair.has_truth for pair in found)
    sys.stderr.write(
        f"{format_count(len(train), 'pair')} to learn from, {len(held_back)} held back;"
        f" true disparities: {known or 'none'}.\n"
    )
    made = OwnBatches(train, options.seed, options.batch, options.crop)
    return LabPairs(train, held_back, made, options.iterations)


def _finished(recipe: StereoRecipe, network: RaftStereo, about: dict[str, Any]) -> str:
    """Write the ONNX file and its sidecar, and return a hint on how to install them."""
    carried = inherited("stereo", about)
    with TemporaryDirectory() as folder:
        built = Path(folder) / "stereo.onnx"
        least = float(carried.get("least_confidence", 0.0))
        parity = export_onnx(network, recipe.iterations, built, least)
        facts = manifest_entry(network.config, recipe.iterations, parity, about | carried)
        target = hand_over(built, recipe.out, facts)
    sys.stderr.write(f"{target}: differs from PyTorch by at most {parity:.1g} px\n")
    return f"To use it, run: fieldcam models add stereo {target}"
