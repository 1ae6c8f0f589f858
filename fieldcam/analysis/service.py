"""Answers the app's requests, inside the analysis process."""

import traceback
from collections.abc import Callable
from pathlib import Path
from typing import Protocol

from fieldcam.analysis.messages import (
    Analyse,
    Answer,
    FindTags,
    Request,
    Tags,
    WarmUp,
    encode_reply,
    frame,
)
from fieldcam.errors import AnalysisFailed, FieldcamError
from fieldcam.values import ClusterReading, Expectation, SavedCapture
from fieldcam.values.status import Setup


class Work(Protocol):
    """The operations that a worker process performs."""

    def warm_up(self) -> None: ...

    def analyse(self, saved: SavedCapture, expectation: Expectation) -> ClusterReading: ...

    def look(self, image: Path, shrunk: int, calibration: Path | None) -> Tags: ...


class Service:
    """A dispatcher of requests to a backend, inside the worker process."""

    def __init__(self, open_work: Callable[[Setup], Work]) -> None:
        self._open_work = open_work
        self._setup: Setup | None = None
        self._work: Work | None = None

    def answer(self, request: Request) -> bytes:
        """Return the reply frame for a request. Every exception becomes an error reply."""
        try:
            return frame(encode_reply(self._answer(request)))
        except FieldcamError as error:
            return frame(encode_reply(error))
        except Exception as error:  # This is the process boundary, so no caller could report it.
            traceback.print_exc()
            sentence = f"The analysis failed: {type(error).__name__}: {error}."
            hint = "The photo is saved. Please report this with the analysis log."
            return frame(encode_reply(AnalysisFailed(sentence, hint)))

    def _answer(self, request: Request) -> Answer:
        match request:
            case WarmUp(setup):
                self._setup, self._work = setup, None
                self._opened().warm_up()
            case Analyse(saved, expectation):
                return self._opened().analyse(saved, expectation)
            case FindTags(image, shrunk, calibration):
                return self._opened().look(image, shrunk, calibration)
        return None

    def _opened(self) -> Work:
        """Return the backend, trying to open it on every request until that succeeds."""
        if self._work is None:
            assert self._setup is not None  # The app always sends `WarmUp` first.
            self._work = self._open_work(self._setup)
        return self._work
