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
from fieldcam.values.cue import Cue, cue_of
from fieldcam.values.events import Listener, Previewed

BUSY = "The analysis is busy."


class Looker(Protocol):
    """A service that detects tags in previews."""

    def look(
        self, image: Path, shrunk: int, calibration: Path | None
    ) -> Future[tuple[TagPose, ...]]: ...


class Aiming:
    """A source of aiming cues. The camera thread calls `show` and `stop`."""

    def __init__(
        self,
        file: PreviewFile,
        looker: Looker,
        tell: Listener,
        calibration: CameraCalibration | None = None,
    ) -> None:
        """Pass `calibration` with each preview if the detector does not know the camera."""
        self._file, self._looker, self._tell = file, looker, tell
        self._calibration = calibration
        self._lock, self._live = threading.Lock(), False
        self._asked: Future[tuple[TagPose, ...]] | None = None
        self._last: Cue | None = None
        self.due: int | None = None
        """The expected tag, which the walk sets."""

    def show(self, preview: Preview) -> None:
        """Publish a preview once its cue is computed, or at once if no cue is possible."""
        self._live = True
        if self._asked is not None and not self._asked.done():
            self._told(preview, self._blind(preview, BUSY))
            return
        try:
            image = self._file.keep_image(preview.left)
        except OSError as error:
            sentence = f"Cannot write the preview: {error.strerror}."
            self._told(preview, self._blind(preview, sentence))
            return
        calibration = None if self._calibration is None else self._calibration.file
        self._asked = self._looker.look(image, preview.shrunk, calibration)
        self._asked.add_done_callback(partial(self._looked, preview))

    def stop(self) -> None:
        """Stop publishing and remove the preview files."""
        with self._lock, suppress(OSError):
            self._live, self._last = False, None
            self._file.remove()

    def _looked(self, preview: Preview, done: Future[tuple[TagPose, ...]]) -> None:
        try:
            cue = cue_of(self.due, done.result(), self._last, preview.flash_ready)
        except CancelledError:
            cue = self._blind(preview, BUSY)
        except FieldcamError as error:
            cue = self._blind(preview, str(error))
        self._last = cue
        self._told(preview, cue)

    def _told(self, preview: Preview, cue: Cue) -> None:
        with self._lock, suppress(OSError):
            if not self._live:
                return  # Aiming stopped before detection finished.
            # A write error affects only other processes. The listener is notified anyway.
            self._file.keep_cue(cue)
        self._tell(Previewed(preview.left, cue))

    def _blind(self, preview: Preview, problem: str) -> Cue:
        return Cue(self.due, flash_ready=preview.flash_ready, problem=problem)
