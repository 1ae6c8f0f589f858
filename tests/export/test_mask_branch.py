"""The mask branch's receptive field and width loss."""

import pytest
import torch

from export.models.mask_branch import MaskBranch, MaskShape, compute_width_loss

pytestmark = pytest.mark.export

CELLS = 56
WINDOW = torch.tensor([[0.0, 4.0, 4.0, 60.0, 60.0]])


def _disc_logits(radius: torch.Tensor) -> torch.Tensor:
    at = torch.arange(CELLS) - (CELLS - 1) / 2
    return 3 * (radius - torch.hypot(at[:, None], at)).expand(1, 2, -1, -1)


def _pull(radius_cells: float, inside: float = 1.0) -> float:
    """Return the loss gradient for the radius of a disc whose true radius is 20 cells."""
    radius = torch.tensor(radius_cells, requires_grad=True)
    true = _disc_logits(torch.tensor(20.0)).sigmoid()
    loss = compute_width_loss(_disc_logits(radius), true, torch.full_like(true, inside))
    return float(torch.autograd.grad(loss, radius)[0])


def test_nearly_correct_width_has_the_largest_gradient() -> None:
    assert _pull(19.8) < _pull(15.0) < 0 < _pull(25.0) < _pull(20.2)


def test_unknown_mask_gives_no_width_loss() -> None:
    assert _pull(15.0, inside=0.0) == 0


def test_receptive_field_spans_the_outline() -> None:
    torch.manual_seed(0)
    branch, pixels = MaskBranch(MaskShape()).eval(), torch.rand(1, 3, 64, 64) * 255
    # Swapping two rows at the far side leaves the crop's mean and contrast as they were.
    changed = pixels.clone()
    changed[..., [30, 31], 52:] = pixels[..., [31, 30], 52:]
    before, after = (branch(each, WINDOW)[0][0, 1, CELLS // 2, 8] for each in (pixels, changed))
    assert before != after


def test_color_cast_does_not_move_edges() -> None:
    branch, pixels = MaskBranch(MaskShape()).eval(), torch.rand(1, 3, 64, 64) * 150
    cast = pixels + torch.tensor([30.0, 0.0, 70.0])[:, None, None]
    plain, tinted = (branch(each, WINDOW)[0] for each in (pixels, cast))
    assert torch.allclose(plain, tinted, atol=1e-4)
