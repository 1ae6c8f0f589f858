"""Building blocks of RAFT-Stereo: correlation, encoders and the recurrent update."""

import math
from collections.abc import Sequence

import torch
import torch.nn.functional as nnf
from torch import Tensor, nn

from export.models.raft.config import Norm, RaftConfig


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


def _build_norm(kind: Norm, channels: int, groups: int) -> nn.Module:
    if kind is Norm.BATCH:
        return nn.BatchNorm2d(channels)
    if kind is Norm.INSTANCE:
        return nn.InstanceNorm2d(channels)
    if kind is Norm.GROUP:
        return nn.GroupNorm(groups, channels)
    return nn.Sequential()


class ResidualBlock(nn.Module):
    """Two 3x3 convolutions with a shortcut, which is projected if the shape changes."""

    def __init__(self, channels_in: int, channels: int, norm: Norm, stride: int = 1) -> None:
        super().__init__()
        groups = channels // 8
        self.conv1 = nn.Conv2d(channels_in, channels, 3, stride=stride, padding=1)
        self.conv2 = nn.Conv2d(channels, channels, 3, padding=1)
        self.relu = nn.ReLU(inplace=True)
        self.norm1 = _build_norm(norm, channels, groups)
        self.norm2 = _build_norm(norm, channels, groups)
        self.downsample: nn.Module | None = None
        if stride != 1 or channels_in != channels:
            # Published checkpoints store this norm under both names.
            self.norm3 = _build_norm(norm, channels, groups)
            project = nn.Conv2d(channels_in, channels, 1, stride=stride)
            self.downsample = nn.Sequential(project, self.norm3)

    def forward(self, x: Tensor) -> Tensor:
        """Apply the block."""
        y = self.relu(self.norm1(self.conv1(x)))
        y = self.relu(self.norm2(self.conv2(y)))
        shortcut = x if self.downsample is None else self.downsample(x)
        out: Tensor = self.relu(shortcut + y)
        return out


def _build_stage(channels_in: int, channels: int, norm: Norm, stride: int) -> nn.Sequential:
    first = ResidualBlock(channels_in, channels, norm, stride)
    return nn.Sequential(first, ResidualBlock(channels, channels, norm))


class Trunk(nn.Module):
    """A stem and three residual stages that downsample by 2**n_downsample."""

    def __init__(self, config: RaftConfig, norm: Norm) -> None:
        super().__init__()
        narrow, medium, wide = config.encoder_widths
        stem_stride, second_stride, third_stride = config.strides
        self.conv1 = nn.Conv2d(3, narrow, 7, stride=stem_stride, padding=3)
        self.norm1 = _build_norm(norm, narrow, 8)
        self.relu1 = nn.ReLU(inplace=True)
        self.layer1 = _build_stage(narrow, narrow, norm, 1)
        self.layer2 = _build_stage(narrow, medium, norm, second_stride)
        self.layer3 = _build_stage(medium, wide, norm, third_stride)

    def trunk(self, images: Tensor) -> Tensor:
        """Map (N, 3, h, w) images in -1..1 to (N, wide, h / factor, w / factor)."""
        x = self.relu1(self.norm1(self.conv1(images)))
        out: Tensor = self.layer3(self.layer2(self.layer1(x)))
        return out


class FeatureEncoder(Trunk):
    """The encoder for the features that are correlated between the two images."""

    def __init__(self, config: RaftConfig) -> None:
        super().__init__(config, Norm.INSTANCE)
        self.conv2 = nn.Conv2d(config.encoder_widths[2], config.feature_dim, 1)
        init_convolutions(self)

    def forward(self, images: Tensor) -> Tensor:
        """Return the correlation features of the images."""
        out: Tensor = self.conv2(self.trunk(images))
        return out


class ContextEncoder(Trunk):
    """The encoder for each GRU's initial hidden state and context, from the left image."""

    def __init__(self, config: RaftConfig) -> None:
        norm = config.context_norm
        wide = config.encoder_widths[2]
        super().__init__(config, norm)
        self.layer4 = _build_stage(wide, wide, norm, 2)
        self.layer5 = _build_stage(wide, wide, norm, 2)
        coarse, medium, fine = config.hidden_dims
        self.outputs08 = self._build_heads(wide, fine, norm)
        self.outputs16 = self._build_heads(wide, medium, norm)
        self.outputs32 = nn.ModuleList(nn.Conv2d(wide, coarse, 3, padding=1) for _ in range(2))
        init_convolutions(self)

    @staticmethod
    def _build_heads(wide: int, channels: int, norm: Norm) -> nn.ModuleList:
        return nn.ModuleList(
            nn.Sequential(ResidualBlock(wide, wide, norm), nn.Conv2d(wide, channels, 3, padding=1))
            for _ in range(2)
        )

    def forward(self, trunk: Tensor, levels: int) -> list[tuple[Tensor, Tensor]]:
        """Return (hidden, context) for each level, finest first, before tanh and ReLU."""
        heads = (self.outputs08, self.outputs16, self.outputs32)
        deeper = (self.layer4, self.layer5)
        outputs = []
        for level in range(levels):
            if level:
                trunk = deeper[level - 1](trunk)
            outputs.append((heads[level][0](trunk), heads[level][1](trunk)))
        return outputs


def init_convolutions(module: nn.Module) -> None:
    """Apply He initialization in fan-out mode, as in the published code."""
    for part in module.modules():
        if isinstance(part, nn.Conv2d):
            nn.init.kaiming_normal_(part.weight, mode="fan_out", nonlinearity="relu")


class ConvGru(nn.Module):
    """A GRU whose gates are 3x3 convolutions, with the context added to each gate."""

    def __init__(self, hidden: int, inputs: int) -> None:
        super().__init__()
        self.hidden = hidden
        self.convz = nn.Conv2d(hidden + inputs, hidden, 3, padding=1)
        self.convr = nn.Conv2d(hidden + inputs, hidden, 3, padding=1)
        self.convq = nn.Conv2d(hidden + inputs, hidden, 3, padding=1)

    def forward(self, state: Tensor, context: Tensor, *inputs: Tensor) -> Tensor:
        """Run one step; the channels of `context` hold the terms added to z, r and q."""
        # The three gates share their inputs, and one wide convolution is faster than three.
        gates = (self.convz, self.convr, self.convq)
        n = self.hidden
        weight = torch.cat([gate.weight[:, n:] for gate in gates])
        bias = torch.cat([gate.bias for gate in gates if gate.bias is not None])
        features = nnf.conv2d(torch.cat(inputs, dim=1), weight, bias, padding=1) + context
        recurrent = torch.cat([gate.weight[:, :n] for gate in gates[:2]])
        zr = torch.sigmoid(nnf.conv2d(state, recurrent, padding=1) + features[:, : 2 * n])
        update = zr[:, :n]
        reset = zr[:, n:]
        recalled = nnf.conv2d(reset * state, self.convq.weight[:, :n], padding=1)
        proposal = torch.tanh(recalled + features[:, 2 * n :])
        return (1 - update) * state + update * proposal


class MotionEncoder(nn.Module):
    """The encoder for correlation samples and the current flow."""

    def __init__(self, config: RaftConfig) -> None:
        super().__init__()
        hidden = config.motion_hidden_dim
        samples = config.corr_levels * (2 * config.corr_radius + 1)
        self.convc1 = nn.Conv2d(samples, hidden, 1)
        self.convc2 = nn.Conv2d(hidden, hidden, 3, padding=1)
        self.convf1 = nn.Conv2d(2, hidden, 7, padding=3)
        self.convf2 = nn.Conv2d(hidden, hidden, 3, padding=1)
        self.conv = nn.Conv2d(2 * hidden, config.motion_dim - 2, 3, padding=1)

    def forward(self, flow: Tensor, samples: Tensor) -> Tensor:
        """Encode a (B, 2, H, W) flow, whose vertical component is always zero in stereo."""
        features = torch.relu(self.convc2(torch.relu(self.convc1(samples))))
        moved = torch.relu(self.convf2(torch.relu(self.convf1(flow))))
        joined = torch.relu(self.conv(torch.cat([features, moved], dim=1)))
        return torch.cat([joined, flow], dim=1)


class FlowHead(nn.Module):
    """The head that predicts the flow update from the finest hidden state."""

    def __init__(self, channels: int, hidden: int) -> None:
        super().__init__()
        self.conv1 = nn.Conv2d(channels, hidden, 3, padding=1)
        self.conv2 = nn.Conv2d(hidden, 2, 3, padding=1)

    def forward(self, state: Tensor) -> Tensor:
        """Return the flow update."""
        out: Tensor = self.conv2(torch.relu(self.conv1(state)))
        return out


def _downsample(x: Tensor) -> Tensor:
    return nnf.avg_pool2d(x, 3, stride=2, padding=1)


def _resize_like(x: Tensor, target: Tensor) -> Tensor:
    return nnf.interpolate(x, target.shape[2:], mode="bilinear", align_corners=True)


class UpdateBlock(nn.Module):
    """One refinement step for all hidden states and the flow."""

    def __init__(self, config: RaftConfig) -> None:
        super().__init__()
        self.config = config
        coarse, medium, fine = config.hidden_dims
        levels = config.n_gru_layers
        self.encoder = MotionEncoder(config)
        self.gru08 = ConvGru(fine, config.motion_dim + medium * (levels > 1))
        self.gru16 = ConvGru(medium, coarse * (levels == 3) + fine)
        self.gru32 = ConvGru(coarse, medium)
        self.flow_head = FlowHead(fine, config.head_dim)
        self.mask = nn.Sequential(
            nn.Conv2d(fine, config.head_dim, 3, padding=1),
            nn.ReLU(inplace=True),
            nn.Conv2d(config.head_dim, config.factor**2 * 9, 1),
        )

    def forward(
        self, states: Sequence[Tensor], context: Sequence[Tensor], flow: Tensor, samples: Tensor
    ) -> tuple[list[Tensor], Tensor]:
        """Return the new hidden states, finest first, and the (B, 2, H, W) flow update."""
        states = list(states)
        levels = self.config.n_gru_layers
        if self.config.slow_fast_gru and levels == 3:
            self._update_coarsest(states, context)
        if self.config.slow_fast_gru and levels >= 2:
            self._update_coarse(states, context)
        self._update_coarse(states, context)
        inputs = [self.encoder(flow, samples)]
        if levels > 1:
            inputs.append(_resize_like(states[1], states[0]))
        states[0] = self.gru08(states[0], context[0], *inputs)
        return states, self.flow_head(states[0])

    def _update_coarse(self, states: list[Tensor], context: Sequence[Tensor]) -> None:
        levels = self.config.n_gru_layers
        if levels == 3:
            self._update_coarsest(states, context)
        if levels >= 2:
            inputs = [_downsample(states[0])]
            if levels == 3:
                inputs.append(_resize_like(states[2], states[1]))
            states[1] = self.gru16(states[1], context[1], *inputs)

    def _update_coarsest(self, states: list[Tensor], context: Sequence[Tensor]) -> None:
        states[2] = self.gru32(states[2], context[2], _downsample(states[1]))

    def upsampling_logits(self, state: Tensor) -> Tensor:
        """Return (B, 9 * factor**2, H, W) logits that weight nine cells per fine pixel."""
        # The published code scales by 0.25 to balance gradients.
        logits: Tensor = self.mask(state)
        return 0.25 * logits
