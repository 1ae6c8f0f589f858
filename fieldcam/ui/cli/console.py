"""Console output and progress: results go to stdout, and everything else to stderr."""

import json
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from shutil import get_terminal_size
from time import monotonic
from typing import Any

from fieldcam._util import system
from fieldcam._util.text import format_count, format_time_left, sanitize
from fieldcam.errors import OutputError

PROGRESS_LINES = 10
"""The number of progress lines printed when stderr is not a terminal."""
_open_bars: list[object] = []


def is_terminal() -> bool:
    """Return whether all standard streams are a terminal that can show the app."""
    streams = sys.stdin, sys.stdout, sys.stderr
    return all(stream.isatty() for stream in streams) and system.can_draw_app()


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
    """Convert an OSError other than a broken pipe to OutputError within the context."""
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
    """Print `document` as JSON if `as_json` is true, and otherwise print `lines`."""
    if as_json:
        emit_json(document)
    else:
        emit("\n".join(lines))


def narrate(text: str) -> None:
    """Print a progress or status message to stderr."""
    # The terminal may have been closed.
    with suppress(OSError):
        # A progress bar may be on this line. It is drawn again below.
        clear = "\r\x1b[2K" if _open_bars else ""
        sys.stderr.write(f"{clear}{_sanitize_lines(text)}\n")
        sys.stderr.flush()


def is_interactive() -> bool:
    """Return whether stdin is a terminal."""
    return sys.stdin is not None and sys.stdin.isatty()


def ask_yes(question: str) -> bool:
    """Ask for approval of an irreversible action, which requires typing "yes"."""
    return ask(f"{question} Type yes:").lower() == "yes"


def ask(question: str) -> str:
    """Ask on stderr, and return the line that is typed."""
    narrate(question)
    return sys.stdin.readline().strip()


def _sanitize_lines(text: str) -> str:
    return "\n".join(map(sanitize, text.split("\n")))


def show_progress[Item](items: Iterable[Item], total: int, noun: str) -> Iterator[Item]:
    """Yield items while showing progress on stderr. `noun` names one, such as "cluster"."""
    with open_progress(noun) as update:
        if total:
            update(0, total)
        for done, item in enumerate(items, 1):
            update(done, total)
            yield item


def show_analysis_progress[Item](items: Iterable[Item], total: int) -> Iterator[Item]:
    """Show the progress of analyzing captures, announcing the slow start first."""
    narrate(
        f"Analyzing {format_count(total, 'photo')}. The first takes longer while the networks load."
    )
    return show_progress(items, total, "photo")


def show_updates(steps: Iterable[tuple[int, int]], noun: str) -> int:
    """Show progress on stderr for a stream of (done, total) counts.

    `noun` names one counted item, such as "photo". Returns the last total, or 0 without any.
    """
    total = 0
    with open_progress(noun) as update:
        for done, total in steps:
            if total:
                update(done, total)
    return total


@contextmanager
def open_progress(noun: str | None) -> Iterator[Callable[[int, int], None]]:
    """Open a progress display on stderr and yield its `update(done, total)` function.

    A terminal shows a bar, and any other stream gets a few lines of text. `noun` names one counted
    item. Without it, the display shows a percentage.
    """
    started_s = monotonic()
    printed = 0

    def describe(done: int, total: int) -> str:
        left = format_time_left((monotonic() - started_s) / done * (total - done)) if done else ""
        count = f"{done / total:.0%}" if noun is None else f"{done} of {format_count(total, noun)}"
        return f"{count}{left}"

    def print_line(done: int, total: int) -> None:
        nonlocal printed
        if (due := done * PROGRESS_LINES // total) > printed:
            printed = due
            narrate(describe(done, total))

    if not sys.stderr.isatty():
        yield print_line
        return

    from rich.console import Console
    from rich.progress import BarColumn, Progress, TextColumn

    # Without redirection and a refresh thread, stdout stays free for the result.
    with Progress(
        BarColumn(),
        TextColumn("{task.description}", markup=False),
        console=Console(stderr=True),
        auto_refresh=False,
        transient=True,
        redirect_stdout=False,
        redirect_stderr=False,
    ) as progress:
        task = progress.add_task("", visible=False)

        def draw_bar(done: int, total: int) -> None:
            text = describe(done, total)
            progress.update(task, completed=done, total=total, description=text, visible=True)
            progress.refresh()

        _open_bars.append(progress)
        try:
            yield draw_bar
        finally:
            _open_bars.pop()
