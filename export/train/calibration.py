"""Calibration of the sizes: the bias of the masks' edges, and the stated standard deviation."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import astuple, dataclass, field
from pathlib import Path

import numpy as np
from scipy.optimize import minimize

from export.evaluate.fruitlet_photos import PhotoOutcome
from export.evaluate.sizes import analyze_pair
from fieldcam.types import Floats, Method
from fieldcam.types.results import Uncertainty
from fieldcam.vision.backbone import USUAL_PX_PER_MM
from fieldcam.vision.outline import Observation
from fieldcam.vision.pipeline import Pipeline
from fieldcam.vision.sizing import SizedOutline, SizingParameters, size_fruitlet
from fieldcam.vision.stages import Stages

OUTLIER_SD = 3.0
"""Errors are clipped to this many standard deviations, which limits the effect of outliers."""
REAL_COVERAGE = 0.9
"""The fraction of real widths that must be within 1.96 sd. Their labels have errors too."""
UNLIMITED = SizingParameters(
    uncertainty=Uncertainty(1.0, 0.0, 0.0, 0.0), max_sd_mm=np.inf, max_sd_fraction=np.inf
)
"""Parameters that size a fruitlet however uncertain it is, and state only its outline's sd."""


@dataclass(frozen=True, slots=True)
class SizeError:
    """The true error of an uncalibrated size, and what predicts it."""

    error_mm: float
    diameter_mm: float
    outline_sd_mm: float
    width_sd: float | None
    px_per_mm: float


@dataclass(frozen=True, slots=True)
class ObservedStages(Stages):
    """Stages that keep the sizing observations of the most recent pair."""

    observed: list[Observation] = field(default_factory=list)

    def compute_sizes(self, observed: Sequence[Observation], method: Method) -> list[SizedOutline]:
        """Record the observations, then size them as usual."""
        self.observed[:] = observed
        return Stages.compute_sizes(self, observed, method)


def measure_rendered_errors(pipeline: Pipeline, folders: Iterable[Path]) -> Iterator[SizeError]:
    """Yield the errors of the tagged clusters' fruitlets in rendered pairs."""
    plain = pipeline.stages
    stages = ObservedStages(plain.segmenter, plain.matchers, plain.parameters, plain.read_tags)
    pipeline.stages = stages
    for folder in folders:
        outcome = analyze_pair(pipeline, folder)
        for detection, match in zip(outcome.target, outcome.matches, strict=True):
            observed = stages.observed[detection["id"]]
            size = size_fruitlet(observed, UNLIMITED)
            if match is not None and size.diameter_mm and size.sd_mm:
                true = outcome.truth["fruitlets"][match]
                yield SizeError(
                    size.diameter_mm - true["diameter_mm"],
                    size.diameter_mm,
                    size.sd_mm,
                    observed.instance.width_sd,
                    observed.calibration.px_per_mm(true["range_mm"]),
                )


def measure_real_errors(outcomes: Iterable[PhotoOutcome]) -> Iterator[SizeError]:
    """Yield the errors of the whole fruitlets in real photos."""
    for outcome in outcomes:
        for true_mm, found, size in outcome.size_whole(UNLIMITED):
            if size.diameter_mm and size.sd_mm:
                error_mm = size.diameter_mm - true_mm
                yield SizeError(
                    error_mm, size.diameter_mm, size.sd_mm, found.width_sd, USUAL_PX_PER_MM
                )


def fit_edge_bias_px(errors: Sequence[SizeError]) -> float:
    """Return the median distance by which the outlines lie outside the true edge."""
    return round(float(np.median([each.error_mm * each.px_per_mm / 2 for each in errors])), 2)


def fit_uncertainty(
    rendered: Sequence[SizeError], real: Sequence[SizeError], edge_bias_px: float
) -> Uncertainty:
    """Fit the stated sd by maximum likelihood, and widen it until it holds on real fruit.

    The rendered errors are many and exact, so they decide how the sd varies. The few real ones
    decide its scale.
    """

    def compare(errors: Sequence[SizeError], parts: Floats) -> tuple[Floats, Floats]:
        model = Uncertainty(*parts)
        sds_mm = [model.sd_mm(e.diameter_mm, e.outline_sd_mm, e.width_sd) for e in errors]
        errors_mm = [e.error_mm - 2 * edge_bias_px / e.px_per_mm for e in errors]
        return np.abs(errors_mm) / sds_mm, np.array(sds_mm)

    def negative_log_likelihood(logs: Floats) -> float:
        in_sds, sds_mm = compare(rendered, np.exp(logs))
        return float(np.mean(np.log(sds_mm) + np.minimum(in_sds, OUTLIER_SD) ** 2 / 2))

    start = np.log(astuple(Uncertainty(1.0, 0.7, 0.03, 0.008)))
    parts = np.exp(minimize(negative_log_likelihood, start, method="Nelder-Mead").x)
    widening = max(float(np.quantile(compare(real, parts)[0], REAL_COVERAGE)) / 1.96, 1.0)
    return Uncertainty(*(widening * parts).round(4).tolist())
