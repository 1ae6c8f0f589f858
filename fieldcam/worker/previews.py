"""The process that analyzes live previews.

It is separate from the analysis worker, so that choosing views never waits for the networks.
"""

from __future__ import annotations

from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Protocol

from fieldcam._util.subprocesses import FunctionProcess, SubprocessExitedError
from fieldcam.errors import AnalysisError
from fieldcam.types import Calibration, Preview
from fieldcam.types.aiming import ImageMotion, PreviewResult, RingSource
from fieldcam.types.state import WorkerConfig

if TYPE_CHECKING:
    from fieldcam.vision.live_rings import RingFollower
    from fieldcam.vision.previews import PreviewSequence

TIMEOUT_S = 20.0
"""The first preview includes loading OpenCV, while the worker loads its networks."""


class PreviewAnalyzer(Protocol):
    """A service that analyzes one camera's previews, in order."""

    def analyze(self, preview: Preview, calibration: Path | None) -> PreviewResult:
        """Return a preview's tags and motion. `calibration` overrides the configured one."""

    def follow(self, source: RingSource | None) -> None:
        """Give the next previews rings on a list's fruitlets, or none. Any thread may call this."""

    def close(self) -> None:
        """Release its resources."""


class PreviewProcess:
    """A `PreviewAnalyzer` for one thread, whose subprocess starts on demand and after a crash."""

    def __init__(self, config: WorkerConfig) -> None:
        self._config = config
        self._process: FunctionProcess | None = None
        self._last: tuple[Preview, Calibration | Path | None, PreviewResult] | None = None
        """The last preview, with its calibration and its result."""
        self._source: RingSource | None = None
        self._keeps_frames = False
        """Whether rings may be wanted, which start at an earlier frame."""

    def follow(self, source: RingSource | None) -> None:
        """Give the next previews rings on a list's fruitlets, or none. Any thread may call this."""
        self._source = source
        self._keeps_frames = True

    def analyze(self, preview: Preview, calibration: Calibration | Path | None) -> PreviewResult:
        """Return a preview's tags and its motion since the previous one.

        Raises:
            AnalysisError: If the subprocess crashes or hangs.
            CalibrationError: If the calibration cannot be used for this camera.
        """
        if self._last is not None:
            last_preview, last_calibration, result = self._last
            if preview is last_preview and calibration == last_calibration:  # A video is paused.
                return replace(result, motion=ImageMotion())
        camera = calibration or self._config.camera
        tag_size_mm = self._config.settings.tag_size_mm
        arguments = preview, camera, tag_size_mm, self._keeps_frames, self._source
        try:
            self._process = self._process or FunctionProcess()
            result = self._process.call(_analyze, *arguments, timeout_s=TIMEOUT_S)
        except (OSError, SubprocessExitedError) as error:  # A timeout is an OSError.
            self.close()
            raise AnalysisError(
                "The live preview could not be analyzed.", "Space still takes a photo."
            ) from error
        self._last = preview, calibration, result
        return result

    def close(self) -> None:
        """End the subprocess."""
        process = self._process
        self._process = None
        if process is not None:
            process.close()


def _analyze(
    preview: Preview,
    calibration: Calibration | Path | None,
    tag_size_mm: float,
    keeps_frames: bool,
    source: RingSource | None,
) -> PreviewResult:
    from fieldcam.vision.calibration.rectification import as_gray, load_cached_camera
    from fieldcam.vision.live_rings import LiveFrame

    sequence, follower = _get_state()
    camera = None if calibration is None else load_cached_camera(calibration, preview.full_px)
    gray = as_gray(preview.left)
    rectified = None if camera is None else camera.calibration
    seen = sequence.analyze(gray, preview.downsample, rectified, tag_size_mm, preview.time_s)
    if not keeps_frames:
        return seen
    frame = LiveFrame(
        preview.time_s, preview.left, preview.downsample, seen.motion, seen.central_tag
    )
    return replace(seen, rings=follower.follow(frame, source, camera))


@cache
def _get_state() -> tuple[PreviewSequence, RingFollower]:
    import cv2

    from fieldcam.vision.live_rings import RingFollower
    from fieldcam.vision.previews import PreviewSequence

    cv2.setNumThreads(1)  # The networks need the cores.
    return PreviewSequence(), RingFollower()
