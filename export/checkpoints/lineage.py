"""What a network inherits of the shipped one that it is, or that it learnt on from."""

import json
from collections.abc import Mapping
from typing import Any

from export.checkpoints.weights_file import load_tensors
from export.own_weights import WEIGHTS
from fieldcam.vision.model_registry import MANIFEST_NAME, Precision

INHERITED = ("edge_bias_px", "uncertainty", "max_width_sd", "least_confidence", "attribution")
"""How sure its answers are, and whose pictures taught it."""
OF_ITSELF = ("command", "data", "validation", "tests")


def inherited(role: str, about: Mapping[str, Any]) -> dict[str, Any]:
    """Facts of the shipped manifest that hold for weights of which `about` is told."""
    shipped = load_tensors(WEIGHTS / f"{role}.safetensors")[2]
    names = (*INHERITED, *OF_ITSELF) if about == shipped else INHERITED
    while about and about != shipped:
        about = about.get("recipe", {}).get("started_from")
    known = json.loads((Precision.FLOAT32.folder / MANIFEST_NAME).read_bytes())[role]
    return {name: known[name] for name in names if about and name in known}
