"""How far a long command is, on standard error."""

import sys
from collections.abc import Iterable, Iterator
from time import monotonic
from typing import TypeVar

from fieldcam.cli.console import narrate
from fieldcam.words import format_count

BAR_WIDTH = 30
PROGRESS_LINES = 10
"""The number of progress lines printed when stderr is not a terminal."""
MIN_ETA_S = 10.0
"""A remaining time below this is not shown."""
Item = TypeVar("Item")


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
    return show_progress(items, total, "picture")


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
