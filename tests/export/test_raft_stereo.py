"""Conversion of official RAFT-Stereo checkpoints for use in the app."""

import json
import re
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch
from synthetic_weights import made_weights, make_test_image

from export.__main__ import main
from export.convert import raft_stereo as conversion
from export.models import checkpoints as errors
from export.models import checkpoints as foreign
from export.models import raft
from fieldcam.errors import ExitCode
from fieldcam.vision.model_registry import NetworkRole, add_model, find_models

pytestmark = pytest.mark.export

OFFICIAL = {
    "default": raft.OFFICIAL,
    "realtime": raft.REALTIME,
    "instance": replace(raft.OFFICIAL, context_norm=raft.Norm.INSTANCE),
}
GOLDEN = json.loads((Path(__file__).parents[1] / "golden" / "raft_stereo.json").read_text())
"""Every eighth pixel of the official code's output after three iterations."""
NARROW: dict[str, Any] = {
    "hidden_dims": (8, 8, 8),
    "encoder_widths": (8, 8, 8),
    "feature_dim": 8,
    "motion_dim": 8,
    "motion_hidden_dim": 8,
    "head_dim": 8,
}


def save(network: object, path: Path) -> Path:
    weights = network.state_dict()
    torch.save({f"module.{name}": value for name, value in weights.items()}, path)
    return path


@pytest.mark.parametrize("kind", OFFICIAL)
def test_output_matches_the_official_code(kind: str) -> None:
    network = raft.RaftStereo(OFFICIAL[kind]).eval()
    shapes = {n: tuple(v.shape) for n, v in network.state_dict().items() if v.ndim}
    made = {name: torch.from_numpy(value) for name, value in made_weights(shapes).items()}
    assert raft.infer_config(made) == OFFICIAL[kind]
    network.load_state_dict(made, strict=False)
    left = torch.from_numpy(make_test_image(64, 128))[None]
    with torch.no_grad():
        disparity, _ = network.predict(left, torch.roll(left, -5, 3), 3)
    np.testing.assert_allclose(disparity[0, 0, ::8, ::8], GOLDEN[kind], rtol=1e-4, atol=2e-3)


@pytest.mark.parametrize("kind", OFFICIAL)
def test_widths_are_inferred_from_shapes(tmp_path: Path, kind: str) -> None:
    config = replace(OFFICIAL[kind], **NARROW)
    path = save(raft.RaftStereo(config), tmp_path / "public.pth")
    assert conversion.load_published(path).config == config
    other = replace(config, slow_fast_gru=not config.slow_fast_gru)
    assert conversion.load_published(path, other.slow_fast_gru).config == other


def test_converted_network_loads_in_the_app(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = save(raft.RaftStereo(replace(raft.REALTIME, **NARROW)), tmp_path / "public.pth")
    command = [str(path), str(tmp_path / "out"), "--iterations", "2"]
    assert main(["import-raft-stereo", *command]) == ExitCode.OK
    assert re.search(r"from PyTorch by at most \S+ px \(limit 0\.05 px\)", capsys.readouterr().out)
    data = tmp_path / "data"
    added = add_model(NetworkRole.STEREO, tmp_path / "out" / "stereo.onnx", data)
    assert find_models(data).stereo == added
    assert (added.multiple, added.offset_px, added.metadata["iterations"]) == (32, 32, 2)


def test_mismatched_graph_is_not_written(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    path = save(raft.RaftStereo(replace(raft.REALTIME, **NARROW)), tmp_path / "public.pth")
    monkeypatch.setattr("export.convert.stereo.measure_parity_px", lambda *_: 0.06)
    command = [str(path), str(tmp_path / "out"), "--iterations", "1"]
    assert main(["import-raft-stereo", *command]) == ExitCode.BAD_INPUT
    assert "differs from the PyTorch network by 0.06 px" in capsys.readouterr().err
    assert not (tmp_path / "out").exists()


class Code:
    """A payload that creates a file if its checkpoint is unpickled unsafely."""

    def __init__(self, made: Path) -> None:
        self.made = made

    def __reduce__(self) -> tuple[object, ...]:
        return Path.touch, (self.made,)


def test_pickled_code_and_partial_checkpoints_are_rejected(tmp_path: Path) -> None:
    path = tmp_path / "bad.pth"
    torch.save({"model": {"a": torch.zeros(9)}, "hook": Code(tmp_path / "ran")}, path)
    with pytest.raises(errors.WeightsError, match="loading them could run code"):
        foreign.read_weights(path)
    assert not (tmp_path / "ran").exists()
    torch.save({"a": torch.zeros(900)}, path)
    path.write_bytes(path.read_bytes()[:2000])
    for content in (path.read_bytes(), b"", b"<html>Quota exceeded</html>"):
        path.write_bytes(content)
        with pytest.raises(
            errors.WeightsError, match=r"bad\.pth (is not a PyTorch|contains objects other)"
        ):
            foreign.read_weights(path)


@pytest.mark.parametrize(
    ("saved", "sentence"),
    [([1, 2], "no named weights"), ({"fc.weight": [1.0]}, "no named weights")],
)
def test_files_without_tensors_are_reported(tmp_path: Path, saved: object, sentence: str) -> None:
    torch.save(saved, tmp_path / "bad.pth")
    with pytest.raises(errors.WeightsError, match=sentence):
        foreign.read_weights(tmp_path / "bad.pth")


def test_weights_of_another_network_are_reported(tmp_path: Path) -> None:
    path = save(torch.nn.Linear(2, 2), tmp_path / "other.pth")
    with pytest.raises(errors.WeightsError, match="does not contain RAFT-Stereo"):
        conversion.load_published(path)


def test_checkpoint_in_the_legacy_format_gets_a_remedy_that_works(tmp_path: Path) -> None:
    old, new = tmp_path / "old.pth", tmp_path / "new.pth"
    torch.save({"a": torch.ones(3)}, old, _use_new_zipfile_serialization=False)
    with pytest.raises(errors.WeightsError, match=r"PyTorch 1\.5 .* convert it with `torch\.save"):
        foreign.read_weights(old)
    torch.save(torch.load(old, weights_only=False), new)
    assert foreign.read_weights(new)["a"].tolist() == [1, 1, 1]


def test_failed_download_is_reported(tmp_path: Path) -> None:
    path = tmp_path / "bad.pth"
    torch.save({"a": torch.zeros(9000)}, path)
    whole = path.read_bytes()
    for content in (*(whole[:end] for end in (*range(4, 60), 20000)), b"<html>Quota</html>"):
        path.write_bytes(content)
        with pytest.raises(
            errors.WeightsError, match="not a PyTorch checkpoint, or it is truncated"
        ):
            foreign.read_weights(path)
