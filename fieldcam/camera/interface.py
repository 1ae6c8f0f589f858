"""The interface of a stereo camera."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Protocol, Self

from fieldcam.types import Calibration, Preview, RawPair, SideBySideFrame

CAPTURE_TIMEOUT_S = 5.0
"""The timeout for a triggered pair."""
MAX_PHOTO_DELAY_S = 0.75
"""For how long after a preview its photo can be ordered. A hand can then be at another cluster."""


@dataclass(frozen=True, slots=True)
class StreamStatus:
    """What a driver has seen of its camera since it was opened."""

    delivered: int
    """The number of frames that arrived, whether or not they were needed."""
    checked: int
    """The number of those that were checked for damage."""
    refused: Mapping[str, int]
    """The number of damaged frames, by reason."""
    details: Mapping[str, str]
    """The camera's controls and condition, by name."""
    refused_frame: bytes = field(default=b"", repr=False)
    """The bytes of the last damaged frame, if the driver keeps them."""


class StereoCamera(Protocol):
    """An open stereo camera.

    Only one thread may use it at a time. After `close` it takes no more captures, and closing twice
    is harmless.
    """

    @property
    def serials(self) -> tuple[str, str]:
        """The serial numbers of the left and right cameras."""
        ...

    @property
    def calibration(self) -> Calibration | None:
        """The rectified calibration, if the camera provides its own."""
        ...

    @property
    def notes(self) -> tuple[str, ...]:
        """Warnings about problems that do not prevent captures."""
        ...

    def capture(self, deadline_s: float, at_s: float | None = None) -> RawPair | SideBySideFrame:
        """Return one pair. A corrupted or unlit pair is never returned.

        Args:
            deadline_s: How long to wait for the pair.
            at_s: The `time_s` of the preview that the pair should be nearest to. Without it, the
                pair is exposed after this call.

        Raises:
            LatePhotoError: If it is too late for a pair near `at_s`.
            CaptureTimeoutError: If no complete pair arrives within `deadline_s`.
            CameraUnpluggedError: If the camera is disconnected.
            DeviceError: If the pair is unusable.
        """
        ...

    def preview(self, deadline_s: float) -> Preview | None:
        """Return the newest frame without flash, or None if the camera has none to give.

        It waits for one that it has not returned before, and raises the errors of `capture`.
        IncompleteFrameError means that only this frame is lost.
        """
        ...

    def check_connected(self) -> None:
        """Raise CameraUnpluggedError if the idle camera was disconnected, without waking it."""
        ...

    def watch_shutter(self, pressed: Callable[[], None]) -> None:
        """Register a callback for the camera's shutter button. Any thread may call it."""
        ...

    def close(self) -> None:
        """Release the device."""
        ...

    def __enter__(self) -> Self: ...

    def __exit__(self, *_: object) -> None: ...
