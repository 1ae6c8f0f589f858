"""Print a Markdown table of the app's latency and resource use (`make run-benchmark`).

Usage: PYTHONPATH=tests python -m benchmarks [--only points times idle captures networks]
"""

import argparse
import os
import re
import sys
import tempfile
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from pathlib import Path
from statistics import median, quantiles
from time import perf_counter

from support.processes import children, cpu_s, resident_mib
from support.terminals import ESCAPE
from torture.inspection import Announced, inspect
from torture.long_row import open_folder
from torture.paths import IMPORTS

from benchmarks.apps import InstrumentedApp, Scenery, render, run_instrumented_app
from benchmarks.quick import QUICK

POINT_ANSWERS = "No fruit was found|Added a fruitlet|That fruitlet is"
ARROWS = ("\x1b[C", "\x1b[B", "\x1b[D", "\x1b[A")
KEY_S = 2.0
SCENES, CAPTURES, READ = 3, 1000, 200
SETTLE_S, IDLE_S = 10.0, 60.0


def main() -> None:
    os.environ |= IMPORTS
    options = _options()
    say(f"{os.cpu_count()} cores, load {os.getloadavg()[0]:.1f} before this began;")
    say(f"{datetime.now(UTC):%Y-%m-%d %H:%M} UTC.\n")
    say("| figure | measured | goal |\n| --- | ---: | ---: |")
    scenery = render(SCENES)
    for name in options.only:
        with tempfile.TemporaryDirectory(prefix="measuring-") as folder:
            for line in PARTS[name](Path(folder), scenery):
                say(f"{line} <!-- load {os.getloadavg()[0]:.1f} -->")


def say(line: str) -> None:
    sys.stdout.write(f"{line}\n")
    sys.stdout.flush()


def p95(values: Sequence[float]) -> float:
    return quantiles(values, n=20)[-1]


def _pressed(reported: InstrumentedApp, keys: str, listener: str, done: str) -> tuple[float, float]:
    """Return the milliseconds from a key press to its acknowledgment and to its result.

    A result that arrives before the screen is drawn also counts as the acknowledgment.
    """
    terminal = reported.terminal
    terminal.forget()
    started = perf_counter()
    terminal.press(keys)
    received_ms: float | None = None
    while True:
        took_ms = (perf_counter() - started) * 1000
        seen = ESCAPE.sub("", terminal.seen)
        is_done = re.search(done, seen)
        if received_ms is None and (re.search(listener, seen) or is_done):
            received_ms = took_ms
        if is_done or took_ms > KEY_S * 1000:
            return took_ms if received_ms is None else received_ms, took_ms
        terminal.read_output(0.5)


def _points(folder: Path, scenery: Scenery) -> Iterator[str]:
    """Measure the time from pointing on the Photo screen to the answer, along a square."""
    took_ms = []
    with run_instrumented_app(folder, scenery) as app:
        app.terminal.press(" ")
        app.wait_for(read=1)
        app.look_on(1.0)
        app.terminal.press("z")
        for arrow in ARROWS:
            for _ in range(4):
                app.terminal.press(arrow * 2)
                app.look_on(1.0)
                took_ms.append(_pressed(app, "\r", "Measuring", POINT_ANSWERS)[1])
    yield (
        f"| point to answer: slowest of {len(took_ms)} (median {median(took_ms):.0f} ms)"
        f" | {max(took_ms):.0f} ms | 500 ms |"
    )


def _times(folder: Path, scenery: Scenery) -> Iterator[str]:
    """Measure sequential captures, each analyzed before the next is taken."""
    with run_instrumented_app(folder, scenery) as app:
        for number in range(1, 31):
            app.terminal.press(" ")
            app.wait_for(saved=number, read=number)
            app.look_on(0.3)
    saved, read = app.saved_ms, app.verdict_ms[1:]
    yield f"| capture to saved, median of {len(saved)} | {median(saved):.0f} ms | 30 ms |"
    yield (
        f"| capture to verdict, median of {len(read)} (p95 {p95(read) / 1000:.2f} s)"
        f" | {(median(saved) + median(read)) / 1000:.2f} s | 1.5 s |"
    )


def _idle(folder: Path, scenery: Scenery) -> Iterator[str]:
    """Measure the idle app after the first capture has been analyzed."""
    with run_instrumented_app(folder, scenery) as pipe:
        pipe.terminal.press(" ")
        pipe.wait_for(read=1)
        pipe.look_on(SETTLE_S)
        (analysis,) = children(pipe.app)
        before = [cpu_s(pipe.app), cpu_s(analysis)]
        pipe.look_on(IDLE_S)
        used = [cpu_s(pipe.app) - before[0], cpu_s(analysis) - before[1]]
    app, apart = (f"{seconds / IDLE_S:.2%}" for seconds in used)
    yield f"| idle app, of one core over {IDLE_S:.0f} s (its analysis: {apart}) | {app} | 1 % |"


def _captures(folder: Path, scenery: Scenery) -> Iterator[str]:
    """Measure back-to-back full-size captures with an instant analyzer."""
    with run_instrumented_app(folder, scenery, QUICK) as app:
        size_mib: list[float] = []
        for number in range(1, CAPTURES + 1):
            app.terminal.press(" ")
            app.wait_for(saved=number, read=number)
            if number % 2 == 0:
                app.terminal.press("\x1b[C")
            if number % 100 == 0:
                size_mib.append(resident_mib(app.app))
        saved = app.saved_ms
        announced = Announced(set(app.keys))
    with open_folder(folder) as store:
        losses = inspect(store, announced)
    growth = size_mib[-1] / size_mib[0] - 1
    yield (
        f"| {CAPTURES} captures in a row: memory of the app from the 100th"
        f" ({size_mib[0]:.0f} MiB) to the last | {growth:+.1%} | 5 % |"
    )
    yield f"| the same: announced as saved and lost | {losses.lost + losses.without_image} | 0 |"
    late = f"p95 {p95(saved):.0f} ms"
    yield f"| the same: capture to saved, median ({late}) | {median(saved):.0f} ms | 30 ms |"


def _networks(folder: Path, scenery: Scenery) -> Iterator[str]:
    """Measure the worker process over many captures."""
    with run_instrumented_app(folder, scenery) as app:
        size_mib: list[float] = []
        for number in range(1, READ + 1):
            app.terminal.press(" ")
            app.wait_for(saved=number, read=number)
            if number % 20 == 0:
                (analysis,) = children(app.app)
                size_mib.append(resident_mib(analysis))
    growth = size_mib[-1] / size_mib[0] - 1
    yield (
        f"| {READ} captures analyzed: memory of the analysis from the 20th"
        f" ({size_mib[0]:.0f} MiB) to the last | {growth:+.1%} | 5 % |"
    )


PARTS = {
    "points": _points,
    "times": _times,
    "idle": _idle,
    "captures": _captures,
    "networks": _networks,
}


def _options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m benchmarks")
    parser.add_argument("--only", nargs="+", choices=PARTS, default=list(PARTS))
    return parser.parse_args()


if __name__ == "__main__":
    main()
