"""The training loop is seeded, resumes its own run and no other, and survives a full disk."""

import signal

import pytest
import torch
from msgspec.structs import replace

from export.models.checkpoints import WeightsError
from export.train.loop import fit
from export.train.recipe import Schedule

pytestmark = pytest.mark.export
SHORT = Schedule(steps=5, rate=1e-2, batch=3, seed=1)


def train(folder, schedule=SHORT, data="data", start=0, stop_at=None):
    """Return the trained weights, and the steps that were taken."""
    torch.manual_seed(start)
    model, steps = torch.nn.Linear(20, 20), []

    def compute_losses(step):
        steps.append(step)
        if step == stop_at:
            signal.raise_signal(signal.SIGINT)
        return {"size": model(torch.randn(schedule.batch, 20)).square().mean()}

    fit("test", model, compute_losses, schedule, folder, data)
    return model.weight.detach(), steps


def test_interrupted_run_resumes_to_the_same_weights(tmp_path, capsys):
    whole, _ = train(tmp_path / "whole")
    assert "step 5 of 5 (size " in capsys.readouterr().err
    with pytest.raises(KeyboardInterrupt):
        train(tmp_path, stop_at=1)
    resumed, steps = train(tmp_path)
    assert steps == [2, 3, 4] and torch.equal(resumed, whole)
    again, steps = train(tmp_path)
    assert steps == [] and torch.equal(again, whole)


@pytest.mark.parametrize(
    "change",
    [
        {"schedule": replace(SHORT, seed=2)},
        {"schedule": replace(SHORT, rate=1e-3)},
        {"schedule": replace(SHORT, batch=4)},
        {"data": "other data"},
        {"start": 1},
    ],
)
def test_another_run_starts_from_its_first_step(tmp_path, change):
    train(tmp_path)
    weights, steps = train(tmp_path, **change)
    assert steps == [0, 1, 2, 3, 4]
    assert torch.equal(weights, train(tmp_path / "alone", **change)[0])


def test_damaged_checkpoint_is_named(tmp_path):
    train(tmp_path)
    (file,) = tmp_path.glob("*.pt")
    file.write_bytes(file.read_bytes()[:1000])
    with pytest.raises(WeightsError, match=file.name):
        train(tmp_path)


def test_unwritable_checkpoint_is_reported_and_the_run_continues(tmp_path, capsys):
    (tmp_path / "gone").write_text("a file")
    weights, _ = train(tmp_path / "gone")
    assert "The checkpoint could not be written" in capsys.readouterr().err
    assert torch.equal(weights, train(tmp_path)[0])


def test_learning_rate_warms_up_holds_and_decays():
    rates = [Schedule(1000, 2.0, 1, 1).compute_rate(step) for step in (0, 30, 300, 666, 999)]
    assert rates == pytest.approx([2 / 30, 2.0, 2.0, 1.0, 0.0], abs=0.01)
