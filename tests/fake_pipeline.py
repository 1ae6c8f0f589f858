"""A pipeline without networks, for tests of what stands around it."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import NamedTuple

from made.readings import made_reading

from fieldcam.types import AnalysisResult, Calibration, Expectation, Settings, StereoPair


class Asked(NamedTuple):
    """One call."""

    pair: StereoPair
    calibration: Calibration
    expectation: Expectation | None
    settings: Settings | None


@dataclass
class FakePipeline:
    """Gives each pair what `answer` makes of what is expected, and keeps what it was asked."""

    answer: Callable[[Expectation | None], AnalysisResult] = lambda expectation: made_reading(
        expectation=expectation
    )
    asked: list[Asked] = field(default_factory=list)

    def analyse(
        self,
        pair: StereoPair,
        calibration: Calibration,
        expectation: Expectation | None = None,
        settings: Settings | None = None,
    ) -> AnalysisResult:
        self.asked.append(Asked(pair, calibration, expectation, settings))
        return self.answer(expectation)
