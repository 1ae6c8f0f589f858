"""Download DINOv2-small and convert its first blocks to the 8-bit backbone file."""

from __future__ import annotations

import math
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, cast

import onnx
import torch
from onnxruntime.quantization import QuantType, quantize_dynamic
from torch import Tensor, Value, nn
from torch.nn import functional as F
from torch.onnx.utils import register_custom_op_symbolic

from export.models.pretrained import IMAGENET_MEAN, IMAGENET_SD, load_pretrained
from fieldcam._util.atomic import write_durably
from fieldcam.vision.backbone import PATCH_PX

if TYPE_CHECKING:
    from torch.onnx._internal.torchscript_exporter.jit_utils import GraphContext
    from transformers import Dinov2Model

OUTPUT_BLOCKS = (4, 7)
"""The blocks whose outputs are the features. Later blocks cost time and add little."""
HEADS = 6
OPSET = 20
"""The first version with a GELU operator."""


class BackboneGraph(nn.Module):
    """DINOv2 with the input and output of the backbone file."""

    def __init__(self, dinov2: Dinov2Model) -> None:
        super().__init__()
        self.embeddings = dinov2.embeddings
        self.blocks = dinov2.encoder.layer[: max(OUTPUT_BLOCKS)]

    def forward(self, image: Tensor) -> Tensor:
        """Return the (C, H / 14, W / 14) normalized features of a (3, H, W) RGB 0..255 image."""
        mean, sd = (torch.tensor(each)[:, None, None] for each in (IMAGENET_MEAN, IMAGENET_SD))
        patches = self.embeddings.patch_embeddings.projection(((image - mean) / sd)[None])
        learned = self.embeddings.position_embeddings
        width = self.embeddings.config.hidden_size
        side = math.isqrt(int(learned.shape[1]) - 1)
        # DINOv2 resizes its positions bicubically, which takes onnxruntime a fifth of the time.
        positions = learned[0, 1:].T.reshape(1, width, side, side)
        patches = patches + F.interpolate(positions, patches.shape[2:], mode="bilinear")
        first = self.embeddings.cls_token + learned[:, :1]
        tokens = torch.cat([first, patches.flatten(2).transpose(1, 2)], dim=1)
        outputs = []
        for number, block in enumerate(self.blocks, 1):
            tokens = block(tokens)
            if number in OUTPUT_BLOCKS:
                outputs.append(F.layer_norm(tokens[0, 1:], (width,)))  # without the class token
        grid = image.shape[1] // PATCH_PX, image.shape[2] // PATCH_PX
        return torch.cat(outputs, dim=1).T.reshape(width * len(outputs), *grid)


def _export_attention(
    graph: GraphContext, query: Value, key: Value, value: Value, *_: Value
) -> Value:
    """Export attention as onnxruntime's fused operator, which never stores the whole matrix."""

    def reshape(tensor: Value, *shape: int) -> Value:
        constant = graph.op("Constant", value_t=torch.tensor(shape))
        return cast(Value, graph.op("Reshape", tensor, constant))

    def swap(tensor: Value) -> Value:
        return cast(Value, graph.op("Transpose", tensor, perm_i=[0, 2, 1, 3]))

    inputs = (reshape(swap(each), 0, 0, -1) for each in (query, key, value))
    attended = graph.op("com.microsoft::MultiHeadAttention", *inputs, num_heads_i=HEADS)
    return swap(reshape(attended, 0, 0, HEADS, -1)).setType(query.type())


def convert_backbone(name: str, path: Path) -> None:
    """Write the backbone file from a model on the Hugging Face Hub or in a folder.

    Raises:
        InputError: If the model cannot be downloaded or is incomplete.
    """
    graph = BackboneGraph(load_pretrained("Dinov2Model", name, "--model")).eval()
    register_custom_op_symbolic("aten::scaled_dot_product_attention", _export_attention, OPSET)
    with TemporaryDirectory() as folder:
        exact = Path(folder) / "exact.onnx"
        quantized = Path(folder) / "quantized.onnx"
        torch.onnx.export(
            graph,
            (torch.zeros(3, 8 * PATCH_PX, 10 * PATCH_PX),),
            str(exact),
            input_names=["image"],
            output_names=["features"],
            dynamic_axes={"image": {1: "height", 2: "width"}, "features": {1: "h", 2: "w"}},
            opset_version=OPSET,
            dynamo=False,
        )
        # Weights have seven bits, so that CPUs without VNNI give the same results.
        quantize_dynamic(
            exact, quantized, ["MatMul"], per_channel=True, reduce_range=True,
            weight_type=QuantType.QInt8,
            extra_options={"DefaultTensorType": onnx.TensorProto.FLOAT},
        )  # fmt: skip
        write_durably(path, quantized.read_bytes())
    sys.stderr.write(f"{path}: {path.stat().st_size / 1e6:.1f} MB\n")
