"""Initializing a network from pretrained image features."""

import pytest
import torch
from torch.nn import functional as F

from export.models.mask_rcnn import PIXEL_MEAN, PIXEL_SCALE, FruitletMaskRCNN
from export.train import init_weights as features

pytestmark = pytest.mark.export


@pytest.fixture(scope="module")
def pretrained() -> dict[str, torch.Tensor]:
    """Random values with the names and shapes of a ResNet-18."""
    torch.manual_seed(4)
    model = FruitletMaskRCNN()
    names = {k: v.clone() for k, v in model.backbone.state_dict().items() if "pyramid" not in k}
    names["bn1.running_mean"] = torch.randn(64)
    return {**names, "layer4.0.conv1.weight": torch.zeros(1), "fc.bias": torch.zeros(1)}


def test_first_layer_input_matches_pretraining(
    pretrained: dict[str, torch.Tensor],
) -> None:
    pixels = torch.rand(1, 3, 32, 32) * 255
    mean, scale = torch.tensor(features.MEAN), torch.tensor(features.SCALE)
    theirs = (pixels - mean[:, None, None]) / scale[:, None, None]
    ours = (pixels - PIXEL_MEAN) / PIXEL_SCALE
    expected, seen = (
        F.conv2d(image, weights["conv1.weight"], stride=2)
        - weights["bn1.running_mean"][:, None, None]
        for image, weights in (
            (theirs, pretrained),
            (ours, features.adapt_normalization(pretrained)),
        )
    )
    torch.testing.assert_close(seen, expected, atol=1e-4, rtol=1e-4)


def test_network_combines_pretrained_features_and_other_masks(
    pretrained: dict[str, torch.Tensor],
) -> None:
    other = FruitletMaskRCNN()
    begun = features.build_initial_model(pretrained, other.masks.state_dict()).state_dict()
    taken = begun["backbone.layer3.1.conv2.weight"], begun["masks.at_full.0.weight"]
    assert torch.equal(taken[0], pretrained["layer3.1.conv2.weight"])
    assert torch.equal(taken[1], other.masks.state_dict()["at_full.0.weight"])
