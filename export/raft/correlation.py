"""Building blocks of RAFT-Stereo: correlation, encoders and the recurrent update."""

import math

import torch
import torch.nn.functional as nnf
from torch import Tensor


def correlate(left: Tensor, right: Tensor) -> Tensor:
    """Correlate every left cell with every right cell in the same row.

    Takes two (B, C, H, W) feature maps and returns (B, H, W, W) dot products divided by sqrt(C).
    The last axis is the right column.
    """
    volume = left.permute(0, 2, 3, 1) @ right.permute(0, 2, 1, 3)
    return volume / math.sqrt(left.shape[1])


class CorrelationPyramid:
    """The correlation volume, pooled along the right columns at several scales."""

    def __init__(self, volume: Tensor, levels: int, radius: int) -> None:
        self.radius = radius
        self.levels: list[Tensor] = []
        for level in range(levels):
            if level:
                volume = nnf.avg_pool2d(volume, (1, 2), stride=(1, 2))
            # One zero on each side stands for all positions outside the row.
            self.levels.append(nnf.pad(volume, (1, 1)))

    def lookup(self, column: Tensor) -> Tensor:
        """Sample each level linearly from column - radius to column + radius.

        `column` (B, 1, H, W) is the matched right column in cells. The result has shape (B, levels
        * (2 * radius + 1), H, W).
        """
        column = column.squeeze(1).unsqueeze(-1)
        taps = torch.arange(-self.radius, self.radius + 2, device=column.device)
        samples = []
        for level, volume in enumerate(self.levels):
            at = column / 2**level
            floor = at.floor()
            index = (floor.long() + 1 + taps).clamp(min=0).clamp(max=volume.shape[-1] - 1)
            sampled = volume.gather(-1, index)
            fraction = at - floor
            samples.append(sampled[..., :-1] * (1 - fraction) + sampled[..., 1:] * fraction)
        return torch.cat(samples, dim=-1).permute(0, 3, 1, 2).contiguous()
