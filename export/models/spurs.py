"""The network that points from a fruitlet to its spur, and states its own error."""

from itertools import pairwise

from torch import Tensor, nn

from fieldcam.vision.spurs import CROP_PX

WIDTHS = (16, 32, 48, 64, 64)
"""The channels of each stage. Each stage halves the resolution."""
HIDDEN = 192
UNIT_MM = 20.0
"""A typical offset, so that the last layer's outputs are near 1."""


class _Residual(nn.Sequential):
    def forward(self, features: Tensor) -> Tensor:
        return features + super().forward(features)  # type: ignore[no-untyped-call, no-any-return]


def _convolve(inputs: int, outputs: int, stride: int) -> list[nn.Module]:
    return [
        nn.Conv2d(inputs, outputs, 3, stride, 1, bias=False),
        nn.BatchNorm2d(outputs),
        nn.ReLU(),
    ]


class SpurNetwork(nn.Module):
    """A small convolutional network that regresses one point from a crop around a fruit."""

    def __init__(self) -> None:
        super().__init__()
        layers = _convolve(3, WIDTHS[0], 2)
        for inputs, outputs in pairwise(WIDTHS):
            layers += [*_convolve(inputs, outputs, 2), _Residual(*_convolve(outputs, outputs, 1))]
        cells = (CROP_PX // 2 ** len(WIDTHS)) ** 2
        self.features = nn.Sequential(*layers, nn.Flatten())
        self.hidden = nn.Sequential(nn.Linear(WIDTHS[-1] * cells, HIDDEN), nn.ReLU())
        self.output = nn.Linear(HIDDEN, 3)

    def forward(self, crops: Tensor) -> tuple[Tensor, Tensor]:
        """Return the (N, 2) offsets from the crops' centers to their spurs, and their (N,) errors.

        `crops` is (N, 3, `CROP_PX`, `CROP_PX`) RGB from 0 to 255. Both outputs are in mm. An error
        is the scale of a Student's t distribution along each axis.
        """
        # The root lifts the shadows of a flash photo, and the crop's middle sets the exposure.
        pixels = (crops / 255).sqrt()
        middle = pixels[..., CROP_PX // 4 : -CROP_PX // 4, CROP_PX // 4 : -CROP_PX // 4]
        mean = middle.mean((2, 3), keepdim=True)
        contrast = (middle - mean).square().mean((1, 2, 3), keepdim=True).sqrt()
        hidden = self.hidden(self.features((pixels - mean) / (contrast + 0.02)))
        output = self.output(hidden).float()
        return UNIT_MM * output[:, :2], UNIT_MM * output[:, 2].exp()
