"""A network uses an execution provider only while that gives the CPU's results."""

import json
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from unittest.mock import Mock

import numpy as np
import onnxruntime
import pytest
from support.factories.results import made_fruitlet

from fieldcam._util.subprocesses import SubprocessExitedError
from fieldcam.errors import InputError, ModelError
from fieldcam.types import Matcher, Settings
from fieldcam.types.serialization import dump_json, parse_result
from fieldcam.ui.cli import main
from fieldcam.vision import onnx_session, provider_selection, stereo
from fieldcam.vision.model_registry import find_models
from fieldcam.vision.onnx_session import Arrays, OnnxModel
from fieldcam.vision.provider_selection import find_difference, load_pipeline
from fieldcam.vision.providers import (
    CPU,
    CUDA,
    PROVIDERS_VARIABLE,
    TENSORRT,
    check_providers,
    describe_fallback,
    read_requested_providers,
)
from fieldcam.vision.self_test import SAMPLE_CAMERA, load_sample_pair

AZURE = "AzureExecutionProvider"
Fault = Callable[[np.ndarray], np.ndarray]


@dataclass
class FakeGpu:
    """A provider that runs on the CPU, and then spoils the outputs that are named in `faults`."""

    faults: dict[str, Fault] = field(default_factory=dict)
    has_driver: bool = True
    is_stale: bool = False
    """Whether a session repeats its first result for each input shape."""
    refused: str = "^$"
    """A pattern of the operators that it leaves to the CPU."""
    requested: list[str] = field(default_factory=list)
    """The providers of the last session."""


@pytest.fixture
def gpu(monkeypatch: pytest.MonkeyPatch) -> FakeGpu:
    fake = FakeGpu()

    class Session(onnxruntime.InferenceSession):
        def __init__(
            self,
            path: str,
            options: onnxruntime.SessionOptions,
            providers: Sequence[str],
            **_: object,
        ) -> None:
            super().__init__(path, options)
            self.is_gpu = CUDA in providers and fake.has_driver
            self.requested = fake.requested = list(providers)
            self.first: dict[object, list[np.ndarray]] = {}

        def get_providers(self) -> list[str]:
            return [*self.requested, CPU] if self.is_gpu else [CPU]

        def get_provider_graph_assignment_info(self) -> list[Mock]:
            subgraphs = super().get_provider_graph_assignment_info()
            nodes = [node for subgraph in subgraphs for node in subgraph.get_nodes()]
            left = [node for node in nodes if re.search(fake.refused, node.op_type)]
            taken = [node for node in nodes if node not in left]
            return [
                Mock(ep_name=self.requested[0], get_nodes=lambda: taken),
                Mock(ep_name=CPU, get_nodes=lambda: left),
            ]

        def run(self, output_names: Sequence[str] | None, input_feed: Arrays) -> list[np.ndarray]:
            assert output_names is not None
            computed = super().run(output_names, input_feed)
            if self.is_gpu and fake.is_stale:
                shapes = tuple(values.shape for values in input_feed.values())
                computed = self.first.setdefault(shapes, computed)
            outputs = zip(output_names, computed, strict=True)
            faults = fake.faults if self.is_gpu else {}
            return [faults.get(name, np.asarray)(values) for name, values in outputs]

    monkeypatch.setenv(PROVIDERS_VARIABLE, "cuda")
    monkeypatch.setattr(onnxruntime, "InferenceSession", Session)
    monkeypatch.setattr(onnxruntime, "get_available_providers", lambda: [CUDA, CPU])
    monkeypatch.setattr(provider_selection, "run_task", lambda task, *given, **_: task(*given))
    return fake


def run_out_of_memory(values: np.ndarray) -> np.ndarray:
    raise RuntimeError("out of memory")


@pytest.mark.parametrize(
    ("value", "providers"),
    [
        ("", []),
        ("cpu,cuda", []),
        (f"{CUDA},{CPU}", [CUDA]),
        (" DirectML, cuda,dml,", ["DmlExecutionProvider", CUDA]),
    ],
)
def test_names_may_be_short(
    monkeypatch: pytest.MonkeyPatch, value: str, providers: list[str]
) -> None:
    monkeypatch.setenv(PROVIDERS_VARIABLE, value)
    assert read_requested_providers() == providers
    assert bool(describe_fallback({"stereo": CPU})) is bool(providers)
    assert not describe_fallback({"stereo": CUDA})


@pytest.mark.parametrize(
    ("value", "remedy"),
    [
        ("CUDA", "onnxruntime-gpu"),
        ("directml", "onnxruntime-directml"),
        ("qnn", "unknown"),
        ("gpu", "OpenVINO"),
    ],
)
def test_absent_provider_gets_a_remedy(
    monkeypatch: pytest.MonkeyPatch, value: str, remedy: str
) -> None:
    monkeypatch.setenv(PROVIDERS_VARIABLE, value)
    with pytest.raises(InputError, match=remedy):
        check_providers([CPU])


def test_a_plugin_is_added_to_the_session_by_its_device(monkeypatch: pytest.MonkeyPatch) -> None:
    """Use ONNX Runtime's own CPU device, because the plugin's needs an Intel processor."""
    (device,) = (each for each in onnxruntime.get_ep_devices() if each.ep_name == CPU)
    monkeypatch.setattr(onnx_session, "OPENVINO", CPU)
    model = OnnxModel(find_models().stereo.path, stereo.SIGNATURE)
    image = np.random.default_rng(0).uniform(0, 255, (1, 3, 64, 64)).astype(np.float32)
    with pytest.raises(ModelError, match="no Intel processor"):
        model.run({"left": image, "right": image})
    monkeypatch.setattr(onnx_session, "_find_openvino_device", lambda: device)
    assert np.median(np.abs(model.run({"left": image, "right": image})["disparity"])) < 2


@pytest.mark.parametrize("variable", [PROVIDERS_VARIABLE, "FIELDCAM_THREADS"])
def test_walk_does_not_start_with_an_invalid_variable(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, variable: str
) -> None:
    monkeypatch.setenv(variable, "openvino")
    assert main(["demo", "--headless", "--data", str(tmp_path / "data")]) == 2


@pytest.mark.integration
@pytest.mark.parametrize("fault", [run_out_of_memory, lambda values: values * np.nan, None])
def test_failed_run_is_repeated_on_the_cpu(gpu: FakeGpu, fault: Fault | None) -> None:
    image = np.random.default_rng(0).uniform(0, 255, (1, 3, 64, 64)).astype(np.float32)
    inputs = {"left": image, "right": image}
    network = OnnxModel(find_models().stereo.path, stereo.SIGNATURE)
    expected = network.run(inputs)["disparity"]
    network.use_provider(CUDA)
    if fault is None:
        gpu.has_driver = False
    else:
        network.run(inputs)
        assert network.provider == CUDA
        gpu.faults["disparity"] = fault
    np.testing.assert_array_equal(network.run(inputs)["disparity"], expected)
    assert network.provider == CPU


def run_stereo_on(provider: str) -> OnnxModel:
    image = np.random.default_rng(0).uniform(0, 255, (1, 3, 64, 64)).astype(np.float32)
    network = OnnxModel(find_models().stereo.path, stereo.SIGNATURE)
    network.use_provider(provider)
    network.run({"left": image, "right": image})
    return network


@pytest.mark.integration
@pytest.mark.skipif(AZURE not in onnxruntime.get_available_providers(), reason="it is not built in")
def test_provider_that_takes_no_node_is_not_named() -> None:
    """This real provider has none of our operators, so it calls no server."""
    network = run_stereo_on(AZURE)
    assert network.provider == CPU and "can run 0 of" in network.failure


@pytest.mark.integration
@pytest.mark.parametrize(("refused", "provider"), [("Conv", CPU), ("Shape|Gather", CUDA)])
def test_provider_is_named_only_if_it_does_most_of_the_work(
    gpu: FakeGpu, refused: str, provider: str
) -> None:
    gpu.refused = refused
    assert run_stereo_on(CUDA).provider == provider


@pytest.mark.integration
def test_nodes_that_tensorrt_rejects_go_to_cuda(gpu: FakeGpu) -> None:
    assert run_stereo_on(TENSORRT).provider == TENSORRT
    assert gpu.requested == [TENSORRT, CUDA]


def test_comparison_needs_the_same_fruit_in_any_order() -> None:
    first = replace(made_fruitlet(0, (100.0, 100.0)), diameter_mm=8.0)
    second = made_fruitlet(1, (200.0, 100.0))
    assert not find_difference([second, replace(first, diameter_mm=8.02)], [first, second])
    assert find_difference([second, replace(first, diameter_mm=8.1)], [first, second])
    assert find_difference([replace(first, score=0.5)], [first])
    assert find_difference([made_fruitlet(1, (210.0, 100.0))], [second])
    assert find_difference([first, second], [first])
    assert find_difference([], [])


@pytest.mark.integration
def test_only_networks_that_agree_use_the_provider(gpu: FakeGpu) -> None:
    gpu.faults = {"scores": np.zeros_like, "disparity": lambda values: values + 2}
    warnings: list[str] = []
    pipeline = load_pipeline(find_models(), warn=warnings.append)
    result = parse_result(dump_json(pipeline.analyze(load_sample_pair(), SAMPLE_CAMERA))).decoded
    assert result.providers == {"backbone": CUDA, "segmentation": CPU, "stereo": CPU}
    assert len(warnings) == 2
    assert len(result.fruitlets) >= 3


@pytest.mark.integration
def test_network_that_did_not_run_has_no_provider() -> None:
    settings = Settings(stereo=Matcher.SGBM)
    result = load_pipeline(find_models()).analyze(load_sample_pair(), SAMPLE_CAMERA, None, settings)
    assert result.providers == {"backbone": CPU, "segmentation": CPU}


@pytest.mark.integration
def test_provider_that_is_right_only_the_first_time_is_not_used(gpu: FakeGpu) -> None:
    gpu.is_stale = True
    pipeline = load_pipeline(find_models(), warn=lambda warning: None)
    assert set(pipeline.get_providers().values()) == {CPU}


@pytest.mark.integration
def test_doctor_reports_trials_that_crash_or_hang(
    gpu: FakeGpu,
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
) -> None:
    errors = [SubprocessExitedError(-11), TimeoutError(), TimeoutError()]

    def fail(*_: object, timeout_s: float) -> str:
        raise errors.pop()

    monkeypatch.setattr(provider_selection, "run_task", fail)
    main(["doctor", "--json", "--data", str(tmp_path)])
    checks = json.loads(capsys.readouterr().out)["checks"]
    assert sum(check["name"] == "fallback" for check in checks) == 3
    assert {check["name"]: check["health"] for check in checks}["self-test"] != "bad"
