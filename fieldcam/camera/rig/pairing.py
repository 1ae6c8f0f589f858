"""Pairing of the frames from one trigger, for each stereo layout.

Frames are never paired by arrival order. Two cameras are paired by their corrected clocks. If a
clock cannot be latched, both their block IDs and their timestamps must advance alike. A single
camera is paired by block ID.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from enum import StrEnum
from functools import partial
from itertools import pairwise

import numpy as np

from fieldcam.camera.rig.settings import StereoLayout
from fieldcam.camera.usb3vision.bootstrap import STEADY_DRIFT
from fieldcam.errors import PairMismatchError, UnsupportedCameraError
from fieldcam.types import ImageU8, PixelFormat, RawPair

TOLERANCE_NS = 10_000_000
"""Well above the clock latching error on a busy bus, and well below the time between exposures."""
MAX_RELATIVE_DRIFT = 2 * STEADY_DRIFT
"""The most by which two cameras' clocks differ in rate, if they drift in opposite directions."""
LAYOUT_DESCRIPTIONS = {
    StereoLayout.TWO_DEVICES: "a single image",
    StereoLayout.SIDE_BY_SIDE: "a side-by-side pair",
    StereoLayout.STACKED: "a stacked pair",
    StereoLayout.ALTERNATING: "alternating left and right images",
}
"""A description of each layout's images."""


class Side(StrEnum):
    """A side of a stereo rig."""

    LEFT = "left"
    RIGHT = "right"


@dataclass(frozen=True, slots=True, eq=False)
class SideFrame:
    """One side's image of one exposure."""

    image: ImageU8
    pixel_format: PixelFormat
    block_id: int
    device_time_ns: int
    host_time_ns: int | None
    """The timestamp on the host's monotonic clock, or None if the clock cannot be latched."""


@dataclass(frozen=True, slots=True, eq=False)
class FramePair:
    """The left and right images of the same exposure."""

    left: SideFrame
    right: SideFrame


class Pairing(ABC):
    """A pairing strategy for one layout."""

    blocks = 1
    """The number of blocks that each camera sends per exposure."""

    @abstractmethod
    def pair(self, received: Sequence[Sequence[SideFrame]]) -> FramePair | None:
        """Pair each camera's frames, left first, or return None if their exposures differ."""

    def restart(self) -> None:  # noqa: B027 (most keep nothing that could be wrong)
        """Reset after a lost frame or after the streams were rearmed."""

    def forget_block_ids(self) -> None:  # noqa: B027 (one camera cannot get ahead of itself)
        """Allow for exposures that only one of the cameras has counted."""


class TwoCameraPairing(Pairing):
    """Pairing for two cameras on one trigger.

    Clocks are preferred, because a camera that misses a trigger lags by one block ID from then on.
    """

    _ahead: int | None = None
    """The left camera's block ID lead since the last restart."""
    _last_times_ns: tuple[int, int] | None = None
    """The left and right timestamps of the last pair, each on its camera's clock."""

    def pair(self, received: Sequence[Sequence[SideFrame]]) -> FramePair | None:
        """Pair two frames by their clocks, or else by comparison with the last pair."""
        (left,), (right,) = received
        if left.host_time_ns is not None and right.host_time_ns is not None:
            is_same_exposure = abs(left.host_time_ns - right.host_time_ns) <= TOLERANCE_NS
        else:
            ahead = left.block_id - right.block_id
            self._ahead = ahead if self._ahead is None else self._ahead
            is_same_exposure = ahead == self._ahead and self._has_equal_intervals(left, right)
        if not is_same_exposure:
            return None
        self._last_times_ns = left.device_time_ns, right.device_time_ns
        return FramePair(left, right)

    def restart(self) -> None:
        """Forget the last pair."""
        self._ahead = None
        self._last_times_ns = None

    def forget_block_ids(self) -> None:
        """Forget the block ID offset, so that only the timestamps check the next pair."""
        self._ahead = None

    def _has_equal_intervals(self, left: SideFrame, right: SideFrame) -> bool:
        if self._last_times_ns is None or 0 in self._last_times_ns:  # Timestamps are optional.
            return True
        left_ns = left.device_time_ns - self._last_times_ns[0]
        right_ns = right.device_time_ns - self._last_times_ns[1]
        return abs(left_ns - right_ns) <= TOLERANCE_NS + MAX_RELATIVE_DRIFT * left_ns


class SplitPairing(Pairing):
    """Pairing for one camera whose image contains both sides."""

    def __init__(self, axis: int) -> None:
        """Split along `axis`: 0 if the left image is on top, or 1 if it is on the left."""
        self._axis = axis

    def pair(self, received: Sequence[Sequence[SideFrame]]) -> FramePair | None:
        """Split the image in half, raising UnsupportedCameraError if that is impossible."""
        ((both,),) = received
        length = both.image.shape[self._axis]
        # Each half of a Bayer mosaic must start with the same color.
        step = 2 if both.pixel_format in (PixelFormat.RGB8, PixelFormat.MONO8) else 4
        if length % step:
            raise UnsupportedCameraError(
                f"An image of {length} pixels cannot be split into a stereo pair."
            )
        left, right = np.split(both.image, 2, self._axis)
        return FramePair(replace(both, image=left), replace(both, image=right))


class AlternatingPairing(Pairing):
    """Pairing for one camera that sends a left block and then a right one."""

    blocks = 2

    def __init__(self) -> None:
        self._left_parity: int | None = None
        """Some cameras number their blocks from 0 and some from 1."""
        self._last: Sequence[SideFrame] = ()
        """The last frame, whose partner may still arrive."""

    def pair(self, received: Sequence[Sequence[SideFrame]]) -> FramePair | None:
        """Pair a left frame with the right one that follows it in the same stream.

        The first frame after a restart counts as left. The last frame is kept for the next call.
        The result is None if no pair is complete.
        """
        frames = [*self._last, *received[0]]
        self._last = frames[-1:]
        if self._left_parity is None:
            self._left_parity = frames[0].block_id % 2
        for left, right in pairwise(frames):
            if left.block_id % 2 == self._left_parity and right.block_id == left.block_id + 1:
                return FramePair(left, right)
        return None


PAIRINGS: Mapping[StereoLayout, Callable[[], Pairing]] = {
    StereoLayout.TWO_DEVICES: TwoCameraPairing,
    StereoLayout.SIDE_BY_SIDE: partial(SplitPairing, 1),
    StereoLayout.STACKED: partial(SplitPairing, 0),
    StereoLayout.ALTERNATING: AlternatingPairing,
}


def guess_layout(size_px: tuple[int, int], sources: int) -> StereoLayout:
    """Guess the layout from an image's (width, height) and the number of image sources.

    TWO_DEVICES means that the image shows a single side.
    """
    width_px, height_px = size_px
    if sources > 1:
        return StereoLayout.ALTERNATING
    if width_px >= 2 * height_px:
        return StereoLayout.SIDE_BY_SIDE
    return StereoLayout.STACKED if height_px > width_px else StereoLayout.TWO_DEVICES


def check_layout(layout: StereoLayout, size_px: tuple[int, int], sources: int) -> str | None:
    """Return a warning if an image does not look like the configured layout.

    This is not an error, because cameras can be rotated and images cropped to any size.
    """
    looks_like = guess_layout(size_px, sources)
    if looks_like is layout:
        return None
    width_px, height_px = size_px
    return (
        f"Images of {width_px} x {height_px} pixels are treated as"
        f" {LAYOUT_DESCRIPTIONS[layout]} but look like {LAYOUT_DESCRIPTIONS[looks_like]}. Check"
        " `layout` in camera.toml."
    )


def to_raw_pair(
    pair: FramePair, taken_at: datetime, serials: tuple[str, str], trigger_ordinal: int
) -> RawPair:
    """Convert paired frames to a `RawPair` without copying pixels."""
    left, right = pair.left, pair.right
    if (left.image.shape, left.pixel_format) != (right.image.shape, right.pixel_format):
        raise PairMismatchError(
            "The left and right cameras send images of different sizes or pixel formats.",
            "Give both cameras the same settings.",
        )
    return RawPair(
        left=left.image,
        right=right.image,
        pixel_format=left.pixel_format,
        taken_at=taken_at,
        left_timestamp_ns=left.device_time_ns,
        right_timestamp_ns=right.device_time_ns,
        left_serial=serials[0],
        right_serial=serials[1],
        trigger_ordinal=trigger_ordinal,
    )
