"""Aiming: cues computed from previews, the shared preview files and automatic capture.

The worker looks for tags in each preview unless it is busy.

For other processes, `preview.pnm` holds the image as binary PGM or PPM, and `preview.json` holds
`at` (UTC), `due`, `read`, `place_mm`, `range_mm`, `zone`, `moved_mm`, `still`, `flash_ready`,
`ready` and `problem`. Each is replaced atomically, the image first. Both are removed when aiming
stops, and `at` reveals leftovers from a crash.
"""

import threading
from concurrent.futures import CancelledError, Future
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Protocol

from fieldcam.camera.preview import Preview
from fieldcam.errors import FieldcamError
from fieldcam.session.aim.preview_file import PreviewFile
from fieldcam.session.calibrating import CameraCalibration
from fieldcam.values import TagPose
from fieldcam.values.cue import Cue, compute_cue
from fieldcam.values.events import Listener, Previewed

BUSY_MESSAGE = "The analysis is busy."


class PreviewDetector(Protocol):
    """A service that detects tags in previews."""

    def find_tags(
        self, image: Path, shrunk: int, calibration: Path | None
    ) -> Future[tuple[TagPose, ...]]: ...


class Aiming:
    """A source of aiming cues. The camera thread calls `show` and `stop`."""

    def __init__(
        self,
        file: PreviewFile,
        detector: PreviewDetector,
        notify: Listener,
        calibration: CameraCalibration | None = None,
    ) -> None:
        """Pass `calibration` with each preview if the detector does not know the camera."""
        self._file, self._detector, self._notify = file, detector, notify
        self._calibration = calibration
        self._lock, self._live = threading.Lock(), False
        self._pending: Future[tuple[TagPose, ...]] | None = None
        self._last: Cue | None = None
        self.expected_tag: int | None = None
        """The expected tag, which the walk sets."""

    def show(self, preview: Preview) -> None:
        """Publish a preview once its cue is computed, or at once if no cue is possible."""
        self._live = True
        if self._pending is not None and not self._pending.done():
            self._publish(preview, self._make_empty_cue(preview, BUSY_MESSAGE))
            return
        try:
            image = self._file.write_image(preview.left)
        except OSError as error:
            message = f"Cannot write the preview: {error.strerror}."
            self._publish(preview, self._make_empty_cue(preview, message))
            return
        calibration = None if self._calibration is None else self._calibration.file
        self._pending = self._detector.find_tags(image, preview.downsample, calibration)
        self._pending.add_done_callback(partial(self._handle_detection, preview))

    def stop(self) -> None:
        """Stop publishing and remove the preview files."""
        with self._lock, suppress(OSError):
            self._live, self._last = False, None
            self._file.remove()

    def _handle_detection(self, preview: Preview, done: Future[tuple[TagPose, ...]]) -> None:
        try:
            cue = compute_cue(self.expected_tag, done.result(), self._last, preview.flash_ready)
        except CancelledError:
            cue = self._make_empty_cue(preview, BUSY_MESSAGE)
        except FieldcamError as error:
            cue = self._make_empty_cue(preview, str(error))
        self._last = cue
        self._publish(preview, cue)

    def _publish(self, preview: Preview, cue: Cue) -> None:
        with self._lock, suppress(OSError):
            if not self._live:
                return  # Aiming stopped before detection finished.
            # A write error affects only other processes. The listener is notified anyway.
            self._file.write_cue(cue)
        self._notify(Previewed(preview.left, cue))

    def _make_empty_cue(self, preview: Preview, problem: str) -> Cue:
        return Cue(self.expected_tag, flash_ready=preview.flash_ready, problem=problem)
