"""Camera against calipers: bias, spread and limits of agreement."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fieldcam.workflows.evaluation.agreement import MIN_PAIRS_FOR_LIMITS, compute_agreement

SIZES = st.lists(st.floats(3, 30), min_size=2, max_size=30)


def test_a_worked_example() -> None:
    found = compute_agreement(5 * [10.2, 9.9, 12.5, 8.0], 5 * [10.0, 10.0, 12.0, 8.4])
    assert found is not None and found.n == 20
    # The differences 0.2, -0.1, 0.5, -0.4 have mean 0.05 and sum of squares 0.46 - 4 * 0.05^2 =
    # 0.45. They occur five times, with 19 degrees of freedom.
    assert found.bias_mm == pytest.approx(0.05)
    sd_mm = (5 * 0.45 / 19) ** 0.5
    assert found.sd_mm == pytest.approx(sd_mm)
    assert found.limits_mm == pytest.approx((0.05 - 1.96 * sd_mm, 0.05 + 1.96 * sd_mm))


def test_few_fruitlets_give_fewer_statistics() -> None:
    assert compute_agreement([], []) is None
    single = compute_agreement([9.5], [9.0])
    assert single is not None
    assert (single.n, single.bias_mm, single.sd_mm, single.limits_mm) == (1, 0.5, None, None)
    for count, known in (
        (2, False),
        (MIN_PAIRS_FOR_LIMITS - 1, False),
        (MIN_PAIRS_FOR_LIMITS, True),
    ):
        several = compute_agreement([9.5 + k / 10 for k in range(count)], [9.0] * count)
        assert several is not None and (several.limits_mm is not None) is known


@pytest.mark.integration
@given(SIZES, st.floats(-2, 2))
def test_a_constant_error_is_all_bias(sizes: list[float], error_mm: float) -> None:
    found = compute_agreement([size + error_mm for size in sizes], sizes)
    assert found is not None and found.sd_mm == pytest.approx(0, abs=1e-9)
    assert found.bias_mm == pytest.approx(error_mm, abs=1e-9)
