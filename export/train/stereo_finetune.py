"""Fine-tuning of the stereo network on custom pairs, with held-out validation."""

import argparse
import sys
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass, replace
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import torch
from torch import Tensor

from export.common import (
    VALIDATIONS_PER_STAGE,
    format_comparison,
    install_network,
    record_split,
    split_fold,
)
from export.convert.stereo import build_manifest_entry, export_onnx
from export.data.stereo.custom_dataset import (
    CustomBatches,
    iter_validation_tiles,
    load_full_pair,
    to_unlabeled_batch,
)
from export.data.stereo.custom_pairs import CustomPair, find_custom_pairs
from export.data.stereo.dataset import SHRINK, to_batch
from export.models.raft import RaftStereo
from export.train.stereo_loss import warp_right_to_left
from export.train.stereo_state import load_network
from export.train.stereo_trainer import Batch, StereoConfig, StereoTrainer, Validation
from fieldcam._util.text import format_count
from fieldcam.errors import InputError

OUTLIER_PX = 3.0
"""The outlier threshold that KITTI uses."""
PATIENCE = 3
NO_IMPROVEMENT = (
    "The network did not improve on its starting weights, so no ONNX file was written."
    " Try more pairs, more --minutes, or a lower --rate."
)


@dataclass(frozen=True, slots=True)
class PairScores:
    """Metrics on pixels visible in both images; None if no held-out pair allows one."""

    error_px: float | None
    """The mean disparity error in full-resolution pixels."""
    wrong_fraction: float | None
    difference: float | None
    """For pairs without ground truth, the mean photometric error in gray levels."""

    @property
    def by_label(self) -> dict[str, float | None]:
        """The available metrics, keyed by table label."""
        with_truth = {
            "mean disparity error, px": self.error_px,
            f"fraction with error over {OUTLIER_PX:g} px": self.wrong_fraction,
        }
        without = {"photometric error, gray levels": self.difference}
        labeled = {} if self.error_px is None else with_truth
        return labeled | ({} if self.difference is None else without)

    @property
    def objective(self) -> float:
        """The metric to minimize: the disparity error if known, else the photometric error."""
        value = self.difference if self.error_px is None else self.error_px
        return float("inf") if value is None else value


@torch.no_grad()
def score_pairs(model: RaftStereo, pairs: Sequence[CustomPair], iterations: int) -> PairScores:
    """Evaluate the model on tiles of each pair with the given number of iterations."""
    model.eval()
    errors: list[Tensor] = []
    differences: list[Tensor] = []
    for pair in pairs:
        for window in iter_validation_tiles(load_full_pair(pair)):
            if pair.has_truth:
                batch = to_batch([window])
                disparity = model.predict(batch.left.float(), batch.right.float(), iterations)[0]
                errors.append(SHRINK * (disparity - batch.disparity).abs()[batch.matched > 0])
            else:
                unlabeled_batch = to_unlabeled_batch([window])
                left, right = unlabeled_batch.left.float(), unlabeled_batch.right.float()
                disparity = model.predict(left, right, iterations)[0]
                off = (left - warp_right_to_left(right, disparity)).abs().mean(dim=1, keepdim=True)
                differences.append(off[unlabeled_batch.matched])
    wrong = [(error > OUTLIER_PX).float() for error in errors]
    return PairScores(_mean(errors), _mean(wrong), _mean(differences))


def _mean(parts: Sequence[Tensor]) -> float | None:
    values = torch.cat(list(parts)) if parts else torch.empty(0)
    return round(float(values.mean()), 4) if len(values) else None


@dataclass(frozen=True, slots=True)
class CustomPairSource:
    """The training and held-out pairs of a fine-tuning run."""

    train: Sequence[CustomPair]
    held_out: Sequence[CustomPair]
    dataset: CustomBatches
    iterations: int

    def batches(self, first: int) -> Iterator[Batch]:
        """Yield batches, starting at batch number `first`."""
        return (self.dataset[number] for number in count(first))

    def validate(self, model: RaftStereo) -> Validation:
        """Evaluate the model on the held-out pairs."""
        scores = score_pairs(model, self.held_out, self.iterations)
        return Validation(asdict(scores), scores.objective)

    def to_metadata(self) -> dict[str, Any]:
        """Return the pair counts for the weights' metadata."""
        return {"own_pairs": len(self.train), "held_back": len(self.held_out)}


def train_on_pairs(options: argparse.Namespace, config: StereoConfig, network: RaftStereo) -> None:
    """Fine-tune the network, export it to ONNX, and print its metrics before and after.

    Raises:
        InputError: If the pairs are unusable or too few.
    """
    # Stop early when validation stalls, to preserve what a few pairs cannot teach.
    measure_every_s = 60 * config.minutes / VALIDATIONS_PER_STAGE
    config = replace(config, measure_every_s=measure_every_s, patience=PATIENCE)
    pairs = load_custom_source(options)
    before = score_pairs(network, pairs.held_out, config.iterations)
    run = StereoTrainer(config, pairs, network)
    names = ([each.name for each in part] for part in (pairs.train, pairs.held_out))
    record_split(run.checkpoint, *names)
    run.train_until_stopped()
    if not run.finished:
        sys.stderr.write("Stopped. Run the same command to resume.\n")
        return
    best, metadata = load_network(run.weights)
    after = score_pairs(best, pairs.held_out, config.iterations)
    sys.stdout.write(format_comparison("pairs", before.by_label, after.by_label))
    better = after.objective < before.objective
    sys.stdout.write(f"{_export_network(config, best, metadata) if better else NO_IMPROVEMENT}\n")


def load_custom_source(options: argparse.Namespace) -> CustomPairSource:
    """Load and split the pairs named on the command line, and report their counts."""
    found = find_custom_pairs(options.pairs)
    train, held_out = split_fold(found, lambda pair: pair.name, options.folds, options.fold)
    if not train or not held_out:
        raise InputError(
            f"Too few stereo pairs to hold out one in {options.folds}: found {len(found)}.",
            "Add more pairs, or hold out a larger fraction with --folds 2.",
        )
    known = sum(pair.has_truth for pair in found)
    sys.stderr.write(
        f"Training on {format_count(len(train), 'pair')}, with {len(held_out)} held out."
        f" Pairs with ground truth: {known or 'none'}.\n"
    )
    dataset = CustomBatches(train, options.seed, options.batch, options.crop)
    return CustomPairSource(train, held_out, dataset, options.iterations)


def _export_network(config: StereoConfig, network: RaftStereo, metadata: dict[str, Any]) -> str:
    """Write the ONNX file and its sidecar, and return a hint on how to install them."""
    with TemporaryDirectory() as folder:
        built = Path(folder) / "stereo.onnx"
        min_confidence = float(metadata.get("least_confidence", 0.0))
        parity = export_onnx(network, config.iterations, built, min_confidence)
        entry = build_manifest_entry(network.config, config.iterations, parity, metadata)
        target = install_network(built, config.out, entry)
    sys.stderr.write(f"{target}: differs from PyTorch by at most {parity:.1g} px\n")
    return f"To use it, run: fieldcam models add stereo {target}"
