"""The live view: its frames, their motion and tags, and the files that share it.

Each frame goes to the screen at once. The worker looks for tags in some of them, unless it has a
photo to analyze. For other processes, `preview.pnm` holds such a frame as binary PGM or PPM, and
`preview.json` holds its `Cue`. Each is replaced atomically, and both are removed when the live view
ends. No frame is ever stored with the photos.
"""

import hashlib
import math
import os
import threading
from collections.abc import Callable
from concurrent.futures import CancelledError, Future
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from time import monotonic
from typing import Protocol

import msgspec
import numpy as np
from PIL import Image

from fieldcam._util import system
from fieldcam.errors import FieldcamError, ImageReadError
from fieldcam.io.images_raw import decode_raw, encode_raw
from fieldcam.session.calibration import CameraCalibration
from fieldcam.session.pilot import STEADY_PER_S
from fieldcam.types import Floats, ImageU8, Preview
from fieldcam.types.aiming import Cue, PreviewResult
from fieldcam.types.events import Listener, Previewed

IMAGE_NAME, CUE_NAME = "preview.pnm", "preview.json"
RUNTIME_DIR_VARIABLE = "XDG_RUNTIME_DIR"
FRAME_S, BUSY_FRAME_S, IDLE_FRAME_S = 0.1, 0.3, 1.0
"""The time between frames: normally, while a photo is analyzed, and when the camera is put down."""
IDLE_AFTER_S = 120.0
CUE_EVERY_S = 0.18
STALE_CUE_S = 1.0
THUMBNAIL_PX = (32, 24)
"""Small enough that a trembling hand moves the scene by less than a pixel per frame."""
TILES = 4


def get_preview_folder(data: Path) -> Path:
    """Return the folder in which the app for this data folder writes its preview."""
    configured = Path(os.environ.get(RUNTIME_DIR_VARIABLE, ""))
    if not configured.is_absolute():
        return data / "runtime"
    # Two apps may run at the same time on different data folders.
    mark = hashlib.sha256(os.fsencode(data.resolve())).hexdigest()[:8]
    return configured / "fieldcam" / mark


@dataclass(frozen=True, slots=True)
class PreviewFile:
    """The preview image and cue files in a folder, which is created if necessary."""

    folder: Path

    def write(self, image: ImageU8, cue: Cue) -> None:
        """Write an (h, w) or (h, w, 3) image and then its cue, or raise OSError."""
        self.folder.mkdir(parents=True, exist_ok=True)
        contents = {IMAGE_NAME: encode_raw(image), CUE_NAME: msgspec.json.encode(cue)}
        for name, content in contents.items():
            part = self.folder / f".{name}.part"
            part.write_bytes(content)
            system.rename(part, self.folder / name)

    def get_mtime_s(self) -> float | None:
        """Return when the cue was written, in Unix time, or None if there is none."""
        with suppress(OSError):
            return (self.folder / CUE_NAME).stat().st_mtime
        return None

    def load(self) -> Previewed | None:
        """Load the last preview, or return None if it cannot be read."""
        try:
            cue = msgspec.json.decode((self.folder / CUE_NAME).read_bytes(), type=Cue)
            return Previewed(decode_raw((self.folder / IMAGE_NAME).read_bytes(), IMAGE_NAME), cue)
        except (OSError, msgspec.DecodeError, ImageReadError):
            return None

    def remove(self) -> None:
        """Delete both files, or raise OSError."""
        for name in (CUE_NAME, IMAGE_NAME):
            (self.folder / name).unlink(missing_ok=True)


def make_thumbnail(image: ImageU8) -> Floats:
    """Reduce an (h, w) or (h, w, 3) image to `THUMBNAIL_PX`, regardless of its exposure."""
    gray = Image.fromarray(image).convert("L").convert("F")
    levels = np.asarray(gray.resize(THUMBNAIL_PX, Image.Resampling.BOX), np.float64)
    return np.asarray((levels - levels.mean()) / max(levels.std(), 1.0))


def estimate_shift(before: Floats, after: Floats) -> float:
    """Estimate how far the scene moved between two thumbnails, in image widths.

    The change is divided by the gradient, which saturates at about two thumbnail pixels. The median
    over tiles ignores a hand or a few leaves that move by themselves.
    """
    change, slope = np.abs(after - before), np.hypot(*np.gradient((before + after) / 2))
    shape = TILES, len(before) // TILES, TILES, -1
    changes, slopes = (each.reshape(shape).mean(axis=(1, 3)) for each in (change, slope))
    # A shift shows only the gradient's component along it, which averages 2 / pi of its length.
    return float(np.median(changes / (slopes + 0.01))) * math.pi / 2 / THUMBNAIL_PX[0]


class PreviewAnalyzer(Protocol):
    """A service that finds tags in previews."""

    def analyze_preview(self, preview: Preview, calibration: Path | None) -> Future[PreviewResult]:
        """Queue a preview behind all photos, canceling an older one that has not started."""


class Aiming:
    """The live view. The camera thread calls `start`, `show` and `stop`."""

    def __init__(
        self,
        file: PreviewFile,
        analyzer: PreviewAnalyzer,
        notify: Listener,
        steer: Callable[[Previewed], None],
        calibration: CameraCalibration | None = None,
    ) -> None:
        """Send each frame to `notify`, and each analyzed one to `steer`, which calls `publish`.

        `calibration` goes with each preview if the analyzer does not know the camera.
        """
        self._file, self._analyzer, self._calibration = file, analyzer, calibration
        self._notify, self._steer = notify, steer
        self._lock = threading.Lock()
        self._last: tuple[float, Floats] | None = None
        self._cue = -math.inf, Cue(PreviewResult())
        self._asked_s, self._moved_s, self._fastest_per_s = -math.inf, monotonic(), 0.0
        self.is_live = False
        self.is_yielding = False
        """Whether a photo is being analyzed, which needs the CPU more. The walk sets it."""

    @property
    def frame_s(self) -> float:
        """The time from the start of one frame to the start of the next."""
        if monotonic() - self._moved_s > IDLE_AFTER_S:
            return IDLE_FRAME_S
        return BUSY_FRAME_S if self.is_yielding else FRAME_S

    def start(self) -> None:
        """Turn the live view on."""
        self.is_live, self._moved_s = True, monotonic()

    def show(self, preview: Preview) -> None:
        """Send a frame to the screen, and have its tags read if that is due."""
        now_s, thumbnail = monotonic(), make_thumbnail(preview.left)
        if self._last is not None:
            elapsed_s = min(max(now_s - self._last[0], FRAME_S), BUSY_FRAME_S)
            motion_per_s = estimate_shift(self._last[1], thumbnail) / elapsed_s
            self._fastest_per_s = max(self._fastest_per_s, motion_per_s)
            if motion_per_s > STEADY_PER_S:
                self._moved_s = now_s
        self._last, (cued_s, cue) = (now_s, thumbnail), self._cue
        if now_s - cued_s > STALE_CUE_S + 2 * self.frame_s:
            cue = Cue(PreviewResult((), cue.seen.calibration))
        self._notify(Previewed(preview.left, cue))
        if now_s - self._asked_s >= CUE_EVERY_S and not self.is_yielding:
            calibration = None if self._calibration is None else self._calibration.file
            self._analyzer.analyze_preview(preview, calibration).add_done_callback(
                partial(self._pass_on, preview, self._fastest_per_s)
            )
            self._asked_s, self._fastest_per_s = now_s, 0.0

    def publish(self, image: ImageU8, cue: Cue) -> None:
        """Attach a cue to the frames that follow, and share it with other processes."""
        with self._lock, suppress(OSError):  # A write error affects only other processes.
            if self.is_live:
                self._cue = monotonic(), cue
                self._file.write(image, cue)

    def stop(self) -> None:
        """Turn the live view off, and remove its files."""
        with self._lock, suppress(OSError):
            self.is_live, self._cue = False, (-math.inf, self._cue[1])
            self._file.remove()

    def _pass_on(self, preview: Preview, motion_per_s: float, done: Future[PreviewResult]) -> None:
        with suppress(CancelledError, FieldcamError):  # The worker's status reports its failures.
            cue = Cue(done.result(), motion_per_s, preview.flash_ready)
            self._steer(Previewed(preview.left, cue))
