"""Checkpoints that others saved with PyTorch: tensors are taken, code is never run."""

import errno
import pickle
import struct
from argparse import Namespace
from collections.abc import Mapping
from pathlib import Path

import torch
from torch import Tensor

from export.checkpoints.weights_file import WeightsError
from export.checkpoints.zoo_pickle import load_arrays

WITHIN = ("model", "state_dict", "model_state_dict")
"""Names under which training programs keep a network beside their optimiser."""
PARALLEL = "module."
"""What DataParallel puts before each name."""
DAMAGED = RuntimeError, EOFError, LookupError, ValueError, TypeError, AttributeError, struct.error
"""What PyTorch raises, by where a file breaks off."""
BEGINNINGS = (b"PK", pickle.PROTO)
"""Of what it saves: an archive, or formerly a pickle."""
LEGACY_MARK = torch.serialization.MAGIC_NUMBER.to_bytes(10, "little")
"""What such a pickle begins with."""


def read_weights(path: Path) -> dict[str, Tensor]:
    """Tensors by their names in the network.

    Raises:
        WeightsError: the file is no checkpoint, or not all of one.
    """
    saved = load_checkpoint(path)
    for name in WITHIN:
        if isinstance(saved, Mapping) and isinstance(saved.get(name), Mapping):
            saved = saved[name]
    tensors = saved.items() if isinstance(saved, Mapping) else ()
    weights = {
        str(name).removeprefix(PARALLEL): value
        for name, value in tensors
        if isinstance(value, Tensor)
    }
    if not weights:
        raise WeightsError(f"{path} holds no weights by name.", "Save the network's state_dict().")
    return weights


def load_checkpoint(path: Path) -> object:
    """What PyTorch or the zoo saved, as plain values and tensors; raises as `read_weights`."""
    try:
        if _is_plain_pickle(path):
            return load_arrays(path)
        # torchvision's training script keeps its arguments beside the weights: values, no code.
        with torch.serialization.safe_globals([Namespace]):
            saved: object = torch.load(path, map_location="cpu", weights_only=True)
    except OSError as problem:
        if problem.errno == errno.EINVAL:  # the archive's index was sought before its beginning
            raise _no_checkpoint(path) from problem
        raise WeightsError(f"{path} cannot be read: {problem.strerror}.") from problem
    except pickle.UnpicklingError as problem:
        with path.open("rb") as stream:
            if not stream.read(2).startswith(BEGINNINGS):
                raise _no_checkpoint(path) from problem
        raise WeightsError(
            f"{path} holds something else than weights, and code in it is not run.",
            "Save the network's state_dict() alone.",
        ) from problem
    except DAMAGED as problem:
        raise _no_checkpoint(path) from problem
    return saved


def _is_plain_pickle(path: Path) -> bool:
    with path.open("rb") as stream:
        start = stream.read(32)
    return start.startswith(pickle.PROTO) and LEGACY_MARK not in start


def _no_checkpoint(path: Path) -> WeightsError:
    return WeightsError(
        f"{path} is no checkpoint of PyTorch, or only a part of one.",
        "Compare its size with the original's.",
    )
