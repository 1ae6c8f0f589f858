"""Rebuilding of a torchvision Mask R-CNN from its weights and constructor arguments."""

from collections.abc import Mapping
from pathlib import Path
from typing import Annotated

import msgspec
from torch import Tensor, nn
from torchvision.models.detection import MaskRCNN, maskrcnn_resnet50_fpn_v2
from torchvision.models.detection.anchor_utils import AnchorGenerator
from torchvision.models.detection.backbone_utils import resnet_fpn_backbone
from torchvision.models.detection.rpn import RPNHead

from fieldcam._util.text import format_count
from fieldcam.errors import InputError

BACKBONES = {4: "resnet18", 12: "resnet34", 18: "resnet50", 69: "resnet101", 108: "resnet152"}
"""Backbone names, keyed by the number of convolutions in the third stage."""
Positive = Annotated[float, msgspec.Meta(gt=0)]
Count = Annotated[int, msgspec.Meta(gt=0)]
Level = tuple[Positive, ...]


class Arguments(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The network's constructor arguments, with torchvision's names and defaults."""

    anchor_sizes: tuple[Level, Level, Level, Level, Level] = ((32,), (64,), (128,), (256,), (512,))
    aspect_ratios: Level = (0.5, 1.0, 2.0)
    min_size: Count = 800
    max_size: Count = 1333
    image_mean: tuple[float, float, float] = (0.485, 0.456, 0.406)
    image_std: tuple[Positive, Positive, Positive] = (0.229, 0.224, 0.225)
    rpn_pre_nms_top_n_test: Count = 1000
    rpn_post_nms_top_n_test: Count = 1000
    rpn_nms_thresh: Positive = 0.7
    box_score_thresh: Annotated[float, msgspec.Meta(ge=0, lt=1)] = 0.05
    box_nms_thresh: Positive = 0.5
    box_detections_per_img: Count = 100


def read_arguments(path: Path) -> Arguments:
    """Read the arguments from a YAML file, raising InputError if it is invalid."""
    try:
        return msgspec.yaml.decode(path.read_bytes(), type=Arguments)
    except OSError as error:
        raise InputError(f"{path} cannot be read: {error.strerror}.") from error
    except msgspec.DecodeError as error:
        raise InputError(
            f"{path} is not a valid torchvision configuration: {' '.join(str(error).split())}.",
            f"The allowed keys are {', '.join(Arguments.__struct_fields__)}.",
        ) from error


def build_torchvision(
    weights: Mapping[str, Tensor], arguments: Arguments, from_coco: bool
) -> MaskRCNN:
    """Build the network in evaluation mode.

    Raises:
        LookupError: If a required parameter is missing or the backbone is unknown.
        RuntimeError: If the weights do not fit the network.
    """
    kwargs = msgspec.structs.asdict(arguments)
    sizes = kwargs.pop("anchor_sizes")
    ratios = kwargs.pop("aspect_ratios")
    kwargs["num_classes"] = len(weights["roi_heads.box_predictor.cls_score.bias"])
    if "rpn.head.conv.1.0.weight" in weights:
        model = maskrcnn_resnet50_fpn_v2(weights=None, weights_backbone=None, **kwargs)
    else:
        name = BACKBONES[
            sum(n.startswith("backbone.body.layer3.") and ".conv" in n for n in weights)
        ]
        body = resnet_fpn_backbone(backbone_name=name, weights=None, norm_layer=nn.BatchNorm2d)
        model = MaskRCNN(body, **kwargs)
    anchors = AnchorGenerator(sizes, (ratios,) * len(sizes))
    _set_anchors(model, anchors, anchor_count=len(weights["rpn.head.cls_logits.bias"]))
    model.load_state_dict(weights)
    if from_coco:
        for norm in model.backbone.modules():
            if isinstance(norm, nn.BatchNorm2d):
                norm.eps = 0.0
    return model.eval()


def _set_anchors(model: MaskRCNN, anchors: AnchorGenerator, anchor_count: int) -> None:
    if other := set(anchors.num_anchors_per_location()) - {anchor_count}:
        raise InputError(
            f"The network has {format_count(anchor_count, 'anchor')} per location,"
            f" not {min(other)}.",
            "Set its anchor_sizes and aspect_ratios in a file passed to --config.",
        )
    model.rpn.anchor_generator = anchors
    model.rpn.head = RPNHead(model.backbone.out_channels, anchor_count, len(model.rpn.head.conv))
