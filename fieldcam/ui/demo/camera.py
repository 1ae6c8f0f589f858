"""The demo's camera, whose first loop breaks off, so that the app has to ask for a retake."""

from dataclasses import replace
from datetime import datetime, timedelta
from pathlib import Path

from fieldcam.camera.recording import Playback, RecordedCamera
from fieldcam.types import ImageU8, SideBySideFrame
from fieldcam.types.aiming import SUSPENDED_S

START_S = 0.375
"""Until then, the camera swings toward the tree, and the videos show only a blur."""
BREAK_S = 2.6
"""The hand has then gone about 35° around the cluster."""
FALSE_START_S = BREAK_S + SUSPENDED_S + 1
"""The time until the second try, which is longer than a loop waits for its tag."""


class DemoCamera(RecordedCamera):
    """A rendered video, which may play its beginning as a false start before it plays whole."""

    def __init__(
        self, path: Path, started_at: datetime, playback: Playback, has_false_start: bool
    ) -> None:
        super().__init__(path, started_at, playback, simulated=True)
        self._is_false_start = has_false_start
        self._delay_s = 0.0

    def read_frame(self) -> tuple[float, ImageU8] | None:
        """Return the next frame, with a time that goes on when the video starts again."""
        if self._is_false_start and self.time_s >= BREAK_S:
            self._is_false_start = False
            self._delay_s = FALSE_START_S
            self.rewind()
        while (frame := super().read_frame()) is not None:
            time_s, image = frame
            if time_s >= START_S:
                return time_s + self._delay_s, image
        return None

    def capture(self, deadline_s: float, at_s: float | None = None) -> SideBySideFrame:
        """Return the current frame. That of a false start is dated before the video's start."""
        frame = super().capture(deadline_s, at_s)
        if self._is_false_start:
            return replace(frame, taken_at=frame.taken_at - timedelta(seconds=FALSE_START_S))
        return frame
