"""The live preview: its rate, the analysis of its newest frame, and its way to the screen.

No frame is ever stored.
"""

import math
import threading
from collections import deque
from collections.abc import Callable
from dataclasses import replace
from time import monotonic

from fieldcam._util.crash_log import as_fieldcam_error
from fieldcam.camera.autocapture.machine import Pace
from fieldcam.season.queries.calibration import CameraCalibration
from fieldcam.types import Preview
from fieldcam.types.aiming import PREVIEW_INTERVAL_S, Guide, PreviewResult, RingSource
from fieldcam.worker.previews import PreviewAnalyzer
from fieldcam.workflows.walk.messages import Listener, Previewed, TaskFailed
from fieldcam.workflows.walk.shutter import CLOSE_TIMEOUT_S

FRAME_S, IDLE_FRAME_S = PREVIEW_INTERVAL_S, 1.0
"""The time between frames: normally, and when the camera is put down."""
WAITING_SLOWDOWN = 2.5
"""Frames are this much rarer while the operator waits for a list, which needs the cores."""
MAX_STRIDE = 3
"""The screen skips a frame for each view that awaits its analysis, but gets one in this many."""
MAX_RING_BACKLOG = 2
"""With more views waiting, there are no rings."""
LIVE_S = 1.8
"""How long a frame may look live. It is longer than any time between frames."""
IDLE_AFTER_S = 120.0
MAX_IDLE_PAN = 0.002
"""In image widths per frame. No hand holds a camera this still for long."""


class PreviewFeed:
    """The preview thread, which analyzes the newest frame and drops any that it has missed."""

    def __init__(
        self,
        analyzer: PreviewAnalyzer,
        notify: Listener,
        count_waiting_views: Callable[[], int],
        calibration: CameraCalibration | None = None,
        frame_s: float | None = FRAME_S,
    ) -> None:
        """Prepare the thread.

        Args:
            analyzer: Finds the tags and the motion in each preview.
            notify: Receives the frames for the screen, and any errors.
            count_waiting_views: Returns the number of views that await their analysis.
            calibration: The camera's calibration, or None if the analyzer knows it.
            frame_s: The time between frames. None is for a recording, which keeps its own pace and
                waits for the walk, so that any computer takes the same views from it.
        """
        self._analyzer = analyzer
        self._notify = notify
        self._count_waiting_views = count_waiting_views
        self._calibration = calibration
        self._frame_s = frame_s
        self._moved_s = monotonic()
        """When the camera last moved."""
        self._shown_guide: Guide | None = None
        self._unshown_frames = 0
        """The number of frames since the last that was shown."""
        self.interval_s: float | None = None
        """As in `Walk.set_preview`."""
        self._due_s = 0.0
        """When that interval requires the next frame."""
        self._last_error = ""
        """The last analysis's error message, to recognize a repeat."""
        self._newest: deque[Preview | None] = deque(maxlen=1)
        self._is_closed = False
        self._changed = threading.Condition()
        self._thread = threading.Thread(target=self._run, name="previews", daemon=True)

    def start(self, on_preview: Callable[[Preview | None, PreviewResult | None], None]) -> None:
        """Start the thread. `on_preview` gets each analyzed frame, or None twice for a lost one."""
        self._on_preview = on_preview
        self._thread.start()

    @property
    def is_alive(self) -> bool:
        """Whether the preview thread is running."""
        return self._thread.is_alive()

    @property
    def is_recording(self) -> bool:
        """Whether the frames are a recording's, which waits for the walk."""
        return self._frame_s is None

    def choose_interval_s(self, pace: Pace, is_settled: bool = True) -> float | None:
        """Return the time between frames, or None if no frame is wanted now.

        `is_settled` says whether the walk has done everything that the last frame caused.
        """
        if pace is Pace.OFF:
            self._moved_s = monotonic()  # The preview comes back at its full rate.
            return None
        if self._frame_s is None:
            return 0.0 if is_settled else None
        if monotonic() - self._moved_s > IDLE_AFTER_S:
            return IDLE_FRAME_S
        return WAITING_SLOWDOWN * self._frame_s if pace is Pace.SLOW else self._frame_s

    def offer(self, preview: Preview | None) -> None:
        """Replace any frame that is still waiting. Only a recording waits for the analysis."""
        if self.is_recording:
            self._handle(preview)
            return
        with self._changed:
            self._newest.append(preview)
            self._changed.notify()

    def follow(self, source: RingSource | None) -> None:
        """Give the next frames rings, unless catching up with a late list would delay the next."""
        self._analyzer.follow(source if self._count_waiting_views() <= MAX_RING_BACKLOG else None)

    def show(self, frame: Previewed) -> None:
        """Send a frame to the screen, with the time at which it stops being live.

        Also note whether the camera has moved, which keeps up the full frame rate. A frame with a
        new guide is always sent. Others are sent at the screen's interval if it has one, and
        otherwise less often while the analysis is behind, because drawing delays the verdict.
        """
        now_s = monotonic()
        motion = frame.cue.seen.motion
        # Without a motion, this frame has too little in common with the last one to compare them.
        may_have_moved = motion is None or math.hypot(*motion.pan) > MAX_IDLE_PAN
        if may_have_moved:
            self._moved_s = now_s
        self._unshown_frames += 1
        if self.interval_s is None:
            is_due = self._unshown_frames >= min(self._count_waiting_views() + 1, MAX_STRIDE)
        elif is_due := now_s >= self._due_s:
            # A frame rarely comes just when one is due, so the next makes up for the delay.
            self._due_s = max(self._due_s + self.interval_s, now_s)
        if is_due or frame.cue.guide is not self._shown_guide:
            self._shown_guide = frame.cue.guide
            self._unshown_frames = 0
            self._notify(replace(frame, expires_s=now_s + LIVE_S))

    def close(self) -> None:
        """Stop the thread and the analyzer."""
        with self._changed:
            self._is_closed = True
            self._changed.notify()
        self._thread.join(CLOSE_TIMEOUT_S)
        self._analyzer.close()

    def _run(self) -> None:
        while True:
            with self._changed:
                self._changed.wait_for(lambda: self._newest or self._is_closed)
                if self._is_closed:
                    return
                preview = self._newest.pop()
            self._handle(preview)

    def _handle(self, preview: Preview | None) -> None:
        try:
            self._on_preview(preview, None if preview is None else self._analyze(preview))
        except Exception as error:
            self._notify(TaskFailed(as_fieldcam_error(error)))

    def _analyze(self, preview: Preview) -> PreviewResult:
        """Return the tags and the motion in a preview.

        If the analysis fails, return an empty result so that the frame is still shown. An error
        that repeats is reported only the first time.
        """
        try:
            calibration = None if self._calibration is None else self._calibration.file
            seen = self._analyzer.analyze(preview, calibration)
        except Exception as error:
            if str(error) != self._last_error and not self._is_closed:
                self._notify(TaskFailed(as_fieldcam_error(error)))
            self._last_error = str(error)
            return PreviewResult()
        self._last_error = ""
        return seen
