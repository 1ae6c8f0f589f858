"""Lazily loaded ONNX networks."""

import logging
import re
import threading
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from textwrap import shorten
from typing import Any, Protocol

import numpy as np
import numpy.typing as npt
import onnxruntime
from onnxruntime.capi.onnxruntime_pybind11_state import (
    Fail,
    InvalidArgument,
    InvalidGraph,
    InvalidProtobuf,
    NoSuchFile,
    RuntimeException,
)
from onnxruntime.capi.onnxruntime_pybind11_state import (
    NotImplemented as OperatorMissing,
)

from fieldcam._util.cores import count_threads
from fieldcam.errors import ModelError
from fieldcam.types import ImageU8
from fieldcam.types.images import as_rgb
from fieldcam.vision.providers import CPU, CUDA, OPENVINO, OPENVINO_PLUGIN, TENSORRT

FEATURES = "features"
"""The name of the only input that is not an RGB image."""
FLOAT32 = "tensor(float)"
"""onnxruntime's name for the float32 type."""
HEAVY_OPERATOR = re.compile(r"Conv|MatMul|Gemm|Attention")
"""Matches the operators that take most of a network's time, with their quantized forms."""
Arrays = Mapping[str, npt.NDArray[Any]]
log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class Signature:
    """The float32 inputs and the outputs that a graph must have. Extra outputs are allowed."""

    inputs: frozenset[str]
    outputs: frozenset[str]
    channel_axis: int
    """The index of each input's channel axis, which is followed by two spatial axes."""

    def find_mismatch(self, session: onnxruntime.InferenceSession) -> str:
        """Describe how a network differs from this signature, or return "" if it matches."""
        inputs = {node.name for node in session.get_inputs()}
        outputs = {node.name for node in session.get_outputs()}
        if self.inputs != inputs or not self.outputs <= outputs:
            return (
                f"it must take {_format_names(self.inputs)} and return"
                f" {_format_names(self.outputs)}"
            )
        wanted = (*["1"] * self.channel_axis, "3", "h", "w")
        for node in session.get_inputs():
            shape = [str(side) for side in node.shape]
            # A symbolic or unknown dimension matches any size.
            fits = len(shape) == len(wanted) and (
                shape[self.channel_axis] == "3"
                or not shape[self.channel_axis].isdecimal()
                or node.name == FEATURES
            )
            if node.type != FLOAT32 or not fits:
                return (
                    f"its input {node.name} is {node.type} of shape {' x '.join(shape)},"
                    f" not {FLOAT32} of shape {' x '.join(wanted)}"
                )
        return ""


class Network(Protocol):
    """A function from named input arrays to named output arrays."""

    def run(self, inputs: Arrays) -> dict[str, npt.NDArray[Any]]:
        """Run the network. The arrays' names and shapes are those of the graph."""
        ...


class OnnxModel:
    """A network in an ONNX file, which is loaded on the first run. It uses all cores by default."""

    def __init__(self, path: Path, signature: Signature, threads: int | None = None) -> None:
        self.path = path
        self._signature = signature
        self._threads = threads or count_threads()
        self._session: onnxruntime.InferenceSession | None = None
        self._lock = threading.RLock()
        self.provider = CPU
        self.failure = ""
        """Why the network fell back to the CPU, or an empty string."""
        self._has_decoys = False

    def use_provider(self, provider: str, has_decoys: bool = False) -> None:
        """Run in a new session on an execution provider from now on, until that fails.

        With `has_decoys`, each run follows one with other images of the same shapes. That reveals a
        provider which keeps something from an earlier run.
        """
        with self._lock:
            self.provider = provider
            self._has_decoys = has_decoys
            self._session = None

    def run(self, inputs: Arrays) -> dict[str, npt.NDArray[Any]]:
        """Run the network; outputs are keyed by their names in the graph.

        If a provider fails, the CPU repeats the run and does all later ones.
        """
        with self._lock:  # Only the CPU runs outside it, because DirectML is not thread-safe.
            if self.provider != CPU:
                try:
                    return self._run_on_provider(inputs)
                except Exception as error:  # ONNX Runtime's errors have no common base class.
                    cause = shorten(str(error.__cause__ or error), 160).rstrip(".")
                    self.failure = f"it failed ({cause})"
                    log.warning("%s now runs on the CPU: %s.", self.path.name, self.failure)
                    self.use_provider(CPU)
        return self._run_session(inputs)

    def _run_on_provider(self, inputs: Arrays) -> dict[str, npt.NDArray[Any]]:
        if self._has_decoys:
            images = {name: values for name, values in inputs.items() if values.ndim > 2}
            upside_down = {name: np.flip(image, axis=-2).copy() for name, image in images.items()}
            self._run_session({**inputs, **upside_down})
        outputs = self._run_session(inputs)
        if not all(np.isfinite(values).all() for values in outputs.values()):
            raise ValueError("an output is not finite")
        return outputs

    def _run_session(self, inputs: Arrays) -> dict[str, npt.NDArray[Any]]:
        with self._lock:
            if self._session is None:
                self._session = self._load_session()
            session = self._session
        names = [output.name for output in session.get_outputs()]
        try:
            given = session.run(names, dict(inputs))
        except (Fail, InvalidArgument, RuntimeException) as error:
            raise ModelError(
                f"{self.path.name} cannot process an image of this size.",
                "Export it with dynamic input sizes.",
            ) from error
        return dict(zip(names, given, strict=True))

    def _load_session(self) -> onnxruntime.InferenceSession:
        """Open an ONNX Runtime session, and check its provider and its signature."""
        if not self.path.is_file():
            raise ModelError(
                f"The network {self.path.name} is missing from {self.path.parent}.",
                "Run `fieldcam models verify` to see which files are missing.",
            )
        session = self._open()
        if self.provider not in session.get_providers():
            raise ModelError("The provider could not load its driver or libraries.")
        if self.provider != CPU:
            _check_placement(session, self.provider)
        if mismatch := self._signature.find_mismatch(session):
            raise ModelError(
                f"{self.path.name} is the wrong kind of network: {mismatch}.",
                "Add the right file with `fieldcam models add`. If it was exported with a .json"
                " file, keep that next to it.",
            )
        return session

    def _open(self) -> onnxruntime.InferenceSession:
        """Load the network, raising ModelError if the file is unusable."""
        options = _make_session_options(self._threads)
        is_plugin = self.provider == OPENVINO
        if is_plugin:
            options.add_provider_for_devices([_find_openvino_device()], {})
        providers = [self.provider]
        if self.provider == TENSORRT:  # The nodes that it rejects then stay on the GPU.
            providers.append(CUDA)
        try:
            return onnxruntime.InferenceSession(
                str(self.path),
                options,
                providers=None if is_plugin else providers,
                enable_fallback=False,  # The result would record the wrong provider.
            )
        except InvalidProtobuf as error:
            raise ModelError(
                f"{self.path.name} is not an ONNX file or is truncated.", "Copy it again."
            ) from error
        except (Fail, InvalidArgument, InvalidGraph, NoSuchFile, OperatorMissing) as error:
            raise ModelError(
                f"{self.path.name} needs operators or external data files that are not available.",
                "Export it as a single file with standard ONNX operators.",
            ) from error


def _check_placement(session: onnxruntime.InferenceSession, provider: str) -> None:
    """Raise ModelError unless a provider does most of a network's work.

    ONNX Runtime silently leaves to the CPU each node for which the provider has no kernel.
    """
    placed = [
        subgraph.ep_name
        for subgraph in session.get_provider_graph_assignment_info()
        for node in subgraph.get_nodes()
        if HEAVY_OPERATOR.search(node.op_type)
    ]
    if 2 * (taken := placed.count(provider)) <= len(placed):
        raise ModelError(
            f"The provider can run {taken} of the network's {len(placed)} convolutions and matrix"
            " products."
        )


@cache
def _register_openvino() -> None:
    """Load the OpenVINO plugin if it is installed. ONNX Runtime allows that only once."""
    if find_spec(OPENVINO_PLUGIN):
        library = import_module(OPENVINO_PLUGIN).get_library_path()
        onnxruntime.register_execution_provider_library(OPENVINO, library)


def _find_openvino_device() -> onnxruntime.OrtEpDevice:
    """Return OpenVINO's CPU device, or raise ModelError."""
    _register_openvino()
    for device in onnxruntime.get_ep_devices():
        if device.ep_name == OPENVINO and device.ep_metadata.get("ov_device") == "CPU":
            return device
    raise ModelError("OpenVINO finds no Intel processor.")


def _format_names(names: frozenset[str]) -> str:
    return ", ".join(sorted(names))


def _make_session_options(threads: int) -> onnxruntime.SessionOptions:
    """Return ONNX Runtime options for `threads` threads, without spinning or warnings."""
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = threads
    options.inter_op_num_threads = 1
    # Spinning threads would occupy a core between runs, which the UI needs.
    options.add_session_config_entry("session.intra_op.allow_spinning", "0")
    options.add_session_config_entry("session.record_ep_graph_assignment_info", "1")
    options.log_severity_level = 3
    return options


def to_network_input(image: ImageU8) -> npt.NDArray[np.float32]:
    """Convert an (H, W, 3) or (H, W) uint8 image to (3, H, W) float32 from 0 to 255."""
    rgb = as_rgb(image)
    return np.ascontiguousarray(rgb.transpose(2, 0, 1), dtype=np.float32)
