"""Training the detector and the mask branch, ignored fruitlets, resuming and the exported graph."""

import json
import os
import signal
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
import torch
from shards import write_shard
from tiny_segmentation import SHAPE

from export.__main__ import main
from export.convert import segmentation as conversion
from export.data.segmentation.dataset import Source, make_rendered_source
from export.models.checkpoints import WeightsError
from export.models.detector import overlaps_ignored
from export.models.mask_rcnn import FruitletMaskRCNN, load_weights, save_weights
from export.train.segmentation import average_weights
from export.train.segmentation_trainer import (
    WARMUP_STEPS,
    Schedule,
    cache_crops,
    train_detector,
    train_masks,
)
from fieldcam.errors import InputError
from fieldcam.vision.backbone import Backbone
from fieldcam.vision.model_registry import BACKBONE_PATH, find_models
from fieldcam.vision.onnx_session import OnnxModel
from fieldcam.vision.segmentation import get_signature

pytestmark = pytest.mark.export
BACKBONE = Backbone.from_file(BACKBONE_PATH)
SHORT = Schedule(steps=4, rate=1e-2, batch=3)


@pytest.fixture
def source(tmp_path: Path) -> Source:
    return make_rendered_source([write_shard(tmp_path, seed) for seed in (5, 9)])


def make_model() -> FruitletMaskRCNN:
    torch.manual_seed(3)
    return FruitletMaskRCNN(SHAPE).eval()


def is_same(one: torch.nn.Module, other: torch.nn.Module) -> bool:
    return all(torch.equal(v, other.state_dict()[k]) for k, v in one.state_dict().items())


@pytest.mark.parametrize("option", [[], ["--rendered"], ["--frames"]])
def test_mistyped_folder_is_reported(
    tmp_path: Path, option: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["train-segmentation", *option, "nowhere", "--out", str(tmp_path)]) == 2
    assert "nowhere" in capsys.readouterr().err


def test_vanished_images_are_an_input_error(source: Source, tmp_path: Path) -> None:
    for path in tmp_path.glob("*.npz"):
        path.unlink()
    with pytest.raises(InputError):
        train_masks(make_model(), [(source, 1.0)], SHORT, tmp_path)


def test_each_part_trains_without_changing_the_other(source: Source, tmp_path: Path) -> None:
    start, boxes, masks = make_model(), make_model(), make_model()
    train_detector(boxes, [(cache_crops(source, 3, BACKBONE, tmp_path), 1.0)], SHORT, tmp_path)
    train_masks(masks, [(source, 1.0)], SHORT, tmp_path)
    assert is_same(boxes.masks, start.masks) and not is_same(boxes.detector, start.detector)
    assert is_same(masks.detector, start.detector) and not is_same(masks.masks, start.masks)


def test_features_are_computed_once_unless_their_file_is_damaged(
    source: Source, tmp_path: Path
) -> None:
    first = cache_crops(source, 3, BACKBONE, tmp_path)
    cached = cache_crops(source, 3, Backbone.from_file(tmp_path / "missing.onnx"), tmp_path)
    (file,) = tmp_path.glob("*.pt")
    file.write_bytes(file.read_bytes()[:1000])
    for other in (cached, cache_crops(source, 3, BACKBONE, tmp_path)):
        assert len(other) == 3 and all(
            torch.equal(a[0], b[0]) for a, b in zip(first, other, strict=True)
        )


def test_fingerprint_survives_a_copy_but_not_an_edit(tmp_path: Path) -> None:
    shard = write_shard(tmp_path, 5)
    fingerprint = make_rendered_source([shard]).fingerprint
    os.utime(shard, (0, 0))
    assert make_rendered_source([shard]).fingerprint == fingerprint
    shard.write_bytes(shard.read_bytes()[::-1])
    assert make_rendered_source([shard]).fingerprint != fingerprint


def test_averaged_weights_are_halfway_between() -> None:
    tuned, initial = torch.nn.BatchNorm1d(1), torch.nn.BatchNorm1d(1)
    torch.nn.init.constant_(tuned.weight, 3.0)
    average_weights(tuned, initial)
    assert (tuned.weight.item(), initial.weight.item()) == (2.0, 1.0)


def test_interrupted_run_resumes_to_the_same_weights(source: Source, tmp_path: Path) -> None:
    whole, resumed, drawn = make_model(), make_model(), []
    train_masks(whole, [(source, 1.0)], SHORT, tmp_path / "whole")

    def draw_and_interrupt(rng: np.random.Generator) -> object:
        drawn.append(True)
        if len(drawn) == SHORT.batch + 1:
            signal.raise_signal(signal.SIGINT)
        return source.draw_window(rng)

    stopping = replace(source, draw_window=draw_and_interrupt)
    with pytest.raises(KeyboardInterrupt):
        train_masks(make_model(), [(stopping, 1.0)], SHORT, tmp_path)
    train_masks(resumed, [(stopping, 1.0)], SHORT, tmp_path)
    assert is_same(resumed, whole) and len(drawn) == SHORT.steps * SHORT.batch
    for model, schedule in ((whole, SHORT), (make_model(), replace(SHORT, seed=2))):
        with pytest.raises(WeightsError):
            train_masks(model, [(source, 1.0)], schedule, tmp_path)


def test_unwritable_checkpoint_is_reported_and_the_run_continues(
    source: Source, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "gone").write_text("a file")
    model = make_model()
    train_masks(model, [(source, 1.0)], SHORT, tmp_path / "gone")
    assert "The checkpoint could not be written" in capsys.readouterr().err
    assert not is_same(model, make_model())


def test_learning_rate_warms_up_holds_and_decays() -> None:
    rates = [Schedule(1000, 2.0).compute_rate(step) for step in (0, WARMUP_STEPS, 600, 999)]
    assert rates == pytest.approx([2 / WARMUP_STEPS, 2.0, 1.0, 0.0], abs=0.01)


def test_unknown_amodal_mask_gives_no_loss() -> None:
    model = make_model().train()
    masks = torch.zeros(2, 3, 96, 96)
    masks[0, ::2, 20:50, 10:45] = masks[1, ::2, 40:80, 50:90] = 1
    boxes = torch.tensor([[10.0, 20.0, 45.0, 50.0], [50.0, 40.0, 90.0, 80.0]])
    losses = model.compute_mask_losses(
        torch.rand(1, 3, 96, 96) * 255, [{"boxes": boxes, "masks": masks}]
    )
    (gradient,) = torch.autograd.grad(torch.stack([*losses.values()]).sum(), model.masks.out.weight)
    visible, whole = gradient.abs().sum(dim=(1, 2, 3))
    assert visible > 0 and whole == 0


def test_anchors_on_ignored_fruitlets_are_not_penalized() -> None:
    detector = make_model().detector
    anchors = torch.tensor(
        [[10.0, 10, 40, 40], [60, 60, 90, 90], [62, 62, 88, 88], [100, 0, 130, 30]]
    )
    target = {"boxes": anchors[:2], "labels": torch.tensor([1, -1])}
    labels, _ = detector.rpn.assign_targets_to_anchors([anchors], [target])
    assert labels[0].tolist() == [1.0, -1.0, -1.0, 0.0]
    matched, classes = detector.box_heads.assign_targets_to_proposals(
        [anchors], [target["boxes"]], [target["labels"]]
    )
    assert classes[0].tolist() == [1, -1, -1, 0]
    assert int(matched[0][0]) == 0


def test_an_image_with_ignored_fruitlets_only_trains() -> None:
    model = make_model().train()
    target = {
        "boxes": torch.tensor([[10.0, 10, 40, 40]]),
        "labels": torch.tensor([-1]),
        "masks": torch.zeros(0, 3, 96, 96),
    }
    losses = model.detector.compute_losses(torch.rand(1, SHAPE.detector.features, 6, 6), [target])
    assert all(bool(torch.isfinite(loss)) for loss in losses.values())
    assert model.compute_mask_losses(torch.rand(1, 3, 96, 96), [target]) == {}


def test_ignored_boxes_also_apply_to_boxes_inside_them() -> None:
    boxes = torch.tensor([[2.0, 2, 6, 6], [50, 50, 60, 60]])
    ignored = torch.tensor([[0.0, 0, 40, 40]])
    assert overlaps_ignored(boxes, ignored).tolist() == [True, False]
    assert overlaps_ignored(boxes, ignored[:0]).tolist() == [False, False]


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
    (tmp_path / "about.json").write_text('{"edge_bias_px": 0.5}')
    weights, (model, metadata) = (
        tmp_path / "model.safetensors",
        load_weights(conversion.BUNDLED_WEIGHTS),
    )
    save_weights(model, metadata, weights)
    about = ["--about", str(tmp_path / "about.json")]
    assert main(["convert-segmentation", str(weights), "--out", str(tmp_path), *about]) == 0
    manifest = json.loads((tmp_path / "manifest.json").read_text())
    assert manifest["stereo"] == {"file": "x.onnx"}
    assert (
        manifest["segmentation"]["uncertainty"]
        == find_models().segmentation.metadata["uncertainty"]
    )
    assert (
        manifest["segmentation"]["edge_bias_px"] == load_weights(weights)[1]["edge_bias_px"] == 0.5
    )


def test_backbone_that_cannot_be_downloaded_is_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_OFFLINE", True)
    assert main(["convert-backbone", "--out", str(tmp_path), "--model", "nobody/nothing"]) == 2
    assert "network" in capsys.readouterr().err and not list(tmp_path.iterdir())
