"""The sources of training windows, and the random crops that are drawn from them."""

import hashlib
import zlib
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any
from zipfile import BadZipFile

import numpy as np

from export.data.frames import UNKNOWN, read_frames
from export.data.segmentation.augment import augment_crop
from export.data.segmentation.compositing import paste, read_foreground, sample_square
from export.data.segmentation.crops import (
    CropSettings,
    Sample,
    Window,
    cut_crop,
    read_window,
    sample_transform,
)
from export.data.segmentation.labels import LabeledImage
from export.data.segmentation.orchard_effects import add_sky
from fieldcam.errors import InputError

SKY_FRACTION = 0.2
"""The fraction of the pasted clusters that have sky right behind them."""
MAX_FAILURES = 100
"""The number of consecutive unreadable windows after which the images are assumed gone."""


@dataclass(frozen=True, slots=True)
class Source:
    """An endless supply of labeled windows of one kind."""

    name: str
    fingerprint: str
    """A hash that changes with the images and labels, so that cached crops are not reused."""
    draw_window: Callable[[np.random.Generator], Window | None]
    """A function that returns a random window, or None if its file is unreadable."""
    seen: tuple[str, ...] = ()
    """The file names of the published frames that it shows."""

    def draw_crop(self, settings: CropSettings, rng: np.random.Generator) -> Sample:
        """Cut a random crop from a random window, and vary its lighting and sharpness.

        Raises:
            InputError: If no image can be read any more.
        """
        for _ in range(MAX_FAILURES):
            try:
                window = self.draw_window(rng)
            except BadZipFile, EOFError, OSError:
                continue
            if window is not None:
                transform = sample_transform(window, settings, rng)
                sample = cut_crop(window, transform, settings.size_px, int(rng.integers(0, 200)))
                return replace(sample, image=augment_crop(sample, rng))
        raise InputError(
            f"The {self.name} images can no longer be read.",
            "Restore them and run the command again to resume.",
        )


def compute_fingerprint(parts: Iterable[object]) -> str:
    """Hash the text of some values. A file also contributes its content, but not its time."""
    digest = hashlib.sha256()
    for part in parts:
        checksum = zlib.crc32(part.read_bytes()) if isinstance(part, Path) else None
        digest.update(repr((part, checksum)).encode())
    return digest.hexdigest()[:16]


def record_seen(metadata: dict[str, Any], part: str, sources: Sequence[Source]) -> dict[str, Any]:
    """Return a network's metadata with the sources added to what one of its parts has seen.

    If the earlier training of the part is unknown, the record stays incomplete, and says so.
    """
    seen = metadata.get("seen", {})
    names = {name for each in sources for name in (f"{each.name} {each.fingerprint}", *each.seen)}
    return metadata | {"seen": seen | {part: sorted(names.union(seen.get(part, [UNKNOWN])))}}


def make_rendered_source(shards: Sequence[Path]) -> Source:
    """Return a source of the windows that `render-windows` wrote."""
    return Source(
        "rendered",
        compute_fingerprint(shards),
        lambda rng: read_window(shards[int(rng.integers(len(shards)))]),
    )


def make_photo_source(photos: Sequence[LabeledImage]) -> Source:
    """Return a source of photos with boxes or masks."""
    return Source(
        "photo",
        compute_fingerprint([*photos, *(each.path for each in photos)]),
        lambda rng: photos[int(rng.integers(len(photos)))].read(),
        tuple(read_frames().keys() & {each.path.name for each in photos}),
    )


def make_pasted_source(shards: Sequence[Path], photos: Source) -> Source:
    """Return a source of rendered clusters in front of real foliage."""

    def draw_window(rng: np.random.Generator) -> Window | None:
        if (background := photos.draw_window(rng)) is None:
            return None
        window, foreground = read_foreground(shards[int(rng.integers(len(shards)))], rng)
        pasted = paste(window, foreground, sample_square(background, len(foreground), rng), rng)
        if rng.random() < SKY_FRACTION:
            return replace(pasted, image=add_sky(pasted.image, pasted.boxes, rng, foreground))
        return pasted

    fingerprint = compute_fingerprint([*shards, photos.fingerprint])
    return Source("pasted", fingerprint, draw_window, photos.seen)
