"""Mask windows and soft targets keep a true edge to a fraction of a cell."""

import numpy as np
import pytest
import torch

from export.models import mask_branch
from fieldcam.types import Region
from fieldcam.vision.outline import trace_zero_contour
from fieldcam.vision.segmentation import resample

pytestmark = pytest.mark.export


def _disc(radius: float, center: tuple[float, float], side: int) -> torch.Tensor:
    """Return a disc's (1, 1, side, side) antialiased coverage, in pixel edge coordinates."""
    zoom = 8
    axis = (np.arange(side * zoom) + 0.5) / zoom
    inside = np.hypot(axis[None] - center[0], axis[:, None] - center[1]) < radius
    fractions = inside.reshape(side, zoom, side, zoom).mean(axis=(1, 3))
    return torch.from_numpy(fractions.astype(np.float32))[None, None]


@pytest.mark.parametrize("radius", [8.0, 17.3, 35.0, 60.0])
@pytest.mark.parametrize("shift", [(0.0, 0.0), (0.37, -0.21)])
def test_half_level_contour_of_a_disc_target_is_the_disc(
    radius: float, shift: tuple[float, float]
) -> None:
    """The contour is extracted as in the app."""
    x, y = 100.0 + shift[0], 100.0 + shift[1]
    box = torch.tensor([[x - radius, y - radius, x + radius, y + radius]])
    window = mask_branch.expand_boxes(box, 1.4)
    target = mask_branch.make_soft_targets(_disc(radius, (x, y), 200), window, 56)[0, 0].numpy()
    fractions = np.clip(target, 1e-5, 1 - 1e-5)
    drawn = resample(
        np.log(fractions / (1 - fractions)), window[0].tolist(), Region(0, 0, 200, 200)
    )
    outline = trace_zero_contour(drawn, 0, 0).points_px + 0.5
    assert np.hypot(*(outline - (x, y)).T) == pytest.approx(radius, abs=0.1)


def test_each_window_gets_its_own_mask() -> None:
    masks = torch.zeros(2, 2, 40, 40)
    masks[1, 0] = 1.0
    windows = torch.tensor([[5.0, 5.0, 30.0, 30.0], [5.0, 5.0, 30.0, 30.0]])
    targets = mask_branch.make_soft_targets(masks, windows, 8)
    assert targets[0].max() == 0
    assert targets[1, 0].min() == pytest.approx(1.0)
    assert targets[1, 1].max() == 0


def test_cells_outside_the_image_do_not_count() -> None:
    inside = torch.tensor([0.0, 0.0, 1.0, 1.0]).expand(1, 1, 4, 4)
    logits = torch.zeros(1, 2, 4, 4)
    spoiled = logits.clone()
    spoiled[..., :2] = 50.0
    targets = torch.zeros(1, 2, 4, 4)
    assert mask_branch.compute_mask_loss(spoiled, targets, inside) == mask_branch.compute_mask_loss(
        logits, targets, inside
    )


def test_loss_without_fruitlets_is_zero() -> None:
    empty = torch.zeros(0, 2, 4, 4, requires_grad=True)
    assert (
        float(mask_branch.compute_mask_loss(empty, empty.detach(), torch.zeros(0, 1, 4, 4))) == 0.0
    )


def test_coordinates_are_one_at_the_box_edges() -> None:
    places = mask_branch.make_position_channels(56, 1.4)[0]
    x, y, squares = places[:, 28, :]
    assert x[8:48].abs().max() <= 1
    assert x[[7, 48]].abs().min() > 1
    assert y.unique().numel() == 1
    assert torch.allclose(squares, x**2 + y**2)
