"""Scoring of analysis results against the ground truth of simulated captures."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import numpy as np

from fieldcam.formats.output import round_optional
from fieldcam.types import AnalysisResult, Detection, Status

if TYPE_CHECKING:
    from export.simulator import TrueFruitlet, Truth

SAME_FRUITLET_IOU = 0.3
"""Masks with a lower IoU belong to different fruitlets."""
WELL_VISIBLE = 0.6
"""The visible fraction above which a fruitlet is expected to be sized."""


@dataclass(frozen=True, slots=True)
class Scored:
    """A detection and its true fruitlet. Either may be missing."""

    detection: Detection | None
    truth: TrueFruitlet | None

    @property
    def error_mm(self) -> float | None:
        """The measured minus the true diameter, or None if either is unknown."""
        if self.detection is None or self.truth is None or self.detection.diameter_mm is None:
            return None
        return self.detection.diameter_mm - self.truth.diameter_mm


@dataclass(frozen=True, slots=True)
class ScoredCapture:
    """One capture's target cluster, matched to the ground truth."""

    result: AnalysisResult
    fruitlets: tuple[Scored, ...]
    """The true target fruitlets in ID order, followed by the false positives."""

    @property
    def false_positives(self) -> int:
        """The number of target detections that are not true target fruitlets."""
        return sum(s.truth is None or not s.truth.in_target for s in self.fruitlets)


def score_capture(result: AnalysisResult, truth: Truth) -> ScoredCapture:
    """Match a capture's target cluster detections to the simulator's true fruitlets."""
    partners = match_to_truth(result.target, truth.fruitlets)
    targets = sorted(truth.target, key=lambda t: t.id)
    taken = {id(t): f for f, t in partners if t is not None}
    scored = [Scored(taken.get(id(t)), t) for t in targets]
    scored += [Scored(f, t) for f, t in partners if t is None or not t.in_target]
    return ScoredCapture(result, tuple(scored))


def summarize_scores(captures: Iterable[ScoredCapture]) -> dict[str, Any]:
    """Return detection and size accuracy statistics for simulated captures, by name.

    A statistic without data is None.
    """
    captures = list(captures)
    targets = [
        s for c in captures for s in c.fruitlets if s.truth is not None and s.truth.in_target
    ]
    visible = [
        s for s in targets if s.truth is not None and s.truth.visible_fraction >= WELL_VISIBLE
    ]
    errors = np.array([s.error_mm for s in targets if s.error_mm is not None])
    detections = sum(len(c.result.target) for c in captures)
    return {
        "captures": len(captures),
        "sizes": len(errors),
        "mae_mm": round_optional(np.abs(errors).mean() if len(errors) else None, 4),
        "bias_mm": round_optional(errors.mean() if len(errors) else None, 4),
        "p95_mm": round_optional(np.quantile(np.abs(errors), 0.95) if len(errors) else None, 4),
        "sized_fraction_well_visible": _fraction(_count_sized(visible), len(visible)),
        "sized_fraction_all": _fraction(_count_sized(targets), len(targets)),
        "non_target_fraction": _fraction(sum(c.false_positives for c in captures), detections),
        "retakes": sum(c.result.verdict.status is Status.RETAKE for c in captures),
    }


def match_to_truth(
    detections: Sequence[Detection], truths: Sequence[TrueFruitlet]
) -> list[tuple[Detection, TrueFruitlet | None]]:
    """Match detections one-to-one to true fruitlets, highest IoU first."""
    overlaps = sorted(
        (
            (f.mask.iou(t.visible), i, j)
            for i, f in enumerate(detections)
            for j, t in enumerate(truths)
        ),
        reverse=True,
    )
    found: dict[int, int] = {}
    for iou, i, j in overlaps:
        if iou >= SAME_FRUITLET_IOU and i not in found and j not in found.values():
            found[i] = j
    return [(f, truths[found[i]] if i in found else None) for i, f in enumerate(detections)]


def _count_sized(scored: Sequence[Scored]) -> int:
    return sum(s.error_mm is not None for s in scored)


def _fraction(part: int, whole: int) -> float | None:
    return round(part / whole, 4) if whole else None
