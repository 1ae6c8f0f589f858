"""Weights as safetensors, with the shape of their network and how they came about.

A lab that trains further begins from these files; they hold no code.
"""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar

import torch
from safetensors import SafetensorError, safe_open
from safetensors.torch import save
from torch import Tensor, nn

from fieldcam.errors import InputError
from fieldcam.io.atomic import write_durably

Model = TypeVar("Model", bound=nn.Module)


class WeightsError(InputError):
    """A weights file is unreadable or does not contain the expected network."""


def save_tensors(
    model: nn.Module, shape: dict[str, Any], metadata: dict[str, Any], path: Path
) -> None:
    """Save a model's weights, architecture and metadata as safetensors.

    Raises:
        StorageError: If the file cannot be written.
    """
    notes = {"shape": json.dumps(shape), "about": json.dumps(metadata)}
    weights = {name: value.contiguous().clone() for name, value in model.state_dict().items()}
    write_durably(path, save(weights, metadata=notes))


def load_model(
    path: Path, build: Callable[[dict[str, Any]], Model], kind: str
) -> tuple[Model, dict[str, Any]]:
    """Load a file written by `save_tensors`; return the model in eval mode and metadata.

    `build` creates the network from the saved architecture, and `kind` names it in errors.

    Raises:
        WeightsError: If the file does not contain this kind of network.
    """
    weights, shape, metadata = load_tensors(path)
    try:
        model = build(shape)
        model.load_state_dict(weights)
    except (TypeError, KeyError, ValueError, RuntimeError) as error:
        raise WeightsError(f"{path.name} does not contain {kind}.") from error
    model.eval()
    return model, metadata


def load_tensors(path: Path) -> tuple[dict[str, Tensor], dict[str, Any], dict[str, Any]]:
    """Return the weights, architecture and metadata saved by `save_tensors`.

    Raises:
        WeightsError: If the file is missing or was not written by `save_tensors`.
    """
    if not path.is_file():
        raise WeightsError(f"File {path} does not exist.")
    try:
        with safe_open(path, "pt") as file:
            notes = file.metadata() or {}
            weights = {name: torch.as_tensor(file.get_tensor(name)) for name in list(file.keys())}
        return weights, json.loads(notes["shape"]), json.loads(notes["about"])
    except (OSError, SafetensorError, KeyError, ValueError) as error:
        raise WeightsError(f"{path.name} is not a fieldcam weights file: {error}") from error
