"""What is known about a recording before it is played, and how its frames are recognized."""

from dataclasses import dataclass
from datetime import datetime

import numpy as np

from fieldcam.types.aiming import PreviewResult
from fieldcam.types.images import ImageU8, SavedPass
from fieldcam.types.results import ReasonCode

PREVIEWS_PER_S = 8
"""A video is cut into intervals at this rate, and only the first frame of each is looked at."""
PHONE_NOTICE = "Sizes from a phone are experimental: nobody has compared them with calipers yet."
TAG_SIZE_REASON = "It is a phone's only scale, and printers shrink pages by up to 6%."
THUMBNAIL_ROWS, THUMBNAIL_COLUMNS = 24, 32
THUMBNAIL_BYTES = THUMBNAIL_ROWS * THUMBNAIL_COLUMNS


@dataclass(frozen=True, slots=True)
class VideoInfo:
    """What a video file says about itself."""

    frame_px: tuple[int, int]
    """The width and height of a whole frame."""
    duration_s: float | None
    recorded_at: datetime | None
    """The timezone-aware time in its metadata or its name. It is never the file system's."""
    other_time: datetime | None = None
    """What it may mean instead, because some cameras write their local time in place of UTC."""
    picture_px: tuple[int, int] = (0, 0)
    """The size of the first frame without any black bars, or zeros if it is all black."""


@dataclass(frozen=True, slots=True)
class ReadClip:
    """What a phone's clip shows."""

    passes: tuple[SavedPass, ...]
    """Their times are from the start of the clip."""
    flaws: tuple[tuple[int, ReasonCode], ...]
    """Each tag that was aimed at without a pass, and why."""
    seen: tuple[PreviewResult, ...]
    is_damaged: bool
    is_mirrored: bool
    thumbnails: list[bytes]


def compute_thumbnail(frame: ImageU8) -> bytes:
    """Reduce the left half of an (H, 2 W, 3) RGB or BGR frame to its mean green in 24 x 32 cells.

    Compression and scaling hardly change these means. They are stored, so this must never change.
    """
    green = frame[:, : frame.shape[1] // 2, 1]
    tops = np.arange(THUMBNAIL_ROWS) * green.shape[0] // THUMBNAIL_ROWS
    lefts = np.arange(THUMBNAIL_COLUMNS) * green.shape[1] // THUMBNAIL_COLUMNS
    sums = np.add.reduceat(np.add.reduceat(green, lefts, axis=1, dtype=np.uint32), tops)
    areas = np.outer(np.diff(tops, append=green.shape[0]), np.diff(lefts, append=green.shape[1]))
    return np.asarray(sums // areas.clip(min=1), np.uint8).tobytes()
