"""Random batches for the detector and for the mask branch.

Everything is drawn from PyTorch's generator, on the default device, without a loop over images.
"""

import math

import torch
from torch import Tensor
from torch.nn import functional as F

from export.data.segmentation.augment import augment, brighten, draw_uniform, paste_behind
from export.data.segmentation.bank import FRUIT, IGNORED, Bank
from export.data.segmentation.windows import Part
from export.models.detector_loss import Targets, compute_areas, compute_overlaps
from export.models.mask_branch import MaskBatch

ZOOMS = (0.7, 1.45)
CLOSE_ZOOM, CLOSE_CHANCE = 2.3, 0.14
"""Some crops are this much larger again, because no source has fruit as large as a test ball."""
ASPECT_SD = 0.08
ON_FRUIT_CHANCE = 0.7
MIRROR_CHANCES = (0.5, 0.2)
"""The chances of reversing x and y. Most fruitlets point upward."""
TRANSPOSE_CHANCE = 0.3
PASTED_FRACTION = 0.25
"""The part of a batch whose renders get a photo as their backdrop."""
MAX_BOXES = 48
MIN_BOX_FRACTION = 0.55
"""A box with less than this fraction inside the crop becomes an ignore region."""
PATCH_PX, PATCH_STEP_PX = 160, 32
"""The side of the mask branch's images, and the step between the sides of the patches in them."""
PATCH_BOXES = 2
"""A patch is at least this many times as wide as its box. Pixels are skipped to fit a large one."""
EMPTY_FRACTION = 0.12
EMPTY_SIDES_PX = (16.0, 80.0)


def draw_detector_batch(
    bank: Bank, count: int, side_px: int, scale: float
) -> tuple[Tensor, Targets]:
    """Return (count, 3, side_px, side_px) RGB crops from 0 to 255, and their boxes.

    `scale` is the typical number of a crop's pixels for one of a window.
    """
    windows = torch.multinomial(bank.window_weights, count, replacement=True)
    windows = windows[bank.is_rendered[windows].argsort(descending=True, stable=True)]
    images, is_backdrop, truth = _cut_crops(bank, windows, side_px, scale)
    if backdrops := _draw_backdrops(bank, windows):
        behind, is_pasted = backdrops
        photos, _, hidden = _cut_crops(bank, behind, side_px, scale)
        first = len(behind)
        is_backdrop = is_backdrop[:first] & is_pasted[:, None, None, None]
        images[:first] = paste_behind(images[:first], is_backdrop, photos)
        # The cluster may cover the photo's fruit, so that is neither fruit nor background.
        rest = count - first
        kinds = IGNORED * hidden.kinds.abs() * is_pasted[:, None]
        truth = Targets(
            torch.cat([truth.boxes, F.pad(hidden.boxes, (0, 0, 0, 0, 0, rest))], 1),
            torch.cat([truth.kinds, F.pad(kinds, (0, 0, 0, rest))], 1),
            truth.min_labeled + F.pad(hidden.min_labeled * is_pasted, (0, rest)),
        )
    kept = truth.kinds.abs().argsort(dim=1, descending=True, stable=True)[:, :MAX_BOXES]
    boxes = truth.boxes.take_along_dim(kept[..., None], 1)
    is_turned = torch.rand(count, 1, 1) < TRANSPOSE_CHANCE
    boxes = torch.where(is_turned, _swap_axes(boxes), boxes)
    images = torch.where(is_turned[..., None], images.mT, images)
    truth = Targets(boxes, truth.kinds.gather(1, kept), truth.min_labeled)
    return 255 * brighten(augment(images)), truth


def _draw_backdrops(bank: Bank, windows: Tensor) -> tuple[Tensor, Tensor] | None:
    """Draw photos for the first of (B,) windows, and return them with which windows take one."""
    if not bank.backdrop_weights.any():
        return None
    count = math.ceil(PASTED_FRACTION * len(windows))
    photos = torch.multinomial(bank.backdrop_weights, count, replacement=True)
    return photos, bank.is_rendered[windows[:count]]


def _draw_mirrors(count: int) -> Tensor:
    """Draw (count, 2) factors for x and y, which are 1 or -1."""
    return torch.where(torch.rand(count, 2) < torch.tensor(MIRROR_CHANCES), -1.0, 1.0)


def _swap_axes(boxes: Tensor) -> Tensor:
    return boxes[..., [1, 0, 3, 2]]


def _get_centers(boxes: Tensor) -> Tensor:
    return (boxes[:, :2] + boxes[:, 2:]) / 2


def _draw_log_uniform(limits: tuple[float, float], count: int, aspect_sd: float) -> Tensor:
    """Draw (count, 2) factors for x and y, which differ a little."""
    common = draw_uniform(math.log(limits[0]), math.log(limits[1]), count, 1)
    return (common + aspect_sd * torch.randn(count, 2)).exp()


def _map_boxes(boxes: Tensor, centers_px: Tensor, zooms: Tensor, side_px: int) -> Tensor:
    """Map (B, K, 4) boxes into squares with (B, 2) centers and zooms, which may be negative."""
    corners = torch.unflatten(boxes, 2, (2, 2)) - centers_px[:, None, None]
    corners = corners * zooms[:, None, None] + side_px / 2
    return torch.cat([corners.amin(2), corners.amax(2)], 2)


def _cut_crops(
    bank: Bank, windows: Tensor, side_px: int, scale: float
) -> tuple[Tensor, Tensor, Targets]:
    """Return a random crop of each window, where it shows the backdrop, and its boxes."""
    count = len(windows)
    boxes, kinds, sizes_px = bank.boxes[windows], bank.kinds[windows], bank.sizes_px[windows]
    zooms = scale * _draw_log_uniform(ZOOMS, count, ASPECT_SD)
    zooms = torch.where(torch.rand(count, 1) < CLOSE_CHANCE, CLOSE_ZOOM * zooms, zooms)
    chance, chosen = (torch.rand_like(kinds) * (kinds == FRUIT)).max(1)
    fruit_px = _get_centers(boxes[torch.arange(count), chosen])
    reach_px = (side_px / 2 / zooms).minimum(sizes_px / 2)
    centers_px = torch.where(
        ((chance > 0) & (torch.rand(count) < ON_FRUIT_CHANCE))[:, None],
        fruit_px + draw_uniform(-0.9, 0.9, count, 2) * reach_px,
        torch.rand(count, 2) * sizes_px,
    ).clamp(reach_px, sizes_px - reach_px)
    signed = zooms * _draw_mirrors(count)

    # Four samples for each pixel stand in for fieldcam's area averaging.
    steps = (torch.arange(2 * side_px) + 0.5 - side_px) / 2
    pixels, is_inside = bank.cut(windows, centers_px[..., None] + steps / signed[..., None])
    images = F.avg_pool2d(pixels[:, :3].float(), 2) / 255
    is_inside = is_inside[..., ::2, ::2]
    images = torch.where(is_inside, images, 0.8 * torch.rand(count, 1, 1, 1) ** 2)
    is_backdrop = (pixels[:, 4:, ::2, ::2] == Part.BACKDROP) | ~is_inside

    whole = _map_boxes(boxes, centers_px, signed, side_px)
    boxes = whole.clamp(0, side_px)
    is_cut = compute_areas(boxes) < MIN_BOX_FRACTION * compute_areas(whole)
    kinds = torch.where(is_cut, IGNORED * kinds.abs(), kinds) * (compute_areas(boxes) > 0)
    return images, is_backdrop, Targets(boxes, kinds, bank.min_labeled_px[windows] * zooms.mean(1))


def draw_mask_batch(bank: Bank, count: int) -> MaskBatch:
    """Return patches around `count` fruit with masks, and around a few boxes without fruit."""
    drawn = torch.multinomial(bank.mask_weights.flatten(), count, replacement=True)
    windows, numbers = drawn // bank.kinds.shape[1], drawn % bank.kinds.shape[1]
    empty_windows, empty_boxes = _draw_empty_boxes(bank, windows)
    boxes = torch.cat([bank.boxes[windows, numbers], empty_boxes])
    everywhere = torch.cat([windows, empty_windows])

    # Augmentation costs more than the network, so a small box gets only a corner of its image.
    wanted_px = PATCH_BOXES * _get_long_sides(boxes)
    sides_px = (PATCH_STEP_PX * (wanted_px / PATCH_STEP_PX).ceil()).clamp(max=PATCH_PX).long()
    images = torch.zeros(len(boxes), 3, PATCH_PX, PATCH_PX)
    masks = torch.zeros(count, 5, PATCH_PX, PATCH_PX)
    has_core = torch.zeros(count, dtype=torch.bool)
    for side_px in sorted(set(sides_px.tolist())):
        (rows,) = torch.where(sides_px == side_px)
        fruit = rows[rows < count]
        patches = _cut_patches(bank, everywhere[rows], boxes[rows], numbers[fruit], side_px)
        images[rows, :, :side_px, :side_px] = patches.images
        masks[fruit, :, :side_px, :side_px] = patches.masks
        boxes[rows] = patches.boxes
        has_core[fruit] = patches.has_core
    return MaskBatch(images, boxes, masks, has_core)


def _get_long_sides(boxes: Tensor) -> Tensor:
    return (boxes[:, 2:] - boxes[:, :2]).amax(1)


def _cut_patches(
    bank: Bank, windows: Tensor, boxes: Tensor, numbers: Tensor, side_px: int
) -> MaskBatch:
    """Return square patches around (B, 4) boxes in (B,) windows.

    The first N boxes hold fruit, and (N,) `numbers` gives each one's index in its window.
    """
    count = len(numbers)
    # The patches keep whole pixels, because resampling would move the edges.
    strides = (PATCH_BOXES * _get_long_sides(boxes)[:, None] / side_px).ceil()
    signed = strides * _draw_mirrors(len(boxes))
    middles_px = _get_centers(boxes).floor() + 0.5
    points_px = middles_px[..., None] + signed[..., None] * (torch.arange(side_px) - side_px // 2)
    pixels, is_inside = bank.cut(windows, points_px)
    boxes = _map_boxes(boxes[:, None], points_px.mean(2), 1 / signed, side_px)[:, 0]
    images = pixels[:, :3] / 255
    if backdrops := _draw_backdrops(bank, windows):
        behind, _ = backdrops  # Only renders have a backdrop to replace.
        photos, _, _ = _cut_crops(bank, behind, side_px, 1.0)
        first = len(behind)
        images[:first] = paste_behind(images[:first], pixels[:first, 4:] == Part.BACKDROP, photos)

    masks = _draw_masks(bank, windows[:count], numbers, pixels[:count], points_px[:count])
    masks = torch.cat([masks, is_inside[:count]], 1)
    is_turned = torch.rand(len(boxes), 1, 1, 1) < TRANSPOSE_CHANCE
    masks = torch.where(is_turned[:count], masks.mT, masks)
    return MaskBatch(
        images=255 * augment(torch.where(is_turned, images.mT, images)),
        boxes=torch.where(is_turned[:, 0, 0], _swap_axes(boxes), boxes),
        masks=masks,
        has_core=bank.cores[windows[:count], numbers, 0].isfinite(),
    )


def _draw_empty_boxes(bank: Bank, windows: Tensor) -> tuple[Tensor, Tensor]:
    """Return some of (B,) windows, and a random box in each that is known to hold no fruit."""
    windows = windows[: math.ceil(EMPTY_FRACTION * len(windows))]
    count = len(windows)
    reach_px = _draw_log_uniform(EMPTY_SIDES_PX, count, 2 * ASPECT_SD) / 2
    centers_px = draw_uniform(0.15, 0.85, count, 2) * bank.sizes_px[windows]
    boxes = torch.cat([centers_px - reach_px, centers_px + reach_px], 1)
    areas = compute_areas(boxes)
    is_free = compute_overlaps(boxes[:, None], bank.boxes[windows]).sum((1, 2)) < 0.1 * areas
    is_free &= areas > bank.min_labeled_px[windows] ** 2
    return windows[is_free], boxes[is_free]


def _draw_masks(
    bank: Bank, windows: Tensor, numbers: Tensor, pixels: Tensor, points_px: Tensor
) -> Tensor:
    """Return the first four channels of `MaskBatch.masks` for the fruit in some patches."""
    cores = bank.cores[windows, numbers]
    has_core = cores[:, :1, None, None].isfinite()
    x, y, long_px, short_px, angle = cores.nan_to_num(1.0).T[..., None, None, None]
    dx, dy = points_px[:, :1, None, :] - x, points_px[:, 1:, :, None] - y
    along = (dx * angle.cos() + dy * angle.sin()) / long_px
    across = (dy * angle.cos() - dx * angle.sin()) / short_px
    radius = torch.hypot(along, across).clamp(min=1e-3)
    slope = torch.hypot(along / long_px, across / short_px).clamp(min=1e-6) / radius
    stride_px = (points_px[:, 0, 1] - points_px[:, 0, 0]).abs()[:, None, None, None]
    whole = (0.5 + (1 - radius) / (slope * stride_px)).clamp(0, 1) * has_core

    # A pixel on the rim is partly the fruit's, although its center is not.
    own = (pixels[:, 3:4] == numbers[:, None, None, None] + 1).float()
    own_or_rim = torch.where(radius < 1, own, F.max_pool2d(own, 3, 1, 1))
    is_rendered = bank.is_rendered[windows, None, None, None]
    visible = torch.where(has_core, torch.where(is_rendered, whole * own_or_rim, whole), own)
    skin = visible * (pixels[:, 4:] != Part.CALYX)
    # A real outline includes the neck and the taper, so it shows only how wide the core is.
    is_end = (along.abs() > 0.65) & (across.abs() < 1) & (radius < 1.6) & has_core & ~is_rendered
    return torch.cat([visible, whole, skin, ~is_end], 1)
