"""A template is compared with every offset around a position, also at the frame's border."""

from itertools import product

import cv2
import numpy as np
import pytest

from fieldcam.vision.templates import MAX_DIFFERENCE, compare_template, cut_template

REACH_PX = 4


@pytest.mark.parametrize("center_px", [(20, 14), (2, 28)])
def test_differences_are_capped_means_within_a_circle(center_px: tuple[int, int]) -> None:
    before, after = np.random.default_rng(0).integers(0, 60, (2, 30, 40, 3), np.uint8)
    center = np.array(center_px, np.float64)
    template = cut_template(before, center, 8.0)
    is_in_circle = cv2.getStructuringElement(cv2.MORPH_ELLIPSE, template.shape[:2]) > 0
    differences = compare_template(after, template, center, REACH_PX)
    assert differences.shape == (2 * REACH_PX + 1, 2 * REACH_PX + 1)
    for right, down in product(range(-REACH_PX, REACH_PX + 1), repeat=2):
        patch = cut_template(after, center + np.array([right, down]), 8.0)
        capped = np.minimum(cv2.absdiff(patch, template), MAX_DIFFERENCE)
        expected = capped[is_in_circle].mean()
        assert differences[REACH_PX + down, REACH_PX + right] == pytest.approx(expected)
