"""Fit the size uncertainty model to the true errors on rendered pairs."""

import json
import sys
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Annotated

import numpy as np
import numpy.typing as npt
from cyclopts import Parameter
from scipy.optimize import minimize

from export.data.render_orchard import DAYLIGHT_TUNING, TUNING, iter_pair_folders
from export.evaluate.sizes import analyze_pair
from fieldcam.types import Method
from fieldcam.types.results import Uncertainty
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.outline import Observation
from fieldcam.vision.pipeline import Pipeline
from fieldcam.vision.sizing import SizedOutline, SizingParameters, size_fruitlet
from fieldcam.vision.stages import Stages

Floats = npt.NDArray[np.float64]
LIMITS_MM = (0.2, 0.3, 0.4, 0.5, 0.6, 0.8, 1.2)
OUTLIER_SD = 3.0
"""Errors are clipped to this many standard deviations, which limits the effect of outliers."""
OUTLINE_ONLY = Uncertainty(1.0, 0.0, 0.0, 0.0)


@dataclass(frozen=True, slots=True, eq=False)
class Errors:
    """True size errors and the predictors of their uncertainty, each of shape (N,)."""

    error_mm: Floats
    diameter_mm: Floats
    outline_sd_mm: Floats
    width_sd: Floats
    """Relative to the width, or 0 if the network does not predict it."""
    estimated_visible: Floats
    """The estimated visible fraction; `visible` holds the true one."""
    visible: Floats

    def predict_sds(self, uncertainty: Uncertainty) -> Floats:
        """Return the (N,) predicted standard deviations in millimeters."""
        given = zip(self.diameter_mm, self.outline_sd_mm, self.width_sd, strict=True)
        return np.array([uncertainty.sd_mm(float(d), float(o), float(w)) for d, o, w in given])


@dataclass(frozen=True, slots=True)
class ObservedStages(Stages):
    """Stages that keep the sizing observations of the most recent pair."""

    observed: list[Observation] = field(default_factory=list)

    def compute_sizes(self, observed: Sequence[Observation], method: Method) -> list[SizedOutline]:
        """Record the observations, then size them as usual."""
        self.observed[:] = observed
        return Stages.compute_sizes(self, observed, method)


def observe(pipeline: Pipeline) -> list[Observation]:
    """Return a list that always holds the sizing observations of a pipeline's last pair."""
    plain = pipeline.stages
    pipeline.stages = stages = ObservedStages(
        plain.segmenter, plain.matchers, plain.parameters, plain.read_tags
    )
    return stages.observed


def disable_limits(parameters: SizingParameters) -> SizingParameters:
    """Return parameters that size every fruitlet and report only the outline's sd."""
    return replace(
        parameters, uncertainty=OUTLINE_ONLY, max_sd_mm=np.inf, max_sd_fraction=np.inf,
        min_coverage=0.0, min_visible_fraction=0.0,
    )  # fmt: skip


def collect_errors(pipeline: Pipeline, folders: Sequence[Path]) -> Errors:
    """Collect the errors of all target fruitlets in the rendered pairs."""
    rows: list[tuple[float, ...]] = []
    parameters = disable_limits(pipeline.stages.parameters.sizing)
    for number, folder in enumerate(folders, 1):
        sys.stderr.write(f"tuning: {number} of {len(folders)}\n")
        rows += _measure_pair(pipeline, folder, parameters)
    return Errors(*np.array(rows).T)


def _measure_pair(
    pipeline: Pipeline, folder: Path, parameters: SizingParameters
) -> Iterator[tuple[float, ...]]:
    observed = observe(pipeline)
    outcome = analyze_pair(pipeline, folder)
    sizes = [size_fruitlet(each, parameters) for each in observed]
    for detection, match in zip(outcome.target, outcome.matches, strict=True):
        size = sizes[detection["id"]]
        instance = observed[detection["id"]].instance
        if match is None or size.diameter_mm is None or size.sd_mm is None:
            continue
        truth = outcome.truth["fruitlets"][match]
        yield (
            size.diameter_mm - truth["diameter_mm"], size.diameter_mm, size.sd_mm,
            instance.width_sd or 0.0, size.visible_fraction, truth["visible_fraction"],
        )  # fmt: skip


def fit_uncertainty(sources: Sequence[Errors]) -> Uncertainty:
    """Fit the parameters by maximum likelihood, weighting each source equally."""

    def negative_log_likelihood(logs: Floats) -> float:
        total = 0.0
        for errors in sources:
            sds = errors.predict_sds(Uncertainty(*np.exp(logs)))
            abs_error = np.minimum(np.abs(errors.error_mm) / sds, OUTLIER_SD)
            total += float(np.mean(np.log(sds) + abs_error**2 / 2))
        return total

    start = np.log([2.0, 0.5, 0.08, 0.003])
    fit = minimize(negative_log_likelihood, start, method="Nelder-Mead", options={"maxiter": 2000})
    return Uncertainty(*(round(float(v), 4) for v in np.exp(fit.x)))


def format_report(errors: Errors, fit: Uncertainty) -> Iterator[str]:
    """Yield the lines of the report on how well the fit describes the errors of one source."""
    sds = errors.predict_sds(fit)
    abs_error = np.abs(errors.error_mm)
    yield (
        f"{len(abs_error)} sizes, median |error| / sd {np.median(abs_error / sds):.2f}"
        " (expected 0.67)"
    )
    yield (
        f"within 1 sd {np.mean(abs_error < sds):.1%} (68%), 1.96 sd"
        f" {np.mean(abs_error < 1.96 * sds):.1%}"
    )
    gap = np.abs(errors.estimated_visible - errors.visible)
    yield f"visible fraction MAE {gap.mean():.3f}, 95% within {np.quantile(gap, 0.95):.3f}"
    yield (
        "| max sd, mm | sizes | MAE | bias | 95th percentile | above 1 mm | within 1 sd | 1.96 sd |"
    )
    yield "| ---: |" + " ---: |" * 7
    for limit in LIMITS_MM:
        kept = sds <= limit
        if kept.any():
            mm = abs_error[kept]
            sd = sds[kept]
            yield (
                f"| {limit} | {kept.sum()} | {mm.mean():.3f} | {errors.error_mm[kept].mean():+.3f} "
                f"| {np.quantile(mm, 0.95):.2f} | {np.mean(mm > 1):.1%} "
                f"| {np.mean(mm < sd):.1%} | {np.mean(mm < 1.96 * sd):.1%} |"
            )


def tune_uncertainty(
    *,
    folder: Annotated[Sequence[Path], Parameter(consume_multiple=1, show_default=False)] = (
        TUNING,
        DAYLIGHT_TUNING,
    ),
    models: Path | None = None,
) -> None:
    """Fit the size uncertainty model.

    `python -m export tune-uncertainty` sizes the fruitlets of the flash and daylight tuning pairs
    with the quality limits disabled. It fits `Uncertainty` by maximum likelihood, and prints its
    parameters and the coverage of the intervals for each source.

    Args:
        folder: Folders of rendered pairs (default: the flash and daylight tuning pairs).
        models: A folder with other networks and their manifest.
    """
    pipeline = Pipeline.from_models(find_models(named=models))
    sources = {f: collect_errors(pipeline, list(iter_pair_folders(f))) for f in folder}
    fit = fit_uncertainty(list(sources.values()))
    lines = [json.dumps(asdict(fit))]
    for source, errors in sources.items():
        lines += ["", str(source), *format_report(errors, fit)]
    sys.stdout.write("\n".join(lines) + "\n")
