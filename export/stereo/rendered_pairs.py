"""What the shipped stereo network learns from: rendered windows and drawn layers."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import torch
from torch.utils.data import DataLoader, Subset

from export.raft import RaftStereo
from export.scenes.shards import list_shards
from export.stereo.data import StereoBatch, StereoBatches, drawn_batches, iter_validation_batches
from export.stereo.run import Validation

SYNTHETIC_VALIDATION_PAIRS, RENDERED_VALIDATION_PAIRS = 6, 12
"""The numbers of synthetic and rendered pairs in each validation."""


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
    errors, hits, signed = [], [], []
    for batch in batches:
        found, logit = model.predict(batch.left.float(), batch.right.float(), iterations)
        used = batch.decided & (batch.matched > 0)
        errors.append((found - batch.disparity).abs()[used])
        signed.append((found - batch.disparity)[used & batch.fruit])
        hits.append(((logit > 0) == (batch.matched > 0))[batch.decided].float())
    error, hit, on_fruit = torch.cat(errors), torch.cat(hits), torch.cat(signed)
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
