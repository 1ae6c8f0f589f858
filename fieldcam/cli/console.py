"""Console output and progress: results go to stdout, and everything else to stderr."""

import json
import os
import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from shutil import get_terminal_size
from typing import Any

from fieldcam.errors import OutputError

_NO_BREAK = "\N{NO-BREAK SPACE}"
JUSTIFIERS = {"<": str.ljust, ">": str.rjust}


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
