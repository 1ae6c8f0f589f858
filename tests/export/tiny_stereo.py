"""A stereo network that trains in seconds."""

from dataclasses import replace

from export.models import raft

TINY = replace(
    raft.BUNDLED,
    hidden_dims=(8, 8, 8),
    encoder_widths=(8, 8, 8),
    feature_dim=8,
    motion_dim=8,
    motion_hidden_dim=8,
    head_dim=8,
)
