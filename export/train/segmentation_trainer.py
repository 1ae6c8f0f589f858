"""The Mask R-CNN training loop, in three stages: boxes, the whole network, then masks.

The paper trains boxes and then masks with the boxes frozen. We add a stage in between, in which the
boxes train at a low rate while the features adapt to the masks. In each stage the learning rate is
held until validation stops improving and then decays to nearly zero.
"""

import copy
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from functools import partial
from pathlib import Path
from statistics import mean
from typing import Any, TypeVar

import torch
from torch import Tensor

from export.data.segmentation.crops import CropSettings, Window, read_window
from export.data.segmentation.dataset import (
    Batch,
    CropStream,
    SourceKind,
    Sources,
    has_images,
    iter_batches,
)
from export.data.segmentation.labels import get_teacher, has_masks
from export.data.shards import list_shards
from export.models.mask_rcnn import FruitletMaskRCNN, NetworkShape, Stage
from export.train.optimizer import Muon, freeze_batch_norms, update_average
from export.train.resume import (
    append_line,
    handle_stop_signals,
    open_checkpoint,
    save_checkpoint,
    warn_on_storage_error,
)
from export.train.segmentation_metrics import CocoScores, score_windows
from export.train.segmentation_state import EMA_DECAY, Progress, load_weights, save_weights
from fieldcam.cli.console import format_time_left
from fieldcam.errors import InputError

Item = TypeVar("Item")
WARMUP_STEPS = 100
FINAL_RATE_FRACTION = 0.01
CLIP_NORM = 5.0
WEIGHT_DECAY = 0.02
SLOW_RATE_FRACTION = 0.5
"""The fraction of the peak learning rate used for layers that should change slowly."""


def validate_model(
    model: FruitletMaskRCNN, sources: Sources, max_images: int
) -> dict[str, CocoScores]:
    """Score up to `max_images` held-out images of each kind, omitting kinds with none."""
    shards = [path for folder in sources.rendered for path in list_shards(folder)]
    kinds: dict[str, list[Callable[[], Window | None]]] = {
        "photographs": [image.read for image in _subsample(sources.photos, max_images)],
        "rendered": [partial(read_window, path) for path in _subsample(shards, max_images)],
    }
    return {
        kind: score_windows(model, (read() for read in each))
        for kind, each in kinds.items()
        if each
    }


def compute_stage_metric(scores: Mapping[str, CocoScores], stage: Stage) -> float:
    """Return the metric that ends a stage: box AP in the box stage, otherwise mask IoU."""
    metrics = [s.boxes["all"] if stage is Stage.BOXES else s.mask_iou for s in scores.values()]
    return mean([metric for metric in metrics if metric is not None] or [0.0])


def _subsample(items: Sequence[Item], count: int) -> Sequence[Item]:
    """Return at most `count` evenly spaced items."""
    return items[:: max(1, -(-len(items) // count))]


@dataclass(frozen=True, slots=True)
class SegmentationConfig:
    """All settings of a segmentation training run."""

    sources: Sources
    out: Path
    validation: Sources
    seed: int = 1
    batch: int = 4
    threads: int = 2
    crop: CropSettings = field(default_factory=CropSettings)
    shape: NetworkShape = field(default_factory=NetworkShape)
    checkpoint_every_s: float = 120.0
    measure_every_s: float = 900.0
    patience: int = 4
    """The number of validations without improvement after which the rate starts to decay."""
    held_minutes: tuple[float, ...] = (600.0, 600.0, 600.0)
    """The maximum time at the peak rate for each stage."""
    cooling_steps: int = 1500
    validation_images: int = 60
    bfloat16: bool = False
    rate: float = 1e-3
    """The peak learning rate."""
    start: Path | None = None
    """The initial weights, or None for random ones (only useful in tests)."""
    stages: tuple[Stage, ...] = tuple(Stage)
    """Early stages may be omitted if the initial weights have already been through them."""
    keep_features: bool = False
    """Train only the heads, which avoids forgetting on small datasets and preserves the masks."""

    def get_sources(self, stage: Stage) -> Sources:
        """Return a stage's sources, excluding box-only photos from the mask stage."""
        if stage is not Stage.MASKS:
            return self.sources
        if masked := tuple(filter(has_masks, self.sources.photos)):
            return replace(self.sources, photos=masked)
        return replace(self.sources, fractions={**self.sources.fractions, SourceKind.REAL: 0.0})

    def to_metadata(self) -> dict[str, Any]:
        """Return the settings as plain values, without paths, for the log and the manifest."""
        return {
            "seed": self.seed,
            "batch": self.batch,
            "crop": asdict(self.crop),
            "fractions": {str(k): v for k, v in self.sources.fractions.items()},
            "started_from": load_weights(self.start)[1] if self.start else None,
            "photos": len(self.sources.photos),
            "teacher": get_teacher(self.sources.photos),
            "stages": [stage.name.lower() for stage in self.stages],
            "keep_features": self.keep_features,
            "rate": self.rate,
            "weight_decay": WEIGHT_DECAY,
            "patience": self.patience,
            "measure_every_s": self.measure_every_s,
            "cooling_steps": self.cooling_steps,
            "bfloat16": self.bfloat16,
        }


def compute_rate_factor(progress: Progress, cooling_steps: int) -> float:
    """Return the learning rate multiplier: warm-up, constant, then linear decay."""
    warm = min(1.0, (progress.step_in_stage + 1) / WARMUP_STEPS)
    if progress.cooling_from_step is None:
        return warm
    fallen = (progress.step_in_stage - progress.cooling_from_step) / cooling_steps
    return max(FINAL_RATE_FRACTION, 1.0 - fallen)


def build_optimizer(
    model: FruitletMaskRCNN, stage: Stage, rate: float, keep_features: bool = False
) -> Muon:
    """Build the optimizer for a stage, and freeze all parameters that it does not train."""
    masks = list(model.masks.parameters())
    features = [] if keep_features else model.backbone.get_late_parameters()
    pyramid = [] if keep_features else list(model.backbone.pyramid.parameters())
    boxes = [*pyramid, *model.rpn.parameters(), *model.box_heads.parameters()]
    trainable, slow = {
        Stage.BOXES: (boxes, features),
        Stage.ALL: (masks, [*boxes, *features]),
        Stage.MASKS: (masks, []),
    }[stage]
    model.requires_grad_(False)
    for parameter in (*trainable, *slow):
        parameter.requires_grad_(True)
    groups = [
        {"params": trainable, "top": rate},
        {"params": slow, "top": rate * SLOW_RATE_FRACTION},
    ]
    return Muon(groups, lr=rate, weight_decay=WEIGHT_DECAY)


def as_floats(batch: Batch) -> tuple[Tensor, list[dict[str, Tensor]]]:
    """Convert the images to float and the masks to the range 0 to 1."""
    images, targets = batch
    pixels = images.float().contiguous(memory_format=torch.channels_last)
    return pixels, [{**t, "masks": t["masks"].float() / 255.0} for t in targets]


def estimate_seconds_left(progress: Progress, config: SegmentationConfig) -> float:
    """Estimate the remaining time, assuming that validation never stops improving."""
    step_s = progress.elapsed_s / max(progress.step, 1)
    held_s = progress.elapsed_s - progress.stage_start_s
    begun, cooling_from = config.stages.index(progress.stage), progress.cooling_from_step
    later = sum(60 * config.held_minutes[stage - 1] for stage in config.stages[begun + 1 :])
    here = 60 * config.held_minutes[progress.stage - 1] - held_s
    cooled = 0 if cooling_from is None else progress.step_in_stage - cooling_from
    steps = config.cooling_steps * (len(config.stages) - begun) - cooled
    return later + (max(here, 0) if cooling_from is None else 0) + steps * step_s


class SegmentationTrainer:
    """A resumable segmentation training run, with its checkpoints and logs."""

    def __init__(self, config: SegmentationConfig) -> None:
        self.config = config
        self.progress = Progress()
        torch.manual_seed(config.seed)
        fresh = load_weights(config.start)[0] if config.start else FruitletMaskRCNN(config.shape)
        self.model = fresh.to(memory_format=torch.channels_last)
        self.average = copy.deepcopy(self.model).eval().requires_grad_(False)
        self.optimizer = self._new_optimizer()
        self.checkpoint = config.out / "last.pt"
        self.weights = config.out / "model.safetensors"
        """The file for the averaged weights and their metrics."""
        self.stopped = False
        config.out.mkdir(parents=True, exist_ok=True)
        if config.stages[0] is not Stage.BOXES:
            self.start_stage(config.stages[0])
        if self.checkpoint.exists():
            self.load()

    @property
    def finished(self) -> bool:
        """Whether the last stage has completed its learning rate decay."""
        return self._has_decayed() and self.progress.stage is self.config.stages[-1]

    def _has_decayed(self) -> bool:
        since, steps = self.progress.cooling_from_step, self.config.cooling_steps
        return since is not None and self.progress.step_in_stage >= since + steps

    def _new_optimizer(self) -> Muon:
        config = self.config
        return build_optimizer(self.model, self.progress.stage, config.rate, config.keep_features)

    def save(self) -> None:
        """Save a checkpoint, warning if the disk is full."""
        content = {
            "progress": {**asdict(self.progress), "stage": int(self.progress.stage)},
            "model": self.model.state_dict(),
            "average": self.average.state_dict(),
            "optimizer": self.optimizer.state_dict(),
            "random": torch.get_rng_state(),
        }
        save_checkpoint(content, self.checkpoint)

    def load(self) -> None:
        """Restore the state from the last checkpoint."""
        with open_checkpoint(self.checkpoint) as content:
            kept = content["progress"]
            self.progress = Progress(**{**kept, "stage": Stage(kept["stage"])})
            self.model.load_state_dict(content["model"])
            self.average.load_state_dict(content["average"])
            self.optimizer = self._new_optimizer()
            self.optimizer.load_state_dict(content["optimizer"])
            torch.set_rng_state(content["random"])

    def log(self, **values: object) -> None:
        """Append one line to the log."""
        append_line(self.config.out / "log.jsonl", {**asdict(self.progress), **values})

    def report(self, status: str) -> None:
        """Print the run's progress on stderr."""
        progress = self.progress
        left = format_time_left(estimate_seconds_left(progress, self.config))
        stage, most = progress.stage.name.lower(), " at most" if left else ""
        sys.stderr.write(f"{stage}, step {progress.step}: {status}{left}{most}\n")

    def start_stage(self, stage: Stage) -> None:
        """Start a stage from the averaged weights."""
        self.model.load_state_dict(self.average.state_dict())
        before = self.progress
        self.progress = Progress(
            stage=stage,
            step=before.step,
            samples=before.samples,
            elapsed_s=before.elapsed_s,
            stage_start_s=before.elapsed_s,
        )
        self.optimizer = self._new_optimizer()

    def step(self, batch: Batch) -> dict[str, float]:
        """Perform one update and return the losses by name."""
        factor = compute_rate_factor(self.progress, self.config.cooling_steps)
        for group in self.optimizer.param_groups:
            group["lr"] = group["top"] * factor
        self.model.train()
        freeze_batch_norms(self.model if self.config.keep_features else self.model.backbone)
        images, targets = as_floats(batch)
        with torch.autocast("cpu", torch.bfloat16, enabled=self.config.bfloat16):
            losses = self.model.compute_losses(images, targets, self.progress.stage)
        total = torch.stack([loss.float() for loss in losses.values()]).sum()
        self.optimizer.zero_grad(set_to_none=True)
        total.backward()  # type: ignore[no-untyped-call]
        trainable = [p for group in self.optimizer.param_groups for p in group["params"]]
        norm = torch.nn.utils.clip_grad_norm_(trainable, CLIP_NORM)
        if torch.isfinite(norm):
            self.optimizer.step()
        self.progress.step += 1
        self.progress.step_in_stage += 1
        self.progress.samples += len(images)
        update_average(self.average, self.model, self.progress.step_in_stage, EMA_DECAY)
        return {name: round(float(loss.detach()), 4) for name, loss in losses.items()}

    def validate(self) -> float:
        """Validate and save the averaged weights, and return the stage's deciding metric."""
        found = validate_model(self.average, self.config.validation, self.config.validation_images)
        quality = {kind: asdict(scores) for kind, scores in found.items()}
        self.log(quality=quality)
        metadata = {"recipe": self.config.to_metadata(), "progress": asdict(self.progress)}
        save_weights(self.average, {**metadata, "quality": quality}, self.weights)
        metric = compute_stage_metric(found, self.progress.stage)
        self.report(f"validation {metric:.3f}")
        return metric

    def record_validation(self, metric: float) -> None:
        """Record a validation result, and start the decay if it has stopped improving."""
        progress = self.progress
        progress.since_best += 1
        if metric > progress.best:
            progress.best, progress.since_best = metric, 0
        if progress.since_best > self.config.patience:
            self._start_decay()

    def _start_decay(self) -> None:
        if self.progress.cooling_from_step is None:
            self.progress.cooling_from_step = self.progress.step_in_stage

    def _is_out_of_time(self) -> bool:
        held_s = self.progress.elapsed_s - self.progress.stage_start_s
        return held_s >= 60 * self.config.held_minutes[self.progress.stage - 1]

    def stream(self) -> Iterator[Batch]:
        """Return batches starting from the run's current sample."""
        config = self.config
        sources = config.get_sources(self.progress.stage)
        crops = CropStream(sources, config.crop, config.seed, self.progress.samples)
        return iter_batches(crops, config.batch)

    def advance_stage(self) -> None:
        """Move to the next stage, if any, once the learning rate has decayed."""
        later = self.config.stages[self.config.stages.index(self.progress.stage) + 1 :]
        if later and self._has_decayed():
            with warn_on_storage_error("The weights"):
                self.validate()
            self.start_stage(later[0])

    def stop(self) -> None:
        """Request a stop after the current step."""
        self.stopped = True

    def train(self) -> None:
        """Run the stages until all are finished or a stop is requested."""
        torch.set_num_threads(self.config.threads)
        while not self.finished and not self.stopped:
            self._train_stage(self.progress.stage)
        self.save()
        if self.finished:
            self.validate()  # also retries if an earlier attempt failed here on a full disk

    def _train_stage(self, stage: Stage) -> None:
        stream = self.stream()
        last = time.monotonic()
        saved_s = measured_s = self.progress.elapsed_s
        while self.progress.stage is stage and not self.finished and not self.stopped:
            if (batch := next(stream, None)) is None:
                self.save()
                raise InputError(
                    "The training images can no longer be read.",
                    "Restore them and run the command again to resume.",
                )
            losses = self.step(batch)
            now = time.monotonic()
            self.progress.elapsed_s += now - last
            if self.progress.step % 20 == 0:
                self.log(losses=losses, rate=self.optimizer.param_groups[0]["lr"])
                self.report(f"loss {sum(losses.values()):.2f}")
            elapsed_s = self.progress.elapsed_s
            if elapsed_s - measured_s >= self.config.measure_every_s:
                with warn_on_storage_error("The weights"):
                    self.record_validation(self.validate())
                measured_s = elapsed_s
            if self._is_out_of_time():
                self._start_decay()
            self.advance_stage()
            if elapsed_s - saved_s >= self.config.checkpoint_every_s:
                self.save()
                saved_s = elapsed_s
            last = time.monotonic()


def train_until_stopped(config: SegmentationConfig) -> SegmentationTrainer:
    """Start or resume training until it finishes or a stop signal arrives."""
    for stage in config.stages:
        if not has_images(config.get_sources(stage)):
            raise InputError(
                f"Stage {stage.value} ({stage.name.lower()}) has no training images.",
                "Provide --rendered windows or --real photos, or omit the stage with --stages.",
            )
    run = SegmentationTrainer(config)
    if run.finished:
        sys.stderr.write(
            f"The run in {config.out} has already finished. Use another --out to train again.\n"
        )
    with handle_stop_signals(run.stop):
        run.train()
    return run
