"""Training of Mask R-CNN's two parts, which are independent of each other.

The backbone is frozen, so the features of the detector's crops are computed once and cached. The
mask branch needs no features, and gets fresh crops in every step. All work is saved as it proceeds,
and a run that is started again continues where it stopped.
"""

import sys
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from io import BytesIO
from pathlib import Path
from threading import Event

import numpy as np
import torch
from torch import Tensor, nn

from export.data.segmentation.augment import AUGMENTATION_VERSION
from export.data.segmentation.crops import CropSettings, Sample
from export.data.segmentation.dataset import Source, compute_fingerprint
from export.models.checkpoints import WeightsError
from export.models.detector import IGNORED, PATCH_UNITS, Target
from export.models.mask_rcnn import FruitletMaskRCNN
from export.train.optimizer import Muon
from export.train.resume import append_line, handle_stop_signals, open_checkpoint, save_checkpoint
from fieldcam._util.atomic import write_durably
from fieldcam._util.text import format_time_left
from fieldcam.vision.backbone import Backbone

DETECTOR_CROPS = CropSettings(size_px=352, min_scale=0.85, max_scale=1.35)
MASK_CROPS = CropSettings(size_px=208, min_scale=0.7, max_scale=1.45)
CHUNK_CROPS = 50
"""The number of crops per cache file."""
WARMUP_STEPS = 40
CLIP_NORM = 5.0
WEIGHT_DECAY = 0.05
CHECKPOINT_EVERY_S = 60.0
VALIDATIONS = 5
Validate = Callable[[], Mapping[str, float | None]]
"""A function that scores the model in training on held-out images."""
CachedCrop = tuple[Tensor, Target]
"""A crop's (C, h, w) float16 features, and its target in the detector's coordinates."""


@dataclass(frozen=True, slots=True)
class Schedule:
    """The length of a training run and its peak learning rate, which decays linearly to zero."""

    steps: int
    rate: float
    batch: int = 16
    seed: int = 1
    device: str = "cpu"

    def compute_rate(self, step: int) -> float:
        """Return the learning rate of a step, counting from zero."""
        return self.rate * min((step + 1) / WARMUP_STEPS, 1.0, 1.25 * (1 - step / self.steps))


def cache_crops(source: Source, count: int, backbone: Backbone, folder: Path) -> list[CachedCrop]:
    """Return the features of `count` crops of a source, computing those that `folder` lacks."""
    crops: list[CachedCrop] = []
    for first in range(0, count, CHUNK_CROPS):
        path = folder / f"{source.name}-{source.fingerprint}-v{AUGMENTATION_VERSION}-{first}.pt"
        try:
            with open_checkpoint(path) as saved:
                chunk = list(saved["crops"])
        except WeightsError:  # not computed yet, or damaged
            rng = np.random.default_rng([int(source.fingerprint, 16), first])
            samples = (source.draw_crop(DETECTOR_CROPS, rng) for _ in range(CHUNK_CROPS))
            chunk = [_encode_crop(each, backbone) for each in samples]
            packed = BytesIO()
            torch.save({"crops": chunk}, packed)
            write_durably(path, packed.getvalue())
            sys.stderr.write(f"Features of {source.name} crops: {first + CHUNK_CROPS} of {count}\n")
        crops += chunk
    return crops[:count]


def _encode_crop(sample: Sample, backbone: Backbone) -> CachedCrop:
    features = torch.from_numpy(backbone.encode(sample.image)).half()
    return features, make_target(sample, features.shape[-1] * PATCH_UNITS / len(sample.image))


def make_target(sample: Sample, zoom: float = 1.0) -> Target:
    """Convert a crop's boxes to a target, multiplying their coordinates by `zoom`."""
    return {
        "boxes": torch.from_numpy(sample.boxes) * zoom,
        "labels": torch.where(torch.arange(len(sample.boxes)) < sample.certain, 1, IGNORED),
        "min_labeled_px": torch.tensor(sample.min_labeled_px * zoom),
    }


def train_detector(
    model: FruitletMaskRCNN,
    crops: Sequence[tuple[Sequence[CachedCrop], float]],
    schedule: Schedule,
    folder: Path,
    validate: Validate = dict,
) -> None:
    """Train the detector on groups of cached crops, each with its weight in the batches.

    Raises:
        KeyboardInterrupt: On Ctrl+C or SIGTERM, after saving a checkpoint in `folder`.
    """
    weights = np.array([weight for _, weight in crops])

    def compute_losses(rng: np.random.Generator) -> Mapping[str, Tensor]:
        groups = (
            crops[k][0] for k in rng.choice(len(crops), schedule.batch, p=weights / weights.sum())
        )
        features, targets = zip(*(each[rng.integers(len(each))] for each in groups), strict=True)
        batch = torch.stack([each.float() for each in features]).contiguous(
            memory_format=torch.channels_last
        )
        return model.detector.compute_losses(
            batch.to(schedule.device), _move(targets, schedule.device)
        )

    contents = [features.numpy().tobytes() for group, _ in crops for features, _ in group[:5]]
    _fit(model.detector, compute_losses, schedule, folder / "detector.pt", contents, validate)


def train_masks(
    model: FruitletMaskRCNN,
    sources: Sequence[tuple[Source, float]],
    schedule: Schedule,
    folder: Path,
    validate: Validate = dict,
) -> None:
    """Train the mask branch on sources of masks, each with its weight in the batches.

    Raises:
        KeyboardInterrupt: On Ctrl+C or SIGTERM, after saving a checkpoint in `folder`.
    """
    weights = np.array([weight for _, weight in sources])

    def compute_losses(rng: np.random.Generator) -> Mapping[str, Tensor]:
        chosen = rng.choice(len(sources), schedule.batch, p=weights / weights.sum())
        samples = [sources[k][0].draw_crop(MASK_CROPS, rng) for k in chosen]
        images = torch.from_numpy(np.stack([each.image for each in samples])).permute(0, 3, 1, 2)
        targets = [
            make_target(each) | {"masks": torch.from_numpy(each.masks) / 255} for each in samples
        ]
        return model.compute_mask_losses(
            images.float().to(schedule.device), _move(targets, schedule.device)
        )

    contents = [source.fingerprint for source, _ in sources]
    _fit(model.masks, compute_losses, schedule, folder / "masks.pt", contents, validate)


def _fit(
    part: nn.Module,
    compute_losses: Callable[[np.random.Generator], Mapping[str, Tensor]],
    schedule: Schedule,
    checkpoint: Path,
    contents: Sequence[object],
    validate: Validate,
) -> None:
    """Run or resume a schedule, logging the loss and validation curves beside the checkpoint.

    `contents` identifies the data, so that other runs are not resumed.
    """
    # Bytes, because a sum would depend on the number of threads.
    start = [each.detach().numpy().tobytes() for each in part.parameters()]
    part.to(schedule.device).to(memory_format=torch.channels_last).train()
    optimizer = Muon(part.parameters(), lr=schedule.rate, weight_decay=WEIGHT_DECAY)
    run = compute_fingerprint([*contents, replace(schedule, device=""), start])
    first = 0
    if checkpoint.exists():
        with open_checkpoint(checkpoint) as saved:
            first = saved[run]  # Another run's checkpoint lacks this key, and is rejected.
            part.load_state_dict(saved["model"])
            optimizer.load_state_dict(saved["optimizer"])
    # Without hardware support, bfloat16 is much slower than float32.
    is_fast = schedule.device == "cpu" and torch.cpu.get_capabilities().get("avx512_bf16", False)
    stop = Event()
    started_s = time.monotonic()
    saved_s = started_s
    recent = []
    with handle_stop_signals(stop.set):
        for step in range(first, schedule.steps):
            rng = np.random.default_rng([schedule.seed, step])
            torch.manual_seed(int(rng.integers(2**31)))
            with (
                torch.autocast("cpu", torch.bfloat16, enabled=is_fast),
                torch.device(schedule.device),
            ):
                losses = compute_losses(rng)
            if losses:
                recent.append(_update(optimizer, losses, schedule.compute_rate(step)))
            done = step + 1
            now_s = time.monotonic()
            if done * VALIDATIONS % schedule.steps < VALIDATIONS:
                line = {"step": done, "loss": recent[-1] if recent else None, **validate()}
                append_line(checkpoint.with_suffix(".jsonl"), line)
            if stop.is_set() or done == schedule.steps or now_s - saved_s > CHECKPOINT_EVERY_S:
                state = {"model": part.state_dict(), "optimizer": optimizer.state_dict()}
                save_checkpoint({run: done, **state}, checkpoint)
                left = format_time_left(
                    (now_s - started_s) * (schedule.steps - done) / (done - first)
                )
                loss = f", loss {np.mean(recent):.3f}" if recent else ""
                sys.stderr.write(
                    f"Training {checkpoint.stem}: step {done} of {schedule.steps}{loss}{left}\n"
                )
                saved_s = now_s
                recent = []
            if stop.is_set():
                raise KeyboardInterrupt
    part.cpu().eval()


def _move(targets: Sequence[Target], device: str) -> list[Target]:
    return [{name: value.to(device) for name, value in each.items()} for each in targets]


def _update(optimizer: Muon, losses: Mapping[str, Tensor], rate: float) -> float:
    """Take one step unless the gradient is not finite, and return the total loss."""
    (group,) = optimizer.param_groups
    group["lr"] = rate
    total = torch.stack([loss.float() for loss in losses.values()]).sum()
    optimizer.zero_grad(set_to_none=True)
    total.backward()  # type: ignore[no-untyped-call]
    if torch.isfinite(torch.nn.utils.clip_grad_norm_(group["params"], CLIP_NORM)):
        optimizer.step()
    return float(total.detach())
