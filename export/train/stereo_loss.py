"""The supervised loss of the stereo network."""

from collections.abc import Sequence

import torch
import torch.nn.functional as nnf
from torch import Tensor

from export.data.stereo.dataset import StereoBatch
from export.models.raft import StereoPrediction

GAMMA = 0.9
"""The weight of an iteration relative to the next, at the paper's 16 iterations."""
OCCLUDED_WEIGHT = 0.4
"""The weight of occluded pixels, whose disparity must be inferred from their surroundings."""
CORRECT_PX = 2.0
"""An error below this, in input pixels, counts as correct for the confidence target."""
FRUIT_WEIGHT = 10.0
"""The weight of fruitlet pixels, which are smooth, rare, and the only ones used for sizing."""
FINE_PX = 0.5
"""Errors up to about this size, in input pixels, get extra weight."""
MATCHING_WEIGHT = 0.3


def compute_stereo_losses(prediction: StereoPrediction, batch: StereoBatch) -> dict[str, Tensor]:
    """Compute the sequence error and the confidence and matching cross-entropies.

    The confidence target is whether the estimate is correct, not whether the right camera sees the
    pixel, because a surface often continues predictably behind an edge.
    """
    seen = batch.matched * batch.decided
    weight = batch.known * (OCCLUDED_WEIGHT + (1 - OCCLUDED_WEIGHT) * seen)
    weight = weight * (1 + (FRUIT_WEIGHT - 1) * batch.fruit)
    weight = weight / weight.sum().clamp(min=1)
    sequence = sum_over_iterations(
        [
            (weight * penalize_error(disparity - batch.disparity)).sum()
            for disparity in prediction.disparities
        ]
    )
    error = (prediction.disparities[-1].detach() - batch.disparity).abs()
    correct = (batch.known & (error < CORRECT_PX)).float()
    each = nnf.binary_cross_entropy_with_logits(prediction.confidence, correct, reduction="none")
    confidence = (each * batch.decided).sum() / batch.decided.sum().clamp(min=1)
    matching = MATCHING_WEIGHT * compute_matching_loss(prediction.volume, batch)
    return {"sequence": sequence, "confidence": confidence, "matching": matching}


def penalize_error(error_px: Tensor) -> Tensor:
    """Apply an elementwise L1 penalty that is three times as steep near zero error."""
    return error_px.abs() + 2 * FINE_PX * torch.log1p(error_px.abs() / FINE_PX)


def sum_over_iterations(terms: Sequence[Tensor]) -> Tensor:
    """Sum the terms of all iterations, weighting later ones more."""
    last = len(terms) - 1
    gamma = GAMMA ** (15 / max(last, 1))
    return torch.stack([gamma ** (last - i) * term for i, term in enumerate(terms)]).sum()


def compute_matching_loss(volume: Tensor, batch: StereoBatch) -> Tensor:
    """Return the cross-entropy of each left cell's correlations against its true match.

    This loss is not in the paper. It trains the encoder directly instead of through the iterations.
    Cells whose pixels disagree or have no match are excluded.
    """
    cells = volume.shape[2]
    factor = batch.disparity.shape[3] // cells
    sure = nnf.avg_pool2d(batch.matched * batch.decided, factor).squeeze(1)
    mean = nnf.avg_pool2d(batch.disparity, factor)
    spread = nnf.avg_pool2d(
        (batch.disparity - nnf.interpolate(mean, scale_factor=float(factor))).abs(), factor
    )
    column = torch.arange(cells, device=volume.device) - mean.squeeze(1) / factor
    used = (sure == 1) & (spread.squeeze(1) < 1) & (column >= 0) & (column <= cells - 1)
    before = column.floor().clamp(0, cells - 2)
    fraction = (column - before).clamp(0, 1)
    at = before.long().unsqueeze(-1)
    logs = volume.log_softmax(dim=-1)
    first, second = logs.gather(-1, at).squeeze(-1), logs.gather(-1, at + 1).squeeze(-1)
    entropy = -((1 - fraction) * first + fraction * second)
    return (entropy * used).sum() / used.sum().clamp(min=1)
