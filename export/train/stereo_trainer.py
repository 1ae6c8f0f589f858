"""The stereo training loop, and the rendered data on which the bundled network trains.

A run ends when its time is used up. Its loss and validation curves are logged in stereo.jsonl.
"""

import sys
from collections.abc import Iterable, Iterator
from dataclasses import asdict, dataclass, fields, replace
from pathlib import Path
from time import monotonic
from typing import Any, Protocol

import torch
from torch.utils.data import DataLoader, Subset

from export.data.shards import list_shards
from export.data.stereo.dataset import (
    StereoBatch,
    StereoBatches,
    drawn_batches,
    iter_validation_batches,
)
from export.models.raft import RaftStereo
from export.train.optimizer import freeze_batch_norms, update_average
from export.train.resume import append_line, handle_stop_signals, warn_on_storage_error
from export.train.stereo_loss import StereoLoss, compute_stereo_loss
from export.train.stereo_state import EMA_DECAY, TrainingState, load_network, save_network
from fieldcam._util.text import format_time_left

SAVE_EVERY_S = 120.0
REPORT_EVERY = 10
CLIP_NORM = 1.0
SYNTHETIC_VALIDATION_PAIRS, RENDERED_VALIDATION_PAIRS = 6, 12
"""The numbers of synthetic and rendered pairs in each validation."""


@dataclass(frozen=True, slots=True)
class StereoConfig:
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
    device: str = "cpu"

    def to_metadata(self) -> dict[str, Any]:
        """Return the settings that affect the weights as plain values, without paths."""
        return {
            "seed": self.seed,
            "minutes": self.minutes,
            "rate": self.rate,
            "iterations": self.iterations,
        }


@dataclass(frozen=True, slots=True)
class Validation:
    """Validation metrics, and the single objective to minimize."""

    quality: dict[str, Any]
    objective: float


class PairSource(Protocol):
    """The training and validation data of a run."""

    def batches(self, first: int) -> Iterable[StereoBatch]:
        """Yield batches endlessly, starting at batch number `first`."""
        ...

    def validate(self, model: RaftStereo) -> Validation:
        """Score the model on the validation pairs."""

    def to_metadata(self) -> dict[str, Any]:
        """Return plain values that describe the data for the manifest."""
        ...


class StereoTrainer:
    """A stereo training run that can be stopped at any time and resumed."""

    def __init__(self, config: StereoConfig, pairs: PairSource, network: RaftStereo) -> None:
        self.config = config
        self._pairs = pairs
        config.out.mkdir(parents=True, exist_ok=True)
        self.state = TrainingState(
            network.to(config.device).to(memory_format=torch.channels_last),
            config.rate,
            config.seed,
        )
        self.checkpoint = config.out / "stereo.pt"
        self.weights = config.out / "stereo.safetensors"
        """The file for the best weights so far and their metrics."""
        self._log = config.out / "stereo.jsonl"
        self.stopped = False
        if self.checkpoint.exists():
            self.state.restore(self.checkpoint)

    @property
    def finished(self) -> bool:
        """Whether the time is used up."""
        return self.state.progress.seconds >= 60 * self.config.minutes

    def stop(self) -> None:
        """Request a stop after the current step."""
        self.stopped = True

    def train_until_stopped(self) -> None:
        """Train until the run finishes or a stop signal arrives."""
        with handle_stop_signals(self.stop):
            self.train()

    def train(self) -> None:
        """Train until the run is finished or a stop is requested."""
        torch.set_num_threads(self.config.threads)
        progress = self.state.progress
        saved = measured = progress.seconds
        before = monotonic()
        batches = iter(self._pairs.batches(progress.batches))
        while not self.finished and not self.stopped:
            self._step(next(batches))
            now = monotonic()
            progress.seconds += now - before
            before = now
            if progress.seconds - measured > self.config.measure_every_s and not self.finished:
                measured = progress.seconds
                with warn_on_storage_error("The weights"):
                    self._validate()
            if progress.seconds - saved > SAVE_EVERY_S:
                saved = progress.seconds
                self.state.save(self.checkpoint)
        self.state.save(self.checkpoint)
        if not self.stopped:
            self._validate()  # also retries if an earlier attempt failed here on a full disk

    def _step(self, batch: StereoBatch) -> None:
        """Perform one update, with the learning rate set by the elapsed time."""
        progress = self.state.progress
        config = self.config
        fraction = progress.seconds / (60 * config.minutes)
        rate = self.state.set_rate(fraction)
        # Fewer iterations are enough while the features are still being learned.
        iterations = max(3, config.iterations - (fraction < 0.3) - (fraction < 0.6))
        fixed_norms = config.start is not None
        loss = train_step(self.state, batch, iterations, fixed_norms, config.bfloat16)
        progress.batches += 1
        if progress.batches % REPORT_EVERY == 0:
            terms = {each.name: round(float(getattr(loss, each.name)), 4) for each in fields(loss)}
            append_line(self._log, {**asdict(progress), "rate": round(rate, 7), **terms})
            self._report(f"loss {float(loss.total):.2f}")

    def _validate(self) -> None:
        """Validate the averaged weights and save them if they are the best so far."""
        progress = self.state.progress
        validation = self._pairs.validate(self.state.average)
        append_line(self._log, {"batches": progress.batches, **validation.quality})
        self._report(f"validation {validation.objective:.3f}")
        if validation.objective < progress.best:
            config = (
                self.config.to_metadata()
                | self._pairs.to_metadata()
                | {"batches": progress.batches}
            )
            # The initial weights pass on their attribution and their confidence limit.
            inherited = load_network(self.config.start)[1] if self.config.start else {}
            metadata = inherited | {"recipe": config, "quality": validation.quality}
            save_network(self.state.average, metadata, self.weights)
            progress.best = validation.objective

    def _report(self, status: str) -> None:
        progress = self.state.progress
        left = format_time_left(60 * self.config.minutes - progress.seconds)
        sys.stderr.write(f"step {progress.batches}: {status}{left}{' at most' if left else ''}\n")


def _move(batch: StereoBatch, model: RaftStereo) -> StereoBatch:
    device = next(model.parameters()).device
    return replace(batch, **{f.name: getattr(batch, f.name).to(device) for f in fields(batch)})


def train_step(
    state: TrainingState,
    batch: StereoBatch,
    iterations: int,
    fixed_norms: bool = False,
    bfloat16: bool = False,
) -> StereoLoss:
    """Update the network and its average once, skipping non-finite gradients.

    `fixed_norms` freezes the batch normalization statistics, as fine-tuning requires.
    """
    state.model.train()
    batch = _move(batch, state.model)
    if fixed_norms:
        freeze_batch_norms(state.model)
    with torch.autocast("cpu", torch.bfloat16, enabled=bfloat16):
        prediction = state.model(batch.left.float(), batch.right.float(), iterations)
    loss = compute_stereo_loss(prediction, batch)
    state.optimizer.zero_grad(set_to_none=True)
    loss.total.backward()  # type: ignore[no-untyped-call]
    norm = torch.nn.utils.clip_grad_norm_(state.model.parameters(), CLIP_NORM)
    if torch.isfinite(norm):
        state.optimizer.step()
        update_average(state.average, state.model, state.progress.batches, EMA_DECAY)
    return loss


@dataclass(frozen=True, slots=True)
class RenderedPairSource:
    """Rendered windows from DATA/train and DATA/val, mixed with synthetic pairs."""

    data: Path
    seed: int
    iterations: int
    synthetic_fraction: float
    photographs: tuple[Path, ...]
    workers: int

    def batches(self, first: int) -> Iterator[StereoBatch]:
        """Yield batches from number `first` on, prepared by worker processes."""
        train = self.data / "train"
        data = StereoBatches(train, self.seed, self.synthetic_fraction, self.photographs)
        # A forked process would deadlock on thread pools that it does not inherit.
        yield from DataLoader(
            Subset(data, range(first, len(data))),
            batch_size=None,
            num_workers=self.workers,
            multiprocessing_context="spawn" if self.workers else None,
            prefetch_factor=4 if self.workers else None,
        )

    def validate(self, model: RaftStereo) -> Validation:
        """Measure the errors on held-out rendered windows and on synthetic pairs."""
        kinds: dict[str, Iterable[StereoBatch]] = {
            "drawn": drawn_batches(SYNTHETIC_VALIDATION_PAIRS)
        }
        folder = self.data / "val"
        if list_shards(folder):
            kinds["rendered"] = iter_validation_batches(folder, RENDERED_VALIDATION_PAIRS)
        found = {kind: measure_errors(model, each, self.iterations) for kind, each in kinds.items()}
        report = {
            f"{kind}_{k}": round(v, 4) for kind, each in found.items() for k, v in each.items()
        }
        return Validation(report, sum(each["epe_px"] for each in found.values()))

    def to_metadata(self) -> dict[str, Any]:
        """Return the data mix for the weights' metadata."""
        windows = len(list_shards(self.data / "train"))
        return {
            "drawn_share": self.synthetic_fraction,
            "photographs": len(self.photographs),
            "windows": windows,
        }


@torch.no_grad()
def measure_errors(
    model: RaftStereo, batches: Iterable[StereoBatch], iterations: int
) -> dict[str, float]:
    """Return end-point errors of matched pixels (input px) and the confidence accuracy."""
    model.eval()
    errors = []
    hits = []
    signed = []
    for batch in (_move(each, model) for each in batches):
        found, logit = model.predict(batch.left.float(), batch.right.float(), iterations)
        used = batch.decided & (batch.matched > 0)
        errors.append((found - batch.disparity).abs()[used])
        signed.append((found - batch.disparity)[used & batch.fruit])
        hits.append(((logit > 0) == (batch.matched > 0))[batch.decided].float())
    error = torch.cat(errors)
    hit = torch.cat(hits)
    on_fruit = torch.cat(signed)
    fruit = (
        {
            "fruit_median_px": float(on_fruit.abs().median()),
            "fruit_bias_px": float(on_fruit.median()),
        }
        if len(on_fruit)
        else {}
    )
    return {
        **fruit,
        "epe_px": float(error.mean()),
        "median_px": float(error.median()),
        "over_1_px": float((error > 1).float().mean()),
        "confidence_right": float(hit.mean()),
    }
