"""Build initial weights from pretrained features and an existing mask branch.

Run `python -m export init-weights OUT.safetensors [--masks WEIGHTS.safetensors]`.

The features are timm's ResNet-18 (ImageNet, Apache-2.0), downloaded from the Hugging Face Hub. They
expect per-channel normalization, while our network uses one mean for all channels, so the
difference is folded into the first layer.
"""

import argparse
from pathlib import Path

import torch
from huggingface_hub import hf_hub_download
from safetensors.torch import load_file
from torch import Tensor

from export.models.checkpoints import load_tensors
from export.models.mask_rcnn import PIXEL_MEAN, PIXEL_SCALE, FruitletMaskRCNN
from export.train.segmentation_state import save_weights

REPOSITORY = "timm/resnet18.a1_in1k"
MEAN = (123.675, 116.28, 103.53)
SCALE = (58.395, 57.12, 57.375)
"""Normalization of the pretraining images, in RGB 0..255."""


def adapt_normalization(weights: dict[str, Tensor]) -> dict[str, Tensor]:
    """Adapt the first layer to inputs normalized with PIXEL_MEAN and PIXEL_SCALE."""
    mean, scale = torch.tensor(MEAN), torch.tensor(SCALE)
    kernel = weights["conv1.weight"]
    shift = (kernel.sum(dim=(2, 3)) * ((PIXEL_MEAN - mean) / scale)).sum(dim=1)
    return {
        **weights,
        "conv1.weight": kernel * (PIXEL_SCALE / scale)[:, None, None],
        "bn1.running_mean": weights["bn1.running_mean"] - shift,
    }


def build_initial_model(features: dict[str, Tensor], masks: dict[str, Tensor]) -> FruitletMaskRCNN:
    """Build a network with the given backbone features and mask branch weights."""
    model = FruitletMaskRCNN()
    trunk = model.backbone.state_dict()
    trunk |= {name: value for name, value in features.items() if name in trunk}
    model.backbone.load_state_dict(trunk)
    if masks:
        model.masks.load_state_dict(masks)
    return model


def main() -> None:
    """Download the features and write the initial weights."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("out", type=Path)
    parser.add_argument("--masks", type=Path, help="weights file to copy the mask branch from")
    arguments = parser.parse_args()
    features = load_file(hf_hub_download(REPOSITORY, "model.safetensors"))
    masks = {}
    if arguments.masks:
        named, _, _ = load_tensors(arguments.masks)
        masks = {k.removeprefix("masks."): v for k, v in named.items() if k.startswith("masks.")}
    model = build_initial_model(adapt_normalization(features), masks)
    save_weights(model, {"features": REPOSITORY, "license": "Apache-2.0"}, arguments.out)


if __name__ == "__main__":
    main()
