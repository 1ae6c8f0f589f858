"""The configuration of a published checkpoint, from its parameters' names and shapes."""

import math
from collections.abc import Mapping

from torch import Tensor

from export.raft.config import Norm, RaftConfig

CORRELATION_WINDOW = 2 * RaftConfig().corr_radius + 1
"""Correlation samples per level. A checkpoint shows only the product of samples and levels."""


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
