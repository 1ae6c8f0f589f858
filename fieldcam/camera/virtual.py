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
from typing import Protocol, Self, TypeVar, TypeVarTuple

from fieldcam._util import system
from fieldcam._util.subprocesses import FunctionProcess, SubprocessExitedError
from fieldcam.errors import CameraUnpluggedError, CaptureTimeoutError
from fieldcam.types import Calibration, Floats, ImageU8, Preview, RawPair
from fieldcam.types.state import WalkState

SLOW_S = 5.0
"""A slow camera times out after this long, whatever the deadline."""
NICENESS = 12
"""Prefetching yields to the UI and to the analysis."""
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


@dataclass(frozen=True, slots=True, eq=False)
class Prepared:
    """A capture that is ready, and the live view from the same place if the source has one."""

    pair: RawPair
    live: ImageU8 | None = None
    """(h, w, 3), without flash."""
    behind_mm: Floats | None = None
    """The (h, w) depth of `live` behind the point that the camera aims at."""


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

    def make(self, request: CaptureRequest) -> Prepared:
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
        self._prefetched: dict[CaptureRequest, Future[Prepared]] = {}
        self._views: Counter[int] = Counter(taken)
        self._aim = source.tag_ids[0]
        self._fault: CameraFault | None = None
        self._disconnected: Future[Prepared] = Future()
        self._pressed: Callable[[], None] | None = None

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
            self._prefetch()
        return self

    def aim(self, tag_id: int | None) -> None:
        """Point the virtual camera at a tag's cluster, and prepare it and the next one.

        The camera stays at the current cluster if `tag_id` is None or unknown.
        """
        with self._lock:
            if tag_id in self._source.tag_ids:
                self._aim = tag_id
            self._prefetch()

    def react(self, state: WalkState) -> None:
        """Point at the walk's current cluster."""
        self.aim(state.tag_id)

    def inject_fault(self, fault: CameraFault | None) -> None:
        """Set the fault to inject, or clear it with None."""
        with self._lock:
            self._fault = fault
            if fault is CameraFault.UNPLUGGED and not self._disconnected.done():
                self._disconnected.set_exception(_make_unplugged_error())
            elif fault is not CameraFault.UNPLUGGED:
                self._disconnected = Future()
            self._prefetch()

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
        """Return None, like a rig that has only a shutter button."""
        return None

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
        return (disconnected if disconnected in done else pending).result().pair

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

    def _fire(self) -> Future[Prepared]:
        """Trigger a capture of the current cluster and return its future.

        This consumes the injected fault, advances the view number and prefetches the next captures.
        With the slow fault, it only returns a future that never completes.
        """
        request, fault = self._make_request(), self._fault
        self._fault = None
        if fault is CameraFault.SLOW:
            return Future()
        pending = self._prefetched.pop(request, None) or self._make(request)
        self._count_photo()
        self._prefetch()
        return pending

    def _make(self, request: CaptureRequest) -> Future[Prepared]:
        if self._executor is None:
            raise CameraUnpluggedError("The camera was closed.")
        return self._executor.submit(self._source.make, request)

    def _prefetch(self) -> None:
        """Prepare the likely captures, canceling those that are no longer needed."""
        if self._executor is None:
            return
        request = self._list_likely()
        for unwanted in [each for each in self._prefetched if each not in request]:
            self._prefetched.pop(unwanted).cancel()
        for each in request:
            if each not in self._prefetched:
                self._prefetched[each] = self._make(each)

    def _make_request(self) -> CaptureRequest:
        """Return the capture that the shutter would take now."""
        fault = None if self._fault in CONNECTION_FAULTS else self._fault
        return CaptureRequest(self._aim, self._get_view(), fault)

    def _get_view(self) -> int:
        return self._views[self._aim]

    def _count_photo(self) -> None:
        self._views[self._aim] += 1

    def _list_likely(self) -> list[CaptureRequest]:
        """Return the captures that will probably be wanted, the most urgent first."""
        return [self._make_request(), CaptureRequest(self._next_tag, self._views[self._next_tag])]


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

    def capture(self, make: Callable[[*Arguments], Result], *arguments: *Arguments) -> Result:
        """Produce a capture by calling `make`. Captures after the first run at lower priority."""
        pair = self.call(make, *arguments)
        if not self._has_captured:
            self._has_captured = True
            self.call(system.lower_priority, NICENESS)
        return pair

    def close(self) -> None:
        """Kill the subprocess, even in the middle of a capture."""
        self._process.close()
