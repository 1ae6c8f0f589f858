"""Pen marks change a window without moving or covering its fruit."""

import numpy as np
import pytest

from export.data.segmentation.pen_marks import add_pen_marks
from export.data.segmentation.windows import Part, Window


def test_ink_stays_on_the_visible_skin(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("export.data.segmentation.pen_marks.DECOYS", 0)
    labels, parts = np.zeros((2, 96, 96), np.uint8)
    labels[30:66, 30:66] = 1
    parts[:, 48:] = Part.CALYX
    gray = np.full((96, 96, 3), 120, np.uint8)
    window = Window(gray, labels, np.ones((1, 5), np.float32), parts=parts)
    rng = np.random.default_rng(0)
    darkest = np.min([add_pen_marks(window, rng) for _ in range(20)], axis=0)
    assert darkest[:, :48].min() < 60 and (darkest[:, 52:] == 120).all()
