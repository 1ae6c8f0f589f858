"""The figures that `make bench` holds, and the rule by which it fails.

They were recorded on one computer. A time is therefore scaled by how long a fixed piece of work
takes on this one, apart from a fixed part, such as the length of the video's loop.
"""

import sys
import zlib
from collections.abc import Mapping
from dataclasses import dataclass
from statistics import median
from time import perf_counter

import numpy as np

TOLERANCE = 4 / 3
RECORDED_PACE_S = 0.1


@dataclass(frozen=True, slots=True)
class Record:
    """A figure as it was recorded."""

    value: float
    unit: str = "s"
    fixed: float = 0.0
    """The part of it that a faster computer would not lower."""

    def compute_limit(self, pace_s: float) -> float:
        """Return the worst value that passes, where `measure_pace_s` gives `pace_s`."""
        return TOLERANCE * (self.fixed + (self.value - self.fixed) * pace_s / RECORDED_PACE_S)


RECORDS = {
    "first screen of a farm's season": Record(2.6),
    "key press to its answer, 95th percentile": Record(50, "ms"),
    "forecast of a block": Record(1.0),
    "one pair": Record(1.03, fixed=0.3),
    "a later view of a scan": Record(0.67, fixed=0.2),
    "last view to verdict": Record(5.7, fixed=0.5),
    "steady aim to verdict": Record(15.9, fixed=7.4),
    "key press to screen, 95th percentile": Record(150, "ms", fixed=30),
    "peak memory of all processes": Record(1310, "MB", fixed=1310),
}


def measure_pace_s() -> float:
    """Return the time of some work in Python, NumPy and C that owes nothing to fieldcam."""
    numbers = np.random.default_rng(0).random(1_000_000)
    times_s = []
    for _ in range(15):
        started_s = perf_counter()
        sum(each * each for each in range(300_000))
        np.exp(np.sort(numbers))
        zlib.compress(numbers[:100_000].tobytes(), 1)
        times_s.append(perf_counter() - started_s)
    return median(times_s)


def report(figures: Mapping[str, float], pace_s: float) -> bool:
    """Print some figures, each with its limit if it has a record, and return whether all pass."""
    sys.stdout.write(f"This computer's pace is {pace_s:.3f} s, against {RECORDED_PACE_S} s.\n")
    has_passed = True
    for name, value in figures.items():
        line = f"- {name}: {value:.2f}"
        if (record := RECORDS.get(name)) is not None:
            limit = record.compute_limit(pace_s)
            line += f" {record.unit} (limit {limit:.2f}){' FAILED' * (value > limit)}"
            has_passed &= value <= limit
        sys.stdout.write(f"{line}\n")
    return has_passed
