"""Training the detector and the mask branch, ignored fruitlets, and the exported graph."""

import json
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
import torch
from drawn_windows import draw_window, load_bank
from tiny_segmentation import SHAPE
from torchvision.models.detection.image_list import ImageList

from export.__main__ import main
from export.convert import segmentation as conversion
from export.data.segmentation.batches import draw_mask_batch
from export.models import detector_loss
from export.models.checkpoints import WeightsError
from export.models.detector_loss import Targets, compute_detector_losses, match_boxes
from export.models.mask_branch import compute_mask_losses, make_training_rois
from export.models.mask_rcnn import FruitletMaskRCNN, load_weights
from export.train.detector import train_detector
from export.train.masks import train_masks
from export.train.recipe import Schedule
from export.train.segmentation import load_start
from fieldcam.errors import InputError
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.onnx_session import OnnxModel
from fieldcam.vision.segmentation import get_signature

pytestmark = pytest.mark.export


def make_model() -> FruitletMaskRCNN:
    torch.manual_seed(3)
    return FruitletMaskRCNN(SHAPE).eval()


def test_mistyped_folder_is_reported(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["train-segmentation", "nowhere", "--out", str(tmp_path)]) == 2
    assert "nowhere" in capsys.readouterr().err


def test_detector_learns_to_find_a_disc(tmp_path: Path) -> None:
    window, detector = draw_window(), make_model().detector
    backbone = torch.nn.Sequential(
        torch.nn.Conv2d(3, SHAPE.detector.features, 16, 16, bias=False), torch.nn.Softsign()
    )
    torch.nn.init.normal_(backbone[0].weight, std=1e-4)
    train_detector(
        detector, backbone, load_bank(window), Schedule(200, 1e-2, 8, 1), tmp_path, 96, 1
    )
    with torch.no_grad():
        features = backbone(torch.from_numpy(window.image).permute(2, 0, 1).float())
        boxes, _ = detector(features, torch.zeros(0, 4))
    assert boxes[0].tolist() == pytest.approx([132, 73, 168, 109], abs=8)


def test_mask_branch_learns_to_outline_a_disc(tmp_path: Path) -> None:
    window, masks = draw_window(), make_model().masks
    train_masks(masks, load_bank(window), Schedule(60, 1e-2, 4, 1), tmp_path)
    image = torch.from_numpy(window.image).permute(2, 0, 1)[None].float()
    logits, _ = masks(image, torch.tensor([[0, 125.0, 66, 175, 116]]))
    assert (logits[0, 0] > 0).float().mean() == pytest.approx(np.pi * 18**2 / 50**2, abs=0.06)


def test_unknown_amodal_mask_gives_no_loss() -> None:
    masks = make_model().masks.train()
    window = draw_window(is_rendered=False)
    batch = draw_mask_batch(load_bank(replace(window, cores=np.nan * window.cores)), 2)
    rois = make_training_rois(batch.boxes, 1.4)
    losses = compute_mask_losses(*masks(batch.images, rois), rois, batch)
    (gradient,) = torch.autograd.grad(torch.stack([*losses.values()]).sum(), masks.out.weight)
    visible, whole = gradient.abs().sum(dim=(1, 2, 3))
    assert visible > 0 and whole == 0


def test_boxes_on_and_inside_ignored_fruitlets_are_no_background() -> None:
    boxes = torch.tensor(
        [[[10.0, 10, 40, 40], [60, 60, 90, 90], [62, 62, 68, 68], [99, 0, 130, 30]]]
    )
    truth = Targets(boxes[:, :2], torch.tensor([[1.0, -1.0]]), torch.zeros(1))
    ious, is_unknown = match_boxes(boxes, truth)
    assert ious.amax(2).tolist() == [[1, 0, 0, 0]]
    assert is_unknown.tolist() == [[False, True, True, False]]


def test_image_that_is_all_unknown_teaches_nothing() -> None:
    truth = Targets(torch.tensor([[[-99.0, -99, 999, 999]]]), -torch.ones(1, 1), torch.zeros(1))
    features = torch.rand(1, SHAPE.detector.features, 6, 6)
    losses = compute_detector_losses(make_model().detector, features, truth)
    assert [loss.item() for loss in losses.values()] == [0, 0, 0]


def test_training_has_the_anchors_of_inference() -> None:
    images = ImageList(torch.zeros(1, 32, 48), [(32, 48)])
    (anchors,) = make_model().detector.rpn.anchor_generator(images, [torch.zeros(1, 1, 4, 6)])
    assert torch.equal(detector_loss.make_anchors(4, 6), anchors)


@pytest.fixture(scope="module")
def exported(tmp_path_factory: pytest.TempPathFactory) -> tuple[conversion.FruitletGraph, Path]:
    graph = conversion.FruitletGraph(load_weights(conversion.BUNDLED_WEIGHTS)[0])
    path = tmp_path_factory.mktemp("graph") / "segmentation.onnx"
    conversion.write_onnx(graph, path)
    return graph, path


def test_bundled_file_agrees_with_the_bundled_weights_on_every_size(
    exported: tuple[conversion.FruitletGraph, Path],
) -> None:
    graph, images = exported[0], conversion.draw_parity_images()
    for path in (exported[1], find_models().segmentation.path):
        assert conversion.check_parity(graph, path, images)["boxes_px"] < 0.01
    assert all(len(found[0]) for found in conversion.run_exported(graph, exported[1], images))


@pytest.mark.parametrize("rows", [slice(1, None), slice(None, None, -1)], ids=["lost", "swapped"])
def test_parity_check_tells_a_tie_from_a_faulty_graph(
    exported: tuple[conversion.FruitletGraph, Path], monkeypatch: pytest.MonkeyPatch, rows: slice
) -> None:
    graph, path = exported
    image = conversion.draw_parity_images()[0]
    forward = graph.forward
    is_faulty = False

    def select_other_detections(**inputs: torch.Tensor) -> conversion.Outputs:
        outputs = forward(**inputs)
        if is_faulty or torch.equal(inputs["image"], image):
            return tuple(torch.stack(list(output)[rows]) for output in outputs)
        return outputs

    monkeypatch.setattr(graph, "forward", select_other_detections)
    assert conversion.check_parity(graph, path, [image])["boxes_px"] < 0.01
    is_faulty = True
    with pytest.raises(InputError):
        conversion.check_parity(graph, path, [image])


def test_parity_is_not_retried_on_copies_without_detections(
    exported: tuple[conversion.FruitletGraph, Path],
) -> None:
    graph, path = exported
    outputs = conversion.iter_parity_outputs(graph, path, torch.zeros(3, 224, 256))
    assert [len(expected[0]) for expected, _ in outputs] == [0]


def test_onnx_appends_extra_boxes(exported: tuple[conversion.FruitletGraph, Path]) -> None:
    (graph, path), image = exported, conversion.draw_parity_images()[2]
    boxes = torch.tensor([[5.0, 6.0, 40.0, 44.0], [-8.0, 30.0, 90.0, 120.0], [70, 9, 92, 31]])
    (plain,) = conversion.run_exported(graph, path, [image])
    inputs = graph.make_inputs(image) | {"extra_boxes": boxes}
    network = OnnxModel(path, get_signature(has_backbone=True))
    extended = network.run({name: each.numpy() for name, each in inputs.items()})
    assert np.allclose(extended["boxes"][-3:], boxes, atol=1e-3)
    with torch.no_grad():
        expected = graph(**inputs)
    for before, after, wanted in zip(plain, extended.values(), expected, strict=True):
        assert np.allclose(after[:-3], before, atol=1e-3)
        assert np.allclose(after[-3:], wanted[-3:].numpy(), atol=conversion.LOGIT_TOLERANCE)


def test_onnx_without_detections(exported: tuple[conversion.FruitletGraph, Path]) -> None:
    (found,) = conversion.run_exported(*exported, [torch.zeros(3, 400, 400)])
    assert [v.shape for v in found] == [(0, 4), (0,), (0, 4), (0, 2, 56, 56), (0,), (0,)]


def test_manifest_keeps_the_other_role_and_the_calibration(tmp_path: Path) -> None:
    (tmp_path / "manifest.json").write_text('{"schema": 1, "stereo": {"file": "x.onnx"}}')
    conversion.export_network(*load_start(conversion.BUNDLED_WEIGHTS), tmp_path)
    manifest = json.loads((tmp_path / "manifest.json").read_text())
    assert manifest["stereo"] == {"file": "x.onnx"}
    bundled = find_models().segmentation.metadata
    for key in ("uncertainty", "edge_bias_px", "score_threshold", "backbone_sha256"):
        assert manifest["segmentation"][key] == bundled[key]
    assert "recipe" not in manifest["segmentation"]


@pytest.mark.parametrize("content", [b"", b"no weights", b"\x08\0\0\0\0\0\0\0{}      "])
def test_invalid_weights_give_a_one_line_error(tmp_path: Path, content: bytes) -> None:
    path = tmp_path / "x.safetensors"
    path.write_bytes(content)
    with pytest.raises(WeightsError, match=r"x\.safetensors is not a fieldcam weights file"):
        load_weights(path)


def test_backbone_that_cannot_be_downloaded_is_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("export.convert.backbone.BUNDLED_MODEL", "nobody/nothing")
    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_OFFLINE", True)
    assert main(["convert-backbone", "--out", str(tmp_path)]) == 2
    assert "network" in capsys.readouterr().err and not list(tmp_path.iterdir())
