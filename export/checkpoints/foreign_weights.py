"""Reading and writing of network weights, without ever running code from a file.

The project's own weights are safetensors files that also record the architecture and provenance;
they are the starting point for fine-tuning. Third-party PyTorch checkpoints and the `.pkl` files of
Detectron2's model zoo are read as plain tensors.
"""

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

STATE_DICT_KEYS = ("model", "state_dict", "model_state_dict")
"""Keys under which training scripts store the network next to the optimizer."""
PARALLEL_PREFIX = "module."
"""The prefix that DataParallel adds to each parameter name."""
CORRUPT_FILE_ERRORS = (
    RuntimeError,
    EOFError,
    LookupError,
    ValueError,
    TypeError,
    AttributeError,
    struct.error,
)
"""The errors that PyTorch raises, depending on where a file is truncated."""
MAGIC_PREFIXES = (b"PK", pickle.PROTO)
"""The magic bytes of a checkpoint: a zip archive, or a pickle in the legacy format."""
LEGACY_MAGIC = torch.serialization.MAGIC_NUMBER.to_bytes(10, "little")
"""The magic number near the start of a legacy PyTorch pickle."""


def read_weights(path: Path) -> dict[str, Tensor]:
    """Read a third-party checkpoint and return its tensors by parameter name.

    Raises:
        WeightsError: If the file is not a checkpoint or is truncated.
    """
    saved = load_checkpoint(path)
    for name in STATE_DICT_KEYS:
        if isinstance(saved, Mapping) and isinstance(saved.get(name), Mapping):
            saved = saved[name]
    tensors = saved.items() if isinstance(saved, Mapping) else ()
    weights = {
        str(name).removeprefix(PARALLEL_PREFIX): value
        for name, value in tensors
        if isinstance(value, Tensor)
    }
    if not weights:
        raise WeightsError(f"{path} contains no named weights.", "Save the network's state_dict().")
    return weights


def load_checkpoint(path: Path) -> object:
    """Load a PyTorch or model zoo file as plain values and tensors.

    Raises:
        WeightsError: If the file is unreadable, truncated or contains other objects.
    """
    try:
        if _is_plain_pickle(path):
            return load_arrays(path)
        # torchvision's training script saves its argparse Namespace, which holds only values.
        with torch.serialization.safe_globals([Namespace]):
            saved: object = torch.load(path, map_location="cpu", weights_only=True)
    except OSError as error:
        # seeking the archive index went past the start of the file
        if error.errno == errno.EINVAL:
            raise _make_format_error(path) from error
        raise WeightsError(f"{path} cannot be read: {error.strerror}.") from error
    except pickle.UnpicklingError as error:
        with path.open("rb") as stream:
            if not stream.read(2).startswith(MAGIC_PREFIXES):
                raise _make_format_error(path) from error
        raise WeightsError(
            f"{path} contains objects other than weights, and loading them could run code.",
            "Save only the network's state_dict().",
        ) from error
    except CORRUPT_FILE_ERRORS as error:
        raise _make_format_error(path) from error
    return saved


def _is_plain_pickle(path: Path) -> bool:
    with path.open("rb") as stream:
        start = stream.read(32)
    return start.startswith(pickle.PROTO) and LEGACY_MAGIC not in start


def _make_format_error(path: Path) -> WeightsError:
    return WeightsError(
        f"{path} is not a PyTorch checkpoint, or it is truncated.",
        "Compare its size with the original's.",
    )
