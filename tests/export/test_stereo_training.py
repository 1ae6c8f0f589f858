"""A small stereo network trains, stops, resumes and exports to a matching graph."""

from __future__ import annotations

import json
from dataclasses import replace
from functools import partial
from hashlib import sha256
from itertools import count
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np
import pytest
import torch
from tiny_stereo import TINY

from export.__main__ import main
from export.convert import stereo as conversion
from export.convert.manifest import update_manifest
from export.data.stereo import dataset as data
from export.data.stereo.samples import StereoSample
from export.data.stereo.scenes import LayeredScenes
from export.models import checkpoints as weights
from export.models import raft
from export.train import stereo as command
from export.train import stereo_loss as losses
from export.train import stereo_state as states
from export.train import stereo_trainer as rendered
from export.train import stereo_trainer as training

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from export.data.stereo.dataset import StereoBatch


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
        float(losses.compute_stereo_loss(raft.StereoPrediction([off], c, volume), batch).confidence)
        for c in (sure, -sure)
    ]
    assert reported[0] < 0.01 < 5 < reported[1]


def test_small_error_has_a_larger_gradient_than_a_large_one() -> None:
    errors = torch.tensor([0.01, -0.01, 30.0], requires_grad=True)
    losses.penalize_error(errors).sum().backward()
    assert errors.grad is not None
    assert errors.grad.tolist() == pytest.approx([3.0, -3.0, 1.0], abs=0.05)


def test_a_few_steps_lower_the_loss() -> None:
    state = states.TrainingState(raft.RaftStereo(TINY), 4e-3, 0)
    state.set_rate(0.03)
    batch = _batch()
    totals = [float(training.train_step(state, batch, 3).total) for _ in range(16)]
    assert np.mean(totals[-3:]) < 0.8 * np.mean(totals[:3])


def test_learning_rate_warms_up_then_decays() -> None:
    state = states.TrainingState(raft.RaftStereo(TINY), 1.0, 0)
    rates = [state.set_rate(fraction) for fraction in (0.0, 0.03, 0.5, 1.0, 1.7)]
    assert rates == pytest.approx([0.1, 1.0, 0.52, 0.02, 0.02], abs=0.03)


def test_resumed_run_matches_an_uninterrupted_run(tmp_path: Path) -> None:
    batch = _batch()
    whole = states.TrainingState(raft.RaftStereo(TINY), 1e-3, 0)
    for _ in range(2):
        training.train_step(whole, batch, 2)
        whole.progress.batches += 1
    whole.save(tmp_path / "stereo.pt")
    resumed = states.TrainingState(raft.RaftStereo(TINY), 1e-3, 99)
    resumed.restore(tmp_path / "stereo.pt")
    assert resumed.progress == whole.progress
    for state in (whole, resumed):
        training.train_step(state, batch, 2)
    for name, value in whole.average.state_dict().items():
        assert torch.allclose(value, resumed.average.state_dict()[name], atol=1e-6), name
    assert [path.name for path in tmp_path.iterdir()] == ["stereo.pt"]


@pytest.fixture
def common(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Command-line options for training a tiny network."""
    monkeypatch.setattr(command, "BUNDLED", TINY)
    monkeypatch.setattr(data, "SHAPES", ((1, 64),))
    monkeypatch.setattr(data, "LayeredScenes", partial(LayeredScenes, textures=1))
    monkeypatch.setattr(rendered, "drawn_batches", lambda _: data.drawn_batches(1, 64))
    # Every step takes ten seconds on this clock.
    monkeypatch.setattr(training, "monotonic", count(0.0, 10.0).__next__)
    (tmp_path / "train").mkdir()
    common = ["--data", str(tmp_path), "--out", str(tmp_path), "--start", "fresh"]
    return [*common, "--workers", "0", "--threads", "1"]


def test_failed_weight_write_is_retried(tmp_path: Path, common: list[str]) -> None:
    blocked = tmp_path / "stereo.safetensors"
    blocked.mkdir()
    assert main(["train-stereo", *common, "--minutes", "0.2"]) != 0
    blocked.rmdir()
    assert main(["train-stereo", *common, "--minutes", "0.2"]) == 0
    assert states.load_network(blocked)[1]["recipe"]["batches"] == 2


@pytest.mark.parametrize("option", ["--data", "--photographs"])
def test_mistyped_folder_is_reported(
    common: list[str], option: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["train-stereo", *common, option, "nowhere"]) != 0
    assert "nowhere" in capsys.readouterr().err


def test_truncated_window_is_reported_once(
    tmp_path: Path, common: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "train/1.npz").write_bytes(b"PK\x03\x04")
    assert main(["train-stereo", *common, "--minutes", "0.2", "--drawn-share", "0"]) == 0
    assert capsys.readouterr().err.count("1.npz: the file is truncated") == 1


def test_command_trains_resumes_and_logs(tmp_path: Path, common: list[str]) -> None:
    assert main(["train-stereo", *common, "--minutes", "0.5"]) == 0
    assert main(["train-stereo", *common, "--minutes", "1"]) == 0
    lines = [json.loads(line) for line in (tmp_path / "stereo.jsonl").read_text().splitlines()]
    reports = [line for line in lines if "drawn_epe_px" in line]
    assert [report["batches"] for report in reports] == [3, 6]
    assert "recipe" in states.load_network(tmp_path / "stereo.safetensors")[1]


def test_run_can_start_from_earlier_weights(tmp_path: Path) -> None:
    network = raft.RaftStereo(TINY)
    states.save_network(network, {"seed": 7}, tmp_path / "start.safetensors")
    again, about = states.load_network(tmp_path / "start.safetensors")
    assert about == {"seed": 7}
    state = states.TrainingState(again, 1e-3, 0)
    before = {k: v.clone() for k, v in state.model.named_buffers()}
    training.train_step(state, _batch(), 2, fixed_norms=True, bfloat16=True)
    assert all(torch.equal(v, before[k]) for k, v in state.model.named_buffers())
    assert any(
        not torch.equal(v, network.state_dict()[k]) for k, v in state.model.state_dict().items()
    )


@pytest.mark.parametrize("content", [b"", b"no weights", b"\x08\0\0\0\0\0\0\0{}      "])
def test_invalid_weights_give_a_one_line_error(tmp_path: Path, content: bytes) -> None:
    path = tmp_path / "x.safetensors"
    path.write_bytes(content)
    with pytest.raises(
        weights.WeightsError, match=r"x\.safetensors is not a fieldcam weights file"
    ):
        states.load_network(path)


def test_mismatched_weights_give_a_one_line_error(tmp_path: Path) -> None:
    path = tmp_path / "x.safetensors"
    weights.save_tensors(torch.nn.Linear(2, 2), TINY.as_dict(), {}, path)
    with pytest.raises(weights.WeightsError, match="does not contain RAFT-Stereo"):
        states.load_network(path)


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


class Flat:
    """A source that repeats one pair, so validation stops improving after the second run."""

    def __init__(self, stop: Callable[[], None] | None = None) -> None:
        self.judged = iter([3.0, 2.0, *[2.5] * 9])
        self.stop = stop

    def batches(self, first: int) -> Iterator[StereoBatch]:
        for number in count(first):
            if self.stop is not None and number == 2:
                self.stop()
            yield _batch()

    def validate(self, model: object) -> training.Validation:
        return training.Validation({}, next(self.judged))

    def to_metadata(self) -> dict[str, str]:
        return {}


def test_a_stopped_run_leaves_a_checkpoint(tmp_path: Path) -> None:
    pairs = Flat()
    run = training.StereoTrainer(training.StereoConfig(tmp_path), pairs, raft.RaftStereo(TINY))
    pairs.stop = run.stop
    run.train()
    assert not run.finished and not run.weights.exists()
    again = states.TrainingState(raft.RaftStereo(TINY), 1e-3, 1)
    again.restore(run.checkpoint)
    assert again.progress.batches == 3


def test_the_best_weights_are_kept(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(training, "monotonic", count(0.0, 15.0).__next__)
    recipe = training.StereoConfig(tmp_path, minutes=1, measure_every_s=0.0)
    run = training.StereoTrainer(recipe, Flat(), raft.RaftStereo(TINY))
    run.train()
    assert run.finished and run.state.progress.batches == 4
    assert states.load_network(run.weights)[1]["recipe"]["batches"] == 2
