"""The network that says which of a visit's landmarks are fruitlets of the tagged cluster.

It is a small transformer in which each landmark attends to the others, guided by the features of
each pair. A landmark that is no member is a neighbor's fruit, a round leaf or a misplaced copy. The
network has learned from simulated geometry only.

`compute_log_odds` uses only operators that NumPy and PyTorch share, so the app runs the code that
was trained, and loads no runtime for it.
"""

import math
from collections.abc import Mapping
from functools import cache
from typing import Any
from zipfile import BadZipFile

import numpy as np

from fieldcam._util.paths import find_bundled_folder
from fieldcam.errors import ModelError
from fieldcam.tracking.tracks import F64

MEMBERS_PATH = find_bundled_folder("models_onnx") / "members.npz"
LAYERS, HEADS = 4, 4
MAX_ATTENTION = 20.0
"""A larger logit of the attention could overflow."""
Array = Any
"""A NumPy array or a PyTorch tensor."""


def estimate_membership(landmarks: F64, pairs: F64, hints: F64) -> F64:
    """Return the (N,) probability that each landmark is a member, from `member_features.py`."""
    log_odds = compute_log_odds(load_weights(), landmarks, pairs, hints, np.ones(len(landmarks)))
    return np.asarray(np.exp(-np.logaddexp(0, -log_odds)))  # `expit`, without importing SciPy


@cache
def load_weights() -> dict[str, F64]:
    """Return the bundled weights by name, or raise ModelError."""
    try:
        with np.load(MEMBERS_PATH) as stored:
            return {name: weights.astype(np.float64) for name, weights in stored.items()}
    except (OSError, EOFError, ValueError, BadZipFile) as error:
        raise ModelError(f"{MEMBERS_PATH} is missing or damaged.", "Reinstall fieldcam.") from error


def compute_log_odds(
    weights: Mapping[str, Array], landmarks: Array, pairs: Array, hints: Array, is_present: Array
) -> Array:
    """Return the (..., N) log odds that each landmark is a member.

    Args:
        weights: The matrix and the bias of each layer, by name.
        landmarks: (..., N, C) features.
        pairs: (..., N, N, P) features.
        hints: (..., N, H) features.
        is_present: (..., N), with 0 for a landmark that only pads a batch, and else 1.
    """

    def project(name: str, values: Array) -> Array:
        return values @ weights[f"{name}_matrix"] + weights[f"{name}_bias"]

    def transform(name: str, values: Array) -> Array:
        hidden = project(f"{name}_in", values)
        return project(f"{name}_out", hidden + abs(hidden))  # a ReLU, times two

    state = transform("landmarks", landmarks) + transform("hints", hints)
    pairs = transform("pairs", pairs)
    for layer in range(LAYERS):
        normalized = _normalize(state)
        query, key, value = (
            _split_heads(project(f"{part}{layer}", normalized))
            for part in ("query", "key", "value")
        )
        logits = query @ key.swapaxes(-1, -2) / math.sqrt(key.shape[-1])
        logits = logits.swapaxes(-2, -3) + project(f"affinity{layer}", pairs).swapaxes(-1, -2)
        attention = math.e ** logits.clip(max=MAX_ATTENTION) * is_present[..., None, None, :]
        # The added 1 lets a head attend to nothing, and so count what it finds.
        attention = attention / (1 + attention.sum(-1)[..., None])
        of_others = (attention.swapaxes(-2, -3) @ value).swapaxes(-2, -3)
        state = state + project(f"others{layer}", _join_heads(of_others))
        state = state + project(f"relations{layer}", _join_heads(attention @ pairs))
        state = state + transform(f"update{layer}", _normalize(state))
    return project("member", state)[..., 0]


def _normalize(values: Array) -> Array:
    return values / ((values * values).mean(-1)[..., None] + 1e-6) ** 0.5


def _split_heads(values: Array) -> Array:
    """Return (..., N, HEADS * K) values as (..., HEADS, N, K)."""
    return values.reshape(*values.shape[:-1], HEADS, -1).swapaxes(-2, -3)


def _join_heads(values: Array) -> Array:
    """Return (..., N, HEADS, K) values as (..., N, HEADS * K)."""
    return values.reshape(*values.shape[:-2], -1)
