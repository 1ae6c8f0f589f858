"""The vision backend of the worker process, which the UI process never imports."""

import functools
from collections import deque
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

import cv2
import numpy as np

from fieldcam._util.cores import count_opencv_threads, count_threads
from fieldcam.errors import CalibrationError, InputError
from fieldcam.formats.damage import find_damaged_sides
from fieldcam.formats.images import decode_stored
from fieldcam.storage.store.captures import CaptureContent, load_raw, read_capture
from fieldcam.types import (
    AnalysisResult,
    Calibration,
    Detection,
    Expectation,
    SavedCapture,
    Settings,
    StereoPair,
)
from fieldcam.types.images import SavedPass
from fieldcam.types.pass_results import AnyResult, PassResult
from fieldcam.types.results import PointPx, SpanPx
from fieldcam.types.state import WorkerConfig
from fieldcam.vision.calibration.rectification import (
    CalibratedCamera,
    demosaic_pair,
    load_cached_camera,
    load_calibrated_camera,
)
from fieldcam.vision.model_registry import find_models, verify_model
from fieldcam.vision.pipeline import Pipeline
from fieldcam.vision.provider_selection import load_pipeline

_WARM_UP_CALIBRATION = Calibration(320, 240, 380.0, 160.0, 120.0, 60.0)
LoadedPair = tuple[StereoPair, Calibration]
"""A checked and rectified pair, with its calibration."""


class VisionBackend:
    """A backend that analyzes saved pairs, caching networks and rectification maps."""

    def __init__(self, setup: WorkerConfig) -> None:
        self._setup = setup
        self._loader = ThreadPoolExecutor(1)
        self._preloads: deque[tuple[SavedCapture, Future[LoadedPair]]] = deque(maxlen=2)
        """The pair that is about to be analyzed, and the one after it."""

    def warm_up(self) -> None:
        """Load the large networks by analyzing a small blank pair."""
        gray = np.full(
            (_WARM_UP_CALIBRATION.height_px, _WARM_UP_CALIBRATION.width_px, 3), 90, np.uint8
        )
        self._pipeline.analyze(
            StereoPair(gray, gray), _WARM_UP_CALIBRATION, settings=self._setup.settings
        )
        _ = self.analyzer

    def analyze(self, saved: SavedCapture, expectation: Expectation) -> AnyResult:
        """Analyze a saved stereo pair, given the expected tag and fruitlet count."""
        for preload in self._preloads:
            preloaded, pair = preload
            if preloaded == saved:
                self._preloads.remove(preload)
                return self.analyzer.analyze_pair(saved, pair.result(), expectation)
        return self.analyzer.analyze(saved, expectation)

    def preload(self, saved: SavedCapture) -> None:
        """Load a stereo pair in another thread. `analyze` raises any error of that."""
        analyzer = self.analyzer
        pair = self._loader.submit(lambda: analyzer.prepare(read_capture(saved), saved.calibration))
        self._preloads.append((saved, pair))

    def measure_at(
        self, saved: SavedCapture, result: AnalysisResult, at_px: PointPx | SpanPx
    ) -> Detection | None:
        """Measure the fruit at a point or span of a capture, as `Pipeline.measure_at` does."""
        if saved.phone_pass is not None:
            raise InputError(
                "Measuring a fruit by hand needs stereo depth, which a phone's photo lacks.",
                "Enter its size by calipers, or film the cluster again.",
            )
        return self._pipeline.measure_at(self.analyzer.load_pair(saved), result, at_px)

    @functools.cached_property
    def _pipeline(self) -> Pipeline:
        """The analysis pipeline, whose networks are found and verified on first use."""
        models = find_models(self._setup.data, named=self._setup.models)
        for model in models.files:
            verify_model(model)
        threads = self._setup.threads or count_threads()
        cv2.setNumThreads(count_opencv_threads(threads))
        return load_pipeline(models, threads)

    @functools.cached_property
    def analyzer(self) -> CaptureAnalyzer:
        """The analyzer, created on first use."""
        return CaptureAnalyzer(self._pipeline, self._setup.camera, self._setup.settings)


class CaptureAnalyzer:
    """An analyzer that reloads each pair from disk, so that it sees what was saved."""

    def __init__(
        self, pipeline: Pipeline, camera: Calibration | Path | None, settings: Settings
    ) -> None:
        """Use `camera` for pairs that have no calibration of their own."""
        self._pipeline = pipeline
        self._camera = None if camera is None else load_calibrated_camera(camera)
        self._settings = settings

    def analyze(self, saved: SavedCapture, expectation: Expectation) -> AnyResult:
        """Load and analyze a saved stereo pair, using its block's tag size if one is set.

        `expectation` holds the expected tag and fruitlet count.
        """
        return self.analyze_content(read_capture(saved), saved.calibration, expectation)

    def analyze_content(
        self,
        content: CaptureContent,
        calibration: Path | None,
        expectation: Expectation,
    ) -> AnyResult:
        """Analyze a pair that was loaded from disk on this or another machine.

        `calibration` is the pair's own calibration file, if any. Any view of a phone's pass gives
        the result of the whole pass.
        """
        saved = content.saved
        if saved.phone_pass is not None:
            return self._analyze_pass(content, saved.phone_pass)
        return self.analyze_pair(saved, self.prepare(content, calibration), expectation)

    def prepare(self, content: CaptureContent, calibration: Path | None) -> LoadedPair:
        """Decode, check and rectify a stereo pair, which needs neither networks nor other views."""
        raw = content.decode_pair(decode_stored)
        pair = demosaic_pair(raw)
        files = {
            "left": (Path(content.saved.left.name), raw.left),
            "right": (Path(content.saved.right.name), raw.right),
        }
        camera = self._get_camera(calibration, pair.size_px)
        pair = replace(
            pair,
            torn=find_damaged_sides(files),
            other_camera=camera.differs_from(raw.serials),
            has_flash=raw.has_flash,
            is_one_frame=raw.pixel_format.is_side_by_side,
        )
        return camera.rectify(pair), camera.calibration

    def analyze_pair(
        self, saved: SavedCapture, loaded: LoadedPair, expectation: Expectation
    ) -> AnalysisResult:
        """Analyze a capture's pair as `prepare` returned it."""
        pair, calibration = loaded
        settings = self._get_settings(saved.tag_size_mm)
        return self._pipeline.analyze(pair, calibration, expectation, settings)

    def _analyze_pass(self, content: CaptureContent, saved: SavedPass) -> PassResult:
        # A walk needs neither SciPy nor FFmpeg, which take as long to load as the networks.
        from fieldcam.formats.loops import decode_loop
        from fieldcam.vision.monocular.analysis import analyze_pass

        read = content.get_pass_file
        images = [decode_stored(read(frame.image), frame.image.name) for frame in saved.frames]
        loop = decode_loop(read(saved.loop), saved.loop.name) if saved.loop else []
        settings = self._get_settings(content.saved.tag_size_mm)
        return analyze_pass(self._pipeline, saved, images, loop, settings)

    def load_pair(self, saved: SavedCapture) -> StereoPair:
        """Load and rectify a saved pair. A phone's one image is both of its sides."""
        pair = demosaic_pair(load_raw(saved, decode_stored))
        if saved.phone_pass is not None:
            return pair
        return self._get_camera(saved.calibration, pair.size_px).rectify(pair)

    def _get_settings(self, tag_size_mm: float | None) -> Settings:
        if tag_size_mm is None:
            return self._settings
        return replace(self._settings, tag_size_mm=tag_size_mm)

    def _get_camera(self, calibration: Path | None, size_px: tuple[int, int]) -> CalibratedCamera:
        """Return the camera of the capture's calibration file, or else the default camera.

        Raise CalibrationError if there is neither.
        """
        if calibration is not None:
            return load_cached_camera(calibration, size_px)
        if self._camera is None:
            raise CalibrationError(
                "The photo has no calibration.",
                "Calibrate the camera with `fieldcam calibrate`.",
            )
        return self._camera
