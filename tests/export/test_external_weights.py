"""Checkpoints written by third-party training programs."""

from argparse import Namespace
from pathlib import Path

import pytest
import torch

from export.models.checkpoints import WeightsError, read_weights

pytestmark = pytest.mark.export


def test_checkpoint_may_contain_arguments_but_not_code(tmp_path: Path) -> None:
    path, weights = tmp_path / "model_25.pth", {"bias": torch.ones(2)}
    torch.save({"model": weights, "args": Namespace(lr=0.02)}, path)
    assert read_weights(path).keys() == {"bias"}
    torch.save({"model": weights, "args": Namespace(hook=eval)}, path)
    with pytest.raises(WeightsError, match="loading them could run code"):
        read_weights(path)
