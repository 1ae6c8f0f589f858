"""The live preview: its frame rate, and the files that share it with other processes.

`preview.pnm` holds a frame as binary PGM or PPM, and `preview.json` holds its `Cue`. Each is
replaced atomically, and both are removed when the preview ends. No frame is ever stored with the
photos.
"""

import hashlib
import math
import os
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from time import monotonic

import msgspec

from fieldcam._util import system
from fieldcam.errors import ImageReadError
from fieldcam.io.images_raw import decode_raw, encode_raw
from fieldcam.session.messages import Listener, Previewed
from fieldcam.types import ImageU8
from fieldcam.types.aiming import Cue, Guide

IMAGE_NAME, CUE_NAME = "preview.pnm", "preview.json"
RUNTIME_DIR_VARIABLE = "XDG_RUNTIME_DIR"
FRAME_S, IDLE_FRAME_S = 0.1, 1.0
"""The time between frames: normally, and when the camera is put down."""
IDLE_AFTER_S = 120.0
RESTING_PAN = 0.002
"""In image widths per frame. No hand holds a camera this still for long."""
SHARE_EVERY_S = 0.18


def get_preview_folder(data: Path) -> Path:
    """Return the folder in which the app for this data folder writes its preview.

    It is under `$XDG_RUNTIME_DIR` if that is set to an absolute path, or else in the data folder.
    """
    runtime_dir = Path(os.environ.get(RUNTIME_DIR_VARIABLE, ""))
    if not runtime_dir.is_absolute():
        return data / "runtime"
    # Two apps may run at the same time on different data folders.
    folder_hash = hashlib.sha256(os.fsencode(data.resolve())).hexdigest()[:8]
    return runtime_dir / "fieldcam" / folder_hash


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


class PreviewFeed:
    """The frames of a walk on their way to the screen and to other processes."""

    def __init__(self, file: PreviewFile, notify: Listener, frame_s: float = FRAME_S) -> None:
        self._file = file
        self._notify = notify
        self._frame_s = frame_s
        self._moved_s = monotonic()
        """When the camera last moved."""
        self._shown_guide: Guide | None = None
        """The guide of the last frame, or None if that was left out."""
        self._shared_s = -math.inf
        """When a frame was last written for other processes, or minus infinity if none was."""

    @property
    def frame_s(self) -> float:
        """The time between the starts of two frames, which is longer once the camera lies idle."""
        return IDLE_FRAME_S if monotonic() - self._moved_s > IDLE_AFTER_S else self._frame_s

    def show(self, frame: Previewed, is_behind: bool = False) -> None:
        """Send a frame to the screen, and write it for other processes every `SHARE_EVERY_S`.

        Also note whether the camera has moved, which keeps up the full frame rate. While the
        analysis `is_behind`, every other frame is left out unless it has a new guide, because
        drawing it would delay the verdict.
        """
        now_s = monotonic()
        motion = frame.cue.seen.motion
        # Without a motion, this frame has too little in common with the last one to compare them.
        may_have_moved = motion is None or math.hypot(*motion.pan) > RESTING_PAN
        if may_have_moved:
            self._moved_s = now_s
        is_due = not is_behind or frame.cue.guide is not self._shown_guide
        self._shown_guide = frame.cue.guide if is_due else None
        if not is_due:
            return
        self._notify(frame)
        if now_s - self._shared_s >= SHARE_EVERY_S:
            self._shared_s = now_s
            with suppress(OSError):  # A write error affects only other processes.
                self._file.write(frame.image, frame.cue)

    def clear(self) -> None:
        """Remove the shared files, and return to the full frame rate."""
        self._moved_s = monotonic()
        with suppress(OSError):
            self._file.remove()
