"""Small pictures to aim by."""

from dataclasses import dataclass

from fieldcam.values import ImageU8


@dataclass(frozen=True, slots=True, eq=False)
class Preview:
    """A small left image for aiming."""

    left: ImageU8
    """(h, w) grayscale or (h, w, 3) RGB."""
    downsample: int
    """The downsampling factor. Pixel 0 of the preview is pixel 0 of the full image."""
    flash_ready: bool
