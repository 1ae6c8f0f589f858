import json
from collections.abc import Mapping
from typing import Any

from export.checkpoints.weights_file import load_tensors
from export.own_weights import WEIGHTS
from fieldcam.vision.model_registry import MANIFEST_NAME, Precision

INHERITED_KEYS = ("edge_bias_px", "uncertainty", "max_width_sd", "least_confidence", "attribution")
"""Manifest keys that fine-tuned weights inherit: uncertainty settings and data attribution."""
BUNDLED_ONLY_KEYS = ("command", "data", "validation", "tests")


def get_inherited_metadata(role: str, metadata: Mapping[str, Any]) -> dict[str, Any]:
    """Return the entries of the bundled manifest that also apply to the given weights.

    Weights that descend from the bundled network inherit `INHERITED_KEYS`. The bundled weights
    themselves also keep `BUNDLED_ONLY_KEYS`. Unrelated weights inherit nothing.
    """
    bundled = load_tensors(WEIGHTS / f"{role}.safetensors")[2]
    names = (*INHERITED_KEYS, *BUNDLED_ONLY_KEYS) if metadata == bundled else INHERITED_KEYS
    while metadata and metadata != bundled:
        metadata = metadata.get("recipe", {}).get("started_from")
    entry = json.loads((Precision.FLOAT32.folder / MANIFEST_NAME).read_bytes())[role]
    return {name: entry[name] for name in names if metadata and name in entry}
