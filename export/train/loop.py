"""The training loop of all networks, which counts steps, shows progress and resumes."""

import hashlib
import sys
import time
from collections.abc import Callable, Iterable, Mapping
from io import BytesIO
from pathlib import Path
from threading import Event

import torch
from torch import Tensor, nn

from export.common import handle_stop_signals
from export.models.checkpoints import WeightsError, load_checkpoint
from export.train.optimizer import Muon
from export.train.recipe import Schedule
from fieldcam._util.atomic import write_durably
from fieldcam._util.text import format_time_left
from fieldcam.errors import StorageError

CLIP_NORM = 2.0
WEIGHT_DECAY = 0.05
CHECKPOINT_EVERY_S = 60.0
ComputeLosses = Callable[[int], Mapping[str, Tensor]]
"""A function that draws the batch of a step, counted from zero, and returns its losses by name."""


def choose_device() -> torch.device:
    """Return the CUDA GPU if there is one, and else the CPU."""
    return torch.device("cuda" if torch.cuda.is_available() else "cpu")


def use_low_precision() -> torch.autocast:
    """Return a context that computes in bfloat16, unless that would have to be emulated."""
    is_native = torch.cuda.is_available() or torch.cpu.get_capabilities().get("avx512_bf16", False)
    return torch.autocast(choose_device().type, torch.bfloat16, enabled=is_native)


def compute_fingerprint(parts: Iterable[object]) -> str:
    """Hash the bytes of tensors and the text of other values."""
    digest = hashlib.sha256()
    for part in parts:
        if isinstance(part, Tensor):
            digest.update(part.numpy(force=True).tobytes())
        else:
            digest.update(repr(part).encode())
    return digest.hexdigest()[:16]


def fit(
    name: str,
    model: nn.Module,
    compute_losses: ComputeLosses,
    schedule: Schedule,
    folder: Path,
    data: object,
) -> None:
    """Train a model, and leave it on the CPU in evaluation mode.

    The checkpoint in `folder` is named by the schedule, the initial weights and the text of `data`,
    which identifies the examples. A run therefore continues itself, and never another run.

    Raises:
        KeyboardInterrupt: On Ctrl+C or SIGTERM, after saving a checkpoint.
        WeightsError: If the checkpoint is damaged.
    """
    run = compute_fingerprint([schedule, data, *model.state_dict().values()])
    checkpoint = folder / f"{name}-{run}.pt"
    device = choose_device()
    model.to(device).to(memory_format=torch.channels_last).train()
    optimizer = Muon(model.parameters(), weight_decay=WEIGHT_DECAY)
    first = _restore(checkpoint, model, optimizer) if checkpoint.exists() else 0
    stop = Event()
    started_s = saved_s = time.monotonic()
    recent = []
    with handle_stop_signals(stop.set):
        for step in range(first, schedule.steps):
            torch.manual_seed(schedule.derive_seed(step))
            with device:
                losses = compute_losses(step)
            terms = torch.stack([loss.float() for loss in losses.values()])
            _update(optimizer, terms.sum(), schedule.compute_rate(step))
            recent.append(terms.detach())
            done, now_s = step + 1, time.monotonic()
            if stop.is_set() or done == schedule.steps or now_s - saved_s > CHECKPOINT_EVERY_S:
                _save(checkpoint, model, optimizer, done)
                means = zip(losses, torch.stack(recent).nanmean(0).tolist(), strict=True)
                status = ", ".join(f"{term} {mean:.3f}" for term, mean in means)
                left_s = (now_s - started_s) * (schedule.steps - done) / (done - first)
                sys.stderr.write(
                    f"Training {name} on {device}: step {done} of {schedule.steps}"
                    f" ({status}){format_time_left(left_s)}\n"
                )
                saved_s, recent = now_s, []
            if stop.is_set():
                raise KeyboardInterrupt
    model.cpu().to(memory_format=torch.contiguous_format).eval()


def _update(optimizer: Muon, loss: Tensor, rate: float) -> None:
    """Take one step, unless the gradient is not finite."""
    (group,) = optimizer.param_groups
    group["lr"] = rate
    optimizer.zero_grad(set_to_none=True)
    loss.backward()  # type: ignore[no-untyped-call]
    if torch.isfinite(torch.nn.utils.clip_grad_norm_(group["params"], CLIP_NORM)):
        optimizer.step()


def _save(path: Path, model: nn.Module, optimizer: Muon, done: int) -> None:
    """Write a checkpoint. If the disk is full, warn and continue, because the next may succeed."""
    packed = BytesIO()
    torch.save({"done": done, "model": model.state_dict(), "muon": optimizer.state_dict()}, packed)
    try:
        write_durably(path, packed.getvalue())
    except StorageError as error:
        sys.stderr.write(f"The checkpoint could not be written: {error}\n")


def _restore(path: Path, model: nn.Module, optimizer: Muon) -> int:
    """Load a checkpoint, and return the number of its finished steps."""
    try:
        saved = load_checkpoint(path)
        assert isinstance(saved, dict)
        model.load_state_dict(saved["model"])
        optimizer.load_state_dict(saved["muon"])
        return int(saved["done"])
    except (WeightsError, AssertionError, LookupError, ValueError, RuntimeError) as error:
        raise WeightsError(
            f"Cannot resume from {path}: it is damaged.", "Remove the file to start over."
        ) from error
