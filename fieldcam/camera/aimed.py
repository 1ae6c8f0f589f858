"""A camera without hardware that captures whichever cluster the walk is at.

It can inject the faults of a real camera on command. Captures are prepared in advance, in a
subprocess so that the UI process loads no imaging library.
"""

import threading
from collections import Counter
from collections.abc import Callable, Mapping
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from dataclasses import dataclass
from enum import StrEnum
from time import monotonic
from typing import Protocol, Self

import numpy as np

from fieldcam.camera.preview import Preview
from fieldcam.errors import CameraUnplugged, CaptureTimeout
from fieldcam.values import Calibration, ImageU8, RawPair

SLOW_S = 5.0
"""A slow camera times out after this long, whatever the deadline."""
FLASH_S = 0.8
"""The flash's recharge time."""
WALK_UP_S, FARTHEST = 3.0, 1.7
"""The duration of the simulated approach to a cluster, and its starting distance as a multiple."""
SHRUNK = 3
"""At this downsampling, a tag at 60 cm is still 26 px wide, or three pixels per cell."""


class Mishap(StrEnum):
    """A fault to inject into the next capture."""

    UNPLUGGED = "unplugged"
    """Lasts until it is cleared."""
    SLOW = "slow"
    """The pair does not arrive in time."""
    DARK = "dark"
    BLURRED = "blurred"
    MISPAIRED = "mispaired"
    SWAPPED_EYES = "swapped_eyes"


OF_THE_CABLE = (Mishap.UNPLUGGED, Mishap.SLOW)
"""The faults that prevent a capture. The others degrade it and match simulator faults by value."""


@dataclass(frozen=True, slots=True)
class Wanted:
    """A capture to produce."""

    tag_id: int
    view: int
    """The zero-based index of the capture for this cluster."""
    spoiled: Mishap | None = None


class PictureSource(Protocol):
    """A source of captures for a virtual camera."""

    @property
    def serials(self) -> tuple[str, str]: ...

    @property
    def calibration(self) -> Calibration | None: ...

    @property
    def tag_ids(self) -> tuple[int, ...]:
        """The tags of all clusters, in walking order."""
        ...

    def make(self, wanted: Wanted) -> RawPair:
        """Produce a capture, blocking until it is ready."""
        ...


class AimedCamera:
    """A camera that captures its current cluster and prefetches that one and the next.

    It can be reopened after it is closed.
    """

    def __init__(self, pictures: PictureSource, taken: Mapping[int, int] | None = None) -> None:
        """Continue from `taken`, the number of earlier captures of each tag."""
        self._pictures = pictures
        self._lock = threading.Lock()
        self._maker: ThreadPoolExecutor | None = None
        self._ahead: dict[Wanted, Future[RawPair]] = {}
        self._views: Counter[int] = Counter(taken)
        self._aim = pictures.tag_ids[0]
        self._mishap: Mishap | None = None
        self._pulled: Future[RawPair] = Future()
        self._pressed: Callable[[], None] | None = None
        self._approached, self._approached_s = Wanted(-1, 0), 0.0
        self._flashed_s = float("-inf")

    notes: tuple[str, ...] = ()

    @property
    def serials(self) -> tuple[str, str]:
        """The serial numbers of the left and right cameras."""
        return self._pictures.serials

    @property
    def calibration(self) -> Calibration | None:
        """The source's calibration, if it has one."""
        return self._pictures.calibration

    @property
    def tag_ids(self) -> tuple[int, ...]:
        """The tags of all available clusters, in walking order."""
        return self._pictures.tag_ids

    def open(self) -> Self:
        """Open the camera, raising CameraUnpluggedError while that fault is active."""
        with self._lock:
            self._check_cable()
            self._maker = self._maker or ThreadPoolExecutor(1, thread_name_prefix="pictures")
            self._make_ahead(self._aim, self._following)
        return self

    def aim(self, tag_id: int | None) -> None:
        """Move to a cluster, or stay at the current one if `tag_id` is None."""
        with self._lock:
            if tag_id in self._pictures.tag_ids:
                self._aim = tag_id
            self._make_ahead(self._aim, self._following)

    def make_first(self, tag_id: int, deadline_s: float) -> None:
        """Wait until the first capture is prepared, so that the shutter responds at once."""
        self.aim(tag_id)
        self.open()
        with self._lock:
            making = self._ahead[self._wanted(self._aim)]
        wait((making,), deadline_s)

    def misbehave(self, mishap: Mishap | None) -> None:
        """Set the fault to inject, or clear it with None."""
        with self._lock:
            self._mishap = mishap
            if mishap is Mishap.UNPLUGGED and not self._pulled.done():
                self._pulled.set_exception(_unplugged())
            elif mishap is not Mishap.UNPLUGGED:
                self._pulled = Future()
            self._make_ahead(self._aim, self._following)

    def press(self) -> None:
        """Simulate a press of the camera's shutter button."""
        if self._pressed is not None:
            self._pressed()

    def attend(self) -> None:
        """Raise CameraUnpluggedError while that fault is active."""
        with self._lock:
            self._check_cable()

    def watch_shutter(self, pressed: Callable[[], None]) -> None:
        """Register a callback for the shutter button."""
        self._pressed = pressed

    def preview(self, deadline_s: float) -> Preview | None:
        """Return the next capture as seen on approach, or None while it is being prepared."""
        with self._lock:
            self._check_cable()
            wanted = self._wanted(self._aim)
            making = self._ahead.get(wanted)
        if making is None or not making.done():
            return None
        if wanted != self._approached:
            self._approached, self._approached_s = wanted, monotonic()
        left = walked_up(making.result().left, monotonic() - self._approached_s)
        return Preview(left, SHRUNK, monotonic() - self._flashed_s > FLASH_S)

    def capture(self, deadline_s: float) -> RawPair:
        """Return the next view of the current cluster."""
        with self._lock:
            self._check_cable()
            deadline_s = min(deadline_s, SLOW_S) if self._mishap is Mishap.SLOW else deadline_s
            pulled, making = self._pulled, self._fire()
        done, _ = wait((pulled, making), deadline_s, FIRST_COMPLETED)
        if not done:
            sentence = f"The camera delivered no photo within {deadline_s:g} s."
            raise CaptureTimeout(sentence, "Retake the photo.")
        self._flashed_s = monotonic()
        return (pulled if pulled in done else making).result()

    def close(self) -> None:
        """Stop prefetching. The source's owner is responsible for closing it."""
        with self._lock:
            if self._maker is not None:
                self._maker.shutdown(wait=False, cancel_futures=True)
            self._maker = None
            self._ahead.clear()

    def __enter__(self) -> Self:
        return self.open()

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def _following(self) -> int:
        tags = self._pictures.tag_ids
        return tags[(tags.index(self._aim) + 1) % len(tags)]

    def _check_cable(self) -> None:
        if self._mishap is Mishap.UNPLUGGED:
            raise _unplugged()

    def _fire(self) -> Future[RawPair]:
        """Return a future for the capture, which never completes if the camera is slow."""
        wanted, mishap = self._wanted(self._aim), self._mishap
        self._mishap = None
        if mishap is Mishap.SLOW:
            return Future()
        making = self._ahead.pop(wanted, None) or self._make(wanted)
        self._views[self._aim] += 1
        # The operator will most likely move on to the next cluster.
        self._make_ahead(self._following, self._aim)
        return making

    def _make(self, wanted: Wanted) -> Future[RawPair]:
        if self._maker is None:
            raise CameraUnplugged("The camera was closed.")
        return self._maker.submit(self._pictures.make, wanted)

    def _make_ahead(self, *tag_ids: int) -> None:
        """Prefetch these clusters in order, canceling captures that are no longer needed."""
        if self._maker is None:
            return
        wanted = [self._wanted(tag_id) for tag_id in dict.fromkeys(tag_ids)]
        for unwanted in [each for each in self._ahead if each not in wanted]:
            self._ahead.pop(unwanted).cancel()
        for each in wanted:
            if each not in self._ahead:
                self._ahead[each] = self._make(each)

    def _wanted(self, tag_id: int) -> Wanted:
        """Build a request, applying the fault only to the current cluster."""
        spoils = tag_id == self._aim and self._mishap not in (None, *OF_THE_CABLE)
        return Wanted(tag_id, self._views[tag_id], self._mishap if spoils else None)


def walked_up(picture: ImageU8, seconds: float) -> ImageU8:
    """Downsample an (H, W, ...) image, zooming out during the first seconds of approach."""
    away = 1 + (FARTHEST - 1) * max(0.0, 1 - seconds / WALK_UP_S)
    height, width = picture.shape[:2]
    rows, columns = (_sampled(length, away) for length in (height, width))
    return np.ascontiguousarray(picture[rows[:, None], columns])


def _sampled(length: int, away: float) -> np.ndarray[tuple[int], np.dtype[np.intp]]:
    """Return the row or column indices to sample, repeating the border when zoomed out."""
    places = np.arange(length // SHRUNK) * SHRUNK
    middle = (length - 1) / 2
    seen = np.clip(np.round(middle + (places - middle) * away), 0, length - 1)
    return np.asarray(seen, np.intp)


def _unplugged() -> CameraUnplugged:
    return CameraUnplugged(
        "The camera is unplugged.", "Check its cable. It reconnects automatically."
    )
