"""What a video file says about itself, and what reading it has shown."""

from dataclasses import dataclass, field
from datetime import datetime

from fieldcam.types.images import PixelFormat
from fieldcam.types.results import ReasonCode, TagPose

PREVIEWS_PER_S = 8
"""A video is cut into intervals at this rate, and only the first frame of each is looked at."""
PHONE_NOTICE = "Sizes from a phone are experimental: nobody has compared them with calipers yet."
TAG_SIZE_REASON = "It is a phone's only scale, and printers shrink pages by up to 6%."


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
class Shot:
    """One view that an import has chosen."""

    left: str
    right: str
    """The names of its image files, which are their hashes. They are equal for a video's frame."""
    pixel_format: PixelFormat
    video: str | None = None
    """The SHA-256 of its video."""
    time_s: float = 0.0
    """From the start of that video."""
    attitude_deg: tuple[float, float, float] | None = None
    loop_frame: int = 0
    """Both as in `PassFrame`."""


@dataclass(frozen=True, slots=True)
class FoundPass:
    """The views of one pass, before they are analyzed."""

    tag_id: int
    shots: tuple[Shot, ...]
    loop: str | None = None
    """The name of the file that `SavedPass` describes."""
    trail: tuple[tuple[float, ...], ...] = ()
    """The time and the tag's four corners x, y in each of its previews in its first video."""
    is_complete: bool = True
    """False for a stereo camera's glance. A phone that moves too little gives no pass at all."""

    @property
    def key(self) -> str:
        """What identifies it in any import of the same file."""
        return f"{self.shots[0].video} {self.shots[0].left}"

    @property
    def names(self) -> set[str]:
        """The names of all its files."""
        images = (name for shot in self.shots for name in (shot.left, shot.right))
        return {*images, *filter(None, [self.loop])}


@dataclass(slots=True)
class VideoContents:
    """The passes and problems that were found in one video."""

    passes: list[FoundPass] = field(default_factory=list)
    """Those that begin in it."""
    flaws: list[tuple[int, ReasonCode]] = field(default_factory=list)
    """Each tag that a phone aimed at without a pass, and why."""
    notes: list[str] = field(default_factory=list)
    has_tag: bool = False
    is_damaged: bool = False
    end_s: float = 0.0


def make_trajectory_point(time_s: float, tag: TagPose) -> tuple[float, ...]:
    """Return one entry of `FoundPass.trail`."""
    return round(time_s, 4), *(round(px, 2) for corner in tag.corners_px for px in corner)
