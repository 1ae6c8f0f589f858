"""Parsing of the settings that Detectron2 stores in `config.yaml`."""

import ast
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from fieldcam.errors import InputError

Document = dict[str, Any]
LEVELS = 5
"""The number of pyramid levels that produce proposals: p2 to p6."""
MAX_BASES = 8
"""The maximum depth of `_BASE_` inheritance."""

DEFAULTS: dict[str, Any] = {
    "INPUT.FORMAT": "BGR",
    "INPUT.MAX_SIZE_TEST": 1333,
    "INPUT.MIN_SIZE_TEST": 800,
    "MODEL.ANCHOR_GENERATOR.ASPECT_RATIOS": [[0.5, 1.0, 2.0]],
    "MODEL.ANCHOR_GENERATOR.SIZES": [[32, 64, 128, 256, 512]],
    "MODEL.PIXEL_MEAN": [103.53, 116.28, 123.675],
    "MODEL.PIXEL_STD": [1.0, 1.0, 1.0],
    "MODEL.RESNETS.STRIDE_IN_1X1": True,
    "MODEL.ROI_BOX_HEAD.BBOX_REG_WEIGHTS": [10.0, 10.0, 5.0, 5.0],
    "MODEL.ROI_BOX_HEAD.POOLER_RESOLUTION": 14,
    "MODEL.ROI_BOX_HEAD.POOLER_SAMPLING_RATIO": 0,
    "MODEL.ROI_HEADS.NMS_THRESH_TEST": 0.5,
    "MODEL.ROI_HEADS.SCORE_THRESH_TEST": 0.05,
    "MODEL.ROI_MASK_HEAD.POOLER_RESOLUTION": 14,
    "MODEL.ROI_MASK_HEAD.POOLER_SAMPLING_RATIO": 0,
    "MODEL.RPN.BBOX_REG_WEIGHTS": [1.0, 1.0, 1.0, 1.0],
    "MODEL.RPN.NMS_THRESH": 0.7,
    "MODEL.RPN.POST_NMS_TOPK_TEST": 1000,
    "MODEL.RPN.PRE_NMS_TOPK_TEST": 6000,
    "TEST.DETECTIONS_PER_IMAGE": 100,
}
"""Detectron2's defaults for settings that a configuration omits."""

REQUIRED: dict[str, tuple[Any, Any]] = {
    "MODEL.BACKBONE.NAME": ("build_resnet_backbone", "build_resnet_fpn_backbone"),
    "MODEL.ANCHOR_GENERATOR.OFFSET": (0.0, 0.0),
    "MODEL.FPN.FUSE_TYPE": ("sum", "sum"),
    "MODEL.META_ARCHITECTURE": ("GeneralizedRCNN", "GeneralizedRCNN"),
    "MODEL.RESNETS.RES5_DILATION": (1, 1),
    "MODEL.ROI_BOX_HEAD.POOLER_TYPE": ("ROIAlignV2", "ROIAlignV2"),
    "MODEL.ROI_HEADS.NAME": ("Res5ROIHeads", "StandardROIHeads"),
    "MODEL.ROI_MASK_HEAD.POOLER_TYPE": ("ROIAlignV2", "ROIAlignV2"),
}
"""For each setting, Detectron2's default and the only supported value."""


@dataclass(frozen=True, slots=True)
class Pooling:
    """The RoIAlign settings of one head."""

    cells: int
    samples: int
    """Samples per cell and axis, or 0 for one per pixel of the cell."""


@dataclass(frozen=True, slots=True)
class Detectron2Config:
    """The architecture and inference settings that the weights do not contain."""

    bgr: bool
    pixel_mean: tuple[float, ...]
    """In the network's channel order, on a scale of 0 to 255."""
    pixel_sd: tuple[float, ...]
    shortest_side_px: int
    """The length to which an image's shorter side is resized."""
    longest_side_px: int
    """The limit on the longer side after resizing."""
    stride_in_1x1: bool
    anchor_sizes_px: tuple[tuple[float, ...], ...]
    """The anchor sizes for each pyramid level."""
    anchor_ratios: tuple[tuple[float, ...], ...]
    """The height-to-width ratios for each pyramid level."""
    proposals_per_level: int
    proposals: int
    proposal_overlap: float
    proposal_weights: tuple[float, ...]
    box_weights: tuple[float, ...]
    boxes: Pooling
    masks: Pooling
    min_score: float
    overlap: float
    detections: int


def read_config(path: Path) -> Detectron2Config:
    """Read a configuration, merging its base files and Detectron2's defaults.

    Raises:
        InputError: If a file is unreadable or describes an unsupported network.
    """
    settings = _flatten(_load_with_bases(path, MAX_BASES))
    for name, (default, supported) in REQUIRED.items():
        if (found := settings.get(name, default)) != supported:
            raise InputError(f"{path} sets {name} to {found}, but only {supported} is supported.")
    try:
        return _parse_config(DEFAULTS | settings)
    except (TypeError, ValueError) as error:
        raise InputError(f"{path} has an invalid value: {error}.") from error


def _parse_config(settings: Mapping[str, Any]) -> Detectron2Config:
    roi = "MODEL.ROI_HEADS."
    rpn = "MODEL.RPN."
    return Detectron2Config(
        bgr=("RGB", "BGR").index(settings["INPUT.FORMAT"]) == 1,
        pixel_mean=_to_floats(settings["MODEL.PIXEL_MEAN"]),
        pixel_sd=_to_floats(settings["MODEL.PIXEL_STD"]),
        shortest_side_px=int(settings["INPUT.MIN_SIZE_TEST"]),
        longest_side_px=int(settings["INPUT.MAX_SIZE_TEST"]),
        stride_in_1x1=bool(settings["MODEL.RESNETS.STRIDE_IN_1X1"]),
        anchor_sizes_px=_expand_to_levels(settings["MODEL.ANCHOR_GENERATOR.SIZES"]),
        anchor_ratios=_expand_to_levels(settings["MODEL.ANCHOR_GENERATOR.ASPECT_RATIOS"]),
        proposals_per_level=int(settings[rpn + "PRE_NMS_TOPK_TEST"]),
        proposals=int(settings[rpn + "POST_NMS_TOPK_TEST"]),
        proposal_overlap=float(settings[rpn + "NMS_THRESH"]),
        proposal_weights=_to_floats(settings[rpn + "BBOX_REG_WEIGHTS"]),
        box_weights=_to_floats(settings["MODEL.ROI_BOX_HEAD.BBOX_REG_WEIGHTS"]),
        boxes=_parse_pooling(settings, "MODEL.ROI_BOX_HEAD."),
        masks=_parse_pooling(settings, "MODEL.ROI_MASK_HEAD."),
        min_score=float(settings[roi + "SCORE_THRESH_TEST"]),
        overlap=float(settings[roi + "NMS_THRESH_TEST"]),
        detections=int(settings["TEST.DETECTIONS_PER_IMAGE"]),
    )


def _parse_pooling(settings: Mapping[str, Any], head: str) -> Pooling:
    names = "POOLER_RESOLUTION", "POOLER_SAMPLING_RATIO"
    return Pooling(*(int(settings[head + name]) for name in names))


def _to_floats(values: Sequence[Any]) -> tuple[float, ...]:
    return tuple(float(value) for value in values)


def _expand_to_levels(values: Sequence[Any]) -> tuple[tuple[float, ...], ...]:
    """Return one tuple per level, repeating a single or flat list for all levels."""
    lists = values if isinstance(values[0], Sequence) else [values]
    each = tuple(_to_floats(one) for one in lists) * (LEVELS if len(lists) == 1 else 1)
    if len(each) != LEVELS:
        raise ValueError(f"anchors for {len(each)} levels, not {LEVELS}")
    return each


def _load_with_bases(path: Path, bases_left: int) -> Document:
    document = _load_yaml(path)
    base = document.pop("_BASE_", None)
    if base is None:
        return document
    if not isinstance(base, str) or not bases_left:
        raise InputError(f"{path} has an invalid or circular chain of _BASE_ configurations.")
    return _deep_merge(_load_with_bases(path.parent / base, bases_left - 1), document)


def _load_yaml(path: Path) -> Document:
    try:
        document = yaml.safe_load(path.read_text("utf-8"))
    except OSError as error:
        raise InputError(
            f"{path} cannot be read: {error.strerror}.",
            "Detectron2 writes config.yaml to its training output folder.",
        ) from error
    except (yaml.YAMLError, ValueError, RecursionError) as error:
        raise InputError(f"{path} is not a Detectron2 YAML configuration.") from error
    if not isinstance(document, dict):
        raise InputError(f"{path} is not a Detectron2 YAML configuration.")
    return document


def _deep_merge(base: Document, document: Document) -> Document:
    merged = dict(base)
    for name, value in document.items():
        below = merged.get(name)
        if isinstance(below, dict) and isinstance(value, dict):
            value = _deep_merge(below, value)
        merged[name] = value
    return merged


def _flatten(document: Document, prefix: str = "") -> dict[str, Any]:
    """Flatten settings to dotted names, parsing Python literals such as "(1, 2)"."""
    found: dict[str, Any] = {}
    for name, value in document.items():
        if isinstance(value, dict):
            found |= _flatten(value, f"{prefix}{name}.")
        else:
            found[f"{prefix}{name}"] = _parse_literal(value) if isinstance(value, str) else value
    return found


def _parse_literal(text: str) -> object:
    try:
        read: object = ast.literal_eval(text)
    except ValueError, SyntaxError:
        return text
    return read
