"""A narrow, untrained Mask R-CNN in Detectron2's checkpoint format."""

import numpy as np
import numpy.typing as npt
from synthetic_weights import Shape, made_weights

BLOCKS = {2: 3, 3: 4, 4: 6, 5: 3}
STEM, WIDTH, PYRAMID, HIDDEN = 8, 8, 16, 32
CLASSES, ANCHORS = 2, 12

LOUDNESS = {
    "stem.conv1.weight": 0.01,
    "conv3.norm.weight": 0.3,
    "anchor_deltas.weight": 0.03,
    "bbox_pred.weight": 0.2,
}
"""These factors give some boxes high scores and keep all of them plausible."""

CONFIG = f"""
INPUT: {{MIN_SIZE_TEST: 1080, MAX_SIZE_TEST: 1440}}
MODEL:
  MASK_ON: true
  BACKBONE: {{NAME: build_resnet_fpn_backbone}}
  RESNETS:
    OUT_FEATURES: [res2, res3, res4, res5]
    STEM_OUT_CHANNELS: {STEM}
    RES2_OUT_CHANNELS: {4 * WIDTH}
    WIDTH_PER_GROUP: {WIDTH}
  FPN: {{IN_FEATURES: [res2, res3, res4, res5], OUT_CHANNELS: {PYRAMID}}}
  ANCHOR_GENERATOR:
    SIZES: [[16, 32, 64, 128]]
  RPN:
    IN_FEATURES: [p2, p3, p4, p5, p6]
    PRE_NMS_TOPK_TEST: 50
    POST_NMS_TOPK_TEST: 40
  ROI_HEADS:
    NAME: StandardROIHeads
    IN_FEATURES: [p2, p3, p4, p5]
    NUM_CLASSES: {CLASSES}
    SCORE_THRESH_TEST: 0.4
    NMS_THRESH_TEST: 0.3
  ROI_BOX_HEAD:
    NAME: FastRCNNConvFCHead
    NUM_FC: 2
    FC_DIM: {HIDDEN}
    POOLER_RESOLUTION: 7
    BBOX_REG_WEIGHTS: "(8.0, 8.0, 4.0, 4.0)"
  ROI_MASK_HEAD: {{NUM_CONV: 4, CONV_DIM: {PYRAMID}}}
"""
"""The paper's configuration: all anchor sizes on every level, and full-size images."""


def detectron2_weights() -> dict[str, npt.NDArray[np.float32]]:
    """Return the weight arrays under Detectron2's names."""
    return made_weights(_shapes(), LOUDNESS)


def _shapes() -> dict[str, Shape]:
    shapes = _normed("backbone.bottom_up.stem.conv1", (STEM, 3, 7, 7))
    inputs = STEM
    for stage, blocks in BLOCKS.items():
        width = WIDTH * 2 ** (stage - 2)
        for block in range(blocks):
            name = f"backbone.bottom_up.res{stage}.{block}."
            if not block:
                shapes |= _normed(f"{name}shortcut", (4 * width, inputs, 1, 1))
            shapes |= _normed(f"{name}conv1", (width, inputs, 1, 1))
            shapes |= _normed(f"{name}conv2", (width, width, 3, 3))
            shapes |= _normed(f"{name}conv3", (4 * width, width, 1, 1))
            inputs = 4 * width
        shapes |= _biased(f"backbone.fpn_lateral{stage}", (PYRAMID, inputs, 1, 1))
        shapes |= _biased(f"backbone.fpn_output{stage}", (PYRAMID, PYRAMID, 3, 3))
    return shapes | _heads()


def _heads() -> dict[str, Shape]:
    rpn, box, mask = (
        "proposal_generator.rpn_head.",
        "roi_heads.box_",
        "roi_heads.mask_head.",
    )
    shapes = _biased(f"{rpn}conv", (PYRAMID, PYRAMID, 3, 3))
    shapes |= _biased(f"{rpn}objectness_logits", (ANCHORS, PYRAMID, 1, 1))
    shapes |= _biased(f"{rpn}anchor_deltas", (4 * ANCHORS, PYRAMID, 1, 1))
    shapes |= _biased(f"{box}head.fc1", (HIDDEN, 49 * PYRAMID))
    shapes |= _biased(f"{box}head.fc2", (HIDDEN, HIDDEN))
    shapes |= _biased(f"{box}predictor.cls_score", (CLASSES + 1, HIDDEN))
    shapes |= _biased(f"{box}predictor.bbox_pred", (4 * CLASSES, HIDDEN))
    for number in range(1, 5):
        shapes |= _biased(f"{mask}mask_fcn{number}", (PYRAMID, PYRAMID, 3, 3))
    shapes |= _biased(f"{mask}deconv", (PYRAMID, PYRAMID, 2, 2))
    return shapes | _biased(f"{mask}predictor", (CLASSES, PYRAMID, 1, 1))


def _biased(name: str, shape: Shape) -> dict[str, Shape]:
    return {f"{name}.weight": shape, f"{name}.bias": shape[:1]}


def _normed(name: str, shape: Shape) -> dict[str, Shape]:
    parts = ("weight", "bias", "running_mean", "running_var")
    return {f"{name}.weight": shape} | {f"{name}.norm.{part}": shape[:1] for part in parts}
