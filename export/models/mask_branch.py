"""The mask branch of Mask R-CNN: expanded boxes, soft targets, head and losses.

Boxes use pixel-edge coordinates: pixel i spans i to i + 1, so its center is at i + 0.5 (`roi_align`
with aligned=True).

Mask edges must be accurate to a fraction of a cell, so each cell's target is the fraction of a
Gaussian window that the fruitlet covers rather than a binary label. Across a straight edge, this
target is the normal CDF of the distance. Its logit is nearly linear, and the zero crossing of the
interpolated logits lies on the true edge.
"""

from dataclasses import dataclass
from itertools import pairwise

import torch
from torch import Tensor, nn
from torch.nn import functional as F
from torchvision.models.resnet import BasicBlock
from torchvision.ops import roi_align

from export.models.certainty_head import (
    CertaintyHead,
    compute_background_loss,
    compute_certainty_loss,
    compute_minor_axes,
)

EDGE_SIGMA_CELLS = 0.6
EDGE_WEIGHT = 4.0
"""The extra weight of a cell on the edge, relative to one far from it."""

WIDTH_WEIGHT = 0.15
WIDTH_ERROR_SCALE = 0.04
"""The relative width error at which the width loss starts to flatten."""

CERTAINTY_WEIGHT = 0.3

BLUR_RADIUS = 2
POSITION_CHANNELS = 3
LOGIT_GAIN = 4.0
"""Without this gain, normalized features need thousands of steps to give confident logits."""
MIN_CONTRAST = 3.0
"""In gray levels. It keeps the noise in a flat box from being amplified."""


def expand_boxes(boxes: Tensor, factor: float) -> Tensor:
    """Scale (N, 4) boxes by `factor` about their centers."""
    low, high = boxes[:, :2], boxes[:, 2:]
    margin = (high - low) * (0.5 * (factor - 1.0))
    return torch.cat([low - margin, high + margin], dim=1)


def jitter_boxes(boxes: Tensor) -> Tensor:
    """Jitter (N, 4) boxes more than detection does, so masks rely on edges for size.

    A few are far off, like a box around a click. A few lose one side, like a detection that stops
    at a stalk across the fruit.
    """
    size = boxes[:, 2:] - boxes[:, :2]
    draw = torch.rand(len(boxes), 1)
    strength = (0.06 + 0.05 * (draw < 0.35) + 0.07 * (draw < 0.05)).to(boxes)
    center = 0.5 * (boxes[:, :2] + boxes[:, 2:]) + torch.randn_like(size) * strength * size
    half = 0.5 * size * torch.exp(torch.randn_like(size) * strength * 1.5)
    side = F.one_hot(torch.randint(4, (len(boxes),)), 4) * (draw > 0.95)
    cut = side * torch.cat([half, -half], dim=1) * (0.4 + 0.6 * torch.rand(len(boxes), 1))
    return torch.cat([center - half, center + half], dim=1) + cut


def make_training_rois(boxes: Tensor, growth: float) -> Tensor:
    """Return (N, 5) rows of an image's index and a random window around its box."""
    windows = expand_boxes(jitter_boxes(boxes), growth)
    return torch.cat([torch.arange(len(boxes))[:, None], windows], dim=1)


def _gaussian_kernel(sigma: float) -> Tensor:
    offsets = torch.arange(-BLUR_RADIUS, BLUR_RADIUS + 1, dtype=torch.float32)
    weights = torch.exp(-0.5 * (offsets / sigma) ** 2)
    return weights / weights.sum()


def blur_cells(values: Tensor, sigma: float) -> Tensor:
    """Apply a Gaussian blur to (N, C, M, M) values, replicating the border."""
    kernel = _gaussian_kernel(sigma).to(values)
    count = values.shape[1]
    padded = F.pad(values, (BLUR_RADIUS,) * 4, mode="replicate")
    across = F.conv2d(padded, kernel.view(1, 1, 1, -1).expand(count, 1, 1, -1), groups=count)
    return F.conv2d(across, kernel.view(1, 1, -1, 1).expand(count, 1, -1, 1), groups=count)


def make_soft_targets(masks: Tensor, windows: Tensor, cells: int) -> Tensor:
    """Return the (N, C, cells, cells) fruitlet coverage of each cell's Gaussian window.

    Args:
        masks: (N, C, H, W) floats from 0 to 1 in image pixels, one stack per window.
        windows: (N, 4) expanded boxes.
        cells: The side length of the output.
    """
    if not len(windows):
        return masks.new_zeros((0, masks.shape[1], cells, cells))
    rois = F.pad(windows, (1, 0))
    rois[:, 0] = torch.arange(len(windows), dtype=rois.dtype)
    # A negative ratio samples every pixel under a cell, which gives an area average.
    averaged = roi_align(masks, rois, (cells, cells), 1.0, sampling_ratio=-1, aligned=True)
    return blur_cells(averaged, EDGE_SIGMA_CELLS)


def compute_overflow(masks: Tensor, targets: Tensor, windows: Tensor) -> Tensor:
    """Return the (N,) fractions of the visible masks that lie outside their windows.

    `targets` is the result of `make_soft_targets` for these masks and windows.
    """
    inside_px = targets[:, 0].mean(dim=(1, 2)) * (windows[:, 2:] - windows[:, :2]).prod(dim=1)
    return (1 - inside_px / masks[:, 0].sum(dim=(1, 2)).clamp(min=1.0)).clamp(min=0)


def compute_mask_loss(logits: Tensor, targets: Tensor, inside: Tensor) -> Tensor:
    """Return the edge-weighted cross-entropy against soft targets, or 0 if N is 0.

    `inside` is the (N, 1 or C, M, M) weight of each cell.
    """
    if not len(logits):
        return logits.sum() * 0.0
    weight = inside * (1.0 + EDGE_WEIGHT * 4.0 * targets * (1.0 - targets))
    each = F.binary_cross_entropy_with_logits(logits, targets, reduction="none")
    return (each * weight).sum() / weight.sum().clamp(min=1.0)


def compute_width_loss(logits: Tensor, targets: Tensor, inside: Tensor) -> Tensor:
    """Return a loss on the masks' minor axes, from which the diameters are computed.

    Cross-entropy barely penalizes an edge that is off by a fifth of a cell all around, and it is
    dominated by the occluded parts. This loss is steepest for nearly correct masks. The arguments
    are as for `compute_mask_loss`.
    """
    found, true = (
        compute_minor_axes((each * inside).flatten(0, 1)) for each in (logits.sigmoid(), targets)
    )
    return WIDTH_WEIGHT * torch.log1p((found / true - 1).abs() / WIDTH_ERROR_SCALE).mean()


@dataclass(frozen=True, slots=True, eq=False)
class MaskBatch:
    """B square images with one box each. The first N boxes hold a fruit, and the others none."""

    images: Tensor
    """(B, 3, S, S) RGB from 0 to 255."""
    boxes: Tensor
    """(B, 4)"""
    masks: Tensor
    """(N, 5, S, S) from 0 to 1: the visible part, the whole core, the visible skin, where the
    outline is exact, and where the image has pixels."""
    has_core: Tensor
    """(N,) whether the whole core is known. Others' labels mostly show only the visible part."""


def compute_mask_losses(
    logits: Tensor, certainty: Tensor, rois: Tensor, batch: MaskBatch
) -> dict[str, Tensor]:
    """Return the losses by name, for the outputs of the mask branch on a batch.

    Only the certainty head learns from the boxes without fruit, so that the masks still outline
    fruit that looks unfamiliar.
    """
    count, cells = len(batch.masks), logits.shape[-1]
    logits, windows = logits[:count], rois[:count, 1:]
    truth = make_soft_targets(batch.masks, windows, cells)
    is_known = F.pad(batch.has_core[:, None], (1, 0), value=True)[..., None, None]
    inside = (truth[:, 4:] > 0.5).float() * is_known
    overflow = compute_overflow(batch.masks, truth, windows)
    return {
        "mask": compute_mask_loss(logits, truth[:, :2], inside * truth[:, 3:4]),
        "width": compute_width_loss(logits, truth[:, :2], inside),
        "certainty": CERTAINTY_WEIGHT
        * compute_certainty_loss(certainty[:count], logits, truth[:, [2, 1]], inside, overflow),
        "background": CERTAINTY_WEIGHT * compute_background_loss(certainty[count:], len(certainty)),
    }


def make_position_channels(cells: int, growth: float) -> Tensor:
    """Return (1, 3, cells, cells) x, y and x^2 + y^2, in half box sizes from the center.

    When fruitlets touch, these channels let a convolution identify the one in the box.
    """
    line = ((torch.arange(cells) + 0.5) / cells * 2 - 1) * growth
    y, x = torch.meshgrid(line, line, indexing="ij")
    return torch.stack([x, y, x**2 + y**2])[None]


@dataclass(frozen=True, slots=True)
class MaskShape:
    """The dimensions of the mask branch."""

    cells: int = 56
    growth: float = 1.4
    widths: tuple[int, int, int, int] = (16, 32, 48, 64)
    """Channels at full, half, quarter and eighth resolution."""


def _conv_bn_relu(inputs: int, outputs: int, stride: int = 1) -> nn.Sequential:
    return nn.Sequential(
        nn.Conv2d(inputs, outputs, 3, stride, 1, bias=False),
        nn.BatchNorm2d(outputs),
        nn.ReLU(inplace=True),
    )


class _Up(nn.Module):
    """A decoder block that upsamples coarse features and adds the skip connection."""

    def __init__(self, coarse_width: int, width: int) -> None:
        super().__init__()
        self.spread = nn.ConvTranspose2d(coarse_width, width, 2, 2)
        self.joined = _conv_bn_relu(width, width)

    def forward(self, coarse: Tensor, fine: Tensor) -> Tensor:
        joined: Tensor = self.joined(self.spread(coarse) + fine)
        return joined


class MaskBranch(nn.Module):
    """A head that predicts two masks per box: visible (channel 0) and amodal (channel 1).

    It is a U-Net (Ronneberger et al. 2015) on the box's own pixels. Each cell's receptive field
    covers the whole box, so a faint or occluded outline is completed from the rest of it. Pixels
    are sampled in proportion to the box, so edges look the same on small and large fruitlets.
    """

    places: Tensor

    def __init__(self, shape: MaskShape) -> None:
        super().__init__()
        self.shape = shape
        full, half, quarter, eighth = shape.widths
        self.at_full = _conv_bn_relu(3 + POSITION_CHANNELS, full)
        self.to_half = nn.Sequential(_conv_bn_relu(full, half, 2), _conv_bn_relu(half, half))
        self.to_quarter = _conv_bn_relu(half, quarter, 2)
        self.at_quarter = BasicBlock(quarter, quarter)
        self.to_eighth = nn.Sequential(
            _conv_bn_relu(quarter, eighth, 2),
            BasicBlock(eighth, eighth),
            BasicBlock(eighth, eighth),
        )
        self.up = nn.ModuleList(_Up(*both) for both in pairwise(reversed(shape.widths)))
        self.out = nn.Conv2d(full, 2, 1)
        self.certainty = CertaintyHead(full)
        self.register_buffer(
            "places", make_position_channels(shape.cells, shape.growth), persistent=False
        )

    def forward(self, images: Tensor, rois: Tensor) -> tuple[Tensor, Tensor]:
        """Return (N, 2, cells, cells) logits and (N, 2) certainty for all windows.

        `images` is (B, 3, H, W) RGB from 0 to 255. Each of the (N, 5) `rois` is the index of an
        image, and a window in it.
        """
        pixels = roi_align(images, rois, self.shape.cells, 1.0, 2, aligned=True)
        centered = pixels - pixels.mean(dim=(2, 3), keepdim=True)
        crops = centered / (centered.abs().mean(dim=(1, 2, 3), keepdim=True) + MIN_CONTRAST)
        full = self.at_full(
            torch.cat([crops, self.places.expand(crops.shape[0], -1, -1, -1)], dim=1)
        )
        half = self.to_half(full)
        quarter = self.at_quarter(self.to_quarter(half))
        decoded = self.to_eighth(quarter)
        for up, finer in zip(self.up, (quarter, half, full), strict=True):
            decoded = up(decoded, finer)
        logits: Tensor = LOGIT_GAIN * self.out(decoded)
        return logits, self.certainty(decoded, logits)
