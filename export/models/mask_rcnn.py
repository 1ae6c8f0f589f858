"""Mask R-CNN for fruitlets: a detector on frozen features, and a mask branch on pixels.

The mask branch sees only the image, at full resolution. It therefore trains separately,
and adapting the detector to an orchard cannot change how a fruitlet is outlined. Boxes use
pixel-edge coordinates: pixel i spans i to i + 1.
"""

from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from torch import Tensor, nn
from torch.nn import functional as F
from torch.onnx.operators import shape_as_tensor

from export.models.checkpoints import load_model, save_tensors
from export.models.detector import PATCH_UNITS, Detector, DetectorShape
from export.models.mask_branch import MaskBranch, MaskShape, expand_boxes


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
        logits, certainty = self.masks(image[None], F.pad(windows, (1, 0)))
        return boxes, scores, windows, logits, certainty[:, 0].sigmoid(), certainty[:, 1].exp()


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
