"""Supervised and self-supervised losses for the stereo network.

The self-supervised loss compares the left image with the right image warped by the predicted
disparities. It weights SSIM and absolute difference as in Godard et al. (CVPR 2017) and counts only
pixels that block matching finds in both images, so occluded pixels are ignored. An edge-aware
smoothness term covers the rest.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

import torch
import torch.nn.functional as nnf
from torch import Tensor

from export.data.stereo.dataset import StereoBatch
from export.models.raft import StereoPrediction

if TYPE_CHECKING:
    from export.data.stereo.custom_dataset import UnlabeledBatch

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
CONFIDENCE_WEIGHT = 1.0
MATCHING_WEIGHT = 0.3
SSIM_WEIGHT = 0.85
PHOTOMETRIC_WEIGHT = 10.0
"""Scales the photometric error to be comparable to a disparity error in pixels."""
SMOOTHNESS_WEIGHT = 0.02
EDGE_SENSITIVITY = 10.0
"""How quickly an image gradient (as a fraction of full range) relaxes the smoothness term."""
C1, C2 = 0.01**2, 0.03**2


@dataclass(frozen=True, slots=True, eq=False)
class StereoLoss:
    """The scalar terms of the supervised loss."""

    sequence: Tensor
    confidence: Tensor
    matching: Tensor

    @property
    def total(self) -> Tensor:
        """The weighted sum of the terms."""
        return self.sequence + CONFIDENCE_WEIGHT * self.confidence + MATCHING_WEIGHT * self.matching


def compute_stereo_loss(prediction: StereoPrediction, batch: StereoBatch) -> StereoLoss:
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
    return StereoLoss(sequence, confidence, compute_matching_loss(prediction.volume, batch))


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


@dataclass(frozen=True, slots=True, eq=False)
class ReprojectionLoss:
    """The scalar terms of the self-supervised loss."""

    difference: Tensor
    roughness: Tensor

    @property
    def total(self) -> Tensor:
        """The weighted sum of the terms."""
        return PHOTOMETRIC_WEIGHT * self.difference + SMOOTHNESS_WEIGHT * self.roughness


def compute_reprojection_loss(
    prediction: StereoPrediction, batch: UnlabeledBatch
) -> ReprojectionLoss:
    """Compute the self-supervised loss over all iterations, weighting later ones more."""
    left, right = batch.left.float() / 255, batch.right.float() / 255
    seen = batch.matched.float()
    edge_weights = _compute_edge_weights(left)
    differences, roughness = [], []
    for disparity in prediction.disparities:
        warped = warp_right_to_left(right, disparity)
        similar = SSIM_WEIGHT * _dissimilarity(left, warped)
        plain = (1 - SSIM_WEIGHT) * (left - warped).abs()
        each = (similar + plain).mean(dim=1, keepdim=True)
        differences.append((each * seen).sum() / seen.sum().clamp(min=1))
        roughness.append((_compute_curvature(disparity) * edge_weights).mean())
    return ReprojectionLoss(sum_over_iterations(differences), sum_over_iterations(roughness))


def warp_right_to_left(right: Tensor, disparity: Tensor) -> Tensor:
    """Warp the (B, 3, h, w) right image into the left view using the disparities."""
    width = right.shape[-1]
    column = torch.arange(width, device=right.device) - disparity
    column = column.clamp(0, width - 1)
    before = column.detach().floor().clamp(0, width - 2)
    fraction = column - before
    at = before.long().expand(-1, right.shape[1], -1, -1)
    return right.gather(-1, at) * (1 - fraction) + right.gather(-1, at + 1) * fraction


def _dissimilarity(one: Tensor, other: Tensor) -> Tensor:
    """Return the SSIM dissimilarity (0 to 1) over 3 x 3 neighborhoods."""
    mean, other_mean = _local_mean(one), _local_mean(other)
    variance = _local_mean(one**2) - mean**2
    other_variance = _local_mean(other**2) - other_mean**2
    covariance = _local_mean(one * other) - mean * other_mean
    numerator = (2 * mean * other_mean + C1) * (2 * covariance + C2)
    denominator = (mean**2 + other_mean**2 + C1) * (variance + other_variance + C2)
    return ((1 - numerator / denominator) / 2).clamp(0, 1)


def _local_mean(values: Tensor) -> Tensor:
    return nnf.avg_pool2d(nnf.pad(values, (1, 1, 1, 1), mode="replicate"), 3, stride=1)


def _compute_curvature(disparity: Tensor) -> Tensor:
    """Return second differences of the disparity, so that slanted planes count as smooth."""
    along = disparity[..., 2:] - 2 * disparity[..., 1:-1] + disparity[..., :-2]
    down = disparity[..., 2:, :] - 2 * disparity[..., 1:-1, :] + disparity[..., :-2, :]
    return along.abs()[..., 1:-1, :] + down.abs()[..., 1:-1]


def _compute_edge_weights(left: Tensor) -> Tensor:
    """Return smoothness weights: 1 in flat image regions and nearly 0 at edges."""
    along = (left[..., 2:] - left[..., :-2]).abs().mean(dim=1, keepdim=True)[..., 1:-1, :]
    down = (left[..., 2:, :] - left[..., :-2, :]).abs().mean(dim=1, keepdim=True)[..., 1:-1]
    return torch.exp(-EDGE_SENSITIVITY * (along + down))
