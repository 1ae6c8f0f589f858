"""Helpers shared by the commands that train, import or evaluate networks.

They cover error reporting, worker processes, output files and the held-out split on which a
fine-tuned network is measured.
"""

import signal
import sys
import zlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ProcessPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from tempfile import gettempdir
from typing import Any
from warnings import catch_warnings, simplefilter

from export.convert.manifest import encode_json
from fieldcam._util import system
from fieldcam._util.atomic import to_storage_error, write_durably
from fieldcam._util.text import format_optional, format_table
from fieldcam.errors import ExitCode, FieldcamError, InputError
from fieldcam.vision.model_registry import get_sidecar_path

WEIGHTS = Path(__file__).parent / "weights"
"""The weights of the bundled networks, which are the default starting point."""
TEACHER = "facebook/sam2.1-hiera-tiny"
"""The default model that turns boxes into masks."""


def run_command(command: Callable[[], None]) -> int:
    """Run a command, print any expected error as a message, and return the exit status."""
    try:
        with catch_warnings():
            simplefilter("ignore")  # PyTorch emits many warnings meant for its own developers
            command()
    except KeyboardInterrupt:
        sys.stderr.write("Stopped. Run the same command to resume.\n")
        return 128 + signal.SIGINT
    except FieldcamError as error:
        return _report_error(error)
    except OSError as error:  # from the temporary folder, where graphs are tested
        return _report_error(to_storage_error(Path(error.filename or gettempdir()), error))
    return ExitCode.OK


def _report_error(error: FieldcamError) -> int:
    sys.stderr.write(f"{error}\n")
    return error.exit_code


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


def open_process_pool(processes: int | None) -> ProcessPoolExecutor:
    """Return a pool for long jobs, which Ctrl+C stops at once. None means one for each core."""
    return ProcessPoolExecutor(processes, initializer=_prepare_worker)


def _prepare_worker() -> None:
    # After a KeyboardInterrupt, a worker would start the next job, and the pool would wait for it.
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    system.reuse_large_buffers()


def install_network(built: Path, out: Path, metadata: Mapping[str, Any]) -> Path:
    """Install a verified network and the sidecar that `fieldcam models add` reads.

    `out` is the ONNX file to write, or the folder to write it to.
    """
    target = out if out.suffix == ".onnx" else out / built.name
    write_durably(target, built.read_bytes())
    write_durably(get_sidecar_path(target), encode_json(metadata))
    return target


def split_fold[Item](
    items: Sequence[Item], name: Callable[[Item], str], folds: int, fold: int
) -> tuple[tuple[Item, ...], tuple[Item, ...]]:
    """Split items deterministically into a training set and a held-out fold.

    Raises:
        InputError: If `fold`, which counts from 1, is greater than `folds`.
    """
    if fold > folds:
        raise InputError(f"Fold {fold} does not exist; --fold must be at most {folds}.")
    shuffled = sorted(
        items, key=lambda each: (zlib.crc32(Path(name(each)).name.encode()), name(each))
    )
    held_out = shuffled[fold - 1 :: folds]
    return tuple(each for each in shuffled if each not in held_out), tuple(held_out)


def format_comparison(
    noun: str, before: Mapping[str, float | None], after: Mapping[str, float | None]
) -> str:
    """Format a table of validation metrics before and after training."""
    rows = [(f"on held-out {noun}", "before", "after")]
    rows += [
        (metric, format_optional(before.get(metric), ".2f"), format_optional(value, ".2f"))
        for metric, value in after.items()
    ]
    return "\n".join(format_table(rows, "<>>")) + "\n"


def format_markdown_table(header: Sequence[str], *rows: Sequence[object]) -> str:
    """Format a table whose first column is left-aligned and whose others are right-aligned."""
    lines = (header, ["---", *["---:"] * (len(header) - 1)], *rows)
    return "".join(f"| {' | '.join(map(str, line))} |\n" for line in lines)
