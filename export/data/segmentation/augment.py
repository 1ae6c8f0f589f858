"""Photometric augmentation of whole batches, which leaves their geometry unchanged.

Images are (B, 3, H, W) RGB from 0 to 1. Each gets its own random changes.
"""

import math

import torch
from torch import Tensor
from torch.nn import functional as F

from fieldcam.types.images import BRIGHT_GRAY, MIN_GAMMA

BLUR_RADIUS_PX = 3
GAINS = (0.15, 2.0)
"""The limits of the factor on a pasted photo's brightness."""
SKY_CHANCE = 0.2


def draw_uniform(low: float, high: float, *shape: int) -> Tensor:
    """Draw numbers between two limits."""
    return low + (high - low) * torch.rand(shape)


def _draw_chance(images: Tensor, probability: float) -> Tensor:
    return (torch.rand(len(images), 1, 1, 1) < probability).float()


def _draw_between(images: Tensor, low: float, high: float) -> Tensor:
    return draw_uniform(low, high, len(images), 1, 1, 1)


def _draw_normal(images: Tensor, sd: float, channels: int = 1) -> Tensor:
    return sd * torch.randn(len(images), channels, 1, 1)


def _draw_field(images: Tensor, cells: int) -> Tensor:
    """Draw smooth (B, 1, H, W) noise with about `cells` bumps along each side."""
    noise = torch.randn(len(images), 1, cells, cells)
    field: Tensor = F.interpolate(noise, images.shape[2:], mode="bilinear")
    return field


def augment(images: Tensor) -> Tensor:
    """Vary the colors, the light and the camera."""
    return _vary_camera(_vary_light(_vary_colors(images))).clamp(0, 1)


def _vary_colors(images: Tensor) -> Tensor:
    """Change the saturation and the hue. A few images become gray, like a mono camera's."""
    gray = images.mean(1, keepdim=True)
    color = (images - gray) * ((1 - _draw_chance(images, 0.05)) * _draw_normal(images, 0.3).exp())
    turn = _draw_normal(images, 0.35) * _draw_chance(images, 0.45)
    across = (color.roll(1, 1) - color.roll(2, 1)) / math.sqrt(3)
    return gray + color * turn.cos() + across * turn.sin()


def _vary_light(images: Tensor) -> Tensor:
    """Add dappled light, a hard shadow, underexposure, a color cast and haze.

    Wider ranges turn many images white or black. Their fruit keeps its label, which teaches the
    network to be unsure of fruit that is plain to see.
    """
    dapple = (_draw_field(images, 5) * 0.35 * _draw_chance(images, 0.3)).exp()
    depth = _draw_chance(images, 0.25) * _draw_between(images, 0.2, 0.7)
    shadow = 1 - depth * (25 * _draw_field(images, 6) - 5).sigmoid()
    gamma = (_draw_normal(images, 0.22) + _draw_normal(images, 0.03, 3)).exp()
    gain = (_draw_normal(images, 0.15) + _draw_normal(images, 0.08, 3)).exp()
    gain = gain * (1 - _draw_chance(images, 0.15) * _draw_between(images, 0.2, 0.65))
    images = (images * (dapple * shadow)).clamp(1e-4, 1) ** gamma * gain
    haze = _draw_chance(images, 0.12) * _draw_between(images, 0.0, 0.35)
    glow = 1.5 * images.mean((2, 3), keepdim=True)
    return images.lerp(glow, haze) + _draw_normal(images, 0.015)


def _vary_camera(images: Tensor) -> Tensor:
    """Blur or sharpen, and add noise."""
    sharpening = _draw_chance(images, 0.3) * _draw_between(images, 0.3, 1.3)
    amount = torch.where(_draw_chance(images, 0.35) > 0, 1.0, -sharpening)
    images = images.lerp(_blur(images, draw_uniform(0.3, 1.4, len(images), 2)), amount)
    level = _draw_chance(images, 0.45) * (_draw_normal(images, 0.6) + 0.8).exp() / 255
    return images + level * torch.randn_like(images)


def _blur(images: Tensor, sigmas_px: Tensor) -> Tensor:
    """Blur by Gaussians with (B, 2) widths along x and y. Unequal ones resemble a shaken camera."""
    offsets = torch.arange(-BLUR_RADIUS_PX, BLUR_RADIUS_PX + 1)
    kernels = (-0.5 * (offsets / sigmas_px[..., None]) ** 2).softmax(2).repeat_interleave(3, 0)
    planes = F.pad(images, (BLUR_RADIUS_PX,) * 4, mode="replicate").flatten(0, 1)[None]
    planes = F.conv2d(planes, kernels[:, :1, None, :], groups=len(kernels))
    planes = F.conv2d(planes, kernels[:, 1:, :, None], groups=len(kernels))
    return planes.reshape(images.shape)


def paste_behind(images: Tensor, is_backdrop: Tensor, photos: Tensor) -> Tensor:
    """Replace the (B, 1, H, W) backdrops of renders by photos, some with patches of sky."""
    ratio = images.mean((1, 2, 3), keepdim=True) / (photos.mean((1, 2, 3), keepdim=True) + 1e-3)
    photos = photos * (ratio * (_draw_normal(images, 0.5) - 0.1).exp()).clamp(*GAINS)
    blueness = _draw_between(images, 0.0, 1.0) * torch.tensor([0.65, 0.4, 0.0])[:, None, None]
    sky = _draw_between(images, 0.7, 1.2) * (1 - blueness)
    is_sky = _draw_chance(images, SKY_CHANCE) * (40 * _draw_field(images, 8) - 10).sigmoid()
    alpha = F.avg_pool2d(is_backdrop.float(), 3, 1, 1, count_include_pad=False) ** 2
    return images.lerp(photos.lerp(sky, is_sky).clamp(0, 1), alpha)


def brighten(images: Tensor) -> Tensor:
    """Lift the shadows of dark images, as `fieldcam.types.images.brighten` does."""
    bright = BRIGHT_GRAY / 255
    medians = images[:, :, ::4, ::4].flatten(1).median(1).values.clamp(1 / 255, bright)
    gammas = (math.log(bright) / medians.log()).clamp(min=MIN_GAMMA)
    return images.pow(gammas[:, None, None, None])
