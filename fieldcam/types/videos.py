"""What is known about a recording before it is played."""

from dataclasses import dataclass
from datetime import datetime


@dataclass(frozen=True, slots=True)
class VideoInfo:
    """What a video file says about itself."""

    frame_px: tuple[int, int]
    """The width and height of a whole frame."""
    duration_s: float | None
    recorded_at: datetime | None
    """The timezone-aware time that the container states, which is never the file's own."""
