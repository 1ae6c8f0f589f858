"""Support for long training runs: clean shutdown, checkpoints and resuming."""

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
    """Make SIGTERM and Ctrl+C call `stop` instead of exiting, within the context."""
    numbers = (signal.SIGTERM, signal.SIGINT)
    before = {number: signal.signal(number, lambda *_: stop()) for number in numbers}
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)


def save_checkpoint(content: Mapping[str, Any], path: Path) -> None:
    """Save the full state of a run. If the disk is full, warn and continue."""
    packed = BytesIO()
    torch.save(dict(content), packed)
    with going_on_without("The checkpoint"):
        write_durably(path, packed.getvalue())


@contextmanager
def going_on_without(what: str) -> Iterator[None]:
    """Report a storage error and continue, because the next write may succeed."""
    try:
        yield
    except StorageError as problem:
        sys.stderr.write(f"{what} could not be written: {problem}\n")


@contextmanager
def left_by_a_run(path: Path) -> Iterator[Any]:
    """Yield the contents of a checkpoint written by `save_checkpoint`.

    Raises:
        WeightsError: If the file is unreadable, or restoring from it fails because it belongs to a
            different run.
    """
    try:
        yield load_checkpoint(path)
    except (WeightsError, LookupError, TypeError, ValueError, RuntimeError) as problem:
        raise WeightsError(
            f"Cannot resume from {path}: it is corrupted or belongs to a different run.",
            "Choose another folder with --out, or remove the file to start over.",
        ) from problem


def append_line(path: Path, values: Mapping[str, Any]) -> None:
    """Append one JSON line to a run's log."""
    with suppress(OSError):  # the next checkpoint will report a full disk
        path.parent.mkdir(parents=True, exist_ok=True)
        with path.open("a", encoding="utf-8") as stream:
            stream.write(json.dumps(values) + "\n")
