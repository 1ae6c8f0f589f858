"""Answers the app's requests, inside the analysis process."""

import traceback
from collections.abc import Callable
from pathlib import Path
from typing import Protocol

from fieldcam.analysis.messages import (
    Analyze,
    Answer,
    FindTags,
    Request,
    Tags,
    WarmUp,
    encode_frame,
    encode_reply,
)
from fieldcam.errors import AnalysisError, FieldcamError
from fieldcam.values import AnalysisResult, Expectation, SavedCapture
from fieldcam.values.status import WorkerConfig


class Backend(Protocol):
    """The operations that a worker process performs."""

    def warm_up(self) -> None: ...

    def analyze(self, saved: SavedCapture, expectation: Expectation) -> AnalysisResult: ...

    def find_tags(self, image: Path, downsample: int, calibration: Path | None) -> Tags: ...


class Service:
    """A dispatcher of requests to a backend, inside the worker process."""

    def __init__(self, open_backend: Callable[[WorkerConfig], Backend]) -> None:
        self._open_backend = open_backend
        self._setup: WorkerConfig | None = None
        self._backend: Backend | None = None

    def answer(self, request: Request) -> bytes:
        """Return the reply frame for a request. Every exception becomes an error reply."""
        try:
            return encode_frame(encode_reply(self._dispatch(request)))
        except FieldcamError as error:
            return encode_frame(encode_reply(error))
        except Exception as error:  # This is the process boundary, so no caller could report it.
            traceback.print_exc()
            message = f"The analysis failed: {type(error).__name__}: {error}."
            hint = "The photo is saved. Please report this with the analysis log."
            return encode_frame(encode_reply(AnalysisError(message, hint)))

    def _dispatch(self, request: Request) -> Answer:
        match request:
            case WarmUp(setup):
                self._setup, self._backend = setup, None
                self._get_backend().warm_up()
            case Analyze(saved, expectation):
                return self._get_backend().analyze(saved, expectation)
            case FindTags(image, downsample, calibration):
                return self._get_backend().find_tags(image, downsample, calibration)
        return None

    def _get_backend(self) -> Backend:
        """Return the backend, trying to open it on every request until that succeeds."""
        if self._backend is None:
            assert self._setup is not None  # The app always sends `WarmUp` first.
            self._backend = self._open_backend(self._setup)
        return self._backend
