"""A short trial of the attached camera, for `fieldcam doctor` and `fieldcam camera probe`.

It streams as a walk does, while another process analyzes views, and then takes one photo.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from threading import Event
from time import monotonic, sleep
from typing import TYPE_CHECKING

from fieldcam._util import system
from fieldcam._util.cores import BACKGROUND_NICENESS, count_walk_threads
from fieldcam._util.subprocesses import FunctionProcess, SubprocessExitedError
from fieldcam.camera import log
from fieldcam.camera.discovery import CameraFinder
from fieldcam.camera.grab import GrabbedPair, grab_pairs
from fieldcam.camera.interface import CAPTURE_TIMEOUT_S, StereoCamera, StreamStatus
from fieldcam.camera.rig.device import UsbStereoRig
from fieldcam.camera.uvc.camera import UvcCamera
from fieldcam.errors import FieldcamError, IncompleteFrameError
from fieldcam.types import Preview
from fieldcam.types.aiming import PREVIEW_INTERVAL_S
from fieldcam.types.state import WorkerConfig
from fieldcam.worker.previews import PreviewProcess

if TYPE_CHECKING:
    from fieldcam.vision.pipeline import Pipeline

STREAM_S = 3.0
ANALYSIS_TIMEOUT_S = 60.0


@dataclass(slots=True)
class CameraCheck:
    """The findings so far. None means that the trial did not get that far."""

    notes: tuple[str, ...] = ()
    errors: list[FieldcamError] = field(default_factory=list)
    frames_per_s: float | None = None
    previews_per_s: float | None = None
    """The rate of the previews that were analyzed."""
    view_s: float | None = None
    """The time that the analysis of a view took meanwhile."""
    photo: GrabbedPair | None = None
    """The measurements of the test photo, whose files were temporary."""
    images: dict[str, bytes] = field(default_factory=dict)
    """The content of those files, by name."""
    status: StreamStatus | None = None
    log: str = ""


def check_camera(
    data: Path | None, open_camera: Callable[[], UvcCamera | UsbStereoRig] | None = None
) -> CameraCheck:
    """Try a camera, by default that of a walk in a data folder. Errors are part of the result."""
    open_camera = open_camera or CameraFinder(data).open
    check = CameraCheck()
    with TemporaryDirectory() as name:
        folder = Path(name)
        with log.camera_log(folder), _recording_errors(check), open_camera() as camera:
            check.notes = camera.notes
            with _recording_errors(check):
                _stream(camera, data, check)
            with _recording_errors(check):
                (check.photo,) = grab_pairs(camera, folder, tag_id=0, count=1)
                check.images["left.png"] = check.photo.file.left.read_bytes()
                check.images["right.png"] = check.photo.file.right.read_bytes()
            check.status = camera.read_status()
        with suppress(FileNotFoundError):
            check.log = (folder / log.FILE_NAME).read_text(errors="replace")
    return check


@contextmanager
def _recording_errors(check: CameraCheck) -> Iterator[None]:
    try:
        yield
    except FieldcamError as error:
        if all(error.message != known.message for known in check.errors):
            check.errors.append(error)


def _stream(camera: UvcCamera | UsbStereoRig, data: Path | None, check: CameraCheck) -> None:
    """Measure the rates. As in a walk, one preview is analyzed while the next is taken."""
    with (
        _analyzing_views(data) as view_times_s,
        closing(PreviewProcess(WorkerConfig(None))) as analyzer,
        ThreadPoolExecutor(1) as pool,
    ):
        if (first := _take_preview(camera)) is not None:
            analyzer.analyze(first, None)  # This loads the libraries.
        delivered = camera.read_status().delivered
        analysis = None
        analyzed = 0
        started_s = monotonic()
        while (began_s := monotonic()) < started_s + STREAM_S:
            if (preview := _take_preview(camera)) is not None:
                if analysis is not None:
                    analysis.result()
                analysis = pool.submit(analyzer.analyze, preview, None)
                analyzed += 1
            sleep(max(began_s + PREVIEW_INTERVAL_S - monotonic(), 0))
        took_s = monotonic() - started_s
        check.frames_per_s = (camera.read_status().delivered - delivered) / took_s
        check.previews_per_s = analyzed / took_s
    if view_times_s:
        check.view_s = median(view_times_s)


def _take_preview(camera: StereoCamera) -> Preview | None:
    with suppress(IncompleteFrameError):  # The driver counts these.
        return camera.preview(CAPTURE_TIMEOUT_S)
    return None


@contextmanager
def _analyzing_views(data: Path | None) -> Iterator[list[float]]:
    """Keep the networks busy, and yield a list that gets each view's time in seconds.

    It stays empty if the networks fail, which must not keep the camera from being tried.
    """
    times_s: list[float] = []
    has_started = Event()
    should_stop = Event()

    def analyze_views() -> None:
        try:
            with (
                suppress(FieldcamError, OSError, SubprocessExitedError),
                FunctionProcess() as worker,
            ):
                worker.call(_time_view_s, data, timeout_s=ANALYSIS_TIMEOUT_S)
                has_started.set()
                while not should_stop.is_set():
                    times_s.append(worker.call(_time_view_s, data, timeout_s=ANALYSIS_TIMEOUT_S))
        finally:
            has_started.set()

    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(analyze_views)
        try:
            has_started.wait()
            yield times_s
        finally:
            should_stop.set()
        running.result()


# The remaining code runs in the subprocess.


def _time_view_s(data: Path | None) -> float:
    from fieldcam.vision.self_test import SAMPLE_CAMERA, load_sample_pair

    started_s = monotonic()
    _load_pipeline(data).analyze(load_sample_pair(), SAMPLE_CAMERA)
    return monotonic() - started_s


@cache
def _load_pipeline(data: Path | None) -> Pipeline:
    from fieldcam.vision.model_registry import find_models
    from fieldcam.vision.provider_selection import load_pipeline

    system.lower_priority(BACKGROUND_NICENESS)
    return load_pipeline(find_models(data), count_walk_threads())
