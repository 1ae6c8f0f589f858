"""Training crops from custom pairs, aligned around one disparity as fieldcam does."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import TYPE_CHECKING

import cv2
import numpy as np
import torch
from torch import Tensor

from export.data.stereo.dataset import (
    REDRAW_EVERY,
    SEARCH_PX,
    SHRINK,
    StereoBatch,
    cut_square,
    random_crop,
    to_batch,
)
from export.data.stereo.samples import StereoSample, augment_sample, shrink
from export.data.stereo.scenes import LayeredScenes
from fieldcam.types import FloatMap, Region, StereoPair
from fieldcam.vision.stereo import (
    SgbmMatcher,
    crop_right,
    default_max_disparity,
    match_coarse,
    resize_image,
)

if TYPE_CHECKING:
    from export.data.stereo.custom_pairs import CustomPair

SYNTHETIC_FRACTION = 0.5
"""The fraction of synthetic batches, whose ground truth prevents catastrophic forgetting."""
CACHED_PAIRS = 12
"""The size of the pair cache; one pair from the stereo camera takes 17 MB."""
COARSE = 4
"""The downscaling factor of the coarse match that locates the disparity range."""
MAX_SIDE, MIN_STEP = 224, 32
"""The maximum side and size step of a validation tile, in network input pixels."""


@dataclass(frozen=True, slots=True, eq=False)
class UnlabeledBatch:
    """A batch of (B, 3, h, w) uint8 pairs without ground truth."""

    left: Tensor
    right: Tensor
    matched: Tensor
    """(B, 1, h, w) mask of pixels that pass block matching with a left-right check."""


@dataclass(frozen=True, slots=True, eq=False)
class FullPair:
    """A full-resolution pair with a coarse disparity map."""

    sample: StereoSample
    coarse_px: FloatMap
    """(H / COARSE, W / COARSE) disparities in full-resolution pixels; NaN where unknown."""

    def disparities_in(self, region: Region) -> FloatMap:
        """Return a region's known disparities, else the whole image's; never an empty array."""
        part = self.coarse_px[
            region.y0 // COARSE : region.y1 // COARSE, region.x0 // COARSE : region.x1 // COARSE
        ]
        known = part[np.isfinite(part)]
        everywhere = self.coarse_px[np.isfinite(self.coarse_px)]
        return known if len(known) else (everywhere if len(everywhere) else np.zeros(1, np.float32))

    def crop(self, region: Region, offset_px: int) -> StereoSample:
        """Crop a region, taking the right crop from `offset_px` further left."""
        part = self.sample.at(*region.slices)
        right = crop_right(self.sample.right, region, offset_px)
        return replace(part, right=right, disparity=part.disparity - np.float32(offset_px))


@lru_cache(maxsize=CACHED_PAIRS)
def load_full_pair(pair: CustomPair) -> FullPair:
    """Load a pair and compute its coarse disparity map."""
    sample = pair.read()
    if sample.decided.any():
        return FullPair(sample, sample.disparity[::COARSE, ::COARSE])
    height, width = sample.disparity.shape
    small = (width // COARSE, height // COARSE)
    images = StereoPair(resize_image(sample.left, small), resize_image(sample.right, small))
    found = match_coarse(images, SgbmMatcher(), default_max_disparity(small[0]))
    return FullPair(sample, found.disparity_px * COARSE)


class CustomBatches:
    """Deterministic training batches from custom pairs, indexed by batch number."""

    def __init__(self, pairs: Sequence[CustomPair], seed: int, batch: int, side: int) -> None:
        """Set up the batches; `side` is the crop size in network input pixels."""
        self._pairs, self._seed, self._batch, self._side = pairs, seed, batch, side
        self._drawn = -1
        self._scenes = LayeredScenes(seed, textures=0)

    def __getitem__(self, number: int) -> StereoBatch | UnlabeledBatch:
        cv2.setNumThreads(1)
        rng = np.random.default_rng((self._seed, number))
        if rng.random() < SYNTHETIC_FRACTION:
            return self._make_synthetic_batch(number, rng)
        truth = self._pairs[int(rng.integers(len(self._pairs)))].has_truth
        alike = [pair for pair in self._pairs if pair.has_truth == truth]
        drawn = rng.integers(len(alike), size=self._batch)
        crops = [self._crop(alike[each], rng) for each in drawn]
        return (
            to_batch([augment_sample(crop, rng) for crop in crops])
            if truth
            else to_unlabeled_batch(crops)
        )

    def _make_synthetic_batch(self, number: int, rng: np.random.Generator) -> StereoBatch:
        if number // REDRAW_EVERY != self._drawn:
            self._drawn = number // REDRAW_EVERY
            self._scenes = LayeredScenes(self._seed + self._drawn)
        drawn = (self._scenes.draw(rng, self._side, SEARCH_PX) for _ in range(self._batch))
        return to_batch([augment_sample(each, rng) for each in drawn])

    def _crop(self, chosen: CustomPair, rng: np.random.Generator) -> StereoSample:
        """Sample a crop around a point with a known disparity."""
        pair = load_full_pair(chosen)
        height, width = pair.sample.disparity.shape
        side = min(height, width, round(SHRINK * self._side / 0.6))
        positions = np.argwhere(np.isfinite(pair.coarse_px))
        row, column = rng.choice(positions) if len(positions) else (0, 0)
        y = int(np.clip(row * COARSE - side // 2, 0, height - side))
        x = int(np.clip(column * COARSE - side // 2, 0, width - side))
        offset = round(float(np.nan_to_num(pair.coarse_px[row, column])))
        window = pair.crop(Region(x, y, x + side, y + side), offset)
        return random_crop(window, rng, self._side)


def to_unlabeled_batch(samples: Sequence[StereoSample]) -> UnlabeledBatch:
    """Stack equally sized samples without ground truth into a batch."""
    matcher = SgbmMatcher(SEARCH_PX)
    images = [(np.ascontiguousarray(s.left), np.ascontiguousarray(s.right)) for s in samples]
    matched = np.stack([np.isfinite(matcher.match(*pair)) for pair in images])
    left, right = (
        torch.from_numpy(np.ascontiguousarray(np.stack(each).transpose(0, 3, 1, 2)))
        for each in zip(*images, strict=True)
    )
    return UnlabeledBatch(left, right, torch.from_numpy(matched)[:, None])


def iter_validation_tiles(pair: FullPair) -> Iterator[StereoSample]:
    """Tile a pair at network resolution, aligning each tile on its median disparity."""
    height, width = pair.sample.disparity.shape
    side = min(MAX_SIDE, int(min(height, width) / SHRINK) // MIN_STEP * MIN_STEP)
    step = round(SHRINK * side)
    for y in range(0, height - step + 1, step):
        for x in range(0, width - step + 1, step):
            region = Region(x, y, x + step, y + step)
            offset = round(float(np.median(pair.disparities_in(region))))
            yield shrink(cut_square(pair.crop(region, offset), 0, 0, step, 0), side, side)
