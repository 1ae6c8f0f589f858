"""Download DINOv2-small and convert its first blocks to the 8-bit backbone file."""

from __future__ import annotations

import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, cast

import onnx
import torch
from onnxruntime.quantization import QuantType, quantize_dynamic
from torch import Tensor, Value, nn
from torch.onnx.utils import register_custom_op_symbolic

from export.models.backbone import BUNDLED_BLOCKS, BUNDLED_MODEL, Dinov2Features
from fieldcam._util.atomic import write_durably
from fieldcam.vision.backbone import PATCH_PX

if TYPE_CHECKING:
    from torch.onnx._internal.torchscript_exporter.jit_utils import GraphContext

HEADS = 6
OPSET = 20
"""The first version with a GELU operator."""


class BackboneGraph(nn.Module):
    """DINOv2 with the input and output of the backbone file."""

    def __init__(self) -> None:
        super().__init__()
        self.dinov2 = Dinov2Features(BUNDLED_MODEL, BUNDLED_BLOCKS, PATCH_PX)

    def forward(self, image: Tensor) -> Tensor:
        """Return the (C, H / 14, W / 14) features of a (3, H, W) RGB 0..255 image."""
        features: Tensor = self.dinov2(image[None])
        return features[0]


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


def convert_backbone(path: Path) -> None:
    """Write the backbone file.

    Raises:
        InputError: If the model cannot be downloaded or is incomplete.
    """
    graph = BackboneGraph().eval()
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
