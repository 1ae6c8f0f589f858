"""What fieldcam uses of onnxruntime."""

from collections.abc import Mapping, Sequence
from typing import Any

import numpy.typing as npt

__version__: str

class NodeArg:
    name: str
    type: str
    shape: list[int | str | None]

class OrtEpDevice:
    ep_name: str
    ep_metadata: dict[str, str]

class OrtEpAssignedNode:
    op_type: str

class OrtEpAssignedSubgraph:
    ep_name: str
    def get_nodes(self) -> list[OrtEpAssignedNode]: ...

class SessionOptions:
    intra_op_num_threads: int
    inter_op_num_threads: int
    log_severity_level: int
    enable_cpu_mem_arena: bool
    enable_mem_pattern: bool
    enable_profiling: bool
    optimized_model_filepath: str
    graph_optimization_level: GraphOptimizationLevel
    def __init__(self) -> None: ...
    def add_session_config_entry(self, key: str, value: str) -> None: ...
    def add_provider_for_devices(
        self, devices: Sequence[OrtEpDevice], options: dict[str, str], /
    ) -> None: ...

class GraphOptimizationLevel:
    ORT_DISABLE_ALL: GraphOptimizationLevel
    ORT_ENABLE_BASIC: GraphOptimizationLevel
    ORT_ENABLE_EXTENDED: GraphOptimizationLevel
    ORT_ENABLE_ALL: GraphOptimizationLevel

class InferenceSession:
    def __init__(
        self,
        path_or_bytes: str | bytes,
        sess_options: SessionOptions | None = ...,
        providers: Sequence[str] | None = ...,
        *,
        enable_fallback: bool = ...,
    ) -> None: ...
    def get_providers(self) -> list[str]: ...
    def get_provider_graph_assignment_info(self) -> list[OrtEpAssignedSubgraph]: ...
    def get_inputs(self) -> list[NodeArg]: ...
    def get_outputs(self) -> list[NodeArg]: ...
    def run(
        self, output_names: Sequence[str] | None, input_feed: Mapping[str, npt.NDArray[Any]]
    ) -> list[npt.NDArray[Any]]: ...

def get_available_providers() -> list[str]: ...
def get_ep_devices() -> list[OrtEpDevice]: ...
def register_execution_provider_library(name: str, path: str, /) -> None: ...
