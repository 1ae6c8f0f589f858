"""The optimizer used for both networks."""

import copy

import pytest
import torch
from torch import nn

from export.train.optimizer import Muon, orthogonalize

pytestmark = pytest.mark.export


@pytest.mark.parametrize("shape", [(16, 144), (96, 24)])
def test_weak_and_strong_directions_are_equalized(shape: tuple[int, int]) -> None:
    torch.manual_seed(0)
    left, values, right = torch.linalg.svd(torch.randn(shape), full_matrices=False)
    uneven = left * torch.logspace(0, -2, len(values)) @ right
    along_each = torch.diagonal(left.T @ orthogonalize(uneven) @ right.T)
    assert along_each.min() > 0.6
    assert along_each.max() < 1.25


def _learn(model: nn.Module, optimizer: Muon, steps: int) -> float:
    pixels = torch.randn(4, 16, 6, 6, generator=torch.Generator().manual_seed(1))
    for _ in range(steps):
        optimizer.zero_grad()
        loss = (model(pixels) - pixels - 1).square().mean()
        loss.backward()
        optimizer.step()
    return float(loss.detach())


def test_kernels_and_biases_are_learned() -> None:
    torch.manual_seed(0)
    model = nn.Conv2d(16, 16, 1)
    assert _learn(model, Muon(model.parameters(), lr=0.02), 200) < 0.01


def test_resuming_from_state_is_exact() -> None:
    model = nn.Conv2d(16, 16, 3, padding=1)
    optimizer = Muon(model.parameters(), lr=0.02)
    _learn(model, optimizer, 3)
    twin = copy.deepcopy(model)
    resumed = Muon(twin.parameters())
    resumed.load_state_dict(copy.deepcopy(optimizer.state_dict()))
    assert _learn(twin, resumed, 3) == _learn(model, optimizer, 3)
