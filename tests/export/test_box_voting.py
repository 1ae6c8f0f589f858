"""Box voting averages overlapping boxes."""

import pytest
import torch

from export.models.detector import vote_boxes

pytestmark = pytest.mark.export

BOXES = torch.tensor([[0.0, 0, 40, 40], [2, 0, 42, 40], [30, 0, 70, 40], [0, 4, 40, 44]])
SCORES = torch.tensor([0.9, 0.9, 1.0, 0.0])


def test_result_barely_depends_on_which_box_was_kept() -> None:
    one, other = vote_boxes(BOXES[:2], BOXES, SCORES)
    assert (one - other).abs().max() < 0.25


def test_neighbors_and_zero_score_boxes_do_not_vote() -> None:
    others = [0, 2, 3]
    assert torch.allclose(vote_boxes(BOXES[:1], BOXES[others], SCORES[others]), BOXES[:1])
