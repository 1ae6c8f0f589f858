"""The spur network's crops have the right offsets, and its training is seeded and resumes."""

import json
import signal
from concurrent.futures import ThreadPoolExecutor
from hashlib import sha256
from pathlib import Path

import cv2
import numpy as np
import pytest

from export.data.render_spurs import SpurWindow
from export.data.spur_crops import PX_PER_MM, crop_fruit
from export.train import spurs
from export.train.recipe import Schedule, Spurs
from fieldcam.vision.spurs import CROP_PX

pytestmark = pytest.mark.export


def test_offset_leads_to_the_spur_in_every_random_crop() -> None:
    image = np.zeros((200, 200, 3), np.uint8)
    cv2.circle(image, (130, 140), 4, (255, 255, 255), cv2.FILLED)
    arrays = ([[100, 110]], [[130, 140]], [2], [8])
    window = SpurWindow(image, *(np.array(values, np.float32) for values in arrays))
    rng = np.random.default_rng(0)
    for _ in range(30):
        crop, offset_mm = crop_fruit(window, 0, rng)
        spot_px = np.argwhere(crop.max(axis=2) > 30).mean(axis=0)[::-1]
        assert spot_px == pytest.approx((CROP_PX - 1) / 2 + PX_PER_MM * offset_mm, abs=1)


def test_interrupted_training_gives_the_same_network(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def train(name: str) -> None:
        recipe = Spurs(scenes=2, schedule=Schedule(4, 4e-3, 8, 1))
        spurs.train_spurs(recipe, tmp_path / "windows", tmp_path / name, tmp_path / name)

    def stop_at_the_third_step(*given: object) -> object:
        calls.append(given)
        if len(calls) == 3:
            signal.raise_signal(signal.SIGINT)
        return compute_loss(*given)

    calls: list[object] = []
    compute_loss = spurs.compute_loss
    monkeypatch.setattr(spurs, "open_process_pool", ThreadPoolExecutor)
    train("whole")
    monkeypatch.setattr(spurs, "compute_loss", stop_at_the_third_step)
    with pytest.raises(KeyboardInterrupt):
        train("resumed")
    train("resumed")
    assert len(calls) == 4
    entry = json.loads((tmp_path / "resumed/manifest.json").read_text())["spurs"]
    assert entry["sha256"] == sha256((tmp_path / "whole/spurs.onnx").read_bytes()).hexdigest()
