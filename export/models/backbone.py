"""The Mask R-CNN backbone: a feature pyramid at strides 4 to 32.

The first stages of a ResNet-18 run at half resolution, which is enough to detect fruit. The mask
branch, which locates the edges, uses the full resolution.
"""

from collections import OrderedDict

from torch import Tensor, nn
from torch.nn import functional as F
from torchvision.models.resnet import BasicBlock
from torchvision.ops import FeaturePyramidNetwork

LEVELS = ("p2", "p3", "p4", "p5")
STRIDES = (4, 8, 16, 32)
CENTER_PX = 1.0
"""The offset of a feature's receptive field center from stride * index, in pixel-edge units."""


def _build_stage(inputs: int, width: int, stride: int) -> nn.Sequential:
    shortcut = None
    if stride != 1 or inputs != width:
        shortcut = nn.Sequential(
            nn.Conv2d(inputs, width, 1, stride, bias=False), nn.BatchNorm2d(width)
        )
    return nn.Sequential(
        BasicBlock(inputs, width, stride, shortcut),
        BasicBlock(width, width),
    )


class ResidualBackbone(nn.Module):
    """A truncated ResNet with an FPN, using torchvision's layer names so its weights load."""

    def __init__(self, widths: tuple[int, int, int, int], pyramid: int) -> None:
        super().__init__()
        stem, *stages = widths
        self.conv1 = nn.Conv2d(3, stem, 7, 2, 3, bias=False)
        self.bn1 = nn.BatchNorm2d(stem)
        self.layer1 = _build_stage(stem, stages[0], 1)
        self.layer2 = _build_stage(stages[0], stages[1], 2)
        self.layer3 = _build_stage(stages[1], stages[2], 2)
        self.pyramid = FeaturePyramidNetwork(list(widths), pyramid)

    def get_late_parameters(self) -> list[nn.Parameter]:
        """Return the trainable feature parameters; earlier layers keep their pretrained values."""
        return [*self.layer2.parameters(), *self.layer3.parameters()]

    def forward(self, pixels: Tensor) -> dict[str, Tensor]:
        """Return the pyramid levels of (B, 3, H, W) pixels by name, finest first."""
        x = F.relu(self.bn1(self.conv1(F.avg_pool2d(pixels, 2))))
        levels = OrderedDict([(LEVELS[0], x)])
        x = F.max_pool2d(x, 3, 2, 1)
        for name, stage in zip(LEVELS[1:], (self.layer1, self.layer2, self.layer3), strict=True):
            x = stage(x)
            levels[name] = x
        pyramid: dict[str, Tensor] = self.pyramid(levels)
        return pyramid
