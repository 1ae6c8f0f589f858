"""Conversion of Detectron2 and torchvision Mask R-CNN checkpoints for use in the app."""

import json
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch
from numpy.typing import NDArray
from synthetic_detectron2 import CONFIG, detectron2_weights
from synthetic_weights import make_test_image

from export.__main__ import main
from export.convert import mask_rcnn as conversion
from export.convert import mask_rcnn_graph as graphs
from export.convert import segmentation as networks
from export.models.detectron2 import config as configs
from fieldcam.errors import ExitCode, InputError
from fieldcam.types import Region
from fieldcam.vision.model_registry import NetworkRole, add_model
from fieldcam.vision.segmentation import resample

pytestmark = pytest.mark.export

GOLDEN = json.loads((Path(__file__).parents[1] / "golden" / "detectron2.json").read_text())
"""Detectron2's detections on the test image."""


@pytest.fixture(scope="module")
def trained(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A checkpoint and its configuration file, as Detectron2 saves them."""
    folder = tmp_path_factory.mktemp("output")
    weights = {name: torch.from_numpy(value) for name, value in detectron2_weights().items()}
    torch.save({"model": weights, "iteration": 9999}, folder / "model_final.pth")
    (folder / "config.yaml").write_text(CONFIG)
    return folder / "model_final.pth"


def detectron2_found(kind: int) -> list[NDArray[Any]]:
    """Return Detectron2's detections of some classes in the graph's output format."""
    kept = np.equal(GOLDEN["classes"], kind)
    boxes = np.array(GOLDEN["boxes_px"])[kept]
    bits = np.array([list(bytes.fromhex(each)) for each in GOLDEN["masks"]], np.uint8)
    masks = np.unpackbits(bits, axis=1).reshape(-1, 1, 28, 28)[kept]
    return [boxes, np.array(GOLDEN["scores"])[kept], boxes, masks - 0.5]


def test_detections_match_detectron2(
    trained: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    command = [str(trained), str(tmp_path), "--classes", "leaf,apple", "--fruitlet", "apple"]
    assert main(["import-mask-rcnn", *command]) == ExitCode.OK
    assert "matches PyTorch, " in capsys.readouterr().out
    added = add_model(NetworkRole.SEGMENTATION, tmp_path / "segmentation.onnx", tmp_path / "data")
    assert (added.metadata["score_threshold"], added.metadata["scale"]) == (0.4, 1.0)
    (found,) = networks.run_exported(
        networks.Graph(), added.path, [torch.from_numpy(make_test_image(160, 224))]
    )
    found[3] = found[3][:, :, 1:-1, 1:-1]
    source = detectron2_found(1)
    assert len(found[0]) == len(source[0])
    agreement = graphs.compare_outputs(source, found)
    assert agreement.box_px < 2e-3
    assert agreement.score < 1e-4
    assert agreement.mask_overlap > 0.99


def test_mask_edges_match_detectron2() -> None:
    places = (torch.arange(28) + 0.5) / 14 - 1
    from_center = torch.hypot(*torch.meshgrid(places, places, indexing="ij"))
    logits = 20 * (0.97 - from_center)[None, None]
    box = torch.tensor([[5.3, 4.8, 64.9, 85.6]])
    (window,), (wider,) = (each.numpy() for each in graphs.pad_masks(box, logits))
    mine = resample(wider[0], window.tolist(), Region(0, 0, 72, 96)) > 0
    # Detectron2 samples probabilities at pixel centers inside the box, and zero outside.
    x = (torch.arange(72) + 0.5 - 5.3) / 59.6 * 2 - 1
    y = (torch.arange(96) + 0.5 - 4.8) / 80.8 * 2 - 1
    grid = torch.stack(torch.meshgrid(x, y, indexing="xy"), dim=-1)[None]
    pasted = torch.nn.functional.grid_sample(logits.sigmoid(), grid, align_corners=False)
    theirs = pasted[0, 0].numpy() >= 0.5
    assert (mine & theirs).sum() / (mine | theirs).sum() > 0.99


def test_torchvision_with_custom_anchors_and_normalization(tmp_path: Path) -> None:
    from torchvision.models.detection import MaskRCNN
    from torchvision.models.detection.anchor_utils import AnchorGenerator
    from torchvision.models.detection.backbone_utils import resnet_fpn_backbone

    torch.manual_seed(1)
    body = resnet_fpn_backbone(backbone_name="resnet34", weights=None)
    sizes = [[side, 1.5 * side] for side in (8, 16, 32, 64, 128)]
    own = {"min_size": 160, "image_std": [50, 50, 50], "rpn_post_nms_top_n_test": 20}
    source = MaskRCNN(body, 2, rpn_anchor_generator=AnchorGenerator(sizes, [[1]] * 5), **own)
    path, config = tmp_path / "mine.pth", tmp_path / "mine.yaml"
    torch.save(source.state_dict(), path)
    with pytest.raises(InputError, match="2 anchors per location, not 3"):
        conversion.load_network(path, None, from_coco=False)
    config.write_text("anchors: 8")
    with pytest.raises(InputError, match="allowed keys are anchor_sizes"):
        conversion.load_network(path, config, from_coco=False)
    config.write_text(json.dumps({"anchor_sizes": sizes, "aspect_ratios": [1], **own}))
    graph = graphs.StockGraph(conversion.load_network(path, config, from_coco=False))
    image = torch.from_numpy(make_test_image(160, 224))
    with torch.no_grad():
        ours, theirs = graph(image)[0], source.eval()([image / 255])[0]["boxes"]
    assert len(theirs) and torch.allclose(ours, theirs, atol=0.01)


def test_detections_match_torchvision(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    from torchvision.models.detection import MaskRCNN
    from torchvision.models.detection.backbone_utils import resnet_fpn_backbone

    torch.manual_seed(1)
    body = resnet_fpn_backbone(
        backbone_name="resnet18", weights=None, norm_layer=torch.nn.BatchNorm2d
    )
    source = MaskRCNN(body, num_classes=2, min_size=160, max_size=224).eval()
    torch.save(source.state_dict(), tmp_path / "mine.pth")
    image = torch.from_numpy(make_test_image(160, 224))
    network = conversion.load_network(tmp_path / "mine.pth", None, from_coco=False)
    for model in (source, network):  # A thousand proposals would be slow.
        model.rpn._post_nms_top_n = {"testing": 20}
    with torch.no_grad():
        (theirs,) = source([image / 255])
        boxes, scores, _, _ = graphs.StockGraph(network)(image)
    assert len(boxes) == len(theirs["boxes"]) > 0
    assert torch.allclose(boxes, theirs["boxes"], atol=1e-3)
    assert torch.allclose(scores, theirs["scores"], atol=1e-5)
    assert conversion.compute_input_scale(network) == pytest.approx(800 / 1080)
    graph = graphs.StockGraph(network)
    networks.write_onnx(graph, tmp_path / "mine.onnx")
    agreement = graphs.measure_agreement(graph, tmp_path / "mine.onnx", [image])
    assert agreement.is_within_limits
    assert agreement.fruitlets

    # A tie moves boxes in one image, whereas a faulty graph moves them in all.
    forward = graph.forward
    is_faulty = False

    def move_boxes(**inputs: torch.Tensor) -> networks.Outputs:
        found, *others = forward(**inputs)
        if is_faulty or torch.equal(inputs["image"], image):
            found += 0.2
        return found, *others

    monkeypatch.setattr(graph, "forward", move_boxes)
    assert graphs.measure_agreement(graph, tmp_path / "mine.onnx", [image]).is_within_limits
    is_faulty = True
    assert not graphs.measure_agreement(graph, tmp_path / "mine.onnx", [image]).is_within_limits


@pytest.mark.parametrize(
    ("kinds", "names", "fruitlets", "numbers"),
    [
        (1, (), (), [1]),
        (3, ("tag", "front", "back"), ("front", "back"), [2, 3]),
        (3, ("tag", "apple", "leaf"), ("apple",), [2]),
    ],
)
def test_fruitlets_are_found_among_the_classes(
    kinds: int, names: tuple[str, ...], fruitlets: tuple[str, ...], numbers: list[int]
) -> None:
    assert conversion.find_fruitlet_classes(kinds, names, fruitlets) == numbers


@pytest.mark.parametrize(
    ("names", "fruitlets", "sentence"),
    [
        ((), (), "has 2 classes, but --classes lists 0"),
        (("apple",), ("apple",), "has 2 classes, but --classes lists 1"),
        (("apple", "leaf"), (), "one or more of apple, leaf."),
        (("apple", "leaf"), ("aple",), "one or more of apple, leaf, not aple."),
    ],
)
def test_ambiguous_classes_require_a_choice(
    names: tuple[str, ...], fruitlets: tuple[str, ...], sentence: str
) -> None:
    with pytest.raises(InputError, match=sentence):
        conversion.find_fruitlet_classes(2, names, fruitlets)


def test_configuration_can_inherit_from_another(tmp_path: Path) -> None:
    (tmp_path / "base.yaml").write_text(CONFIG)
    (tmp_path / "mine.yaml").write_text(
        "_BASE_: base.yaml\nMODEL: {ROI_HEADS: {NMS_THRESH_TEST: 0.45}}\nINPUT: {FORMAT: RGB}\n"
    )
    config = configs.read_config(tmp_path / "mine.yaml")
    assert (config.overlap, config.min_score, config.bgr) == (0.45, 0.4, False)
    assert list(config.box_weights) == [8, 8, 4, 4]
    assert config.anchor_sizes_px == ((16, 32, 64, 128),) * 5


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        ("_BASE_: bad.yaml", "circular chain of _BASE_ configurations"),
        ("_BASE_: absent.yaml", r"absent\.yaml cannot be read"),
        ("- 1", "not a Detectron2 YAML configuration"),
        ("a: !!python/object/apply:os.system [ls]", "not a Detectron2 YAML configuration"),
        (CONFIG.replace("StandardROIHeads", "CascadeROIHeads"), "CascadeROIHeads, but only"),
        (CONFIG.replace("[[16, 32, 64, 128]]", "[[16], [32]]"), "anchors for 2 levels"),
        (CONFIG.replace("0.4", "high"), "has an invalid value"),
    ],
)
def test_invalid_configurations_are_reported(tmp_path: Path, text: str, sentence: str) -> None:
    (tmp_path / "bad.yaml").write_text(text)
    with pytest.raises(InputError, match=sentence):
        configs.read_config(tmp_path / "bad.yaml")


def test_weights_of_another_network_are_reported(trained: Path, tmp_path: Path) -> None:
    path, config = tmp_path / "model_final.pth", tmp_path / "mine.yaml"
    weights = torch.load(trained, weights_only=True)["model"]
    other_anchors = CONFIG.replace("[[16, 32, 64, 128]]", "[[32, 64]]")
    for saved, text in (
        (weights | {"roi_heads.keypoint_head.score.bias": torch.zeros(1)}, CONFIG),
        ({"fc.weight": torch.zeros(1)}, CONFIG),
        (weights, other_anchors),
    ):
        torch.save(saved, path)
        config.write_text(text)
        with pytest.raises(InputError, match=r"model_final\.pth does not contain a Mask R-CNN"):
            conversion.load_network(path, config, from_coco=False)
    with pytest.raises(InputError, match=r"config\.yaml cannot be read"):
        conversion.load_network(path, None, from_coco=False)


def test_proposals_move_as_configured(trained: Path, tmp_path: Path) -> None:
    config = tmp_path / "mine.yaml"
    config.write_text(CONFIG.replace("  RPN:\n", "  RPN:\n    BBOX_REG_WEIGHTS: [2, 2, 1, 1]\n"))
    coder = conversion.load_network(trained, config, from_coco=False).rpn.box_coder
    moved = coder.decode_single(torch.tensor([[1.0, 0, 0, 0]]), torch.tensor([[0.0, 0, 10, 10]]))
    assert moved.tolist() == [[5, 0, 15, 10]]


def test_a_network_that_does_not_resize_sees_all_pixels(trained: Path, tmp_path: Path) -> None:
    config = tmp_path / "mine.yaml"
    config.write_text(CONFIG.replace("MIN_SIZE_TEST: 1080", "MIN_SIZE_TEST: 0"))
    assert (
        conversion.compute_input_scale(conversion.load_network(trained, config, from_coco=False))
        == 1
    )


def test_a_threshold_in_percent_is_rejected(
    trained: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    command = [str(trained), str(tmp_path), "--score-threshold", "40"]
    assert main(["import-mask-rcnn", *command]) == ExitCode.BAD_INPUT
    assert "less than 1" in capsys.readouterr().err
