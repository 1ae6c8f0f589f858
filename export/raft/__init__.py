"""RAFT-Stereo (Lipson, Teed, Deng, 3DV 2021), with the published parameter names."""

from export.raft.config import OFFICIAL, REALTIME, BUNDLED, Norm, RaftConfig
from export.raft.found import infer_config
from export.raft.model import RaftStereo, StereoPrediction

__all__ = [
    "OFFICIAL",
    "REALTIME",
    "BUNDLED",
    "Norm",
    "RaftConfig",
    "RaftStereo",
    "StereoPrediction",
    "infer_config",
]
