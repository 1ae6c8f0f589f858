"""The `.pkl` files of Detectron2's model zoo: plain pickles of NumPy arrays.

NumPy's own classes can be made to follow pointers out of a file, so they get stand-ins that
keep what they are given; nothing else that a pickle names is called.
"""

import pickle
from collections import OrderedDict
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np
import torch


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
