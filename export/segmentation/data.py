"""An endless stream of Mask R-CNN training crops from real and synthetic sources.

A shard is one window in an `.npz` file. Rendered shards (from `render-windows`) contain `left`,
`labels`, `whole` and `disparity`. Synthetic 2D shards (from `draw-crops`) contain `image`,
`labels`, `whole` and `front`.
"""

import signal
import zipfile
import zlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from pathlib import Path
from typing import TypeVar

import cv2
import numpy as np
import torch
from torch import Tensor
from torch.utils.data import DataLoader, IterableDataset, get_worker_info

from export.scenes.pasted import paste, read_front, square_of
from export.scenes.shards import list_shards
from export.segmentation.own_labels import OwnPicture
from export.segmentation.photometric import jitter
from export.segmentation.roi_ignore import IGNORED
from export.segmentation.window import CropSettings, Sample, Window, cut, place, read_window

Item = TypeVar("Item")

RELIST_EVERY = 64
"""The number of samples between folder scans, since shards may still be added."""
MAX_FAILURES = 100
"""The number of consecutive failed samples after which the images are assumed gone."""


class Kind(StrEnum):
    """The type of source that a crop comes from."""

    REAL = "real"
    RENDERED = "rendered"
    DRAWN = "drawn"
    PASTED = "pasted"


DEFAULT_SHARES = {Kind.REAL: 0.4, Kind.RENDERED: 0.25, Kind.DRAWN: 0.15, Kind.PASTED: 0.2}


@dataclass(frozen=True, slots=True)
class Sources:
    """The sources of training windows. Any that are omitted are not used."""

    rendered: tuple[Path, ...] = ()
    """Each folder is sampled equally often, regardless of how many windows it holds."""
    drawn: Path | None = None
    own: tuple[OwnPicture, ...] = ()
    """Labeled photos."""
    shares: dict[Kind, float] = field(default_factory=lambda: dict(DEFAULT_SHARES))


def augment(window: Window, settings: CropSettings, rng: np.random.Generator) -> Sample:
    """Take a random crop and apply photometric augmentation."""
    placement = place(window, settings, rng)
    sample = cut(window, placement, settings.size_px, int(rng.integers(0, 200)))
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
    }
    return torch.from_numpy(np.ascontiguousarray(sample.image.transpose(2, 0, 1))), target


def _one_of(items: Sequence[Item], rng: np.random.Generator) -> Item:
    return items[int(rng.integers(len(items)))]


class _Shelf:
    """A sampler over the files that the sources currently hold."""

    def __init__(self, sources: Sources) -> None:
        self._sources = sources
        self.relist()

    def relist(self) -> None:
        """Scan the shard folders again."""
        self._rendered = [found for found in map(list_shards, self._sources.rendered) if found]
        self._drawn = list_shards(self._sources.drawn)

    def kinds(self) -> list[Kind]:
        """Return the source types that have data and a nonzero sampling weight."""
        has = {
            Kind.REAL: bool(self._sources.own),
            Kind.RENDERED: bool(self._rendered),
            Kind.DRAWN: bool(self._drawn),
            Kind.PASTED: bool(self._sources.own) and bool(self._rendered or self._drawn),
        }
        return [kind for kind in Kind if has[kind] and self._sources.shares.get(kind, 0) > 0]

    def _photograph(self, rng: np.random.Generator) -> Window | None:
        return _one_of(self._sources.own, rng).read()

    def draw(self, rng: np.random.Generator) -> Window | None:
        """Sample a random window, or return None if its file is unreadable."""
        kinds = self.kinds()
        if not kinds:
            return None
        shares = np.array([self._sources.shares[kind] for kind in kinds])
        kind = kinds[int(rng.choice(len(kinds), p=shares / shares.sum()))]
        if kind is Kind.REAL:
            return self._photograph(rng)
        if kind is Kind.PASTED:
            return self._pasted(rng)
        files = self._drawn if kind is Kind.DRAWN else _one_of(self._rendered, rng)
        return read_window(_one_of(files, rng))

    def _pasted(self, rng: np.random.Generator) -> Window | None:
        files = _one_of([files for files in (*self._rendered, self._drawn) if files], rng)
        back = self._photograph(rng)
        if back is None:
            return None
        window, front = read_front(_one_of(files, rng), rng)
        return paste(window, front, square_of(back, len(front), rng), rng)


def has_pictures(sources: Sources) -> bool:
    """Return whether any source type with a nonzero sampling weight has images."""
    return bool(_Shelf(sources).kinds())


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
        shelf = _Shelf(self.sources)
        number = given = self.start
        while number < given + MAX_FAILURES:
            if (number - self.start) % RELIST_EVERY == 0:
                shelf.relist()
            rng = np.random.default_rng((self.seed, number))
            number += 1
            try:
                window = shelf.draw(rng)
            except (zipfile.BadZipFile, zlib.error, EOFError, OSError):
                # The shard was corrupted or removed after it was listed, so try another.
                continue
            if window is not None:
                given = number
                yield as_tensors(augment(window, self.settings, rng))


Batch = tuple[Tensor, list[dict[str, Tensor]]]


def collate(samples: list[tuple[Tensor, dict[str, Tensor]]]) -> Batch:
    """Collate samples into (B, 3, H, W) uint8 images and a list of targets."""
    return torch.stack([image for image, _ in samples]), [target for _, target in samples]


def batches(stream: CropStream, batch_size: int) -> Iterator[Batch]:
    """Return an iterator of batches that one background process prepares."""
    loader = DataLoader(
        stream, batch_size, num_workers=1, prefetch_factor=3, collate_fn=collate,
        # A process forked from a multithreaded parent can deadlock.
        multiprocessing_context="spawn",
    )  # fmt: skip
    return iter(loader)
