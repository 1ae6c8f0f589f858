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
"""How long one pair may take, the opening of the networks included."""
HUNG = 75
"""What a worker of a cluster ends with where a pair took longer."""


@dataclass(frozen=True, slots=True)
class Kit:
    """What stays the same from pair to pair."""

    camera: Calibration | None
    """Of pairs that come without a calibration of their own."""
    settings: Settings
    networks: tuple[tuple[str, bytes], ...]
    """The files of a folder of networks, by their names."""
    version: str = __version__
    """Of who sends it: readings of another one cannot be compared."""

    @classmethod
    def of(cls, setup: Setup) -> Self:
        """Raises ModelMissing where a network's file cannot be read."""
        assert not isinstance(setup.camera, Path)  # pairs bring the files that describe theirs
        models = find_models(setup.data, named=setup.models).files
        facts = {str(each.role): {**each.facts, "file": f"{each.role}.onnx"} for each in models}
        manifest = json.dumps({"schema": MANIFEST_SCHEMA, **facts}).encode()
        files = ((f"{each.role}.onnx", each.path.read_bytes()) for each in models)
        return cls(setup.camera, setup.settings, ((MANIFEST_NAME, manifest), *files))


@dataclass(frozen=True, slots=True, eq=False)
class Parcel:
    """A saved pair with all else that its reading takes."""

    content: CaptureContent
    calibration: bytes | None
    """The file that it came with."""
    tag_size_mm: float | None
    """Of the block's cards, where they are set up."""

    @classmethod
    def of(cls, saved: SavedCapture) -> Self:
        """Raises StorageError or CalibrationInvalid where its files are gone."""
        own = saved.calibration
        calibration = None if own is None else read_foreign(own, CALIBRATION)
        return cls(read_back(saved), calibration, cards_of(saved.record, saved.key))


def read_here(setup: Setup, saved: SavedCapture, expectation: Expectation) -> str:
    """The text of a reading, in a process that sees the data folder."""
    return _text(lambda: _work(setup).analyse(saved, expectation))


def read_there(kit: Kit, parcel: Parcel, expectation: Expectation) -> str:
    """The text of a reading, in a process of another machine."""
    with _deadline():
        return _text(lambda: _workplace(kit).read(parcel, expectation))


@contextmanager
def _deadline() -> Iterator[None]:
    """End this process where a pair hangs: a cluster gives none a deadline, but new processes."""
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
    except Exception as error:  # the process edge: what else it raises may not reach the other end
        traceback.print_exc()
        raise AnalysisFailed(f"The analysis failed: {type(error).__name__}: {error}.") from None


@lru_cache(maxsize=1)
def _work(setup: Setup) -> VisionWork:
    # Who only sends pairs need not load the image library and the networks' runtime.
    from fieldcam.analysis.work import VisionWork

    return VisionWork(setup)


@lru_cache(maxsize=1)
def _workplace(kit: Kit) -> _Workplace:
    return _Workplace(kit)


class _Workplace:
    """A kit unpacked, in a folder that goes with the process."""

    def __init__(self, kit: Kit) -> None:
        if kit.version != __version__:
            raise RemoteError(
                f"A worker has fieldcam {__version__}, and this machine {kit.version}.",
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
        """Of the same name for the same calibration, whose maps are then made once."""
        path = self._folder / f"{sha256(content).hexdigest()}{CALIBRATION_SUFFIX}"
        if not path.exists():
            path.write_bytes(content)
        return path
