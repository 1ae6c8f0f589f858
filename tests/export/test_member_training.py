"""The member network's training, and its agreement with the app."""

import numpy as np
import pytest
import torch
from torch.nn.functional import pad

from export.train.members import compute_losses, draw_examples, train_members
from export.train.recipe import Members, Schedule
from fieldcam.tracking.member_features import describe_hints
from fieldcam.tracking.membership import compute_log_odds, estimate_membership, load_weights

pytestmark = pytest.mark.export


def to_tensors(weights):
    return {name: torch.tensor(values).float() for name, values in weights.items()}


@pytest.mark.parametrize("seed", range(5))
def test_padded_batch_in_pytorch_gives_the_probabilities_of_the_app(seed):
    visit, _ = draw_examples(seed)
    hints = describe_hints(np.zeros_like(visit.is_member))
    landmarks, pairs = visit.landmarks.astype(float), visit.pairs.astype(float)
    padded = [
        pad(torch.tensor(landmarks), (0, 0, 0, 3)),
        pad(torch.tensor(pairs), (0, 0, 0, 3, 0, 3)),
        pad(torch.tensor(hints), (0, 0, 0, 3)),
        pad(torch.ones(len(hints)), (0, 3)),
    ]
    log_odds = compute_log_odds(to_tensors(load_weights()), *(x[None].float() for x in padded))
    expected = estimate_membership(landmarks, pairs, hints)
    assert log_odds[0, :-3].sigmoid().numpy() == pytest.approx(expected, abs=1e-4)


def test_short_training_beats_guessing(tmp_path):
    train_members(Members(300, Schedule(150, 4e-3, 8, 0)), tmp_path, tmp_path)
    scenes = [draw_examples(seed) for seed in range(40)]
    with np.load(tmp_path / "members.npz") as weights:
        losses = compute_losses(to_tensors(weights), scenes, np.random.default_rng(0))
    guessing = np.log(2) * np.mean([len(visit.support) for scene in scenes for visit in scene])
    assert losses["alone"] < 0.6 * guessing
