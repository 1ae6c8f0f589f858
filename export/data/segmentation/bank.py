"""All windows of a training run in the memory of its device, so that batches are cut there."""

import zlib
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Self

import numpy as np
import torch
from torch import Tensor
from torch.nn.utils.rnn import pad_sequence

from export.data.segmentation.windows import Window, get_all_boxes

FRUIT, IGNORED = 1, -1
"""The kinds of boxes. Rows that only pad a table have the kind 0."""
CHANNELS = 5
"""Red, green, blue, and the window's `labels` and `parts`."""


@dataclass(frozen=True, slots=True)
class Source:
    """Windows of one kind, and their share of a batch relative to the other sources."""

    windows: Iterable[Window]
    share: float = 1.0
    is_backdrop: bool = False
    """Whether its photos may be pasted behind rendered clusters."""


@dataclass(frozen=True, slots=True, eq=False)
class Bank:
    """N windows of any sizes, each with up to K boxes. Fruit with a mask comes first."""

    pixels: Tensor
    """(P, `CHANNELS`) the rows of all windows, one after another."""
    starts: Tensor
    """(N,) the index of each window's first pixel."""
    sizes_px: Tensor
    """(N, 2) width and height."""
    boxes: Tensor
    """(N, K, 4)"""
    kinds: Tensor
    """(N, K)"""
    cores: Tensor
    """(N, K, 5) as in `Window`."""
    min_labeled_px: Tensor
    """(N,)"""
    is_rendered: Tensor
    """(N,)"""
    sources: Tensor
    """(N,) the index of each window's source."""
    window_weights: Tensor
    """(N,) the relative chances of being drawn."""
    backdrop_weights: Tensor
    """(N,) the same as a backdrop."""
    mask_weights: Tensor
    """(N, K) the same for each fruit, which are 0 without a mask."""
    checksum: int
    """A hash of the pixels, labels and weights. It does not depend on file names."""

    @classmethod
    def load(cls, sources: Sequence[Source], device: torch.device) -> Self:
        """Read the windows of the sources. At least one of them must have a window."""
        pixels = bytearray()
        tables, facts, weights = [], [], []
        for index, source in enumerate(sources):
            masks = []
            for window in source.windows:
                parts = np.zeros_like(window.labels) if window.parts is None else window.parts
                size_px = window.labels.shape[::-1]
                start = len(pixels) // CHANNELS
                facts.append((start, *size_px, window.min_labeled_px, window.parts is not None))
                pixels += np.dstack([window.image, window.labels, parts]).tobytes()
                tables.append(_tabulate(window))
                masks.append(float(tables[-1][:, -1].sum()))
            for _ in masks:
                share = source.share / len(masks)
                per_mask = source.share / max(sum(masks), 1)
                weights.append((share, share * source.is_backdrop, per_mask, index))
        table = pad_sequence(tables, batch_first=True)
        arrays = (pixels, table.numpy(), np.array(facts), np.array(weights))
        checksum = zlib.crc32(repr([zlib.crc32(each) for each in arrays]).encode())
        table = table.to(device)
        fact = torch.tensor(facts, dtype=torch.float64, device=device)
        weight = torch.tensor(weights, device=device)
        return cls(
            pixels=torch.frombuffer(pixels, dtype=torch.uint8).view(-1, CHANNELS).to(device),
            starts=fact[:, 0].long(),
            sizes_px=fact[:, 1:3].long(),
            boxes=table[..., :4],
            kinds=table[..., 4],
            cores=table[..., 5:10],
            min_labeled_px=fact[:, 3].float(),
            is_rendered=fact[:, 4].bool(),
            sources=weight[:, 3].long(),
            window_weights=weight[:, 0],
            backdrop_weights=weight[:, 1],
            mask_weights=weight[:, 2:3] * table[..., 10],
            checksum=checksum,
        )

    def leave_out(self, source: int) -> Self:
        """Return the bank with one of its sources never drawn. They share their memory."""
        is_kept = self.sources != source
        return replace(
            self,
            window_weights=self.window_weights * is_kept,
            backdrop_weights=self.backdrop_weights * is_kept,
            mask_weights=self.mask_weights * is_kept[:, None],
            checksum=zlib.crc32(bytes([source]), self.checksum),
        )

    def cut(self, windows: Tensor, points_px: Tensor) -> tuple[Tensor, Tensor]:
        """Return the pixels on a grid in each of (B,) windows, and where the grid is inside it.

        `points_px` is (B, 2, S): the x of each column and the y of each row. The results are
        (B, `CHANNELS`, S, S) and (B, 1, S, S). Beyond a window, its border is repeated.
        """
        sizes_px = self.sizes_px[windows, :, None]
        wanted = points_px.floor().long()
        at = wanted.clamp(min=0).minimum(sizes_px - 1)
        rows = self.starts[windows, None] + at[:, 1] * sizes_px[:, 0]
        pixels = self.pixels[rows[:, :, None] + at[:, 0, None, :]]
        is_inside = at == wanted
        return pixels.permute(0, 3, 1, 2), is_inside[:, 1:, :, None] & is_inside[:, :1, None, :]


def _tabulate(window: Window) -> Tensor:
    """Return a row for each box, and a blank one: the box, its kind, its core, and 1 for a mask."""
    fruit = get_all_boxes(window)
    boxes = np.concatenate([fruit, window.unknown])
    masks = len(window.cores)
    table = np.zeros((len(boxes) + 1, 11), np.float32)
    table[:-1, :4] = boxes
    table[:-1, 4] = np.where(np.arange(len(boxes)) < len(fruit), FRUIT, IGNORED)
    table[:, 4] *= table[:, 2] > table[:, 0]
    table[:masks, 5:10] = window.cores
    table[:masks, 10] = table[:masks, 4]
    return torch.from_numpy(table)
