"""The RAFT-Stereo network, and inference of its configuration from a checkpoint."""

from collections.abc import Iterator
from dataclasses import dataclass

import torch
import torch.nn.functional as nnf
from torch import Tensor, nn

from export.raft.config import Norm, RaftConfig
from export.raft.correlation import CorrelationPyramid, correlate
from export.raft.encoder import ContextEncoder, FeatureEncoder, ResidualBlock
from export.raft.update import UpdateBlock

DEFAULT_CONFIDENCE = 10.0
"""The confidence logit reported by a network without a confidence head."""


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
        wide, dims = config.encoder_widths[2], config.hidden_dims[::-1]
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
