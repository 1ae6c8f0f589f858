"""Pen marks, haze and sky change a crop without moving or covering its fruit."""

import numpy as np
import pytest

from export.data.segmentation.crops import Sample, to_box_array
from export.data.segmentation.orchard_effects import add_haze, add_pen_marks, add_sky

GRAY = np.full((96, 96, 3), 120, np.uint8)
BOXES = to_box_array([(30, 30, 66, 66)])


def test_ink_stays_on_the_visible_skin(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("export.data.segmentation.orchard_effects.DECOYS", 0)
    masks = np.zeros((1, 3, 96, 96), np.uint8)
    masks[..., 30:66, 30:48] = 255
    rng = np.random.default_rng(0)
    darkest = np.min([add_pen_marks(Sample(GRAY, masks, BOXES, 1), rng) for _ in range(20)], axis=0)
    assert darkest[:, :48].min() < 60 and (darkest[:, 52:] == 120).all()


def test_sky_spares_the_fruit_and_the_foreground() -> None:
    foreground = np.zeros((96, 96), bool)
    foreground[:12] = True
    rng = np.random.default_rng(0)
    brightest = np.max([add_sky(GRAY, BOXES, rng, foreground) for _ in range(20)], axis=0)
    assert brightest[85:].max() == 255
    assert max(brightest[30:66, 30:66].max(), brightest[:8].max()) < 140


def test_haze_lowers_the_contrast_but_keeps_the_edge() -> None:
    image = GRAY.copy()
    image[:, 48:] = 10
    steps = -np.diff(add_haze(image, np.random.default_rng(0))[0, :, 0].astype(int))
    assert steps.argmax() == 47 and 20 < steps.max() < 105
