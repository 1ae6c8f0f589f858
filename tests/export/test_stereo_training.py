"""A small stereo network trains, resumes and exports to a matching graph."""

import json
import signal
from dataclasses import replace
from functools import partial
from hashlib import sha256
from pathlib import Path

import numpy as np
import pytest
import torch
from tiny_stereo import TINY

from export.convert import stereo as conversion
from export.convert.manifest import update_manifest
from export.data.stereo import dataset as data
from export.data.stereo.dataset import StereoBatch
from export.data.stereo.samples import StereoSample
from export.data.stereo.scenes import LayeredScenes
from export.models import raft
from export.train import stereo as training
from export.train import stereo_loss as losses
from export.train.recipe import Schedule

pytestmark = pytest.mark.export


def _batch() -> StereoBatch:
    """Return a noise pair shifted by 6 px, in which all but the first columns match."""
    rng = np.random.default_rng(1)
    left = rng.integers(0, 255, (64, 64, 3), dtype=np.uint8)
    flags = np.ones((64, 64), bool)
    flat = np.full((64, 64), 6, np.float32)
    pair = StereoSample(left, np.roll(left, -6, axis=1), flat, flags, flags, flags)
    batch: StereoBatch = data.to_batch([pair])
    return batch


@pytest.mark.parametrize("config", [TINY, replace(TINY, n_downsample=3, n_gru_layers=3)])
def test_outputs_have_the_size_of_the_input(config: raft.RaftConfig) -> None:
    network = raft.RaftStereo(config).eval()
    left = torch.rand(1, 3, 64, 96) * 255
    prediction = network(left, left, 3)
    assert [tuple(d.shape) for d in prediction.disparities] == [(1, 1, 64, 96)] * 3
    disparity, confidence = network.predict(left, left, 3)
    assert torch.allclose(disparity, prediction.disparities[-1])
    assert torch.allclose(confidence, prediction.confidence)


def test_network_without_confidence_head_is_always_confident() -> None:
    network = raft.RaftStereo(replace(TINY, confidence=False)).eval()
    left = torch.rand(1, 3, 32, 64) * 255
    assert network.predict(left, left, 1)[1].min() > 5


def test_correlation_peaks_and_loss_is_low_at_the_match() -> None:
    batch = _batch()
    right_cells = torch.full((1, 16, 16, 16), -4.0)
    column = torch.arange(16)
    # 6 px is one and a half 4 px cells, so the match lies between two cells.
    for shift in (1, 2):
        right_cells[:, :, column[2:], column[2:] - shift] = 4.0
    matched = losses.compute_matching_loss(right_cells, batch)
    assert matched < 0.8
    assert losses.compute_matching_loss(right_cells.flip(-1), batch) > matched + 3


def test_confidence_target_is_correctness_not_visibility() -> None:
    batch = _batch()
    off = torch.full_like(batch.disparity, 6.0)
    off[..., :32] += 3.0
    sure = torch.where(off == 6.0, 9.0, -9.0)
    volume = torch.zeros(1, 16, 16, 16)
    reported = [
        losses.compute_stereo_losses(raft.StereoPrediction([off], c, volume), batch)["confidence"]
        for c in (sure, -sure)
    ]
    assert reported[0] < 0.01 < 5 < reported[1]


def test_small_error_has_a_larger_gradient_than_a_large_one() -> None:
    errors = torch.tensor([0.01, -0.01, 30.0], requires_grad=True)
    losses.penalize_error(errors).sum().backward()
    assert errors.grad is not None
    assert errors.grad.tolist() == pytest.approx([3.0, -3.0, 1.0], abs=0.05)


@pytest.fixture
def pairs(monkeypatch: pytest.MonkeyPatch) -> data.StereoBatches:
    monkeypatch.setattr(training, "BUNDLED", TINY)
    monkeypatch.setattr(data, "SIDES_PX", (64,))
    monkeypatch.setattr(data, "LayeredScenes", partial(LayeredScenes, textures=1))
    return data.StereoBatches([], [], 1.0, 1, 0)


def test_a_few_steps_lower_the_loss(
    pairs: data.StereoBatches, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    batch = _batch()
    monkeypatch.setattr(data.StereoBatches, "__getitem__", lambda *_: batch)
    errors = []
    for steps in (1, 30):
        network = training.train_stereo(pairs, Schedule(steps, 4e-3, 1, 0), tmp_path).train()
        prediction = network(batch.left.float(), batch.right.float(), 3)
        errors.append(losses.compute_stereo_losses(prediction, batch)["sequence"])
    assert errors[1] < 0.8 * errors[0]


def test_seed_decides_the_network_also_after_an_interruption(
    pairs: data.StereoBatches, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def train(name: str, seed: int) -> list[torch.Tensor]:
        torch.seed()
        network = training.train_stereo(pairs, Schedule(3, 1e-3, 1, seed), tmp_path / name)
        return list(network.state_dict().values())

    def interrupt(*given: object) -> object:
        signal.raise_signal(signal.SIGINT)
        return losses.compute_stereo_losses(*given)

    whole = train("whole", 1)
    with monkeypatch.context() as stopping, pytest.raises(KeyboardInterrupt):
        stopping.setattr(training, "compute_stereo_losses", interrupt)
        train("resumed", 1)
    assert all(map(torch.equal, train("resumed", 1), whole, strict=True))
    assert not all(map(torch.equal, train("resumed", 2), whole, strict=True))


def test_graph_agrees_with_its_network_at_any_size(tmp_path: Path) -> None:
    network = raft.RaftStereo(TINY).eval()
    path = tmp_path / "tiny.onnx"
    parity = conversion.export_onnx(network, 3, path)
    assert parity < 1e-3
    (tmp_path / "manifest.json").write_text(
        json.dumps({"schema": 1, "segmentation": {"file": "s.onnx"}, "stereo": {"old": True}})
    )
    update_manifest(
        path, "stereo", conversion.build_manifest_entry(network.config, 3, parity, {"seed": 1})
    )
    manifest = json.loads((tmp_path / "manifest.json").read_text())
    assert manifest["segmentation"] == {"file": "s.onnx"}
    assert manifest["stereo"]["sha256"] == sha256(path.read_bytes()).hexdigest()
    assert (manifest["stereo"]["multiple"], manifest["stereo"]["search_px"]) == (16, 32)
