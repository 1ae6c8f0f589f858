"""Supervised and self-supervised losses for the stereo network.

The self-supervised loss compares the left image with the right image warped by the predicted
disparities. It weights SSIM and absolute difference as in Godard et al. (CVPR 2017) and counts only
pixels that block matching finds in both images, so occluded pixels are ignored. An edge-aware
smoothness term covers the rest.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

import torch
import torch.nn.functional as nnf
from torch import Tensor

from export.stereo.loss import sum_over_iterations

if TYPE_CHECKING:
    from export.own_pairs.windows import UnlabeledBatch
    from export.raft import StereoPrediction

SSIM_WEIGHT = 0.85
PHOTOMETRIC_WEIGHT = 10.0
"""Scales the photometric error to be comparable to a disparity error in pixels."""
SMOOTHNESS_WEIGHT = 0.02
EDGE_SENSITIVITY = 10.0
"""How quickly an image gradient (as a fraction of full range) relaxes the smoothness term."""
C1, C2 = 0.01**2, 0.03**2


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
