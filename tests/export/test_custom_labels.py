"""Loading custom labeled images, and training a first model on them."""

import json
import shutil
from pathlib import Path
from typing import Any

import cv2
import numpy as np
import pytest
from pycocotools import mask as coco_mask

from export.__main__ import main
from export.data.segmentation import windows
from export.data.segmentation.coco import CocoSample
from export.data.segmentation.labels import load_labeled_images, split_images
from export.evaluate.boxes import BoxScore
from export.train.segmentation_metrics import Scores, score_segmenter
from fieldcam.errors import InputError
from fieldcam.vision.model_registry import NetworkRole, describe_model, find_models
from fieldcam.vision.onnx_session import Arrays
from fieldcam.vision.segmentation import Segmenter

pytestmark = pytest.mark.export

SIDE = 96
SQUARE = [10.0, 20.0, 40.0, 20.0, 40.0, 50.0, 10.0, 50.0]


def write_test_image(path: Path) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    noise = np.random.default_rng(len(path.name)).integers(0, 255, (SIDE, SIDE, 3))
    cv2.imwrite(str(path), noise.astype(np.uint8))
    return path


def label(**changed: object) -> dict[str, Any]:
    label = {"image_id": 1, "category_id": 1, "bbox": [10, 20, 30, 30], "segmentation": [SQUARE]}
    return label | changed


def coco(folder: Path, *labels: dict[str, Any], names: tuple[str, ...] = ("apple",)) -> Path:
    """Write a COCO dataset with two images and a third that is missing."""
    files = ["a.png", "b.png", "gone.png"]
    for name in files[:2]:
        write_test_image(folder / "images" / name)
    document = {
        "images": [{"id": n, "file_name": name} for n, name in enumerate(files, 1)],
        "categories": [{"id": n, "name": name} for n, name in enumerate(names, 1)],
        "annotations": [{"id": n, **each} for n, each in enumerate(labels, 1)],
    }
    (folder / "labels.json").write_text(json.dumps(document))
    return folder


def read(folder: Path) -> CocoSample:
    first = load_labeled_images(folder)[0]
    assert isinstance(first, CocoSample)
    return first


def test_masks_and_boxes_are_read(tmp_path: Path) -> None:
    counts = {"size": [SIDE, SIDE], "counts": [SIDE * 50, SIDE * 2, SIDE * (SIDE - 52)]}
    found = read(
        coco(
            tmp_path,
            label(),
            label(segmentation=counts),
            label(segmentation=None, bbox=[60, 60, 20, 50]),
            label(iscrowd=1, bbox=[0, 0, 5, 5]),
        )
    )
    window = found.read()
    assert window is not None
    assert (window.labels[20:50, 10:40] == 1).all() and (window.labels == 1).sum() == 900
    assert (window.labels[:, 50:52] == 2).all()
    assert window.boxes.tolist() == [[60, 60, 80, SIDE]]
    assert window.unknown.tolist() == [[0, 0, 5, 5]] and np.isnan(window.cores).all()


@pytest.mark.parametrize(
    ("bad", "expected"),
    [
        (label(segmentation=[[1, 2, 3, 4]]), "fewer than three points"),
        (label(segmentation=[[1, 2, 3, 4, 5, "x"]]), "with malformed data"),
        (label(segmentation={"size": [9, 9], "counts": [81]}), "with malformed data"),
        (label(segmentation=None, bbox=[200, 10, 5, 5]), "outside the image"),
        (label(segmentation=[[200, 0, 210, 0, 210, 9]], bbox=[200, 0, 10, 9]), "outside the image"),
        (label(segmentation=None, bbox=[]), "with no area"),
        (label(segmentation={"size": [SIDE, SIDE], "counts": "12"}), "with malformed data"),
        (label(segmentation={"size": [SIDE, SIDE], "counts": "1ooo1"}), "with malformed data"),
        (label(image_id=9), "the COCO file does not list"),
        (label(), "Skipped 1 image with a missing file"),
    ],
)
def test_invalid_labels_are_reported_and_skipped(
    capsys: pytest.CaptureFixture[str], tmp_path: Path, bad: dict[str, Any], expected: str
) -> None:
    found = read(coco(tmp_path, label(), bad))
    assert len(found.masks) >= 1
    assert expected in capsys.readouterr().err


@pytest.mark.parametrize(
    ("labels", "names", "fruit", "expected"),
    [
        ((), ("apple",), (), "no labels"),
        ((label(), label(category_id=2)), ("apple", "leaf"), (), "Its classes are: apple, leaf"),
        ((label(),), ("apple", "leaf"), ("leaf",), "no labels of class leaf"),
    ],
)
def test_classes_without_a_label_or_a_choice_are_rejected(
    tmp_path: Path,
    labels: tuple[dict[str, Any], ...],
    names: tuple[str, ...],
    fruit: tuple[str, ...],
    expected: str,
) -> None:
    with pytest.raises(InputError, match=expected):
        load_labeled_images(coco(tmp_path, *labels, names=names), fruit)


@pytest.mark.parametrize(
    ("name", "content", "expected"),
    [
        ("a.json", "[1, 2]", "is not a valid COCO file"),
        ("a.json", '{"images": 3}', "is not a valid COCO file"),
        ("a.json", '{"images": [', "is corrupted"),
        ("a.png", "", "is corrupted"),
        ("missing", None, "does not exist"),
        (".", None, "no labeled images"),
    ],
)
def test_invalid_label_file_is_reported(
    tmp_path: Path, name: str, content: str | None, expected: str
) -> None:
    if content is not None:
        (tmp_path / name).write_text(content)
    with pytest.raises(InputError, match=expected):
        load_labeled_images(tmp_path / name)


def test_extra_empty_class_is_ignored(tmp_path: Path) -> None:
    assert len(read(coco(tmp_path, label(), names=("apple", "leaf"))).masks) == 1


def yolo(folder: Path, count: int = 4) -> Path:
    for number in range(count):
        path = write_test_image(folder / "images" / "train" / f"IMG_{number}.png")
        labels = folder / "labels" / "train" / f"{path.stem}.txt"
        labels.parent.mkdir(parents=True, exist_ok=True)
        labels.write_text("0 0.5 0.5 0.25 0.25\n")
    return folder


def test_yolo_boxes_are_read(capsys: pytest.CaptureFixture[str], tmp_path: Path) -> None:
    yolo(tmp_path)
    (tmp_path / "notes.json").write_text('{"categories": []}')  # Label Studio adds this file.
    (tmp_path / "labels" / "train" / "IMG_1.txt").write_text("0 1.5 0.5 0.25 0.25\n")
    (tmp_path / "labels" / "train" / "IMG_2.txt").unlink()
    assert len(load_labeled_images(tmp_path)) == 2
    stderr = capsys.readouterr().err
    assert "Skipped IMG_1.png" in stderr and "outside the image" in stderr
    assert "Skipped IMG_2.png" in stderr
    (tmp_path / "labels" / "train" / "IMG_3.txt").write_text("1 0.5 0.5 0.2 0.2\n")
    with pytest.raises(InputError, match="--fruitlet 0"):
        load_labeled_images(tmp_path)
    assert [len(each.boxes) for each in load_labeled_images(tmp_path, ("1",))] == [0, 1]


def test_each_image_is_held_out_in_one_fold(tmp_path: Path) -> None:
    images = load_labeled_images(yolo(tmp_path, 7))
    held_back = [split_images(images, 3, fold)[1] for fold in (1, 2, 3)]
    assert sorted(each.path for fold in held_back for each in fold) == [p.path for p in images]
    assert all(set(split_images(images, 3, k)[0]).isdisjoint(held_back[k - 1]) for k in (1, 2, 3))
    with pytest.raises(InputError, match="Too few labeled images"):
        split_images(images[:1], 5, 1)


@pytest.mark.parametrize(("cut", "whole"), [(0.0, True), (0.5, False)])
def test_round_mask_counts_as_the_whole_fruitlet(cut: float, whole: bool) -> None:
    rows, columns = np.mgrid[:60, :60] - 30
    core = windows.fit_core((np.hypot(rows, columns) < 20) & (columns >= 40 * cut - 20))
    expected = (30.5, 30.5, 20, 20) if whole else (np.nan,) * 4
    assert core[:4] == pytest.approx(expected, abs=0.2, nan_ok=True)


class SquareNetwork:
    """A network that finds one square at its exact position."""

    def run(self, inputs: Arrays) -> dict[str, Any]:
        box, logits = np.array([[10.0, 20.0, 40.0, 50.0]]), np.full((1, 2, 8, 8), 5.0)
        return {"boxes": box, "scores": np.array([0.9]), "mask_boxes": box, "mask_logits": logits}


def test_scores_count_boxes_and_compare_masks(tmp_path: Path) -> None:
    missed = label(segmentation=None, bbox=[60, 60, 10, 10])
    window = read(coco(tmp_path, label(), missed)).read()
    scores = score_segmenter(Segmenter(SquareNetwork(), 0.5), [window])
    assert (scores.boxes, scores.errors) == (BoxScore(found=1, true=2, matched=1), 1)
    assert scores.mask_iou == pytest.approx(1.0, abs=0.01)


@pytest.mark.parametrize("masked", [True, False])
def test_fine_tuning_produces_an_installable_network_with_the_same_calibration(
    capsys: pytest.CaptureFixture[str], tmp_path: Path, masked: bool
) -> None:
    labels, out = yolo(tmp_path / "labels"), tmp_path / "out"
    if masked:
        labels = coco(tmp_path / "labels", label(), label(image_id=2))
    small = ["--folds", "2", "--batch", "2", "--detector-steps", "2", "--mask-steps", "2"]
    command = [str(labels), "--out", str(out), *small]
    assert (
        main(["train-segmentation", *command]) == 0
        and "fieldcam models add segmentation" in capsys.readouterr().out
    )
    assert any(out.glob("masks-*.pt")) == masked
    model = describe_model(NetworkRole.SEGMENTATION, out / "segmentation.onnx", tmp_path)
    assert model.metadata["uncertainty"] == find_models().segmentation.metadata["uncertainty"]
    trained = (out / "model.safetensors").read_bytes()
    moved = shutil.copytree(labels, tmp_path / "moved")
    assert main(["train-segmentation", str(moved), "--out", str(moved / "out"), *small]) == 0
    assert (moved / "out/model.safetensors").read_bytes() == trained


@pytest.mark.parametrize(
    ("labels", "name"),
    [("{}-labels.json", "{}/1.png"), ("annotations/instances_{}.json", "1.png")],
)
def test_images_with_the_same_name_keep_their_labels(
    tmp_path: Path, labels: str, name: str
) -> None:
    (tmp_path / "annotations").mkdir()
    for part in ("train", "val"):
        write_test_image(tmp_path / "images" / part / "1.png")
        document = {"images": [{"id": 1, "file_name": name.format(part)}], "annotations": [label()]}
        (tmp_path / labels.format(part)).write_text(json.dumps(document))
    assert [each.path.parent.name for each in load_labeled_images(tmp_path)] == ["train", "val"]


def test_ambiguous_file_name_is_not_guessed(
    capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    write_test_image(tmp_path / "overlays" / "b.png")
    assert len(load_labeled_images(coco(tmp_path, label()))) == 1
    assert "matches several files" in capsys.readouterr().err


def test_compressed_rle_is_read(tmp_path: Path) -> None:
    (runs,) = coco_mask.frPyObjects([SQUARE], SIDE, SIDE)
    as_text = runs | {"counts": runs["counts"].decode()}
    assert read(coco(tmp_path, label(segmentation=as_text))).masks == (runs,)


def test_resized_or_corrupt_images_are_skipped(
    capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    path = coco(tmp_path, *(label(image_id=n) for n in (1, 2, 3))) / "labels.json"
    document = json.loads(path.read_text())
    document["images"][0] |= {"width": SIDE, "height": SIDE}
    document["images"][1] |= {"width": 2 * SIDE, "height": 2 * SIDE}
    path.write_text(json.dumps(document))
    (tmp_path / "gone.png").write_bytes(b"no image")
    assert [each.path.name for each in load_labeled_images(tmp_path)] == ["a.png"]
    stderr = capsys.readouterr().err
    assert "resized or rotated" in stderr and "outside" not in stderr


def test_labels_together_with_their_correction_are_rejected(tmp_path: Path) -> None:
    (coco(tmp_path, label()) / "labels.json").rename(tmp_path / "old.json")
    with pytest.raises(
        InputError, match=r"a\.png is labeled in both .*labels\.json and .*old\.json"
    ):
        load_labeled_images(coco(tmp_path, label(), label(image_id=2)))


@pytest.mark.parametrize("expected", ["--batch=0", "--rate=-1", "--seed=-1"])
def test_invalid_numbers_are_rejected(
    capsys: pytest.CaptureFixture[str], tmp_path: Path, expected: str
) -> None:
    assert main(["train-segmentation", str(tmp_path), "--out", str(tmp_path), expected]) == 2
    assert expected.partition("=")[0] in capsys.readouterr().err


@pytest.mark.parametrize(
    ("found", "matched", "mask_iou", "is_better"),
    [
        (9, 8, 0.9, True),
        (8, 7, 0.9, False),
        (14, 9, 0.9, False),
        (9, 9, 0.8, False),
        (0, 0, None, False),
    ],
)
def test_better_network_has_fewer_errors_and_no_worse_masks(
    found: int, matched: int, mask_iou: float | None, is_better: bool
) -> None:
    before = Scores(BoxScore(found=8, true=10, matched=7), 0.9)
    assert Scores(BoxScore(found, 10, matched), mask_iou).is_better_than(before) == is_better


def test_leaves_do_not_replace_an_empty_fruit_class(tmp_path: Path) -> None:
    with pytest.raises(InputError, match="Its classes are: leaf"):
        load_labeled_images(coco(tmp_path, label(), names=("leaf", "fruitlet")))


def test_exported_file_loads_images_except_those_missing_fruit(tmp_path: Path) -> None:
    document = json.loads((coco(tmp_path, label()) / "labels.json").read_text())
    document["images"][1]["attributes"] = {"without_mask": 1}
    path = tmp_path / "annotations" / "instances.json"
    path.parent.mkdir()
    path.write_text(json.dumps(document))
    assert [each.path.name for each in load_labeled_images(path)] == ["a.png"]


@pytest.mark.parametrize("fruit", [("apple",), ("0", "7")])
def test_yolo_classes_must_be_existing_numbers(tmp_path: Path, fruit: tuple[str, ...]) -> None:
    (yolo(tmp_path) / "labels/train/IMG_0.txt").write_text("0 0.5 0.5 0.2 0.2", "utf-8-sig")
    assert all(each.boxes for each in load_labeled_images(tmp_path, ("0",)))
    with pytest.raises(InputError, match=r"have the classes 0\."):
        load_labeled_images(tmp_path, fruit)
