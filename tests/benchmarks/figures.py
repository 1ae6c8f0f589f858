"""The figures of `make bench`, their goals, and the rule by which it fails."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from statistics import median

MAX_RATIO = 1.2
"""A median that is larger than the base commit's by more than this is a regression."""


@dataclass(frozen=True, slots=True)
class Figure:
    """A measured quantity, for which less is better."""

    name: str
    unit: str = "s"
    goal: float | None = None
    """The long-term target. Missing it is reported, but is no failure."""
    limit: float = math.inf
    """A larger median fails, whatever the base commit does."""


Run = Mapping[Figure, float]


@dataclass(frozen=True, slots=True)
class Outcome:
    """One figure's value in each run of this checkout, and in any runs of the base commit."""

    figure: Figure
    values: Sequence[float]
    base_values: Sequence[float] = ()
    max_ratio: float = MAX_RATIO

    @property
    def has_passed(self) -> bool:
        """Whether the median is within the fixed limit, and within `max_ratio` of the base's."""
        limit = self.figure.limit
        if self.base_values and math.isfinite(self.max_ratio):
            limit = min(limit, self.max_ratio * median(self.base_values))
        return median(self.values) <= limit

    def format_line(self) -> str:
        """Return the medians with their ranges, their ratio, the goal and the verdict."""
        figure = self.figure
        value = median(self.values)
        parts = [f"{_format_median(self.values)} {figure.unit}".strip()]
        if self.base_values:
            parts.append(f"base {_format_median(self.base_values)}")
            base = median(self.base_values)
            if base > 0:
                parts.append(f"ratio {value / base:.2f}")
        if figure.goal is not None:
            parts.append(f"goal {figure.goal:g} {'met' if value <= figure.goal else 'missed'}")
        if math.isfinite(figure.limit):
            parts.append(f"limit {figure.limit:g}")
        return f"{'ok' if self.has_passed else 'FAILED':6} {figure.name}: {', '.join(parts)}"


def compare_runs(runs: Sequence[Run], base_runs: Sequence[Run] = ()) -> list[Outcome]:
    """Collect the values of each figure."""
    return [
        Outcome(figure, [run[figure] for run in runs], [run[figure] for run in base_runs])
        for figure in runs[0]
    ]


def _format_median(values: Sequence[float]) -> str:
    digits = 2 if median(values) < 10 else 0
    text = f"{median(values):.{digits}f}"
    if len(values) > 1:
        text += f" ({min(values):.{digits}f} to {max(values):.{digits}f})"
    return text
