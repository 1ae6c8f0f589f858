"""Replay of a recorded folder's pairs through a virtual camera."""

from collections.abc import Sequence

from fieldcam.camera.virtual import CaptureProcess, CaptureRequest, Prepared
from fieldcam.io.capture_folders import CaptureFile
from fieldcam.types import Calibration, PixelFormat, RawPair
from fieldcam.types.images import REPLAY_SERIALS


class RecordedDay:
    """The capture source for one recorded day, which cycles through each tag's views."""

    def __init__(self, process: CaptureProcess, captures: Sequence[CaptureFile]) -> None:
        """Use the day's `captures`, which are sorted by tag and view."""
        self._process = process
        self._views: dict[int, list[CaptureFile]] = {}
        for capture in captures:
            self._views.setdefault(capture.tag_id, []).append(capture)

    @property
    def serials(self) -> tuple[str, str]:
        """Placeholder serial numbers."""
        return REPLAY_SERIALS

    @property
    def calibration(self) -> Calibration | None:
        """None, because only the analysis reads the recording's calibration file."""
        return None

    @property
    def tag_ids(self) -> tuple[int, ...]:
        """The recorded tags."""
        return tuple(self._views)

    def make(self, request: CaptureRequest) -> Prepared:
        """Load a recorded image pair of the requested tag, cycling through that tag's pairs."""
        views = self._views[request.tag_id]
        return Prepared(self._process.capture(read_recorded, views[request.view % len(views)]))


def read_recorded(capture: CaptureFile) -> RawPair:
    """Load a pair from its image files. This imports OpenCV, so the UI must not call it."""
    from fieldcam.io.images import read_views

    left, right = read_views(capture)
    return RawPair(
        left=left,
        right=right,
        pixel_format=PixelFormat.RGB8,
        taken_at=capture.local_time,
        left_timestamp_ns=0,
        right_timestamp_ns=0,
        left_serial=REPLAY_SERIALS[0],
        right_serial=REPLAY_SERIALS[1],
        trigger_ordinal=capture.view,
    )
