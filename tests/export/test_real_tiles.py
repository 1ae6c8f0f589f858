"""Photographs with box labels: loading them, and skipping bad tiles."""

from pathlib import Path

import cv2
import numpy as np
import pytest

from export.data.segmentation import yolo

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
    assert not len(window.cores)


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
