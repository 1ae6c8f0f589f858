"""Detectron2's ResNet-FPN Mask R-CNN, built from the tensors of a checkpoint.

The proposal network and heads come from torchvision. This module gives them Detectron2's anchors,
RoI pooling and class order. Layer widths and depth are inferred from the tensors.
"""

import math
from collections import OrderedDict
from collections.abc import Iterable, Mapping
from itertools import count, takewhile

import torch
from torch import Tensor, nn
from torch.nn import functional as F
from torchvision.models.detection.anchor_utils import AnchorGenerator
from torchvision.models.detection.generalized_rcnn import GeneralizedRCNN
from torchvision.models.detection.roi_heads import RoIHeads
from torchvision.models.detection.rpn import RegionProposalNetwork
from torchvision.models.detection.transform import GeneralizedRCNNTransform
from torchvision.ops import roi_align

from export.models.detectron2.config import Detectron2Config, Pooling

STRIDES = (4, 8, 16, 32, 64)
LEVELS = ("p2", "p3", "p4", "p5", "p6")
CANONICAL_SIDE_PX, CANONICAL_LEVEL = 224, 2
"""The canonical box size, and the level (counted from the finest) that it is pooled from."""
NORM_EPSILON = 1e-5
OBJECTNESS_DIVISOR = 16
"""The divisor that keeps objectness logits from saturating the sigmoid."""
IGNORED_BUFFERS = ("pixel_mean", "pixel_std", "cell_anchors", "num_batches_tracked")
"""Name fragments of buffers that only repeat the configuration or are not needed."""


class UnsupportedNetworkError(ValueError):
    """The weights or configuration describe an unsupported network."""


class LayerFactory:
    """A factory that builds layers from named tensors and tracks the unused ones."""

    def __init__(self, weights: Mapping[str, Tensor]) -> None:
        self._weights = weights
        self._unused = {
            name for name in weights if not any(part in name for part in IGNORED_BUFFERS)
        }

    def has(self, name: str) -> bool:
        """Return whether the checkpoint has a layer with this name."""
        return f"{name}.weight" in self._weights

    def take(self, name: str) -> Tensor:
        """Return a tensor and mark it as used, raising KeyError if it is missing."""
        self._unused.discard(name)
        return self._weights[name].float()

    def build_conv(self, name: str, stride: int = 1, inputs: int | None = None) -> nn.Conv2d:
        """Build a convolution with its frozen norm folded in; `inputs` determines the groups."""
        weight = self.take(f"{name}.weight")
        bias = None
        if self.has(f"{name}.norm"):
            scale, bias, mean, variance = (
                self.take(f"{name}.norm.{part}")
                for part in ("weight", "bias", "running_mean", "running_var")
            )
            scale = scale / torch.sqrt(variance + NORM_EPSILON)
            weight = weight * scale[:, None, None, None]
            bias = bias - mean * scale
        else:
            bias = self.take(f"{name}.bias")
        outputs, of_group, side, _ = weight.shape
        groups = inputs // of_group if inputs else 1
        layer = nn.Conv2d(of_group * groups, outputs, side, stride, side // 2, groups=groups)
        return _load_layer(layer, weight, bias)

    def build_linear(self, name: str) -> nn.Linear:
        """Build a linear layer."""
        weight = self.take(f"{name}.weight")
        return _load_layer(
            nn.Linear(weight.shape[1], len(weight)), weight, self.take(f"{name}.bias")
        )

    def check_all_used(self) -> None:
        """Raise UnsupportedNetworkError if any tensor was not used."""
        if self._unused:
            raise UnsupportedNetworkError(
                f"{len(self._unused)} unknown weights, such as {min(self._unused)}"
            )


def _load_layer[Layer: nn.Module](layer: Layer, weight: Tensor, bias: Tensor) -> Layer:
    layer.load_state_dict({"weight": weight, "bias": bias})
    return layer


class Bottleneck(nn.Module):
    """A residual block of 1x1, 3x3 and 1x1 convolutions."""

    def __init__(self, layers: LayerFactory, name: str, stride: int, stride_in_1x1: bool) -> None:
        super().__init__()
        first, second = (stride, 1) if stride_in_1x1 else (1, stride)
        self.narrow = layers.build_conv(f"{name}.conv1", first)
        self.middle = layers.build_conv(f"{name}.conv2", second, self.narrow.out_channels)
        self.widen = layers.build_conv(f"{name}.conv3")
        project = layers.has(f"{name}.shortcut")
        self.shortcut = layers.build_conv(f"{name}.shortcut", stride) if project else None

    def forward(self, x: Tensor) -> Tensor:
        """Map (N, C, H, W) to (N, C', H / stride, W / stride)."""
        identity = x if self.shortcut is None else self.shortcut(x)
        out: Tensor = self.widen(F.relu(self.middle(F.relu(self.narrow(x)))))
        return F.relu(out + identity)


class PyramidBackbone(nn.Module):
    """ResNet stages 2 to 5 with a feature pyramid."""

    def __init__(self, layers: LayerFactory, stride_in_1x1: bool) -> None:
        super().__init__()
        below = "backbone.bottom_up."
        self.stem = layers.build_conv(f"{below}stem.conv1", 2)
        self.stages = nn.ModuleList(
            _build_stage(layers, f"{below}res{stage}", 1 if stage == 2 else 2, stride_in_1x1)
            for stage in range(2, 6)
        )
        self.lateral = self._build_fpn_convs(layers, "lateral")
        self.output = self._build_fpn_convs(layers, "output")

    @staticmethod
    def _build_fpn_convs(layers: LayerFactory, kind: str) -> nn.ModuleList:
        return nn.ModuleList(layers.build_conv(f"backbone.fpn_{kind}{n}") for n in range(2, 6))

    def forward(self, pixels: Tensor) -> dict[str, Tensor]:
        """Return the levels by name, finest first; the input size must be a multiple of 32."""
        x = F.max_pool2d(F.relu(self.stem(pixels)), 3, 2, 1)
        features = []
        for stage, lateral in zip(self.stages, self.lateral, strict=True):
            x = stage(x)
            features.append(lateral(x))
        for finer in (2, 1, 0):
            features[finer] = features[finer] + F.interpolate(features[finer + 1], scale_factor=2.0)
        levels = [output(x) for output, x in zip(self.output, features, strict=True)]
        return OrderedDict(zip(LEVELS, [*levels, levels[-1][:, :, ::2, ::2]], strict=True))


def _build_stage(
    layers: LayerFactory, name: str, stride: int, stride_in_1x1: bool
) -> nn.Sequential:
    numbers = takewhile(lambda n: layers.has(f"{name}.{n}.conv1"), count())
    return nn.Sequential(
        *(Bottleneck(layers, f"{name}.{n}", 1 if n else stride, stride_in_1x1) for n in numbers)
    )


class ProposalHead(nn.Module):
    """The RPN head, which predicts objectness and box deltas for each anchor."""

    def __init__(self, layers: LayerFactory) -> None:
        super().__init__()
        name = "proposal_generator.rpn_head."
        self.shared = layers.build_conv(f"{name}conv")
        self.objectness = layers.build_conv(f"{name}objectness_logits")
        self.changes = layers.build_conv(f"{name}anchor_deltas")

    def forward(self, levels: Iterable[Tensor]) -> tuple[list[Tensor], list[Tensor]]:
        """Return (N, A, H, W) objectness and (N, 4 A, H, W) deltas for each level."""
        features = [F.relu(self.shared(level)) for level in levels]
        # Only the ranking matters, and torchvision's sigmoid would tie the highest logits.
        return [self.objectness(x) / OBJECTNESS_DIVISOR for x in features], [
            self.changes(x) for x in features
        ]


class PlainAnchors(AnchorGenerator):  # type: ignore[misc]
    """An anchor generator with unrounded sizes and strides independent of image size."""

    def __init__(self, config: Detectron2Config) -> None:
        super().__init__(config.anchor_sizes_px, config.anchor_ratios)
        self.cell_anchors = [
            torch.tensor([_make_anchor(size, ratio) for size in sizes for ratio in ratios])
            for sizes, ratios in zip(config.anchor_sizes_px, config.anchor_ratios, strict=True)
        ]

    def grid_anchors(self, grid_sizes: list[list[int]], _: object) -> list[Tensor]:
        """Generate torchvision's anchor grid at the fixed strides."""
        strides = [[torch.tensor(stride)] * 2 for stride in STRIDES]
        anchors: list[Tensor] = super().grid_anchors(grid_sizes, strides)
        return anchors


def _make_anchor(size_px: float, ratio: float) -> tuple[float, float, float, float]:
    width = math.sqrt(size_px**2 / ratio)
    return (-width / 2, -ratio * width / 2, width / 2, ratio * width / 2)


class AlignedPooler(nn.Module):
    """RoIAlign from the level that fits each box, with pixel centers at half-integers."""

    def __init__(self, pooling: Pooling) -> None:
        super().__init__()
        self.pooling = pooling

    def forward(self, levels: Mapping[str, Tensor], boxes: list[Tensor], _: object) -> Tensor:
        """Return (N, C, cells, cells) features for the (N, 4) boxes of one image."""
        (every,) = boxes
        sides = (every[:, 2:] - every[:, :2]).prod(dim=1).sqrt()
        usual = CANONICAL_LEVEL + torch.log2(sides / CANONICAL_SIDE_PX + 1e-8)
        chosen = usual.floor().clamp(0, 3)
        pooled = []
        indices = []
        for number, (level, stride) in enumerate(zip(LEVELS[:4], STRIDES[:4], strict=True)):
            at = torch.where(chosen == number)[0]
            cells = self.pooling.cells
            samples = self.pooling.samples
            found = roi_align(levels[level], [every[at]], cells, 1 / stride, samples, aligned=True)
            pooled.append(found)
            indices.append(at)
        return torch.cat(pooled)[torch.cat(indices).argsort()]


class BoxPredictor(nn.Module):
    """Class scores and box deltas, reordered to put the background first as in torchvision."""

    def __init__(self, layers: LayerFactory) -> None:
        super().__init__()
        self.cls_score = layers.build_linear("roi_heads.box_predictor.cls_score")
        self.bbox_pred = layers.build_linear("roi_heads.box_predictor.bbox_pred")

    def forward(self, x: Tensor) -> tuple[Tensor, Tensor]:
        """Map (N, F) features to (N, K + 1) logits and (N, 4 (K + 1)) deltas."""
        logits = self.cls_score(x)
        deltas = self.bbox_pred(x)
        class_count = logits.shape[1]
        if deltas.shape[1] == 4:  # class-agnostic regression
            deltas = deltas.repeat(1, class_count - 1)
        return logits.roll(1, dims=1), F.pad(deltas, (4, 0))


class MaskPredictor(nn.Module):
    """A 2x upsampling mask predictor with a background channel followed by one per class."""

    def __init__(self, layers: LayerFactory, class_count: int) -> None:
        super().__init__()
        weight = layers.take("roi_heads.mask_head.deconv.weight")
        enlarge = nn.ConvTranspose2d(weight.shape[0], weight.shape[1], 2, 2)
        self.enlarge = _load_layer(enlarge, weight, layers.take("roi_heads.mask_head.deconv.bias"))
        self.masks = layers.build_conv("roi_heads.mask_head.predictor")
        self.kinds = class_count

    def forward(self, x: Tensor) -> Tensor:
        """Return (N, K + 1, 2 cells, 2 cells) mask logits."""
        logits = self.masks(F.relu(self.enlarge(x)))
        if logits.shape[1] == 1:  # class-agnostic mask
            logits = logits.repeat(1, self.kinds, 1, 1)
        return F.pad(logits, (0, 0, 0, 0, 1, 0))


def build_detectron2(weights: Mapping[str, Tensor], config: Detectron2Config) -> GeneralizedRCNN:
    """Build the network in evaluation mode, for RGB input.

    Raises:
        KeyError: If a required layer is missing.
        UnsupportedNetworkError: If there are unknown layers, or the anchors do not match the
            configuration.
    """
    layers = LayerFactory(weights)
    network = GeneralizedRCNN(
        PyramidBackbone(layers, config.stride_in_1x1),
        _build_rpn(layers, config),
        _build_roi_heads(layers, config),
        _build_transform(config),
    )
    layers.check_all_used()
    if config.bgr:
        stem = network.backbone.stem
        stem.weight = nn.Parameter(stem.weight.flip(1))
    return network.eval()


def _build_transform(config: Detectron2Config) -> GeneralizedRCNNTransform:
    order = -1 if config.bgr else 1
    mean, sd = (
        [v / 255 for v in values[::order]] for values in (config.pixel_mean, config.pixel_sd)
    )
    return GeneralizedRCNNTransform(config.shortest_side_px, config.longest_side_px, mean, sd)


def _build_rpn(layers: LayerFactory, config: Detectron2Config) -> RegionProposalNetwork:
    anchors = PlainAnchors(config)
    head = ProposalHead(layers)
    if head.objectness.out_channels != len(anchors.cell_anchors[0]):
        raise UnsupportedNetworkError(f"{head.objectness.out_channels} anchors in the weights")
    proposals = RegionProposalNetwork(
        anchors,
        head,
        fg_iou_thresh=0.7,
        bg_iou_thresh=0.3,
        batch_size_per_image=256,
        positive_fraction=0.5,
        pre_nms_top_n={"training": 0, "testing": config.proposals_per_level},
        post_nms_top_n={"training": 0, "testing": config.proposals},
        nms_thresh=config.proposal_overlap,
    )
    proposals.box_coder.weights = config.proposal_weights
    return proposals


def _build_roi_heads(layers: LayerFactory, config: Detectron2Config) -> RoIHeads:
    fully = [layers.build_linear(f"roi_heads.box_head.fc{n}") for n in (1, 2)]
    boxes = BoxPredictor(layers)
    convolutions = [layers.build_conv(f"roi_heads.mask_head.mask_fcn{n}") for n in range(1, 5)]
    return RoIHeads(
        AlignedPooler(config.boxes),
        nn.Sequential(nn.Flatten(), *_with_relu(fully)),
        boxes,
        fg_iou_thresh=0.5,
        bg_iou_thresh=0.5,
        batch_size_per_image=512,
        positive_fraction=0.25,
        bbox_reg_weights=config.box_weights,
        score_thresh=config.min_score,
        nms_thresh=config.overlap,
        detections_per_img=config.detections,
        mask_roi_pool=AlignedPooler(config.masks),
        mask_head=nn.Sequential(*_with_relu(convolutions)),
        mask_predictor=MaskPredictor(layers, boxes.cls_score.out_features - 1),
    )


def _with_relu(layers: Iterable[nn.Module]) -> list[nn.Module]:
    return [part for layer in layers for part in (layer, nn.ReLU())]
