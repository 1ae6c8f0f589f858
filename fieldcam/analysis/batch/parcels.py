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
from fieldcam.codec.readings import dump_reading
from fieldcam.errors import AnalysisFailed, FieldcamError, RemoteError
from fieldcam.foreign.bounds import CALIBRATION
from fieldcam.foreign.files import read_foreign
from fieldcam.models import MANIFEST_NAME, MANIFEST_SCHEMA, find_models
from fieldcam.store.captures import CaptureContent, read_back
from fieldcam.store.objects import CALIBRATION_SUFFIX
from fieldcam.store.queries.lookups import cards_of
from fieldcam.values import Calibration, ClusterReading, Expectation, SavedCapture, Settings
from fieldcam.values.status import Setup

if TYPE_CHECKING:
    from fieldcam.analysis.work import VisionWork

PAIR_S = 120.0
"""The timeout per pair, including loading the networks."""
HUNG = 75
"""The exit status of a cluster worker after a timeout."""


@dataclass(frozen=True, slots=True)
class Kit:
    """The configuration and networks that a remote worker needs for all pairs."""

    camera: Calibration | None
    """The calibration for pairs that have none of their own."""
    settings: Settings
    networks: tuple[tuple[str, bytes], ...]
    """The name and content of each file in a model folder."""
    version: str = __version__
    """The sender's version. Results of different versions are not comparable."""

    @classmethod
    def of(cls, setup: Setup) -> Self:
        """Bundle a configuration, raising ModelError if a network cannot be read."""
        assert not isinstance(setup.camera, Path)  # Each pair brings its own calibration file.
        models = find_models(setup.data, named=setup.models).files
        facts = {str(each.role): {**each.facts, "file": f"{each.role}.onnx"} for each in models}
        manifest = json.dumps({"schema": MANIFEST_SCHEMA, **facts}).encode()
        files = ((f"{each.role}.onnx", each.path.read_bytes()) for each in models)
        return cls(setup.camera, setup.settings, ((MANIFEST_NAME, manifest), *files))


@dataclass(frozen=True, slots=True, eq=False)
class Parcel:
    """A saved pair with everything else needed to analyze it remotely."""

    content: CaptureContent
    calibration: bytes | None
    """The content of the pair's own calibration file."""
    tag_size_mm: float | None
    """The block's tag size, if it is set."""

    @classmethod
    def of(cls, saved: SavedCapture) -> Self:
        """Load a pair, raising StorageError or CalibrationError if its files are missing."""
        own = saved.calibration
        calibration = None if own is None else read_foreign(own, CALIBRATION)
        return cls(read_back(saved), calibration, cards_of(saved.record, saved.key))


def read_here(setup: Setup, saved: SavedCapture, expectation: Expectation) -> str:
    """Return a pair's serialized result, in a process with access to the data folder."""
    return _text(lambda: _work(setup).analyse(saved, expectation))


def read_there(kit: Kit, parcel: Parcel, expectation: Expectation) -> str:
    """Return a pair's serialized result, in a process on another machine."""
    with _deadline():
        return _text(lambda: _workplace(kit).read(parcel, expectation))


@contextmanager
def _deadline() -> Iterator[None]:
    """Exit if a pair hangs. Dask has no task timeout but restarts dead workers."""
    timer = Timer(PAIR_S, os._exit, [HUNG])
    timer.daemon = True
    timer.start()
    try:
        yield
    finally:
        timer.cancel()


def _text(read: Callable[[], ClusterReading]) -> str:
    try:
        return dump_reading(read())
    except FieldcamError:
        raise
    except Exception as error:  # Other exception types may not survive the process boundary.
        traceback.print_exc()
        raise AnalysisFailed(f"The analysis failed: {type(error).__name__}: {error}.") from None


@lru_cache(maxsize=1)
def _work(setup: Setup) -> VisionWork:
    # Imported lazily so that the sender does not load OpenCV and onnxruntime.
    from fieldcam.analysis.work import VisionWork

    return VisionWork(setup)


@lru_cache(maxsize=1)
def _workplace(kit: Kit) -> _Workplace:
    return _Workplace(kit)


class _Workplace:
    """A bundle unpacked into a temporary folder that lives as long as the process."""

    def __init__(self, kit: Kit) -> None:
        if kit.version != __version__:
            raise RemoteError(
                f"A worker has fieldcam {__version__}, but this machine has {kit.version}.",
                "Install the same version on both.",
            )
        self._kept = TemporaryDirectory(prefix="fieldcam-")
        self._folder = Path(self._kept.name)
        for name, content in kit.networks:
            (self._folder / name).write_bytes(content)
        self._analyst = _work(Setup(kit.camera, kit.settings, models=self._folder)).analyst

    def read(self, parcel: Parcel, expectation: Expectation) -> ClusterReading:
        calibration = None if parcel.calibration is None else self._file(parcel.calibration)
        return self._analyst.read(parcel.content, calibration, parcel.tag_size_mm, expectation)

    def _file(self, content: bytes) -> Path:
        """Write a calibration under its hash, so that its rectification maps are cached."""
        path = self._folder / f"{sha256(content).hexdigest()}{CALIBRATION_SUFFIX}"
        if not path.exists():
            path.write_bytes(content)
        return path
