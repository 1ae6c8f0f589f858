"""A network that would break sizing is rejected before it replaces a working one."""

import json
from pathlib import Path

import pytest

from fieldcam.errors import ExitCode
from fieldcam.ui.cli.main import main
from fieldcam.vision.model_registry import ModelFile, find_models, get_sidecar_path

Capture = pytest.CaptureFixture[str]
GOLDEN = Path(__file__).parents[2] / "golden"


def get_rejection(capsys: Capture, data: Path, role: str, file: Path) -> str:
    if not get_sidecar_path(file).exists():
        settings = {"score_threshold": 0.5, "search_px": 32, "multiple": 16, "scale": 0.5}
        get_sidecar_path(file).write_text(json.dumps(settings))
    assert main(["--data", str(data), "models", "add", role, str(file)]) == ExitCode.BAD_INPUT
    assert not data.exists()
    stderr = capsys.readouterr().err
    assert len(stderr.splitlines()) == 1
    return stderr


def write_sidecar(file: Path, model: ModelFile) -> None:
    get_sidecar_path(file).write_text(json.dumps(dict(model.metadata)))


@pytest.mark.parametrize(
    ("name", "sentence"),
    [
        ("nan_segmentation.onnx", "its output boxes has values that are not finite"),
        ("wrong_shape_segmentation.onnx", "its output boxes has shape 3 instead of 3 x 4"),
    ],
)
def test_network_with_wrong_outputs_is_rejected(
    capsys: Capture, tmp_path: Path, name: str, sentence: str
) -> None:
    (file := tmp_path / name).write_bytes((GOLDEN / name).read_bytes())
    assert sentence in get_rejection(capsys, tmp_path / "data", "segmentation", file)


@pytest.mark.export
@pytest.mark.parametrize("role", ["segmentation", "stereo"])
def test_external_weights_are_reported(capsys: Capture, tmp_path: Path, role: str) -> None:
    onnx = pytest.importorskip("onnx")
    shipped = {str(model.role): model for model in find_models().files}[role]
    file = tmp_path / "mine.onnx"
    onnx.save(onnx.load(shipped.path), file, save_as_external_data=True, location="mine.data")
    write_sidecar(file, shipped)
    assert (tmp_path / "mine.data").exists()
    assert "weights in separate files" in get_rejection(capsys, tmp_path / "data", role, file)


@pytest.mark.export
def test_fixed_input_size_is_reported(capsys: Capture, tmp_path: Path) -> None:
    onnx = pytest.importorskip("onnx")
    model = onnx.load(find_models().segmentation.path)
    _, height, width = model.graph.input[0].type.tensor_type.shape.dim
    height.dim_value, width.dim_value = 540, 720
    file = tmp_path / "mine.onnx"
    onnx.save(model, file)
    write_sidecar(file, find_models().segmentation)
    assert "process an image of this size" in get_rejection(
        capsys, tmp_path / "data", "segmentation", file
    )


@pytest.mark.export
@pytest.mark.parametrize(
    ("element", "shape", "operator", "expected"),
    [
        ("UINT8", [3, "h", "w"], "Identity", "image is tensor(uint8) of shape 3 x h x w"),
        ("FLOAT", [1, 3, "h", "w"], "Identity", "image is tensor(float) of shape 1 x 3 x h x w"),
        ("FLOAT", [1, "h", "w"], "Identity", "not tensor(float) of shape 3 x h x w"),
        ("FLOAT", [3, "h", "w"], "Special", "needs operators"),
    ],
)
def test_wrong_input_format_is_reported(
    capsys: Capture,
    tmp_path: Path,
    element: str,
    shape: list[int | str],
    operator: str,
    expected: str,
) -> None:
    onnx = pytest.importorskip("onnx")
    kind, make = onnx.TensorProto.DataType.Value(element), onnx.helper
    names = ["boxes", "scores", "mask_boxes", "mask_logits"]
    domain = "" if operator == "Identity" else "lab"
    graph = make.make_graph(
        [make.make_node(operator, ["image"], [name], domain=domain) for name in names],
        "lab",
        [make.make_tensor_value_info("image", kind, shape)],
        [make.make_tensor_value_info(name, kind, None) for name in names],
    )
    versions = [make.make_opsetid("", 17), make.make_opsetid("lab", 1)]
    file = tmp_path / "mine.onnx"
    onnx.save(make.make_model(graph, opset_imports=versions, ir_version=9), file)
    assert expected in get_rejection(capsys, tmp_path / "data", "segmentation", file)


def test_truncated_network_is_reported(capsys: Capture, tmp_path: Path) -> None:
    whole = find_models().stereo.path.read_bytes()
    (tmp_path / "mine.onnx").write_bytes(whole[: len(whole) // 2])
    message = get_rejection(capsys, tmp_path / "data", "stereo", tmp_path / "mine.onnx")
    assert "is truncated" in message
