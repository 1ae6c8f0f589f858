"""Box voting averages overlapping boxes."""

import pytest
import torch

from export.segmentation.roi_ignore import voted

pytestmark = pytest.mark.export

BOXES = torch.tensor([[0.0, 0, 40, 40], [2, 0, 42, 40], [30, 0, 70, 40], [0, 4, 40, 44]])
SCORES = torch.tensor([0.9, 0.9, 1.0, 0.0])


def test_it_hardly_matters_which_of_two_boxes_was_kept() -> None:
    one, other = voted(BOXES[:2], BOXES, SCORES)
    assert (one - other).abs().max() < 0.25


def test_a_neighbour_and_a_box_without_score_have_no_say() -> None:
    others = [0, 2, 3]
    assert torch.allclose(voted(BOXES[:1], BOXES[others], SCORES[others]), BOXES[:1])
