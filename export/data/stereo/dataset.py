"""Stereo training batches from rendered windows and synthetic layered scenes."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import cv2
import numpy as np
import torch
from torch import Tensor
from torch.utils.data import Dataset

from export.data.shards import list_shards
from export.data.stereo.samples import StereoSample, augment_sample, mirror_pair, shrink
from export.data.stereo.scenes import LayeredScenes

SEARCH_PX = 32.0
"""The range of residual disparities in each direction, in network input pixels."""

SHRINK = 2.0
"""The number of rendered pixels per network input pixel."""

JITTER_PX = 48
"""The largest random change to a window's offset, in window pixels."""

SHAPES = ((4, 192), (6, 160))
"""The (batch size, crop size) combinations, which are used in rotation."""

RELIST_EVERY = 25
"""The number of batches between folder scans, since shards may still be added."""

REDRAW_EVERY = 150
"""The number of batches between texture refreshes, which cost more than a batch."""


@dataclass(frozen=True, slots=True, eq=False)
class StereoBatch:
    """(B, 3, h, w) images and (B, 1, h, w) ground truth, with disparities in input pixels."""

    left: Tensor
    right: Tensor
    disparity: Tensor
    """0 where `known` is false."""
    known: Tensor
    """Pixels whose true disparity is known and within SEARCH_PX."""
    matched: Tensor
    """1.0 where the pixel is visible in both images and inside the search window."""
    decided: Tensor
    """Pixels for which `matched` is known."""
    fruit: Tensor
    """Pixels that show a fruitlet."""


def read_shard(path: Path) -> StereoSample:
    """Read a rendered window at full resolution, subtracting its disparity offset."""
    with np.load(path) as arrays:
        disparity = arrays["disparity"] - np.float32(arrays["offset_px"])
        known = np.isfinite(disparity)
        return StereoSample(
            left=arrays["left"],
            right=arrays["right"],
            disparity=disparity,
            seen=arrays["noc"] & known,
            decided=np.ones(disparity.shape, bool),
            fruit=arrays["labels"] > 0,
        )


def cut_square(
    window: StereoSample, top: int, start: int, side: int, shift_px: int
) -> StereoSample:
    """Cut a square from the window, with the right crop moved `shift_px` to the right.

    Residual disparities increase by `shift_px`. Where the right crop leaves the window, the edge is
    repeated and the matches there count as occluded.
    """
    width = window.disparity.shape[1]
    rows, columns = np.arange(top, top + side), np.arange(start, start + side)
    part = window.at(*np.ix_(rows, columns))
    column = np.nan_to_num(columns - part.disparity, nan=-1.0)
    from_right = np.clip(columns + shift_px, 0, width - 1)
    return replace(
        part,
        right=window.right[np.ix_(rows, from_right)],
        disparity=part.disparity + np.float32(shift_px),
        seen=part.seen & (column >= 0) & (column <= width - 1),
    )


def random_crop(window: StereoSample, rng: np.random.Generator, side: int) -> StereoSample:
    """Take a random crop of `side` pixels at about half the window's resolution."""
    height = window.disparity.shape[0]
    smallest = max(0.6, SHRINK * side / height)
    scale = float(np.exp(rng.uniform(np.log(smallest), np.log(1.5))))
    if rng.random() < 0.3:
        scale = max(1.0, smallest)
    source = min(height, round(SHRINK * side / scale))
    top, start = (int(n) for n in rng.integers(0, height - source + 1, 2))
    shift_px = int(rng.integers(-JITTER_PX, JITTER_PX + 1)) if rng.random() < 0.7 else 0
    crop = cut_square(window, top, start, source, shift_px)
    if rng.random() < 0.5:
        crop = mirror_pair(crop)
    small = shrink(crop, side, side)
    return small if rng.random() > 0.3 else small.at(slice(None, None, -1))


def to_batch(samples: list[StereoSample]) -> StereoBatch:
    """Stack equally sized samples into a batch with the masks that the losses need."""
    width = samples[0].disparity.shape[1]
    disparity = np.stack([sample.disparity for sample in samples])
    known = np.isfinite(disparity) & (np.abs(np.nan_to_num(disparity)) <= SEARCH_PX)
    disparity = np.where(known, disparity, 0)
    column = np.arange(width) - disparity
    inside = (column >= 0) & (column <= width - 1)
    matched = np.stack([sample.seen for sample in samples]) & known & inside
    decided = np.stack([sample.decided for sample in samples])
    return StereoBatch(
        left=_stack_images([sample.left for sample in samples]),
        right=_stack_images([sample.right for sample in samples]),
        disparity=torch.from_numpy(disparity.astype(np.float32))[:, None],
        known=torch.from_numpy(known)[:, None],
        matched=torch.from_numpy(matched.astype(np.float32))[:, None],
        decided=torch.from_numpy(decided)[:, None],
        fruit=torch.from_numpy(np.stack([sample.fruit for sample in samples]))[:, None],
    )


def _stack_images(images: list[np.ndarray[tuple[int, ...], np.dtype[np.uint8]]]) -> Tensor:
    stacked = np.ascontiguousarray(np.stack(images).transpose(0, 3, 1, 2))
    return torch.from_numpy(stacked)


class StereoBatches(Dataset[StereoBatch]):
    """Training batches by number, deterministic for a given seed and folder content."""

    def __init__(
        self, folder: Path, seed: int, synthetic_fraction: float, photographs: Sequence[Path] = ()
    ) -> None:
        self._folder = folder
        self._photographs = list(photographs)
        self._seed = seed
        self._synthetic_fraction = synthetic_fraction
        self._shards: list[Path] = []
        self._listed = -1
        self._drawn = -1
        self._scenes = LayeredScenes(seed, textures=0)

    def __len__(self) -> int:
        return 10**9

    def __getitem__(self, number: int) -> StereoBatch:
        cv2.setNumThreads(1)
        rng = np.random.default_rng((self._seed, number))
        if number // RELIST_EVERY != self._listed:
            self._listed = number // RELIST_EVERY
            self._shards = list_shards(self._folder)
        if number // REDRAW_EVERY != self._drawn:
            self._drawn = number // REDRAW_EVERY
            seed = self._seed + self._drawn
            self._scenes = LayeredScenes(seed, photographs=self._photographs)
        pairs, side = SHAPES[number % len(SHAPES)]
        return to_batch([self._sample(rng, side) for _ in range(pairs)])

    def _sample(self, rng: np.random.Generator, side: int) -> StereoSample:
        if self._shards and rng.random() > self._synthetic_fraction:
            path = self._shards[int(rng.integers(len(self._shards)))]
            return augment_sample(random_crop(read_shard(path), rng, side), rng)
        return augment_sample(self._scenes.draw(rng, side, SEARCH_PX), rng)


def iter_validation_batches(folder: Path, limit: int, side: int = 224) -> Iterator[StereoBatch]:
    """Yield unaugmented center crops at half resolution, or synthetic pairs if none exist."""
    shards = list_shards(folder)[:limit]
    for path in shards:
        window = read_shard(path)
        source = round(SHRINK * side)
        corner = (window.disparity.shape[0] - source) // 2
        yield to_batch([shrink(cut_square(window, corner, corner, source, 0), side, side)])
    if not shards:
        yield from drawn_batches(limit, side)


def drawn_batches(count: int, side: int = 224) -> Iterator[StereoBatch]:
    """Yield synthetic validation pairs with a little noise, from a seed unused in training."""
    scenes = LayeredScenes(seed=2**31 - 1)
    rng = np.random.default_rng(2**31 - 1)
    for _ in range(count):
        sample = scenes.draw(rng, side, SEARCH_PX)
        noise = [rng.normal(0, 2, image.shape) for image in (sample.left, sample.right)]
        left, right = (
            np.clip(image + grain, 0, 255).astype(np.uint8)
            for image, grain in zip((sample.left, sample.right), noise, strict=True)
        )
        yield to_batch([replace(sample, left=left, right=right)])
