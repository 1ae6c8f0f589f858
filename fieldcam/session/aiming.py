"""Aiming: cues computed from previews, the shared preview files and automatic capture.

The worker looks for tags in each preview unless it is busy.

For other processes, `preview.pnm` holds the image as binary PGM or PPM, and `preview.json` holds
`at` (UTC), `due`, `read`, `place_mm`, `range_mm`, `zone`, `moved_mm`, `still`, `flash_ready`,
`working_range_mm`, `ready` and `problem`. Each is replaced atomically, the image first. Both are
removed when aiming stops, and `at` reveals leftovers from a crash.
"""

import hashlib
import json
import os
import threading
from concurrent.futures import CancelledError, Future
from contextlib import suppress
from dataclasses import astuple, dataclass, field
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any, Protocol

from fieldcam._util import system
from fieldcam.camera.interface import Preview
from fieldcam.errors import FieldcamError, ImageReadError
from fieldcam.io.images_raw import decode_raw, encode_raw
from fieldcam.session.calibration import CameraCalibration
from fieldcam.types import ClusterState, ImageU8, WorkingRange
from fieldcam.types.events import Listener, Previewed
from fieldcam.types.state import CameraState, Cue, PreviewTags, WalkState, compute_cue

IMAGE_NAME, CUE_NAME = "preview.pnm", "preview.json"
RUNTIME_DIR_VARIABLE = "XDG_RUNTIME_DIR"
BUSY_MESSAGE = "The analysis is busy."
REQUIRED_PREVIEWS = 2
"""The number of consecutive good previews required, which take about a second."""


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

    def write_image(self, image: ImageU8) -> Path:
        """Write an (h, w) or (h, w, 3) image and return its path, or raise OSError."""
        return self._write(IMAGE_NAME, encode_raw(image))

    def write_cue(self, cue: Cue) -> Path:
        """Write the aiming feedback (tags seen, range, steadiness) as JSON and return its path.

        Raises:
            OSError: If the file cannot be written.
        """
        document = {
            "at": datetime.now(UTC).isoformat(timespec="milliseconds"),
            "due": cue.expected_tag,
            "read": cue.visible_tags,
            "place_mm": cue.position_mm,
            "range_mm": None if cue.range_mm is None else round(cue.range_mm, 1),
            "working_range_mm": cue.working_range and astuple(cue.working_range),
            "zone": cue.zone,
            "moved_mm": None if cue.moved_mm is None else round(cue.moved_mm, 1),
            "still": cue.still,
            "flash_ready": cue.flash_ready,
            "ready": cue.ready,
            "problem": cue.problem,
        }
        return self._write(CUE_NAME, json.dumps(document).encode() + b"\n")

    def get_mtime_s(self) -> float | None:
        """Return when the aiming feedback file was written, in Unix time, or None if missing."""
        with suppress(OSError):
            return (self.folder / CUE_NAME).stat().st_mtime
        return None

    def load(self) -> Previewed | None:
        """Load the last preview, or return None if it cannot be read."""
        try:
            document = json.loads((self.folder / CUE_NAME).read_bytes())
            image = decode_raw((self.folder / IMAGE_NAME).read_bytes(), IMAGE_NAME)
            return Previewed(image, _parse_cue(document))
        except (OSError, ValueError, KeyError, TypeError, ImageReadError):
            return None

    def remove(self) -> None:
        """Delete the preview image and aiming feedback files, or raise OSError."""
        for name in (CUE_NAME, IMAGE_NAME):
            (self.folder / name).unlink(missing_ok=True)

    def _write(self, name: str, content: bytes) -> Path:
        """Atomically replace a file in the preview folder and return its path."""
        self.folder.mkdir(parents=True, exist_ok=True)
        path, part = self.folder / name, self.folder / f".{name}.part"
        part.write_bytes(content)
        system.rename(part, path)
        return path


def _parse_cue(document: dict[str, Any]) -> Cue:
    """Parse the JSON aiming feedback that `PreviewFile.write_cue` wrote."""
    position_mm, limits_mm = document["place_mm"], document["working_range_mm"]
    return Cue(
        expected_tag=document["due"],
        visible_tags=tuple(document["read"]),
        position_mm=None if position_mm is None else tuple(position_mm),
        moved_mm=document["moved_mm"],
        flash_ready=document["flash_ready"],
        problem=document["problem"],
        working_range=None if limits_mm is None else WorkingRange(*limits_mm),
    )


class PreviewDetector(Protocol):
    """A service that detects tags in previews."""

    def find_tags(self, image: Path, shrunk: int, calibration: Path | None) -> Future[PreviewTags]:
        """Start detecting the tags in a preview image that was downsampled by `shrunk`."""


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
        self._pending: Future[PreviewTags] | None = None
        self._last: Cue | None = None
        self.expected_tag: int | None = None
        """The expected tag, which the walk sets."""

    def show(self, preview: Preview) -> None:
        """Start tag detection on a preview and publish it with the resulting aiming feedback.

        If the detector is busy or the image cannot be written, the preview is published at once
        with a problem message instead.
        """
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

    def _handle_detection(self, preview: Preview, done: Future[PreviewTags]) -> None:
        """Compute the aiming feedback from a finished tag detection and publish the preview."""
        try:
            cue = compute_cue(self.expected_tag, done.result(), self._last, preview.flash_ready)
        except CancelledError:
            cue = self._make_empty_cue(preview, BUSY_MESSAGE)
        except FieldcamError as error:
            cue = self._make_empty_cue(preview, str(error))
        self._last = cue
        self._publish(preview, cue)

    def _publish(self, preview: Preview, cue: Cue) -> None:
        """Write the aiming feedback file and notify the listener, unless aiming has stopped."""
        with self._lock, suppress(OSError):
            if not self._live:
                return  # Aiming stopped before detection finished.
            # A write error affects only other processes. The listener is notified anyway.
            self._file.write_cue(cue)
        self._notify(Previewed(preview.left, cue))

    def _make_empty_cue(self, preview: Preview, problem: str) -> Cue:
        """Return aiming feedback that has no detected tags and reports `problem`."""
        return Cue(self.expected_tag, flash_ready=preview.flash_ready, problem=problem)


@dataclass(slots=True)
class AutoCapture:
    """A trigger that fires once per cluster when the cues stay good. It is off by default."""

    on: bool = False
    _fired: set[int] = field(default_factory=set)
    _tag_id: int | None = None
    _streak: int = 0
    """The number of consecutive good previews at the current cluster."""

    def toggle(self) -> None:
        """Turn automatic capture on or off."""
        self.on, self._streak = not self.on, 0

    def is_eligible(self, state: WalkState) -> bool:
        """Return whether the current cluster can still be captured automatically.

        It cannot if it has a capture, or if it is new, because a new tag stays in view.
        """
        new = state.tag_id is None
        return not new and state.tag_id not in self._fired and state.shown is None

    def should_fire(self, cue: Cue, state: WalkState) -> bool:
        """Record one preview's aiming feedback and return whether to capture automatically.

        This requires `REQUIRED_PREVIEWS` consecutive ready previews of the current cluster.
        """
        if state.tag_id != self._tag_id:
            self._tag_id, self._streak = state.tag_id, 0
        is_good = (
            cue.ready and cue.expected_tag == state.tag_id and state.camera is CameraState.READY
        )
        self._streak = self._streak + 1 if is_good else 0
        if not self.on or self._streak < REQUIRED_PREVIEWS or not self.is_eligible(state):
            return False
        if state.tag_id is not None:
            self._fired.add(state.tag_id)
        self._streak = 0
        return True


def has_advanced(before: WalkState, state: WalkState) -> bool:
    """Return whether the walk just accepted a cluster and moved to one without a capture.

    `before` and `state` are the previous and the current walk state.
    """
    if before.tag_id is None or state.tag_id in (None, before.tag_id) or state.shown is not None:
        return False
    stops = (walk.route.find_stop(before.tag_id) for walk in (before, state))
    then, now = (stop is not None and stop.state is ClusterState.ACCEPTED for stop in stops)
    return now and not then
