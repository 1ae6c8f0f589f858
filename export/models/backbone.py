"""The frozen features of DINOv2 in PyTorch, for whole batches."""

import math
from collections.abc import Sequence

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from export.models.detector import DetectorShape
from export.models.pretrained import IMAGENET_MEAN, IMAGENET_SD, load_pretrained
from fieldcam.vision.backbone import PATCH_MM, PATCH_PX, Backbone
from fieldcam.vision.model_registry import BACKBONE_PATH

BUNDLED_MODEL, BUNDLED_BLOCKS = "facebook/dinov2-small", (4, 7)
"""The source of the backbone file. Later blocks cost time and add little."""


class Dinov2Features(nn.Module):
    """The normalized outputs of some blocks of DINOv2, side by side. It is never trained."""

    def __init__(self, name: str, blocks: Sequence[int], patch_px: int) -> None:
        """Load a model by its name, to describe each square of `patch_px` pixels of an image."""
        super().__init__()
        dinov2 = load_pretrained("Dinov2Model", name, num_hidden_layers=max(blocks))
        self.embeddings = dinov2.embeddings
        self.blocks = dinov2.encoder.layer
        self.output_blocks = blocks
        self.patch_px = patch_px
        self.width: int = dinov2.config.hidden_size
        self.channels = len(blocks) * self.width
        self.requires_grad_(False)

    def forward(self, images: Tensor) -> Tensor:
        """Return the (B, `channels`, h, w) features of (B, 3, H, W) RGB images from 0 to 255."""
        if self.patch_px != PATCH_PX:
            size = [PATCH_PX * round(side / self.patch_px) for side in images.shape[2:]]
            images = F.interpolate(images, size, mode="bilinear")
        mean, sd = (images.new_tensor(each)[:, None, None] for each in (IMAGENET_MEAN, IMAGENET_SD))
        patches = self.embeddings.patch_embeddings.projection((images - mean) / sd)
        count, _, rows, columns = patches.shape
        learned = self.embeddings.position_embeddings
        side = math.isqrt(int(learned.shape[1]) - 1)
        # DINOv2 resizes its positions bicubically, which takes onnxruntime a fifth of the time.
        positions = learned[0, 1:].T.reshape(1, self.width, side, side)
        patches = patches + F.interpolate(positions, (rows, columns), mode="bilinear")
        first = (self.embeddings.cls_token + learned[:, :1]).expand(count, -1, -1)
        tokens = torch.cat([first, patches.flatten(2).transpose(1, 2)], dim=1)
        outputs = []
        for number, block in enumerate(self.blocks, 1):
            tokens = block(tokens)
            if number in self.output_blocks:
                outputs.append(F.layer_norm(tokens[:, 1:], (self.width,)))  # no class token
        return torch.cat(outputs, dim=2).transpose(1, 2).reshape(count, -1, rows, columns)


class OnnxFeatures(nn.Module):
    """The backbone's file, with the input and output of `Dinov2Features`."""

    def __init__(self, patch_px: int) -> None:
        super().__init__()
        self.backbone = Backbone.from_file(BACKBONE_PATH, torch.get_num_threads())
        self.px_per_mm = patch_px / PATCH_MM
        self.channels = DetectorShape().features

    def forward(self, images: Tensor) -> Tensor:
        """Return the features that fieldcam computes for each image."""
        pixels = images.permute(0, 2, 3, 1).round().byte().contiguous().numpy()
        features = (self.backbone.encode(each, self.px_per_mm) for each in pixels)
        return torch.stack([torch.from_numpy(each) for each in features])


def is_bundled(name: str, blocks: tuple[int, ...]) -> bool:
    """Return whether some blocks of a model give the features of the backbone's file."""
    return (name, blocks) == (BUNDLED_MODEL, BUNDLED_BLOCKS)


def load_features(
    name: str = BUNDLED_MODEL, blocks: tuple[int, ...] = BUNDLED_BLOCKS, patch_px: int = PATCH_PX
) -> Dinov2Features | OnnxFeatures:
    """Return DINOv2 for training. On a CPU, the bundled 8-bit file is its fastest form."""
    if is_bundled(name, blocks) and not torch.cuda.is_available():
        return OnnxFeatures(patch_px)
    return Dinov2Features(name, blocks, patch_px)
