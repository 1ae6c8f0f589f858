"""Squares cut from whole pairs as the app cuts them: matched around one disparity."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import TYPE_CHECKING

import cv2
import numpy as np
import torch
from torch import Tensor

from export.stereo.augment import disturb
from export.stereo.data import (
    REDRAW_EVERY,
    SEARCH_PX,
    SHRINK,
    StereoBatch,
    cut,
    random_crop,
    to_batch,
)
from export.stereo.sample import StereoSample, shrink
from export.stereo.scenes import LayeredScenes
from fieldcam.types import FloatMap, Region, StereoPair
from fieldcam.vision.stereo import (
    SgbmMatcher,
    crop_right,
    default_max_disparity,
    match_coarse,
    resize_image,
)

if TYPE_CHECKING:
    from export.own_pairs.reading import OwnPair

DRAWN_SHARE = 0.5
"""Of the batches: drawn pairs with truth keep the network from forgetting."""
KEPT_PAIRS = 12
"""That were read last; a pair of a stereo head takes 17 MB."""
COARSE = 4
"""Pairs are looked through this much smaller, to know at which disparities something is."""
MAX_SIDE, MIN_STEP = 224, 32
"""Of a window that a held-back pair is judged by, in px of the network's input."""


@dataclass(frozen=True, slots=True, eq=False)
class UnlabelledBatch:
    """Pairs (B, 3, h, w) uint8 without truth."""

    left: Tensor
    right: Tensor
    matched: Tensor
    """(B, 1, h, w): block matching, in both directions, finds the pixel in the other eye."""


@dataclass(frozen=True, slots=True, eq=False)
class WholePair:
    """A pair as large as it was taken, and about how near things are in it."""

    sample: StereoSample
    coarse_px: FloatMap
    """(H / COARSE, W / COARSE) disparities in px of the whole pair; NaN where not known."""

    def disparities_in(self, region: Region) -> FloatMap:
        """Known ones of a region; of the whole picture where it has none. (n,), at least one."""
        part = self.coarse_px[
            region.y0 // COARSE : region.y1 // COARSE, region.x0 // COARSE : region.x1 // COARSE
        ]
        known = part[np.isfinite(part)]
        everywhere = self.coarse_px[np.isfinite(self.coarse_px)]
        return known if len(known) else (everywhere if len(everywhere) else np.zeros(1, np.float32))

    def window(self, region: Region, offset_px: int) -> StereoSample:
        """A region, beside what lies `offset_px` further left in the other eye."""
        part = self.sample.at(*region.slices)
        beside = crop_right(self.sample.right, region, offset_px)
        return replace(part, right=beside, disparity=part.disparity - np.float32(offset_px))


@lru_cache(maxsize=KEPT_PAIRS)
def whole(pair: OwnPair) -> WholePair:
    """The pair, read from its files."""
    sample = pair.read()
    if sample.decided.any():
        return WholePair(sample, sample.disparity[::COARSE, ::COARSE])
    height, width = sample.disparity.shape
    small = (width // COARSE, height // COARSE)
    eyes = StereoPair(resize_image(sample.left, small), resize_image(sample.right, small))
    found = match_coarse(eyes, SgbmMatcher(), default_max_disparity(small[0]))
    return WholePair(sample, found.disparity_px * COARSE)


class OwnBatches:
    """Batch number n of a training run on a lab's pairs, always the same for a seed."""

    def __init__(self, pairs: Sequence[OwnPair], seed: int, batch: int, side: int) -> None:
        """`side` is that of a crop, in px of the network's input."""
        self._pairs, self._seed, self._batch, self._side = pairs, seed, batch, side
        self._drawn = -1
        self._scenes = LayeredScenes(seed, textures=0)

    def __getitem__(self, number: int) -> StereoBatch | UnlabelledBatch:
        cv2.setNumThreads(1)
        rng = np.random.default_rng((self._seed, number))
        if rng.random() < DRAWN_SHARE:
            return self._drawn_batch(number, rng)
        truth = self._pairs[int(rng.integers(len(self._pairs)))].has_truth
        alike = [pair for pair in self._pairs if pair.has_truth == truth]
        drawn = rng.integers(len(alike), size=self._batch)
        crops = [self._crop(alike[each], rng) for each in drawn]
        return to_batch([disturb(crop, rng) for crop in crops]) if truth else unlabelled(crops)

    def _drawn_batch(self, number: int, rng: np.random.Generator) -> StereoBatch:
        if number // REDRAW_EVERY != self._drawn:
            self._drawn = number // REDRAW_EVERY
            self._scenes = LayeredScenes(self._seed + self._drawn)
        drawn = (self._scenes.draw(rng, self._side, SEARCH_PX) for _ in range(self._batch))
        return to_batch([disturb(each, rng) for each in drawn])

    def _crop(self, chosen: OwnPair, rng: np.random.Generator) -> StereoSample:
        """Around something whose disparity is known."""
        pair = whole(chosen)
        height, width = pair.sample.disparity.shape
        side = min(height, width, round(SHRINK * self._side / 0.6))
        places = np.argwhere(np.isfinite(pair.coarse_px))
        row, column = rng.choice(places) if len(places) else (0, 0)
        y = int(np.clip(row * COARSE - side // 2, 0, height - side))
        x = int(np.clip(column * COARSE - side // 2, 0, width - side))
        offset = round(float(np.nan_to_num(pair.coarse_px[row, column])))
        window = pair.window(Region(x, y, x + side, y + side), offset)
        return random_crop(window, rng, self._side)


def unlabelled(samples: Sequence[StereoSample]) -> UnlabelledBatch:
    """Samples of one size without truth, stacked."""
    matcher = SgbmMatcher(SEARCH_PX)
    eyes = [(np.ascontiguousarray(s.left), np.ascontiguousarray(s.right)) for s in samples]
    matched = np.stack([np.isfinite(matcher.match(*pair)) for pair in eyes])
    left, right = (
        torch.from_numpy(np.ascontiguousarray(np.stack(each).transpose(0, 3, 1, 2)))
        for each in zip(*eyes, strict=True)
    )
    return UnlabelledBatch(left, right, torch.from_numpy(matched)[:, None])


def judged_windows(pair: WholePair) -> Iterator[StereoSample]:
    """Squares side by side, each around its middle disparity, in px of the network's input."""
    height, width = pair.sample.disparity.shape
    side = min(MAX_SIDE, int(min(height, width) / SHRINK) // MIN_STEP * MIN_STEP)
    step = round(SHRINK * side)
    for y in range(0, height - step + 1, step):
        for x in range(0, width - step + 1, step):
            region = Region(x, y, x + step, y + step)
            offset = round(float(np.median(pair.disparities_in(region))))
            yield shrink(cut(pair.window(region, offset), 0, 0, step, 0), side, side)
