"""Time the analysis of a rendered pair, against block matching of the whole pair as a yardstick."""

import sys
from collections.abc import Callable
from statistics import median
from time import perf_counter

import cv2

from export.common import format_markdown_table
from export.data.render_orchard import VALIDATION, iter_pair_folders
from export.data.rendered import RenderedPair
from fieldcam._util.command_line import PositiveCount
from fieldcam._util.cores import count_threads
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.pipeline import Pipeline

DISPARITIES = 128


def measure_median_s(work: Callable[[], object], repeats: int) -> float:
    """Return the median time of some calls, after one that warms the caches."""
    work()
    times_s = []
    for _ in range(repeats):
        started_s = perf_counter()
        work()
        times_s.append(perf_counter() - started_s)
    return median(times_s)


def evaluate_speed(*, repeats: PositiveCount = 7) -> None:
    """Time the analysis of one pair.

    The yardstick is OpenCV's SGBM in its fast mode, on as many threads as the networks get. It only
    computes depth, but its time shows how fast this machine is.

    Args:
        repeats: The number of runs, of which the median counts.
    """
    pair = RenderedPair.load(next(iter(iter_pair_folders(VALIDATION))))
    pipeline = Pipeline.from_models(find_models())
    images = pair.images
    own_s = measure_median_s(lambda: pipeline.analyze(images, pair.calibration), repeats)
    cv2.setNumThreads(count_threads())
    matcher = cv2.StereoSGBM.create(0, DISPARITIES, 5, mode=cv2.STEREO_SGBM_MODE_SGBM_3WAY)
    left, right = (cv2.cvtColor(each, cv2.COLOR_RGB2GRAY) for each in (images.left, images.right))
    sgbm_s = measure_median_s(lambda: matcher.compute(left, right), repeats)
    header = ["pair", "fieldcam size", f"SGBM, {DISPARITIES} disparities", "ratio"]
    cells = f"{own_s:.2f} s", f"{sgbm_s:.2f} s", f"{own_s / sgbm_s:.2f}"
    sys.stdout.write(format_markdown_table(header, ["{}x{}".format(*images.size_px), *cells]))
