"""An endless stream of Mask R-CNN training crops from real and synthetic sources.

A shard is one window in an `.npz` file. Rendered shards (from `render-windows`) contain `left`,
`labels`, `whole` and `disparity`. Photos and pasted images are prepared on the fly.
"""

import signal
import zipfile
import zlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from functools import cached_property
from pathlib import Path
from typing import TypeVar

import cv2
import numpy as np
import torch
from torch import Tensor
from torch.utils.data import DataLoader, IterableDataset, get_worker_info

from export.data.segmentation.augment import jitter
from export.data.segmentation.clusters import WINDOW_PX, cut_skins, paste_clusters
from export.data.segmentation.compositing import paste, read_foreground, sample_square
from export.data.segmentation.crops import (
    CropSettings,
    Sample,
    Window,
    cut_crop,
    read_window,
    sample_transform,
)
from export.data.segmentation.labels import LabeledImage, has_masks
from export.data.shards import list_shards
from export.models.mask_rcnn import IGNORED
from fieldcam.types import ImageU8

Item = TypeVar("Item")

RELIST_EVERY = 1024
"""The number of samples between folder scans, since shards may still be added."""
MAX_FAILURES = 100
"""The number of consecutive failed samples after which the images are assumed gone."""


class SourceKind(StrEnum):
    """The type of source that a crop comes from."""

    REAL = "real"
    RENDERED = "rendered"
    CLUSTERS = "clusters"
    """Clusters of real cut-outs, pasted on a photo."""
    PASTED = "pasted"
    """Rendered fruit, pasted on a photo."""


DEFAULT_FRACTIONS = {
    SourceKind.REAL: 0.3,
    SourceKind.RENDERED: 0.3,
    SourceKind.CLUSTERS: 0.35,
    SourceKind.PASTED: 0.05,
}


@dataclass(frozen=True, slots=True)
class Sources:
    """The sources of training windows. Any that are omitted are not used."""

    rendered: tuple[Path, ...] = ()
    """Each folder is sampled equally often, regardless of how many windows it holds."""
    photos: tuple[LabeledImage, ...] = ()
    """Labeled photos."""
    fractions: dict[SourceKind, float] = field(default_factory=lambda: dict(DEFAULT_FRACTIONS))


def augment(window: Window, settings: CropSettings, rng: np.random.Generator) -> Sample:
    """Take a random crop and apply photometric augmentation."""
    placement = sample_transform(window, settings, rng)
    sample = cut_crop(window, placement, settings.size_px, int(rng.integers(0, 200)))
    fruit = np.zeros(sample.image.shape[:2], np.float32)
    if len(sample.masks):
        fruit = sample.masks[:, 0].max(axis=0).astype(np.float32) / 255.0
    return replace(sample, image=jitter(sample.image, fruit, rng))


def as_tensors(sample: Sample) -> tuple[Tensor, dict[str, Tensor]]:
    """Return the (3, H, W) uint8 image and its target; uint8 masks are cheap to transfer."""
    labels = np.where(np.arange(len(sample.boxes)) < sample.certain, 1, IGNORED)
    target = {
        "boxes": torch.from_numpy(sample.boxes),
        "labels": torch.from_numpy(labels.astype(np.int64)),
        "masks": torch.from_numpy(sample.masks),
        "min_labeled_px": torch.tensor(sample.min_labeled_px),
    }
    return torch.from_numpy(np.ascontiguousarray(sample.image.transpose(2, 0, 1))), target


def _choose(items: Sequence[Item], rng: np.random.Generator) -> Item:
    return items[int(rng.integers(len(items)))]


class _WindowSampler:
    """A sampler over the files that the sources currently hold."""

    def __init__(self, sources: Sources) -> None:
        self._sources = sources
        self.relist()

    def relist(self) -> None:
        """Scan the shard folders again."""
        self._rendered = [found for found in map(list_shards, self._sources.rendered) if found]

    @cached_property
    def _skins(self) -> list[ImageU8]:
        return cut_skins(photo.read() for photo in self._sources.photos if has_masks(photo))

    def kinds(self) -> list[SourceKind]:
        """Return the source types that have data and a nonzero sampling weight."""
        has = {
            SourceKind.REAL: bool(self._sources.photos),
            SourceKind.RENDERED: bool(self._rendered),
            SourceKind.CLUSTERS: bool(self._sources.photos),
            SourceKind.PASTED: bool(self._sources.photos) and bool(self._rendered),
        }
        return [
            kind for kind in SourceKind if has[kind] and self._sources.fractions.get(kind, 0) > 0
        ]

    def _sample_photo(self, rng: np.random.Generator) -> Window | None:
        return _choose(self._sources.photos, rng).read()

    def draw(self, rng: np.random.Generator) -> Window | None:
        """Sample a random window, or return None if its file is unreadable."""
        kinds = self.kinds()
        if not kinds:
            return None
        weights = np.array([self._sources.fractions[kind] for kind in kinds])
        kind = kinds[int(rng.choice(len(kinds), p=weights / weights.sum()))]
        if kind is SourceKind.REAL:
            return self._sample_photo(rng)
        if kind is SourceKind.PASTED:
            return self._sample_composite(rng)
        if kind is SourceKind.CLUSTERS:
            photo = self._sample_photo(rng)
            return photo and paste_clusters(sample_square(photo, WINDOW_PX, rng), self._skins, rng)
        return read_window(_choose(_choose(self._rendered, rng), rng))

    def _sample_composite(self, rng: np.random.Generator) -> Window | None:
        files = _choose(self._rendered, rng)
        background = self._sample_photo(rng)
        if background is None:
            return None
        window, foreground = read_foreground(_choose(files, rng), rng)
        return paste(window, foreground, sample_square(background, len(foreground), rng), rng)


def has_images(sources: Sources) -> bool:
    """Return whether any source type with a nonzero sampling weight has images."""
    return bool(_WindowSampler(sources).kinds())


class CropStream(IterableDataset[tuple[Tensor, dict[str, Tensor]]]):
    """A stream of crops; the n-th depends only on the seed, n and the available files."""

    def __init__(self, sources: Sources, settings: CropSettings, seed: int, start: int) -> None:
        super().__init__()
        self.sources = sources
        self.settings = settings
        self.seed = seed
        self.start = start

    def __iter__(self) -> Iterator[tuple[Tensor, dict[str, Tensor]]]:
        cv2.setNumThreads(1)
        torch.set_num_threads(1)
        if get_worker_info() is not None:
            # Survive a signal sent to the whole process group, so the run can save a checkpoint.
            for each in (signal.SIGTERM, signal.SIGINT):
                signal.signal(each, signal.SIG_IGN)
        sampler = _WindowSampler(self.sources)
        number = last_success = self.start
        while number < last_success + MAX_FAILURES:
            if (number - self.start) % RELIST_EVERY == 0:
                sampler.relist()
            rng = np.random.default_rng((self.seed, number))
            number += 1
            try:
                window = sampler.draw(rng)
            except (zipfile.BadZipFile, zlib.error, EOFError, OSError):
                # The shard was corrupted or removed after it was listed, so try another.
                continue
            if window is not None:
                last_success = number
                yield as_tensors(augment(window, self.settings, rng))


Batch = tuple[Tensor, list[dict[str, Tensor]]]


def collate(samples: list[tuple[Tensor, dict[str, Tensor]]]) -> Batch:
    """Collate samples into (B, 3, H, W) uint8 images and a list of targets."""
    return torch.stack([image for image, _ in samples]), [target for _, target in samples]


def iter_batches(stream: CropStream, batch_size: int) -> Iterator[Batch]:
    """Return an iterator of batches that one background process prepares."""
    loader = DataLoader(
        stream, batch_size, num_workers=1, prefetch_factor=3, collate_fn=collate,
        # A process forked from a multithreaded parent can deadlock.
        multiprocessing_context="spawn",
    )  # fmt: skip
    return iter(loader)
