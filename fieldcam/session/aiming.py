"""Aiming: cues computed from previews, the shared preview files and automatic capture.

The worker looks for tags and fruitlets in each preview, unless it has a capture to analyze.

For other processes, `preview.pnm` holds the image as binary PGM or PPM, and `preview.json` holds
`at` (UTC), `due`, `read`, `place_mm`, `range_mm`, `zone`, `moved_mm`, `still`, `flash_ready`,
`working_range_mm`, `fruitlets`, `previous_count`, `ready` and `problem`. Each is replaced
atomically, the image first. Both are removed when aiming stops, and `at` reveals leftovers from a
crash.
"""

import hashlib
import json
import os
import threading
from concurrent.futures import CancelledError, Future
from contextlib import suppress
from dataclasses import astuple, dataclass, field, replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from time import monotonic
from typing import Any, Protocol

import msgspec
import numpy as np

from fieldcam._util import system
from fieldcam.errors import FieldcamError, ImageReadError
from fieldcam.io.images_raw import decode_raw, encode_raw
from fieldcam.session.calibration import CameraCalibration
from fieldcam.types import ClusterState, Expectation, ImageU8, Preview, WorkingRange
from fieldcam.types.events import Listener, Previewed, PreviewStopped
from fieldcam.types.state import (
    CameraState,
    Cue,
    PreviewFruitlet,
    PreviewResult,
    WalkState,
    compute_cue,
)

IMAGE_NAME, CUE_NAME = "preview.pnm", "preview.json"
RUNTIME_DIR_VARIABLE = "XDG_RUNTIME_DIR"
BUSY_MESSAGE = "The analysis is busy."
REQUIRED_PREVIEWS = 2
"""The number of consecutive good previews required, which take about a second."""
MAX_EXTRA_PREVIEWS = 5
"""Automatic capture waits this many more (2 s) for a missing fruitlet, which may have dropped."""
IDLE_AFTER_S = 120.0
"""If the view has not changed for this long, the camera has been put down."""
MIN_CHANGE = 6.0
"""The mean difference between two previews, in gray levels, that is more than noise."""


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
            "fruitlets": msgspec.to_builtins(cue.fruitlets),
            "previous_count": cue.previous_count,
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
        fruitlets=msgspec.convert(document["fruitlets"], tuple[PreviewFruitlet, ...] | None),
        previous_count=document["previous_count"],
    )


class PreviewAnalyzer(Protocol):
    """A service that finds tags and fruitlets in previews."""

    def analyze_preview(
        self, preview: Preview, expectation: Expectation, calibration: Path | None
    ) -> Future[PreviewResult]:
        """Queue a preview, canceling an older one that has not started."""

    def cancel_previews(self) -> None:
        """Cancel all previews, even one that has started."""


class Aiming:
    """A source of aiming cues. The camera thread calls `start`, `show` and `stop`."""

    def __init__(
        self,
        file: PreviewFile,
        analyzer: PreviewAnalyzer,
        notify: Listener,
        calibration: CameraCalibration | None = None,
    ) -> None:
        """Pass `calibration` with each preview if the analyzer does not know the camera."""
        self._file, self._analyzer, self._notify = file, analyzer, notify
        self._calibration = calibration
        self._lock = threading.Lock()
        self.expected = Expectation()
        """The current cluster, which the walk sets."""
        self._last: Cue | None = None
        self._unfinished: list[Future[PreviewResult]] = []
        self._view: ImageU8 | None = None
        self._moved_s = monotonic()
        self.is_live = False
        """Whether previews are on."""

    def start(self) -> None:
        """Turn previews on and reset the idle timer."""
        self.is_live, self._moved_s = True, monotonic()

    def show(self, preview: Preview) -> None:
        """Start analyzing a preview, and publish it when its cues are known."""
        before, self._view = self._view, preview.left[::8, ::8]
        if (
            before is None
            or before.shape != self._view.shape
            or np.abs(self._view.astype(int) - before).mean() > MIN_CHANGE
        ):
            self._moved_s = monotonic()
        expected = self.expected
        calibration = None if self._calibration is None else self._calibration.file
        pending = self._analyzer.analyze_preview(preview, expected, calibration)
        with self._lock:
            self._unfinished.append(pending)
        pending.add_done_callback(partial(self._publish, preview, expected))

    def give_way(self) -> None:
        """Drop the unfinished previews, because a capture needs the CPU. Any thread may call it."""
        with self._lock:
            self._unfinished.clear()
        self._analyzer.cancel_previews()

    def stop(self) -> None:
        """Stop analyzing and publishing previews, and remove their files."""
        self.give_way()
        with self._lock, suppress(OSError):
            self.is_live, self._last = False, None
            self._file.remove()

    def stop_if_idle(self) -> None:
        """Stop and report it if the camera seems to have been put down, to save the battery."""
        if monotonic() - self._moved_s > IDLE_AFTER_S:
            self.stop()
            self._notify(PreviewStopped())

    def _publish(
        self, preview: Preview, expected: Expectation, done: Future[PreviewResult]
    ) -> None:
        """Send a preview and its cues to the listener and to the files for other processes."""
        cue = Cue(expected.tag_id, flash_ready=preview.flash_ready, problem=BUSY_MESSAGE)
        try:
            with suppress(CancelledError):
                cue = compute_cue(expected, done.result(), self._last, preview.flash_ready)
        except FieldcamError as error:
            cue = replace(cue, problem=str(error))
        with self._lock, suppress(OSError):  # A write error affects only other processes.
            if done not in self._unfinished:
                return
            self._unfinished.remove(done)
            # A slow CPU skips previews while it analyzes an older one, whose cues will follow.
            if done.cancelled() and self._unfinished:
                return
            self._last = cue
            self._file.write_image(preview.left)
            self._file.write_cue(cue)
        self._notify(Previewed(preview.left, cue))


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

        This requires `REQUIRED_PREVIEWS` consecutive ready previews of the current cluster, and up
        to `MAX_EXTRA_PREVIEWS` more while a fruitlet is missing.
        """
        if state.tag_id != self._tag_id:
            self._tag_id, self._streak = state.tag_id, 0
        is_good = (
            cue.ready and cue.expected_tag == state.tag_id and state.camera is CameraState.READY
        )
        self._streak = self._streak + 1 if is_good else 0
        required = REQUIRED_PREVIEWS + MAX_EXTRA_PREVIEWS * cue.lacks_fruitlets
        if not self.on or self._streak < required or not self.is_eligible(state):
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
