"""Reading and writing of network weights, without ever running code from a file.

The project's own weights are safetensors files that also record the architecture and provenance;
they are the starting point for fine-tuning. Third-party PyTorch checkpoints and the `.pkl` files of
Detectron2's model zoo are read as plain tensors.
"""

import errno
import json
import pickle
import struct
from argparse import Namespace
from collections import OrderedDict
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import numpy as np
import torch
from safetensors import SafetensorError, safe_open
from safetensors.torch import save
from torch import Tensor, nn

from fieldcam._util.atomic import write_durably
from fieldcam.errors import InputError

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
"""The magic bytes of a checkpoint: a zip archive, or a model zoo's pickle."""
LEGACY_MAGIC = torch.serialization.MAGIC_NUMBER.to_bytes(10, "little")
"""The magic number near the start of a legacy PyTorch pickle."""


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
    write_durably(path, _sort_metadata(save(weights, metadata=notes)))


def _sort_metadata(content: bytes) -> bytes:
    """Sort the metadata keys of a safetensors file, which the library writes in random order."""
    size = int.from_bytes(content[:8], "little")
    header = json.loads(content[8 : 8 + size])
    header["__metadata__"] = dict(sorted(header["__metadata__"].items()))
    encoded = json.dumps(header, separators=(",", ":"), ensure_ascii=False).encode()
    return content[:8] + encoded.ljust(size) + content[8 + size :]


def load_model[Model: nn.Module](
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


class _ArrayStub:
    """A stand-in for a pickled NumPy array or dtype that only records its arguments.

    Detectron2's model zoo files are plain pickles of NumPy arrays. NumPy's own classes are not safe
    to unpickle, because a crafted file can make them follow arbitrary pointers.
    """

    def __init__(self, *arguments: object) -> None:
        self.arguments: tuple[Any, ...] = arguments

    def __setstate__(self, state: tuple[Any, ...]) -> None:
        self.state = state

    def to_tensor(self) -> torch.Tensor:
        if hasattr(self, "state"):
            _, shape, dtype, by_columns, content = self.state
            order: Any = "F" if by_columns else "C"
        else:
            content, dtype, shape, order = self.arguments
        numbers = np.frombuffer(_to_bytes(content), dtype.state[1] + dtype.arguments[0])
        return torch.tensor(numbers.reshape(shape, order=order))


def _to_bytes(content: str | bytes, *_: object) -> bytes:
    """Decode bytes that pickle protocol 2 stores as Latin-1 text."""
    return content.encode("latin1") if isinstance(content, str) else content


class UnsafePickleError(pickle.UnpicklingError):
    """The pickle refers to something other than arrays."""


class _ArrayUnpickler(pickle.Unpickler):
    def find_class(self, module: str, name: str) -> object:
        match module.partition(".")[0], name:
            case "numpy", "ndarray" | "dtype" | "_reconstruct" | "_frombuffer":
                return _ArrayStub
            case "collections", "OrderedDict":
                return OrderedDict
            case "_codecs", "encode":
                return _to_bytes
        raise UnsafePickleError(f"{module}.{name}")


def load_arrays(path: Path) -> object:
    """Load a model zoo pickle, converting its arrays to tensors.

    Raises:
        UnsafePickleError: If the pickle refers to anything other than arrays.
        ValueError: If the file is corrupted.
    """
    with path.open("rb") as stream:
        try:
            return _convert_arrays(_ArrayUnpickler(stream, encoding="latin1").load())
        except UnsafePickleError:
            raise
        except (pickle.UnpicklingError, MemoryError, OverflowError) as error:
            raise ValueError(error) from error


def _convert_arrays(saved: object) -> object:
    if isinstance(saved, Mapping):
        return {name: _convert_arrays(value) for name, value in saved.items()}
    return saved.to_tensor() if isinstance(saved, _ArrayStub) else saved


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
        WeightsError: If the file is unreadable, truncated, unsafe to load or too old.
    """
    try:
        with path.open("rb") as stream:
            start = stream.read(32)
        if LEGACY_MAGIC in start:
            raise WeightsError(
                f"{path} has the format of PyTorch 1.5 and earlier, which cannot be read safely.",
                "If you trust the file, convert it with"
                " `torch.save(torch.load(OLD, weights_only=False), NEW)`.",
            )
        if start.startswith(pickle.PROTO):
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
        if not start.startswith(MAGIC_PREFIXES):
            raise _make_format_error(path) from error
        raise WeightsError(
            f"{path} contains objects other than weights, and loading them could run code.",
            "Save only the network's state_dict().",
        ) from error
    except CORRUPT_FILE_ERRORS as error:
        raise _make_format_error(path) from error
    return saved


def _make_format_error(path: Path) -> WeightsError:
    return WeightsError(
        f"{path} is not a PyTorch checkpoint, or it is truncated.",
        "Compare its size with the original's.",
    )
