"""The vision backend of the worker process, which the UI process never imports."""

from __future__ import annotations

import functools
from dataclasses import replace
from pathlib import Path

import numpy as np

from fieldcam.calibration.cameras import Camera, open_camera, own_camera
from fieldcam.calibration.rectification import develop
from fieldcam.disk.image_headers import RAW_SUFFIXES
from fieldcam.disk.raw_images import decode_raw
from fieldcam.errors import CalibrationInvalid, ImageUnreadable
from fieldcam.exchange.holes import torn_eyes
from fieldcam.exchange.images import decode_image
from fieldcam.models import find_models, verify_model
from fieldcam.store.captures import CaptureContent, read_back
from fieldcam.store.queries.lookups import cards_of
from fieldcam.values import (
    Calibration,
    ClusterReading,
    Expectation,
    ImageU8,
    SavedCapture,
    Settings,
    StereoPair,
    TagPose,
)
from fieldcam.values.status import Setup
from fieldcam.vision.pipeline import Pipeline
from fieldcam.vision.tags.detection import detect_tags

_SMALL = Calibration(320, 240, 380.0, 160.0, 120.0, 60.0)


class VisionWork:
    """A backend that analyzes saved pairs, caching networks and rectification maps."""

    def __init__(self, setup: Setup) -> None:
        self._setup = setup

    def warm_up(self) -> None:
        """Load both networks by analyzing a small blank pair."""
        grey = np.full((_SMALL.height_px, _SMALL.width_px, 3), 90, np.uint8)
        self._pipeline.analyse(StereoPair(grey, grey), _SMALL, settings=self._setup.settings)
        _ = self.analyst

    def analyse(self, saved: SavedCapture, expectation: Expectation) -> ClusterReading:
        """Analyze a saved pair."""
        return self.analyst.analyse(saved, expectation)

    def look(
        self, image: Path, shrunk: int, calibration: Path | None = None
    ) -> tuple[TagPose, ...]:
        """Detect the tags in a preview, without correcting lens distortion."""
        try:
            content = image.read_bytes()
        except OSError as error:
            raise ImageUnreadable(f"Cannot read the preview: {error.strerror}.") from error
        pixels = decode_raw(content, image.name)
        size_px = pixels.shape[1] * shrunk, pixels.shape[0] * shrunk
        camera = _described(calibration or self._setup.camera, size_px)
        own = None if camera is None else _shrunk(camera, shrunk)
        return detect_tags(pixels, own, self._setup.settings.tag_size_mm)

    @functools.cached_property
    def _pipeline(self) -> Pipeline:
        models = find_models(self._setup.data, named=self._setup.models)
        for model in models.files:
            verify_model(model)
        return Pipeline.from_models(models)

    @functools.cached_property
    def analyst(self) -> DirectAnalyst:
        """The analyzer, created on first use."""
        return DirectAnalyst(self._pipeline, self._setup.camera, self._setup.settings)


def _described(camera: Calibration | Path | None, size_px: tuple[int, int]) -> Calibration | None:
    return own_camera(camera, size_px).calibration if isinstance(camera, Path) else camera


def _shrunk(camera: Calibration, times: int) -> Calibration:
    """Return the calibration of an image subsampled by `factor`, starting at pixel 0."""
    return replace(
        camera,
        width_px=camera.width_px // times,
        height_px=camera.height_px // times,
        focal_px=camera.focal_px / times,
        cx_px=camera.cx_px / times,
        cy_px=camera.cy_px / times,
    )


class DirectAnalyst:
    """An analyzer that reloads each pair from disk, so that it sees what was saved."""

    def __init__(
        self, pipeline: Pipeline, camera: Calibration | Path | None, settings: Settings
    ) -> None:
        """Use `camera` for pairs that have no calibration of their own."""
        self._pipeline = pipeline
        self._camera = None if camera is None else open_camera(camera)
        self._settings = settings

    def analyse(self, saved: SavedCapture, expectation: Expectation) -> ClusterReading:
        """Analyze a saved pair."""
        tag_size_mm = cards_of(saved.record, saved.key)
        return self.read(read_back(saved), saved.calibration, tag_size_mm, expectation)

    def read(
        self,
        content: CaptureContent,
        calibration: Path | None,
        tag_size_mm: float | None,
        expectation: Expectation,
    ) -> ClusterReading:
        """Analyze a pair that was loaded from disk on this or another machine.

        `calibration` is the pair's own calibration file, if any. `tag_size_mm` is the block's tag
        size, if it is set.
        """
        raw, facts = content.raw(decode_stored), content.facts
        files = {
            "left": (Path(facts["left_file"]), raw.left),
            "right": (Path(facts["right_file"]), raw.right),
        }
        pair = replace(develop(raw), torn=torn_eyes(files))
        camera = self._camera_of(calibration, pair.size_px)
        pair = replace(pair, other_camera=camera.differs_from(raw.serials))
        settings = self._settings_of(tag_size_mm)
        return self._pipeline.analyse(
            camera.rectify(pair), camera.calibration, expectation, settings
        )

    def _settings_of(self, tag_size_mm: float | None) -> Settings:
        if tag_size_mm is None:
            return self._settings
        return replace(self._settings, tag_size_mm=tag_size_mm)

    def _camera_of(self, calibration: Path | None, size_px: tuple[int, int]) -> Camera:
        if calibration is not None:
            return own_camera(calibration, size_px)
        if self._camera is None:
            raise CalibrationInvalid(
                "The photo has no calibration.",
                "Calibrate the camera with `fieldcam calibrate`.",
            )
        return self._camera


def decode_stored(content: bytes, name: str) -> ImageU8:
    """Decode a stored raw or imported image to (H, W) or (H, W, 3)."""
    decode = decode_raw if name.endswith(RAW_SUFFIXES) else decode_image
    return decode(content, name)
