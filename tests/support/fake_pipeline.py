"""A pipeline without networks, for testing the code that calls it."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import NamedTuple

from fieldcam.types import AnalysisResult, Calibration, Detection, Expectation, Settings, StereoPair
from support.factories.results import make_analysis_result


class PipelineCall(NamedTuple):
    """The arguments of one call."""

    pair: StereoPair
    calibration: Calibration
    expectation: Expectation | None
    settings: Settings | None


@dataclass
class FakePipeline:
    """A pipeline that returns `answer(expectation)` for each pair and records its calls."""

    answer: Callable[[Expectation | None], AnalysisResult] = lambda expectation: (
        make_analysis_result(expectation=expectation)
    )
    asked: list[PipelineCall] = field(default_factory=list)
    outline: Detection | None = None
    """What it finds at any point or span."""

    def analyze(
        self,
        pair: StereoPair,
        calibration: Calibration,
        expectation: Expectation | None = None,
        settings: Settings | None = None,
        points_px: object = (),
    ) -> AnalysisResult:
        self.asked.append(PipelineCall(pair, calibration, expectation, settings))
        return self.answer(expectation)

    def measure_at(
        self, pair: StereoPair, result: AnalysisResult, at_px: object
    ) -> Detection | None:
        return self.outline
