"""Measured sizes are scored against the matching ground-truth fruitlet."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, cast

import pytest
from support.factories.results import disc_mask, made_fruitlet, make_analysis_result

from export.simulator.scoring import score_capture, summarize_scores
from fieldcam.types import Detection, Mask, Status, Verdict

if TYPE_CHECKING:
    from export.simulator import Truth


@dataclass(frozen=True)
class StubTrueFruitlet:
    """The fields of a ground-truth fruitlet that scoring uses."""

    id: int
    in_target: bool
    diameter_mm: float
    visible: Mask
    visible_fraction: float = 1.0


@dataclass(frozen=True)
class TrueScene:
    fruitlets: tuple[StubTrueFruitlet, ...]

    @property
    def target(self) -> tuple[StubTrueFruitlet, ...]:
        return tuple(f for f in self.fruitlets if f.in_target)


def scene(*fruitlets: StubTrueFruitlet) -> Truth:
    return cast("Truth", TrueScene(fruitlets))


def true_one(
    number: int, x: float, diameter_mm: float = 9.0, in_target: bool = True
) -> StubTrueFruitlet:
    return StubTrueFruitlet(number, in_target, diameter_mm, disc_mask(x, 100.0, 18))


def seen(number: int, x: float, diameter_mm: float | None = 9.0) -> Detection:
    return made_fruitlet(number, (x, 100.0), diameter_mm)


def test_detections_match_the_fruitlet_that_they_overlap() -> None:
    truth = scene(true_one(4, 100.0, 8.0), true_one(2, 112.0, 10.0))
    scored = score_capture(make_analysis_result([seen(0, 113.0, 10.3), seen(1, 101.0, 7.9)]), truth)
    assert [s.truth.id for s in scored.fruitlets if s.truth] == [2, 4]
    assert [s.error_mm for s in scored.fruitlets] == [pytest.approx(0.3), pytest.approx(-0.1)]


def test_false_positives_are_counted_but_not_scored() -> None:
    truth = scene(true_one(0, 100.0), true_one(-1, 300.0, in_target=False))
    result = make_analysis_result([seen(0, 100.0), seen(1, 300.0), seen(2, 500.0)])
    scored = score_capture(result, truth)
    assert scored.false_positives == 2
    figures = summarize_scores([scored])
    assert figures["sizes"] == 1
    assert figures["non_target_fraction"] == pytest.approx(2 / 3, abs=1e-4)


def test_duplicate_detection_is_a_false_positive() -> None:
    scored = score_capture(
        make_analysis_result([seen(0, 100.0), seen(1, 101.0)]), scene(true_one(0, 100.0))
    )
    assert scored.false_positives == 1


def test_summary_counts_unsized_fruitlets() -> None:
    hidden = StubTrueFruitlet(1, True, 9.0, disc_mask(200.0, 100.0, 18), visible_fraction=0.3)
    truth = scene(true_one(0, 100.0), hidden, true_one(2, 300.0), true_one(3, 400.0))
    result = make_analysis_result([seen(0, 100.0, 9.2), seen(1, 200.0, None), seen(2, 300.0, 8.9)])
    figures = summarize_scores([score_capture(result, truth)])
    assert figures["mae_mm"] == pytest.approx(0.15)
    assert figures["bias_mm"] == pytest.approx(0.05)
    assert figures["sized_fraction_well_visible"] == pytest.approx(2 / 3, abs=1e-4)
    assert figures["sized_fraction_all"] == pytest.approx(0.5)


def test_empty_walk_has_no_statistics() -> None:
    figures = summarize_scores([])
    assert figures["mae_mm"] is None and figures["non_target_fraction"] is None
    retake = score_capture(make_analysis_result(verdict=Verdict(Status.RETAKE)), scene())
    assert summarize_scores([retake])["retakes"] == 1


@pytest.mark.parametrize(("x", "expected"), [(100.0, 1.0), (109.0, 0.24), (130.0, 0.0)])
def test_overlap_of_two_discs(x: float, expected: float) -> None:
    one, two = disc_mask(100.0, 100.0, 18), disc_mask(x, 100.0, 18)
    assert one.iou(two) == pytest.approx(expected, abs=0.03)
    assert two.iou(one) == one.iou(two)
