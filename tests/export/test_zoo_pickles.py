"""Weights in the pickle format of the Detectron2 model zoo."""

import os
import pickle
from collections import OrderedDict
from pathlib import Path

import numpy as np
import pytest

from export.models.checkpoints import WeightsError, read_weights

pytestmark = pytest.mark.export
KERNEL = np.arange(24, dtype=np.float32).reshape(2, 3, 4)
ARRAYS = OrderedDict(kernel=KERNEL, by_columns=KERNEL.T, steps=np.array(7))


@pytest.mark.parametrize("protocol", [2, 3, 4, 5])
def test_arrays_become_tensors(tmp_path: Path, protocol: int) -> None:
    path = tmp_path / "model_final.pkl"
    path.write_bytes(pickle.dumps({"model": ARRAYS, "__author__": "a zoo"}, protocol))
    found = {name: tensor.tolist() for name, tensor in read_weights(path).items()}
    assert found == {name: array.tolist() for name, array in ARRAYS.items()}


@pytest.mark.parametrize(
    ("content", "expected"),
    [
        (pickle.dumps({"model": os.getcwd}), "loading them could run code"),
        (pickle.dumps({"model": np.load}), "loading them could run code"),
        (pickle.dumps({"model": {"a": np.array([None])}}), "not a PyTorch checkpoint"),
        (pickle.dumps({"model": ARRAYS})[:200], "it is truncated"),
    ],
    ids=["code", "code of NumPy", "objects", "half"],
)
def test_other_pickled_objects_are_rejected(tmp_path: Path, content: bytes, expected: str) -> None:
    (tmp_path / "model.pkl").write_bytes(content)
    with pytest.raises(WeightsError, match=expected):
        read_weights(tmp_path / "model.pkl")
