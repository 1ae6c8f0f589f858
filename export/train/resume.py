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

from export.models.checkpoints import WeightsError, load_checkpoint
from fieldcam._util.atomic import write_durably
from fieldcam.errors import StorageError


@contextmanager
def handle_stop_signals(stop: Callable[[], None]) -> Iterator[None]:
    """Make SIGTERM and Ctrl+C call `stop` instead of exiting, within the context."""
    signals = (signal.SIGTERM, signal.SIGINT)
    previous = {number: signal.signal(number, lambda *_: stop()) for number in signals}
    try:
        yield
    finally:
        for number, handler in previous.items():
            signal.signal(number, handler)


def save_checkpoint(content: Mapping[str, Any], path: Path) -> None:
    """Save the full state of a run. If the disk is full, warn and continue."""
    packed = BytesIO()
    torch.save(dict(content), packed)
    with warn_on_storage_error("The checkpoint"):
        write_durably(path, packed.getvalue())


@contextmanager
def warn_on_storage_error(description: str) -> Iterator[None]:
    """Report a storage error and continue, because the next write may succeed."""
    try:
        yield
    except StorageError as error:
        sys.stderr.write(f"{description} could not be written: {error}\n")


@contextmanager
def open_checkpoint(path: Path) -> Iterator[Any]:
    """Yield the contents of a checkpoint written by `save_checkpoint`.

    Raises:
        WeightsError: If the file is unreadable, or restoring from it fails because it belongs to a
            different run.
    """
    try:
        yield load_checkpoint(path)
    except (WeightsError, LookupError, TypeError, ValueError, RuntimeError) as error:
        raise WeightsError(
            f"Cannot resume from {path}: it is corrupted or belongs to a different run.",
            "Remove the file to start over.",
        ) from error


def append_line(path: Path, values: Mapping[str, Any]) -> None:
    """Append one JSON line to a run's log."""
    with suppress(OSError):  # the next checkpoint will report a full disk
        path.parent.mkdir(parents=True, exist_ok=True)
        with path.open("a", encoding="utf-8") as stream:
            stream.write(json.dumps(values) + "\n")
