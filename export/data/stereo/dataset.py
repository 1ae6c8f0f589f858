"""Stereo training batches from rendered windows and synthetic layered scenes."""

import zlib
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import cv2
import numpy as np
import torch
from torch import Tensor
from torch.utils.data import Dataset

from export.data.stereo.samples import StereoSample, augment_sample, mirror_pair, shrink
from export.data.stereo.scenes import LayeredScenes

SEARCH_PX = 32.0
"""The range of residual disparities in each direction, in network input pixels."""

SHRINK = 2.0
"""The number of rendered pixels per network input pixel."""

JITTER_PX = 48
"""The largest random change to a window's offset, in window pixels."""

SIDES_PX = (192, 160)
"""The sides of the crops, which are used in rotation."""

REDRAW_EVERY = 500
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
    """Training batches by number. Each depends only on the seed and on the files' contents."""

    def __init__(
        self,
        shards: Sequence[Path],
        photographs: Sequence[Path],
        synthetic_fraction: float,
        pairs: int,
        seed: int,
    ) -> None:
        self._shards = shards
        self._photographs = list(photographs)
        self._synthetic_fraction = synthetic_fraction
        self._pairs = pairs
        self._seed = seed
        self._drawn = -1
        self._scenes = LayeredScenes(seed, textures=0)

    def describe(self) -> tuple[float, ...]:
        """Return numbers that change with the examples."""
        files = (*self._shards, *self._photographs)
        return self._synthetic_fraction, *(zlib.crc32(path.read_bytes()) for path in files)

    def __getitem__(self, number: int) -> StereoBatch:
        cv2.setNumThreads(1)
        rng = np.random.default_rng((self._seed, number))
        if number // REDRAW_EVERY != self._drawn:
            self._drawn = number // REDRAW_EVERY
            self._scenes = LayeredScenes(self._seed + self._drawn, photographs=self._photographs)
        side = SIDES_PX[number % len(SIDES_PX)]
        return to_batch([self._sample(rng, side) for _ in range(self._pairs)])

    def _sample(self, rng: np.random.Generator, side: int) -> StereoSample:
        if self._shards and rng.random() > self._synthetic_fraction:
            path = self._shards[int(rng.integers(len(self._shards)))]
            return augment_sample(random_crop(read_shard(path), rng, side), rng)
        return augment_sample(self._scenes.draw(rng, side, SEARCH_PX), rng)
