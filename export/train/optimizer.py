"""The optimizer of all networks."""

import math

import torch
from torch import Tensor
from torch.optim import AdamW

MOMENTUM = 0.95
MIN_MATRIX_SIDE = 16
"""Narrower layers are output layers, whose directions are not equally important."""
ADAM_STEP = 0.2
"""RMS of an AdamW step in units of the learning rate, so that one rate suits both updates."""
NEWTON_SCHULZ = (3.4445, -4.7750, 2.0315)


class Muon(AdamW):
    """Orthogonalized momentum (Jordan et al. 2024) for matrices and kernels, else AdamW.

    PyTorch's implementation does not accept convolution kernels and computes in bfloat16, which is
    slow on most CPUs.
    """

    @torch.no_grad()
    def step(self, closure: None = None) -> None:  # type: ignore[override]
        """Perform one update, clearing the gradients of matrices and kernels."""
        for group in self.param_groups:
            for weights in group["params"]:
                if weights.grad is not None and _is_matrix(weights):
                    weights.mul_(1 - group["lr"] * group["weight_decay"])
                    weights.sub_(self._compute_direction(weights, weights.grad), alpha=group["lr"])
                    weights.grad = None
        super().step(closure)

    def _compute_direction(self, weights: Tensor, gradient: Tensor) -> Tensor:
        state = self.state[weights]
        if not state:
            # AdamW expects a `step` entry in every state that it loads.
            state.update(step=torch.zeros(()), momentum=torch.zeros_like(weights))
        momentum = state["momentum"].lerp_(gradient, 1 - MOMENTUM)
        matrix = orthogonalize(gradient.lerp(momentum, MOMENTUM).flatten(1))
        return (ADAM_STEP * math.sqrt(max(matrix.shape)) * matrix).reshape(weights.shape)


def _is_matrix(weights: Tensor) -> bool:
    """Return whether weights mix their inputs, which those of a depthwise convolution do not."""
    is_mixing = weights.ndim > 1 and weights.shape[1] > 1
    return is_mixing and min(len(weights), weights[0].numel()) >= MIN_MATRIX_SIDE


def orthogonalize(matrix: Tensor) -> Tensor:
    """Return an (R, C) matrix with the same singular vectors and singular values near 1.

    The Newton-Schulz iteration leaves the singular values between about 0.7 and 1.2.
    """
    if matrix.shape[0] > matrix.shape[1]:
        return orthogonalize(matrix.T).T
    first, third, fifth = NEWTON_SCHULZ
    matrix = matrix / (torch.linalg.norm(matrix) + 1e-12)
    for _ in range(5):
        gram = matrix @ matrix.T
        matrix = first * matrix + (third * gram + fifth * gram @ gram) @ matrix
    return matrix
