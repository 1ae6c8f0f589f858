"""Photographs with box labels: loading, skipping bad tiles and copy-paste augmentation."""

from pathlib import Path

import cv2
import numpy as np
import pytest

from export.data.segmentation import compositing, yolo
from export.data.segmentation import crops as windows
from export.train.segmentation_trainer import make_target
from fieldcam.types import BoolMask

pytestmark = pytest.mark.export

LABELS = "0 0.5 0.5 0.25 0.5\n1 0.0 0.5 0.2 0.2\n\n"


def _tile(folder: Path, name: str, labels: str | bytes | None = LABELS, side: int = 64) -> Path:
    for part in ("images", "labels"):
        (folder / "pear" / part).mkdir(parents=True, exist_ok=True)
    path = folder / "pear" / "images" / f"{name}.png"
    image = np.random.default_rng(len(name)).integers(0, 255, (side, side, 3), dtype=np.uint8)
    assert cv2.imwrite(str(path), image)
    if labels is not None:
        text = labels if isinstance(labels, bytes) else labels.encode()
        (folder / "pear" / "labels" / f"{name}.txt").write_bytes(text)
    return path


def test_boxes_are_clipped_and_in_pixels(tmp_path: Path) -> None:
    _tile(tmp_path, "a_1")
    window = yolo.read_tiles(tmp_path)[0].read()
    assert window is not None
    assert window.boxes.tolist() == [
        [24, 16, 40, 48],
        [0, pytest.approx(25.6), pytest.approx(6.4), pytest.approx(38.4)],
    ]
    assert window.image.shape == (64, 64, 3)
    assert not len(window.whole)


@pytest.mark.parametrize(
    ("labels", "expected"),
    [
        ("0 0.5 0.5 0.2", "line 1"),
        ("0 0.5 0.5 0.2 0.2\nx y z", "line 2"),
        ("0 1.5 0.5 0.2 0.2", "outside the image"),
        ("0 0.5 0.5 -0.2 0.2", "outside the image"),
        ("0 nan 0.5 0.2 0.2", "outside the image"),
        (b"\xff\xfe\x00", "a_1.txt"),
        ("0 20 20 50 50", "not in fractions"),
        ("0 0.5 0.5 inf inf", "not in fractions"),
        (None, "a_1.txt"),
    ],
)
def test_tile_with_bad_labels_is_reported_and_skipped(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], labels: str | bytes | None, expected: str
) -> None:
    _tile(tmp_path, "a_1", labels)
    _tile(tmp_path, "bb_1")
    assert [t.path.stem for t in yolo.read_tiles(tmp_path)] == ["bb_1"]
    message = capsys.readouterr().err
    assert "Skipped a_1.png" in message
    assert expected in message


def test_stray_clicks_are_dropped_and_slivers_ignored(tmp_path: Path) -> None:
    _tile(tmp_path, "a_1", "0 0.5 0.5 0.1 0.0\n0 0.5 0.5 0.005 0.2\n0 0.2 0.2 0.1 0.1")
    tile = yolo.read_tiles(tmp_path)[0]
    assert len(tile.boxes) == 1
    assert len(tile.unknown) == 1


def test_truncated_image_is_reported_and_skipped(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = _tile(tmp_path, "a_1")
    path.write_bytes(path.read_bytes()[:40])
    assert yolo.read_tiles(tmp_path) == ()
    assert "a_1.png: it cannot be decoded" in capsys.readouterr().err


def test_empty_labels_are_reported_as_no_fruit(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    _tile(tmp_path, "a_1", "")
    assert len(yolo.read_tiles(tmp_path)) == 1
    assert "1 image without boxes as background (first: a_1.png)" in capsys.readouterr().err


@pytest.mark.parametrize("turns", range(4))
@pytest.mark.parametrize("flip", [False, True])
def test_boxes_rotate_with_the_pixels(turns: int, flip: bool) -> None:
    image = np.zeros((100, 100, 3), np.uint8)
    image[20:50, 30:80] = 255
    window = windows.Window(
        image, np.zeros((100, 100), np.uint8), np.zeros((0, 100, 100), bool),
        np.array([[30, 20, 80, 50]], np.float32),
    )  # fmt: skip
    sample = windows.cut_crop(window, windows.CropTransform(10, 0, 90, 90, turns, flip), 90)
    rows, columns = np.nonzero(sample.image[..., 0])
    assert sample.certain == 1
    assert sample.boxes[0].tolist() == [
        columns.min(), rows.min(), columns.max() + 1, rows.max() + 1,
    ]  # fmt: skip


def test_mostly_cropped_box_is_excluded_from_the_loss() -> None:
    window = windows.Window(
        np.zeros((100, 100, 3), np.uint8), np.zeros((100, 100), np.uint8),
        np.zeros((0, 100, 100), bool),
        np.array([[0, 0, 40, 40], [60, 60, 90, 90], [20, 20, 90, 90]], np.float32),
    )  # fmt: skip
    sample = windows.cut_crop(window, windows.CropTransform(50, 50, 50, 50, 0, False), 50)
    assert sample.certain == 1
    assert sample.boxes.tolist() == [[10, 10, 40, 40], [0, 0, 40, 40]]
    target = make_target(sample)
    assert target["labels"].tolist() == [1, -1]


def _front() -> tuple[windows.Window, BoolMask]:
    labels = np.zeros((64, 64), np.uint8)
    labels[10:30, 10:30] = 1
    image = np.full((64, 64, 3), 90, np.uint8)
    image[labels == 1] = 220
    front = labels > 0
    return windows.Window(image, labels, front[None]), front


def test_pasted_foreground_keeps_its_pixels_and_occludes_boxes() -> None:
    window, front = _front()
    boxes = np.array([[40, 40, 60, 60], [12, 12, 28, 28], [20, 20, 44, 44]], np.float32)
    back = windows.Window(
        np.full((64, 64, 3), 60, np.uint8), np.zeros((64, 64), np.uint8),
        np.zeros((0, 64, 64), bool), boxes,
    )  # fmt: skip
    joined = compositing.paste(window, front, back, np.random.default_rng(0))
    assert np.all(joined.image[13:27, 13:27] == 220)
    assert joined.boxes.tolist() == [[40, 40, 60, 60], [20, 20, 44, 44]]
    assert len(joined.unknown) == 0
    assert np.array_equal(joined.labels, window.labels)


def test_rendered_foreground_has_whole_fruit_and_occluders(tmp_path: Path) -> None:
    labels = np.zeros((32, 32), np.uint8)
    labels[2:8, 2:8], labels[20:26, 20:26] = 1, 2
    disparity = np.full((32, 32), 100, np.float32)
    disparity[labels == 1], disparity[labels == 2] = 230, 200
    disparity[10:14] = 260
    disparity[0] = np.nan
    whole = np.packbits(np.stack([labels == 1, labels == 2]), axis=-1)
    path = tmp_path / "1.npz"
    left, is_calyx = np.zeros((32, 32, 3), np.uint8), 0 * whole[0]
    np.savez(path, left=left, labels=labels, whole=whole, is_calyx=is_calyx, disparity=disparity)
    for seed in range(5):
        _, front = compositing.read_foreground(path, np.random.default_rng(seed))
        assert front[10:14].all() and front[labels > 0].all()
        assert not front[0].any() and not front[16].any()
