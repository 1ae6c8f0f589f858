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


class _Pickled:
    """A stand-in for a pickled NumPy array or dtype that only records its arguments.

    Detectron2's model zoo files are plain pickles of NumPy arrays. NumPy's own classes are not safe
    to unpickle, because a crafted file can make them follow arbitrary pointers.
    """

    def __init__(self, *arguments: object) -> None:
        self.arguments: tuple[Any, ...] = arguments

    def __setstate__(self, state: tuple[Any, ...]) -> None:
        self.state = state

    def tensor(self) -> torch.Tensor:
        if hasattr(self, "state"):
            _, shape, dtype, by_columns, content = self.state
            order: Any = "F" if by_columns else "C"
        else:
            content, dtype, shape, order = self.arguments
        numbers = np.frombuffer(_bytes(content), dtype.state[1] + dtype.arguments[0])
        return torch.tensor(numbers.reshape(shape, order=order))


def _bytes(content: str | bytes, *_: object) -> bytes:
    """Decode bytes that pickle protocol 2 stores as Latin-1 text."""
    return content.encode("latin1") if isinstance(content, str) else content


class NamesCode(pickle.UnpicklingError):
    """The pickle refers to something other than arrays."""


class _ArraysOnly(pickle.Unpickler):
    def find_class(self, module: str, name: str) -> object:
        match module.partition(".")[0], name:
            case "numpy", "ndarray" | "dtype" | "_reconstruct" | "_frombuffer":
                return _Pickled
            case "collections", "OrderedDict":
                return OrderedDict
            case "_codecs", "encode":
                return _bytes
        raise NamesCode(f"{module}.{name}")


def load_arrays(path: Path) -> object:
    """Load a model zoo pickle, converting its arrays to tensors.

    Raises:
        UnsafePickleError: If the pickle refers to anything other than arrays.
        ValueError: If the file is corrupted.
    """
    with path.open("rb") as stream:
        try:
            return _with_tensors(_ArraysOnly(stream, encoding="latin1").load())
        except NamesCode:
            raise
        except (pickle.UnpicklingError, MemoryError, OverflowError) as problem:
            raise ValueError(problem) from problem


def _with_tensors(saved: object) -> object:
    if isinstance(saved, Mapping):
        return {name: _with_tensors(value) for name, value in saved.items()}
    return saved.tensor() if isinstance(saved, _Pickled) else saved
