"""The size errors of the paper's Table 2."""

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st
from support.factories.evaluation import day

from export.evaluate.paper.pairs import SizePair
from export.evaluate.paper.sizes import compute_size_errors, line_r2


def pairs_of(sizes: list[tuple[float | None, float | None]]) -> list[SizePair]:
    return [
        SizePair(17, str(k), day(0), camera, calipers, camera is not None)
        for k, (camera, calipers) in enumerate(sizes)
    ]


def test_scores_match_a_hand_calculation() -> None:
    score = compute_size_errors(
        pairs_of(5 * [(10.5, 10.0), (7.6, 8.0), (13.0, 12.5), (None, 9.0), (6.0, None)])
    )
    assert (score.measured, score.sized, score.outliers) == (20, 15, 0)
    assert score.mae_mm == pytest.approx((0.5 + 0.4 + 0.5) / 3)
    assert score.mape_pct == pytest.approx(100 * (0.05 + 0.05 + 0.04) / 3)
    assert score.sized_pct == pytest.approx(75.0)
    assert score.agreement is not None
    assert score.agreement.bias_mm == pytest.approx(0.2)
    # Sums of products about the means: Sxy = 12.1167, Sxx = 10.1667, Syy = 14.6067.
    assert score.r2 == pytest.approx(12.11667**2 / (10.16667 * 14.60667), rel=1e-5)


@pytest.mark.parametrize(
    "sizes", [[], [(None, 9.0)], [(9.0, None)]], ids=["nothing", "not sized", "not measured"]
)
def test_empty_comparison_has_no_statistics(sizes: list[tuple[float | None, float | None]]) -> None:
    score = compute_size_errors(pairs_of(sizes))
    assert (score.mae_mm, score.mape_pct, score.r2, score.agreement) == (None,) * 4


@given(
    st.lists(st.floats(4, 20), min_size=10, max_size=20, unique=True).filter(
        lambda sizes: np.ptp(sizes) > 0.1
    ),
    st.floats(0.2, 3),
    st.floats(-5, 5),
)
def test_r2_ignores_bias_and_scale(sizes: list[float], scale: float, bias: float) -> None:
    x = np.array(sizes)
    assert line_r2(x, scale * x + bias) == pytest.approx(1.0)
    assert compute_size_errors(pairs_of([(s + 1.0, s) for s in sizes])).mae_mm == pytest.approx(1.0)


@pytest.mark.parametrize("x", [[1.0, 2.0, 3.0], 12 * [1.0]], ids=["few points", "one size"])
def test_r2_needs_enough_data(x: list[float]) -> None:
    assert line_r2(np.array(x), np.arange(len(x), dtype=float)) is None
