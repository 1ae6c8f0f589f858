"""What happens to the weights of either network while it learns."""

import math

import torch
from torch import Tensor, nn
from torch.optim import AdamW

MOMENTUM = 0.95
MIN_MATRIX_SIDE = 16
"""Narrower layers give a network's outputs, whose directions are not alike in weight."""
ADAM_STEP = 0.2
"""Root mean square of AdamW's steps in units of the rate, so that one rate serves both."""
NEWTON_SCHULZ = (3.4445, -4.7750, 2.0315)


class Muon(AdamW):
    """Orthogonalised momentum for matrices and kernels (Jordan et al. 2024), AdamW for the rest.

    PyTorch's own takes no kernels, and reckons in bfloat16, which most processors do slowly.
    """

    @torch.no_grad()
    def step(self, closure: None = None) -> None:  # type: ignore[override]
        """One update; it uses up the gradients of matrices and kernels."""
        for group in self.param_groups:
            for weights in group["params"]:
                if weights.grad is not None and _is_matrix(weights):
                    weights.mul_(1 - group["lr"] * group["weight_decay"])
                    weights.sub_(self._direction(weights, weights.grad), alpha=group["lr"])
                    weights.grad = None
        super().step(closure)

    def _direction(self, weights: Tensor, gradient: Tensor) -> Tensor:
        state = self.state[weights]
        if not state:
            # AdamW looks for a step in every state that it loads.
            state.update(step=torch.zeros(()), momentum=torch.zeros_like(weights))
        momentum = state["momentum"].lerp_(gradient, 1 - MOMENTUM)
        matrix = orthogonalised(gradient.lerp(momentum, MOMENTUM).flatten(1))
        return (ADAM_STEP * math.sqrt(max(matrix.shape)) * matrix).reshape(weights.shape)


def _is_matrix(weights: Tensor) -> bool:
    return weights.ndim > 1 and min(len(weights), weights[0].numel()) >= MIN_MATRIX_SIDE


def orthogonalised(matrix: Tensor) -> Tensor:
    """(R, C) with the same singular vectors, and singular values of about 0.7 to 1.2."""
    if matrix.shape[0] > matrix.shape[1]:
        return orthogonalised(matrix.T).T
    first, third, fifth = NEWTON_SCHULZ
    matrix = matrix / (torch.linalg.norm(matrix) + 1e-12)
    for _ in range(5):
        gram = matrix @ matrix.T
        matrix = first * matrix + (third * gram + fifth * gram @ gram) @ matrix
    return matrix


def fix_norms(model: nn.Module) -> None:
    """Keeps the statistics of all batch normalisations as they are while training."""
    for part in model.modules():
        if isinstance(part, nn.BatchNorm2d):
            part.eval()


@torch.no_grad()
def update_average(average: nn.Module, model: nn.Module, updates: int, decay: float) -> None:
    """Moves the averaged weights towards the current ones, faster at first than `decay` says."""
    kept_share = min(decay, (1 + updates) / (10 + updates))
    current = model.state_dict()
    for name, kept in average.state_dict().items():
        if kept.is_floating_point():
            kept.lerp_(current[name], 1 - kept_share)
        else:
            kept.copy_(current[name])
