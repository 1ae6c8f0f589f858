import json
from collections.abc import Mapping
from typing import Any

from export.checkpoints.weights_file import load_tensors
from export.own_weights import WEIGHTS
from fieldcam.vision.model_registry import MANIFEST_NAME, Precision

INHERITED = ("edge_bias_px", "uncertainty", "max_width_sd", "least_confidence", "attribution")
"""Manifest keys that fine-tuned weights inherit: uncertainty settings and data attribution."""
OF_ITSELF = ("command", "data", "validation", "tests")


def inherited(role: str, about: Mapping[str, Any]) -> dict[str, Any]:
    """Return the entries of the bundled manifest that also apply to the given weights.

    Weights that descend from the bundled network inherit `INHERITED_KEYS`. The bundled weights
    themselves also keep `BUNDLED_ONLY_KEYS`. Unrelated weights inherit nothing.
    """
    shipped = load_tensors(WEIGHTS / f"{role}.safetensors")[2]
    names = (*INHERITED, *OF_ITSELF) if about == shipped else INHERITED
    while about and about != shipped:
        about = about.get("recipe", {}).get("started_from")
    known = json.loads((Precision.FLOAT32.folder / MANIFEST_NAME).read_bytes())[role]
    return {name: known[name] for name in names if about and name in known}
