"""Console output and progress: results go to stdout, and everything else to stderr."""

import json
import os
import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from shutil import get_terminal_size
from time import monotonic
from typing import Any, TypeVar

from fieldcam._util.text import format_count
from fieldcam.errors import OutputError

_NO_BREAK = "\N{NO-BREAK SPACE}"
JUSTIFIERS = {"<": str.ljust, ">": str.rjust}
BAR_WIDTH = 30
PROGRESS_LINES = 10
"""The number of progress lines printed when stderr is not a terminal."""
MIN_ETA_S = 10.0
"""A remaining time below this is not shown."""
Item = TypeVar("Item")


def is_terminal() -> bool:
    """Return whether all standard streams are a terminal that can show the app."""
    drawable = os.environ.get("TERM", "") not in ("", "dumb", "unknown")
    return drawable and all(stream.isatty() for stream in (sys.stdin, sys.stdout, sys.stderr))


def get_screen_width() -> int | None:
    """Return the terminal width of stdout, or None for a file or pipe."""
    return get_terminal_size().columns if sys.stdout.isatty() else None


def emit(text: str) -> None:
    """Print a line of the result."""
    with _translate_output_errors():
        sys.stdout.write(f"{_sanitize_lines(text)}\n")


def flush() -> None:
    """Flush stdout, raising OutputError if the result could not be written."""
    with _translate_output_errors():
        sys.stdout.flush()


@contextmanager
def _translate_output_errors() -> Iterator[None]:
    try:
        yield
    except BrokenPipeError:
        raise
    except OSError as error:
        raise OutputError(f"Cannot write the result: {error.strerror}.") from error


def emit_json(document: Mapping[str, Any]) -> None:
    """Print the result as one JSON document. NaN is not allowed."""
    emit(json.dumps(document, indent=2, allow_nan=False))


def emit_either(as_json: bool, document: Mapping[str, Any], lines: Iterable[str]) -> None:
    """Print the result as JSON or as text."""
    if as_json:
        emit_json(document)
    else:
        emit("\n".join(lines))


def narrate(text: str) -> None:
    """Print a progress or status message to stderr."""
    # The terminal may have been closed.
    with suppress(OSError):
        sys.stderr.write(f"{_sanitize_lines(text)}\n")
        sys.stderr.flush()


def is_interactive() -> bool:
    """Return whether stdin is a terminal."""
    return sys.stdin is not None and sys.stdin.isatty()


def confirm(question: str) -> bool:
    """Ask for confirmation of an irreversible action, which requires typing "yes"."""
    narrate(f"{question} Type yes:")
    return sys.stdin.readline().strip().lower() == "yes"


def sanitize(text: str) -> str:
    """Replace control characters in a line of untrusted text, such as a device name."""
    return "".join(each if each.isprintable() or each == _NO_BREAK else "?" for each in text)


def _sanitize_lines(text: str) -> str:
    return "\n".join(map(sanitize, text.split("\n")))


def format_table(rows: Sequence[Sequence[str]], alignment: str) -> list[str]:
    """Format a table. `alignment` has a < or > for each column."""
    widths = [max(len(row[i]) for row in rows) for i in range(len(alignment))]
    return [
        "  ".join(
            JUSTIFIERS[side](cell, width)
            for cell, side, width in zip(row, alignment, widths, strict=True)
        ).rstrip()
        for row in rows
    ]


def show_progress(items: Iterable[Item], total: int, noun: str) -> Iterator[Item]:
    """Yield items while showing progress on stderr. `noun` names one, such as "cluster"."""
    bar = _ProgressBar(noun)
    try:
        if total:
            bar.show(0, total)
        for done, item in enumerate(items, 1):
            bar.show(done, total)
            yield item
    finally:
        bar.close()


def show_analysis_progress(items: Iterable[Item], total: int) -> Iterator[Item]:
    """Show the progress of analyzing captures, announcing the slow start first."""
    narrate(f"Analyzing {format_count(total, 'photo')}. The first waits for the networks to load.")
    return show_progress(items, total, "photo")


def show_updates(steps: Iterable[tuple[int, int]], noun: str) -> int:
    """Show a sequence of (done, total) updates, and return the last total."""
    bar, total = _ProgressBar(noun), 0
    try:
        for done, total in steps:
            if total:
                bar.show(done, total)
        return total
    finally:
        bar.close()


class _ProgressBar:
    """A progress bar, or occasional lines if stderr is not a terminal."""

    def __init__(self, noun: str) -> None:
        self._noun, self._bar, self._tenths = noun, sys.stderr.isatty(), 0
        self._begun_s = monotonic()

    def show(self, done: int, total: int) -> None:
        taken_s = monotonic() - self._begun_s
        left = format_time_left(taken_s / done * (total - done)) if done else ""
        if self._bar:
            _draw(_render_bar(done, total, self._noun) + left)
        elif (tenths := done * PROGRESS_LINES // total) > self._tenths:
            self._tenths = tenths
            narrate(f"{done} of {format_count(total, self._noun)}{left}")

    def close(self) -> None:
        if self._bar:
            _draw("")


def format_time_left(seconds: float) -> str:
    """Format a remaining time as in ", 12 min left", or as an empty string if it is short."""
    if seconds < MIN_ETA_S:
        return ""
    minutes = round(seconds / 60)
    if minutes < 2:
        return f", {seconds:.0f} s left"
    return f", {minutes} min left" if minutes < 120 else f", {minutes / 60:.0f} h left"


def _render_bar(done: int, total: int, noun: str) -> str:
    full = BAR_WIDTH * done // max(total, 1)
    return f"[{'#' * full}{'.' * (BAR_WIDTH - full)}] {done} of {format_count(total, noun)}"


def _draw(text: str) -> None:
    """Overwrite the current line."""
    sys.stderr.write(f"\r{text}\x1b[K")
    sys.stderr.flush()
