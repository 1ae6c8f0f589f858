"""Training of RAFT-Stereo on rendered and synthetic pairs."""

from collections.abc import Iterator
from dataclasses import fields
from pathlib import Path

import torch
from torch import Tensor
from torch.utils.data import DataLoader, Subset

from export.data.stereo.dataset import StereoBatch, StereoBatches
from export.models.raft import BUNDLED, RaftStereo
from export.train.loop import choose_device, fit
from export.train.recipe import Schedule
from export.train.stereo_loss import compute_stereo_losses
from fieldcam._util.cores import count_usable_cores

ITERATIONS = 4
"""One more than in the field, so that the last one that is used does not overshoot."""


def train_stereo(data: StereoBatches, schedule: Schedule, folder: Path) -> RaftStereo:
    """Train a new network, and return it."""
    torch.manual_seed(schedule.seed)
    network = RaftStereo(BUNDLED)
    batches = None

    def compute_losses(step: int) -> dict[str, Tensor]:
        nonlocal batches
        batches = batches or _load_batches(data, range(step, schedule.steps))
        with torch.device("cpu"):
            batch = next(batches)
        moved = (getattr(batch, each.name).to(choose_device()) for each in fields(batch))
        batch = StereoBatch(*moved)
        prediction = network(batch.left.float(), batch.right.float(), ITERATIONS)
        return compute_stereo_losses(prediction, batch)

    fit("stereo", network, compute_losses, schedule, folder, data.describe())
    return network


def _load_batches(data: StereoBatches, steps: range) -> Iterator[StereoBatch]:
    """Yield the batches of some steps. Other processes prepare them while a GPU trains."""
    workers = count_usable_cores() - 1 if torch.cuda.is_available() else 0
    yield from DataLoader(
        Subset(data, steps),
        batch_size=None,
        num_workers=workers,
        # A forked process would deadlock on thread pools that it does not inherit.
        multiprocessing_context="spawn" if workers else None,
    )
