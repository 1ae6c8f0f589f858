"""Run one test of accuracy, time or memory scaling, and print JSON lines."""

import argparse
import json
import sys
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from itertools import groupby, islice
from pathlib import Path
from statistics import median
from time import process_time
from typing import Any

import cv2
import numpy as np

from export.bench.pairs import open_pipeline, scaled
from export.evaluate import figures, measure
from export.render_orchard import TUNING, VALIDATION, pairs_in
from export.rendered import RenderedPair
from fieldcam.types import AnalysisResult, Settings
from fieldcam.vision.model_registry import Precision
from fieldcam.vision.pipeline import Pipeline

Row = Mapping[str, Any]
SCALES = (0.5, 0.75, 1.0, 1.5, 2.0)
"""Scale factors relative to a 1440 x 1080 image."""
WAYS: Mapping[str, tuple[str, ...]] = {
    "fieldcam size": (),
    "fieldcam size --stereo sgbm": ("--stereo", "sgbm"),
    "fieldcam size --method paper": ("--method", "paper"),
}
FRUITLETS = 4
"""The bin width for grouping images by fruitlet count."""
CROPS = (0.8, 1.3)
"""The range of image scales used to vary the crop size in the memory test."""
MEMORY_ROWS = 10


@dataclass(frozen=True, slots=True)
class Question:
    """The settings of a scaling test."""

    pairs: int
    repeats: int
    scale: float
    precision: Precision


def accuracy(asked: Question) -> Iterator[Row]:
    """Yield the sizing accuracy of each pipeline variant on the validation orchard."""
    folders = list(islice(pairs_in(VALIDATION), asked.pairs))
    for way, arguments in WAYS.items():
        found = figures(measure(folders, arguments))
        yield {
            "way": way,
            "pairs": found.pairs,
            "sizes": found.sizes,
            "MAE": found.mae_mm,
            "bias": found.bias_mm,
            "95 % within": found.p95_mm,
            "sized of the well visible": found.sized_share_well_visible,
            "foreign of the target": found.foreign_share,
        }


def image_size(asked: Question) -> Iterator[Row]:
    """Yield the CPU time for each image size."""
    pipeline, (pair,) = open_pipeline(asked.precision), _tuning(1)
    for scale in SCALES:
        seen = scaled(pair, scale * asked.scale)
        width, height = seen.eyes.size_px
        window = _read(pipeline, seen)[0].window
        assert window is not None  # only stored results can lack a window
        region = window.region
        yield {
            "pixels": f"{width} x {height}",
            "looked at": f"{region.width} x {region.height}",
            "CPU ms": median(_read(pipeline, seen)[1] for _ in range(asked.repeats)),
            "CPU ms, whole image": _read(pipeline, seen, Settings(whole_image=True))[1],
        }


def fruitlets(asked: Question) -> Iterator[Row]:
    """Yield the median CPU time for each range of fruitlet counts."""
    pipeline = open_pipeline(asked.precision)
    pairs = [scaled(pair, asked.scale) for pair in _tuning(asked.pairs)]
    _read(pipeline, pairs[0])
    found = sorted(
        (len(reading.fruitlets), ms) for reading, ms in (_read(pipeline, p) for p in pairs)
    )
    for group, each in groupby(found, key=lambda one: one[0] // FRUITLETS):
        times = [ms for _, ms in each]
        counted = f"{group * FRUITLETS} to {(group + 1) * FRUITLETS - 1}"
        yield {"fruitlets": counted, "pairs": len(times), "CPU ms": median(times)}


def memory(asked: Question) -> Iterator[Row]:
    """Yield the process's memory use while it analyzes crops of varying size."""
    pipeline, rng = open_pipeline(asked.precision), np.random.default_rng(1)
    pairs = _tuning(MEMORY_ROWS)
    every = max(asked.pairs // MEMORY_ROWS, 1)
    for number in range(1, asked.pairs + 1):
        scale = asked.scale * float(rng.uniform(*CROPS))
        _read(pipeline, scaled(pairs[number % len(pairs)], scale))
        if number % every == 0:
            yield {"pairs": number, "MiB": _held_mib("VmRSS"), "peak MiB": _held_mib("VmHWM")}


def _read(
    pipeline: Pipeline, pair: RenderedPair, settings: Settings | None = None
) -> tuple[AnalysisResult, float]:
    """Analyze a pair and return the result and the CPU milliseconds of all threads."""
    start = process_time()
    reading = pipeline.analyze(pair.eyes, pair.calibration, settings=settings)
    return reading, (process_time() - start) * 1000


def _tuning(count: int) -> list[RenderedPair]:
    """Load up to `count` tuning pairs, which are not used for published accuracy."""
    return [RenderedPair.load(folder) for folder in islice(pairs_in(TUNING), count)]


def _held_mib(what: str) -> float:
    lines = Path("/proc/self/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(what)) / 1024


ANSWERS: Mapping[str, Callable[[Question], Iterator[Row]]] = {
    "accuracy": accuracy,
    "image-size": image_size,
    "fruitlets": fruitlets,
    "memory": memory,
}


def main() -> None:
    """Run the named test."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("question", choices=ANSWERS)
    parser.add_argument("--pairs", type=int, default=500)
    parser.add_argument("--repeats", type=int, default=7)
    parser.add_argument("--scale", type=float, default=1.0)
    parser.add_argument("--precision", type=Precision, default=Precision.FLOAT32)
    options = vars(parser.parse_args())
    cv2.setNumThreads(2)
    for row in ANSWERS[options.pop("question")](Question(**options)):
        sys.stdout.write(json.dumps(row) + "\n")
        sys.stdout.flush()


if __name__ == "__main__":
    main()
