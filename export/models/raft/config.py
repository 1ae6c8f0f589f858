"""Architecture settings of RAFT-Stereo and its standard configurations."""

from dataclasses import asdict, dataclass
from enum import StrEnum
from typing import Any


class Norm(StrEnum):
    """The normalization that an encoder uses."""

    BATCH = "batch"
    INSTANCE = "instance"
    GROUP = "group"
    NONE = "none"


@dataclass(frozen=True, slots=True)
class RaftConfig:
    """The architecture of one network; the defaults match the published one."""

    n_downsample: int = 2
    """Disparity is refined at 1 / 2**n_downsample of the input."""
    n_gru_layers: int = 3
    hidden_dims: tuple[int, int, int] = (128, 128, 128)
    """Hidden state sizes of the coarsest, intermediate and finest GRU."""
    corr_levels: int = 4
    corr_radius: int = 4
    shared_backbone: bool = False
    context_norm: Norm = Norm.BATCH
    slow_fast_gru: bool = False
    """Whether the coarse GRUs are updated several times per iteration."""
    encoder_widths: tuple[int, int, int] = (64, 96, 128)
    """Channels of the stem and first stage, the second stage, and the remaining stages."""
    feature_dim: int = 256
    """Channels of the features used for correlation."""
    motion_dim: int = 128
    motion_hidden_dim: int = 64
    head_dim: int = 256
    """Hidden channels of the flow head and the upsampling head."""
    early_stride: bool = False
    """Whether to downsample in the first stages; the published encoders do so in the last."""
    confidence: bool = False
    """Whether to add a head that predicts a match confidence logit (not in the paper)."""

    @property
    def factor(self) -> int:
        """The number of input pixels per cell of the finest GRU."""
        return int(2**self.n_downsample)

    @property
    def strides(self) -> tuple[int, int, int]:
        """The strides of the stem, the second stage and the third stage."""
        n = self.n_downsample
        late = (1 + (n > 2), 1 + (n > 1), 1 + (n > 0))
        return (late[2], late[1], late[0]) if self.early_stride else late

    def as_dict(self) -> dict[str, Any]:
        """Return the settings as plain values for the manifest."""
        return asdict(self) | {"context_norm": str(self.context_norm)}


OFFICIAL = RaftConfig()
REALTIME = RaftConfig(n_downsample=3, n_gru_layers=2, shared_backbone=True, slow_fast_gru=True)
BUNDLED = RaftConfig(
    n_gru_layers=2,
    hidden_dims=(32, 32, 32),
    corr_levels=3,
    shared_backbone=True,
    encoder_widths=(24, 32, 48),
    feature_dim=64,
    motion_dim=32,
    motion_hidden_dim=32,
    head_dim=48,
    early_stride=True,
    confidence=True,
)
"""The bundled configuration, small enough for two laptop cores at 352x352."""
