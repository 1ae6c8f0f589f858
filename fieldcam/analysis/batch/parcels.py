"""Pairs and networks whole, for processes of other machines, which see no data folder.

What runs in a process of an executor is here too: its networks stay open from pair to pair.
"""

from __future__ import annotations

import json
import os
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import lru_cache
from hashlib import sha256
from pathlib import Path
from tempfile import TemporaryDirectory
from threading import Timer
from typing import TYPE_CHECKING, Self

from fieldcam import __version__
from fieldcam.codec.readings import dump_result
from fieldcam.errors import AnalysisError, FieldcamError, RemoteError
from fieldcam.foreign.bounds import CALIBRATION
from fieldcam.foreign.files import read_untrusted
from fieldcam.models import MANIFEST_NAME, MANIFEST_SCHEMA, find_models
from fieldcam.store.captures import CaptureContent, read_capture
from fieldcam.store.objects import CALIBRATION_SUFFIX
from fieldcam.store.queries.lookups import read_tag_size_mm
from fieldcam.values import AnalysisResult, Calibration, Expectation, SavedCapture, Settings
from fieldcam.values.status import WorkerConfig

if TYPE_CHECKING:
    from fieldcam.analysis.work import VisionBackend

PAIR_TIMEOUT_S = 120.0
"""The timeout per pair, including loading the networks."""
TIMEOUT_EXIT_STATUS = 75
"""The exit status of a cluster worker after a timeout."""


@dataclass(frozen=True, slots=True)
class WorkerBundle:
    """The configuration and networks that a remote worker needs for all pairs."""

    camera: Calibration | None
    """The calibration for pairs that have none of their own."""
    settings: Settings
    networks: tuple[tuple[str, bytes], ...]
    """The name and content of each file in a model folder."""
    version: str = __version__
    """The sender's version. Results of different versions are not comparable."""

    @classmethod
    def from_config(cls, setup: WorkerConfig) -> Self:
        """Bundle a configuration, raising ModelError if a network cannot be read."""
        assert not isinstance(setup.camera, Path)  # Each pair brings its own calibration file.
        models = find_models(setup.data, named=setup.models).files
        entries = {
            str(each.role): {**each.metadata, "file": f"{each.role}.onnx"} for each in models
        }
        manifest = json.dumps({"schema": MANIFEST_SCHEMA, **entries}).encode()
        files = ((f"{each.role}.onnx", each.path.read_bytes()) for each in models)
        return cls(setup.camera, setup.settings, ((MANIFEST_NAME, manifest), *files))


@dataclass(frozen=True, slots=True, eq=False)
class PackedCapture:
    """A saved pair with everything else needed to analyze it remotely."""

    content: CaptureContent
    calibration: bytes | None
    """The content of the pair's own calibration file."""
    tag_size_mm: float | None
    """The block's tag size, if it is set."""

    @classmethod
    def from_saved(cls, saved: SavedCapture) -> Self:
        """Load a pair, raising StorageError or CalibrationError if its files are missing."""
        own = saved.calibration
        calibration = None if own is None else read_untrusted(own, CALIBRATION)
        return cls(read_capture(saved), calibration, read_tag_size_mm(saved.record, saved.key))


def analyze_locally(setup: WorkerConfig, saved: SavedCapture, expectation: Expectation) -> str:
    """Return a pair's serialized result, in a process with access to the data folder."""
    return _serialize_result(lambda: _get_backend(setup).analyze(saved, expectation))


def analyze_remotely(bundle: WorkerBundle, packed: PackedCapture, expectation: Expectation) -> str:
    """Return a pair's serialized result, in a process on another machine."""
    with _deadline():
        return _serialize_result(lambda: _get_workspace(bundle).analyze(packed, expectation))


@contextmanager
def _deadline() -> Iterator[None]:
    """Exit if a pair hangs. Dask has no task timeout but restarts dead workers."""
    timer = Timer(PAIR_TIMEOUT_S, os._exit, [TIMEOUT_EXIT_STATUS])
    timer.daemon = True
    timer.start()
    try:
        yield
    finally:
        timer.cancel()


def _serialize_result(analyze: Callable[[], AnalysisResult]) -> str:
    try:
        return dump_result(analyze())
    except FieldcamError:
        raise
    except Exception as error:  # Other exception types may not survive the process boundary.
        traceback.print_exc()
        raise AnalysisError(f"The analysis failed: {type(error).__name__}: {error}.") from None


@lru_cache(maxsize=1)
def _get_backend(setup: WorkerConfig) -> VisionBackend:
    # Imported lazily so that the sender does not load OpenCV and onnxruntime.
    from fieldcam.analysis.work import VisionBackend

    return VisionBackend(setup)


@lru_cache(maxsize=1)
def _get_workspace(bundle: WorkerBundle) -> _Workspace:
    return _Workspace(bundle)


class _Workspace:
    """A bundle unpacked into a temporary folder that lives as long as the process."""

    def __init__(self, bundle: WorkerBundle) -> None:
        if bundle.version != __version__:
            raise RemoteError(
                f"A worker has fieldcam {__version__}, but this machine has {bundle.version}.",
                "Install the same version on both.",
            )
        self._temp_dir = TemporaryDirectory(prefix="fieldcam-")
        self._folder = Path(self._temp_dir.name)
        for name, content in bundle.networks:
            (self._folder / name).write_bytes(content)
        self._analyzer = _get_backend(
            WorkerConfig(bundle.camera, bundle.settings, models=self._folder)
        ).analyzer

    def analyze(self, packed: PackedCapture, expectation: Expectation) -> AnalysisResult:
        calibration = (
            None if packed.calibration is None else self._write_calibration(packed.calibration)
        )
        return self._analyzer.analyze_content(
            packed.content, calibration, packed.tag_size_mm, expectation
        )

    def _write_calibration(self, content: bytes) -> Path:
        """Write a calibration under its hash, so that its rectification maps are cached."""
        path = self._folder / f"{sha256(content).hexdigest()}{CALIBRATION_SUFFIX}"
        if not path.exists():
            path.write_bytes(content)
        return path
