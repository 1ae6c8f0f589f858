"""Time one benchmark candidate in its own process and print the result as JSON."""

import argparse
import json
import resource
import sys
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from statistics import median
from time import perf_counter, process_time
from typing import Any, TypeVar

import cv2
import numpy as np

from export.benchmarks.inputs import open_pipeline, scale_pair
from export.data.rendered import RenderedPair
from fieldcam.types import ImageU8, Matcher, Method, Settings
from fieldcam.vision import segmentation
from fieldcam.vision import stereo as raft
from fieldcam.vision.model_registry import Precision, find_models
from fieldcam.vision.onnx_session import OnnxModel, to_network_input
from fieldcam.vision.stereo import SgbmMatcher, match_whole, resize_image

MAX_DISPARITY = 360
PAD = 32
SQUARE_PX, STEREO_PX = 704, 352
"""Input sizes of the two networks for a pair at the center of the working range."""
TORCHVISION_PX = (1067, 800)
"""The size to which torchvision resizes a camera image."""

SETTINGS = {
    "default": Settings(),
    "whole": Settings(whole_image=True),
    "paper-method": Settings(method=Method.PAPER),
    "sgbm-region": Settings(stereo=Matcher.SGBM),
}
Stages = dict[str, float]
T = TypeVar("T")


@dataclass(slots=True)
class Times:
    """The time of each run in milliseconds, with the first (cold) run kept separately."""

    stages: list[Stages] = field(default_factory=list)
    totals: list[float] = field(default_factory=list)
    cpu: list[float] = field(default_factory=list)
    """CPU time of all threads, which, unlike wall time, barely depends on system load."""
    first_ms: float | None = None
    note: str = ""

    def run(self, work: Callable[[], T], split: Callable[[T, float], Stages]) -> T:
        """Time one run; `split` divides its milliseconds among the stages."""
        start, cpu_start = perf_counter(), process_time()
        result = work()
        total_ms = (perf_counter() - start) * 1000
        self.cpu.append((process_time() - cpu_start) * 1000)
        self.totals.append(total_ms)
        self.stages.append(split(result, total_ms))
        return result

    def run_stage(self, name: str, work: Callable[[], T]) -> T:
        """Time one run and attribute all of it to one stage."""
        return self.run(work, lambda _, total_ms: {name: total_ms})

    def as_json(self) -> dict[str, Any]:
        """Return the summary statistics and the peak memory as a JSON object."""
        names = self.stages[0]
        return {
            "stages_ms": {name: median(run[name] for run in self.stages) for name in names},
            "median_ms": median(self.totals),
            "worst_ms": max(self.totals),
            "cpu_ms": median(self.cpu),
            "first_ms": self.first_ms,
            "runs": len(self.totals),
            "note": self.note,
            "peak_mib": resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024,
        }


@dataclass(frozen=True, slots=True)
class Task:
    """The inputs and settings of a timing run."""

    folder: Path
    repeats: int
    threads: int
    scale: float
    precision: Precision
    iterations: int
    network: Path | None
    """The ONNX file of a baseline network."""

    def load_pair(self) -> RenderedPair:
        """Load the pair at the requested scale."""
        return scale_pair(RenderedPair.load(self.folder), self.scale)


def time_pipeline(settings: Settings, task: Task) -> Times:
    """Time the `fieldcam size` pipeline with the given settings."""
    times = Times()
    start = perf_counter()
    pair = task.load_pair()
    pipeline = open_pipeline(task.precision)
    result = pipeline.analyze(pair.images, pair.calibration, settings=settings)
    times.first_ms = (perf_counter() - start) * 1000
    for _ in range(task.repeats):
        times.run(
            lambda: pipeline.analyze(pair.images, pair.calibration, settings=settings),
            lambda result, _: dict(result.timing_ms),
        )
    times.note = f", {task.precision} ({len(result.fruitlets)} fruitlets)"
    return times


def time_networks(side_by_side: bool, task: Task) -> Times:
    """Time both networks, either in sequence on all threads or in parallel on one each."""
    threads = 1 if side_by_side else task.threads
    models, images = find_models(shipped=task.precision.folder), task.load_pair().images
    outlines = segmentation.Segmenter.from_model(models.segmentation, threads)
    depth = OnnxModel(models.stereo.path, raft.SIGNATURE, threads)
    square = resize_image(images.left[:, : len(images.left)], (SQUARE_PX, SQUARE_PX))
    small = to_network_input(resize_image(square, (STEREO_PX, STEREO_PX)))[None]
    work = (
        lambda: outlines.network.run(outlines.make_inputs(square)),
        lambda: depth.run({"left": small, "right": small}),
    )
    times = Times(note=f", {task.precision}")
    with ThreadPoolExecutor(len(work) if side_by_side else 1) as pool:

        def both() -> None:
            for done in [pool.submit(each) for each in work]:
                done.result()

        both()
        for _ in range(task.repeats):
            times.run(both, lambda *_: {})
    return times


def time_sgbm(task: Task) -> Times:
    """Time OpenCV's SGBM on the whole image, which is the authors' baseline."""
    pair, times = task.load_pair().images, Times()
    for _ in range(task.repeats):
        times.run_stage("stereo", lambda: match_whole(pair, SgbmMatcher(), MAX_DISPARITY))
    return times


def time_mask_rcnn(task: Task) -> Times:
    """Time the paper's Mask R-CNN, including torchvision's resizing and mask pasting."""
    import torch

    from export.benchmarks.baselines import build_mask_rcnn

    torch.set_num_threads(task.threads)
    model, image = (
        build_mask_rcnn(),
        torch.from_numpy(to_network_input(task.load_pair().images.left) / 255),
    )
    times = Times()
    with torch.inference_mode():
        found = len(model([image])[0]["masks"])
        for _ in range(min(task.repeats, 3)):
            times.run_stage("segmentation", lambda: model([image]))
    times.note = f", random weights ({found} masks)"
    return times


def time_raft_stereo(published: bool, task: Task) -> Times:
    """Time one run of an authors' network, separating the encoders from the iterations."""
    import torch

    from export.benchmarks.baselines import REALTIME_ITERATIONS, build_raft_stereo

    torch.set_num_threads(task.threads)
    model, images = build_raft_stereo(published), task.load_pair().images
    left, right = (torch.from_numpy(_pad_input(frame)) for frame in (images.left, images.right))
    iterations = task.iterations if published else REALTIME_ITERATIONS
    updates: list[float] = []
    model.update_block.register_forward_pre_hook(lambda *_: updates.append(perf_counter()))
    times = Times()
    start = perf_counter()
    with torch.inference_mode():
        times.run_stage("stereo", lambda: model.predict(left, right, iterations))
    encoders = (updates[0] - start) * 1000
    times.note = (
        f", random weights, {iterations} iterations, one run "
        f"(encoders {encoders:,.0f}, iterations {times.totals[0] - encoders:,.0f})"
    )
    return times


def time_onnx(stage: str, task: Task) -> Times:
    """Time a baseline network in onnxruntime, with the session options that fieldcam uses."""
    assert task.network is not None
    images, times = task.load_pair().images, Times()
    if stage == "stereo":
        model = OnnxModel(task.network, raft.SIGNATURE, task.threads)
        inputs = {"left": _pad_input(images.left), "right": _pad_input(images.right)}
    else:
        model = OnnxModel(
            task.network, segmentation.get_signature(has_backbone=False), task.threads
        )
        size = tuple(round(side * task.scale) for side in TORCHVISION_PX)
        inputs = {"image": to_network_input(resize_image(images.left, (size[0], size[1])))}
    start = perf_counter()
    model.run(inputs)
    times.first_ms = (perf_counter() - start) * 1000
    for _ in range(min(task.repeats, 3)):
        times.run_stage(stage, lambda: model.run(inputs))
    times.note = ", random weights"
    return times


def _pad_input(image: ImageU8) -> np.ndarray[Any, np.dtype[np.float32]]:
    """Return a (1, 3, h, w) input, padded to the required multiple by edge replication."""
    height, width = image.shape[:2]
    padded = cv2.copyMakeBorder(image, 0, -height % PAD, 0, -width % PAD, cv2.BORDER_REPLICATE)
    return to_network_input(np.asarray(padded, np.uint8))[None]


TIMERS: Mapping[str, Callable[[Task], Times]] = {
    **{name: partial(time_pipeline, settings) for name, settings in SETTINGS.items()},
    "networks": partial(time_networks, False),
    "networks-beside": partial(time_networks, True),
    "sgbm-whole": time_sgbm,
    "mask-rcnn": time_mask_rcnn,
    "raft-stereo": partial(time_raft_stereo, True),
    "raft-realtime": partial(time_raft_stereo, False),
    "mask-rcnn-onnx": partial(time_onnx, "segmentation"),
    "raft-realtime-onnx": partial(time_onnx, "stereo"),
}


def main() -> None:
    """Time the named candidate."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("name", choices=TIMERS)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--repeats", type=int, default=7)
    parser.add_argument("--threads", type=int, default=2)
    parser.add_argument("--scale", type=float, default=1.0)
    parser.add_argument("--precision", type=Precision, default=Precision.FLOAT32)
    parser.add_argument("--iterations", type=int, default=32)
    parser.add_argument("--network", type=Path)
    options = vars(parser.parse_args())
    name = options.pop("name")
    task = Task(**options)
    cv2.setNumThreads(task.threads)
    sys.stdout.write(json.dumps(TIMERS[name](task).as_json()))


if __name__ == "__main__":
    main()
