"""Turning boxes into masks: geometry, quality checks, resuming and bad input."""

import json
from dataclasses import dataclass
from pathlib import Path
from unittest.mock import patch

import cv2
import numpy as np
import pytest

from export.__main__ import build_app
from export.data.segmentation import teacher
from export.data.segmentation.labels import has_masks, load_labeled_images
from export.data.segmentation.windows import F32
from fieldcam._util.command_line import parse_command
from fieldcam.errors import InputError, StorageError
from fieldcam.types import BoolMask, ImageU8

pytestmark = pytest.mark.export

SIDE_PX, RADIUS_PX = 200, 20
CENTERS = ((50, 60), (140, 60), (50, 150), (140, 150))


def disc(x: float, y: float) -> BoolMask:
    rows, columns = np.mgrid[:SIDE_PX, :SIDE_PX] + 0.5
    return np.asarray(np.hypot(columns - x, rows - y) < RADIUS_PX)


@pytest.fixture
def labels(tmp_path: Path) -> Path:
    """Five photos of four red discs each, with YOLO boxes."""
    folder = tmp_path / "labels"
    for part in ("images", "labels"):
        (folder / part).mkdir(parents=True)
    side = 2 * RADIUS_PX / SIDE_PX
    for number in range(5):
        image = np.full((SIDE_PX, SIDE_PX, 3), (30, 60 + number, 20), np.uint8)
        image[np.any([disc(*center) for center in CENTERS], axis=0)] = (40, 40, 240)
        cv2.imwrite(str(folder / "images" / f"{number}.png"), image)
        lines = (f"0 {x / SIDE_PX} {y / SIDE_PX} {side} {side}\n" for x, y in CENTERS)
        (folder / "labels" / f"{number}.txt").write_text("".join(lines))
    return folder


@dataclass
class RedTeacher:
    """A stand-in for SAM that outlines whatever is red, and counts its prompts."""

    prompts: int = 0
    fail_after: int | None = None

    def __call__(self, sheet: ImageU8, boxes: F32) -> tuple[F32, F32]:
        if self.fail_after is not None and self.prompts >= self.fail_after:
            raise KeyboardInterrupt
        self.prompts += len(boxes)
        red = cv2.resize(sheet[..., 0].astype(np.float32), (256, 256), interpolation=cv2.INTER_AREA)
        return np.stack([red - 130] * len(boxes), dtype=np.float32), np.ones(len(boxes), np.float32)


def make_masks(labels: Path, model: RedTeacher, *more: str) -> Path:
    out = labels.parent / "masks"
    command = parse_command(build_app(), ["make-masks", str(labels), "--out", str(out), *more])
    with patch.object(teacher, "load_teacher", lambda name: model):
        command()
    return out


def count_masks(out: Path) -> int:
    annotations = json.loads((out / teacher.ANNOTATIONS_NAME).read_text())["annotations"]
    return sum("segmentation" in each for each in annotations)


def test_masks_land_on_their_fruit_and_training_can_read_them(labels: Path) -> None:
    images = load_labeled_images(make_masks(labels, RedTeacher()))
    assert len(images) == 5 and all(map(has_masks, images))
    window = images[0].read()
    assert window is not None and not len(window.boxes)
    for number, center in enumerate(CENTERS, 1):
        assert ((window.labels == number) ^ disc(*center)).sum() < 0.01 * disc(*center).sum()


def test_boxes_without_a_mask_stay_labeled(labels: Path) -> None:
    out = make_masks(labels, RedTeacher(), "--max-boxes", "3")
    assert count_masks(out) == 3
    assert sum(len(image.boxes) for image in load_labeled_images(out)) == 17


def test_interrupted_run_resumes_without_repeating_work(labels: Path) -> None:
    with pytest.raises(KeyboardInterrupt):
        make_masks(labels, RedTeacher(fail_after=16))
    second = RedTeacher()
    assert count_masks(make_masks(labels, second)) == 20
    assert second.prompts == 4


def test_damaged_progress_and_changed_images_are_redone(labels: Path) -> None:
    out = make_masks(labels, RedTeacher())
    min(out.rglob("*.sheet"), key=lambda path: path.stat().st_size).write_text("{")
    again = RedTeacher()
    assert count_masks(make_masks(labels, again)) == 20 and again.prompts == 4
    path = str(labels / "images" / "0.png")
    cv2.imwrite(path, np.asarray(cv2.imread(path)) + 1)
    make_masks(labels, again)
    assert again.prompts == 8


def test_unwritable_output_loses_no_progress(labels: Path) -> None:
    blocked = labels.parent / "masks" / teacher.ANNOTATIONS_NAME
    blocked.mkdir(parents=True)
    model = RedTeacher()
    with pytest.raises(StorageError):
        make_masks(labels, model)
    blocked.rmdir()
    assert count_masks(make_masks(labels, model)) == model.prompts == 20


def test_box_outside_the_image_is_reported_and_the_rest_continues(
    labels: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (labels / "labels" / "0.txt").write_text("0 1.5 0.5 0.2 0.2\n")
    assert count_masks(make_masks(labels, RedTeacher())) == 16
    assert "0.txt" in capsys.readouterr().err


def test_mask_that_stops_at_a_stalk_or_is_uncertain_is_rejected() -> None:
    whole, box = disc(50, 60), (30.0, 40.0, 70.0, 80.0)
    half = whole & (np.arange(SIDE_PX) < 50)
    assert teacher.check_mask(whole, box, 0.95).outcome is teacher.Outcome.KEPT
    assert teacher.check_mask(half, box, 0.95).outcome is teacher.Outcome.MISMATCHED
    assert teacher.check_mask(whole, box, 0.5).outcome is teacher.Outcome.UNCERTAIN


def test_output_inside_the_labels_is_refused(labels: Path) -> None:
    with pytest.raises(InputError):
        make_masks(labels, RedTeacher(), "--out", str(labels / "masks"))


def test_partly_downloaded_teacher_is_an_input_error(tmp_path: Path) -> None:
    (tmp_path / "config.json").write_text('{"model_type": "sam2"}')
    (tmp_path / "model.safetensors").write_bytes(b"\x40" + bytes(20))
    with pytest.raises(InputError):
        teacher.load_teacher(str(tmp_path))
