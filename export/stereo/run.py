"""The stereo training loop, and the rendered data on which the bundled network trains.

A run ends when its time is used up or validation stops improving.
"""

import sys
from collections.abc import Iterable
from dataclasses import asdict, dataclass, fields
from pathlib import Path
from time import monotonic
from typing import Any, Protocol

import torch

from export.checkpoints.long_run import append_line, going_on_without, told_to_stop
from export.learning import fix_norms, update_average
from export.own_pairs.reprojection import ReprojectionLoss, reprojection_loss
from export.own_pairs.windows import UnlabelledBatch
from export.raft import RaftStereo
from export.stereo.data import StereoBatch
from export.stereo.loss import StereoLoss, stereo_loss
from export.stereo.state import EMA_DECAY, TrainingState, load_network, save_network
from fieldcam.cli.console import format_time_left

SAVE_EVERY_S = 120.0
TELL_EVERY = 10
CLIP_NORM = 1.0
Batch = StereoBatch | UnlabelledBatch
Loss = StereoLoss | ReprojectionLoss


@dataclass(frozen=True, slots=True)
class StereoRecipe:
    """The settings of a stereo training run."""

    out: Path
    start: Path | None = None
    """The initial weights, or None for random ones."""
    minutes: float = 60.0
    iterations: int = 4
    rate: float = 2e-4
    """The peak learning rate."""
    seed: int = 1
    threads: int = 1
    bfloat16: bool = False
    measure_every_s: float = 600.0
    patience: int | None = None
    """Validations without improvement before stopping early, or None to use all the time."""

    def about(self) -> dict[str, Any]:
        """Return the settings that affect the weights as plain values, without paths."""
        return {
            "seed": self.seed,
            "minutes": self.minutes,
            "rate": self.rate,
            "iterations": self.iterations,
            "started_from": load_network(self.start)[1] if self.start else None,
        }


@dataclass(frozen=True, slots=True)
class Judged:
    """Validation metrics, and the single objective to minimize."""

    quality: dict[str, Any]
    decides: float


class Pairs(Protocol):
    """The training and validation data of a run."""

    def batches(self, first: int) -> Iterable[Batch]:
        """Yield batches endlessly, starting at batch number `first`."""
        ...

    def judge(self, model: RaftStereo) -> Judged: ...

    def about(self) -> dict[str, Any]:
        """Return plain values that describe the data for the manifest."""
        ...


class StereoRun:
    """A stereo training run that can be stopped at any time and resumed."""

    def __init__(self, recipe: StereoRecipe, pairs: Pairs, network: RaftStereo) -> None:
        self.recipe, self._pairs = recipe, pairs
        recipe.out.mkdir(parents=True, exist_ok=True)
        self.state = TrainingState(
            network.to(memory_format=torch.channels_last), recipe.rate, recipe.seed
        )
        self.checkpoint = recipe.out / "stereo.pt"
        self.weights = recipe.out / "stereo.safetensors"
        """The file for the best weights so far and their metrics."""
        self._log = recipe.out / "stereo.jsonl"
        self.stopped = False
        if self.checkpoint.exists():
            self.state.restore(self.checkpoint)

    @property
    def finished(self) -> bool:
        """Whether the time is used up or validation has stopped improving."""
        progress, patience = self.state.progress, self.recipe.patience
        late = progress.seconds >= 60 * self.recipe.minutes
        return late or (patience is not None and progress.since_best >= patience)

    def stop(self) -> None:
        """Request a stop after the current step."""
        self.stopped = True

    def train_until_stopped(self) -> None:
        """Train until the run finishes or a stop signal arrives."""
        with told_to_stop(self.stop):
            self.train()

    def train(self) -> None:
        """Train until the run is finished or a stop is requested."""
        torch.set_num_threads(self.recipe.threads)
        progress = self.state.progress
        saved = measured = progress.seconds
        before = monotonic()
        batches = iter(self._pairs.batches(progress.batches))
        while not self.finished and not self.stopped:
            self._step(next(batches))
            now = monotonic()
            progress.seconds += now - before
            before = now
            if progress.seconds - measured > self.recipe.measure_every_s and not self.finished:
                measured = progress.seconds
                with going_on_without("The weights"):
                    self._measure()
            if progress.seconds - saved > SAVE_EVERY_S:
                saved = progress.seconds
                self.state.save(self.checkpoint)
        self.state.save(self.checkpoint)
        if not self.stopped:
            self._measure()  # also retries if an earlier attempt failed here on a full disk

    def _step(self, batch: Batch) -> None:
        """Perform one update, with the learning rate set by the elapsed time."""
        progress, recipe = self.state.progress, self.recipe
        share = progress.seconds / (60 * recipe.minutes)
        rate = self.state.set_rate(share)
        # Fewer iterations are enough while the features are still being learned.
        iterations = max(3, recipe.iterations - (share < 0.3) - (share < 0.6))
        fixed_norms = recipe.start is not None
        loss = step(self.state, batch, iterations, fixed_norms, recipe.bfloat16)
        progress.batches += 1
        if progress.batches % TELL_EVERY == 0:
            terms = {each.name: round(float(getattr(loss, each.name)), 4) for each in fields(loss)}
            append_line(self._log, {**asdict(progress), "rate": round(rate, 7), **terms})
            self._tell(f"loss {float(loss.total):.2f}")

    def _measure(self) -> None:
        """Validate the averaged weights and save them if they are the best so far."""
        progress = self.state.progress
        judged = self._pairs.judge(self.state.average)
        append_line(self._log, {"batches": progress.batches, **judged.quality})
        self._tell(f"validation {judged.decides:.3f}")
        if judged.decides < progress.best:
            recipe = self.recipe.about() | self._pairs.about() | {"batches": progress.batches}
            about = {"recipe": recipe, "quality": judged.quality}
            save_network(self.state.average, about, self.weights)
            progress.best, progress.since_best = judged.decides, 0
        else:
            progress.since_best += 1

    def _tell(self, what: str) -> None:
        """Print the run's progress on stderr."""
        progress = self.state.progress
        left = format_time_left(60 * self.recipe.minutes - progress.seconds)
        sys.stderr.write(f"step {progress.batches}: {what}{left}{' at most' if left else ''}\n")


def step(
    state: TrainingState,
    batch: Batch,
    iterations: int,
    fixed_norms: bool = False,
    bfloat16: bool = False,
) -> Loss:
    """Update the network and its average once, skipping non-finite gradients.

    `fixed_norms` freezes the batch normalization statistics, as fine-tuning requires.
    """
    state.model.train()
    if fixed_norms:
        fix_norms(state.model)
    with torch.autocast("cpu", torch.bfloat16, enabled=bfloat16):
        prediction = state.model(batch.left.float(), batch.right.float(), iterations)
    loss: Loss
    if isinstance(batch, StereoBatch):
        loss = stereo_loss(prediction, batch)
    else:
        loss = reprojection_loss(prediction, batch)
    state.optimizer.zero_grad(set_to_none=True)
    loss.total.backward()  # type: ignore[no-untyped-call]
    norm = torch.nn.utils.clip_grad_norm_(state.model.parameters(), CLIP_NORM)
    if torch.isfinite(norm):
        state.optimizer.step()
        update_average(state.average, state.model, state.progress.batches, EMA_DECAY)
    return loss
