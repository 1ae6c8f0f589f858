"""The bundled member network, on simulated visits whose seeds it was not trained on."""

from dataclasses import replace
from functools import cache

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from export.data.member_visits import draw_visits
from fieldcam.errors import ModelError
from fieldcam.tracking import membership
from fieldcam.tracking.member_features import describe_hints, describe_other_visit
from fieldcam.tracking.membership import estimate_membership
from fieldcam.vision import model_registry


@cache
def draw(seed):
    return draw_visits(np.random.default_rng([seed, 1]))


def estimate(geometry, other_visit=None):
    hints = describe_hints(np.zeros(len(geometry.centers_mm), bool), other_visit)
    return estimate_membership(*geometry.describe(), hints)


@pytest.mark.integration
def test_probabilities_are_calibrated_and_a_second_visit_improves_them():
    alone, together, truth = [], [], []
    for first, second, matches in map(draw, range(300)):
        support = second.geometry.support.sum(axis=1)
        said = describe_other_visit(matches, estimate(second.geometry), support)
        alone += list(estimate(first.geometry))
        together += list(estimate(first.geometry, said))
        truth += list(first.is_member)
    alone, together, truth = map(np.array, (alone, together, truth))
    for low, high in (0, 0.1), (0.1, 0.9), (0.9, 1):
        is_between = (low <= alone) & (alone <= high)
        assert truth[is_between].mean() == pytest.approx(alone[is_between].mean(), abs=0.08)
    assert np.mean((together - truth) ** 2) < 0.8 * np.mean((alone - truth) ** 2) < 0.04


@pytest.mark.parametrize("seed", range(3))
def test_rolling_the_camera_changes_no_probability(seed):
    geometry = draw(seed)[0].geometry
    roll = Rotation.from_euler("z", 100, degrees=True).as_matrix()
    vectors = ("centers_mm", "stalks_mm", "tag_mm", "cameras_mm", "viewing_rays")
    matrices = ("covariances_mm2", "stalk_precisions")
    rolled = replace(
        geometry,
        **{name: getattr(geometry, name) @ roll.T for name in vectors},
        **{name: roll @ getattr(geometry, name) @ roll.T for name in matrices},
    )
    assert estimate(rolled) == pytest.approx(estimate(geometry), abs=1e-6)


@pytest.mark.parametrize("damage", [lambda data: b"", lambda data: data[:9999], bytes.swapcase])
def test_damaged_weights_are_reported(tmp_path, monkeypatch, damage):
    damaged = tmp_path / "members.npz"
    damaged.write_bytes(damage(membership.MEMBERS_PATH.read_bytes()))
    for module in membership, model_registry:
        monkeypatch.setattr(module, "MEMBERS_PATH", damaged)
    with pytest.raises(ModelError, match=damaged.name):
        membership.load_weights.__wrapped__()
    with pytest.raises(ModelError, match=damaged.name):
        model_registry.verify_model(model_registry.find_models().segmentation)
