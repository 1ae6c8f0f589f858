"""Selection of an execution provider for each network, by comparison with the CPU.

A provider can run a network without an error and still return nonsense, or crash the process. Each
network is therefore tried alone in a subprocess, and must give the CPU's sizes for a sample pair.
It must do so in a session's first runs, and also after other inputs of the same shapes.
"""

import logging
import math
from collections.abc import Callable, Sequence

from fieldcam._util.subprocesses import SubprocessExitedError, run_task
from fieldcam.types import Detection
from fieldcam.vision.model_registry import Models
from fieldcam.vision.pipeline import Pipeline
from fieldcam.vision.providers import (
    check_providers,
    format_provider,
    list_installed_providers,
    read_requested_providers,
)
from fieldcam.vision.self_test import SAMPLE_CAMERA, load_sample_pair

TRIAL_TIMEOUT_S = 120.0
"""The time for a network's two sessions, for each of which some providers must compile it."""
MAX_SIZE_DIFFERENCE_MM = 0.05
"""A third of the typical error of a size."""
MAX_SHIFT_PX, MAX_SCORE_DIFFERENCE = 1.0, 0.05
log = logging.getLogger(__name__)


def load_pipeline(
    models: Models,
    threads: int | None = None,
    warn: Callable[[str], object] = log.warning,
) -> Pipeline:
    """Create a pipeline in which each network runs on the first requested provider that passes.

    Args:
        models: The networks.
        threads: The number of CPU threads, or None to use all cores.
        warn: Is called with the reason for each provider that a network cannot use.

    Raises:
        InputError: If a requested provider is not installed.
        ModelError: If a provider is requested and a network does not even run on the CPU.
    """
    pipeline = Pipeline.from_models(models, threads)
    requested = read_requested_providers()
    if not requested:
        return pipeline
    check_providers(list_installed_providers())
    reference = measure_sample(pipeline)
    for name, network in pipeline.networks.items():
        for provider in requested:
            try:
                problem = run_task(
                    try_provider,
                    models,
                    name,
                    provider,
                    reference,
                    threads,
                    timeout_s=TRIAL_TIMEOUT_S,
                )
            except SubprocessExitedError as error:
                problem = f"it crashed ({error})"
            except TimeoutError:
                problem = f"it took longer than {TRIAL_TIMEOUT_S:g} s"
            if not problem:
                network.use_provider(provider)
                break
            warn(f"The {name} network does not use {format_provider(provider)}: {problem}.")
    return pipeline


def measure_sample(pipeline: Pipeline) -> list[Detection]:
    """Return the sized fruitlets of the sample pair's cluster."""
    result = pipeline.analyze(load_sample_pair(), SAMPLE_CAMERA)
    return [fruitlet for fruitlet in result.target if fruitlet.diameter_mm is not None]


def try_provider(
    models: Models, name: str, provider: str, reference: Sequence[Detection], threads: int | None
) -> str:
    """Size the sample with one network on a provider, and return the problem, or "" if none."""
    pipeline = Pipeline.from_models(models, threads)
    network = pipeline.networks[name]
    for has_decoys in False, True:
        network.use_provider(provider, has_decoys)
        try:
            fruitlets = measure_sample(pipeline)
        except Exception as error:  # Invalid outputs can break any later stage.
            return f"its output is invalid ({type(error).__name__})"
        if problem := network.failure or find_difference(fruitlets, reference):
            return f"after another image, {problem}" if has_decoys else problem
    return ""


def find_difference(fruitlets: Sequence[Detection], reference: Sequence[Detection]) -> str:
    """Describe how some sized fruitlets differ from the CPU's, or return "" if they agree."""
    if not reference:
        return "it cannot be checked, because these networks size no fruit in the sample"
    if len(fruitlets) != len(reference):
        return f"it sizes {len(fruitlets)} fruitlets where the CPU sizes {len(reference)}"
    for expected in reference:
        nearest = min(fruitlets, key=lambda other: math.dist(other.center_px, expected.center_px))
        assert nearest.diameter_mm is not None and expected.diameter_mm is not None
        difference_mm = abs(nearest.diameter_mm - expected.diameter_mm)
        if difference_mm > MAX_SIZE_DIFFERENCE_MM:
            return f"a size differs from the CPU's by {difference_mm:.2f} mm"
        is_shifted = math.dist(nearest.center_px, expected.center_px) > MAX_SHIFT_PX
        if is_shifted or abs(nearest.score - expected.score) > MAX_SCORE_DIFFERENCE:
            return "its detections differ from the CPU's"
    return ""
