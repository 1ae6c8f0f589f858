"""Static per-channel int8 quantization of an ONNX file, with GPTQ rounding.

onnxruntime only rounds each weight to the nearest step. A layer's inputs are strongly correlated,
so GPTQ (Frantar et al. 2022) can compensate for one weight's rounding error in the weights that are
not yet rounded, which minimizes the change in the output.
"""

import copy
from collections.abc import Iterator, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np
import numpy.typing as npt
import onnx
import onnxruntime
from numpy.lib.stride_tricks import sliding_window_view
from onnx.helper import make_node
from onnx.numpy_helper import from_array, to_array
from onnxruntime.quantization import (
    CalibrationDataReader,
    QuantFormat,
    QuantType,
    quantize_static,
)
from onnxruntime.quantization.shape_inference import quant_pre_process

from fieldcam._util.atomic import write_durably
from fieldcam.types import FloatMap
from fieldcam.vision.onnx_session import Arrays

MAX_STEPS = 64
"""Seven bits, because without VNNI the sum of two products saturates at 16 bits."""
MAX_PATCHES = 1000
"""The maximum number of patches sampled from each input."""
DAMPING = 0.02
"""A fraction of the inputs' mean square, so that unobserved directions still have a cost."""
LAYERS = ("Conv", "Gemm")
FLOAT_NODES = (
    "/mask_head/",
    "/mask_predictor/",
    "blocks.0/",
    "/rpn/",
    "/box_predictor/",
)
"""Name fragments of the nodes that stay in float32."""


def compute_second_moments(inputs: FloatMap, kernel: Sequence[int]) -> FloatMap:
    """Return the (K, K) Gram matrix of the inputs that one output's K weights multiply.

    `inputs` is (N, C, H, W) for a convolution, or (N, K) with an empty `kernel` for a dense layer.
    """
    if kernel:
        patches = sliding_window_view(inputs, (1, 1, *kernel))
        count, _, height, width = patches.shape[:4]
        chosen = np.random.default_rng(0).permutation(count * height * width)[:MAX_PATCHES]
        image, row, column = np.unravel_index(chosen, (count, height, width))
        inputs = patches[image, :, row, column].reshape(len(chosen), -1)
    return inputs.T @ inputs


def round_gptq(steps: FloatMap, moments: FloatMap) -> npt.NDArray[np.int8]:
    """Round (outputs, K) weights, in quantization steps, using the (K, K) Gram matrix."""
    damping = DAMPING * float(np.diag(moments).mean()) or 1.0
    cholesky = np.linalg.cholesky(np.linalg.inv(moments + damping * np.eye(len(moments))))
    integers, errors = np.zeros((2, *steps.T.shape))
    for k, weights in enumerate(steps.T):
        compensated = weights - cholesky[k, :k] @ errors[:k]
        integers[k] = np.clip(np.rint(compensated), -MAX_STEPS, MAX_STEPS)
        errors[k] = (compensated - integers[k]) / cholesky[k, k]
    return np.asarray(integers.T, np.int8)


class InputReader(CalibrationDataReader):  # type: ignore[misc]
    """A calibration data reader over a list of network inputs."""

    def __init__(self, inputs: Sequence[Arrays]) -> None:
        self._inputs: Iterator[Arrays] = iter(inputs)

    def get_next(self) -> Arrays | None:
        """Return the next input, or None after the last."""
        return next(self._inputs, None)


def quantize(source: Path, inputs: Sequence[Arrays], path: Path) -> None:
    """Quantize `source` to int8, calibrating ranges and rounding on `inputs`."""
    with TemporaryDirectory() as folder:
        prepared = Path(folder) / "prepared.onnx"
        nearest = Path(folder) / "nearest.onnx"
        quant_pre_process(str(source), str(prepared), skip_symbolic_shape=True)
        exact = onnx.load(prepared)
        quantize_static(
            prepared,
            nearest,
            InputReader(inputs),
            quant_format=QuantFormat.QDQ,
            per_channel=True,
            reduce_range=True,
            activation_type=QuantType.QUInt8,
            weight_type=QuantType.QInt8,
            # Fusing a layer with its ReLU avoids wasting quantization levels on negative values.
            op_types_to_quantize=[*LAYERS, "Relu"],
            nodes_to_exclude=[node.name for node in exact.graph.node if _is_float_node(node)],
        )
        quantized = onnx.load(nearest)
    _apply_gptq(quantized, exact, inputs)
    store_as_float16(quantized.graph)
    write_durably(path, quantized.SerializeToString())


def _is_float_node(node: onnx.NodeProto) -> bool:
    return any(part in node.name for part in FLOAT_NODES)


def _apply_gptq(
    quantized: onnx.ModelProto, exact: onnx.ModelProto, inputs: Sequence[Arrays]
) -> None:
    """Round the weights again with GPTQ, keeping the scales that onnxruntime chose."""
    weights = {each.name: to_array(each) for each in exact.graph.initializer}
    stored = {each.name: each for each in quantized.graph.initializer}
    layers = [n for n in exact.graph.node if n.op_type in LAYERS and not _is_float_node(n)]
    moments: dict[str, FloatMap] = {}
    for activations in _iter_activations(exact, {layer.input[0] for layer in layers}, inputs):
        for input_name, name, *_ in (layer.input for layer in layers):
            more = compute_second_moments(activations[input_name], weights[name].shape[2:])
            moments[name] = moments.get(name, 0) + more
    for name, of_inputs in moments.items():
        tensor = stored[f"{name}_quantized"]
        step = to_array(stored[f"{name}_scale"])
        integers = round_gptq(weights[name].reshape(len(step), -1) / step[:, None], of_inputs)
        tensor.CopyFrom(from_array(integers.reshape(tensor.dims), tensor.name))


def _iter_activations(
    model: onnx.ModelProto, names: set[str], inputs: Sequence[Arrays]
) -> Iterator[Arrays]:
    opened = copy.deepcopy(model)
    opened.graph.output.extend(onnx.ValueInfoProto(name=name) for name in sorted(names))
    session = onnxruntime.InferenceSession(opened.SerializeToString())
    for each in inputs:
        yield dict(zip(names, session.run(list(names), each), strict=True))


def store_as_float16(graph: onnx.GraphProto) -> None:
    """Store float32 kernels as float16; onnxruntime casts them back once, on loading."""
    kernels = {node.input[1] for node in graph.node if node.op_type in LAYERS}
    for tensor in graph.initializer:
        if (name := tensor.name) in kernels:
            tensor.CopyFrom(from_array(to_array(tensor).astype(np.float16), f"{name}_half"))
            graph.node.insert(0, make_node("Cast", [tensor.name], [name], to=tensor.FLOAT))
