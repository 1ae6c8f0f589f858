"""The shipped segmentation on photographs of green apples, which it was not trained on."""

from collections.abc import Callable
from pathlib import Path

import cv2
import pytest

from export.evaluate.boxes import score_boxes, total, yolo_boxes
from fieldcam.formats.images import read_image
from fieldcam.ui.cli.common import load_verified_models, open_segmenter

pytestmark = pytest.mark.integration

# Measured: precision 0.92, recall 0.69. Many false positives are apples too distant to be labeled.
MIN_PRECISION, MIN_RECALL = 0.85, 0.65


def photographs(real: Path) -> list[Path]:
    found = sorted((real / "apples_green" / "images").glob("*.jpg"))
    assert len(found) == 15
    return found


def labels(photograph: Path) -> str:
    return (photograph.parents[1] / "labels" / photograph.name).with_suffix(".txt").read_text()


def test_apples_in_photographs_are_found(
    real: Path, tmp_path: Path, note: Callable[[str], None]
) -> None:
    cv2.setNumThreads(1)
    segmenter = open_segmenter(load_verified_models(tmp_path))
    scores = []
    for path in photographs(real):
        image = read_image(path)
        found = [instance.box_px for instance in segmenter.segment(image).instances]
        true = yolo_boxes(labels(path), (image.shape[1], image.shape[0]))
        scores.append(score_boxes(found, true))
    score = total(scores)
    note(
        f"green apples, box IoU 0.5: precision {score.precision:.2f}, recall {score.recall:.2f} "
        f"({score.true} apples, {score.found} found)"
    )
    assert score.precision >= MIN_PRECISION
    assert score.recall >= MIN_RECALL
