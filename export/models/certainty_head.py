"""A head that predicts a fruitlet's visible fraction and the uncertainty of its width.

It runs on the mask branch's features for one box and is supervised with the true occlusion and the
mask's actual width error. Its input is detached, so it never affects the masks.
"""

import torch
from torch import Tensor, nn
from torch.nn import functional as F

WIDTH = 24
MIN_LOG_SD, MAX_LOG_SD = -6.0, 1.0
"""A range from 0.25% of the width to three times the width."""
MIN_AXIS_CELLS2 = 1e-3
BACKGROUND_LOG_SD = -1.2
"""A box without fruit should predict a width error of at least 30%."""


class CertaintyHead(nn.Module):
    """A head that outputs (N, 2): visible fraction logit and log of the relative width sd."""

    def __init__(self, feature_width: int) -> None:
        super().__init__()
        steps: list[nn.Module] = []
        inputs = feature_width + 2
        for _ in range(3):
            steps += [nn.Conv2d(inputs, WIDTH, 3, 2, 1), nn.ReLU(inplace=True)]
            inputs = WIDTH
        self.body = nn.Sequential(*steps)
        self.out = nn.Sequential(nn.Linear(2 * WIDTH, 32), nn.ReLU(inplace=True), nn.Linear(32, 2))

    def forward(self, features: Tensor, logits: Tensor) -> Tensor:
        """Predict from (N, width, M, M) features and (N, 2, M, M) mask logits of the same cells."""
        inputs = torch.cat([features.detach(), logits.detach().clamp(-8, 8)], dim=1)
        cells = self.body(inputs)
        pooled = torch.cat([cells.mean(dim=(2, 3)), cells.amax(dim=(2, 3))], dim=1)
        certainty: Tensor = self.out(pooled)
        return certainty


def compute_minor_axes(masks: Tensor) -> Tensor:
    """Return the (N,) minor axes, in cells, of the moment ellipses of (N, M, M) soft masks."""
    cells = masks.shape[-1]
    at = torch.arange(cells, device=masks.device, dtype=masks.dtype)
    total = masks.sum(dim=(1, 2)).clamp(min=1e-6)
    across = masks.sum(dim=1)
    down = masks.sum(dim=2)
    x, y = (across * at).sum(dim=1) / total, (down * at).sum(dim=1) / total
    dx, dy = at - x[:, None], at - y[:, None]
    xx = (across * dx**2).sum(dim=1) / total
    yy = (down * dy**2).sum(dim=1) / total
    xy = (masks * dy[:, :, None] * dx[:, None, :]).sum(dim=(1, 2)) / total
    mean = (xx + yy) / 2
    half = torch.sqrt(((xx - yy) / 2) ** 2 + xy**2 + MIN_AXIS_CELLS2**2)
    return 4 * torch.sqrt((mean - half).clamp(min=MIN_AXIS_CELLS2))


def compute_certainty_loss(
    certainty: Tensor,
    logits: Tensor,
    targets: Tensor,
    inside: Tensor,
    overflow: Tensor | float = 0.0,
) -> Tensor:
    """Return the visible fraction's cross-entropy plus the width error's Laplace NLL.

    Args:
        certainty: (N, 2) output of the head. The loss is 0 if N is 0.
        logits: (N, 2, M, M) logits of the visible and amodal masks.
        targets: (N, 2, M, M) true masks of the visible skin and of the whole fruitlet.
        inside: (N, 1 or 2, M, M), 0 outside the image or where a mask is unknown. Fruitlets with
            any such cell are ignored.
        overflow: (N,) fraction of each fruitlet outside its window, which counts as width error.
    """
    if not len(certainty):
        return certainty.sum() * 0.0
    visible = targets[:, 0]
    whole = targets[:, 1]
    fraction = visible.sum(dim=(1, 2)) / whole.sum(dim=(1, 2)).clamp(min=1e-6)
    uncut = (inside.amin(dim=(1, 2, 3)) > 0).float()
    visibility_loss = F.binary_cross_entropy_with_logits(
        certainty[:, 0], fraction.clamp(0, 1), reduction="none"
    )
    error = (
        compute_minor_axes(logits.detach()[:, 1].sigmoid()) / compute_minor_axes(whole) - 1
    ).abs() + overflow
    log_sd = certainty[:, 1].clamp(MIN_LOG_SD, MAX_LOG_SD)
    # Use a Laplace rather than a Gaussian likelihood, so that one outlier cannot dominate.
    likelihood = log_sd + 2**0.5 * error * torch.exp(-log_sd)
    return ((visibility_loss + likelihood) * uncut).sum() / uncut.sum().clamp(min=1.0)


def compute_background_loss(certainty: Tensor, batch_boxes: int) -> Tensor:
    """Return the loss of the head's (N, 2) output for boxes that hold no fruit.

    Such a box should have a visible fraction of zero and a large width error. The sum is divided
    by `batch_boxes`, the number of boxes with and without fruit.
    """
    too_certain = F.relu(BACKGROUND_LOG_SD - certainty[:, 1])
    return (F.softplus(certainty[:, 0]) + 0.5 * too_certain).sum() / batch_boxes
