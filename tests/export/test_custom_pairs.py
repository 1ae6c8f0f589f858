"""Loading custom stereo pairs and their ground truth, and training a first network."""

from __future__ import annotations

import shutil
from dataclasses import replace
from functools import partial
from pathlib import Path

import cv2
import numpy as np
import pytest
import torch
from support.walks.photographed import corrected_field
from tiny_stereo import TINY

from export.convert.stereo import export_onnx
from export.data.stereo import custom_dataset
from export.data.stereo.custom_dataset import (
    iter_validation_tiles,
    load_full_pair,
    to_unlabeled_batch,
)
from export.data.stereo.custom_pairs import FilePair, StoredPair, find_custom_pairs, read_disparity
from export.data.stereo.scenes import LayeredScenes
from export.models.raft import RaftStereo, StereoPrediction
from export.train import stereo_finetune
from export.train.stereo import main
from export.train.stereo_finetune import PairScores, score_pairs
from export.train.stereo_loss import compute_reprojection_loss, warp_right_to_left
from export.train.stereo_state import save_network
from fieldcam.errors import InputError
from fieldcam.vision.model_registry import NetworkRole, describe_model

pytestmark = pytest.mark.export

HEIGHT, WIDTH, DISPARITY_PX = 136, 200, 12


def pfm(disparity: np.ndarray, scale: str = "-0.0039") -> bytes:
    head = f"Pf\n{disparity.shape[1]} {disparity.shape[0]}\n{scale}\n".encode()
    order = "<f4" if scale.startswith("-") else ">f4"
    return head + disparity[::-1].astype(order).tobytes()


def png16(disparity: np.ndarray) -> bytes:
    return cv2.imencode(".png", np.round(disparity * 256).astype(np.uint16))[1].tobytes()


def write_pair(folder: Path, left: str, right: str, seed: int = 1) -> None:
    """Write a noise pair with a disparity of `DISPARITY_PX`."""
    noise = np.random.default_rng(seed).integers(0, 255, (HEIGHT, WIDTH + DISPARITY_PX, 3))
    smooth = cv2.GaussianBlur(noise.astype(np.uint8), (0, 0), 1.2)
    for name, first in ((left, 0), (right, DISPARITY_PX)):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        cv2.imwrite(str(folder / name), smooth[:, first : first + WIDTH])


@pytest.mark.parametrize("content", [pfm, partial(pfm, scale="1.0"), png16])
def test_disparities_round_trip(tmp_path: Path, content: object) -> None:
    disparity = np.arange(1, 13, dtype=np.float32).reshape(3, 4) * 2.25
    disparity[0, 1] = 0
    (tmp_path / "d").write_bytes(content(disparity))  # type: ignore[operator]
    found = read_disparity(tmp_path / "d")
    assert np.isnan(found[0, 1]) and np.isnan(found).sum() == 1
    np.testing.assert_allclose(np.nan_to_num(found), disparity)


def test_infinite_disparities_are_unknown(tmp_path: Path) -> None:
    (tmp_path / "d.pfm").write_bytes(pfm(np.array([[np.inf, 3.0]])))
    assert np.isnan(read_disparity(tmp_path / "d.pfm")[0, 0])


@pytest.mark.parametrize(
    "content",
    [
        b"",
        b"Pf\n3 3\n-1\nshort",
        b"Pf\n-3 3\n-1\n",
        b"PF\n1 1\n-1\n" + bytes(12),
        cv2.imencode(".png", np.ones((4, 4), np.uint8))[1].tobytes(),
        png16(np.ones((9, 9)))[:60],
    ],
)
def test_non_disparity_file_is_rejected(tmp_path: Path, content: bytes) -> None:
    (tmp_path / "d.png").write_bytes(content)
    with pytest.raises(InputError, match="is not a disparity map"):
        read_disparity(tmp_path / "d.png")


@pytest.mark.parametrize(
    ("left", "right", "truth"),
    [
        ("17_1_left.png", "17_1_right.png", "17_1_disparity.pfm"),
        ("left/5.png", "right/5.png", "disparity/5.png"),
        (
            "training/image_2/07_10.png",
            "training/image_3/07_10.png",
            "training/disp_occ_0/07_10.png",
        ),
        ("Piano/im0.png", "Piano/im1.png", "Piano/disp0.pfm"),
        ("Cones/im2.png", "Cones/im6.png", "Cones/disp2.pfm"),
        ("Aloe/view1.png", "Aloe/view5.png", "Aloe/disp1.png"),
        ("a/left.png", "a/right.png", None),
    ],
)
def test_pairs_and_their_truth_are_found(
    tmp_path: Path, left: str, right: str, truth: str | None
) -> None:
    write_pair(tmp_path, left, right)
    if truth is not None:
        (tmp_path / truth).parent.mkdir(exist_ok=True)
        content = pfm if truth.endswith("pfm") else png16
        (tmp_path / truth).write_bytes(content(np.full((HEIGHT, WIDTH), DISPARITY_PX)))
    (found,) = find_custom_pairs(tmp_path)
    assert isinstance(found, FilePair)
    assert (found.left, found.right) == (tmp_path / left, tmp_path / right)
    assert found.truth == (None if truth is None else tmp_path / truth)
    seen = found.read().seen
    assert seen.any() == (truth is not None) and not seen[:, :DISPARITY_PX].any()


def test_accepted_captures_of_a_data_folder_are_used(tmp_path: Path) -> None:
    found = find_custom_pairs(corrected_field(tmp_path / "field"))
    assert found and all(isinstance(each, StoredPair) for each in found)
    assert not found[0].read().decided.any()


def test_unusable_pairs_are_reported_and_skipped(
    capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    for number in range(4):
        write_pair(tmp_path, f"{number}_left.png", f"{number}_right.png")
    (tmp_path / "1_disparity.png").write_bytes(png16(np.ones((9, 9))))
    (tmp_path / "2_right.png").write_bytes(b"")
    (tmp_path / "3_right.png").unlink()
    assert [Path(each.name).name for each in find_custom_pairs(tmp_path)] == ["0_left.png"]
    stderr = capsys.readouterr().err
    assert stderr.count("Skipped") == 3
    assert "not the same size" in stderr and "is empty" in stderr and "no matching image" in stderr


@pytest.mark.parametrize("name", ["missing", "."])
def test_a_folder_without_pairs_is_rejected(tmp_path: Path, name: str) -> None:
    with pytest.raises(InputError, match=r"does not exist|no usable stereo pairs"):
        find_custom_pairs(tmp_path / name)


def test_real_pairs_are_cropped_around_their_content(real: Path, tmp_path: Path) -> None:
    scene = tmp_path / "Teddy"
    shutil.copytree(real / "stereo" / "middlebury2003_Teddy", scene)
    quarter = cv2.imread(str(scene / "disp2.png"), cv2.IMREAD_UNCHANGED)
    assert quarter is not None  # The file uses four steps per pixel without declaring it.
    (scene / "disp2.png").write_bytes(png16(quarter / 4))
    (known,) = map(load_full_pair, find_custom_pairs(tmp_path))
    (scene / "disp2.png").unlink()
    (guessed,) = map(load_full_pair, find_custom_pairs(tmp_path))
    assert np.nanmedian(guessed.coarse_px) == pytest.approx(np.nanmedian(known.coarse_px), abs=2)
    for window in iter_validation_tiles(known):
        assert abs(np.nanmedian(window.disparity)) < 1 and window.seen.mean() > 0.6


def test_photometric_error_is_lowest_at_the_true_disparity(tmp_path: Path) -> None:
    write_pair(tmp_path, "left.png", "right.png")
    pair = load_full_pair(find_custom_pairs(tmp_path)[0])
    batch = to_unlabeled_batch([pair.sample])
    assert batch.matched[..., 2 * DISPARITY_PX :].float().mean() > 0.9
    right = batch.right.float()
    moved = warp_right_to_left(right, torch.full_like(right[:, :1], DISPARITY_PX))
    assert torch.equal(moved[..., DISPARITY_PX:], batch.left.float()[..., DISPARITY_PX:])

    def loss(disparity: float) -> float:
        flat = torch.full_like(right[:, :1], disparity)
        prediction = StereoPrediction([flat], flat, flat)
        return float(compute_reprojection_loss(prediction, batch).total)

    assert 4 * loss(DISPARITY_PX) < loss(DISPARITY_PX + 0.5) < loss(DISPARITY_PX + 1)


def judged_as(monkeypatch: pytest.MonkeyPatch, before: float, after: float) -> None:
    """Patch evaluation to return `before` the first time and `after` from then on."""
    reported = iter([before])

    def judged(*arguments: object) -> PairScores:
        found, figure = score_pairs(*arguments), next(reported, after)  # type: ignore[arg-type]
        if found.error_px is None:
            return replace(found, difference=figure)
        return replace(found, error_px=figure)

    monkeypatch.setattr(stereo_finetune, "score_pairs", judged)


@pytest.mark.parametrize("truth", [True, False])
def test_first_training_produces_an_installable_network(
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
    truth: bool,
) -> None:
    monkeypatch.setattr(custom_dataset, "LayeredScenes", partial(LayeredScenes, textures=1))
    monkeypatch.setattr(stereo_finetune, "export_onnx", partial(export_onnx, sizes=((64, 64),)))
    judged_as(monkeypatch, 5.0, 4.0)
    torch.manual_seed(2)
    start, out = tmp_path / "start.safetensors", tmp_path / "out"
    save_network(RaftStereo(TINY), {}, start)
    for number in range(2):
        write_pair(tmp_path / "pairs", f"{number}_left.png", f"{number}_right.png", number)
        if truth:
            flat = np.full((HEIGHT, WIDTH), DISPARITY_PX)
            (tmp_path / "pairs" / f"{number}_disparity.pfm").write_bytes(pfm(flat))
    small = ["--minutes", "0.001", "--folds", "2", "--batch", "1", "--crop", "64", "--threads", "1"]
    done = main([str(tmp_path / "pairs"), "--out", str(out), "--start", str(start), *small])
    printed = capsys.readouterr()
    assert done == 0 and "fieldcam models add stereo" in printed.out
    assert ("mean disparity error" if truth else "gray levels") in printed.out
    model = describe_model(NetworkRole.STEREO, out / "stereo.onnx", tmp_path)
    assert model.metadata["recipe"]["own_pairs"] == 1 and model.metadata["iterations"] == 4


def test_worse_network_is_not_offered_for_installation(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr(custom_dataset, "LayeredScenes", partial(LayeredScenes, textures=1))
    judged_as(monkeypatch, 4.0, 5.0)
    save_network(RaftStereo(TINY), {}, tmp_path / "start")
    for number in range(2):
        write_pair(tmp_path / "pairs", f"{number}_left.png", f"{number}_right.png", number)
    small = ["--minutes", "0.001", "--folds", "2", "--batch", "1", "--crop", "64", "--threads", "1"]
    named = ["--out", str(tmp_path / "out"), "--start", str(tmp_path / "start")]
    assert main([str(tmp_path / "pairs"), *named, *small]) == 0
    assert "no ONNX file was written" in capsys.readouterr().out
    assert not (tmp_path / "out" / "stereo.onnx").exists()


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        ([], "No training data"),
        (["pairs"], "Too few stereo pairs"),
        (["pairs", "--crop", "50"], "multiple"),
    ],
)
def test_run_with_invalid_input_is_rejected(
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
    arguments: list[str],
    expected: str,
) -> None:
    monkeypatch.chdir(tmp_path)
    write_pair(tmp_path / "pairs", "left.png", "right.png")
    assert main([*arguments, "--out", "out"]) == 2
    assert expected in capsys.readouterr().err and not (tmp_path / "out").exists()
