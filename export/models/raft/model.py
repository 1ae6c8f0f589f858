"""The RAFT-Stereo network, and inference of its configuration from a checkpoint."""

import math
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

import torch
import torch.nn.functional as nnf
from torch import Tensor, nn

from export.models.raft.config import Norm, RaftConfig
from export.models.raft.layers import (
    ContextEncoder,
    CorrelationPyramid,
    FeatureEncoder,
    ResidualBlock,
    UpdateBlock,
    correlate,
)

DEFAULT_CONFIDENCE = 10.0
"""The confidence logit reported by a network without a confidence head."""
CORRELATION_WINDOW = 2 * RaftConfig().corr_radius + 1
"""Correlation samples per level. A checkpoint shows only the product of samples and levels."""


@dataclass(frozen=True, slots=True, eq=False)
class StereoPrediction:
    """The network outputs that the training losses use."""

    disparities: list[Tensor]
    """(B, 1, h, w) in input pixels after each iteration; positive means a match further left."""
    confidence: Tensor
    """(B, 1, h, w) logit that a pixel is matched."""
    volume: Tensor
    """(B, H, W, W) correlation volume."""


@dataclass(frozen=True, slots=True, eq=False)
class _Step:
    flow: Tensor
    state: Tensor


@dataclass(frozen=True, slots=True, eq=False)
class _Encoding:
    states: list[Tensor]
    context: list[Tensor]
    volume: Tensor


class RaftStereo(nn.Module):
    """The published network, which `config` can also scale down."""

    def __init__(self, config: RaftConfig) -> None:
        super().__init__()
        self.config = config
        wide = config.encoder_widths[2]
        dims = config.hidden_dims[::-1]
        self.cnet = ContextEncoder(config)
        self.update_block = UpdateBlock(config)
        self.context_zqr_convs = nn.ModuleList(
            nn.Conv2d(dim, 3 * dim, 3, padding=1) for dim in dims[: config.n_gru_layers]
        )
        if config.shared_backbone:
            self.conv2 = nn.Sequential(
                ResidualBlock(wide, wide, Norm.INSTANCE),
                nn.Conv2d(wide, config.feature_dim, 3, padding=1),
            )
        else:
            self.fnet = FeatureEncoder(config)
        self.confidence_head: nn.Sequential | None = None
        if config.confidence:
            self.confidence_head = nn.Sequential(
                nn.Conv2d(dims[0], 32, 3, padding=1), nn.ReLU(inplace=True), nn.Conv2d(32, 1, 1)
            )

    def forward(self, left: Tensor, right: Tensor, iterations: int) -> StereoPrediction:
        """Return the disparities of every iteration for training; inputs are as in `predict`."""
        start = self._encode(left, right)
        disparities = []
        for step in self._refine(start, iterations):
            weights = self._upsampling_weights(step.state)
            disparities.append(self._disparity(step, weights))
        return StereoPrediction(disparities, self._confidence(step, weights), start.volume)

    def predict(self, left: Tensor, right: Tensor, iterations: int) -> tuple[Tensor, Tensor]:
        """Return the disparity in pixels and the confidence logit, both (B, 1, h, w).

        `left` and `right` are (B, 3, h, w) RGB 0..255.
        """
        for step in self._refine(self._encode(left, right), iterations):
            last = step
        weights = self._upsampling_weights(last.state)
        return self._disparity(last, weights), self._confidence(last, weights)

    def _encode(self, left: Tensor, right: Tensor) -> _Encoding:
        left, right = left * (2 / 255) - 1, right * (2 / 255) - 1
        both = torch.cat([left, right])
        if self.config.shared_backbone:
            trunk = self.cnet.trunk(both)
            features = self.conv2(trunk)
            trunk = trunk[: left.shape[0]]
        else:
            trunk = self.cnet.trunk(left)
            features = self.fnet(both)
        levels = self.cnet(trunk, self.config.n_gru_layers)
        states = [torch.tanh(hidden) for hidden, _ in levels]
        context = [
            conv(torch.relu(raw_context))
            for conv, (_, raw_context) in zip(self.context_zqr_convs, levels, strict=True)
        ]
        left_features, right_features = features[: left.shape[0]], features[left.shape[0] :]
        return _Encoding(states, context, correlate(left_features, right_features))

    def _refine(self, start: _Encoding, iterations: int) -> Iterator[_Step]:
        pyramid = CorrelationPyramid(start.volume, self.config.corr_levels, self.config.corr_radius)
        states = start.states
        flow = torch.zeros_like(states[0][:, :1])
        column = torch.arange(flow.shape[3], device=flow.device, dtype=flow.dtype)
        for _ in range(iterations):
            flow = flow.detach()
            samples = pyramid.lookup(column + flow)
            both = torch.cat([flow, torch.zeros_like(flow)], dim=1)
            states, change = self.update_block(states, start.context, both, samples)
            flow = flow + change[:, :1]
            yield _Step(flow, states[0])

    def _upsampling_weights(self, state: Tensor) -> Tensor:
        # Use float32 even in mixed-precision training, because the nine weights must sum to 1.
        logits: Tensor = self.update_block.upsampling_logits(state).float()
        batch, _, height, width = logits.shape
        logits = logits.view(batch, 9, self.config.factor**2, height, width)
        # Compute the softmax manually, because onnxruntime's is slow on any axis but the last.
        exponentials = (logits - logits.amax(dim=1, keepdim=True).detach()).exp()
        return exponentials / exponentials.sum(dim=1, keepdim=True)

    def _disparity(self, step: _Step, weights: Tensor) -> Tensor:
        return -_upsample(self.config.factor * step.flow, weights, self.config.factor)

    def _confidence(self, step: _Step, weights: Tensor) -> Tensor:
        if self.confidence_head is None:
            constant = torch.full_like(step.flow, DEFAULT_CONFIDENCE)
            return nnf.interpolate(constant, scale_factor=float(self.config.factor))
        return _upsample(self.confidence_head(step.state), weights, self.config.factor)


def _upsample(coarse: Tensor, weights: Tensor, factor: int) -> Tensor:
    """Compute each fine pixel as a convex combination of the nine cells around it."""
    height, width = coarse.shape[2:]
    padded = nnf.pad(coarse, (1, 1, 1, 1))
    around = [
        padded[:, :, row : row + height, column : column + width]
        for row in range(3)
        for column in range(3)
    ]
    cells = torch.cat(around, dim=1).unsqueeze(2)
    return nnf.pixel_shuffle((weights * cells).sum(dim=1), factor)


def infer_config(weights: Mapping[str, Tensor], slow_fast_gru: bool | None = None) -> RaftConfig:
    """Infer a published checkpoint's configuration from its parameter names and shapes.

    The parameters do not show whether slow-fast GRU updates were used. If `slow_fast_gru` is None,
    they are assumed for networks like the published real-time one: shared backbone, two GRUs and
    1/8 resolution.

    Raises:
        KeyError: If a required parameter is missing.
    """
    shape = {name: tuple(value.shape) for name, value in weights.items()}
    shared = "fnet.conv2.weight" not in shape
    n_downsample = round(math.log(shape["update_block.mask.2.weight"][0] / 9, 4))
    n_gru_layers = sum(name.startswith("context_zqr_convs.") for name in shape) // 2
    widths = (f"cnet.{layer}.weight" for layer in ("conv1", "layer2.0.conv1", "layer3.0.conv1"))
    hidden = (f"update_block.gru{scale}.convz.weight" for scale in ("32", "16", "08"))
    as_realtime = shared and n_gru_layers == 2 and n_downsample == 3
    narrow, intermediate, wide = (shape[name][0] for name in widths)
    coarse, medium, fine = (shape[name][0] for name in hidden)
    return RaftConfig(
        n_downsample=n_downsample,
        n_gru_layers=n_gru_layers,
        hidden_dims=(coarse, medium, fine),
        corr_levels=shape["update_block.encoder.convc1.weight"][1] // CORRELATION_WINDOW,
        shared_backbone=shared,
        context_norm=_infer_context_norm(shape),
        slow_fast_gru=as_realtime if slow_fast_gru is None else slow_fast_gru,
        encoder_widths=(narrow, intermediate, wide),
        feature_dim=shape["conv2.1.weight" if shared else "fnet.conv2.weight"][0],
        motion_dim=shape["update_block.encoder.conv.weight"][0] + 2,
        motion_hidden_dim=shape["update_block.encoder.convc1.weight"][0],
        head_dim=shape["update_block.flow_head.conv1.weight"][0],
    )


def _infer_context_norm(names: Mapping[str, object]) -> Norm:
    """Infer the norm: batch has running statistics, group a weight, instance neither."""
    if "cnet.norm1.running_mean" in names:
        return Norm.BATCH
    return Norm.GROUP if "cnet.norm1.weight" in names else Norm.INSTANCE
