"""A camera without hardware that captures whichever cluster the walk is at.

It can inject the faults of a real camera on command. Captures are prepared in advance, in a
subprocess so that the UI process loads no imaging library.
"""

import threading
from collections import Counter
from collections.abc import Callable, Mapping
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from dataclasses import dataclass, replace
from enum import StrEnum
from time import monotonic
from typing import Protocol, Self, TypeVar, TypeVarTuple

import numpy as np

from fieldcam._util import system
from fieldcam._util.subprocesses import FunctionProcess, SubprocessExitedError
from fieldcam.errors import CameraUnpluggedError, CaptureTimeoutError
from fieldcam.types import Calibration, ImageU8, Preview, RawPair

SLOW_S = 5.0
"""A slow camera times out after this long, whatever the deadline."""
FLASH_S = 0.8
"""The flash's recharge time."""
APPROACH_S, APPROACH_START_RATIO = 3.0, 1.7
"""The duration of the simulated approach to a cluster, and its starting distance as a multiple."""
PREVIEW_DOWNSAMPLE = 3
"""At this downsampling, a tag at 60 cm is still 26 px wide, or three pixels per cell."""
NICENESS = 5
"""Prefetching yields to the UI but not to the analysis.

The operator may be waiting for it, and its priority cannot be raised again.
"""
Result = TypeVar("Result")
Arguments = TypeVarTuple("Arguments")


class CameraFault(StrEnum):
    """A fault to inject into the next capture."""

    UNPLUGGED = "unplugged"
    """Lasts until it is cleared."""
    SLOW = "slow"
    """The pair does not arrive in time."""
    DARK = "dark"
    BLURRED = "blurred"
    MISPAIRED = "mispaired"
    SWAPPED_CAMERAS = "swapped_eyes"


CONNECTION_FAULTS = (CameraFault.UNPLUGGED, CameraFault.SLOW)
"""The faults that prevent a capture. The others degrade it and match simulator faults by value."""


@dataclass(frozen=True, slots=True)
class CaptureRequest:
    """A capture to produce."""

    tag_id: int
    view: int
    """The zero-based index of the capture for this cluster."""
    fault: CameraFault | None = None


class CaptureSource(Protocol):
    """A source of captures for a virtual camera."""

    @property
    def serials(self) -> tuple[str, str]:
        """The serial numbers of the left and right cameras."""

    @property
    def calibration(self) -> Calibration | None:
        """The calibration, if the source has one."""

    @property
    def tag_ids(self) -> tuple[int, ...]:
        """The tags of all clusters, in walking order."""
        ...

    def make(self, request: CaptureRequest) -> RawPair:
        """Produce a capture, blocking until it is ready."""
        ...


class VirtualCamera:
    """A camera that captures its current cluster and prefetches that one and the next.

    It can be reopened after it is closed.
    """

    def __init__(self, source: CaptureSource, taken: Mapping[int, int] | None = None) -> None:
        """Continue from `taken`, the number of earlier captures of each tag."""
        self._source = source
        self._lock = threading.Lock()
        self._executor: ThreadPoolExecutor | None = None
        self._prefetched: dict[CaptureRequest, Future[RawPair]] = {}
        self._views: Counter[int] = Counter(taken)
        self._aim = source.tag_ids[0]
        self._fault: CameraFault | None = None
        self._disconnected: Future[RawPair] = Future()
        self._pressed: Callable[[], None] | None = None
        self._approached, self._approached_s = CaptureRequest(-1, 0), 0.0
        self._flashed_s = float("-inf")

    notes: tuple[str, ...] = ()

    @property
    def serials(self) -> tuple[str, str]:
        """The serial numbers of the left and right cameras."""
        return self._source.serials

    @property
    def calibration(self) -> Calibration | None:
        """The source's calibration, if it has one."""
        return self._source.calibration

    @property
    def tag_ids(self) -> tuple[int, ...]:
        """The tags of all available clusters, in walking order."""
        return self._source.tag_ids

    def open(self) -> Self:
        """Open the camera, raising CameraUnpluggedError while that fault is active."""
        with self._lock:
            self._check_cable()
            self._executor = self._executor or ThreadPoolExecutor(1, thread_name_prefix="render")
            self._prefetch(self._aim, self._next_tag)
        return self

    def aim(self, tag_id: int | None) -> None:
        """Point the virtual camera at a tag's cluster, and prepare it and the next one.

        The camera stays at the current cluster if `tag_id` is None or unknown.
        """
        with self._lock:
            if tag_id in self._source.tag_ids:
                self._aim = tag_id
            self._prefetch(self._aim, self._next_tag)

    def prefetch_first(self, tag_id: int, deadline_s: float) -> None:
        """Wait until the first capture is prepared, so that the shutter responds at once."""
        self.aim(tag_id)
        self.open()
        with self._lock:
            pending = self._prefetched[self._make_request(self._aim)]
        wait((pending,), deadline_s)

    def inject_fault(self, fault: CameraFault | None) -> None:
        """Set the fault to inject, or clear it with None."""
        with self._lock:
            self._fault = fault
            if fault is CameraFault.UNPLUGGED and not self._disconnected.done():
                self._disconnected.set_exception(_make_unplugged_error())
            elif fault is not CameraFault.UNPLUGGED:
                self._disconnected = Future()
            self._prefetch(self._aim, self._next_tag)

    def press(self) -> None:
        """Simulate a press of the camera's shutter button."""
        if self._pressed is not None:
            self._pressed()

    def check_connected(self) -> None:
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
            request = self._make_request(self._aim)
            pending = self._prefetched.get(request)
        if pending is None or not pending.done():
            return None
        if request != self._approached:
            self._approached, self._approached_s = request, monotonic()
        raw, is_charged = pending.result(), monotonic() - self._flashed_s > FLASH_S
        seconds, step = monotonic() - self._approached_s, PREVIEW_DOWNSAMPLE
        left, right = (simulate_approach(image, seconds) for image in (raw.left, raw.right))
        frame = replace(raw, left=left, right=right)
        return Preview(left[::step, ::step], step, is_charged if raw.has_flash else None, frame)

    def capture(self, deadline_s: float) -> RawPair:
        """Return the next stereo pair of the current cluster, waiting up to `deadline_s`.

        An injected fault can make this raise a camera error instead.
        """
        with self._lock:
            self._check_cable()
            deadline_s = min(deadline_s, SLOW_S) if self._fault is CameraFault.SLOW else deadline_s
            disconnected, pending = self._disconnected, self._fire()
        done, _ = wait((disconnected, pending), deadline_s, FIRST_COMPLETED)
        if not done:
            message = f"The camera did not deliver a photo within {deadline_s:g} s."
            raise CaptureTimeoutError(message, "Retake the photo.")
        self._flashed_s = monotonic()
        return (disconnected if disconnected in done else pending).result()

    def close(self) -> None:
        """Stop prefetching. The source's owner is responsible for closing it."""
        with self._lock:
            if self._executor is not None:
                self._executor.shutdown(wait=False, cancel_futures=True)
            self._executor = None
            self._prefetched.clear()

    def __enter__(self) -> Self:
        return self.open()

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def _next_tag(self) -> int:
        tags = self._source.tag_ids
        return tags[(tags.index(self._aim) + 1) % len(tags)]

    def _check_cable(self) -> None:
        if self._fault is CameraFault.UNPLUGGED:
            raise _make_unplugged_error()

    def _fire(self) -> Future[RawPair]:
        """Trigger a capture of the current cluster and return its future.

        This consumes the injected fault, advances the view number and prefetches the next captures.
        With the slow fault, it only returns a future that never completes.
        """
        request, fault = self._make_request(self._aim), self._fault
        self._fault = None
        if fault is CameraFault.SLOW:
            return Future()
        pending = self._prefetched.pop(request, None) or self._make(request)
        self._views[self._aim] += 1
        # The operator will most likely take another view, and then move on.
        self._prefetch(self._aim, self._next_tag)
        return pending

    def _make(self, request: CaptureRequest) -> Future[RawPair]:
        if self._executor is None:
            raise CameraUnpluggedError("The camera was closed.")
        return self._executor.submit(self._source.make, request)

    def _prefetch(self, *tag_ids: int) -> None:
        """Prefetch these clusters in order, canceling captures that are no longer needed."""
        if self._executor is None:
            return
        request = [self._make_request(tag_id) for tag_id in dict.fromkeys(tag_ids)]
        for unwanted in [each for each in self._prefetched if each not in request]:
            self._prefetched.pop(unwanted).cancel()
        for each in request:
            if each not in self._prefetched:
                self._prefetched[each] = self._make(each)

    def _make_request(self, tag_id: int) -> CaptureRequest:
        has_fault = tag_id == self._aim and self._fault not in (None, *CONNECTION_FAULTS)
        return CaptureRequest(tag_id, self._views[tag_id], self._fault if has_fault else None)


def simulate_approach(image: ImageU8, seconds: float) -> ImageU8:
    """Zoom an (H, W, ...) image out, as if the operator were still walking up to the cluster.

    It reaches its true framing when `seconds` reaches `APPROACH_S`. The border is repeated.
    """
    if seconds >= APPROACH_S:
        return image
    away = 1 + (APPROACH_START_RATIO - 1) * (1 - seconds / APPROACH_S)
    for axis, length in enumerate(image.shape[:2]):
        indices, center = np.arange(length), (length - 1) / 2
        seen = np.clip(np.round(center + (indices - center) * away), 0, length - 1)
        image = image.take(seen.astype(np.intp), axis)
    return image


def _make_unplugged_error() -> CameraUnpluggedError:
    return CameraUnpluggedError(
        "The camera is unplugged.", "Check its cable. The camera will reconnect automatically."
    )


class CaptureProcess:
    """A subprocess that produces captures one at a time. Any thread may call it."""

    def __init__(self) -> None:
        self._process = FunctionProcess()
        self._has_captured = False

    def call(self, function: Callable[[*Arguments], Result], *arguments: *Arguments) -> Result:
        """Call a module-level function in the subprocess and return its result.

        Raises:
            CameraUnpluggedError: If the subprocess has exited.
        """
        try:
            return self._process.call(function, *arguments)
        except SubprocessExitedError as error:
            raise CameraUnpluggedError("The camera process has exited.") from error

    def capture(self, make: Callable[[*Arguments], RawPair], *arguments: *Arguments) -> RawPair:
        """Produce a capture by calling `make`. Captures after the first run at lower priority."""
        pair = self.call(make, *arguments)
        if not self._has_captured:
            self._has_captured = True
            self.call(system.lower_priority, NICENESS)
        return pair

    def close(self) -> None:
        """Kill the subprocess, even in the middle of a capture."""
        self._process.close()
