"""The stages of training, ignored fruitlets, resuming and the exported graph."""

import json
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
import torch
from shards import write_shard

from export.convert import segmentation as conversion
from export.data.segmentation import dataset
from export.data.segmentation.crops import CropSettings
from export.models import mask_rcnn as ignore
from export.models import mask_rcnn as network
from export.models.mask_branch import MaskShape
from export.train import segmentation, segmentation_state
from export.train import segmentation_trainer as train
from fieldcam.errors import InputError, StorageError
from fieldcam.vision.onnx_session import OnnxModel
from fieldcam.vision.segmentation import SIGNATURE

pytestmark = pytest.mark.export

SHAPE = network.NetworkShape(
    widths=(8, 8, 8, 8),
    pyramid=8,
    box_hidden=16,
    proposals=20,
    mask=MaskShape(cells=16, widths=(8, 8, 8, 8)),
)


@pytest.fixture(scope="module")
def shards(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("drawn")
    for part, seeds in (("train", (5, 9)), ("val", (12,))):
        (folder / part).mkdir()
        for seed in seeds:
            write_shard(folder / part, seed)
    return folder


def _recipe(shards: Path, out: Path) -> train.SegmentationConfig:
    return train.SegmentationConfig(
        sources=dataset.Sources(rendered=(shards / "train",)),
        validation=dataset.Sources(rendered=(shards / "val",)),
        out=out,
        batch=2,
        threads=1,
        crop=CropSettings(size_px=96),
        shape=SHAPE,
    )


def _weights(module: torch.nn.Module) -> dict[str, torch.Tensor]:
    return {name: value.clone() for name, value in module.state_dict().items()}


def _same(module: torch.nn.Module, before: dict[str, torch.Tensor]) -> bool:
    return all(torch.equal(v, before[k]) for k, v in module.state_dict().items())


def _batch() -> dataset.Batch:
    masks = torch.zeros(2, 2, 96, 96, dtype=torch.uint8)
    masks[0, :, 20:50, 10:45] = 255
    masks[1, :, 40:80, 50:90] = 255
    boxes = torch.tensor([[10.0, 20.0, 45.0, 50.0], [50.0, 40.0, 90.0, 80.0]])
    target = {"boxes": boxes, "labels": torch.ones(2, dtype=torch.int64), "masks": masks}
    return torch.randint(0, 255, (2, 3, 96, 96), dtype=torch.uint8), [target, target]


def test_run_survives_unwritable_weights(shards: Path, tmp_path: Path) -> None:
    recipe = replace(
        _recipe(shards, tmp_path), held_minutes=(0, 0, 0), cooling_steps=2, measure_every_s=0,
        stages=(network.Stage.BOXES,),
    )  # fmt: skip
    blocked = tmp_path / "model.safetensors"
    blocked.mkdir()
    with pytest.raises(StorageError):
        train.train_until_stopped(recipe)
    blocked.rmdir()
    assert train.SegmentationTrainer(recipe).finished
    train.train_until_stopped(recipe)
    assert segmentation_state.load_weights(blocked)[1]["progress"]["step"] == 3


@pytest.mark.parametrize("option", ["--real", "--rendered"])
def test_mistyped_folder_is_reported(
    tmp_path: Path, option: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert segmentation.main([option, "nowhere", "--out", str(tmp_path)]) != 0
    assert "nowhere" in capsys.readouterr().err


def test_training_and_cropping_fail_without_images(tmp_path: Path) -> None:
    recipe = _recipe(tmp_path, tmp_path)
    with pytest.raises(InputError, match="Stage 1"):
        train.train_until_stopped(recipe)
    assert not list(dataset.CropStream(recipe.sources, recipe.crop, 1, 0))


def test_boxes_are_learned_without_masks(shards: Path, tmp_path: Path) -> None:
    run = train.SegmentationTrainer(_recipe(shards, tmp_path))
    masks, boxes = _weights(run.model.masks), _weights(run.model.box_heads)
    losses = run.step(_batch())
    assert "loss_mask" not in losses
    assert _same(run.model.masks, masks)
    assert not _same(run.model.box_heads, boxes)


def test_small_dataset_trains_only_the_heads(shards: Path, tmp_path: Path) -> None:
    run = train.SegmentationTrainer(replace(_recipe(shards, tmp_path), keep_features=True))
    heads = _weights(run.model.box_heads)
    kept = {name: _weights(getattr(run.model, name)) for name in ("backbone", "masks")}
    run.step(_batch())
    assert not _same(run.model.box_heads, heads)
    assert all(_same(getattr(run.model, name), before) for name, before in kept.items())


def test_occluded_label_regions_give_no_loss() -> None:
    torch.manual_seed(4)
    model = network.FruitletMaskRCNN(SHAPE)
    images, targets = train.as_floats(_batch())
    for target in targets:
        target["masks"][:, 1] = 0.0
    loss = sum(model.compute_losses(images, targets, network.Stage.MASKS).values())
    torch.as_tensor(loss).backward()  # type: ignore[no-untyped-call]
    taught = model.masks.out.weight.grad
    assert taught is not None
    visible, whole = taught.abs().sum(dim=(1, 2, 3))
    assert visible > 0 and whole == 0


def test_mask_stage_trains_boxes_at_a_low_rate(shards: Path, tmp_path: Path) -> None:
    run = train.SegmentationTrainer(_recipe(shards, tmp_path))
    run.start_stage(network.Stage.ALL)
    masks, features = _weights(run.model.masks), _weights(run.model.backbone)
    losses = run.step(_batch())
    assert losses["loss_mask"] > 0
    assert not _same(run.model.masks, masks)
    after = _weights(run.model.backbone)
    assert torch.equal(after["conv1.weight"], features["conv1.weight"])
    assert not _same(run.model.backbone, features)
    rates = {id(p): group["lr"] for group in run.optimizer.param_groups for p in group["params"]}
    fast, slow = (
        {rates[id(p)] for p in part.parameters()} for part in (run.model.masks, run.model.box_heads)
    )
    assert max(slow) == pytest.approx(train.SLOW_RATE_FRACTION * min(fast))


def test_mask_only_stage_freezes_everything_else(shards: Path, tmp_path: Path) -> None:
    run = train.SegmentationTrainer(_recipe(shards, tmp_path))
    run.start_stage(network.Stage.MASKS)
    parts = {name: _weights(getattr(run.model, name)) for name in ("backbone", "rpn", "box_heads")}
    masks = _weights(run.model.masks)
    assert set(run.step(_batch())) == {
        "loss_mask",
        "loss_width",
        "loss_certainty",
        "loss_background",
    }
    assert all(_same(getattr(run.model, name), before) for name, before in parts.items())
    assert not _same(run.model.masks, masks)


def _trained(run: train.SegmentationTrainer, steps: int) -> None:
    """Train up to this step on separate images."""
    stream = run.stream()
    while run.progress.step < steps:
        run.step(next(stream))
    run.save()


def test_run_resumes_where_it_stopped(shards: Path, tmp_path: Path) -> None:
    first = train.SegmentationTrainer(_recipe(shards, tmp_path))
    _trained(first, 3)
    again = train.SegmentationTrainer(_recipe(shards, tmp_path))
    assert again.progress.step == 3
    assert again.progress.samples == 6
    assert _same(again.model, _weights(first.model))
    assert _same(again.average, _weights(first.average))
    old, new = first.optimizer.state_dict(), again.optimizer.state_dict()
    assert len(new["state"]) == len(old["state"]) > 0
    _trained(again, 5)
    assert again.progress.samples == 10
    again.validate()
    (line,) = map(json.loads, (tmp_path / "log.jsonl").read_text().splitlines())
    assert line["quality"]["rendered"]["recall"] >= 0


@pytest.mark.parametrize(
    ("step", "cooling_from", "share"),
    [(0, None, 0.01), (99, None, 1.0), (5000, None, 1.0), (1100, 1000, 0.8), (1500, 1000, 0.01)],
)
def test_learning_rate_warms_up_holds_and_decays(
    step: int, cooling_from: int | None, share: float
) -> None:
    progress = segmentation_state.Progress(step_in_stage=step, cooling_from_step=cooling_from)
    assert train.compute_rate_factor(progress, 500) == pytest.approx(share)


def test_learning_rate_decays_when_validation_plateaus(shards: Path, tmp_path: Path) -> None:
    run = train.SegmentationTrainer(replace(_recipe(shards, tmp_path), patience=2))
    for figure in (0.5, 0.6, 0.58, 0.0):
        run.record_validation(figure)
        assert run.progress.cooling_from_step is None
    run.progress.step_in_stage = 700
    run.record_validation(0.59)
    assert run.progress.cooling_from_step == 700
    assert run.progress.best == 0.6


def test_stage_ends_after_its_learning_rate_decays(shards: Path, tmp_path: Path) -> None:
    recipe = replace(_recipe(shards, tmp_path), cooling_steps=2)
    run = train.SegmentationTrainer(recipe)
    run.progress.cooling_from_step = 0
    run.progress.best = 0.7
    run.step(_batch())
    run.advance_stage()
    assert run.progress.stage == 1
    run.step(_batch())
    run.advance_stage()
    assert (run.progress.stage, run.progress.step_in_stage, run.progress.step) == (2, 0, 2)
    assert run.progress.best < 0
    for finished in (False, True):
        run.progress.cooling_from_step = 0
        run.progress.step_in_stage = 2
        run.advance_stage()
        assert run.finished == finished


def test_fine_tuning_keeps_the_normalization_statistics(shards: Path, tmp_path: Path) -> None:
    start = tmp_path / "start.safetensors"
    segmentation_state.save_weights(network.FruitletMaskRCNN(SHAPE), {}, start)
    run = train.SegmentationTrainer(replace(_recipe(shards, tmp_path), start=start))
    before = {k: v.clone() for k, v in run.model.named_buffers()}
    run.step(_batch())
    assert all(torch.equal(v, before[k]) for k, v in run.model.named_buffers())


def test_photographs_with_boxes_alone_train_no_masks(shards: Path, tmp_path: Path) -> None:
    run = train.SegmentationTrainer(_recipe(shards, tmp_path))
    run.start_stage(network.Stage.ALL)
    images, targets = _batch()
    boxed = [{**t, "masks": t["masks"][:0]} for t in targets]
    losses = run.step((images, boxed))
    assert losses["loss_mask"] == 0
    assert losses["loss_classifier"] > 0


def test_anchors_on_ignored_fruitlets_are_not_penalized() -> None:
    model = network.FruitletMaskRCNN(SHAPE)
    anchors = torch.tensor(
        [[10.0, 10, 40, 40], [60, 60, 90, 90], [62, 62, 88, 88], [100, 0, 130, 30]]
    )
    target = {"boxes": anchors[:2], "labels": torch.tensor([1, -1])}
    labels, _ = model.rpn.assign_targets_to_anchors([anchors], [target])
    assert labels[0].tolist() == [1.0, -1.0, -1.0, 0.0]
    matched, classes = model.box_heads.assign_targets_to_proposals(
        [anchors], [target["boxes"]], [target["labels"]]
    )
    assert classes[0].tolist() == [1, -1, -1, 0]
    assert int(matched[0][0]) == 0


def test_an_image_with_ignored_fruitlets_only_trains() -> None:
    model = network.FruitletMaskRCNN(SHAPE)
    target = {
        "boxes": torch.tensor([[10.0, 10, 40, 40]]),
        "labels": torch.tensor([-1]),
        "masks": torch.zeros(0, 2, 96, 96),
    }
    losses = model.compute_losses(torch.rand(1, 3, 96, 96) * 255, [target], network.Stage.ALL)
    assert all(bool(torch.isfinite(loss)) for loss in losses.values())
    assert float(losses["loss_mask"]) == 0.0


def test_ignored_boxes_also_apply_to_boxes_inside_them() -> None:
    boxes = torch.tensor([[2.0, 2, 6, 6], [50, 50, 60, 60]])
    ignored = torch.tensor([[0.0, 0, 40, 40]])
    assert ignore.overlaps_ignored(boxes, ignored).tolist() == [True, False]
    assert ignore.overlaps_ignored(boxes, ignored[:0]).tolist() == [False, False]


@pytest.fixture(scope="module")
def graph() -> conversion.FruitletGraph:
    torch.manual_seed(3)
    return conversion.FruitletGraph(network.FruitletMaskRCNN(SHAPE).eval())


def _images(*sizes: tuple[int, int]) -> list[torch.Tensor]:
    torch.manual_seed(0)
    return [torch.rand(3, *size) * 255 for size in sizes]


def test_onnx_agrees_on_every_size(graph: conversion.FruitletGraph, tmp_path: Path) -> None:
    path = tmp_path / "s.onnx"
    conversion.write_onnx(graph, path)
    worst = conversion.check_parity(graph, path, _images((128, 128), (97, 161), (33, 40)))
    assert worst["boxes_px"] < 0.01
    (found,) = conversion.run_exported(path, _images((128, 128)))
    assert len(found[0]) > 0
    assert found[3].shape == (len(found[0]), 2, 16, 16)
    sides = found[0][:, 2:] - found[0][:, :2]
    grown = found[2][:, 2:] - found[2][:, :2]
    assert np.allclose(grown, sides * SHAPE.mask.growth, atol=1e-3)


def test_onnx_appends_extra_boxes(graph: conversion.FruitletGraph, tmp_path: Path) -> None:
    path, (image,) = tmp_path / "s.onnx", _images((97, 161))
    conversion.write_onnx(graph, path)
    boxes = torch.tensor([[5.0, 6.0, 40.0, 44.0], [-8.0, 30.0, 90.0, 120.0], [70, 9, 92, 31]])
    (plain,) = conversion.run_exported(path, [image])
    inputs = {"image": image.numpy(), "extra_boxes": boxes.numpy()}
    extended = OnnxModel(path, SIGNATURE).run(inputs).values()
    with torch.no_grad():
        expected = graph(image, boxes)
    for before, after, wanted in zip(plain, extended, expected, strict=True):
        assert np.allclose(after[:-3], before, atol=1e-4)
        assert np.allclose(after[-3:], wanted[-3:].numpy(), atol=0.02)


def test_onnx_without_detections(tmp_path: Path) -> None:
    model = network.FruitletMaskRCNN(SHAPE).eval()
    with torch.no_grad():
        model.box_heads.box_predictor.cls_score.bias.copy_(torch.tensor([30.0, -30.0]))
    path = tmp_path / "s.onnx"
    conversion.write_onnx(conversion.FruitletGraph(model), path)
    (found,) = conversion.run_exported(path, _images((64, 96)))
    assert [v.shape for v in found] == [(0, 4), (0,), (0, 4), (0, 2, 16, 16), (0,), (0,)]


def test_manifest_keeps_the_other_role(
    graph: conversion.FruitletGraph, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # On synthetic fruit, an untrained network's scores tie within rounding error.
    monkeypatch.setattr(conversion, "draw_parity_images", lambda: _images((128, 128)))
    (tmp_path / "manifest.json").write_text('{"schema": 1, "stereo": {"file": "x.onnx"}}')
    weights = tmp_path / "model.safetensors"
    segmentation_state.save_weights(graph.model, {"quality": {"recall": 0.5}}, weights)
    assert conversion.main([str(weights), "--out", str(tmp_path)]) == 0
    manifest = json.loads((tmp_path / "manifest.json").read_text())
    assert manifest["stereo"] == {"file": "x.onnx"}
    assert manifest["segmentation"]["quality"] == {"recall": 0.5}
    assert len(manifest["segmentation"]["sha256"]) == 64


def test_unwritable_checkpoint_is_reported_and_run_continues(
    shards: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    run = train.SegmentationTrainer(_recipe(shards, tmp_path))
    (tmp_path / "gone").write_text("a file")
    run.checkpoint = tmp_path / "gone" / "last.pt"
    run.save()
    assert "The checkpoint could not be written" in capsys.readouterr().err
    run.step(_batch())
    assert run.progress.step == 1


def test_shipped_weights_can_be_fine_tuned(shards: Path, tmp_path: Path) -> None:
    start = Path(__file__).parents[2] / "export" / "weights" / "segmentation.safetensors"
    run = train.SegmentationTrainer(
        replace(
            _recipe(shards, tmp_path),
            start=start,
            stages=(network.Stage.ALL, network.Stage.MASKS),
        )
    )
    before = _weights(run.model.backbone)
    losses = run.step(_batch())
    assert all(np.isfinite(loss) for loss in losses.values())
    assert not _same(run.model.backbone, before)
