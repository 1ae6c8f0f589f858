"""RAFT-Stereo (Lipson, Teed, Deng, 3DV 2021), with the published parameter names."""

from export.models.raft.config import BUNDLED, OFFICIAL, REALTIME, Norm, RaftConfig
from export.models.raft.model import RaftStereo, StereoPrediction, infer_config

__all__ = [
    "BUNDLED",
    "OFFICIAL",
    "REALTIME",
    "Norm",
    "RaftConfig",
    "RaftStereo",
    "StereoPrediction",
    "infer_config",
]
