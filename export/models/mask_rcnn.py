"""Mask R-CNN for fruitlets: a detector on frozen features, and a mask branch on pixels.

The mask branch sees only the image, at full resolution. The two parts therefore train separately,
and adapting the detector to an orchard cannot change how a fruitlet is outlined. Boxes use
pixel-edge coordinates: pixel i spans i to i + 1.
"""

from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

import torch
from torch import Tensor, nn
from torch.nn import functional as F
from torch.onnx.operators import shape_as_tensor
from torchvision.ops import box_iou

from export.models.certainty_head import compute_background_loss, compute_certainty_loss
from export.models.checkpoints import load_model, save_tensors
from export.models.detector import PATCH_UNITS, Detector, DetectorShape, Target, may_be_unlabeled
from export.models.mask_branch import (
    MaskBranch,
    MaskShape,
    compute_inside_weight,
    compute_mask_loss,
    compute_overflow,
    compute_width_loss,
    expand_boxes,
    make_soft_targets,
)

MASKS_PER_IMAGE = 5


@dataclass(frozen=True, slots=True)
class NetworkShape:
    """The dimensions of the network, which are stored with its weights."""

    detector: DetectorShape = field(default_factory=DetectorShape)
    mask: MaskShape = field(default_factory=MaskShape)


class FruitletMaskRCNN(nn.Module):
    """A network that predicts a box, a visible mask and an amodal mask per fruitlet."""

    def __init__(self, shape: NetworkShape | None = None) -> None:
        super().__init__()
        self.shape = shape or NetworkShape()
        self.detector = Detector(self.shape.detector)
        self.masks = MaskBranch(self.shape.mask)

    def forward(self, image: Tensor, features: Tensor, extra_boxes: Tensor) -> tuple[Tensor, ...]:
        """Detect and outline the fruitlets in one image, highest score first.

        Args:
            image: (3, H, W) RGB from 0 to 255.
            features: The backbone's (C, h, w) features, which cover the same area.
            extra_boxes: (K, 4) boxes that are scored and outlined too, and come last.

        Returns:
            The (N, 4) boxes around the visible parts, (N,) scores, (N, 4) windows that the masks
            cover, (N, 2, M, M) logits of the visible and amodal masks, (N,) visible fractions,
            and (N,) standard deviations of the widths relative to the widths.
        """
        # Shapes must become tensors, or the exported graph would keep those of the example.
        sizes = (shape_as_tensor(each) for each in (image, features))
        pixels, patches = (each[[2, 1, 2, 1]].float() for each in sizes)
        px_per_unit = pixels / (patches * PATCH_UNITS)
        boxes, scores = self.detector(features, extra_boxes / px_per_unit)
        boxes = boxes * px_per_unit
        windows = expand_boxes(boxes, self.shape.mask.growth)
        logits, certainty = self.masks(image[None], [windows])
        return boxes, scores, windows, logits, certainty[:, 0].sigmoid(), certainty[:, 1].exp()

    def compute_mask_losses(self, images: Tensor, targets: list[Target]) -> dict[str, Tensor]:
        """Return the mask branch's losses by name, for (B, 3, H, W) RGB 0..255 images.

        Each target also has (K, 3, H, W) `masks` from 0 to 1 for its first K boxes, with the
        channels of `Sample.masks`.
        """
        size = (images.shape[-2], images.shape[-1])
        cells = self.shape.mask.cells
        growth = self.shape.mask.growth
        chosen = [torch.randperm(len(t["masks"]))[:MASKS_PER_IMAGE] for t in targets]
        boxes = (t["boxes"][i] for t, i in zip(targets, chosen, strict=True))
        windows = [expand_boxes(jitter_boxes(each), growth) for each in boxes]
        everything = torch.cat(windows)
        if len(everything) < 2:  # too few for batch normalization
            return {}
        masks = torch.cat([t["masks"][i] for t, i in zip(targets, chosen, strict=True)])
        # The certainty head also learns to reject boxes without fruit. The masks do not, so that
        # they still outline fruit that looks unfamiliar.
        background = [expand_boxes(_sample_background_boxes(t, size), growth) for t in targets]
        pairs = list(zip(windows, background, strict=True))
        is_fruit = torch.cat([torch.arange(len(a) + len(b)) < len(a) for a, b in pairs])
        outputs = self.masks(images, [torch.cat(pair) for pair in pairs])
        logits, certainty = (output[is_fruit].float() for output in outputs)
        with torch.autocast("cpu", enabled=False):  # bfloat16 would blur the widths
            truth = make_soft_targets(masks, everything, cells)
            # Third-party labels lack amodal masks, so exclude empty masks from the loss.
            known = (masks[:, :2].flatten(2).amax(2) > 0).float()
            inside = compute_inside_weight(everything, size, cells) * known[:, :, None, None]
            overflow = compute_overflow(masks, truth, everything)
            return {
                "mask": compute_mask_loss(logits, truth[:, :2], inside),
                "width": compute_width_loss(logits, truth[:, :2], inside),
                "certainty": compute_certainty_loss(
                    certainty, logits, truth[:, [2, 1]], inside, overflow
                ),
                "background": compute_background_loss(outputs[1][~is_fruit].float(), len(is_fruit)),
            }


def jitter_boxes(boxes: Tensor) -> Tensor:
    """Jitter (N, 4) boxes more than detection does, so masks rely on edges for size.

    A few are far off, like a box around a click. A few lose one side, like a detection that stops
    at a stalk across the fruit.
    """
    size = boxes[:, 2:] - boxes[:, :2]
    draw = torch.rand(len(boxes), 1)
    strength = (0.06 + 0.05 * (draw < 0.35) + 0.07 * (draw < 0.05)).to(boxes)
    center = 0.5 * (boxes[:, :2] + boxes[:, 2:]) + torch.randn_like(size) * strength * size
    half = 0.5 * size * torch.exp(torch.randn_like(size) * strength * 1.5)
    side = F.one_hot(torch.randint(4, (len(boxes),)), 4) * (draw > 0.95)
    cut = side * torch.cat([half, -half], dim=1) * (0.4 + 0.6 * torch.rand(len(boxes), 1))
    return torch.cat([center - half, center + half], dim=1) + cut


def _sample_background_boxes(target: Target, size: tuple[int, int]) -> Tensor:
    """Return at most one random (4,) box in an (H, W) image that holds no fruit, as (N, 4)."""
    half = 0.5 * 22 * 4 ** torch.rand(1, 1) * torch.exp(0.15 * torch.randn(1, 2))
    center = (0.15 + 0.7 * torch.rand(1, 2)) * torch.tensor(size[::-1])
    box = torch.cat([center - half, center + half], dim=1).to(target["boxes"])
    is_free = (box_iou(box, target["boxes"]) < 0.05).all(dim=1)
    return box[is_free & ~may_be_unlabeled(box, target) & (torch.rand(1) < 0.25)]


def save_weights(model: FruitletMaskRCNN, metadata: dict[str, Any], path: Path) -> None:
    """Round the weights to float16, which halves the file, and save them as safetensors."""
    save_tensors(model.half(), asdict(model.shape), metadata, path)
    model.float()


def load_weights(path: Path) -> tuple[FruitletMaskRCNN, dict[str, Any]]:
    """Load a file written by `save_weights`; return the model in eval mode and metadata.

    Raises:
        WeightsError: If the file does not contain this kind of network.
    """

    def build(shape: dict[str, Any]) -> FruitletMaskRCNN:
        parts = DetectorShape(**shape["detector"]), MaskShape(**shape["mask"])
        return FruitletMaskRCNN(NetworkShape(*parts))

    return load_model(path, build, "the Mask R-CNN of this version")
