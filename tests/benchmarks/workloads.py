"""The work that `make bench` runs with both versions: `-m benchmarks.workloads NAME PATH...`.

The base runs its own copy of this file, because modules move between releases. So a workload must
keep its name, its arguments and its output.
"""

import json
import os
import sys
from collections.abc import Callable
from pathlib import Path
from statistics import median
from time import monotonic
from timeit import repeat, timeit

import numpy as np
from PIL import Image

import fieldcam
from fieldcam.season.queries.forecast import forecast_block
from fieldcam.storage.store.store import open_read_only, open_store
from fieldcam.storage.store.tables import update_tables
from fieldcam.types import DataKind
from fieldcam.ui.demo.block import CALIBRATION
from fieldcam.vision.stereo import SgbmMatcher
from fieldcam.workflows.walk import messages


def log_events(path: Path, listener: messages.Listener) -> messages.Listener:
    """Return a listener that also appends each event's kind and time to a file."""

    def log_event(event: messages.Message) -> None:
        listener(event)
        at_s = monotonic()
        if isinstance(event, messages.Saved):  # The time of a view is that of its exposure.
            at_s -= event.duration_ms / 1000
        with path.open("a") as file:
            file.write(json.dumps({"kind": type(event).__name__, "at_s": at_s}) + "\n")

    return log_event


def use_sixel(folder: Path) -> None:
    os.environ.update(FIELDCAM_IMAGES="sixel", TERM="xterm-256color", XDG_STATE_HOME=str(folder))


def time_pair(frame: Path) -> None:
    """Print the median time to size a side-by-side frame, once the networks are loaded."""
    left, right = np.hsplit(np.asarray(Image.open(frame)), 2)
    times_s = repeat(lambda: fieldcam.size(left, right, CALIBRATION), number=1, repeat=8)
    sys.stdout.write(f"{median(times_s[1:])}\n")


def time_against_sgbm(frame: Path) -> None:
    """Print the median ratio of a frame's time to SGBM's, with 128 disparities on all of it."""
    left, right = np.hsplit(np.asarray(Image.open(frame)), 2)
    sgbm = SgbmMatcher(search_px=64)
    ratios = []
    for _ in range(8):
        size_s = timeit(lambda: fieldcam.size(left, right, CALIBRATION), number=1)
        ratios.append(size_s / timeit(lambda: sgbm.match(left, right), number=1))
    sys.stdout.write(f"{median(ratios[1:])}\n")


def build_tables(data: Path) -> None:
    """Write the latest block's tables, which are valid only for the code that wrote them."""
    with open_store(data, DataKind.FIELD) as store:
        update_tables(store, store.choose_season(None).block.id)


def time_forecast(data: Path) -> None:
    """Print the time to load and forecast the latest block."""
    with open_read_only(data) as store:
        took_s = timeit(lambda: forecast_block(store.choose_season(None)), number=1)
    sys.stdout.write(f"{took_s}\n")


WORKLOADS: dict[str, Callable[[Path], None]] = {
    workload.__name__: workload
    for workload in (time_pair, time_against_sgbm, build_tables, time_forecast)
}

if __name__ == "__main__":
    WORKLOADS[sys.argv[1]](Path(sys.argv[2]))
