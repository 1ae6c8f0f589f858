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

from export.benchmarks.inputs import open_pipeline, scale_pair
from export.data.render_orchard import TUNING, VALIDATION, iter_pair_folders
from export.data.rendered import RenderedPair
from export.evaluate.sizes import compute_metrics, measure
from fieldcam.types import AnalysisResult, Settings
from fieldcam.vision.model_registry import Precision
from fieldcam.vision.pipeline import Pipeline

Row = Mapping[str, Any]
SCALES = (0.5, 0.75, 1.0, 1.5, 2.0)
"""Scale factors relative to a 1440 x 1080 image."""
VARIANTS: Mapping[str, tuple[str, ...]] = {
    "fieldcam size": (),
    "fieldcam size --stereo sgbm": ("--stereo", "sgbm"),
    "fieldcam size --method paper": ("--method", "paper"),
}
FRUITLET_BIN = 4
"""The bin width for grouping images by fruitlet count."""
CROP_SCALE_RANGE = (0.8, 1.3)
"""The range of image scales used to vary the crop size in the memory test."""
MEMORY_ROWS = 10


@dataclass(frozen=True, slots=True)
class ScalingOptions:
    """The settings of a scaling test."""

    pairs: int
    repeats: int
    scale: float
    precision: Precision


def measure_accuracy(config: ScalingOptions) -> Iterator[Row]:
    """Yield the sizing accuracy of each pipeline variant on the validation orchard."""
    folders = list(islice(iter_pair_folders(VALIDATION), config.pairs))
    for variant, arguments in VARIANTS.items():
        found = compute_metrics(measure(folders, arguments))
        yield {
            "way": variant,
            "pairs": found.pairs,
            "sizes": found.sizes,
            "MAE": found.mae_mm,
            "bias": found.bias_mm,
            "95 % within": found.p95_mm,
            "sized of the well visible": found.sized_fraction_well_visible,
            "foreign of the target": found.false_positive_fraction,
        }


def measure_by_image_size(config: ScalingOptions) -> Iterator[Row]:
    """Yield the CPU time for each image size."""
    pipeline, (pair,) = open_pipeline(config.precision), _load_tuning_pairs(1)
    for scale in SCALES:
        resized_pair = scale_pair(pair, scale * config.scale)
        width, height = resized_pair.images.size_px
        window = _time_analysis(pipeline, resized_pair)[0].window
        assert window is not None  # only stored results can lack a window
        region = window.region
        yield {
            "pixels": f"{width} x {height}",
            "looked at": f"{region.width} x {region.height}",
            "CPU ms": median(
                _time_analysis(pipeline, resized_pair)[1] for _ in range(config.repeats)
            ),
            "CPU ms, whole image": _time_analysis(
                pipeline, resized_pair, Settings(whole_image=True)
            )[1],
        }


def measure_by_fruitlet_count(config: ScalingOptions) -> Iterator[Row]:
    """Yield the median CPU time for each range of fruitlet counts."""
    pipeline = open_pipeline(config.precision)
    pairs = [scale_pair(pair, config.scale) for pair in _load_tuning_pairs(config.pairs)]
    _time_analysis(pipeline, pairs[0])
    found = sorted(
        (len(result.fruitlets), ms) for result, ms in (_time_analysis(pipeline, p) for p in pairs)
    )
    for group, each in groupby(found, key=lambda one: one[0] // FRUITLET_BIN):
        times = [ms for _, ms in each]
        counted = f"{group * FRUITLET_BIN} to {(group + 1) * FRUITLET_BIN - 1}"
        yield {"fruitlets": counted, "pairs": len(times), "CPU ms": median(times)}


def measure_memory(config: ScalingOptions) -> Iterator[Row]:
    """Yield the process's memory use while it analyzes crops of varying size."""
    pipeline, rng = open_pipeline(config.precision), np.random.default_rng(1)
    pairs = _load_tuning_pairs(MEMORY_ROWS)
    every = max(config.pairs // MEMORY_ROWS, 1)
    for number in range(1, config.pairs + 1):
        scale = config.scale * float(rng.uniform(*CROP_SCALE_RANGE))
        _time_analysis(pipeline, scale_pair(pairs[number % len(pairs)], scale))
        if number % every == 0:
            yield {
                "pairs": number,
                "MiB": _read_memory_mib("VmRSS"),
                "peak MiB": _read_memory_mib("VmHWM"),
            }


def _time_analysis(
    pipeline: Pipeline, pair: RenderedPair, settings: Settings | None = None
) -> tuple[AnalysisResult, float]:
    """Analyze a pair and return the result and the CPU milliseconds of all threads."""
    start = process_time()
    result = pipeline.analyze(pair.images, pair.calibration, settings=settings)
    return result, (process_time() - start) * 1000


def _load_tuning_pairs(count: int) -> list[RenderedPair]:
    """Load up to `count` tuning pairs, which are not used for published accuracy."""
    return [RenderedPair.load(folder) for folder in islice(iter_pair_folders(TUNING), count)]


def _read_memory_mib(key: str) -> float:
    lines = Path("/proc/self/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(key)) / 1024


TESTS: Mapping[str, Callable[[ScalingOptions], Iterator[Row]]] = {
    "accuracy": measure_accuracy,
    "image-size": measure_by_image_size,
    "fruitlets": measure_by_fruitlet_count,
    "memory": measure_memory,
}


def main() -> None:
    """Run the named test."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("question", choices=TESTS)
    parser.add_argument("--pairs", type=int, default=500)
    parser.add_argument("--repeats", type=int, default=7)
    parser.add_argument("--scale", type=float, default=1.0)
    parser.add_argument("--precision", type=Precision, default=Precision.FLOAT32)
    options = vars(parser.parse_args())
    cv2.setNumThreads(2)
    for row in TESTS[options.pop("question")](ScalingOptions(**options)):
        sys.stdout.write(json.dumps(row) + "\n")
        sys.stdout.flush()


if __name__ == "__main__":
    main()
