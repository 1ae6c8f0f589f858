"""The mask branch: grown boxes, soft targets, head and loss.

Boxes are in pixel-edge coordinates: pixel i covers i to i + 1, so that its
centre is at i + 0.5 (`roi_align` with aligned=True).

A mask's edge is wanted to a fraction of a cell. The target of a cell is
therefore the share of a Gaussian window that the fruitlet fills, not a yes or
no. Across a straight edge such a target is the normal distribution of the
distance, its logit is nearly linear, and the line where interpolated logits
are 0 lies on the true edge.
"""

from dataclasses import dataclass
from itertools import pairwise

import torch
from torch import Tensor, nn
from torch.nn import functional as F
from torchvision.models.resnet import BasicBlock
from torchvision.ops import roi_align

from export.segmentation.backbone import CENTRE_PX, STRIDES
from export.segmentation.certainty_head import CertaintyHead, short_axes

EDGE_SIGMA_CELLS = 0.6
EDGE_WEIGHT = 4.0
"""How much more a cell on the edge counts than one far from it."""

WIDTH_WEIGHT = 0.15
NEARLY_RIGHT = 0.04
"""Share of a width."""

BLUR_RADIUS = 2
PLACE_CHANNELS = 3
LOGIT_GAIN = 4.0
"""Normalised features would take thousands of steps to grow into sure logits."""
MIN_CONTRAST = 0.05
"""Three grey levels: the noise of a flat box is not blown up."""


def grow_boxes(boxes: Tensor, factor: float) -> Tensor:
    """(N, 4) boxes with sides multiplied by `factor` about their centres."""
    low, high = boxes[:, :2], boxes[:, 2:]
    margin = (high - low) * (0.5 * (factor - 1.0))
    return torch.cat([low - margin, high + margin], dim=1)


def as_rois(boxes: list[Tensor]) -> Tensor:
    """(N, 5) rows of image index and box, for `roi_align`."""
    rows = [F.pad(b, (1, 0), value=float(i)) for i, b in enumerate(boxes)]
    return torch.cat(rows)


def _gaussian_kernel(sigma: float) -> Tensor:
    offsets = torch.arange(-BLUR_RADIUS, BLUR_RADIUS + 1, dtype=torch.float32)
    weights = torch.exp(-0.5 * (offsets / sigma) ** 2)
    return weights / weights.sum()


def blur_cells(values: Tensor, sigma: float) -> Tensor:
    """(N, C, M, M) Gaussian blur; the border is continued outwards."""
    kernel = _gaussian_kernel(sigma).to(values)
    count = values.shape[1]
    padded = F.pad(values, (BLUR_RADIUS,) * 4, mode="replicate")
    across = F.conv2d(padded, kernel.view(1, 1, 1, -1).expand(count, 1, 1, -1), groups=count)
    return F.conv2d(across, kernel.view(1, 1, -1, 1).expand(count, 1, -1, 1), groups=count)


def soft_targets(masks: Tensor, windows: Tensor, cells: int) -> Tensor:
    """(N, C, cells, cells) share of each cell's Gaussian window that is fruitlet.

    masks: (N, C, H, W) float 0 to 1 in image pixels, one stack for each window.
    windows: (N, 4) grown boxes.
    """
    if not len(windows):
        return masks.new_zeros((0, masks.shape[1], cells, cells))
    rois = F.pad(windows, (1, 0))
    rois[:, 0] = torch.arange(len(windows), dtype=rois.dtype)
    # A negative ratio samples every pixel under a cell: an area average.
    averaged = roi_align(masks, rois, (cells, cells), 1.0, sampling_ratio=-1, aligned=True)
    return blur_cells(averaged, EDGE_SIGMA_CELLS)


def inside_weight(windows: Tensor, size: tuple[int, int], cells: int) -> Tensor:
    """(N, 1, cells, cells) 1 where a cell's centre lies inside the image of `size` (H, W)."""
    steps = (torch.arange(cells, device=windows.device) + 0.5) / cells
    x = windows[:, 0:1] + (windows[:, 2:3] - windows[:, 0:1]) * steps
    y = windows[:, 1:2] + (windows[:, 3:4] - windows[:, 1:2]) * steps
    across = (x >= 0) & (x <= size[1])
    down = (y >= 0) & (y <= size[0])
    return (down[:, None, :, None] & across[:, None, None, :]).float()


def mask_loss(logits: Tensor, targets: Tensor, inside: Tensor) -> Tensor:
    """Cross-entropy against soft targets, heavier on the edge; 0 without fruitlets.

    inside: (N, 1 or C, M, M) how much each cell counts.
    """
    if not len(logits):
        return logits.sum() * 0.0
    weight = inside * (1.0 + EDGE_WEIGHT * 4.0 * targets * (1.0 - targets))
    each = F.binary_cross_entropy_with_logits(logits, targets, reduction="none")
    return (each * weight).sum() / weight.sum().clamp(min=1.0)


def width_loss(logits: Tensor, targets: Tensor, inside: Tensor) -> Tensor:
    """Of the masks' short axes, which become sizes; arguments as for `mask_loss`.

    Cross-entropy hardly minds an edge that is a fifth of a cell off all around, and spends
    itself on what is hidden. This is steepest for masks that are nearly right.
    """
    found, true = (
        short_axes((each * inside).flatten(0, 1)) for each in (logits.sigmoid(), targets)
    )
    return WIDTH_WEIGHT * torch.log1p((found / true - 1).abs() / NEARLY_RIGHT).mean()


def window_places(cells: int, growth: float) -> Tensor:
    """(1, 3, cells, cells): x, y and their squares' sum, in halves of the box from its middle.

    Where fruit touches, this tells a convolution whose box it looks at.
    """
    line = ((torch.arange(cells) + 0.5) / cells * 2 - 1) * growth
    y, x = torch.meshgrid(line, line, indexing="ij")
    return torch.stack([x, y, x**2 + y**2])[None]


@dataclass(frozen=True, slots=True)
class MaskShape:
    """Sizes of the mask branch."""

    cells: int = 56
    growth: float = 1.4
    widths: tuple[int, int, int, int] = (16, 32, 48, 64)
    """Channels at all of the cells, and at a half, a quarter and an eighth of them a side."""


def _convolution(inputs: int, outputs: int, stride: int = 1, side: int = 3) -> nn.Sequential:
    return nn.Sequential(
        nn.Conv2d(inputs, outputs, side, stride, side // 2, bias=False),
        nn.BatchNorm2d(outputs),
        nn.ReLU(inplace=True),
    )


class _Up(nn.Module):
    """Brings what was understood at half the resolution back to finer cells."""

    def __init__(self, coarse_width: int, width: int) -> None:
        super().__init__()
        self.spread = nn.ConvTranspose2d(coarse_width, width, 2, 2)
        self.joined = _convolution(width, width)

    def forward(self, coarse: Tensor, fine: Tensor) -> Tensor:
        joined: Tensor = self.joined(self.spread(coarse) + fine)
        return joined


class MaskBranch(nn.Module):
    """Two masks for each box: channel 0 the visible part, channel 1 the whole fruitlet.

    A U-Net (Ronneberger et al. 2015) on the box's own pixels, which the pyramid's finest
    level joins at a quarter of their resolution. Each cell sees the whole box, so an
    outline goes on where it is faint or hidden as the rest of it suggests. Pixels are
    sampled in proportion to the box: an edge looks alike on a small and a large fruitlet.
    """

    places: Tensor

    def __init__(self, feature_width: int, shape: MaskShape) -> None:
        super().__init__()
        self.shape = shape
        full, half, quarter, eighth = shape.widths
        self.at_full = _convolution(3 + PLACE_CHANNELS, full)
        self.to_half = nn.Sequential(_convolution(full, half, 2), _convolution(half, half))
        self.to_quarter = _convolution(half, quarter, 2)
        self.meaning = _convolution(feature_width, quarter, side=1)
        self.at_quarter = BasicBlock(quarter, quarter)
        self.to_eighth = nn.Sequential(
            _convolution(quarter, eighth, 2), BasicBlock(eighth, eighth), BasicBlock(eighth, eighth)
        )
        self.up = nn.ModuleList(_Up(*both) for both in pairwise(reversed(shape.widths)))
        self.out = nn.Conv2d(full, 2, 1)
        self.certainty = CertaintyHead(full)
        self.register_buffer("places", window_places(shape.cells, shape.growth), persistent=False)

    def forward(
        self, pixels: Tensor, features: Tensor, windows: list[Tensor]
    ) -> tuple[Tensor, Tensor]:
        """(N, 2, cells, cells) logits and (N, 2) certainty of the windows of all images.

        pixels: (B, 3, H, W) normalised; features: (B, width, H/4, W/4).
        """
        rois, cells = as_rois(windows), self.shape.cells
        shifted = torch.cat([rois[:, :1], rois[:, 1:] - CENTRE_PX], dim=1)
        meaning = roi_align(features, shifted, cells // 4, 1.0 / STRIDES[0], 1, aligned=False)
        own = _levelled(roi_align(pixels, rois, cells, 1.0, 2, aligned=True))
        full = self.at_full(torch.cat([own, self.places.expand(own.shape[0], -1, -1, -1)], dim=1))
        half = self.to_half(full)
        quarter = self.at_quarter(self.to_quarter(half) + self.meaning(meaning))
        seen = self.to_eighth(quarter)
        for up, finer in zip(self.up, (quarter, half, full), strict=True):
            seen = up(seen, finer)
        logits: Tensor = LOGIT_GAIN * self.out(seen)
        return logits, self.certainty(seen, logits)


def _levelled(pixels: Tensor) -> Tensor:
    """(N, 3, M, M) without each box's cast, and with the same contrast in sun and in shade."""
    centred = pixels - pixels.mean(dim=(2, 3), keepdim=True)
    return centred / (centred.abs().mean(dim=(1, 2, 3), keepdim=True) + MIN_CONTRAST)
