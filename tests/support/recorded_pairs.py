"""Folders of small recorded pairs, and fake analyzers that return immediately."""

from collections.abc import Iterable
from concurrent.futures import Future
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Protocol

import cv2
import numpy as np

from fieldcam.errors import FieldcamError
from fieldcam.storage.journal.events import BlockCreated
from fieldcam.storage.store.store import open_store
from fieldcam.types import (
    DataKind,
    Expectation,
    PixelFormat,
    RawPair,
    Reason,
    ReasonCode,
    SavedCapture,
    Status,
    StereoPair,
    Verdict,
)
from fieldcam.types.serialization import EncodedResult
from fieldcam.worker.analyzer import CaptureAnalyzer
from support.factories.clusters import Pose, made_view, ring
from support.factories.results import encoded, make_analysis_result

WIDTH, HEIGHT = 64, 48
CAMERA_INFO = """\
height: {height}
width: {width}
distortion_model: "plumb_bob"
D: [0.0, 0.0, 0.0, 0.0, 0.0]
K: [80.0, 0.0, 32.0, 0.0, 80.0, 24.0, 0.0, 0.0, 1.0]
R: [1.0, 0.0, 0.0, 0.0, 1.0, 0.0, 0.0, 0.0, 1.0]
P: [80.0, 0.0, 32.0, {tx}, 0.0, 80.0, 24.0, 0.0, 0.0, 0.0, 1.0, 0.0]
"""


def write_calibration(path: Path, baseline_mm: float = 60.0, width: int = WIDTH) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    tx = -80.0 * baseline_mm / 1000
    path.write_text(CAMERA_INFO.format(height=HEIGHT, width=width, tx=tx))
    return path


def write_image(path: Path, seed: int, shape: tuple[int, ...] = (HEIGHT, WIDTH, 3)) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    noise = np.random.default_rng(seed).integers(0, 256, shape).astype(np.uint8)
    assert cv2.imwrite(str(path), noise)
    return path


def write_pairs(folder: Path, stems: Iterable[str], suffix: str = ".png") -> Path:
    """Write a distinct image pair for each stem, such as `2026-05-21/17_1`."""
    for number, stem in enumerate(stems):
        for view, side in enumerate(("left", "right")):
            shape = (HEIGHT, WIDTH) if suffix == ".pgm" else (HEIGHT, WIDTH, 3)
            write_image(folder / f"{stem}_{side}{suffix}", 2 * number + view + 1000, shape)
    write_calibration(folder / "calibration.yml")
    return folder


def save(folder: Path, pair: StereoPair) -> SavedCapture:
    """Save a pair as if a camera in the field had captured it."""
    taken_at = datetime(2026, 5, 21, tzinfo=UTC)
    raw = RawPair(pair.left, pair.right, PixelFormat.RGB8, taken_at, 0, 0, "L", "R", 1)
    with open_store(folder, DataKind.FIELD) as store:
        block = store.ensure_block(BlockCreated("North"))
        return store.save(raw, store.ensure_visit(block, taken_at.date()))


class Encoding:
    """An in-process analyzer that returns encoded results, like the worker process."""

    def __init__(self, direct: CaptureAnalyzer) -> None:
        self._direct = direct

    def analyze(self, saved: SavedCapture, expectation: Expectation) -> EncodedResult:
        return encoded(self._direct.analyze(saved, expectation))


BLURRED = Reason(ReasonCode.BLURRED, "The image is blurred.")
WARNING = "The calibration may have drifted."


@dataclass
class FakeAnalyst:
    """A fake analyzer that finds three fruitlets and the expected tag, from varying angles."""

    asked: list[tuple[SavedCapture, Expectation]] = field(default_factory=list)
    status: Status = Status.ACCEPT
    flaw: Reason = BLURRED
    """The reason for a RETAKE."""
    error: FieldcamError | None = None

    def analyze(self, saved: SavedCapture, expectation: Expectation) -> EncodedResult:
        self.asked.append((saved, expectation))
        if self.error is not None:
            raise self.error
        assert expectation.tag_id is not None
        pose = Pose(orbit_deg=(-35, 0, 35)[len(self.asked) % 3])
        seen = made_view("", ring([9.0] * 3), pose).result
        assert seen.tag is not None
        tag = replace(seen.tag, id=expectation.tag_id)
        drift = Reason(ReasonCode.CALIBRATION_DRIFT, WARNING)
        reasons = {Status.RETAKE: (self.flaw,), Status.CONFIRM: (drift,)}.get(self.status, ())
        result = make_analysis_result(
            seen.fruitlets, Verdict(self.status, reasons), tag, expectation
        )
        return encoded(replace(result, calibration=seen.calibration))


class Analyst(Protocol):
    """A synchronous analyzer."""

    def analyze(self, saved: SavedCapture, expectation: Expectation) -> EncodedResult: ...


@dataclass(frozen=True)
class ImmediateAnalyzer:
    """An analyzer whose futures are already complete when `submit` returns."""

    analyst: Analyst

    def submit(
        self,
        saved: SavedCapture,
        expectation: Expectation,
        *,
        urgent: bool = False,
        again: bool = False,
    ) -> Future[EncodedResult]:
        future: Future[EncodedResult] = Future()
        try:
            future.set_result(self.analyst.analyze(saved, expectation))
        except FieldcamError as error:
            future.set_exception(error)
        return future
