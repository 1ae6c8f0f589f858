"""Networks are found, verified and replaced."""

import errno
import json
from hashlib import sha256
from pathlib import Path
from typing import Any

import pytest

from fieldcam.errors import InputError, ModelError, StorageFullError
from fieldcam.ui.cli.common import check_network
from fieldcam.vision.model_registry import (
    BUNDLED_NETWORKS_NOTICE,
    CUSTOM_NETWORKS_NOTICE,
    NetworkRole,
    Origin,
    Precision,
    add_model,
    find_models,
    verify_model,
)

SEGMENTATION = b"segmentation network"
STEREO = b"stereo network"


def manifest() -> dict[str, Any]:
    return {
        "schema": 1,
        "segmentation": {
            "file": "segmentation.onnx",
            "sha256": sha256(SEGMENTATION).hexdigest(),
            "score_threshold": 0.5,
            "recipe": "two stages",
        },
        "stereo": {
            "file": "stereo.onnx",
            "sha256": sha256(STEREO).hexdigest(),
            "search_px": 32,
            "multiple": 16,
            "scale": 0.5,
        },
    }


def write_manifest(folder: Path, content: object) -> None:
    (folder / "manifest.json").write_text(json.dumps(content))


@pytest.fixture
def shipped(tmp_path: Path) -> Path:
    folder = tmp_path / "shipped"
    folder.mkdir()
    (folder / "segmentation.onnx").write_bytes(SEGMENTATION)
    (folder / "stereo.onnx").write_bytes(STEREO)
    write_manifest(folder, manifest())
    return folder


def test_the_manifest_is_read(shipped: Path) -> None:
    models = find_models(shipped=shipped)
    assert models.segmentation.score_threshold == 0.5
    assert models.segmentation.metadata["recipe"] == "two stages"
    assert (models.stereo.search_px, models.stereo.multiple, models.stereo.scale) == (32, 16, 0.5)
    assert models.hashes == {
        "segmentation": sha256(SEGMENTATION).hexdigest(),
        "stereo": sha256(STEREO).hexdigest(),
    }
    assert models.notice == BUNDLED_NETWORKS_NOTICE
    for model in models.files:
        verify_model(model)


@pytest.mark.parametrize("damage", ["changed", "absent"])
def test_file_with_wrong_checksum_is_rejected(shipped: Path, damage: str) -> None:
    file = shipped / "stereo.onnx"
    if damage == "changed":
        file.write_bytes(STEREO + b"!")
    else:
        file.unlink()
    models = find_models(shipped=shipped)
    verify_model(models.segmentation)
    with pytest.raises(ModelError, match=r"stereo\.onnx"):
        verify_model(models.stereo)


@pytest.mark.parametrize(
    ("path", "value", "complaint"),
    [
        (("schema",), 2, "has an unsupported version"),
        (("segmentation",), "a string", "no valid entry"),
        (("stereo", "file"), "../elsewhere.onnx", "lacks the name"),
        (("stereo", "sha256"), None, "lacks the name"),
        (("stereo", "search_px"), None, "invalid setting.*null.*search_px"),
        (("stereo", "multiple"), True, "invalid setting.*bool.*multiple"),
        (("stereo", "scale"), 0, "> 0.*scale"),
        (("segmentation", "score_threshold"), float("nan"), "invalid setting.*score_threshold"),
        (("segmentation", "score_threshold"), 40, "< 1.*score_threshold"),
    ],
)
def test_incomplete_manifest_is_rejected(
    shipped: Path, path: tuple[str, ...], value: object, complaint: str
) -> None:
    content = manifest()
    place = content
    for key in path[:-1]:
        place = place[key]
    place[path[-1]] = value
    write_manifest(shipped, content)
    with pytest.raises(ModelError, match=complaint):
        find_models(shipped=shipped)


@pytest.mark.parametrize("text", ["", "{", "[]", "null"])
def test_corrupt_manifest_is_rejected(shipped: Path, text: str) -> None:
    (shipped / "manifest.json").write_text(text)
    with pytest.raises(ModelError):
        find_models(shipped=shipped)


def test_added_network_overrides_bundled_one(shipped: Path, tmp_path: Path) -> None:
    own, data = tmp_path / "mine.onnx", tmp_path / "data"
    own.write_bytes(b"better weights")
    (tmp_path / "mine.onnx.json").write_text(json.dumps({"score_threshold": 0.7}))
    add_model(NetworkRole.SEGMENTATION, own, data)
    own.unlink()
    models = find_models(data, shipped)
    assert models.segmentation.origin is Origin.USER
    assert models.segmentation.score_threshold == 0.7
    assert models.segmentation.sha256 == sha256(b"better weights").hexdigest()
    assert models.stereo.origin is Origin.SHIPPED
    assert models.notice == BUNDLED_NETWORKS_NOTICE
    verify_model(models.segmentation)


def test_network_without_its_settings_is_rejected(tmp_path: Path) -> None:
    own, data = tmp_path / "mine.onnx", tmp_path / "data"
    own.write_bytes(b"better weights")
    with pytest.raises(InputError, match=r"mine\.onnx\.json is missing"):
        add_model(NetworkRole.STEREO, own, data)
    assert not data.exists()


def test_two_added_networks_need_no_bundled_ones(shipped: Path, tmp_path: Path) -> None:
    own, data = tmp_path / "mine.onnx", tmp_path / "data"
    own.write_bytes(b"better weights")
    for model in find_models(shipped=shipped).files:
        (tmp_path / "mine.onnx.json").write_text(json.dumps(dict(model.metadata)))
        add_model(model.role, own, data)
    models = find_models(data, tmp_path / "nowhere")
    assert models.notice == CUSTOM_NETWORKS_NOTICE


@pytest.mark.parametrize("content", [None, b""])
def test_add_without_a_network_is_rejected(tmp_path: Path, content: bytes | None) -> None:
    own, data = tmp_path / "mine.onnx", tmp_path / "data"
    if content is not None:
        own.write_bytes(content)
    with pytest.raises(InputError):
        add_model(NetworkRole.STEREO, own, data)
    assert not data.exists()


def test_sidecar_without_settings_is_rejected(tmp_path: Path) -> None:
    own, data = tmp_path / "mine.onnx", tmp_path / "data"
    own.write_bytes(b"better weights")
    (tmp_path / "mine.onnx.json").write_text(json.dumps({"search_px": 20}))
    with pytest.raises(ModelError, match="multiple"):
        add_model(NetworkRole.STEREO, own, data)
    assert not data.exists()


def test_full_disk_while_testing_network_is_reported(
    shipped: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def full(*_: Path) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr("fieldcam.ui.cli.common.copyfile", full)
    model = find_models(shipped=shipped).stereo
    with pytest.raises(StorageFullError, match="not enough disk space"):
        check_network(model, model.path)


@pytest.mark.parametrize("precision", Precision)
def test_environment_selects_precision(
    precision: Precision, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("FIELDCAM_PRECISION", precision)
    assert find_models().stereo.path.parent == precision.folder


@pytest.mark.parametrize(
    ("role", "name", "value"),
    [
        (NetworkRole.SEGMENTATION, "scale", "x"),
        (NetworkRole.SEGMENTATION, "edge_bias_px", None),
        (NetworkRole.SEGMENTATION, "max_width_sd", -1),
        (NetworkRole.SEGMENTATION, "max_faint_width_sd", "4%"),
        (NetworkRole.SEGMENTATION, "max_faint_width_sd", 4),
        (NetworkRole.SEGMENTATION, "uncertainty", {"a": 1}),
        (NetworkRole.SEGMENTATION, "uncertainty", 3),
        (NetworkRole.SEGMENTATION, "uncertainty", {"least_mm": float("nan")}),
        (NetworkRole.STEREO, "search_px", float("inf")),
        (NetworkRole.STEREO, "multiple", 0.5),
    ],
)
def test_unusable_sidecar_is_rejected(
    tmp_path: Path, role: NetworkRole, name: str, value: object
) -> None:
    good = {"score_threshold": 0.5, "search_px": 32, "multiple": 16, "scale": 0.5}
    (tmp_path / "a.onnx").write_bytes(b"network")
    (tmp_path / "a.onnx.json").write_text(json.dumps({**good, name: value}))
    with pytest.raises(ModelError, match=name):
        add_model(role, tmp_path / "a.onnx", tmp_path / "data")
    assert not (tmp_path / "data").exists()
