"""What hours of training share: they end cleanly when told to, and go on where they were."""

import json
import signal
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from io import BytesIO
from pathlib import Path
from typing import Any

import torch

from export.checkpoints.foreign_weights import load_checkpoint
from export.checkpoints.weights_file import WeightsError
from fieldcam.errors import StorageError
from fieldcam.io.atomic import write_durably


@contextmanager
def told_to_stop(stop: Callable[[], None]) -> Iterator[None]:
    """Meanwhile SIGTERM and Ctrl+C call `stop` instead of ending the process."""
    numbers = (signal.SIGTERM, signal.SIGINT)
    before = {number: signal.signal(number, lambda *_: stop()) for number in numbers}
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)


def save_checkpoint(content: Mapping[str, Any], path: Path) -> None:
    """The whole state of a run; a full disk is told, and the run goes on."""
    packed = BytesIO()
    torch.save(dict(content), packed)
    with going_on_without("The checkpoint"):
        write_durably(path, packed.getvalue())


@contextmanager
def going_on_without(what: str) -> Iterator[None]:
    """Where it cannot be written that is told: there may be room again the next time."""
    try:
        yield
    except StorageError as problem:
        sys.stderr.write(f"{what} could not be written: {problem}\n")


@contextmanager
def left_by_a_run(path: Path) -> Iterator[Any]:
    """What `save_checkpoint` wrote, to go on from.

    Raises:
        WeightsError: it cannot be read, or what is done with it shows that it is another run's.
    """
    try:
        yield load_checkpoint(path)
    except (WeightsError, LookupError, TypeError, ValueError, RuntimeError) as problem:
        raise WeightsError(
            f"{path} is damaged or of another run: this one cannot go on from it.",
            "Name another folder with --out, or remove the file to begin anew.",
        ) from problem


def append_line(path: Path, values: Mapping[str, Any]) -> None:
    """Adds one JSON document to the log of a run."""
    with suppress(OSError):  # of a full disk the next checkpoint tells
        path.parent.mkdir(parents=True, exist_ok=True)
        with path.open("a", encoding="utf-8") as stream:
            stream.write(json.dumps(values) + "\n")
